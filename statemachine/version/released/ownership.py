"""`runs/ownership.py` in versions 4 to 7: it ignores files, and takes every `_` in a run's id for a separator."""

import re
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, SaveUserTaskRunProgressRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.storage import keys
from konik.statemachine.values.value import parts

_SIGN: Final = b"stored"
"""Every message with such a value contains this, so the others are not searched."""

_KEYS: Final = ("$stored", "$stored+sealed")
_IN_JSON: Final = re.compile(r'\{\s*"(?:\$|\\u0024)stored(?:(?:\+|\\u002[bB])sealed)?"\s*:\s*"([^"]{1,2048})"\s*\}')
"""Inside a JSON string the quotes are escaped, so a match is always an object of the document."""
_PATH: Final = re.compile(r"([-\w=]+/(?:runs|schedules|events/[-\w=]+)/[-\w=]+)/2\d{9}-[0-9a-f]{64}", re.ASCII)

_REFUSAL: Final = (
    "a Stored value belongs to another run, event or schedule, and would be removed with it. Send the value with "
    "Konik's SDK or command line, 0.4.0 or later, which copy it"
)


def require_own_objects(context: Context, request: Message) -> None:
    """Raises INVALID_ARGUMENT if a caller's request has a foreign object. `problem_of_report` covers tasks' reports."""
    if context.command is not None and _SIGN not in context.command.request:
        return
    values: Iterable[VariableValue]
    folders, task = list[str](), None
    match request:
        case RunWfRequest():
            parent = request.parent_wf_run_id if request.HasField("parent_wf_run_id") else None
            values = [*request.variables.values(), request.event_content]
            folders = _folders_of_run(context, WfRunId(id=request.id, parent_wf_run_id=parent))
        case PutExternalEventRequest() | PutRequestRequest():
            values, folders = [request.content], _folders_of_run(context, request.wf_run_id)
        case PutCorrelatedEventRequest():
            values = [request.content]
            folders = [_folder(context, "events", request.external_event_def_id.name, request.key)]
        case ScheduleWfRequest():
            values, folders = request.variables.values(), [_folder(context, "schedules", request.id)]
        case CompleteUserTaskRunRequest() | SaveUserTaskRunProgressRequest():
            values, folders = request.results.values(), _folders_of_run(context, request.user_task_run_id.wf_run_id)
        case RepairWfRunRequest():
            values, folders = request.action.assign.variables.values(), _folders_of_run(context, request.wf_run_id)
        case ResolveIncidentRequest():
            values = request.repair.assign.variables.values()
        case PutCheckpointRequest() if (task := task_runs.find(context, request.task_run_id)) is not None:
            values, folders = [request.value], _folders_of_run(context, task.task_run.id.wf_run_id)
        case _:
            return
    if _has_foreign(context, values, folders, None if task is None else task.task_run):
        raise invalid(_REFUSAL)


def problem_of_report(context: Context, task_run: TaskRun, values: Iterable[VariableValue]) -> str | None:
    """Says why a task's result, or the content of its exceptions, cannot enter the run."""
    if not (suspects := [each for each in values if _SIGN in each.SerializeToString()]):
        return None
    folders = _folders_of_run(context, task_run.id.wf_run_id)
    return _REFUSAL if _has_foreign(context, suspects, folders, task_run) else None


def _has_foreign(
    context: Context, values: Iterable[VariableValue], folders: Collection[str], task_run: TaskRun | None
) -> bool:
    """A task may pass on its inputs, which the run has got from a schedule or an event."""
    foreign = {path[0] for each in values for path in _paths(each) if path[1] not in folders}
    if foreign and task_run is not None:
        foreign -= {path[0] for each in task_run.input_variables for path in _paths(each.value)}
    return bool(foreign) and version.OWNED_OBJECTS.is_active(context.txn)


def _paths(value: VariableValue) -> Iterator[re.Match[str]]:
    pending = [value]
    for each in pending:
        texts = _IN_JSON.findall(each.json_obj or each.json_arr)
        if len(entries := each.map.entries) == 1 and entries[0].key.str in _KEYS:
            texts.append(entries[0].value.str)
        yield from filter(None, (_PATH.fullmatch(text.rpartition(":")[2].replace("\\/", "/")) for text in texts))
        pending += parts(each)


def _folders_of_run(context: Context, id: WfRunId) -> list[str]:
    """The objects of `order` stay for every run whose id starts with `order_`, as those of its descendants do."""
    names = keys.wf_run_text(id)[: limits.WF_RUN_ID_CHARACTERS_MAX + 1].split("_")
    return [_folder(context, "runs", "_".join(names[:count])) for count in range(1, len(names) + 1)]


def _folder(context: Context, kind: str, *names: str) -> str:
    escaped = (re.sub(r"[^a-z0-9_-]", _escape, each) or "=" for each in (context.tenant, kind, *names))
    return "/".join(escaped)


def _escape(character: re.Match[str]) -> str:
    return "=" + character[0].encode().hex("=")
