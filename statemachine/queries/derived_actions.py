"""The entries of a run's history for its events and its time limits. They are read from the events and the steps."""

from typing import Final

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.limits import ACTION_TEXT_BYTES_MAX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.runs.events import drops
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage.tables import wf_spec_key

_LIMITS: Final = {"DeadlineReached": "deadline", "NotInTime": "timeout"}
"""By the class of a failure, the field of a NodeRun that has its time."""


def of_event(reader: Reader, wf_run: WfRun, event: ExternalEvent) -> RunAction:
    """It has no content, which needs the permission to read the event."""
    drops.explain(reader, [event])
    name = event.id.external_event_def_id.name
    action = RunAction(wf_run_id=wf_run.id, time=event.created_at, caller=event.caller, event=event.id)
    action.kind = _kind(reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id)), event)
    dropped = f" (dropped: {event.dropped_reason})" if event.dropped_reason else ""
    action.detail = cut(name + dropped, ACTION_TEXT_BYTES_MAX)
    if event.sending_run:
        action.via = RunAction.RUN
        action.via_id = event.sending_run
    return action


def _kind(plan: Plan | None, event: ExternalEvent) -> RunAction.Kind:
    """What the run has done with the event decides. Until then, the handlers of its current version do."""
    if event.HasField("node_run_position"):
        return RunAction.SENT
    handlers = [] if plan is None else plan.entrypoint.spec.interrupt_defs
    handler = next((found for found in handlers if found.external_event_def_id == event.id.external_event_def_id), None)
    if event.HasField("handler_thread_number") or (handler is not None and handler.replies):
        return RunAction.REQUESTED
    is_handled = event.claimed and not event.dropped_reason
    return RunAction.INTERRUPTED if is_handled or handler is not None else RunAction.SENT


def may_time_out(reader: Reader, wf_run: WfRun) -> bool:
    """Spares other runs the scan of their steps. The earlier version of a moved run may be deleted."""
    plan = reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    if plan is None or wf_run.old_wf_spec_versions:
        return True
    nodes = (node for thread in plan.spec.thread_specs.values() for node in thread.nodes.values())
    return any(
        node.HasField("timeout") or node.HasField("deadline") or node.external_event.HasField("timeout_seconds")
        for node in nodes
    )


def of_step(reader: Reader, step: NodeRun) -> RunAction | None:
    """Returns an entry if a deadline or the step's own timeout has ended it."""
    action = RunAction(wf_run_id=step.id.wf_run_id, kind=RunAction.TIMED_OUT)
    if step.external_event.timed_out and step.HasField("end_time"):  # A builder workflow's wait.
        action.time.CopyFrom(step.end_time)
        action.detail = f"{step.external_event.external_event_def_id.name} did not arrive in time"
        return action
    failure = step.failures[-1] if step.failures and not step.HasField("cancellation") else step.cancellation
    limit = _LIMITS.get(failure.classes[0]) if failure.classes else None
    # Code that only passes the exception on has it as its failure too, but has no time limit.
    if limit is None or not step.HasField(limit) or (limit == "timeout" and _is_batch(reader, step)):
        return None
    action.time.CopyFrom(getattr(step, limit))
    action.detail = visible(failure).message
    if limit == "timeout" and step.user_task.HasField("user_task_run_id"):
        action.form.CopyFrom(step.user_task.user_task_run_id)
    return action


def _is_batch(reader: Reader, step: NodeRun) -> bool:
    """The end of a batch's window is its ordinary course."""
    plan = reader.plan(wf_spec_key(reader.tenant, step.wf_spec_id)) if step.HasField("external_event") else None
    return plan is not None and plan.threads[step.thread_spec_name].nodes[step.node_name].node.external_event.gives_way
