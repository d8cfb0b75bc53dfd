"""The WfRun's side of an event that a correlation key offers to one of its waits.

Each offer gets exactly one answer. A NodeRun that no longer waits declines at once (`accepts`). Otherwise it answers
when it ends, if its engine holds events, and at once if not.
"""

from typing import Final

from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventId
from konik.api.pb.internal_pb2 import EventOffer, EventOfferAnswer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import dispatch, wf_runs
from konik.statemachine.runs.events import external_events, remote_waits
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key

OFFER: Final = messages.MessageKind("OfferEvent", EventOffer)
ANSWER: Final = messages.MessageKind("AnswerEventOffer", EventOfferAnswer)


def _decline(context: Context, offer: EventOffer) -> None:
    context.send(ANSWER, EventOfferAnswer(id=offer.id, guid=offer.event.id.guid))


def _on_undeliverable(context: Context, offer: EventOffer, reason: str) -> None:
    """Fails the NodeRun that the event was offered to. It is no longer registered, so it would wait forever."""
    event = offer.event
    _decline(context, offer)
    dispatch.fail_node_run(context, event.id.wf_run_id, event.thread_run_number, event.node_run_position, reason)


@OFFER.on_receipt(otherwise=_on_undeliverable)
def _on_offer(context: Context, offer: EventOffer) -> None:
    event, run = offer.event, wf_runs.find(context, offer.event.id.wf_run_id)
    node_run = None if run is None else run.find_node_run(event.thread_run_number, event.node_run_position)
    if run is None or node_run is None or not accepts(run, node_run, offer):
        _decline(context, offer)
        return
    external_events.store(context, event, expires=False)
    dispatch.announce(context, event.id)
    if run.plan.semantics.holds_events:
        node_run.external_event.offered_guid = event.id.guid
        run.save_node_run(node_run)
    else:  # The thread could stay halted forever, which would block the queue.
        context.send(ANSWER, EventOfferAnswer(id=offer.id, guid=event.id.guid, taken=True))


def accepts(run: wf_runs.Run, node_run: NodeRun, offer: EventOffer) -> bool:
    """Returns whether the NodeRun still waits for this key. Its WfRun may be a later one with the same id."""
    waiting = node_run.external_event
    if (waiting.external_event_def_id, waiting.correlation_key) != (offer.id.external_event_def_id, offer.id.key):
        return False
    if node_run.status in wf_runs.TERMINAL or node_run.HasField("cancellation") or waiting.timed_out:
        return False
    if offer.broadcast_id or remote_waits.are_possible(run.context):
        # A migration leaves the NodeRun HALTED, like a pause, but its thread has moved on.
        thread = run.active_thread(node_run.id.thread_run_number)
        if thread is None or thread.current_node_position != node_run.id.position:
            return False
        # A later WfRun with the same id may have a copy that was meant for the earlier one.
        if external_events.has_backlog(run.context, offer.event, 1):
            return False
    return not waiting.offered_guid


def answer_offer(context: Context, node_run: NodeRun) -> None:
    """Tells the queue whether a NodeRun that stops waiting has taken the offered event. If not, its copy is deleted."""
    waiting = node_run.external_event
    taken = waiting.external_event_id.guid == waiting.offered_guid
    if not taken:
        def_id = waiting.external_event_def_id
        copy_id = ExternalEventId(
            wf_run_id=node_run.id.wf_run_id, external_event_def_id=def_id, guid=waiting.offered_guid
        )
        if (copy := context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, copy_id))) is not None:
            external_events.forget_unclaimed(context, copy)
    id = CorrelatedEventId(key=waiting.correlation_key, external_event_def_id=waiting.external_event_def_id)
    context.send(ANSWER, EventOfferAnswer(id=id, guid=waiting.offered_guid, taken=taken))
