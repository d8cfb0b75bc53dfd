"""A repair that gives up a failed child workflow closes the child's incident, as a rescue of the parent does."""

import pytest

from konik.sdk import parallel, undo, workflow
from tests.samples import sample
from tests.workflows.retracing.library import DAY, charge, check, deploy, note, paid, release, started

with_and_without_holds = pytest.mark.parametrize("options", [{}, {"hold_failures": DAY}])


@workflow
def billing(cents: int) -> int:
    return charge(cents)


@workflow
def shipping(cents: int) -> int:
    return billing(cents)


@workflow
def owing(cents: int) -> int:
    undo(charge, -2)
    return charge(cents)


def direct(cents: int) -> int:
    check("a")
    return billing(cents)


def nested(cents: int) -> int:
    check("a")
    return shipping(cents)


def compensating(cents: int) -> int:
    check("a")
    undo(release, "a")
    return billing(cents)


def branching(cents: int) -> int:
    check("a")
    return sum([billing(cents) for _ in parallel([1, 2])]) // 2


def failing(cluster):
    return sorted({each.workflow for each in cluster.incidents()})


@with_and_without_holds
@pytest.mark.parametrize("flow", sample([direct, nested, compensating, branching], every=3))
def test_a_rewind_closes_the_incident_of_the_failed_child(flow, options):
    cluster, run = started(flow, -1, **options)
    assert {"billing", "flow"} <= set(failing(cluster))
    run.set(cents=5)
    run.rewind(to=check, compensate=True)
    assert (run.result, failing(cluster)) == (5, [])


def test_only_the_new_child_is_in_the_incident_if_it_fails_too():
    cluster, run = started(direct, -1)
    run.rewind(to=billing)
    assert sorted((each.workflow, each.runs) for each in cluster.incidents()) == [("billing", 1), ("flow", 1)]


@with_and_without_holds
def test_a_migration_keeps_the_failed_child_and_a_rewind_then_replaces_it(options):
    def corrected(cents: int) -> int:
        check("a")
        return billing(abs(cents))

    cluster, run = started(direct, -1, **options)
    deploy(cluster, corrected, **options)
    assert run.migrate(accept=["arguments:billing"]).moved == 1
    assert failing(cluster) == ["billing", "flow"]
    run.rewind(to=billing)
    assert (run.result, failing(cluster)) == (1, [])


@with_and_without_holds
def test_a_skip_closes_the_incident_of_the_failed_child(options):
    def flow() -> int:
        billing(-1)
        return paid.wait("key")

    cluster, run = started(flow, **options)
    run.rescue(skip=True)
    assert (run.status, failing(cluster)) == ("RUNNING", [])


def test_a_child_stays_in_its_incident_if_the_rewind_does_not_pass_it():
    def flow() -> int:
        try:
            return billing(-1)
        finally:
            note("cleaning")

    cluster, run = started(flow)
    run.rewind(to=note)
    assert failing(cluster) == ["billing", "flow"]


def test_a_failed_compensation_of_the_child_stays_an_incident():
    def flow(cents: int) -> int:
        return owing(cents)

    cluster, run = started(flow, -1)
    run.set(cents=5)
    run.rewind(to=owing)
    assert (run.result, [each.step for each in cluster.incidents()]) == (5, ["undo charge"])


@pytest.mark.parametrize("days, moves", [(1, True), (3, False)])
def test_the_dry_run_knows_that_the_time_limit_of_the_parent_has_passed(days, moves):
    def sharing(least):
        @workflow
        def share(seats: int) -> int:
            return charge(check("a") // max(seats, least))

        def flow() -> int:
            return share(0)

        return flow, share

    old, share = sharing(0)
    cluster, _ = started(old, deadline=2 * DAY)
    (child,) = cluster.runs(share)
    cluster.skip(days * DAY)
    deploy(cluster, sharing(1)[0], deadline=2 * DAY)
    assert [child.migrate(dry_run=each).groups[0].moves for each in (True, False)] == [moves, moves]
