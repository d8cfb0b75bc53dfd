"""Receives the messages that wake or fail a WfRun, and passes each to the engine that runs its WfSpec."""

from konik.api.pb.ids_pb2 import ExternalEventId, NodeRunId, WfRunId
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def fail(context: Context, wf_run_id: WfRunId, reason: str) -> None:
    """Fails an unfinished WfRun with an INTERNAL_ERROR that it cannot handle."""
    if (run := wf_runs.find(context, wf_run_id)) is not None:
        engine_of(run.plan).fail(run, reason)


@wf_runs.WAKE.on_receipt(otherwise=fail)
def _on_wake(context: Context, wf_run_id: WfRunId) -> None:
    if (run := wf_runs.find(context, wf_run_id)) is not None:
        engine_of(run.plan).wake(run, None)


@wf_runs.WAKE_THREAD.on_receipt(otherwise=lambda context, id, reason: fail(context, id.wf_run_id, reason))
def _on_wake_thread(context: Context, id: NodeRunId) -> None:
    if (run := wf_runs.find(context, id.wf_run_id)) is not None:
        engine_of(run.plan).wake(run, id.thread_run_number)


def announce(context: Context, event_id: ExternalEventId) -> None:
    """Notifies a WfRun of a stored event, which then interrupts threads or completes a NodeRun that waits for it."""
    context.send(_on_event, event_id)


@messages.on(
    "ExternalEventArrived", ExternalEventId, otherwise=lambda context, id, reason: fail(context, id.wf_run_id, reason)
)
def _on_event(context: Context, event_id: ExternalEventId) -> None:
    run = wf_runs.find(context, event_id.wf_run_id)
    event = context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, event_id))
    if run is not None and event is not None:
        engine_of(run.plan).deliver(run, event)


def fail_node_run(context: Context, wf_run_id: WfRunId, thread_number: int, position: int, reason: str) -> None:
    """Fails an unfinished NodeRun whose wait can no longer succeed. Its thread can handle the failure."""
    if (run := wf_runs.find(context, wf_run_id)) is not None:
        engine_of(run.plan).fail_step(run, thread_number, position, reason)
