"""Waiting for the outcome of a WfRun, or of a request to it."""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId, WfRunId
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.statemachine.context import Reader
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.wf_runs import get_wf_run
from konik.statemachine.registry import query
from konik.statemachine.rejection import failed_precondition, not_found, not_yet
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENTS,
    INACTIVE_THREAD_RUNS,
    WF_RUNS,
    external_event_key,
    inactive_thread_run_part,
)


@query("AwaitWfRun", WfRunId, (ACL_WORKFLOW, READ))
def await_wf_run(reader: Reader, request: WfRunId) -> WfRun:
    """Returns the WfRun once it has finished. Raises NOT_FOUND, also if it is deleted meanwhile."""
    prefix = keys.wf_run(reader.tenant, request)
    if require_run(reader, request).status not in TERMINAL:
        raise not_yet(prefix, f"WfRun {keys.wf_run_text(request)} has not finished")
    return get_wf_run(reader, request)


@query("AwaitReply", ExternalEventId, (ACL_WORKFLOW, READ), "wf_run_id")
def await_reply(reader: Reader, request: ExternalEventId) -> ThreadRun:
    """Returns the thread that has handled a request, once it has finished.

    Raises NOT_FOUND, or FAILED_PRECONDITION if no handler will start.
    """
    prefix, name = keys.wf_run(reader.tenant, request.wf_run_id), request.external_event_def_id.name
    wf_run = require_run(reader, request.wf_run_id)
    event = get(reader, EXTERNAL_EVENTS, external_event_key(reader.tenant, request))
    if event.HasField("handler_thread_number"):
        key = prefix + inactive_thread_run_part(event.handler_thread_number)
        handler = get(reader, INACTIVE_THREAD_RUNS, key).thread_run
        if handler.status in TERMINAL:
            return visible(handler)
    elif not _may_be_handled(wf_run, event):
        id = keys.wf_run_text(request.wf_run_id)
        raise failed_precondition(f"WfRun {id} has finished or was aborted before it handled the request {name}")
    raise not_yet(prefix, f"the request {name} has not been answered")


def _may_be_handled(wf_run: WfRun, event: ExternalEvent) -> bool:
    """An unclaimed event is still on its way to the run. A claimed one is queued, unless the run has dropped it."""
    is_queued = any(each.external_event_id == event.id for each in wf_run.pending_interrupts)
    return wf_run.status not in TERMINAL and (is_queued or not event.claimed)


def require_run(reader: Reader, id: WfRunId) -> WfRun:
    """A WfRun that is being deleted has no threads, and counts as missing."""
    wf_run = reader.load(WF_RUNS, keys.wf_run(reader.tenant, id) + keys.PART_WF_RUN)
    if wf_run is None or not wf_run.thread_runs:
        raise not_found(f"Couldn't find WfRun {keys.wf_run_text(id)}")
    return wf_run
