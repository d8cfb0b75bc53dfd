"""An operator rewinds a run to an earlier step."""

from uuid import uuid4

import pytest

from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.sdk import KonikError, first, interrupt, parallel, sleep, timeout, undo
from tests.workflows.retracing.library import (
    DAY,
    HOUR,
    charge,
    check,
    deploy,
    findings,
    keys,
    made,
    moved,
    note,
    paid,
    release,
    started,
)


def saga() -> str:
    address = "home"

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address
        address = to

    undo(release, note("first"))
    size = check("abc")
    undo(release, note("second"))
    with parallel():
        first(lambda: paid.wait("key"), lambda: sleep(30 * DAY))
        charge(size)
    if address == "nowhere":
        raise ValueError(address)
    return address


def test_a_rewind_runs_the_owed_compensations_only_on_request_and_keeps_the_others():
    cluster, run = started(saga)
    made(cluster)
    with pytest.raises(KonikError, match="owes the compensation release"):
        run.rewind(to=check)
    assert made(cluster) == []
    run.rewind(to=check, compensate=True)
    assert made(cluster) == ["release second", "check abc", "note second", "charge 3"]
    assert len(set(keys)) == 2
    cluster.abort(run)
    assert made(cluster) == ["release second", "release first"]


def test_a_rewind_keeps_what_handlers_have_done_and_the_run_can_still_migrate():
    cluster, run = started(saga)
    cluster.interrupt(run, moved, "office")
    run.rewind(to=check, compensate=True)
    deploy(cluster, saga, hold_failures=DAY)
    assert run.migrate().moved == 1
    cluster.send(paid, "key", 1)
    assert run.result == "office"


def test_an_abort_during_a_rewind_is_raised_at_the_earlier_step():
    cluster, run = started(saga)
    cluster.pause(run)
    made(cluster)
    run.rewind(to=check, compensate=True)
    assert made(cluster) == []
    cluster.abort(run, "enough")
    assert (made(cluster), run.failure) == (["release second", "release first"], "aborted")


def test_a_compensated_run_is_rewound_only_to_before_its_compensations():
    cluster, run = started(saga)
    cluster.interrupt(run, moved, "nowhere")
    cluster.send(paid, "key", 1)
    assert run.status == "ERROR"
    with pytest.raises(KonikError, match="compensations that must stay pending"):
        run.rewind(to=check)
    run.set(address="home")
    run.rewind(to=1)
    cluster.send(paid, "key", 1)
    assert run.result == "home"


def test_the_repeated_step_gets_what_a_handler_has_changed():
    def flow() -> None:
        credit = 0

        @interrupt(paid)
        def add(cents: int) -> None:
            nonlocal credit
            credit += cents

        check("a")
        charge(10 - credit)
        sleep(DAY)

    cluster, run = started(flow)
    cluster.interrupt(run, paid, 3)
    run.rewind(to=charge)
    assert made(cluster) == ["check a", "charge 10", "charge 7"]
    deploy(cluster, flow, hold_failures=DAY)
    assert findings(run.migrate()) == []


def test_a_rewind_pauses_after_a_failed_compensation():
    def flow() -> None:
        check("a")
        undo(charge, -1)
        sleep(DAY)

    cluster, run = started(flow)
    run.rewind(to=check, compensate=True)
    assert (run.status, made(cluster)) == ("HALTED", ["check a", "charge -1"])
    cluster.resume(run)
    assert made(cluster) == ["check a"]


def test_a_rewind_is_refused_into_an_expired_time_limit_and_after_an_abort():
    def flow() -> None:
        note("a")
        with timeout(HOUR):
            check("a")
        sleep(DAY)

    cluster, run = started(flow)
    cluster.skip(2 * HOUR)
    with pytest.raises(KonikError, match="time limit around that step has passed"):
        run.rewind(to=check)
    cluster.abort(run)
    with pytest.raises(KonikError, match="was aborted"):
        run.rewind(to=note)


def test_random_values_after_a_rewind_are_new():
    def flow() -> None:
        check("a")
        note(uuid4().hex)
        paid.wait("key")

    cluster, run = started(flow)
    run.rewind(to=check)
    run.rewind(to=check)
    assert len({each for each in made(cluster) if each.startswith("note")}) == 3


def test_a_rewind_does_not_resume_the_handlers_that_the_failure_has_aborted():
    def flow() -> int:
        @interrupt(moved, pauses=False)
        def change(to: str) -> None:
            try:
                sleep(DAY)
            finally:
                charge(-1)

        return 100 // paid.wait("key")

    cluster, run = started(flow)
    cluster.interrupt(run, moved, "office")
    cluster.send(paid, "key", 0)
    assert (run.status, made(cluster)) == ("ERROR", ["charge -1"])
    run.rewind(to=paid)
    cluster.skip(2 * DAY)
    cluster.send(paid, "key", 5)
    assert (run.result, made(cluster)) == (20, [])
    handler = cluster.engine.get("ListThreadRuns", ListThreadRunsRequest(wf_run_id=run.id), ThreadRunList).results[1]
    assert handler.failure.classes[0] == "ConnectionError"
