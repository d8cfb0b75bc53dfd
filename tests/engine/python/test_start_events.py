"""A run that starts together with an event, and the events that a run publishes."""

from datetime import timedelta

import pytest
from grpc import StatusCode

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import WorkflowEventBatch
from konik.api.pb.security_pb2 import (
    ACL_WORKFLOW,
    ALL_ACTIONS,
    PutPrincipalRequest,
    ServerACL,
    ServerACLs,
)
from konik.sdk import Event, RequestError, WorkflowError, WorkflowEvent, interrupt, to_value, wait_until, workflow
from konik.sdk.resources.long_polls import events_request
from konik.statemachine import limits
from konik.statemachine.entry import KeyChanged
from konik.statemachine.rejection import Code
from konik.testing import Cluster

added = Event("added", str, queue=3)
voted = Event("voted", int)
counted = WorkflowEvent("counted", int)
named = WorkflowEvent("named", str)


@workflow
def cart(size: int) -> list[str]:
    items: list[str] = []
    while len(items) < size:
        items.append(added.wait("no-such-key"))
        counted.throw(len(items))
    named.throw("done")
    return items


@workflow
def poll(needed: int) -> list[int]:
    votes: list[int] = []

    @interrupt(voted)
    def count(vote: int) -> None:
        votes.append(vote)

    wait_until(lambda: len(votes) >= needed)
    return votes


@workflow
def chatty(count: int) -> None:
    for number in range(count):
        counted.throw(number)


def add(cluster, item, size=2, if_exists="use", id=None):
    return cluster.start(cart.options(id="cart", if_exists=if_exists).with_event(added, item, id=id), size)


@pytest.mark.parametrize("if_exists", ["use", "use-running"])
def test_the_first_event_starts_the_run_and_the_next_one_joins_it(if_exists):
    cluster = Cluster(cart)
    assert add(cluster, "pen", if_exists=if_exists).status == "RUNNING"
    assert add(cluster, "ink", if_exists=if_exists).result == ["pen", "ink"]


def test_a_refused_start_sends_no_event():
    cluster = Cluster(cart)
    add(cluster, "pen")
    with pytest.raises(RequestError, match="already exists"):
        add(cluster, "lost", if_exists="fail")
    assert add(cluster, "ink").result == ["pen", "ink"]


def test_an_event_for_a_finished_run_is_refused_unless_the_policy_starts_a_new_one():
    cluster = Cluster(cart)
    add(cluster, "pen", size=1)
    with pytest.raises(RequestError, match="cart has finished, so it cannot take the event added") as refused:
        add(cluster, "ink")
    assert refused.value.code is StatusCode.FAILED_PRECONDITION
    assert add(cluster, "ink", size=1, if_exists="use-running").result == ["ink"]


def test_a_replaced_run_keeps_none_of_its_events():
    cluster = Cluster(cart)
    cluster.pause(add(cluster, "pen", size=3))
    add(cluster, "unclaimed")
    assert add(cluster, "ink", size=1, if_exists="replace").result == ["ink"]


@pytest.mark.parametrize("if_exists", ["use", "use-running"])
def test_an_event_with_an_id_arrives_once_even_after_the_run_has_finished(if_exists):
    cluster = Cluster(cart)
    for item in ("pen", "pen", "ink", "ink", "pen"):
        run = add(cluster, item, if_exists=if_exists, id=item)
    assert run.result == ["pen", "ink"]


def test_a_run_that_does_not_take_its_events_refuses_more_than_its_queue_holds():
    cluster = Cluster(cart)
    cluster.pause(add(cluster, "pen"))
    for item in "abc":
        add(cluster, item)
    with pytest.raises(RequestError, match="the queue of added for WfRun cart is full"):
        add(cluster, "d")


def test_a_handler_gets_the_event_of_the_start():
    assert Cluster(poll).start(poll.options().with_event(voted, 7), 1).result == [7]


def test_the_handler_waits_for_the_first_statements_when_the_tenant_is_throttled(monkeypatch):
    cluster = Cluster(poll)
    monkeypatch.setattr(limits, "FUEL_PER_SHARE", 1)
    cluster.engine.call("RunWf", poll.request(1))
    assert cluster.start(poll.options().with_event(voted, 7), 1).result == [7]


def test_a_refused_event_starts_no_run():
    cluster = Cluster(cart, poll)
    request = cart.options(id="cart").with_event(added, "pen").request(1)
    request.event_content.CopyFrom(to_value([1]))
    assert "Invalid type of content" in cluster.engine.refusal("RunWf", request).message
    with pytest.raises(RequestError, match="0.0 of cart neither waits for the event 'voted' nor has a handler"):
        cluster.start(cart.options(id="cart").with_event(voted, 1), 1)
    request.ClearField("event_def_id")
    assert "need the event_def_id" in cluster.engine.refusal("RunWf", request).message
    assert cluster.runs(cart) == []


def test_the_caller_needs_the_permission_for_the_event_too():
    cluster = Cluster(cart)
    acls = ServerACLs(acls=[ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[ALL_ACTIONS])])
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="starter", global_acls=acls))
    cluster.engine.principal = "starter"
    refused = cluster.engine.refusal("RunWf", cart.options().with_event(added, "pen").request(1))
    assert refused.code is Code.PERMISSION_DENIED and cluster.runs(cart) == []
    cluster.engine.call("RunWf", cart.request(1))


def test_a_start_takes_one_event():
    with pytest.raises(WorkflowError, match="one event only"):
        cart.options().with_event(added, "pen").with_event(added, "ink")


def ask(cluster, run, event=counted, after=None):
    request = events_request(run.id, event.name, after).SerializeToString()
    return cluster.engine.machine.query("AwaitWorkflowEvents", "default", "anonymous", request)


def test_a_reader_resumes_after_its_cursor_and_sees_only_its_kind_of_event():
    cluster = Cluster(cart)
    run = cluster.start(cart, 3)
    for item in "abc":
        cluster.skip(timedelta(seconds=1))
        cluster.interrupt(run, added, item)
    one, two, three = run.events(counted)
    assert [each.content for each in (one, two, three)] == [1, 2, 3]
    assert three.time - one.time == timedelta(seconds=2)
    assert run.events(counted, after=one.cursor) == [two, three] and run.events(counted, after=three.cursor) == []
    assert [each.content for each in run.events(named)] == ["done"]


def test_many_events_come_in_batches_and_only_the_last_one_ends_the_stream():
    cluster = Cluster(chatty)
    run = cluster.start(chatty, 150)
    first = WorkflowEventBatch.FromString(ask(cluster, run).body)
    rest = WorkflowEventBatch.FromString(ask(cluster, run, after=first.results[-1].cursor).body)
    assert [(len(each.results), each.is_last) for each in (first, rest)] == [(100, False), (50, True)]
    assert [each.content for each in run.events(counted)] == list(range(150))


def test_a_cursor_of_another_stream_is_refused():
    cluster = Cluster(cart, chatty)
    run, other = cluster.start(chatty, 1), cluster.start(chatty, 1)
    (only,) = run.events(counted)
    assert ask(cluster, other, after=only.cursor).code is Code.FAILED_PRECONDITION
    assert ask(cluster, run, named, only.cursor).code is Code.FAILED_PRECONDITION
    assert "is not a cursor" in ask(cluster, run, after="17").message
    assert "no workflow event 'typo'" in ask(cluster, run, WorkflowEvent("typo", int)).message


def test_the_cursor_of_a_replaced_run_is_refused():
    cluster = Cluster(cart)
    (old,) = add(cluster, "pen").events(counted)
    with pytest.raises(RequestError, match="earlier run with the same id"):
        add(cluster, "ink", if_exists="replace").events(counted, after=old.cursor)


@pytest.mark.parametrize(("change", "code"), [("event", Code.OK), ("end", Code.OK), ("deletion", Code.NOT_FOUND)])
def test_a_reader_that_has_everything_waits_until_it_is_told_of_a_change(change, code):
    cluster = Cluster(cart)
    run = add(cluster, "pen", size=3)
    (last,) = run.events(counted)
    waiting = ask(cluster, run, after=last.cursor)
    assert waiting.code is Code.DEADLINE_EXCEEDED
    cluster.engine.effects.clear()
    if change == "event":
        add(cluster, "ink")
    elif change == "end":
        cluster.terminate(run)
    else:
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    assert KeyChanged(waiting.awaits) in cluster.engine.effects
    answer = ask(cluster, run, after=last.cursor)
    assert answer.code is code and WorkflowEventBatch.FromString(answer.body).is_last == (change == "end")
