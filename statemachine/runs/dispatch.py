"""Receives the messages that wake or fail a WfRun, and passes each to the engine that runs its WfSpec."""

from konik.api.pb.ids_pb2 import ExternalEventId, NodeRunId, WfRunId
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import advance, failure_handlers, interrupts
from konik.statemachine.engines.python import scheduler
from konik.statemachine.engines.python.control import termination, timeouts
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.node_type import at_node
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def abort(context: Context, wf_run_id: WfRunId, reason: str) -> None:
    """Fails an unfinished WfRun with an INTERNAL_ERROR that it cannot handle."""
    run = wf_runs.find(context, wf_run_id)
    if run is not None and run.plan.is_python:
        termination.terminate(run, failures.technical("INTERNAL_ERROR", reason))
    elif run is not None and run.threads[0].status not in TERMINAL:
        advance.fail_wf_run(run, reason)
        run.save()


@wf_runs.WAKE.on_receipt(otherwise=abort)
def _on_wake(context: Context, wf_run_id: WfRunId) -> None:
    run = wf_runs.find(context, wf_run_id)
    if run is not None and run.plan.is_python:
        scheduler.wake(run, 0)
    elif run is not None:
        advance.advance(run)


@wf_runs.WAKE_THREAD.on_receipt(otherwise=lambda context, id, reason: abort(context, id.wf_run_id, reason))
def _on_wake_thread(context: Context, id: NodeRunId) -> None:
    run = wf_runs.find(context, id.wf_run_id)
    if run is not None and run.plan.is_python:
        scheduler.wake(run, id.thread_run_number)
    elif run is not None:
        advance.advance(run, run.threads.get(id.thread_run_number))


def announce(context: Context, event_id: ExternalEventId) -> None:
    """Notifies a WfRun of a stored event, which then interrupts threads or completes a NodeRun that waits for it."""
    context.send(_on_event, event_id)


@messages.on(
    "ExternalEventArrived", ExternalEventId, otherwise=lambda context, id, reason: abort(context, id.wf_run_id, reason)
)
def _on_event(context: Context, event_id: ExternalEventId) -> None:
    run = wf_runs.find(context, event_id.wf_run_id)
    event = context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, event_id))
    if run is None or event is None:
        return
    if run.plan.is_python:
        scheduler.on_event(run, event)
    else:
        interrupts.interrupt(run, event)
        advance.advance(run)


def fail_node_run(context: Context, wf_run_id: WfRunId, thread_number: int, position: int, reason: str) -> None:
    """Fails an unfinished NodeRun whose wait can no longer succeed. Its thread can handle the failure."""
    run = wf_runs.find(context, wf_run_id)
    if run is not None and run.plan.is_python:
        at = at_node(context, NodeRunId(wf_run_id=wf_run_id, thread_run_number=thread_number, position=position))
        if at is not None:
            timeouts.cancel(at, failures.technical("VAR_SUB_ERROR", reason))
        return
    node_run = None if run is None else run.find_node_run(thread_number, position)
    if run is not None and node_run is not None and node_run.status not in TERMINAL:
        failure_handlers.fail_node(run, run.threads[thread_number], node_run, NodeFailure("VAR_SUB_ERROR", reason))
        run.save()
        wf_runs.wake(context, wf_run_id)
