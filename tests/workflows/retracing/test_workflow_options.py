"""The options of `@workflow` apply to a moved run, and the report says where its past has had the old ones."""

import pytest

from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import KonikError, interrupt, timeout, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.workflows.retracing.library import DAY, HOUR, charge, deploy, findings, moved, paid, started


def stored(cluster, run):
    return cluster.engine.get("GetWfRun", run.id, WfRun)


def test_a_run_is_found_by_the_first_value_of_an_input_that_becomes_searchable():
    def flow(seats: int) -> int:
        seats += 1
        return seats + paid.wait("key")

    cluster, run = started(flow, 3)
    deploy(cluster, flow, searchable=["seats"])
    run.migrate()
    assert [each.id for each in cluster.runs(workflow(flow), where={"seats": 3})] == [run.id]


def test_an_input_leaves_the_index_and_no_search_misses_it_silently():
    def flow(customer: str, seats: int) -> int:
        return paid.wait("key")

    cluster, run = started(flow, "ada", 3)
    deploy(cluster, flow, searchable=[])
    run.migrate()
    assert cluster.engine.view.get(keys.wf_run("default", run.id) + keys.PART_INPUTS) is None
    deploy(cluster, flow, searchable=["customer", "seats"])
    with pytest.raises(KonikError, match="did not index customer"):
        cluster.runs(workflow(flow), where={"customer": "ada"})


def test_keep_steps_also_drops_the_handlers_from_before_the_move(monkeypatch):
    def flow() -> int:
        @interrupt(moved)
        def on_moved(address: str) -> None:
            pass

        return paid.wait("key")

    monkeypatch.setattr(limits, "HANDLERS_KEPT_MIN", 1)
    monkeypatch.setattr(limits, "DROPPED_PER_TRANSACTION_MAX", 4)
    cluster, run = started(flow)
    for _ in range(limits.STEPS_KEPT_MIN + 3):
        cluster.interrupt(run, moved, "away")
    deploy(cluster, flow, keep_steps=limits.STEPS_KEPT_MIN)
    run.migrate()
    assert (stored(cluster, run).handlers_kept, stored(cluster, run).handlers_dropped) == (limits.STEPS_KEPT_MIN, 3)


def test_an_aborted_run_is_not_held_after_a_move_to_code_with_holds():
    def flow() -> None:
        try:
            paid.wait("key")
        finally:
            charge(paid.wait("refund"))

    cluster, run = started(flow)
    cluster.abort(run)
    deploy(cluster, flow, hold_failures=DAY)
    assert run.migrate().moved == 1
    cluster.send(paid, "refund", -1)
    assert run.status == "ERROR"


def failing(limit):
    def flow() -> int:
        with timeout(limit):
            return charge(-1)

    return flow


def test_the_report_says_that_an_earlier_failure_is_not_held():
    cluster, run = started(failing(DAY))
    deploy(cluster, failing(DAY), hold_failures=DAY)
    assert findings(run.migrate()) == ["the new hold time does not apply to an earlier failure"]


@pytest.mark.parametrize(("hours", "text"), [(1, "a deadline has passed, and ends the hold"), (3, "a timer changes")])
def test_the_report_says_what_a_deadline_does_to_a_hold(hours, text):
    cluster, run = started(failing(DAY), hold_failures=DAY)
    cluster.skip(2 * HOUR)
    deploy(cluster, failing(hours * HOUR), hold_failures=DAY)
    assert findings(run.migrate()) == [text]


@pytest.mark.parametrize("is_held", [True, False])
def test_the_report_says_what_the_deadline_of_a_run_does_to_held_code(is_held):
    def flow(size: int) -> int:
        return [1 // size, charge(1)][0]

    cluster, run = started(flow, 0, hold_failures=DAY)
    cluster.skip(2 * HOUR if is_held else DAY)
    deploy(cluster, flow, hold_failures=DAY, deadline=HOUR)
    assert findings(run.migrate())[0].endswith("ends the hold" if is_held else "does not apply to an earlier hold")


@pytest.mark.parametrize("old", [None, HOUR, 3 * DAY])
def test_a_run_that_stays_failed_gets_the_new_retention(old):
    cluster, run = started(failing(DAY), retention=old)
    deploy(cluster, failing(DAY), retention=2 * DAY)
    assert findings(run.migrate()) == ["the new retention applies, counted from the failure"]
    for is_kept in (True, False):
        cluster.skip(DAY)
        assert (keys.wf_run("default", run.id) + keys.PART_WF_RUN in cluster.engine.view.pairs) == is_kept
