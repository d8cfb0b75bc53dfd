"""Keeps an assignment from changing a call's arguments when only their envelopes are new.

The cluster compares envelopes, and each sealing, and each hour of a `Stored` value, gives the same content another
one. A rescue would then make a new call with a new idempotency key and no checkpoints, and repeat its effects.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Final

lazy import grpc

from konik.api.pb.enums_pb2 import ERROR, TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore import names as object_names
from konik.sdk.errors import FailedPrecondition, PermissionDenied, ValueAccessError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.logs import logger
from konik.sdk.resources import owners
from konik.sdk.resources.searches import pages
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.codec.substitution import with_envelopes
from konik.sdk.values.envelopes import envelopes_in, opened
from konik.sdk.values.markers import Marking
lazy from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

_UNFINISHED: Final = (TASK_SCHEDULED, TASK_RUNNING, TASK_PENDING)


async def keep_envelopes(client: ApiClient, run: WfRunId, assign: RepairAction.Assign) -> None:
    """Gives the values the envelopes in which a call that may be rescued has the same content.

    Raises FailedPrecondition if a failed call has an unchanged value in an envelope that cannot be kept.
    """
    marked = {name: value for name, value in assign.variables.items() if any(envelopes_in(value))}
    with suppress(PermissionDenied):  # A caller that may repair but not read cannot compare.
        calls = await _open_calls(client, run) if marked else []
        for name, value in marked.items() if calls else ():
            value.CopyFrom(await owners.converted(client, partial(_with_kept, calls, name, value)))


async def _open_calls(client: ApiClient, id: WfRunId) -> list[TaskRun]:
    run = await client.get_wf_run(id)
    has_failed = run.status == ERROR or bool(run.threads_held)  # Otherwise the workflow has caught each failure.
    return [
        call
        async for page in pages(client, "ListTaskRuns", ListTaskRunsRequest(wf_run_id=id), TaskRunList)
        for call in page.results
        if call.status in _UNFINISHED or (has_failed and call.status != TASK_SUCCESS)
    ]


def _with_kept(calls: list[TaskRun], name: str, value: VariableValue) -> VariableValue:
    inputs = [(call, *found) for call in calls for each in call.input_variables for found in envelopes_in(each.value)]

    def kept(marking: Marking, text: str) -> str:
        for call, old_marking, old in inputs:
            if old_marking is marking and _has_same_content({marking.key: old}, {marking.key: text}):
                if _can_replace(marking, old, text):
                    return old
                _report_new_call(call, name, value)
        return text

    return with_envelopes(value, kept)


def _has_same_content(old: Document, new: Document) -> bool:
    try:
        return repr(opened(old)) == repr(opened(new))  # Unlike ==, it tells 1 from True, and finds NaN unchanged.
    except ValueAccessError:  # The assignment may replace a value whose key or object is lost.
        return False


def _can_replace(marking: Marking, old: str, new: str) -> bool:
    """The old envelope must not undo a rotation, and the cluster refuses the object of a schedule or an event."""
    if Marking.SEALED in marking and old.partition(":")[0] != new.partition(":")[0]:
        return False
    before, after = (object_names.parse(each.rpartition(":")[2]) for each in (old, new))
    return Marking.STORED not in marking or (before is not None and after is not None and before.owner == after.owner)


def _parts(document: Document) -> Iterator[Document]:
    """Yields the document, and each document inside it."""
    yield document
    if isinstance(document, dict | list):
        for part in document.values() if isinstance(document, dict) else document:
            yield from _parts(part)


def _report_new_call(call: TaskRun, name: str, value: VariableValue) -> None:
    """Raises if the call has an argument whose content the value keeps. Otherwise the new call is for the changes."""
    problem = (
        f"a call of {call.task_def_id.name} in run {wf_run_id_text(call.id.wf_run_id)} has content of {name} under "
        "another key or in another object, so a rescue would make a new call and repeat its effects"
    )
    arguments = [document_of(each.value) for each in call.input_variables if any(envelopes_in(each.value))]
    if any(_has_same_content(each, part) for each in arguments for part in _parts(document_of(value))):
        action = "Let the call finish" if call.status in _UNFINISHED else "Rescue the run"
        advice = f"{action} first, or leave {name} out"
        raise FailedPrecondition("RepairWfRun", grpc.StatusCode.FAILED_PRECONDITION, f"{problem}. {advice}")
    log.warning("%s. Check what the call has done before you rescue the run", problem)
