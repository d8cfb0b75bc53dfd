"""Aborts, pauses, timeouts, races and limits of concurrency."""

import asyncio
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest

from konik.api.pb.queries_pb2 import SearchUserTaskRunRequest, UserTaskRunIdList
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.sdk import (
    Event,
    FailedPrecondition,
    RunFailed,
    ask,
    first,
    interrupt,
    parallel,
    sleep,
    spawn,
    task,
    to_value,
    wait_until,
    workflow,
)
from konik.testing import Cluster, rehearse
from tests.durations import HOUR
from tests.workflows.python import locally, outcome_of, same_as_python
from tests.workflows.stoppable_orders import deliver, limits, note, order

pytestmark = pytest.mark.slow

paid, moved = Event("paid", str), Event("moved", str)


@dataclass
class Review:
    seen: bool
    verdict: str = "no"


def notes(cluster):
    return [call[1] for call in cluster.calls]


def test_an_abort_reaches_the_children_first_and_then_compensates():
    cluster = Cluster(order, retries=False)
    run = cluster.start(order, ["slow"])
    cluster.abort(run, "changed my mind")
    cluster.skip(48 * HOUR)
    assert notes(cluster) == ["close slow", "recall slow", "aborted: changed my mind", "refund"]
    with pytest.raises(RunFailed, match="changed my mind"):
        _ = run.result


def test_no_child_workflow_outlives_the_compensation_of_its_parent():
    cluster = Cluster(order, retries=False)
    assert cluster.start(order, ["slow", "lost"]).failure == "lost"
    cluster.skip(48 * HOUR)
    assert notes(cluster) == ["lost", "close lost", "recall lost", "close slow", "recall slow", "failed", "refund"]


def test_terminating_runs_nothing_more():
    cluster = Cluster(order, retries=False)
    run = cluster.start(order, ["slow"])
    cluster.terminate(run)
    cluster.skip(48 * HOUR)
    assert (run.failure, notes(cluster)) == ("terminated", [])


def test_a_pause_includes_child_workflows():
    cluster = Cluster(order, retries=False)
    run = cluster.start(order, ["slow"])
    cluster.pause(run)
    cluster.skip(48 * HOUR)
    assert notes(cluster) == []
    cluster.resume(run)
    assert (run.status, notes(cluster)) == ("COMPLETED", ["slow", "close slow"])


@workflow
def sells(how: str) -> str:
    address = "Athens"

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address
        sleep(2 * HOUR)
        address = to

    try:
        if how == "event":
            return f"{paid.wait('o-1', timeout=HOUR)} {address}"
        if how == "form":
            return f"{ask(Review, group='finance', deadline=24 * HOUR).verdict} {address}"
        if how == "forms":
            return f"{[ask(Review, user=user).verdict for user in parallel(['ada'])][0]} {address}"
        wait_until(lambda: address != "Athens", timeout=3 * HOUR)
        return address
    except TimeoutError:
        return "too late"


@pytest.mark.parametrize("is_paused", [False, True])
def test_an_event_that_arrived_in_time_counts_although_the_run_stood_still(is_paused):
    cluster = Cluster(sells)
    run = cluster.start(sells, "event")
    cluster.pause(run) if is_paused else cluster.interrupt(run, moved, "Rome")
    cluster.skip(HOUR / 2)
    cluster.send(paid, "o-1", "visa")
    cluster.skip(3 * HOUR)
    if is_paused:
        cluster.resume(run)
    assert run.result == ("visa Athens" if is_paused else "visa Rome")


@pytest.mark.parametrize("how", ["form", "forms"])
def test_an_interrupt_leaves_a_form_open_and_a_field_that_is_left_out_has_its_default(how):
    cluster = Cluster(sells)
    run = cluster.start(sells, how)
    cluster.interrupt(run, moved, "Rome")
    cluster.skip(3 * HOUR)
    search = SearchUserTaskRunRequest(user_task_def_name="review")
    (form,) = cluster.engine.get("SearchUserTaskRun", search, UserTaskRunIdList).results
    answer = CompleteUserTaskRunRequest(user_task_run_id=form, results={"seen": to_value(True)}, user_id="ada")
    cluster.engine.call("CompleteUserTaskRun", answer)
    assert run.result == "no Rome"


def test_wait_until_keeps_its_timeout():
    cluster = Cluster(sells)
    late, in_time = cluster.start(sells, "condition"), cluster.start(sells, "condition")
    cluster.interrupt(in_time, moved, "Rome")
    cluster.skip(3 * HOUR)
    assert (late.result, in_time.result) == (sells("condition"), "Rome") == ("too late", "Rome")


@pytest.mark.parametrize(
    ("hours", "expected"),
    [((4, 5, 0), []), ((1, 5, 0), ["inner"]), ((2, 1, 0), ["outer"]), ((4, 5, 8), ["undone"])],
)
def test_the_earliest_deadline_ends_its_own_block(hours, expected):
    cluster = Cluster(limits, retries=False)
    run = cluster.start(limits, *hours)
    cluster.skip(24 * HOUR)
    with rehearse() as local:
        assert outcome_of(run) == locally(limits, *hours)
    assert cluster.calls == local.calls and notes(cluster) == ["closed", *expected]


@workflow
def races() -> str | None:
    return first(lambda: paid.wait("o-1"), lambda: moved.wait("o-1"), lambda: sleep(HOUR))


def test_first_gives_the_first_result_and_the_others_take_no_events():
    cluster = Cluster(races)
    run = cluster.start(races)
    cluster.send(moved, "o-1", "Rome")
    with pytest.raises(FailedPrecondition, match="stopped waiting"):
        cluster.send(paid, "o-1", "visa")
    with rehearse({"moved": ["Rome"]}):
        assert run.result == races() == "Rome"
    run = cluster.start(races)
    cluster.send(paid, "o-1", "visa")
    assert run.result == "visa"
    run = cluster.start(races)
    cluster.skip(HOUR)
    assert run.result is races() is None


@workflow
def naps(count: int, limit: int | None) -> timedelta:
    started = datetime.now(UTC)
    for _ in parallel(range(count), limit=limit):
        sleep(HOUR)
    return datetime.now(UTC) - started


@pytest.mark.parametrize(("count", "limit", "hours"), [(200, None, 1), (7, 3, 3), (0, 2, 0)])
def test_sleeping_items_hold_up_only_as_many_as_the_limit_says(count, limit, hours):
    cluster = Cluster(naps)
    run = cluster.start(naps, count, limit)
    cluster.skip(5 * HOUR)
    assert round(run.result / HOUR) == hours


@workflow
def collects(words: list[str]) -> str:
    lengths = {word: len(note(word)) for word in parallel(words) if word != "b"}
    grid = [[note(row + column) for column in parallel("xy")] for row in parallel(words)]
    for word in parallel(words):
        if word == "a":
            continue
        note(word * 3)
    return f"{lengths} {grid} {sum(len(note(word)) for word in parallel(words))}"


def test_results_keep_the_order_of_the_items_also_when_fan_outs_nest():
    same_as_python(collects, ["cc", "b", "a"], in_order=False)


@workflow
def detaches() -> str:
    return spawn(deliver, "slow")


def test_a_spawned_child_runs_on_after_its_parent():
    cluster = Cluster(detaches)
    run = cluster.start(detaches)
    assert run.result.startswith(f"{run.id.id}_") and notes(cluster) == []
    cluster.skip(24 * HOUR)
    assert notes(cluster) == ["slow", "close slow"]


@task
async def fetch(url: str) -> str:
    if url == "broken":
        raise ValueError(url)
    return url.upper()


async def slowly(url: str) -> str:
    return await asyncio.sleep(3600, await fetch(url))


@workflow
async def gathers(urls: list[str]) -> str:
    one, other = await asyncio.gather(fetch("a"), fetch("b"))
    pages = await asyncio.gather(*(fetch(url) for url in urls), return_exceptions=True)
    await asyncio.sleep(0)
    try:
        late = await asyncio.wait_for(slowly("c"), timeout=0.01)
    except TimeoutError:
        late = "late"
    return f"{one} {other} {pages} {late}"


@workflow
async def gathers_a_list(urls: list[str]) -> list[str]:
    calls = [fetch(url=url + "!") for url in urls if url]
    urls.clear()
    pages = await asyncio.gather(*calls)
    try:
        async with asyncio.timeout(0.01):
            try:
                await asyncio.sleep(5)
            except asyncio.CancelledError:
                pages.append("cancelled")
                raise
    except TimeoutError:
        pages.append("late")
    return pages


def test_a_list_of_calls_can_be_gathered_and_a_cancellation_can_be_caught():
    cluster = Cluster(gathers_a_list, retries=False)
    run = cluster.start(gathers_a_list, ["a", "", "b"])
    cluster.skip(timedelta(seconds=1))
    assert run.result == locally(gathers_a_list, ["a", "", "b"]) == ["A!", "B!", "cancelled", "late"]


def test_the_functions_of_asyncio_mean_what_they_look_like():
    cluster = Cluster(gathers, retries=False)
    run = cluster.start(gathers, ["x", "broken"])
    cluster.skip(timedelta(seconds=1))
    assert run.result == locally(gathers, ["x", "broken"]) == "A B ['X', ValueError('broken')] late"
