"""A value that enters a run is copied, refused or traced, so that its object lasts as long as that run."""

import asyncio
import json
from datetime import UTC, datetime
from typing import Annotated

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore import names as object_names
from konik.sdk import SettingError, Stored, Var, collect_objects, configure_values, to_value, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.values.conversion import within_struct
from konik.sdk.values.envelopes import opened
from konik.sdk.values.transfers import owned_by
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.workflows.envelopes import histories
from tests.workflows.envelopes.clinic import KEY, echo, files, go, later_size
from tests.workflows.envelopes.histories import DAY, HOUR, Delivery, History, orders, passed, poked, scanned


class Pair(History):
    """The run `a` has one object, and `b` has none."""

    def __init__(self, objects, monkeypatch, *, verb="make", is_traced=True):
        super().__init__(1, objects, monkeypatch)
        if is_traced:
            self.collect()
            self.cluster.skip(2 * HOUR)
        self.a, self.b = (self.cluster.start(self.root.options(id=id), id, []) for id in "ab")
        self.tell("a", verb, "scan")
        for found in self.client.subscriptions():  # A sealed value would not show that the location is this cluster's.
            (objects / f"default/collector/confirmed-{found.name}").touch()
        self.items = self.a.variables()["items"]

    def tell(self, key, verb, target=""):
        self.cluster.send(orders, key, (verb, target))

    def after_deleting(self, *runs):
        """Returns the number of objects that are left."""
        for run in runs:
            self.remove(run.read())
        for _ in range(2):
            self.cluster.skip(3 * HOUR)
            self.collect()
        return len(files(self.objects / "default/runs") + files(self.objects / "default/events"))


@pytest.fixture
def pair(objects, monkeypatch):
    return lambda **options: Pair(objects, monkeypatch, **options)


def by_start(pair):
    pair.cluster.start(pair.root.options(id="b", if_exists="replace"), "b", pair.items)


def by_untyped_start(pair):
    pair.remove(pair.b.read())
    run_blocking(pair.cluster.client().run_wf("root", {"key": "b", "items": to_value(pair.items)}, id="b"))


def by_interrupt(pair):
    pair.cluster.interrupt("b", poked, pair.items)


def by_key(pair):
    pair.cluster.send(passed, "b", pair.items)
    pair.tell("b", "take")


def by_task_result(pair, verb="fetch"):
    histories.carried[:] = pair.items
    pair.tell("b", verb)


def by_stored_result(pair):
    by_task_result(pair, "pack")


def by_form(pair):
    pair.tell("b", "ask")
    pair.cluster.answer(Delivery(pair.items))


def by_set(pair):
    pair.cluster.pause(pair.b)
    pair.b.set(items=pair.items)


def by_workflows_send(pair):
    pair.tell("a", "send", "b")
    pair.tell("b", "take")


def by_workflows_interrupt(pair):
    pair.tell("a", "poke", "b")


ROUTES = [each for name, each in list(globals().items()) if name.startswith("by_")]
QUICK = {(by_start, "seal"), (by_workflows_send, "make")}


@pytest.mark.parametrize(
    ("route", "verb"),
    [
        pytest.param(route, verb, marks=() if (route, verb) in QUICK else pytest.mark.slow)
        for route in ROUTES
        for verb in ("make", "seal")
    ],
)
def test_an_untyped_envelope_outlasts_the_run_that_it_comes_from(pair, route, verb):
    pair = pair(verb=verb)
    route(pair)

    assert pair.after_deleting(pair.a) > 0
    assert "scan" in repr(opened(pair.b.variables()["items"]))
    assert pair.after_deleting(pair.b) == 0


@pytest.mark.slow
@pytest.mark.parametrize(("verb", "sending"), [("make", "send"), ("make", "hide"), ("seal", "send")])
def test_an_event_that_waits_at_a_key_keeps_the_senders_object(pair, verb, sending):
    pair = pair(verb=verb)
    pair.tell("a", sending, "b")
    configure_values(objects=pair.objects)  # The collector has no key.

    assert pair.after_deleting(pair.a) == 1
    pair.tell("b", "take" if sending == "send" else "uncover")
    assert pair.after_deleting() == 1
    assert pair.after_deleting(pair.b) == 0


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["late collector", "gap", "upgrade"])
def test_what_a_workflow_may_have_sent_unseen_is_kept(pair, cause):
    pair = pair(is_traced=cause != "late collector")
    if cause == "gap":
        pair.lose_changes()
    elif cause == "upgrade":
        (found,) = pair.client.subscriptions()
        pair.client.subscribe(found.name, ["wf_run", "external_event", "deleted"])
    pair.tell("a", "send", "nobody")
    for _ in range(10):
        pair.tell("b", "echo")
    pair.cluster.skip(2 * HOUR)
    pair.collect()

    assert any(each.name.startswith("confirmed") for each in files(pair.objects))
    assert pair.after_deleting(pair.a, pair.b) == 1


@pytest.mark.slow
def test_an_interrupt_to_a_child_keeps_the_object_for_its_parent(pair):
    pair = pair()
    pair.tell("b", "call")
    pair.tell("a", "poke", "b_x")
    pair.tell("b_x", "end")

    assert pair.after_deleting(pair.a, *pair.cluster.runs(pair.child)) == 1
    assert opened(pair.b.variables()["items"]) == [b"scan"]


@pytest.mark.slow
def test_an_event_for_a_later_run_outlasts_the_run_whose_id_starts_alike(pair):
    pair = pair()
    pair.cluster.interrupt("b_later", poked, pair.items)

    assert pair.after_deleting(pair.a, pair.b) == 1
    run = pair.cluster.start(pair.root.options(id="b_later"), "later", [])
    assert opened(run.variables()["items"]) == [b"scan"]


@pytest.mark.slow
def test_a_task_passes_on_its_input_without_a_store(pair):
    pair = pair()
    pair.cluster.send(scanned, "b", b"event")
    pair.tell("b", "scan")
    configure_values(keys={"one": KEY})

    pair.tell("b", "echo")

    first, second = pair.b.variables()["items"]
    assert first == second


# Callers that cannot copy

FOREIGN = {"$stored": f"bytes:default/runs/a/2027010100-{'0' * 64}"}
EVENT = ExternalEventDefId(name="passed")


def requests(value, owner):
    run = WfRunId(id=owner)
    yield "RunWf", RunWfRequest(wf_spec_name="root", id=owner, variables={"items": value})
    yield "RunWf", RunWfRequest(wf_spec_name="root", id=owner, event_def_id=EVENT, event_content=value)
    yield "PutExternalEvent", PutExternalEventRequest(wf_run_id=run, external_event_def_id=EVENT, content=value)
    yield "PutRequest", PutRequestRequest(wf_run_id=run, external_event_def_id=EVENT, content=value)
    yield "CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id={"wf_run_id": run}, results={"x": value})
    yield "RepairWfRun", RepairWfRunRequest(wf_run_id=run, action={"assign": {"variables": {"items": value}}})


def is_refused(engine, method, request):
    return "belongs to another" in str(engine.refusal(method, request))


@pytest.mark.parametrize(
    "value",
    [
        to_value([{"deep": FOREIGN}]),
        within_struct([FOREIGN]),
        to_value({"$stored+sealed": "one:" + FOREIGN["$stored"]}),
        VariableValue(json_obj='{ "\\u0024stored" :\n"' + FOREIGN["$stored"].replace("/", "\\/") + '" }'),
    ],
)
def test_the_cluster_refuses_an_object_of_another_owner(value):
    engine = Engine()
    others = [
        ("RunWf", RunWfRequest(wf_spec_name="root", variables={"items": value})),
        ("PutCorrelatedEvent", PutCorrelatedEventRequest(key="a", external_event_def_id=EVENT, content=value)),
        ("ScheduleWf", ScheduleWfRequest(id="a", wf_spec_name="root", variables={"items": value})),
    ]

    assert all(is_refused(engine, *each) for each in (*others, *requests(value, "ab"), *requests(value, "A")))
    assert all(is_refused(engine, *each) for each in requests(value, "a_child"))
    assert not any(is_refused(engine, *each) for each in requests(value, "a"))
    assert not any(is_refused(Engine(active_version=7), *each) for each in requests(value, "a_child"))
    assert not is_refused(Engine(active_version=3), *others[0])


FILE = FOREIGN["$stored"].replace("/runs/", "/files/runs/")
HIDDEN = {
    "a file": to_value({"$stored": FILE}),
    "an escaped key": VariableValue(json_obj='{"$\\u0073tored": "' + FILE + '"}'),
    "an escaped path": VariableValue(json_obj='{"$stored": "' + FILE.replace("runs", "\\u0072uns") + '"}'),
    "a further key": to_value({"$stored": FILE, "note": ""}),
    "a tagged key": VariableValue(json_obj=json.dumps({'"$stored"': FILE}), tags='[[1,"key",[true,[]]]]'),
    "a struct": VariableValue(struct={"struct": {"fields": {"$stored": {"value": {"str": FILE}}}}}),
}


@pytest.mark.parametrize("spelling", HIDDEN)
def test_no_spelling_hides_a_foreign_object_from_version_8(spelling):
    engine, earlier = Engine(), Engine(active_version=7)

    assert all(is_refused(engine, *each) for each in requests(HIDDEN[spelling], "b"))
    assert not any(is_refused(engine, *each) for each in requests(HIDDEN[spelling], "a"))
    assert not any(is_refused(earlier, *each) for each in requests(HIDDEN[spelling], "b"))


def test_an_upload_cannot_be_sent_as_a_value_that_names_other_objects():
    value = to_value({"$stored": FILE.replace("bytes:", "value:")})

    assert all(is_refused(Engine(), *each) for each in requests(value, "a"))


def test_only_a_true_child_gets_the_objects_of_a_run(pair):
    pair = pair()
    pair.tell("a", "call")
    pair.cluster.start(pair.root.options(id="a_y"), "a_y", pair.items)
    items = VariableValue(json_arr=json.dumps(pair.items))

    def refuses(id):
        request = PutExternalEventRequest(wf_run_id=id, external_event_def_id=EVENT, content=items)
        return "belongs to another" in str(pair.cluster.engine.answer("PutExternalEvent", request))

    assert not refuses(WfRunId(id="a_x"))
    assert refuses(WfRunId(id="a_y")) and refuses(WfRunId(id="y", parent_wf_run_id={"id": "a"}))
    assert opened(pair.cluster.run(pair.root, "a_y").variables()["items"]) == [b"scan"]


@pytest.mark.slow
def test_what_is_written_for_a_later_child_lasts_as_long_as_its_parent(pair):
    pair = pair()
    with owned_by(lambda: object_names.Owner("default", "runs", ("b_x",))):
        to_value(b"for the child", Annotated[bytes, Stored()])

    assert pair.after_deleting(pair.a) == 1
    assert pair.after_deleting(pair.b) == 0


def test_a_string_that_quotes_an_envelope_is_not_refused():
    quoting = to_value({"error": to_value(FOREIGN).json_obj})

    assert not any(is_refused(Engine(), *each) for each in requests(quoting, "b"))


def test_a_worker_that_cannot_copy_may_only_return_its_own_input():
    engine, outcomes = Engine(), []
    run_blocking(later_size.register(EngineClient(engine)))
    engine.call("PutCorrelatedEvent", PutCorrelatedEventRequest(key="size", external_event_def_id={"name": "go"}))
    run_blocking(EngineClient(engine).start(later_size.options(id="b"), b"scan"))
    call = engine.poll("size")

    for value in (to_value(FOREIGN), call.variables[0].value):
        saving = PutCheckpointRequest(task_run_id=call.task_run_id, value=value)
        outcomes.append("belongs to another" in str(engine.answer("PutCheckpoint", saving)))
    engine.report(call, output=to_value(FOREIGN))

    assert outcomes == [True, False]
    assert "belongs to another" in engine.get("GetTaskRun", call.task_run_id, TaskRun).attempts[0].error.message


# The wrong cluster

START = datetime(2027, 1, 1, tzinfo=UTC)


@workflow
def waits() -> None:
    go.wait("never")


def collected(cluster):
    return asyncio.run(collect_objects(cluster.client(), min_age=HOUR, keep_unused=0 * HOUR, follow=False))


@pytest.mark.parametrize("is_early", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_the_wrong_cluster_removes_nothing_and_does_not_lock_out_the_right_one(objects, monkeypatch, caplog, is_early):
    production, staging = Cluster(later_size, now=START), Cluster(waits, now=START)
    monkeypatch.setattr(object_names, "now", lambda: production.now.timestamp())
    if is_early:
        collected(staging)
    for id in ("twin", "other"):
        production.start(later_size.options(id=id), b"scan")
    staging.start(waits.options(id="twin"))
    production.skip(DAY)

    assert collected(staging) == 0
    assert "has not shown that it uses any of them" in caplog.text
    assert collected(production) == 0
    with pytest.raises(SettingError, match="this cluster has no such subscription"):
        collected(staging)
    assert len(files(objects / "default/runs")) == 2


@workflow(retention=HOUR)
def hides(scan: Annotated[bytes, Stored(), Var(masked=True)]) -> None:
    pass


@pytest.mark.parametrize("is_own", [True, False])
def test_a_masked_object_is_removed_only_by_the_cluster_for_which_it_was_written(objects, monkeypatch, is_own):
    cluster = Cluster(hides, now=START)
    monkeypatch.setattr(object_names, "now", lambda: cluster.now.timestamp())
    collected(cluster)
    if not is_own:  # Another cluster has a run with the same id, time and content.
        Cluster(hides, now=START).start(hides.options(id="twin"), b"scan")
        configure_values(objects=objects.with_name("staging"))
    cluster.start(hides.options(id="twin"), b"scan")
    configure_values(objects=objects)
    cluster.skip(DAY)
    assert collected(cluster) == int(is_own)


@pytest.mark.slow
def test_a_cluster_that_shares_the_location_keeps_the_objects_from_before_its_time(objects, monkeypatch):
    monkeypatch.setattr(object_names, "now", START.timestamp)
    Cluster(later_size, now=START).start(later_size, b"production")
    dev = Cluster(echo, now=START + DAY)
    monkeypatch.setattr(object_names, "now", lambda: dev.now.timestamp())
    dev.start(echo, b"dev")
    dev.skip(HOUR)

    assert collected(dev) == 0
    assert any(each.name.startswith("confirmed") for each in files(objects))
