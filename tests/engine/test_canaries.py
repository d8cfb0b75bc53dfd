"""No value that a user has given stands in a message: not where a run fails by it, nor where it is refused."""

from collections.abc import Callable
from typing import Any

import pytest
from google.protobuf.message import Message
from littlehorse.workflow import SpawnedThreads, WfRunVariable, WorkflowThread

from konik.api.pb.enums_pb2 import TASK_EXCEPTION, VariableType
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import SearchVariableRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_run_pb2 import LHTaskException
from konik.api.pb.values_pb2 import LESS_THAN, VariableValue
from konik.statemachine.storage.tables import NODE_RUNS, TASK_RUNS, WF_RUNS
from konik.statemachine.values.walk import walk
from tests.engine.invariants import objects
from tests.engine.reading import status_of
from tests.engine.workshop import Cluster, compiled, value

Secrets = dict[str, WfRunVariable]

CANARIES: dict[str, VariableValue] = {
    "text": value("hunter2 {hunter2"),
    "whole": value(313_373_133_731_337),
    "real": value(31337.31337),
    "bytes": value(b"\xffhunter2"),
    "json_obj": VariableValue(json_obj='{"hunter2":"hunter2"}'),
    "json_arr": VariableValue(json_arr='["hunter2"]'),
    "run": VariableValue(wf_run_id=WfRunId(id="hunter2")),
    "moment": VariableValue(utc_timestamp={"seconds": -36_720_000_000}),
}
TRACES = ("hunter", "31337", "3672", "805-")
KINDS = {"text": "str", "whole": "int", "real": "double", "run": "wf_run_id", "moment": "timestamp"}


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    cluster.put_task_def("whisper", "number:INT", returns="INT")
    cluster.put_event_def("heard", "INT", correlated=CorrelatedEventConfig())
    return cluster


def declare(thread: WorkflowThread) -> Secrets:
    """A masked variable of each type."""
    return {name: getattr(thread, f"declare_{KINDS.get(name, name)}")(name).masked() for name in CANARIES}


def nothing(thread: WorkflowThread) -> None:
    pass


def told(cluster: Cluster) -> str:
    """All that is stored of runs, but for the values themselves."""
    found: list[Message] = [
        each for table in (WF_RUNS, NODE_RUNS, TASK_RUNS) for _, each in objects(cluster.view, table)
    ]
    for message in found:
        for _, part in walk(message, ""):
            if isinstance(part, VariableValue):
                part.Clear()
    return str(found)


def assert_silent(text: str) -> None:
    assert [trace for trace in TRACES if trace in text] == []


@pytest.mark.parametrize(
    "work",
    [
        lambda thread, of: of["whole"].assign(of["text"].cast_to_int()),
        lambda thread, of: of["whole"].assign(of["json_obj"].with_json_path("$.hunter2")),
        lambda thread, of: of["json_arr"].assign(of["json_arr"].remove_index(of["whole"])),
        lambda thread, of: of["real"].assign(of["real"].pow(of["real"])),
        lambda thread, of: thread.do_if(thread.condition(of["text"].cast_to_int(), LESS_THAN, 5), nothing),
        lambda thread, of: thread.execute("whisper", of["json_obj"].with_json_path("$.hunter2")),
        lambda thread, of: thread.execute(of["text"], 1),
        lambda thread, of: thread.execute(thread.format("{0}", of["bytes"]), 1),
        lambda thread, of: thread.wait_for_event("heard", correlation_id=of["text"].cast_to_int()),
        lambda thread, of: thread.wait_for_condition(thread.condition(of["text"].cast_to_int(), LESS_THAN, 5)),
        lambda thread, of: thread.spawn_thread(
            lambda child: child.declare_int("n"), "child", {"n": of["json_obj"].with_json_path("$.hunter2")}
        ),
        lambda thread, of: thread.complete(of["text"].cast_to_double()),
        lambda thread, of: thread.fail("broken", "beyond repair", of["text"].cast_to_bool()),
    ],
    ids=[
        *("cast", "JSON member", "index", "power", "condition", "task input", "dynamic task"),
        *("format string", "correlation key", "awaited condition", "thread input", "return value", "failure content"),
    ],
)
def test_a_run_that_fails_by_a_value_does_not_tell_it(cluster: Cluster, work: Callable[..., Any]) -> None:
    cluster.put_workflow(lambda thread: work(thread, declare(thread)) and None)
    cluster.start(**CANARIES)
    assert status_of(cluster) in ("ERROR", "EXCEPTION")
    assert_silent(told(cluster))


@pytest.mark.parametrize(("way", "name"), [("raw_seconds", "whole"), ("timestamp", "moment"), ("iso_date", "text")])
def test_a_sleep_that_cannot_be_does_not_tell_until_when(cluster: Cluster, way: str, name: str) -> None:
    def workflow(thread: WorkflowThread) -> None:
        declare(thread)
        thread.sleep(1)

    def change(compiled: PutWfSpecRequest) -> None:
        sleep = compiled.thread_specs["entrypoint"].nodes["1-sleep-SLEEP"].sleep
        getattr(sleep, way).CopyFrom(VariableAssignment(variable_name=name))

    cluster.put_workflow(workflow, change=change)
    cluster.start(**CANARIES)
    assert status_of(cluster) == "ERROR"
    assert_silent(told(cluster))


def test_a_child_workflow_that_does_not_exist_is_not_told(cluster: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        declare(thread)
        thread.run_wf("other")

    def change(compiled: PutWfSpecRequest) -> None:
        child = compiled.thread_specs["entrypoint"].nodes["1-run-other-RUN_CHILD_WF"].run_child_wf
        child.wf_spec_var.CopyFrom(VariableAssignment(variable_name="text"))

    cluster.put_workflow(workflow, change=change)
    cluster.start(**CANARIES)
    assert status_of(cluster) == "ERROR"
    assert_silent(told(cluster))


def test_a_thread_that_does_not_exist_is_not_told(cluster: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        declare(thread)
        thread.wait_for_threads(SpawnedThreads.from_list(thread.spawn_thread(nothing, "child")))

    def change(compiled: PutWfSpecRequest) -> None:
        waiting = compiled.thread_specs["entrypoint"].nodes["2-threads-WAIT_FOR_THREADS"].wait_for_threads
        waiting.threads.threads[0].thread_run_number.CopyFrom(VariableAssignment(variable_name="whole"))

    cluster.put_workflow(workflow, change=change)
    cluster.start(**CANARIES)
    assert status_of(cluster) == "ERROR"
    assert_silent(told(cluster))


@pytest.mark.parametrize("canary", CANARIES.values(), ids=CANARIES)
def test_a_request_is_refused_without_repeating_its_value(cluster: Cluster, canary: VariableValue) -> None:
    def workflow(thread: WorkflowThread) -> None:
        thread.declare_bool("flag").searchable()
        thread.declare_bool("other", default_value=True)

    cluster.put_workflow(workflow)
    other = compiled(workflow, "other")
    other.thread_specs["entrypoint"].variable_defs[1].var_def.default_value.CopyFrom(canary)
    heard = ExternalEventDefId(name="heard")
    refused = [
        cluster.refusal("RunWf", RunWfRequest(wf_spec_name="wf", variables={"flag": canary})),
        cluster.refusal("PutWfSpec", other),
    ]
    if canary.WhichOneof("value") != "int":
        event = PutExternalEventRequest(wf_run_id=WfRunId(id="run"), external_event_def_id=heard, content=canary)
        correlated = PutCorrelatedEventRequest(key="key", external_event_def_id=heard, content=canary)
        refused += [cluster.refusal("PutExternalEvent", event), cluster.refusal("PutCorrelatedEvent", correlated)]
    search = SearchVariableRequest(wf_spec_name="wf", var_name="flag", value=canary)
    answer = cluster.machine.query("SearchVariable", "default", "anonymous", search.SerializeToString())
    assert answer.code.name == "INVALID_ARGUMENT"
    assert_silent(" ".join([answer.message, *(refusal.message for refusal in refused)]))


@pytest.mark.parametrize(
    "canary", [CANARIES["text"], VariableValue(json_obj='{"hunter2')], ids=["mistyped", "malformed"]
)
def test_an_output_that_cannot_be_used_is_not_told(cluster: Cluster, canary: VariableValue) -> None:
    cluster.put_workflow(lambda thread: thread.execute("whisper", 1) and None)
    cluster.start()
    task = cluster.poll("whisper")
    assert task is not None
    cluster.report(task, output=canary, log_output=VariableValue(json_arr="[hunter2"))
    assert status_of(cluster) == "ERROR"
    assert_silent(told(cluster))


def test_the_content_of_an_exception_is_not_told(cluster: Cluster) -> None:
    cluster.put_workflow(lambda thread: thread.execute("whisper", 1) and None)
    cluster.start()
    task = cluster.poll("whisper")
    assert task is not None
    exception = LHTaskException(name="broken", message="beyond repair", content=VariableValue(json_obj="{hunter2"))
    cluster.report(task, status=TASK_EXCEPTION, exception=exception)
    assert status_of(cluster) == "EXCEPTION"
    assert_silent(told(cluster))


def test_every_type_has_its_canary() -> None:
    kinds = {canary.WhichOneof("value") for canary in CANARIES.values()}
    assert len(kinds) == len(VariableType.keys()) - 1, "all but BOOL, which has nothing to sing"
