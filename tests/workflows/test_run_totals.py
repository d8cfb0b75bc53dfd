"""A run's stored threads and published events have limits, which an endless run with `keep_steps` never reaches."""

import pytest

from konik.sdk import Event, RunFailed, WorkflowEvent, interrupt, parallel, task, wait_until, workflow
from konik.statemachine import limits
from konik.testing import Cluster

progress = WorkflowEvent("progress", str)
moved = Event("moved", str)


@pytest.fixture(autouse=True)
def low_limits(monkeypatch):
    monkeypatch.setattr(limits, "THREADS_KEPT_MAX", 30)
    monkeypatch.setattr(limits, "PUBLISHED_BYTES_KEPT_MAX", 20_000)


@task
def work() -> None: ...


def fan_out(rounds: int) -> None:
    for _ in range(rounds):
        [work() for _ in parallel(range(2))]
        work()


def report(rounds: int) -> None:
    for _ in range(rounds):
        progress.throw("x" * 1_000)
        work()


def result(function, rounds, **options):
    flow = workflow(**options)(function)
    return Cluster(flow, retries=False).start(flow, rounds).result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "allowed", "message"),
    [
        (fan_out, 15, "the run exceeded the limit of 30 stored branches and handlers"),
        (report, 18, "the run's published events have reached the limit of 20,000 bytes"),
    ],
)
def test_only_what_a_run_still_stores_counts(function, allowed, message):
    assert result(function, allowed) is None
    with pytest.raises(RunFailed, match=f"{message}; set or lower the workflow's keep_steps"):
        result(function, allowed + 3)
    assert result(function, 50, keep_steps=10) is None


def test_the_numbers_of_threads_do_not_overflow(monkeypatch):
    monkeypatch.setattr(limits, "THREAD_NUMBER_MAX", 40)
    with pytest.raises(RunFailed, match="limit of 40 started branches and handlers; continue in a new run"):
        result(fan_out, 50, keep_steps=10)


def test_a_workflow_can_catch_the_error_once_its_hold_has_ended():
    def careful(rounds: int) -> str:
        try:
            fan_out(rounds)
        except BaseException:
            return "caught"
        return "done"

    run = Cluster(flow := workflow(careful)).start(flow, 20)
    run.fail()
    assert run.result == "caught"


def test_handlers_count_too():
    @workflow
    def listening() -> None:
        @interrupt(moved)
        def on_moved(city: str) -> None: ...

        wait_until(lambda: False)

    cluster = Cluster(listening)
    run = cluster.start(listening)
    for _ in range(31):
        cluster.interrupt(run, moved, "Rome")
    with pytest.raises(RunFailed, match="limit of 30 stored branches and handlers"):
        _ = run.result
