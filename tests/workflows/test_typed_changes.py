"""The typed attributes and values of changes, and a subscription's filter by workflow and status."""

from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from types import SimpleNamespace
from typing import Annotated, get_args

import pytest

from konik.api.pb.changes_pb2 import CHANGE_DEFINITION, CHANGE_WF_RUN, PutSubscriptionRequest, Subscription
from konik.api.pb.enums_pb2 import ERROR, LHStatus, TaskStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.user_task_pb2 import UserTaskRunStatus
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.workflow_event_pb2 import WorkflowEvent as ThrownEvent
from konik.sdk import (
    Change,
    Event,
    Failure,
    InvalidArgument,
    RunFailed,
    ValueConversionError,
    Var,
    Workflow,
    WorkflowError,
    WorkflowEvent,
    ask,
    task,
    task_context,
    workflow,
)
from konik.sdk.client.changes import ChangeStatus
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import version
from konik.statemachine.context import Written
from konik.statemachine.feed.selection import Workflows
from konik.statemachine.storage import tables
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.engine.feed import Feed
from tests.workflows.run_records import unread


@dataclass
class Receipt:
    total: Decimal
    day: date


@dataclass
class Review:
    is_fine: bool
    day: date
    items: list[int]
    note: str | None = None


class Declined(Failure):
    content: int


paid, progress = Event("paid", Receipt), WorkflowEvent("progress", date)
RECEIPT = Receipt(Decimal("1.50"), date(2026, 5, 4))
REVIEW = Review(True, RECEIPT.day, [1])


@task
def bill(cents: int) -> Receipt:
    if cents < 0:
        raise Declined(7)
    return Receipt(Decimal(task_context().checkpoint(int, cents)) / 100, RECEIPT.day)


@workflow
def billing(cents: int) -> Receipt:
    return bill(cents)


@workflow
def sale(cents: int) -> Receipt:
    progress.throw(paid.wait("key").day)
    ask(Review, group="clerks")
    return billing(cents)


@workflow
def fleeting() -> None:
    progress.throw(date(2026, 1, 1))


@task
def echo(text: str) -> str:
    return text


@workflow
def secretive(card: Annotated[str, Var(masked=True)]) -> None:
    echo(card)


stars, pin = Event("stars", str), Event("pin", Annotated[str, Var(masked=True)])


@workflow
def rated() -> None:
    stars.wait("key")
    pin.wait("key")


@pytest.fixture(scope="module")
def sold():
    client = Cluster(sale, retries=False).sync_client()
    client.subscribe("feed")
    client.subscribe("sales", workflows=[sale])
    client.subscribe("results", ["wf_run", "task_run"], workflows=["billing"], statuses=["completed"])
    run = client.start(sale.options(id="sale_1"), 150)
    client.send(paid, "key", RECEIPT)
    client.answer(run, REVIEW, "ada")
    return client


def test_each_change_names_its_run_its_workflow_and_its_object(sold):
    changes = unread(sold)
    assert {(each.kind, each.workflow, each.name) for each in changes} == {
        ("wf_run", "sale", "sale"),
        ("correlated_event", None, "paid"),
        ("external_event", "sale", "paid"),
        ("workflow_event", "sale", "progress"),
        ("user_task_run", "sale", "review"),
        ("wf_run", "billing", "billing"),
        ("task_run", "billing", "bill"),
        ("task_checkpoint", "billing", None),
    }
    [child] = {each.run_id for each in changes if each.workflow == "billing"}
    assert sold.run(billing, child).result() == RECEIPT
    assert {each.run_id for each in changes if each.workflow == "sale"} == {"sale_1"}
    assert [each.status for each in changes if each.name == "bill"][-1] == "SUCCESS"


def test_a_value_has_the_type_that_its_declaration_gives(sold):
    last = {each.name: each for each in unread(sold)}
    assert [last["sale"].value(sale), last["bill"].value(bill), last["paid"].value(paid)] == [RECEIPT] * 3
    assert (last["progress"].value(progress), last["review"].value(Review)) == (RECEIPT.day, REVIEW)


def test_a_change_without_that_value_raises(sold):
    first = {each.name: each for each in reversed(unread(sold))}
    for name, declaration in (("sale", sale), ("bill", bill), ("review", Review)):
        with pytest.raises(WorkflowError, match="has no value"):
            first[name].value(declaration)
    with pytest.raises(WorkflowError, match=r"\(wf_run sale RUNNING\) is no wf_run of billing"):
        first["sale"].value(billing)
    with pytest.raises(WorkflowError, match="is not a @workflow function, a task"):
        first["sale"].value(str)


def test_a_subscription_stores_only_what_its_filter_selects(sold):
    everything = [(each.kind, each.workflow, each.status) for each in unread(sold)]
    sales, results = ([(x.kind, x.workflow, x.status) for x in unread(sold, name)] for name in ("sales", "results"))
    assert sales == [each for each in everything if each[1] == "sale"]
    assert results == [*(each for each in everything if each[0] == "task_run"), ("wf_run", "billing", "COMPLETED")]
    listed = [(each.workflows, each.statuses, each.waiting) for each in sold.subscriptions()]
    assert listed == [([], [], len(everything)), (["billing"], ["completed"], len(results)), (["sale"], [], len(sales))]


@pytest.mark.asyncio
async def test_a_status_alone_selects_runs_and_a_failed_one_raises_its_failure():
    client = Cluster(billing, retries=False).client()
    await client.subscribe("feed", statuses=["failed"])
    for cents in (1, -1):
        await client.start(billing.options(id=f"run{cents}"), cents)
    [change] = [each async for each in client.changes("feed", follow=False)]
    assert (change.run_id, change.status) == ("run-1", "EXCEPTION")
    with pytest.raises(RunFailed) as raised:
        await change.value(billing)
    assert (raised.value.failure, raised.value.content) == ("declined", 7)


def test_asterisks_do_not_pass_for_a_masked_value():
    client = Cluster(secretive).sync_client()
    client.subscribe("feed", ["task_run"])
    client.start(secretive, "4111")
    with pytest.raises(ValueConversionError, match="is masked, so clients cannot read it"):
        unread(client)[-1].value(echo)


def test_asterisks_are_an_events_value_unless_its_type_is_masked():
    client = Cluster(rated).sync_client()
    client.subscribe("feed", ["correlated_event"])
    for event in (stars, pin):
        client.send(event, "key", "*****")
    rating, secret = unread(client)
    assert rating.value(stars) == "*****"
    with pytest.raises(ValueConversionError, match="is masked, so clients cannot read it"):
        secret.value(pin)


def test_a_workflows_filter_also_selects_its_definition_and_its_deleted_runs():
    cluster = Cluster(billing, retries=False)
    client = cluster.sync_client()
    client.subscribe("feed", ["workflow_event", "deleted", "definition"], workflows=[fleeting])
    client.deploy(fleeting)
    client.start(fleeting.options(id="same"))
    client.start(billing, 1)
    client.start(fleeting.options(id="same", if_exists="replace"))
    assert [(each.kind, each.name) for each in unread(client)] == [
        ("definition", "fleeting"),
        ("workflow_event", "progress"),
        ("deleted", "fleeting"),
        ("workflow_event", "progress"),
    ]


def test_an_object_of_a_run_that_its_entry_replaces_has_that_runs_workflow():
    old, new = (WfRun(id={"id": "same"}, wf_spec_id={"name": name}).SerializeToString() for name in ("old", "new"))
    key, event = tables.wf_run_key("t", WfRunId(id="same")), ThrownEvent(id={"wf_run_id": {"id": "same"}})
    context = SimpleNamespace(tenant="t", txn={key: new, version.KEY: bytes([4])})
    workflows = Workflows(context, [Written("t", tables.WF_RUNS, key, old, None, None, None)])
    assert workflows.of(tables.WORKFLOW_EVENTS, event.SerializeToString()) == "old"
    workflows.on_deleted(key)
    assert workflows.of(tables.WORKFLOW_EVENTS, event.SerializeToString()) == "new"


def test_a_filter_hides_no_gap():
    client = Cluster(billing, retries=False).sync_client()
    client.subscribe("feed", workflows=[billing], statuses=["completed"], max_bytes=1024)
    for cents in range(8):
        client.start(billing, cents)
    gap = unread(client)[0]
    assert (gap.kind, gap.workflow, gap.run_id, gap.name, gap.status) == ("gap", None, None, None, None)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"workflows": sale}, "workflows is a list"),
        ({"workflows": []}, "workflows selects no change"),
        ({"workflows": ["sael"]}, "no workflow named sael"),
        ({"workflows": [bill.function]}, "neither a @workflow function nor"),
        ({"statuses": "failed"}, "statuses is a list"),
        ({"statuses": ["done"]}, "'done' is not a status; choose from running"),
        ({"statuses": ["failed"], "kinds": ["task_run"]}, "add that kind"),
    ],
)
def test_a_filter_that_would_select_nothing_is_refused(sold, settings, message):
    with pytest.raises((WorkflowError, InvalidArgument), match=message):
        sold.subscribe("wrong", **settings)


def test_before_version_4_no_filter_and_no_workflow_is_stored():
    engine = Engine(active_version=3)
    request = PutSubscriptionRequest(name="feed", workflows=["a"], statuses=[ERROR])
    stored = engine.call("PutSubscription", request, Subscription)
    assert not stored.workflows and not stored.statuses
    feed = Feed(engine)
    run_blocking(Workflow("old", lambda wf: wf.sleep(1)).register(client := EngineClient(engine)))
    run_blocking(client.run_wf("old"))
    assert [(each.kind, each.workflow) for each in feed.read()] == [(CHANGE_DEFINITION, ""), (CHANGE_WF_RUN, "")]
    assert [Change(each, None).workflow for each in Feed(engine).read()] == [None, "old"]


def test_the_type_of_status_lists_every_status():
    names = {name.removeprefix("TASK_") for each in (LHStatus, TaskStatus, UserTaskRunStatus) for name in each.keys()}  # noqa: SIM118
    assert set(get_args(ChangeStatus)) == names
