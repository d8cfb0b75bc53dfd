"""Blocks inside tasks keep to strict rates, and never wait for their own run unseen."""

from contextlib import ExitStack
from random import Random

import pytest

from konik.sdk import Limit, Rate, RunFailed, interrupt, parallel, sleep, task, wait_until, workflow
from konik.sdk.language.limits import CallPermit
from tests.durations import HOUR, MINUTE
from tests.samples import sample
from tests.workflows.limited_workflows import Office, lock, nesting, other, plain, poke, work

quota = Limit("quota", rate=Rate(3, per=MINUTE, strict=True))


@pytest.mark.sampled(5)
@pytest.mark.parametrize("seed", sample(range(20), every=10))
def test_no_window_has_too_many_blocks_however_late_they_start(seed):
    @task
    def calls(name: str, costs: list[int]) -> None:
        with lock(name):  # The test decides how long this takes.
            pass
        for cost in costs:
            with quota(cost=cost):
                times.extend([office.now] * cost)

    @workflow
    def prepays(name: str, paid: int, costs: list[int]) -> None:
        calls.options(limit=quota(cost=paid))(name, costs)

    random, times, office, runs = Random(seed), [], Office(prepays), {}
    for name in random.sample("abcde" * 2, 10):
        office.api.set_limit(lock, name, concurrent=int(name in runs))
        if name not in runs:
            costs = random.choices([1, 2, 3], k=random.randint(1, 2))
            runs[name] = office.start(prepays, name, random.randint(0, 3), costs)
        office.skip(random.choice([0, 0, 0.4, 1]) * MINUTE)
    office.skip(HOUR)
    assert {run.status for run in runs.values()} == {"COMPLETED"}
    assert all(later - earlier >= MINUTE for earlier, later in zip(times, times[3:], strict=False))


def test_a_first_block_does_not_pay_a_strict_rate_twice():
    @workflow
    def prepays(name: str) -> None:
        work.options(limit=quota)(name)

    def body(office, name):
        with quota:
            office.mark()

    office = Office(prepays, body)
    office.begin(prepays, *"abcdefg")
    office.check_empty()
    assert office.minutes == [0, 0, 0, 1, 1, 1, 2]


tokens = Limit("tokens", rate=Rate(4, per=2 * MINUTE))
patient_work = work.options(timeout=HOUR)
"""A waiting attempt sends a heartbeat for each timeout that passes, so long waits are cheaper with this task."""


@workflow
def declares(name: str) -> None:
    work.options(limit=[quota, tokens])(name)


def keeps_to(limit, minutes):
    count, period = limit.rate.count, limit.rate.per / MINUTE
    return all(later - earlier >= period - 1e-9 for earlier, later in zip(minutes, minutes[count:], strict=False))


@pytest.mark.parametrize(
    ("of_call", "blocks"),
    [
        ([], [quota, lock]),
        ([quota], [lock]),
        ([quota], [lock, quota]),
        ([quota], [quota, lock]),
        ([], [quota, tokens, lock]),
        ([], [tokens, quota, other, lock]),
        ([quota, tokens], [CallPermit(1), CallPermit(2), lock]),
    ],
)
def test_calls_that_have_waited_inside_a_rate_keep_to_it(of_call, blocks):
    def body(office, name):
        with ExitStack() as stack:
            for each in blocks:
                stack.enter_context(each(name) if each is other else each)
            office.mark()

    office = Office(declares, body)
    office.api.set_limit(lock, concurrent=0)
    runs = [office.start(patient_work.options(limit=of_call), name) for name in "abcdefghij"]
    office.skip(10 * MINUTE)
    office.api.set_limit(lock, concurrent=10)
    office.check_empty()
    assert {run.status for run in runs} == {"COMPLETED"}
    assert office.minutes[:3] == [10] * 3 and office.minutes[-1] <= 14
    assert all(keeps_to(each, office.minutes) for each in (quota, tokens) if each in (*of_call, *blocks))


@pytest.mark.parametrize("of_call", [[], [quota]])
def test_a_wait_within_the_period_does_not_pay_twice(of_call):
    def body(office, name):
        with quota, lock, other:
            office.mark()

    office = Office(declares, body)
    for each in (lock, other):
        office.api.set_limit(each, concurrent=0)
    for name in "abcd":
        office.start(work.options(limit=of_call), name)
    for each in (lock, other):
        office.skip(MINUTE / 4)
        office.api.set_limit(each, concurrent=10)
    office.check_empty()
    assert office.minutes == [0.5, 0.5, 0.5, 1.5]


@pytest.mark.sampled(5)
@pytest.mark.parametrize("seed", sample(range(40), every=20))
def test_nested_rates_hold_in_any_order_and_leave_nothing_behind(seed):
    def body(office, name):
        for _ in range(2):
            first, second, third = Random(f"{seed}{name}").sample([quota, tokens, lock(name)], 3)
            with first, second, third:
                office.mark()

    random, office, runs = Random(seed), Office(declares, body), []
    for name in "abcdefghijkl":
        office.api.set_limit(lock, name, concurrent=random.randint(0, 1))
        runs.append(office.start(work.options(limit=random.choice([[], [quota], [quota, tokens]])), name))
        office.skip(random.choice([0, 0.4, 1]) * MINUTE)
    office.api.set_limit(tokens, concurrent=0)
    for name in "abcdefghijkl":
        office.api.set_limit(lock, name, reset=True)
    office.terminate(ended := runs.pop(random.randrange(len(runs))))
    office.api.set_limit(tokens, reset=True)
    office.skip(HOUR)
    office.check_empty()
    assert {run.status for run in runs} == {"COMPLETED"} and ended.status != "RUNNING"
    assert keeps_to(quota, office.minutes) and keeps_to(tokens, office.minutes)


@workflow
def paused_holder() -> None:
    @interrupt(poke)
    def handle(name: str) -> None:
        work(name)

    for _ in parallel([1]):
        with lock:
            sleep(MINUTE)


@workflow
def listener() -> None:
    @interrupt(poke, pauses=False)
    def handle(name: str) -> None:
        work(name)

    sleep(MINUTE)


@workflow
def holding_parent() -> None:
    with lock:
        listener()


@pytest.mark.parametrize(("flow", "poked"), [(paused_holder, paused_holder), (holding_parent, listener)])
def test_the_task_of_a_handler_cannot_wait_for_a_block_that_waits_for_the_handler(flow, poked):
    office = Office(flow)
    run = office.start(flow)
    office.interrupt(office.runs(poked)[0], poke, "a")
    with pytest.raises(RunFailed, match="already uses the limit lock"):
        _ = run.result


@pytest.mark.parametrize("call", [work, plain], ids=["task", "child"])
def test_a_holder_whose_condition_needs_a_waiting_task_is_an_incident(call):
    @workflow
    def holder() -> None:
        is_done = False

        @interrupt(poke, pauses=False)
        def handle(name: str) -> None:
            nonlocal is_done
            call(name)
            is_done = True

        with lock:
            wait_until(lambda: is_done)

    office = Office(holder)
    office.interrupt(run := office.start(holder), poke, "a")
    assert len(office.incidents()) == 1
    office.api.set_limit(lock, concurrent=2)
    assert (run.status, office.incidents()) == ("COMPLETED", [])


@pytest.mark.parametrize(
    ("outer", "inner", "expected"),
    [(quota, lock, []), (other, lock("a"), ["backlog"]), (lock("a"), quota, []), (lock("a"), other, [])],
)
def test_a_worker_warns_once_of_blocks_in_a_harmful_order(outer, inner, expected, caplog):
    Office(declares, nesting((outer, inner))).begin(declares, "a", "b")
    assert [word for text in caplog.messages for word in ("exceed", "backlog") if word in text] == expected
