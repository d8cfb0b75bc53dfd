"""Which changes the feed records, and in which order."""

import pytest

from konik.api.pb.changes_pb2 import CHANGE_DELETED, CHANGE_WF_RUN, PutSubscriptionRequest
from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, RunWfRequest, StopWfRunRequest
from konik.api.pb.security_pb2 import PutTenantRequest
from konik.sdk import wf_run_id
from konik.statemachine.feed import recording
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine
from tests.engine.feed import Feed, stored
from tests.engine.workshop import Cluster


def order(thread):
    state, note = thread.declare_str("state", "new").as_public(), thread.declare_str("note")
    note.assign("private")
    state.assign("open")
    state.assign(thread.execute("work", retries=1))
    thread.wait_for_event("paid")
    state.assign(state)


def empty(thread):
    pass


@pytest.fixture
def feed(cluster):
    cluster.put_task_def("work", returns="STR")
    cluster.put_event_def("paid")
    cluster.put_workflow(order)
    cluster.put_workflow(empty, "empty")
    return Feed(cluster)


def test_a_command_gives_one_change_for_each_object_with_its_last_state(cluster, feed):
    cluster.start()
    started = feed.lines()
    assert started[0] == "run RUNNING" and sorted(started[1:]) == ["TASK_SCHEDULED", "state = open"]
    task = cluster.poll("work")
    assert feed.lines() == ["TASK_RUNNING"]
    cluster.fail(task)
    (retried,) = feed.read()
    assert len(retried.record.task_run.attempts) == 2
    cluster.do("work", "done")
    assert feed.lines() == ["TASK_RUNNING", "TASK_SUCCESS", "state = done"]
    cluster.wait(5)
    cluster.event("paid")
    event, ended = feed.read()
    assert event.record.external_event.claimed and ended.record.wf_run.HasField("end_time")
    assert event.time_ms == ended.record.timestamp.ToMilliseconds() == cluster.now_ms


def test_the_commands_of_one_entry_give_separate_changes(cluster, feed):
    cluster.start()
    cluster.do("work", "done")
    feed.read()
    cluster.apply(
        cluster.command("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run"))),
        cluster.command("RunWf", RunWfRequest(wf_spec_name="empty", id="other")),
        cluster.command("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id="run"))),
    )
    assert feed.lines() == ["run HALTED", "other COMPLETED", "run RUNNING"]


def test_a_refused_command_gives_no_change(cluster, feed):
    cluster.start(name="empty")
    assert cluster.refusal("RunWf", RunWfRequest(wf_spec_name="wf", id="run")).code is Code.ALREADY_EXISTS
    assert feed.lines() == ["run COMPLETED"]


def test_a_deleted_run_gives_one_change_without_its_values(cluster, feed):
    cluster.start()
    feed.read()
    cluster.delete()
    cluster.delete()
    (change,) = feed.read()
    assert (change.kind, change.deleted.wf_spec_id.name, list(change.deleted.thread_runs)) == (CHANGE_DELETED, "wf", [])


def test_a_definition_is_recorded_when_it_changes(cluster, feed):
    cluster.put_task_def("work", returns="STR")
    cluster.put_workflow(order)
    assert feed.lines() == []
    cluster.put_task_def("other")
    cluster.put_workflow(order, "empty-too")
    assert feed.lines() == ["task_def", "wf_spec"]


def test_every_event_of_a_queue_is_recorded_when_it_arrives(cluster, feed):
    cluster.put_event_def(
        "signed", correlated=CorrelatedEventConfig(delete_after_first_correlation=True, queue_limit=10)
    )
    feed.read()
    for number in range(3):
        cluster.correlate("signed", "key", number)
    assert [change.record.correlated_event.content.int for change in feed.read()] == [0, 1, 2]


def test_an_event_names_its_run_as_the_run_does_however_the_sender_split_the_id(cluster, feed):
    cluster.call("RunWf", RunWfRequest(wf_spec_name="wf", id="order_17", if_exists="IF_EXISTS_FAIL"))
    own = feed.read()[0].record.wf_run.id
    request = PutExternalEventRequest(wf_run_id=wf_run_id("order_17"), external_event_def_id={"name": "paid"})
    cluster.call("PutExternalEvent", request)
    assert request.wf_run_id != own == feed.read()[0].record.external_event.id.wf_run_id


def test_a_subscription_stores_only_its_kinds(cluster, feed):
    feed.delete()
    deletions, runs = Feed(cluster, "deletions", kinds=[CHANGE_DELETED]), Feed(cluster, "runs", kinds=[CHANGE_WF_RUN])
    cluster.start()
    cluster.do("work", "done")
    assert deletions.summary.size_bytes == 0
    cluster.delete()
    assert (deletions.lines(), runs.lines()) == (["run deleted"], ["run RUNNING"])


def test_a_subscription_gets_only_the_changes_of_its_tenant(cluster, feed):
    cluster.call("PutTenant", PutTenantRequest(id="acme"))
    cluster.tenant = "acme"
    theirs = Feed(cluster)
    cluster.put_workflow(empty, "empty")
    requests = {tenant: RunWfRequest(wf_spec_name="empty", id=f"of-{tenant}") for tenant in ("acme", "default")}
    cluster.apply(*(cluster.command("RunWf", request, tenant=tenant) for tenant, request in requests.items()))
    assert theirs.lines() == ["wf_spec", "of-acme COMPLETED"]
    cluster.tenant = "default"
    assert feed.lines() == ["of-default COMPLETED"]
    request = theirs.request().SerializeToString()
    assert cluster.machine.query("AwaitChanges", "default", "anonymous", request).code is Code.NOT_FOUND


def test_nothing_is_collected_or_stored_without_a_subscription(cluster, feed, monkeypatch):
    cluster.start("earlier")
    feed.delete()
    monkeypatch.setattr(recording, "EntryWrites", None)
    cluster.start()
    assert not stored(cluster)


def test_a_subscription_changes_nothing_else_in_the_state():
    def state(*, is_subscribed):
        cluster = Cluster()
        cluster.put_task_def("work", returns="STR")
        cluster.put_event_def("paid")
        cluster.put_workflow(order)
        cluster.answer("PutSubscription", PutSubscriptionRequest(name="feed" if is_subscribed else ""))
        before = cluster.view.snapshot()
        cluster.start()
        cluster.do("work", "done")
        cluster.event("paid")
        return dict(cluster.view.pairs.items() - before.items() - stored(cluster).items())

    assert state(is_subscribed=True) == state(is_subscribed=False)


def test_there_is_no_subscription_before_version_3():
    request = PutSubscriptionRequest(name="feed")
    assert Engine(active_version=2).answer("PutSubscription", request).code is Code.UNIMPLEMENTED
