"""An erasure leaves no value of a run anywhere in the state, and keeps who did what."""

from dataclasses import replace

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, ListTaskRunsRequest, NodeRunList, TaskRunList
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.runs_pb2 import EraseWfRunRequest, TerminateWfRunRequest
from konik.api.pb.wf_run_pb2 import Erasure
from konik.sdk import ask, sleep, started_by, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.engine import invariants, workshop
from tests.workflows.erasure.planted import (
    DAY,
    MARKER,
    Ballot,
    check,
    claim,
    erased,
    failing,
    finished_claim,
    look_up,
    reject,
    rounds,
    traces,
)
from tests.workflows.guests import harness as guests
from tests.workflows.webhooks import shop


def steps(cluster, run):
    found = cluster.engine.get_all("ListNodeRuns", ListNodeRunsRequest(wf_run_id=run.id), NodeRunList)
    return [(step.id, step.node_name, step.status, step.arrival_time, step.end_time) for step in found]


def erase(engine, id="run"):
    assert engine.call("EraseWfRun", EraseWfRunRequest(wf_run_id={"id": id}), Erasure).is_complete


@pytest.mark.parametrize("keys_per_batch", [250, pytest.param(3, marks=pytest.mark.slow)])
def test_a_run_with_every_feature_loses_its_values_and_keeps_its_steps_and_decisions(keys_per_batch, monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_ERASED_KEY", limits.WORK_PER_PHASE_MAX // keys_per_batch)
    cluster = Cluster(claim)
    run = finished_claim(cluster)
    before, history = steps(cluster, run), run.history().actions

    with cluster.called_by("dpo"):
        assert erased(cluster, run) == []

    assert steps(cluster, run) == before
    assert cluster.find(MARKER).runs == []
    actions = run.history().actions
    assert [(action.caller, action.via) for action in actions if action.kind == "erased"] == [
        ("dpo", "direct"),
        ("dpo", "parent"),
        ("dpo", "parent"),
    ]
    kept = {replace(action, detail="", reason="") for action in history if action.kind != "stage"}
    assert {replace(action, detail="") for action in actions if action.kind != "erased"} == kept
    assert {form.user: form.values for form in cluster.answers().forms} == {
        "ada": {"approved": True, "risk": "high", "route": "cash", "checks": ["low"], "is_urgent": False},
        "bo": {"yes": True},
        "cy": {"yes": False},
    }


def test_a_failed_run_leaves_its_incident_and_its_abandoned_lock():
    cluster = Cluster(failing)
    run = cluster.start(failing, MARKER)
    assert {keys.INCIDENT, keys.LIMIT_KEY} <= {key[:1] for key in traces(cluster.engine)}
    assert erased(cluster, run) == []
    assert (run.status, run.failure, cluster.incidents()) == ("ERROR", "TASK_FAILURE", [])


def test_a_failed_job_loses_its_arguments_and_its_error():
    cluster = Cluster(reject)
    assert erased(cluster, cluster.start(reject, MARKER)) == []


def test_the_children_of_earlier_rounds_and_of_rewound_steps_are_erased():
    cluster = Cluster(rounds)
    run = cluster.start(rounds, MARKER, 1)
    run.rewind(check)
    cluster.skip(3 * DAY)
    assert len(cluster.runs(check)) > 1
    assert erased(cluster, run) == []


@workflow(name="rounds")
def longer_rounds(name: str, left: int) -> str:
    from_child = check(name)
    sleep(DAY)
    return look_up(from_child)


def test_a_migrated_run_is_erased():
    cluster = Cluster(rounds)
    run = cluster.start(rounds, MARKER, 0)
    cluster.deploy(longer_rounds, migrate=True, reason="a longer process")
    cluster.skip(2 * DAY)
    assert run.read().old_wf_spec_versions
    assert erased(cluster, run) == []


def test_only_the_erasure_reaches_the_change_feed_and_acknowledged_changes_leave_it():
    cluster = Cluster(failing)
    client = cluster.sync_client()
    client.subscribe("feed", ["wf_run", "task_run", "variable", "task_checkpoint", "action"])
    run = cluster.start(failing, MARKER)
    earlier = list(client.changes("feed", follow=False))
    assert {key[:1] for key in erased(cluster, run)} == {keys.FEED}

    changes = list(client.changes("feed", follow=False))
    assert [change.action.kind for change in changes[len(earlier) :]] == [RunAction.ERASED]
    changes[-1].ack()
    assert traces(cluster.engine) == []


def built(thread: WorkflowThread) -> None:
    name = thread.declare_str("person").required().searchable()
    name.assign(thread.wait_for_event("signed", correlation_id=name))
    thread.spawn_thread(lambda child: child.execute("work", name), "child")
    thread.wait_for_event("unused", timeout=1)


@pytest.fixture
def engine():
    engine = workshop.Cluster()
    engine.put_task_def("work", "name:STR", returns="STR")
    engine.put_event_def("signed", "STR", correlated=CorrelatedEventConfig(ttl_seconds=86_400))
    engine.put_event_def("unused", "STR")
    engine.put_event_def("other", "STR")
    engine.put_workflow(built)
    yield engine
    assert not engine.unexpected


def test_a_keyed_event_of_builder_runs_goes_with_the_last_run_that_has_received_it(engine):
    engine.correlate("signed", MARKER, MARKER)
    for id in ("run", "other"):
        engine.start(id, person=MARKER)
        engine.event("other", MARKER, id)
        engine.do("work", MARKER)
    engine.wait(2)

    erase(engine)
    assert keys.CORRELATED_EVENT in {key[:1] for key in traces(engine)}
    erase(engine, "other")
    assert traces(engine) == []
    invariants.check_indexes(engine.view)


def test_the_late_report_of_a_terminated_run_stores_nothing(engine):
    engine.correlate("signed", MARKER, MARKER)
    engine.start(person=MARKER)
    task = engine.poll("work")
    engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id={"id": "run"}))
    [call] = engine.get_all("ListTaskRuns", ListTaskRunsRequest(wf_run_id=WfRunId(id="run")), TaskRunList)
    assert call.status == TASK_RUNNING

    erase(engine)
    engine.report(task, output=workshop.value(MARKER))
    assert traces(engine) == []
    invariants.check_assigned(engine.view)
    with pytest.raises(Refused, match="was erased"):
        engine.event("other", MARKER)


def test_a_guest_loses_the_address_and_the_whole_answer():
    @workflow(name="consent")
    def consent(address: str) -> None:
        ask(Ballot, guest=address, notify=guests.mail, distinct="consent")

    cluster = guests.kit_with(consent)
    run = cluster.start(consent, f"{MARKER}@example.org")
    cluster.answer(Ballot(True, MARKER), link=guests.mails(cluster)[0].url)
    assert erased(cluster, run) == []
    [answer] = cluster.answers().forms
    assert (answer.user, answer.caller, answer.values) == (None, "guest", {})


@workflow
def questionnaire() -> None:
    ask(Ballot, user=started_by())


@workflow
def leave() -> None:
    ask(Ballot, group="staff")
    questionnaire()
    ask(Ballot, group="staff")


def test_a_requester_loses_the_whole_answer_also_in_a_child_and_through_a_group():
    cluster = Cluster(leave)
    with cluster.called_by("marit"):
        run = cluster.start(leave)
        for user in ("Marit", "marit", "bo"):
            cluster.answer(Ballot(True, MARKER), user)
    assert erased(cluster, run) == []
    assert [(form.user, form.values) for form in cluster.answers().forms if form.values] == [("bo", {"yes": True})]


def test_a_webhook_keeps_only_the_delivery_that_no_run_has_taken_until_its_incident_is_aborted():
    cluster = Cluster(shop.buy)
    cluster.deliver(shop.bank, shop.payment(MARKER, payer=MARKER), id=MARKER)
    assert erased(cluster, cluster.start(shop.buy, MARKER)) == []

    cluster.deliver(shop.bank, shop.payment(MARKER, amount=MARKER))
    assert traces(cluster.engine)
    cluster.abort_incident(*cluster.incidents())
    assert traces(cluster.engine) == []
