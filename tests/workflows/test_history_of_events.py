"""A run's history has its events, interrupts and requests with their senders, its escalations and its time limits."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from konik.sdk import Event, Request, ask, interrupt, reassign, sleep, timeout, wait_until, workflow
from konik.statemachine.queries import derived_actions
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version
from tests.unit.sdk.cli.terminal import connect, konik

HOUR = timedelta(hours=1)
paid = Event("paid", str)
hurry = Event("hurry")
item = Event("item", str, queue=10)
withdraw = Request("withdraw", str, reply=bool)


@dataclass
class Approval:
    approved: bool


@workflow
def settle() -> None:
    is_withdrawn = False

    @interrupt(hurry)
    def on_hurry() -> None:
        pass

    @interrupt(withdraw)
    def on_withdraw(reason: str) -> bool:
        nonlocal is_withdrawn
        is_withdrawn = True
        return True

    paid.wait("key")
    wait_until(lambda: is_withdrawn)


@workflow
def pay() -> None:
    paid.send("key", "by a run")


def told(run):
    return [(action.kind, action.detail, action.caller or action.via_id) for action in run.history().actions[1:]]


def test_an_event_an_interrupt_and_a_request_have_their_callers(monkeypatch):
    cluster = connect(monkeypatch, Cluster(settle))
    with cluster.called_by("bank"):
        cluster.send(paid, "key", "early")
    run = cluster.start(settle.options(id="r"))
    cluster.skip(HOUR)
    with cluster.called_by("ada"):
        cluster.interrupt(run, hurry)
    cluster.skip(HOUR)
    with cluster.called_by("portal"):
        cluster.request(run, withdraw, "found it again")
    assert told(run) == [("sent", "paid", "bank"), ("interrupted", "hurry", "ada"), ("requested", "withdraw", "portal")]
    assert "requested withdraw by portal" in konik("show", "r").stdout
    earlier_client = ListRunActionsRequest(wf_run_id=run.id, with_details=True)
    assert len(cluster.engine.get("ListRunActions", earlier_client, RunActionList).results) == 1


def test_an_event_from_a_workflow_names_that_run_and_a_dropped_one_says_why():
    cluster = Cluster(settle, pay)
    run = cluster.start(settle)
    cluster.start(pay.options(id="payer"))
    run.pause()
    cluster.skip(HOUR)
    cluster.interrupt(run, hurry)
    run.terminate()
    sent, interrupted = (action for action in run.history().actions if action.kind in ("sent", "interrupted"))
    assert (sent.caller, sent.via, sent.via_id) == ("", "run", "payer")
    assert interrupted.detail.startswith("hurry (dropped: ")


@workflow
def batch() -> list[str]:
    return item.collect("key", up_to=10, within=HOUR)


def test_an_event_keeps_its_caller_when_a_batch_gives_it_back_and_a_window_is_no_timeout():
    cluster = Cluster(batch)
    first = cluster.start(batch)
    with cluster.called_by("shop"):
        cluster.send(item, "key", "pen")
    first.terminate()
    second = cluster.start(batch)
    cluster.skip(2 * HOUR)
    assert (second.result, told(second)) == (["pen"], [("sent", "item", "shop")])


@workflow(deadline=10 * HOUR)
def late() -> None:
    with suppress(TimeoutError):
        ask(Approval, group="a", title="Check", escalate=[reassign(HOUR, group="leads")], deadline=2 * HOUR)
    with suppress(TimeoutError):
        paid.wait("key", timeout=HOUR)
    with suppress(TimeoutError), timeout(HOUR):
        sleep(5 * HOUR)
    with suppress(TimeoutError):
        ask.several(
            Approval, count=3, group="b", title="Vote", escalate=[reassign(HOUR, group="board")], deadline=2 * HOUR
        )
    sleep(9 * HOUR)


def test_escalations_and_time_limits_are_listed_once_at_their_times():
    cluster = Cluster(late)
    run = cluster.start(late)
    started = cluster.now
    cluster.skip(11 * HOUR)
    actions = run.history().actions[1:]
    assert [(round((action.time - started) / HOUR), action.kind, action.detail) for action in actions] == [
        (1, "escalated", "Check to leads"),
        (2, "timed_out", "Check"),
        (3, "timed_out", "paid did not arrive in time"),
        (4, "timed_out", "The deadline was reached"),
        (5, "escalated", "Vote to board"),
        (6, "timed_out", "Vote"),
        (10, "timed_out", "The deadline was reached"),
    ]


@workflow
def patient() -> None:
    for _ in range(12):
        with suppress(TimeoutError):
            paid.wait("key", timeout=HOUR)


@pytest.mark.parametrize("limit", [1, 5, 1_000])
def test_pages_lose_no_event_and_no_timeout(limit):
    cluster = Cluster(patient)
    run = cluster.start(patient)
    for _ in range(4):
        cluster.send(paid, "key", "once")
        cluster.skip(2.5 * HOUR)
    request = ListRunActionsRequest(wf_run_id=run.id, limit=limit, with_events=True)
    kinds = [action.kind for action in cluster.engine.get_all("ListRunActions", request, RunActionList)]
    assert sorted(kinds) == [RunAction.STARTED, *[RunAction.SENT] * 4, *[RunAction.TIMED_OUT] * 8]


def test_the_history_of_a_run_without_time_limits_reads_no_step(monkeypatch):
    monkeypatch.setattr(derived_actions, "of_step", None)
    assert told(Cluster(settle).start(settle)) == []


@pytest.mark.usefixtures("any_version")
def test_version_7_stores_no_sender():
    cluster = cluster_of_version(7)
    cluster.deploy(settle)
    run = cluster.start(settle)
    with cluster.called_by("zelda"):
        cluster.send(paid, "key", "now")
    assert told(run) == [("sent", "paid", "")]
    assert not any(b"zelda" in value for value in cluster.engine.view.pairs.values())
