"""Deploys that migrate, dry runs and repairs, through the test kit and both clients."""

import asyncio
import copy
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import pytest

from konik.sdk import (
    Event,
    FailedPrecondition,
    InvalidArgument,
    MigrationReport,
    WorkflowError,
    WorkflowEvent,
    ask,
    sleep,
    struct,
    task,
    undo,
    workflow,
)
from konik.statemachine import limits
from konik.testing import Cluster
from tests.workflows.purchase_versions import approved, buy, charge, old_buy, paid, reserve, revision, with_runs

pytestmark = pytest.mark.slow


@task
def release(order: str) -> None: ...


def counts(report):
    return [(each.verdict, each.moves, each.runs) for each in report.groups]


EXPECTED = [("same", True, 4), ("recomputed", True, 2), ("differs", False, 1)]


def test_a_deploy_moves_the_runs_that_it_can_and_reports_the_others():
    cluster, seen = with_runs(), []
    report = cluster.deploy(buy, migrate=True, on_progress=seen.append)
    assert (counts(report), report.moved, report.stayed) == (EXPECTED, 6, 1)
    assert [len(each.samples) for each in report.groups] == [3, 2, 1]
    assert [each.consent for each in report.groups[2].findings] == ["skip:check-fraud"]
    assert seen[0] == MigrationReport() and seen[-1] == report
    cluster.send(paid, "fee-0", "")
    assert cluster.run(buy, "fee-0").result == "12 EUR"
    assert (revision(cluster, "plain-0"), revision(cluster, "large")) == (1, 0)


def test_a_dry_run_changes_nothing_and_predicts_the_report():
    cluster = with_runs()
    before = cluster.client(), dict(cluster.engine.view.pairs)
    predicted = asyncio.run(before[0].deploy(buy, migrate=True, dry_run=True))
    assert cluster.engine.view.pairs == before[1]
    report = cluster.deploy(buy, migrate=True)
    assert [(each.findings, each.runs) for each in predicted.groups] == [(e.findings, e.runs) for e in report.groups]


def test_a_repeated_deploy_moves_the_runs_that_have_a_consent_now():
    cluster = with_runs()
    cluster.deploy(buy, migrate=True)
    assert counts(cluster.deploy(buy, migrate=True, dry_run=True)) == [("differs", False, 1)]
    assert counts(cluster.deploy(buy, migrate=True, accept=["skip:check_fraud"])) == [("differs", True, 1)]
    assert cluster.migrate(buy) == MigrationReport()


def test_one_run_migrates_alone():
    cluster = with_runs()
    cluster.deploy(buy)
    run = cluster.run(buy, "large")
    assert run.migrate().stayed == 1
    assert run.migrate(accept=["skip:check_fraud"], dry_run=True).moved == 1 and revision(cluster, "large") == 0
    assert run.migrate(accept=["skip:check_fraud"]).groups[0].samples == ("large",)
    assert (revision(cluster, "large"), revision(cluster, "plain-0")) == (1, 0)
    assert run.migrate() == MigrationReport()


def test_the_blocking_client_has_the_same_calls_and_results():
    client = with_runs().sync_client()
    assert counts(client.deploy(buy, migrate=True, dry_run=True)) == EXPECTED
    assert [spec.id.revision for spec in client.deploy(buy)] == [1]
    assert counts(client.migrate("buy")) == EXPECTED
    assert client.run(buy, "large").migrate(accept=["skip:check_fraud"]).moved == 1
    run = client.run(buy, "fee-0")
    run.set(total=Decimal("0.50"))
    assert (run.variables()["total"], run.variables(at=approved)["total"]) == (Decimal("0.50"), Decimal(10))
    run.rewind(to=approved, accept=["discard:approved", "overwrite:total"])
    client.send(paid, "fee-0", "")
    assert run.status == "RUNNING"


@pytest.mark.parametrize(
    ("consent", "hint"),
    [("skp:check_fraud", "did you mean skip:check_fraud"), ("check_fraud", "KIND:NAME"), ("skip:", "KIND:NAME")],
)
def test_a_malformed_consent_is_refused_before_the_deploy(consent, hint):
    cluster = with_runs()
    with pytest.raises(WorkflowError, match=hint):
        cluster.deploy(buy, migrate=True, accept=[consent])
    assert cluster.start(old_buy, "next").read().wf_spec_id.revision == 0


def test_a_consent_with_a_misspelled_name_is_reported(caplog):
    assert with_runs().deploy(buy, migrate=True, accept=["skip:check_frod"]).stayed == 1
    assert "no run needs the consent skip:check-frod; did you mean skip:check-fraud?" in caplog.text


def test_a_dry_run_without_migrate_is_refused_instead_of_deploying():
    cluster = Cluster(old_buy)
    for deploy in (cluster.deploy, cluster.sync_client().deploy):
        with pytest.raises(WorkflowError, match="pass migrate=True"):
            deploy(buy, dry_run=True)


@workflow(name="fee")
def old_fee(order: str) -> int:
    paid.wait(order)
    return 1


@workflow(name="sell")
def old_sell(order: str) -> int:
    return old_fee(order)


@workflow
def fee(order: str) -> int:
    paid.wait(order)
    return 2


@workflow
def sell(order: str) -> int:
    return fee(order)


@pytest.mark.parametrize("dry_run", [True, False])
def test_a_deploy_migrates_parents_and_then_their_children(dry_run):
    cluster = Cluster(old_sell)
    run = cluster.start(old_sell, "o")
    report = cluster.deploy(sell, migrate=True, dry_run=dry_run)
    assert [(each.workflow, each.moves, each.runs) for each in report.groups] == [("sell", True, 1), ("fee", True, 1)]
    cluster.send(paid, "o", "")
    assert run.result == (1 if dry_run else 2)


@struct(name="address")
@dataclass
class Address:
    city: str


@dataclass
class Review:
    is_fine: bool


shipped = WorkflowEvent("shipped", str)
packed = Event("packed", Address)
HOME = Address("Oslo")


@task
def ship(to: Address, parcels: int) -> Address:
    return to


@workflow(name="fee")
def fee_with_more(order: str, to: Address = HOME) -> int:
    paid.wait(order)
    ship(packed.wait(order), 1)
    ship(to, 2)
    ask(Review, group="clerks")
    shipped.throw(order)
    return len(old_buy(order, is_large=True))


def test_a_candidate_may_use_definitions_that_are_not_registered():
    cluster = Cluster(old_fee)
    cluster.start(old_fee, "o")
    predicted = cluster.deploy(fee_with_more, migrate=True, dry_run=True)
    assert predicted.moved == 1
    assert predicted == cluster.deploy(fee_with_more, migrate=True)


@workflow(name="share")
def old_share(people: int) -> int:
    return reserve("o") // people


@workflow
def share(people: int) -> int:
    return reserve("o") // max(people, 1)


def test_failed_runs_move_only_on_request():
    cluster = Cluster(old_share, retries=False)
    run = cluster.start(old_share, 0)
    assert cluster.deploy(share, migrate=True) == MigrationReport() and run.status == "ERROR"
    assert cluster.migrate(share, failed=True, dry_run=True).moved == 1
    assert cluster.migrate(share, failed=True).moved == 1
    assert run.result == 10


@workflow(name="count")
def old_count(rounds: int) -> int:
    total = 0
    for _ in range(rounds):
        total += reserve("o")
    paid.wait("count")
    return total


@workflow
def count(rounds: int) -> int:
    total = 0
    for _ in range(rounds):
        total += reserve("o") + 1
    paid.wait("count")
    return total


ROUNDS = 300
"""Several slices."""


def test_a_long_run_is_judged_and_moved_in_slices():
    cluster = Cluster(old_count)
    run = cluster.start(old_count, ROUNDS)
    assert cluster.deploy(count, migrate=True, dry_run=True).moved == 1
    cluster.deploy(count)
    assert run.migrate(dry_run=True).moved == 1
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(limits, "MIGRATION_SLICES_MAX", 1)
        assert "migrate it alone" in str(cluster.migrate(count))
    assert cluster.migrate(count).moved == 1
    cluster.send(paid, "count", "")
    assert run.result == 11 * ROUNDS


@workflow
def subscribe(customer: str) -> None:
    price = Decimal("9.90")
    while True:
        charge(price)
        sleep(timedelta(days=30))


def test_a_decimal_stays_a_decimal_and_the_timer_keeps_its_start():
    cluster = Cluster(subscribe)
    run = cluster.start(subscribe, "ada")
    cluster.skip(timedelta(days=20))
    run.set(price=Decimal("12.50"))
    cluster.skip(timedelta(days=10))
    assert cluster.calls == [("charge", Decimal("9.90")), ("charge", Decimal("12.50"))]
    assert type(run.variables["price"]) is Decimal


@pytest.mark.parametrize("values", [{"price": "cheap"}, {"prize": Decimal(1)}, {"price": Decimal(1), "customer": 7}])
def test_a_value_that_does_not_fit_changes_nothing(values):
    run = Cluster(subscribe).start(subscribe, "ada")
    with pytest.raises(InvalidArgument, match=list(values)[-1]):
        run.set(**values)
    assert run.variables == {"customer": "ada", "price": Decimal("9.90")}


@workflow
def book(order: str) -> None:
    seats = reserve(order)
    undo(release, order)
    seats += 1
    paid.wait(order)


def test_a_rewind_needs_permission_to_compensate():
    cluster = Cluster(book)
    run = cluster.start(book, "o")
    with pytest.raises(FailedPrecondition):
        run.rewind(to=reserve)
    run.rewind(to="reserve", compensate=True)
    assert [name for name, *_ in cluster.calls] == ["reserve", "release", "reserve"]


def test_a_step_is_a_task_an_event_a_name_or_a_position():
    run = Cluster(book).start(book, "o")
    assert (
        run.variables(at=reserve) == run.variables(at="reserve") == run.variables(at=0) == {"order": "o", "seats": None}
    )
    assert run.variables(at=paid) == run.variables() == copy.deepcopy(run.variables) == {"order": "o", "seats": 11}
    with pytest.raises(WorkflowError, match="has no step 'charge'; its steps are reserve, paid"):
        run.variables(at=charge)
    for wrong in (-1, True, 1.5, ""):
        with pytest.raises(WorkflowError, match="is not a step"):
            run.rewind(to=wrong)


@dataclass
class SeatCheck:
    is_fine: bool


@workflow
def confirm(order: str) -> None:
    seats = reserve(order)
    seats += ask(SeatCheck, group="office").is_fine
    paid.wait(order)


def test_a_forms_class_names_its_step():
    cluster = Cluster(confirm)
    run = cluster.start(confirm, "o")
    cluster.answer(SeatCheck(True))
    assert (run.variables(at=SeatCheck)["seats"], run.variables["seats"]) == (10, 11)
    run.rewind(to=SeatCheck, accept=["discard:seat-check"])
    cluster.answer(SeatCheck(False))
    assert run.variables["seats"] == 10
