"""Reads everything that the API answers, by following the ids and names in its answers."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import product

from google.protobuf import message_factory
from google.protobuf.message import Message

from konik.api.pb import forms_pb2, limits_pb2, overview_pb2, runs_pb2, schedule_control_pb2, service_pb2
from konik.api.pb.ids_pb2 import CheckpointId, InactiveThreadRunId, WfRunId
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.statemachine.values.walk import walk
from konik.testing.engine import Engine

_NAMED = {"wf_spec_name": "WfSpecId", "task_def_name": "TaskDefId"}
_FOLLOWED = ("wf_run_id", "parent_wf_run_id", "wf_spec_id", "external_event_def_id", "workflow_event_def_id")


def _answer_types() -> dict[str, type[Message]]:
    modules = (forms_pb2, limits_pb2, overview_pb2, runs_pb2, schedule_control_pb2, service_pb2)
    files = [each.DESCRIPTOR for each in modules]
    methods = (method for file in files for service in file.services_by_name.values() for method in service.methods)
    return {each.name: message_factory.GetMessageClass(each.output_type) for each in methods}


def answers(engine: Engine, run: WfRunId) -> Iterator[tuple[str, Message | str]]:
    """Yields the name and the answer, or the refusal, of each query that can be built from the earlier answers."""
    types, asked = _answer_types(), set()
    seen = defaultdict(dict, {"WfRunId": {run.SerializeToString(): run}})
    queries = [each for each in METHODS.values() if each.kind is MethodKind.QUERY and each.name in types]
    size = -1
    while size != (size := len(asked)):
        for method in queries:
            for request in list(_requests(method.request, seen)):
                if (key := (method.name, request.SerializeToString())) in asked:
                    continue
                asked.add(key)
                result = engine.machine.query(method.name, engine.tenant, engine.principal, key[1])
                answer = types[method.name].FromString(result.body) if result.code is Code.OK else None
                yield method.name, result.message if answer is None else answer
                for part in () if answer is None else _ids(answer):
                    seen[part.DESCRIPTOR.name][part.SerializeToString()] = part


def _ids(answer: Message) -> Iterator[Message]:
    for _, part in walk(answer, ""):
        match part.DESCRIPTOR.name:
            case "TaskRun":
                yield from (CheckpointId(task_run=part.id, checkpoint_number=n) for n in range(part.total_checkpoints))
            case "NodeRunId":
                yield InactiveThreadRunId(wf_run_id=part.wf_run_id, thread_run_number=part.thread_run_number)
        if part.DESCRIPTOR.name.endswith("Id") or part.DESCRIPTOR.name == "Incident":
            yield part


def _requests(kind: type[Message], seen: dict[str, dict[bytes, Message]]) -> Iterator[Message]:
    name, fields = kind.DESCRIPTOR.name, kind.DESCRIPTOR.fields_by_name
    if name.endswith("Id"):
        yield from seen[name].values()
        return
    yield kind()
    if name == "ListIncidentRunsRequest":
        yield from (kind(wf_spec_name=each.wf_spec_name, id=each.id) for each in seen["Incident"].values())
    if name == "GetFormRequest":
        yield from (kind(user_task_run_id=each, with_json=True) for each in seen["UserTaskRunId"].values())
    if name == "GetOutcomeRequest":
        for each in seen["ExternalEventId"].values():
            yield kind(wf_run_id=each.wf_run_id, request=each.external_event_def_id, request_guid=each.guid)
    if name == "ListRunRowsRequest":
        yield kind(as_cells=True)
    if name == "ListCallsRequest":
        yield from (kind(state=each.number) for each in fields["state"].enum_type.values)
    if name == "ListLimitKeysRequest":
        yield from (kind(name=each.name) for each in seen["LimitId"].values())
    if name == "AwaitWorkflowEventsRequest":
        pairs = product(seen["WfRunId"].values(), seen["WorkflowEventDefId"].values())
        yield from (kind(wf_run_id=run, event_def_id=event) for run, event in pairs)
    for field in _NAMED.keys() & set(fields):
        yield from (kind(**{field: each.name}) for each in seen[_NAMED[field]].values())
    for field in set(_FOLLOWED) & set(fields):
        yield from (kind(**{field: each}) for each in seen[fields[field].message_type.name].values())
