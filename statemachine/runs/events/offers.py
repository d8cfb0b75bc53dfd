"""The WfRun's side of an event that a correlation key offers to one of its waits, from a queue or in a broadcast.

The key keeps the event until the offer has its final answer, and each offer gets exactly one. A NodeRun that no longer
waits declines at once (`accepts`). Otherwise it answers when it ends, if its engine reserves events, or else at once.
A thread that cannot move says so in between (`set_aside`), so that the key can serve other waits.
"""

from typing import Final

from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.internal_pb2 import EventOffer, EventOfferAnswer, OfferDetails
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, dispatch, wf_runs
from konik.statemachine.runs.events import broadcasts, external_events, offer_records, remote_waits
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key
from konik.statemachine.topology import slots

OFFER: Final = messages.MessageKind("OfferEvent", EventOffer)
ANSWER: Final = messages.MessageKind("AnswerEventOffer", EventOfferAnswer)


def answer(context: Context, offer: EventOffer, *, taken: bool, sent_guid: str = "") -> None:
    """Gives the final answer to an offer that no NodeRun has reserved."""
    guid = offer.broadcast_id or offer.event.id.guid
    final = EventOfferAnswer(id=offer.id, guid=guid, taken=taken, sent_guid=sent_guid)
    if deliveries.are_recorded(context):
        _add_details(context, final, offer_records.details_of(offer), is_final=True)
    context.send(broadcasts.ANSWER if offer.broadcast_id else ANSWER, final)


def _on_undeliverable(context: Context, offer: EventOffer, reason: str) -> None:
    """Fails the NodeRun that the event was offered to. It is no longer registered, so it would wait forever."""
    event = offer.event
    answer(context, offer, taken=False)
    dispatch.fail_node_run(context, event.id.wf_run_id, event.thread_run_number, event.node_run_position, reason)


@OFFER.on_receipt(otherwise=_on_undeliverable)
def _on_offer(context: Context, offer: EventOffer) -> None:
    receive(context, offer)


def receive(context: Context, offer: EventOffer) -> None:
    """Stores the copy and notifies its thread, or declines."""
    event, run = offer.event, wf_runs.find(context, offer.event.id.wf_run_id)
    node_run = None if run is None else run.find_node_run(event.thread_run_number, event.node_run_position)
    if run is None or node_run is None or not accepts(run, node_run, offer):
        answer(context, offer, taken=False)
        return
    waiting, reserves = node_run.external_event, run.plan.semantics.reserves_events
    external_events.store(context, event, expires=bool(offer.broadcast_id) and not reserves)
    if reserves and version.RESERVED_EVENTS.is_active(context.txn):
        wf_runs.wake_thread(context, node_run.id)
    else:
        dispatch.announce(context, event.id)
    waiting.sent_guid = offer.sent_guid
    if reserves:
        waiting.offered_guid, waiting.offered_broadcast = event.id.guid, offer.broadcast_id
        waiting.offered_arrival = offer.arrival
    else:  # The thread could stay halted forever, which would block the key.
        answer(context, offer, taken=True, sent_guid=offer.sent_guid)
    run.save_node_run(node_run)


def accepts(run: wf_runs.Run, node_run: NodeRun, offer: EventOffer) -> bool:
    """Returns whether the NodeRun still waits for this key. Its WfRun may be a later one with the same id."""
    waiting = node_run.external_event
    if (waiting.external_event_def_id, waiting.correlation_key) != (offer.id.external_event_def_id, offer.id.key):
        return False
    # A wait that is being cancelled or has timed out can still be open, but would never deliver the event.
    if node_run.status in wf_runs.TERMINAL or node_run.HasField("cancellation") or waiting.timed_out:
        return False
    may_be_late = bool(offer.broadcast_id) or remote_waits.are_possible(run.context)
    if may_be_late or version.REPLACED_WAITS.is_active(run.context.txn):
        # A migration leaves the NodeRun HALTED, like a pause, but its thread has moved on.
        thread = run.active_thread(node_run.id.thread_run_number)
        if thread is None or thread.current_node_position != node_run.id.position:
            return False
    # A later WfRun with the same id may have a copy that was meant for the earlier one.
    if may_be_late and external_events.has_backlog(run.context, offer.event, 1):
        return False
    return not waiting.offered_guid


def set_aside(run: wf_runs.Run, node_run: NodeRun) -> None:
    """Tells the key that the final answer to the NodeRun's offer, if it has one, may take long."""
    waiting = node_run.external_event
    if waiting.offered_guid and not waiting.offer_is_held:
        _send(run.context, node_run, EventOfferAnswer(held=True), is_final=False)
        waiting.offer_is_held = True
        run.save_node_run(node_run)


def repeat_open(context: Context, node_run: NodeRun) -> None:
    """Tells a key that may have lost its offer that the NodeRun has it."""
    _send(context, node_run, EventOfferAnswer(held=node_run.external_event.offer_is_held), is_final=False)


def answer_offer(context: Context, node_run: NodeRun) -> None:
    """Tells the key whether a NodeRun that stops waiting has taken the offered event. If not, its copy is deleted."""
    waiting = node_run.external_event
    taken = waiting.external_event_id.guid == waiting.offered_guid
    if not taken:
        def_id, waiting.sent_guid = waiting.external_event_def_id, ""
        copy_id = ExternalEventId(
            wf_run_id=node_run.id.wf_run_id, external_event_def_id=def_id, guid=waiting.offered_guid
        )
        if (copy := context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, copy_id))) is not None:
            external_events.forget_unclaimed(context, copy)
    final = EventOfferAnswer(taken=taken, was_held=waiting.offer_is_held, sent_guid=waiting.sent_guid)
    _send(context, node_run, final, is_final=True)
    if version.RESERVED_EVENTS.is_active(context.txn):  # A NodeRun that a migration has left must not answer again.
        for field in ("offered_guid", "offered_broadcast", "offered_arrival", "offer_is_held"):
            waiting.ClearField(field)


def _send(context: Context, node_run: NodeRun, answer: EventOfferAnswer, *, is_final: bool) -> None:
    waiting = node_run.external_event
    answer.id.key, answer.guid = waiting.correlation_key, waiting.offered_broadcast or waiting.offered_guid
    answer.id.external_event_def_id.CopyFrom(waiting.external_event_def_id)
    if deliveries.are_recorded(context):
        details = OfferDetails(node_run_id=node_run.id, copy=waiting.offered_guid)
        details.arrival, details.sent_guid = waiting.offered_arrival, waiting.sent_guid
        _add_details(context, answer, details, is_final=is_final)
    context.send(broadcasts.ANSWER if waiting.offered_broadcast else ANSWER, answer)


def _add_details(context: Context, answer: EventOfferAnswer, details: OfferDetails, *, is_final: bool) -> None:
    answer.details.CopyFrom(details)
    if is_final:
        answer.details.final_ms = context.now_ms
        if deliveries.crosses(context, slots.of_correlation(context.tenant, answer.id)):
            offer_records.save(context, deliveries.ANSWERED, answer)
