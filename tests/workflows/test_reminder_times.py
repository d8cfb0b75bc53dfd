"""Reminders and escalations take a datetime, and a run that fails leaves no form in an inbox."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest

from konik.sdk import Event, WorkflowSyntaxError, ask, interrupt, parallel, reassign, reminder, sleep, task, workflow
from konik.testing import Cluster, rehearse
from tests.earlier_versions import cluster_of_version, sdk_of_any_version

DAY = timedelta(days=1)
MONDAY = datetime(2027, 1, 4, tzinfo=UTC)
FRIDAY = MONDAY + 4 * DAY
nudged = []


@dataclass
class Approval:
    is_approved: bool


@task
def nudge() -> None:
    nudged.append(True)


def constant(at: datetime) -> None:
    sleep(DAY)
    ask(Approval, group="finance", reminders=[reminder(FRIDAY, nudge)], escalate=[reassign(FRIDAY, group="heads")])


def computed(at: datetime) -> None:
    early = reminder(at, nudge)
    sleep(DAY)
    ask(Approval, group="finance", reminders=[early], escalate=[reassign(at, group="heads")])


def untyped(at: datetime) -> None:
    times = {"wait": DAY, "remind": at, "escalate": 3 * DAY, "name": "a"}
    sleep(times["wait"])
    escalation = reassign(times["escalate"], group="heads")
    ask(Approval, group="finance", reminders=[reminder(times["remind"], nudge)], escalate=[escalation])


def state(cluster):
    return len(cluster.calls), cluster.forms()[0].group


@pytest.mark.parametrize("function", [constant, computed, untyped])
def test_a_reminder_and_an_escalation_happen_at_their_datetime(function):
    cluster = Cluster(flow := workflow(function), now=MONDAY)
    cluster.start(flow, FRIDAY)
    cluster.skip(4 * DAY - timedelta(seconds=1))
    assert state(cluster) == (0, "finance")
    cluster.skip(timedelta(seconds=1))
    assert state(cluster) == (1, "heads")


def test_a_datetime_that_has_passed_is_due_at_once():
    cluster = Cluster(flow := workflow(computed), now=MONDAY)
    cluster.start(flow, datetime(1900, 1, 1, tzinfo=UTC))
    cluster.skip(DAY + timedelta(seconds=1))
    assert state(cluster) == (1, "heads")


def test_a_migration_keeps_the_datetime():
    cluster = Cluster(flow := workflow(name="asks")(constant), now=MONDAY)
    cluster.start(flow, FRIDAY)
    cluster.skip(3 * DAY)
    cluster.deploy(workflow(name="asks")(computed), migrate=True)
    cluster.skip(DAY - timedelta(seconds=1))
    assert state(cluster) == (0, "finance")
    cluster.skip(timedelta(seconds=1))
    assert state(cluster) == (1, "heads")


def test_a_local_run_compares_a_datetime_with_the_deadline():
    @workflow
    def asks(at: datetime) -> None:
        ask(Approval, group="finance", reminders=[reminder(at, nudge), reminder(at + 2 * DAY, nudge)], deadline=2 * DAY)

    nudged.clear()
    with rehearse({}), pytest.raises(TimeoutError):
        asks(datetime.now(UTC) + DAY)
    assert nudged == [True]


@pytest.mark.parametrize(
    ("time", "message"), [(3600, "timedelta"), (FRIDAY.date(), "timedelta"), (FRIDAY.replace(tzinfo=None), "zone")]
)
def test_another_time_is_refused(time, message):
    @workflow
    def asks() -> None:
        ask(Approval, group="finance", reminders=[reminder(time, nudge)])

    with pytest.raises(WorkflowSyntaxError, match=message):
        Cluster(asks)


broken = Event("broken")


def bad_reminder(text: str) -> None:
    ask(Approval, group="finance", reminders=[reminder([DAY, text][1], nudge)])


def bad_escalation(text: str) -> None:
    ask(Approval, group="finance", escalate=[reassign([DAY, text][1], group="heads")])


def fail_later(text):
    sleep(DAY)
    int(text)


def bad_branch(text: str) -> None:
    with parallel():
        ask(Approval, group="finance")
        fail_later(text)


@workflow
def asking_child() -> None:
    ask(Approval, group="finance")


def bad_parent(text: str) -> None:
    with parallel():
        asking_child()
        fail_later(text)


def bad_handler(text: str) -> None:
    @interrupt(broken)
    def on_broken() -> None:
        int(text)

    ask(Approval, group="finance")


@pytest.mark.parametrize("function", [bad_reminder, bad_escalation, bad_branch, bad_parent, bad_handler])
def test_a_failed_run_leaves_no_open_form(function):
    cluster = Cluster(flow := workflow(function))
    run = cluster.start(flow, "x")
    if function is bad_handler:
        cluster.interrupt(run, broken)
    cluster.skip(2 * DAY)
    assert (run.status, cluster.forms()) == ("ERROR", [])


def test_an_entry_of_version_7_stores_the_form_whose_reminder_fails():
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(flow := workflow(bad_reminder))
        assert (cluster.start(flow, "x").status, len(cluster.forms())) == ("ERROR", 1)
