"""Lists the values that a caller's request brings, and says where they go.

`ownership.py` and `final_values.py` judge them before the command runs, so that no command can omit those rules. The
command itself checks their types.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.ids_pb2 import TaskRunId, UserTaskRunId, WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.metadata_requests_pb2 import ApplyWorkflowMigrationPlanRequest
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import CompleteTaskRequest, PutRequestRequest, SupplyResultRequest
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, SaveUserTaskRunProgressRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.storage import keys, tables
from konik.statemachine.values import work
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import parts
from konik.statemachine.values.walk import walk
from konik.statemachine.yielding import PACE, yield_point

_ESCAPED_LETTER: Final = re.compile(rb"\\u00(?:24|5[cC]|[67])")
"""JSON can spell `$`, a backslash and each lower-case letter as an escape."""


class Entrance(NamedTuple):
    values: Sequence[tuple[str, VariableValue]]
    """Each has its JSON Pointer."""
    owners: Sequence[tuple[str, ...]]
    """The kind and the names of each owner whose objects the values may have."""
    workflows: Sequence[str]
    """The WfSpecs that may read the values. The empty name stands for all."""
    received: Sequence[VariableValue] = ()
    """What the sender has got from the run, and may send back."""


def may_need_check(raw: bytes) -> bool:
    """Returns False only if no rule concerns the serialised message. For bytes, `find` is faster than `in`."""
    if raw.find(b"stored") >= 0 or raw.find(b"$final") >= 0:
        return True
    return raw.find(b"\\u00") >= 0 and _ESCAPED_LETTER.search(raw) is not None


def of_request(reader: Reader, request: Message) -> Entrance | None:
    """Returns None for a request without values. `of_call` covers ReportTask, which is never refused."""
    match request:
        case RunWfRequest():
            values = [*_named(request.variables), ("", request.event_content)]
            has_parent = request.HasField("parent_wf_run_id")
            id = WfRunId(id=request.id, parent_wf_run_id=request.parent_wf_run_id if has_parent else None)
            above = to_run(reader, request.parent_wf_run_id, ()).owners if has_parent else ()
            return Entrance(values, [_owner(id), *above], [request.wf_spec_name])
        case ScheduleWfRequest():
            return Entrance(_named(request.variables), [("schedules", request.id)], [request.wf_spec_name])
        case PutExternalEventRequest() | PutRequestRequest():
            found = to_run(reader, request.wf_run_id, [("", request.content)])
            return found._replace(workflows=found.workflows or _readers(reader, request.external_event_def_id.name))
        case PutCorrelatedEventRequest():
            event = request.external_event_def_id.name
            return Entrance([("", request.content)], [("events", event, request.key)], _readers(reader, event))
        case CompleteUserTaskRunRequest() | SaveUserTaskRunProgressRequest():
            return _to_form(reader, request.user_task_run_id, request.results)
        case GuestRequest():
            return _to_form(reader, request.grant.user_task_run_id, request.results)
        case RepairWfRunRequest():
            return to_run(reader, request.wf_run_id, _named(request.action.assign.variables))
        case ResolveIncidentRequest():
            return Entrance(_named(request.repair.assign.variables), [], [""])
        case ApplyWorkflowMigrationPlanRequest():
            literals = [("", part) for _, part in walk(request, "") if isinstance(part, VariableValue)]
            return to_run(reader, request.wfRun_id, literals)
        case PutCheckpointRequest() if (call := _call(reader, request.task_run_id)) is not None:
            return of_call(call, [request.value])._replace(workflows=[])  # Only the task itself reads it.
        case CompleteTaskRequest() if (call := _call(reader, request.report.task_run_id)) is not None:
            return of_call(call, [request.report.output, request.report.exception.content])
        case SupplyResultRequest() if (call := _call(reader, request.task_run_id)) is not None:
            return of_call(call, [request.result])
    return None


def to_run(reader: Reader, id: WfRunId, values: Sequence[tuple[str, VariableValue]]) -> Entrance:
    """Only the stored run tells whether `order_17` is a child of `order`. A missing run therefore has no ancestors."""
    if (run := reader.load(tables.WF_RUNS, tables.wf_run_key(reader.tenant, id))) is None:
        return Entrance(values, [_owner(id)], [])
    return Entrance(values, _lineage(run.id), [run.wf_spec_id.name])


def _to_form(reader: Reader, id: UserTaskRunId, results: Mapping[str, VariableValue]) -> Entrance:
    found = to_run(reader, id.wf_run_id, _named(results))
    form = reader.load(tables.USER_TASK_RUNS, tables.user_task_run_key(reader.tenant, id))
    return found if form is None else found._replace(received=[form.shown, *form.initial.values()])


def of_call(call: TaskRun, values: Iterable[VariableValue]) -> Entrance:
    """A task may pass on its inputs, which the run may have got from a schedule or an event."""
    inputs = [argument.value for argument in call.input_variables]
    reader_name = call.source.wf_spec_id.name
    return Entrance([("", value) for value in values], _lineage(call.id.wf_run_id), [reader_name], inputs)


def members(reader: Reader, value: VariableValue, names: Collection[str]) -> Iterator[object]:
    """Yields the members with these names, of all objects in the value. The command refuses malformed JSON."""
    if not may_need_check(raw := value.SerializeToString()):
        return
    # Many a large value has the word "stored" in a string, and walking it would take most of a transaction's work.
    if len(raw) > limits.OBJECT_BYTES_MAX and version.LARGE_RUNS.is_active(reader.txn):
        yield_point()
        if not any(name.encode() in raw for name in names) and _ESCAPED_LETTER.search(raw) is None:
            return
    reader.spend(work.of_walking(value))
    pending: list[object] = [value]
    for count, part in enumerate(pending, 1):
        if not count % PACE:
            yield_point()
        match part:
            case VariableValue() if text := part.json_obj or part.json_arr:
                with suppress(ValueError):
                    pending.append(json_text.parse(text))
            case VariableValue():
                fields = part.struct.struct.fields
                yield from (fields[name].value.str for name in names if name in fields)
                yield from (entry.value.str for entry in part.map.entries if entry.key.str in names)
                pending += parts(part)
            case dict():
                yield from (item for key, item in part.items() if key in names or _as_tagged(key) in names)
                pending += part.values()
            case list():
                pending += part


def _as_tagged(key: str) -> str | None:
    """With a tag, the codec reads a key as JSON text."""
    with suppress(ValueError):
        if '"' in key and isinstance(parsed := json_text.parse(key), str):
            return parsed
    return None


def _named(values: Mapping[str, VariableValue]) -> list[tuple[str, VariableValue]]:
    return [(pointer("", name), values[name]) for name in sorted(values)]


def _owner(id: WfRunId) -> tuple[str, str]:
    return "runs", keys.wf_run_text(id)


def _lineage(id: WfRunId) -> list[tuple[str, str]]:
    """Returns the run and its ancestors. The id must be a stored one, because a caller can split an id at any `_`."""
    return [_owner(id), *(_lineage(id.parent_wf_run_id) if id.HasField("parent_wf_run_id") else ())]


def _call(reader: Reader, id: TaskRunId) -> TaskRun | None:
    return reader.load(tables.TASK_RUNS, tables.task_run_key(reader.tenant, id))


def _readers(reader: Reader, event: str) -> Sequence[str]:
    found = reader.load(tables.EXTERNAL_EVENT_DEFS, tables.external_event_def_key(reader.tenant, event))
    return [] if found is None else found.strict_readers
