"""`from_now_on` in the clients and the kit: their options, and their report."""

import pytest

from konik.sdk import WorkflowError, sleep, workflow
from konik.testing import Cluster
from tests.durations import MONTH
from tests.workflows.billing import (
    CARD,
    Card,
    always,
    charge,
    in_arrears,
    old,
    repriced,
    said,
    subscribed,
    total_next_month,
    with_fee,
)

pytestmark = pytest.mark.slow


class Awaited:
    """Calls the async client like the other two."""

    def __init__(self, cluster):
        self._client, self._wait_for = cluster.client(), cluster.sync_client().wait_for

    def __getattr__(self, name):
        return lambda *args, **options: self._wait_for(getattr(self._client, name)(*args, **options))


@pytest.mark.parametrize("client_of", [lambda kit: kit, Cluster.sync_client, Awaited], ids=["kit", "sync", "async"])
def test_a_deploy_a_rollback_and_a_migration_reach_the_next_round_unless_they_are_dry_runs(client_of):
    client = client_of(cluster := subscribed())
    report = client.deploy(repriced, from_now_on=True, dry_run=True)
    assert (report.moved, report.stayed, total_next_month(cluster)) == (1, 0, 20)
    assert client.deploy(repriced, from_now_on=True) == report
    assert total_next_month(cluster) == 32
    assert client.rollback(old, from_now_on=True, dry_run=True).moved == 1
    assert total_next_month(cluster) == 44
    assert client.rollback(old, from_now_on=True).moved == 1
    assert total_next_month(cluster) == 54
    client.deploy(repriced)
    assert client.migrate(repriced, from_now_on=True, dry_run=True).moved == 1
    assert total_next_month(cluster) == 64
    client.migrate(repriced, from_now_on=True)
    assert total_next_month(cluster) == 76


def test_a_plain_rollback_stops_the_switches():
    cluster = subscribed()
    cluster.deploy(repriced, from_now_on=True)
    cluster.rollback(old)
    assert total_next_month(cluster) == 20


def test_a_repeated_deploy_keeps_its_consents():
    cluster = subscribed()
    (group,) = cluster.deploy(in_arrears, from_now_on=True).groups
    assert (group.verdict, [each.consent for each in group.findings if each.consent]) == ("differs", ["skip:charge"])
    assert cluster.deploy(in_arrears, from_now_on=True, accept=["skip:charge"]).moved == 1
    assert cluster.deploy(in_arrears, from_now_on=True).moved == 1
    assert total_next_month(cluster) == 10


def test_the_option_of_a_workflow_applies_to_a_deploy_but_not_to_a_registration_or_a_migration():
    client = (cluster := subscribed()).sync_client()
    client.register(always)
    assert client.deploy(always, migrate=True).stayed == 1
    assert total_next_month(cluster) == 20
    (spec,) = client.deploy(always)
    assert (spec.id.revision, total_next_month(cluster)) == (1, 32)


def test_a_deploy_without_a_report_warns_of_runs_that_cannot_switch(caplog):
    subscribed().deploy(workflow(name="subscription", from_now_on=True)(with_fee.function))
    assert "live runs of subscription 0.0 keep the old code" in caplog.text and "`fee`" in caplog.text


@workflow(name="account")
def old_account(card: Card) -> None:
    old(card)


@workflow
def account(card: Card) -> None:
    repriced(card)


def test_the_children_of_a_deploy_switch_too():
    cluster = Cluster(old_account)
    cluster.start(old_account, CARD)
    report = cluster.deploy(account, from_now_on=True)
    assert [each.moves for each in report.groups if each.workflow == "subscription"] == [True]
    cluster.skip(MONTH)
    (child,) = cluster.sync_client().runs(repriced)
    assert child.variables()["paid_total"] == 22


@workflow(name="chat")
def old_chat() -> str:
    while True:
        if said.wait("room") == "bye":
            return "old"


@workflow
def chat() -> str:
    while True:
        if said.wait("room") == "bye":
            return "new"


def test_the_kit_returns_when_the_waiting_runs_have_switched():
    cluster = Cluster(old_chat)
    run = cluster.start(old_chat)
    cluster.send(said, "room", "hello")
    cluster.deploy(chat, from_now_on=True)
    assert [(job.action, job.state) for job in cluster.sync_client().bulk_jobs()] == [("switch to 0.1", "completed")]
    cluster.send(said, "room", "bye")
    assert run.result == "new"


@pytest.mark.parametrize("dry_run", [True, False])
@pytest.mark.parametrize(("new", "could_switch"), [(repriced, ("subscription",)), (with_fee, ())])
def test_a_migration_says_whether_the_runs_that_stay_could_switch(new, could_switch, dry_run):
    report = subscribed().deploy(new, migrate=True, dry_run=dry_run)
    assert (report.stayed, report.could_switch) == (1, could_switch)
    assert ("--from-now-on" in str(report)) == bool(could_switch)


@pytest.mark.parametrize(
    ("use", "message"),
    [
        (lambda cluster: cluster.deploy(repriced, migrate=True, from_now_on=True), "cannot be combined"),
        (lambda cluster: cluster.deploy(repriced, from_now_on=True, accept=["rest:x"]), "did you mean reset:x"),
        (lambda cluster: cluster.migrate(old, failed=True, from_now_on=True), "no next round"),
        (lambda cluster: cluster.rollback(old, dry_run=True), "pass from_now_on=True"),
        (lambda cluster: workflow(from_now_on="no")(old.function), "True or False"),
    ],
)
def test_wrong_options_are_refused(use, message):
    with pytest.raises(WorkflowError, match=message):
        use(Cluster(old))


def test_a_consent_can_name_a_variable_with_an_underscore():
    @workflow(name="invoices")
    def counts_first() -> None:
        invoice_number = 0
        while True:
            invoice_number += 1
            charge(invoice_number)
            sleep(MONTH)

    @workflow(name="invoices")
    def counts_last() -> None:
        invoice_number = 0
        while True:
            charge(invoice_number)
            invoice_number += 1
            sleep(MONTH)

    (cluster := Cluster(counts_first)).start(counts_first)
    assert cluster.deploy(counts_last, from_now_on=True).moved == 0
    assert cluster.deploy(counts_last, from_now_on=True, accept=["again:invoice_number"]).moved == 1
