"""Timeouts of waits whose correlation key is in another partition.

When such a wait runs out of time, its event may be on its way, or the key may not have heard of the wait yet. Timing
out at once would lose that event, and a timeout of zero would never find one. So the WfRun asks the key to close the
wait, and the timer fires again after the answer. Messages keep their order, so any event has arrived by then.

After a recovery, the partition's own keys withhold their events for a while, so their waits are closed in the same way.
"""

from typing import Final

from konik.api.pb.courier_pb2 import WaitClosed, WaitClosing
from konik.api.pb.ids_pb2 import CorrelatedEventId, NodeRunId
from konik.api.pb.internal_pb2 import CorrelationWait, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.reviews_pb2 import DeliveryRecord
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, wf_runs
from konik.statemachine.runs.events import external_events
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import node_run_key, node_run_part
from konik.statemachine.timing import timers
from konik.statemachine.topology import routing, slots

CONFIRM: Final = messages.MessageKind("ConfirmWait", CorrelationWait)
"""Asks the key to answer after any offer that it has for the wait. Only the races of the Python engine need that."""
CLOSE: Final = messages.MessageKind("CloseWait", WaitClosing)
CLOSED: Final = messages.MessageKind("WaitIsClosed", WaitClosed)


def are_possible(context: Context) -> bool:
    """Returns whether the cluster has several partitions."""
    return len(context.routing.partitions) > 1


def is_open(context: Context, node_run: NodeRun) -> bool:
    """Whether the NodeRun waits for a key that may still send it an event after its time has run out."""
    waiting = node_run.external_event
    if context.routing is routing.SINGLE or not waiting.HasField("correlation_key"):
        return False
    if waiting.HasField("closed_at") or node_run.HasField("cancellation"):
        return False
    id = CorrelatedEventId(key=waiting.correlation_key, external_event_def_id=waiting.external_event_def_id)
    return not routing.owns(context.txn, slots.of_correlation(context.tenant, id)) or _is_withheld(context, node_run)


def _is_withheld(context: Context, node_run: NodeRun) -> bool:
    """A closing that starts during a review can outlast it."""
    signs = deliveries.SUSPENDED_KEY, deliveries.RESUMING_KEY, record_key(context, deliveries.CLOSING, node_run.id)
    return deliveries.are_recorded(context) and any(context.txn.get(key) is not None for key in signs)


def postpones(context: Context, node_run: NodeRun, timer: Timer) -> bool:
    """Returns whether the NodeRun must not time out yet. If so, `timer` fires once it may."""
    if not is_open(context, node_run):
        return False
    timer.subject_created_ms = milliseconds(node_run.arrival_time)
    closing = WaitClosing(wait=external_events.wait_request(node_run), timer=timer)
    if deliveries.are_recorded(context):
        record = DeliveryRecord(slot=slots.of_wf_run(context.tenant, node_run.id.wf_run_id), closing=closing)
        deliveries.save(context, record_key(context, deliveries.CLOSING, node_run.id), record)
    context.send(CLOSE, closing)
    return True


def record_key(context: Context, kind: bytes, id: NodeRunId) -> bytes:
    return deliveries.of_run(context, kind, id.wf_run_id) + node_run_part(id.thread_run_number, id.position)


@CLOSED.on_receipt()
def _on_closed(context: Context, answer: WaitClosed) -> None:
    _close(context, answer)
    if deliveries.are_recorded(context):
        context.txn.delete(record_key(context, deliveries.CLOSING, answer.node_run_id))


def _close(context: Context, answer: WaitClosed) -> None:
    """The timer fires in a later entry, after the thread has looked at an event that came just before."""
    id = answer.node_run_id
    run = wf_runs.find(context, id.wf_run_id)
    node_run = None if run is None else run.find_node_run(id.thread_run_number, id.position)
    if run is None or node_run is None or node_run.status in wf_runs.TERMINAL:
        return
    if milliseconds(node_run.arrival_time) == answer.timer.subject_created_ms and is_open(context, node_run):
        set_timestamp(node_run.external_event.closed_at, context.now_ms)
        run.save_node_run(node_run)
        timers.start(context, context.now_ms, node_run_key(context.tenant, id) + b"closed", answer.timer)
