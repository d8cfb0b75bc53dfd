"""The test kit ends and pauses runs, reads their logs and failures, and finishes their deferred work."""

import asyncio
import logging
from datetime import timedelta

import pytest

from konik.sdk import (
    Cause,
    Event,
    RunFailed,
    WorkflowEvent,
    parallel,
    sleep,
    task,
    task_context,
    undo,
    workflow,
)
from konik.testing import Cluster, worker

log = logging.getLogger(__name__)
paid = Event("paid", int)
ticked = WorkflowEvent("ticked", int)


@task
def reserve(item: str) -> str:
    return f"reserved {item}"


@task
def release(reservation: str) -> None: ...


@task
def ship(item: str) -> str:
    return f"shipped {item}"


@workflow
def buy(item: str) -> str:
    undo(release, reserve(item))
    paid.wait(item)
    return ship(item)


def fails(error):
    def fail(*_):
        raise error

    return fail


def failure_of(run):
    with pytest.raises(RunFailed) as caught:
        _ = run.result
    return caught.value


def test_an_abort_runs_the_compensations():
    cluster = Cluster(buy, retries=False)
    run = cluster.start(buy, "ink")
    cluster.abort(run, "changed my mind")
    assert (run.status, run.failure) == ("EXCEPTION", "aborted")
    assert cluster.calls == [("reserve", "ink"), ("release", "reserved ink")]
    assert str(failure_of(run)).startswith("Aborted: changed my mind")


def test_a_termination_runs_none():
    cluster = Cluster(buy)
    run = cluster.start(buy, "ink")
    cluster.terminate(run)
    assert (run.failure, cluster.calls) == ("terminated", [("reserve", "ink")])


def test_a_paused_run_continues_when_it_is_resumed():
    cluster = Cluster(buy)
    run = cluster.start(buy, "ink")
    cluster.pause(run)
    cluster.send(paid, "ink", 5)
    assert (run.status, run.failure, cluster.calls) == ("HALTED", None, [("reserve", "ink")])
    cluster.resume(run)
    assert run.result == "shipped ink"


def test_a_task_that_aborts_its_run_sees_that_and_its_result_is_compensated():
    def reserves(item):
        before = task_context().is_cancelled
        cluster.abort(task_context().wf_run_id)
        return f"{before} {task_context().is_cancelled}"

    cluster = Cluster(buy)
    cluster.replace(reserve, reserves)
    assert cluster.start(buy, "ink").failure == "aborted"
    assert cluster.calls[-1] == ("release", "False True")


def test_an_async_task_that_aborts_its_run_is_cancelled():
    async def reserves(item):
        cluster.abort(task_context().wf_run_id)
        await asyncio.sleep(10)
        return "never"

    cluster = Cluster(buy, retries=True)
    cluster.replace(reserve, reserves)
    assert cluster.start(buy, "ink").failure == "aborted"
    assert cluster.calls == [("reserve", "ink")]


def test_a_failure_begins_with_its_cause_and_names_failed_compensations():
    cluster = Cluster(buy, retries=False)
    cluster.replace(ship, fails(ConnectionError("no truck")))
    cluster.replace(release, fails(KeyError("gone")))
    run = cluster.start(buy, "ink")
    cluster.send(paid, "ink", 5)
    failed, line = failure_of(run), buy.function.__code__.co_firstlineno
    assert str(failed).splitlines()[:2] == [
        f"ConnectionError: no truck (test_kit.py:{line + 4})",
        f"compensation release failed: KeyError: 'gone' (test_kit.py:{line + 2})",
    ]
    assert (run.status, failed.run, failed.failure) == ("ERROR", run.id.id, "TASK_FAILURE")
    assert "no truck" in failed.message and run.lines[-1] in failed.message
    assert "OSError" in failed.cause.classes
    assert [(name, cause.text) for name, cause in failed.failed_compensations] == [("release", "'gone'")]


def test_a_failure_lists_only_the_latest_steps_and_says_what_they_are():
    @workflow
    def long() -> None:
        for _ in range(12):
            reserve("ink")
        raise KeyError("pen")

    run = Cluster(long).start(long)
    assert len(run.lines) == 12
    assert failure_of(run).message.splitlines()[1:] == ["The run's latest steps, in order:", *run.lines[-10:]]


def test_an_error_in_the_workflow_has_its_place_and_its_own_cause():
    @workflow
    def looks_up(prices: dict[str, int]) -> int:
        try:
            return prices["ink"]
        except KeyError as error:
            raise ValueError("no price") from error

    line = looks_up.function.__code__.co_firstlineno
    assert str(failure_of(Cluster(looks_up).start(looks_up, {}))).splitlines()[:2] == [
        f"ValueError: no price (test_kit.py:{line + 5})",
        f"caused by KeyError: 'ink' (test_kit.py:{line + 3})",
    ]


def test_run_failed_counts_the_compensations_that_it_cannot_list():
    failed = RunFailed("r", "late", "", cause=Cause(("Late",), ""), compensations_failed=3)
    assert str(failed) == "Late\n3 more compensations failed\nrun r: late"
    assert str(RunFailed("r", "late", "very")) == "run r: late: very"


def test_log_lines_of_branches_come_where_their_group_stands():
    @workflow
    def logs(items: list[str]) -> None:
        log.info("starting")
        for item in parallel(items):
            log.warning("%s", ship(item))
        log.info("finished %d", len(items))

    assert Cluster(logs).start(logs, ["a", "b"]).logs == [
        ("INFO", "starting"),
        ("WARNING", "shipped a"),
        ("WARNING", "shipped b"),
        ("INFO", "finished 2"),
    ]


@pytest.mark.parametrize(("retries", "calls"), [(False, 1), (True, 3)])
def test_retries_that_the_run_computes_can_be_turned_off(retries, calls):
    @workflow
    def insists(times: int) -> str:
        return ship.options(retries=times)("ink")

    cluster = Cluster(insists, retries=retries)
    cluster.replace(ship, fails(ConnectionError()))
    run = cluster.start(insists, 2)
    cluster.skip(timedelta(hours=1))
    assert (run.status, len(cluster.calls)) == ("ERROR", calls)


def test_a_computation_over_many_log_entries_is_finished_on_a_standing_clock():
    @workflow
    def squares(count: int) -> int:
        return sum([number * number for number in parallel(range(count))])

    cluster = Cluster(squares)
    before_ms = cluster.engine.now_ms
    assert cluster.start(squares, 300).result == sum(number * number for number in range(300))
    assert cluster.engine.now_ms == before_ms


def test_an_endless_loop_is_left_running_and_can_be_aborted(monkeypatch):
    @workflow
    def spins() -> None:
        sleep(timedelta(seconds=1))
        while True:
            ticked.throw(1)

    monkeypatch.setattr(worker, "RESTED_MS_MAX", 100)
    cluster = Cluster(spins)
    run = cluster.start(spins)
    with pytest.warns(RuntimeWarning, match="is a loop endless"):
        cluster.skip(timedelta(days=1))
    assert run.status == "RUNNING"
    cluster.abort(run)
    assert run.failure == "aborted"
