"""SEND_EVENT: sends an event to a correlation key or a run, and waits for the receipt (`runs/events/sends.py`)."""

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.control import abort
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import masks
from konik.statemachine.engines.python.live.steps.step import StepType, value_of
from konik.statemachine.runs import failures
from konik.statemachine.runs.events import sends
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.wf_runs import TERMINAL


def _send(at: At) -> None:
    node, sending = at.plan.node.send_event, at.node_run.send_event
    masks.require_unmasked(at.run, "send an event")
    sent = SentEvent(receipt=EventReceipt(sender=at.node_run.id, incarnation=at.run.wf_run.incarnation))
    definition, content = node.external_event_def_id, value_of(at, node.content)
    if (size := content.ByteSize()) > (most := limits.VALUE_BYTES_MAX) and at.run.plan.has_large_values:
        text = f"the event {definition.name} has {size:,} bytes, and the limit is {most:,}. {limits.USE_STORED}"
        raise NodeFailed(failures.limit_exceeded(text))
    if node.HasField("correlation_key"):
        key = sending.correlation_key = _recipient(at, node.correlation_key, "the key of an event")
        sent.to_key.CopyFrom(PutCorrelatedEventRequest(key=key, external_event_def_id=definition, content=content))
    else:
        sending.wf_run_id = _recipient(at, node.wf_run_id, "the id of a run")
        run = WfRunId(id=sending.wf_run_id)
        sent.to_run.CopyFrom(PutExternalEventRequest(wf_run_id=run, external_event_def_id=definition, content=content))
    sends.request_of(sent).needs_receiver = node.needs_receiver
    sent.expects_refusal = at.run.plan.guards_keys
    at.run.context.fuel += limits.FUEL_PER_NODE
    sends.send(at.run.context, sent, is_masked=node.content.masked)


def _recipient(at: At, assignment: VariableAssignment, what: str) -> str:
    value = value_of(at, assignment)
    if not value.HasField("str") or len(value.str.encode()) > limits.EVENT_RECIPIENT_BYTES_MAX:
        message = f"{what} must be a string of at most {limits.EVENT_RECIPIENT_BYTES_MAX:,} bytes"
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", message))
    return value.str


@sends.RECEIPT.on_receipt()
def _on_receipt(context: Context, receipt: EventReceipt) -> None:
    """The sender may have been terminated, deleted or replaced meanwhile."""
    sends.on_receipt(context, receipt)
    at = at_node(context, receipt.sender)
    if at is None or at.run.wf_run.incarnation != receipt.incarnation or at.node_run.status in TERMINAL:
        return
    if not receipt.HasField("refusal"):
        at.node_run.send_event.is_stored = True
    else:
        is_masked = at.plan.node.send_event.content.masked
        reason = receipt.refusal.partition(": ")[0] if is_masked else receipt.refusal  # The details can quote content.
        at.node_run.send_event.refusal = failures.cut(reason, limits.FAILURE_MESSAGE_BYTES_MAX)
    at.run.save_node_run(at.node_run)
    wakeups.wake(at.run, at.thread.number)


def _is_stored(at: At) -> bool:
    """A cancellation goes before a refusal, as it goes before the failure of a cancelled task."""
    sending = at.node_run.send_event
    if sending.HasField("refusal") and not at.node_run.HasField("cancellation") and abort.due_at(at) is None:
        name = at.plan.node.send_event.external_event_def_id.name
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", f"{name} was not sent: {sending.refusal}"))
    return sending.is_stored


def _is_answered(at: At) -> bool:
    """A message cannot be called back. Ending the step without its answer would let a rescue send the event again."""
    return at.node_run.send_event.WhichOneof("answer") is not None


SEND_EVENT = StepType(_send, _is_stored, cancel=_is_answered)
