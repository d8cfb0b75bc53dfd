"""Waiting for the outcome of a WfRun, or of a request to it."""

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, HALTING
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId, NodeRunId, WfRunId
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.api.programs.exchanges import UNKNOWN, Key
from konik.statemachine.context import Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.wf_runs import get_wf_run
from konik.statemachine.registry import query
from konik.statemachine.rejection import failed_precondition, not_found, not_yet
from konik.statemachine.runs.wf_runs import TERMINAL, refuse_erased
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENTS,
    INACTIVE_THREAD_RUNS,
    NODE_RUNS,
    WF_RUNS,
    external_event_key,
    inactive_thread_run_part,
    node_run_key,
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
    refuse_erased(wf_run)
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


def failure_of(reader: Reader, wf_run: WfRun, thread: ThreadRun) -> Failure:
    """In a WfSpec without a module, only the failed step has it."""
    if (holder := thread if thread.number else wf_run).HasField("failure"):
        return holder.failure
    id = NodeRunId(wf_run_id=wf_run.id, thread_run_number=thread.number, position=thread.current_node_position)
    step = reader.load(NODE_RUNS, node_run_key(reader.tenant, id)) or NodeRun()
    return step.failures[-1] if step.failures else Failure(failure_name="CHILD_FAILURE", message=thread.error_message)


def sent_place(reader: Reader, plan: Plan | None, key: Key) -> Place:
    """Returns the types of the result, of a reply, or of a failure's content."""
    return Place.of_value(reader, plan, UNKNOWN if plan is None else plan.programs.sent_types.get(key) or UNKNOWN)


def status_word(status: int, *, is_held: bool) -> str:
    """Returns a run's status as plain JSON and exports name it."""
    if status in TERMINAL:
        return "completed" if status == COMPLETED else "failed"
    return "held" if is_held else "paused" if status in (HALTING, HALTED) else "running"
