"""Each compensation that is owed becomes exactly one call. One that fails is an incident, and can be retried."""

import contextlib
import linecache
from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.node_run_pb2 import Repair
from konik.sdk import (
    Aborted,
    Event,
    Failure,
    Var,
    first,
    interrupt,
    parallel,
    sleep,
    task,
    task_context,
    timeout,
    undo,
    workflow,
)
from konik.statemachine import limits
from konik.statemachine.storage import tables
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version
from tests.engine import invariants
from tests.engine.incidents import incidents
from tests.workflows.run_records import repairs

SECOND, HOUR, DAY = timedelta(seconds=1), timedelta(hours=1), timedelta(days=1)

go = Event("go", str)
added = Event("added", str)


class Closed(Failure):
    content: str


@task(retries=0, timeout=DAY)
def book(what: str) -> str:
    return what


@task(retries=1)
def refund(what: str) -> None: ...


def refunds(cluster):
    return [call[1] for call in cluster.calls if call[0] == "refund"]


# Results that are thrown away


def booking(what: str) -> str:
    undo(refund, book(what))
    return what


@workflow
def child(what: str) -> str:
    return booking(what)


def booking_in_branch(what: str) -> str:
    return [booking(each) for each in parallel([what])][0]


def stubborn_booking(what: str) -> str:
    booking(what)
    with contextlib.suppress(Aborted):
        sleep(DAY)
    return what


@workflow
def races(loser: str) -> str:
    if loser == "branch":
        return first(lambda: go.wait("key"), lambda: booking("room"))
    if loser == "child":
        return first(lambda: go.wait("key"), lambda: child("room"))
    if loser == "nested":
        return first(lambda: go.wait("key"), lambda: booking_in_branch("room"))
    return first(lambda: go.wait("key"), lambda: stubborn_booking("room"))


@pytest.mark.parametrize("loser", ["branch", "child", "nested", "stubborn"])
def test_a_loser_of_first_that_completes_anyway_is_compensated(loser):
    cluster = Cluster(races, retries=False)
    cluster.replace(book, lambda what: cluster.send(go, "key", "event") or what)
    assert (cluster.start(races, loser).result, refunds(cluster)) == ("event", ["room"])


@pytest.mark.usefixtures("any_version")
def test_a_loser_from_before_the_upgrade_is_compensated_too():
    cluster = cluster_of_version(2)
    cluster.deploy(races)
    run = cluster.start(races, "stubborn")
    activate(cluster, 3)
    cluster.send(go, "key", "event")
    assert (run.result, refunds(cluster)) == ("event", ["room"])


@workflow
def too_slow(in_child: bool) -> str:
    try:
        with timeout(SECOND):
            return child("room") if in_child else booking_in_branch("room")
    except TimeoutError:
        return "late"


@pytest.mark.parametrize("in_child", [False, True])
def test_what_has_timed_out_but_completes_anyway_is_compensated(in_child):
    cluster = Cluster(too_slow, retries=False)
    cluster.replace(book, lambda what: cluster.skip(HOUR) or what)
    assert (cluster.start(too_slow, in_child).result, refunds(cluster)) == ("late", ["room"])


@workflow
def slow_child(what: str) -> str:
    booking(what)
    sleep(SECOND)
    return what


@workflow
def two_children() -> str:
    @interrupt(added)
    def hold(text: str) -> None:
        sleep(HOUR)

    return first(lambda: slow_child("room"), lambda: slow_child("suite"))


def test_a_child_that_has_completed_before_it_lost_is_compensated():
    cluster = Cluster(two_children, retries=False)
    run = cluster.start(two_children)
    cluster.interrupt(run, added, "")
    cluster.skip(DAY)
    assert sorted([run.result, *refunds(cluster)]) == ["room", "suite"]
    assert sorted(each.status for each in cluster.runs(slow_child)) == ["COMPLETED", "EXCEPTION"]
    invariants.check_indexes(cluster.engine.view)


@workflow
def basket() -> None:
    @interrupt(added)
    def add(what: str) -> None:
        booking(what)
        booking_in_branch(f"second {what}")

    sleep(DAY)


def test_the_compensations_of_handlers_run_once_even_if_the_abort_came_during_their_task():
    cluster = Cluster(basket, retries=False)
    run = cluster.start(basket)
    cluster.interrupt(run, added, "pen")
    cluster.replace(book, lambda what: what == "second ink" and cluster.abort(run) or what)
    cluster.interrupt(run, added, "ink")
    assert (run.failure, refunds(cluster)) == ("aborted", ["second ink", "ink", "second pen", "pen"])


# Compensations that fail


class Bank:
    def __init__(self, cluster, error=ConnectionError):
        self.error, self.keys = error, {}
        cluster.replace(refund, self.refund)

    def refund(self, what):
        self.keys.setdefault(what, []).append(task_context().idempotency_key)
        if self.error:
            raise self.error(f"{what} was not refunded")


@workflow
def order(count: int) -> None:
    for number in range(count):
        undo(refund, f"item {number}")
    sleep(DAY)


@pytest.mark.parametrize("error", [ConnectionError, Closed])
def test_a_failed_compensation_is_an_incident_until_a_retry_with_its_key_succeeds(error, monkeypatch):
    monkeypatch.setattr(limits, "DROPPED_PER_TRANSACTION_MAX", 2)
    cluster = Cluster(order, retries=False)
    bank, run = Bank(cluster, error), cluster.start(order, 3)
    cluster.abort(run)
    (incident,) = cluster.incidents()
    assert (incident.state, incident.step, incident.runs, incident.rescuable) == ("failed", "undo refund", 1, 1)
    assert incident.pattern.endswith(": item # was not refunded")

    assert cluster.rescue_incident(incident).succeeded == 1
    assert [each.id for each in cluster.incidents()] == [incident.id]
    invariants.check_incidents(cluster.engine.view)

    bank.error = None
    cluster.rescue_incident(incident)
    stored = run.read()
    assert (cluster.incidents(), run.failure) == ([], "aborted")
    assert (stored.compensations_succeeded, stored.compensations_failed) == (3, 0)
    assert all(each.succeeded for each in stored.compensations)
    assert [(len(keys), len(set(keys))) for keys in bank.keys.values()] == [(3, 1)] * 3
    invariants.check_incidents(cluster.engine.view)


def test_a_rescued_compensation_has_its_retries_again():
    cluster = Cluster(order, retries=True)
    bank, run = Bank(cluster), cluster.start(order, 1)
    cluster.abort(run)
    cluster.skip(HOUR)
    cluster.rescue_incident(*cluster.incidents())
    assert [each.state for each in cluster.incidents()] == ["retrying"]
    cluster.skip(HOUR)
    assert (len(bank.keys["item 0"]), [each.state for each in cluster.incidents()]) == (4, ["failed"])


@pytest.mark.parametrize("dismiss", [Cluster.abort_incident, lambda *both: Cluster.rescue_incident(*both, skip=True)])
def test_a_failed_compensation_can_be_dismissed(dismiss):
    cluster = Cluster(order, retries=False)
    bank, run = Bank(cluster), cluster.start(order, 1)
    cluster.abort(run)
    assert dismiss(cluster, *cluster.incidents()).succeeded == 1
    assert (cluster.incidents(), len(bank.keys["item 0"]), run.read().compensations_failed) == ([], 1, 1)


@workflow
def two_bookings() -> None:
    for what in ("room", "car"):
        undo(refund, book(what))


def test_a_failed_run_and_its_failed_compensation_are_two_incidents():
    cluster = Cluster(two_bookings, retries=False)
    Bank(cluster)
    cluster.replace(book, lambda what: {"room": what}[what])
    cluster.start(two_bookings)
    assert sorted((each.step, each.rescuable) for each in cluster.incidents()) == [("book", 0), ("undo refund", 1)]


def test_a_terminated_compensation_is_no_incident():
    cluster = Cluster(order, retries=False)
    run = cluster.start(order, 2)
    cluster.replace(refund, lambda what: cluster.terminate(run))
    cluster.abort(run)
    assert (run.failure, cluster.incidents()) == ("terminated", [])


@workflow(keep_steps=limits.STEPS_KEPT_MIN)
def endless() -> None:
    first(lambda: go.wait("key"), lambda: stubborn_booking("room"))
    while True:
        sleep(HOUR)


def test_the_compensation_of_a_live_run_can_be_retried_after_its_step_was_dropped():
    cluster = Cluster(endless, retries=False)
    bank, run = Bank(cluster), cluster.start(endless)
    cluster.send(go, "key", "")
    cluster.skip(2 * limits.STEPS_KEPT_MIN * HOUR)
    cluster.rescue_incident(*cluster.incidents())
    bank.error = None
    cluster.rescue_incident(*cluster.incidents())
    assert (run.status, cluster.incidents(), len(bank.keys["room"])) == ("RUNNING", [], 3)
    assert not list(invariants.objects(cluster.engine.view, tables.TASK_RUNS))


@workflow(keep_steps=limits.STEPS_KEPT_MIN)
def dispatcher() -> None:
    first(lambda: sleep(SECOND), lambda: order(1))
    while True:
        sleep(HOUR)


def test_a_child_with_a_failed_compensation_outlasts_its_step():
    cluster = Cluster(dispatcher, retries=False)
    Bank(cluster)
    cluster.start(dispatcher)
    cluster.skip(2 * limits.STEPS_KEPT_MIN * HOUR)
    assert [(each.workflow, each.step) for each in cluster.incidents()] == [("order", "undo refund")]


@workflow(retention=HOUR)
def brief(in_child: bool) -> None:
    if in_child:
        order(1)
    else:
        undo(refund, "item 0")
        sleep(DAY)


@pytest.mark.parametrize("in_child", [False, True])
@pytest.mark.parametrize("resolve", [Cluster.rescue_incident, Cluster.abort_incident])
def test_retention_waits_until_a_failed_compensation_is_resolved(in_child, resolve):
    cluster = Cluster(brief, retries=True)
    bank = Bank(cluster)
    cluster.abort(cluster.start(brief, in_child))
    cluster.skip(DAY)
    cluster.rescue_incident(*cluster.incidents())
    cluster.skip(DAY)
    assert [each.step for each in cluster.incidents()] == ["undo refund"]
    bank.error = None
    resolve(cluster, *cluster.incidents())
    assert (cluster.incidents(), list(invariants.objects(cluster.engine.view, tables.WF_RUNS))) == ([], [])


def test_retention_waits_for_the_retry_of_a_compensation():
    cluster = Cluster(brief, retries=False)
    Bank(cluster)
    cluster.abort(cluster.start(brief, False))
    cluster.replace(refund, lambda what: cluster.skip(2 * HOUR) or 1 / 0)
    cluster.rescue_incident(*cluster.incidents())
    assert [each.step for each in cluster.incidents()] == ["undo refund"]


def test_each_retry_of_a_compensation_is_a_repair_in_the_history():
    cluster = Cluster(order, retries=False)
    Bank(cluster)
    cluster.abort(run := cluster.start(order, 1))
    for _ in range(2):
        cluster.rescue_incident(*cluster.incidents())
    assert repairs(cluster, run) == [(0, Repair.RESCUE)] * 2


@workflow
def secret_order(card: Annotated[str, Var(masked=True)]) -> None:
    undo(refund, card)
    sleep(DAY)


@pytest.mark.parametrize("error", [ConnectionError, Closed])
def test_the_incident_of_a_compensation_hides_masked_data(error):
    cluster = Cluster(secret_order, retries=False)
    Bank(cluster, error)
    cluster.abort(cluster.start(secret_order, "visa"))
    (incident,) = cluster.incidents()
    assert "visa" not in repr(incident)


# The line of a compensation


@task(retries=0)
def cancel(what: str) -> None:
    if what == "second":
        raise ConnectionError


@workflow
def cancelled_twice(is_in_branch: bool) -> None:
    undo(cancel, "first")
    if is_in_branch:
        for what in parallel(["second"]):
            undo(cancel, what)
    else:
        undo(cancel, "second")
    undo(cancel, "third")
    raise Closed("no")


@pytest.mark.parametrize(
    ("is_in_branch", "statement"), [(False, 'undo(cancel, "second")'), (True, "undo(cancel, what)")]
)
def test_a_failed_compensation_and_its_incident_name_the_line_of_its_own_undo(is_in_branch, statement):
    cluster = Cluster(cancelled_twice)
    run = cluster.start(cancelled_twice, is_in_branch)
    (failed,) = (listed for listed in run.read().compensations if not listed.succeeded)
    (incident,) = (found for found in incidents(cluster.engine).results if found.step.is_failed_compensation)
    assert incident.step.place == failed.failure.place
    assert linecache.getline(__file__, int(failed.failure.place.partition(":")[2])).strip() == statement
