"""Every abort and every deadline is raised at the next step outside clean-up, whatever holds the run."""

import asyncio
import contextlib
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.sdk import (
    Aborted,
    Event,
    ask,
    first,
    interrupt,
    parallel,
    reminder,
    sleep,
    task,
    task_context,
    timeout,
    undo,
    workflow,
)
from konik.statemachine import limits
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version

SECOND, MINUTE, HOUR, DAY = timedelta(seconds=1), timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)

job = Event("job", str)
done = Event("done", str)
nudged = Event("nudged", str)


@task(retries=0)
def note(text: str) -> None: ...


@task(retries=0)
def unlock() -> None: ...


def notes(cluster):
    return [call[1] for call in cluster.calls if call[0] == "note"]


def fail():
    raise ConnectionError("no answer")


# Further aborts


@workflow
def serve() -> None:
    undo(note, "released")
    while True:
        with contextlib.suppress(Exception):
            try:
                job.wait("desk")
            finally:
                unlock()


@workflow
def serve_in_child() -> None:
    serve()


@workflow
def serve_in_branches() -> None:
    for _ in parallel([1]):
        with parallel():
            serve()
            sleep(DAY)


@pytest.mark.parametrize("flow", [serve, serve_in_child, serve_in_branches])
def test_a_run_that_has_survived_an_abort_is_ended_by_the_next(flow):
    cluster = Cluster(flow, retries=False)
    run = cluster.start(flow)
    cluster.replace(unlock, fail)
    cluster.abort(run)
    cluster.send(job, "desk", "wakes the run")
    assert (run.status, notes(cluster)) == ("RUNNING", [])
    cluster.replace(unlock, lambda: None)
    cluster.abort(run)
    assert (run.failure, notes(cluster)) == ("aborted", ["released"])


def stubborn() -> None:
    with contextlib.suppress(Aborted):
        sleep(DAY)
    sleep(DAY)


@workflow
def stubborn_child() -> None:
    stubborn()


@workflow
def stubborn_loser() -> None:
    first(stubborn, lambda: sleep(SECOND))


@workflow
def stubborn_loser_in_time() -> None:
    with timeout(HOUR):
        first(stubborn, lambda: sleep(SECOND))
        sleep(SECOND)


@workflow(deadline=HOUR)
def stubborn_after_timeout() -> None:
    with timeout(SECOND):
        stubborn_child()


@pytest.mark.parametrize("flow", [stubborn_loser, stubborn_after_timeout])
def test_an_abort_reaches_what_has_survived_another_cancellation(flow):
    cluster = Cluster(flow)
    run = cluster.start(flow)
    cluster.skip(MINUTE)
    assert run.status == "RUNNING"
    cluster.abort(run)
    assert run.status in ("ERROR", "EXCEPTION")


@pytest.mark.parametrize("flow", [stubborn_loser_in_time, stubborn_after_timeout])
def test_a_deadline_reaches_what_has_survived_another_cancellation(flow):
    cluster = Cluster(flow)
    run = cluster.start(flow)
    cluster.skip(HOUR)
    assert "TimeoutError" in run.read().failure.classes


@workflow
def cleans_up_slowly() -> None:
    try:
        job.wait("desk")
    except Aborted:
        done.wait("desk")
        note("cleaned up")
    sleep(DAY)


def test_a_second_abort_ends_a_pause_and_waits_for_the_clean_up():
    cluster = Cluster(cleans_up_slowly, retries=False)
    run = cluster.start(cleans_up_slowly)
    cluster.abort(run)
    cluster.pause(run)
    cluster.abort(run, "again")
    assert run.status == "RUNNING"
    cluster.send(done, "desk", "")
    assert (notes(cluster), run.read().failure.text) == (["cleaned up"], "again")


@workflow
def cleans_up_as_in_0_2() -> None:
    try:
        job.wait("desk")
    except Aborted:
        done.wait("desk")
        note("cleaned up")
        raise


@pytest.mark.usefixtures("any_version")
def test_a_second_abort_spares_the_clean_up_of_a_run_from_before_the_upgrade():
    cluster = cluster_of_version(2)
    cluster.deploy(cleans_up_as_in_0_2, serve)
    cleaning, serving = cluster.start(cleans_up_as_in_0_2), cluster.start(serve)
    cluster.replace(unlock, fail)
    cluster.abort(serving)
    cluster.replace(unlock, lambda: None)
    cluster.abort(serving)
    cluster.abort(cleaning)
    assert serving.status == "RUNNING"
    activate(cluster, 3)
    cluster.abort(serving)
    cluster.abort(cleaning)
    cluster.send(done, "desk", "")
    assert (serving.failure, cleaning.failure, notes(cluster)) == ("aborted", "aborted", ["released", "cleaned up"])


@workflow
def one_task() -> None:
    unlock()


def test_a_run_that_fails_before_it_raises_its_abort_cannot_be_rescued():
    cluster = Cluster(one_task, retries=False)

    def pause_and_fail():
        cluster.pause(task_context().wf_run_id)
        fail()

    cluster.replace(unlock, pause_and_fail)
    run = cluster.start(one_task)
    cluster.abort(run)
    assert run.status in ("ERROR", "EXCEPTION") and not run.read().rescuable


@workflow
def parent() -> None:
    undo(note, "parent")
    with contextlib.suppress(Exception):
        serve()


@pytest.mark.parametrize(("stop", "failure"), [(Cluster.abort, "aborted"), (Cluster.terminate, "terminated")])
def test_stopping_only_a_child_stops_its_parent_too(stop, failure):
    cluster = Cluster(parent, retries=False)
    run = cluster.start(parent)
    stop(cluster, cluster.runs(serve)[0])
    assert (run.failure, notes(cluster)[-1], cluster.incidents()) == (failure, "parent", [])


# Clean-up in `except`


@workflow
async def asyncio_timeout() -> None:
    async with asyncio.timeout(1):
        try:
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            note("rolled back")
            raise


@workflow
def bare_except() -> None:
    with timeout(SECOND):
        try:
            sleep(MINUTE)
        except:
            note("rolled back")
            raise


@workflow(deadline=SECOND)
async def cancelled_by_deadline() -> None:
    try:
        await asyncio.sleep(60)
    except asyncio.CancelledError:
        note("rolled back")
        raise


@workflow(deadline=SECOND)
def nested_clean_up() -> None:
    try:
        sleep(MINUTE)
    except BaseException:
        try:
            with timeout(MINUTE):
                sleep(DAY)
        except BaseException:
            for _ in parallel([1]):
                sleep(MINUTE)
                note("rolled back")
        raise


@pytest.mark.parametrize("flow", [asyncio_timeout, bare_except, cancelled_by_deadline, nested_clean_up])
def test_an_except_that_has_caught_a_deadline_runs_its_steps(flow):
    cluster = Cluster(flow, retries=False)
    run = cluster.start(flow)
    cluster.skip(HOUR)
    assert notes(cluster) == ["rolled back"] and "TimeoutError" in run.read().failure.classes


@workflow(deadline=HOUR)
def falls_back() -> None:
    try:
        unlock()
    except BaseException:
        sleep(DAY)


@pytest.mark.parametrize("stop", [lambda cluster, run: cluster.skip(HOUR), Cluster.abort])
def test_an_except_that_has_caught_another_exception_is_no_clean_up(stop):
    cluster = Cluster(falls_back, retries=False)
    cluster.replace(unlock, fail)
    run = cluster.start(falls_back)
    stop(cluster, run)
    assert run.status in ("ERROR", "EXCEPTION")


# Deadlines of runs that are held


@workflow(deadline=HOUR)
def held_by_handler() -> None:
    @interrupt(nudged)
    def wait(text: str) -> None:
        try:
            done.wait("desk")
        finally:
            note("handler")

    undo(note, "compensation")
    job.wait("desk")


@pytest.mark.parametrize(
    ("holds", "expected"),
    [
        (["pause"], ["compensation"]),
        (["interrupt"], ["handler", "compensation"]),
        (["interrupt", "pause", "interrupt"], ["handler", "compensation"]),
    ],
)
def test_the_deadline_ends_whatever_holds_the_run(holds, expected):
    cluster = Cluster(held_by_handler, retries=False)
    run = cluster.start(held_by_handler)
    for hold in holds:
        cluster.pause(run) if hold == "pause" else cluster.interrupt(run, nudged, "")
    cluster.skip(HOUR - MINUTE)
    assert notes(cluster) == []
    cluster.skip(MINUTE)
    assert notes(cluster) == expected and "TimeoutError" in run.read().failure.classes


@task(retries=0, timeout=DAY)
def slow() -> None: ...


@workflow(deadline=HOUR)
def late_handler() -> None:
    @interrupt(nudged)
    def wait(text: str) -> None:
        done.wait("desk")

    slow()
    sleep(DAY)


def test_a_handler_that_starts_before_the_deadline_is_raised_does_not_hold_the_run():
    cluster = Cluster(late_handler, retries=False)
    cluster.replace(slow, lambda: cluster.skip(2 * HOUR) or cluster.interrupt(task_context().wf_run_id, nudged, ""))
    run = cluster.start(late_handler)
    cluster.skip(SECOND)
    assert "TimeoutError" in run.read().failure.classes


def test_a_timeout_block_does_not_end_a_pause():
    cluster = Cluster(bare_except, retries=False)
    run = cluster.start(bare_except)
    cluster.pause(run)
    cluster.skip(HOUR)
    assert (run.status, notes(cluster)) == ("HALTED", [])
    cluster.resume(run)
    assert notes(cluster) == ["rolled back"]


# Terminating


@dataclass
class Approval:
    approved: bool


@task(retries=5, backoff=HOUR)
def remind() -> None:
    fail()


@workflow
def asks() -> None:
    for _ in range(3):
        ask(Approval, group="sales", reminders=[reminder(SECOND, remind)])


def test_terminating_cancels_the_reminders_of_open_and_closed_forms(monkeypatch):
    monkeypatch.setattr(limits, "DROPPED_PER_TRANSACTION_MAX", 2)
    cluster = Cluster(asks, retries=True)
    run = cluster.start(asks)
    for _ in range(2):
        cluster.skip(2 * SECOND)
        cluster.answer(Approval(True))
    cluster.skip(2 * SECOND)
    cluster.terminate(run)
    cluster.skip(DAY)
    assert cluster.calls == [("remind",)] * 3
