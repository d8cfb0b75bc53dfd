"""A child workflow holds only what its parent does not catch, so a move of the parent concerns the child's holds."""

import pytest

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import restart, workflow
from konik.statemachine.moves.retrace.failures import held_failures
from tests.workflows.retracing.library import DAY, charge, deploy, findings, note, paid, started

pytestmark = pytest.mark.slow


@workflow(hold_failures=3 * DAY)
def billing(cents: int) -> None:
    charge(cents)
    paid.wait("key")


def catching(error):
    def flow(cents: int) -> str:
        for _ in range(30):
            note("step")
        try:
            billing(cents)
        except error:
            return "caught"
        return "billed"

    return flow


@pytest.mark.parametrize("skip", [False, True])
def test_a_clause_for_an_error_from_which_the_child_was_rescued_needs_a_consent(skip):
    cluster, run = started(catching(KeyError), -1)
    (child,) = cluster.runs(billing)
    child.set(cents=1)
    child.rescue(skip=skip)
    deploy(cluster, catching(Exception))
    assert findings(run.migrate()) == ["rescued:child"]


@pytest.mark.parametrize("restarts, consent", [(True, "rescued:child"), (False, "timing:child")])
def test_the_past_hold_of_a_restarted_or_deleted_child_counts(restarts, consent):
    @workflow(hold_failures=3 * DAY)
    def once(cents: int) -> None:
        charge(cents)
        if restarts and cents < 0:
            restart(1)

    def waiting(error):
        def flow() -> None:
            try:
                once(-1)
            except error:
                return
            paid.wait("key")

        return flow

    cluster, run = started(waiting(KeyError))
    (child,) = cluster.runs(once)
    child.rescue(skip=True)
    if not restarts:
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=child.id))
    deploy(cluster, waiting(Exception))
    assert findings(run.migrate()) == [consent]


def test_a_new_clause_needs_a_consent_if_the_child_has_too_many_steps_to_check(monkeypatch):
    cluster, run = started(catching(KeyError), 1)
    deploy(cluster, catching(Exception))
    assert findings(run.migrate(dry_run=True)) == []
    monkeypatch.setattr(held_failures, "SEARCHED_MAX", 2)
    assert findings(run.migrate()) == ["timing:child"]


def move_unchecked(cluster, run, new, **options):
    deploy(cluster, new, keep_steps=10, **options)
    return run.migrate(accept=["unchecked"])


@pytest.mark.parametrize("error, status", [(Exception, "COMPLETED"), (IndexError, "RUNNING")])
def test_an_unchecked_move_ends_the_hold_of_a_child_whose_failure_it_catches(error, status):
    cluster, run = started(catching(KeyError), -1, keep_steps=10)
    assert findings(move_unchecked(cluster, run, catching(error))) == ["unchecked"]
    assert run.status == status


@pytest.mark.parametrize("old, new", [(DAY, 2 * DAY), (2 * DAY, DAY), (None, DAY), (DAY, None)])
def test_an_unchecked_move_cannot_change_the_deadline_around_a_child(old, new):
    cluster, run = started(catching(KeyError), -1, keep_steps=10, deadline=old)
    report = move_unchecked(cluster, run, catching(KeyError), deadline=new)
    assert not report.moved
    assert "time limit" in findings(report)[0]


def test_an_unchecked_move_says_if_it_cannot_reach_every_hold(monkeypatch):
    cluster, run = started(catching(KeyError), -1, keep_steps=10)
    monkeypatch.setattr(held_failures, "SEARCHED_MAX", 1)
    assert "may stay held" in findings(move_unchecked(cluster, run, catching(Exception)))[-1]


@pytest.mark.parametrize("days", [2, 5])
def test_an_unchecked_move_gives_the_hold_of_the_run_itself_the_new_period(days):
    def flow() -> None:
        for cents in range(30, -2, -1):
            charge(cents)

    cluster, run = started(flow, keep_steps=10, hold_failures=3 * DAY)
    cluster.skip(DAY)
    assert findings(move_unchecked(cluster, run, flow, hold_failures=days * DAY)) == ["unchecked"]
    cluster.skip((days - 1.5) * DAY)
    assert run.status == "RUNNING"
    cluster.skip(DAY)
    assert run.status == "ERROR"
