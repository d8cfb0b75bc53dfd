"""The delivery records of offers. With them, an answer can be repeated, and a key learns of offers that it has lost.

An event is identified by its arrival. If it was sent again after a recovery, it has a new arrival and the same guid.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, NodeRunId
from konik.api.pb.internal_pb2 import EventOffer, EventOfferAnswer, OfferDetails, OfferInquiry
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries
from konik.statemachine.runs.events import external_events
from konik.statemachine.topology import slots

INQUIRE: Final = messages.MessageKind("InquireAboutOffer", OfferInquiry)
SETTLE: Final = messages.MessageKind("SettleCorrelationKey", CorrelatedEventId)

_STEP: Final = "konik-step-"


def guid_of_step(sender: NodeRunId, id: str) -> str:
    """Returns the guid of an event that a workflow sends. Its first part is the same if the run is started again."""
    return f"{_STEP}{deliveries.digest(sender.SerializeToString(deterministic=True)).hex()}:{id}"


def _step_of(guid: str) -> bytes:
    return guid.partition(":")[0].encode() if guid.startswith(_STEP) else b""


def details_of(offer: EventOffer) -> OfferDetails:
    copy = offer.event
    to = NodeRunId(
        wf_run_id=copy.id.wf_run_id, thread_run_number=copy.thread_run_number, position=copy.node_run_position
    )
    return OfferDetails(node_run_id=to, copy=copy.id.guid, arrival=offer.arrival, sent_guid=offer.sent_guid)


def is_final(answer: EventOfferAnswer) -> bool:
    return bool(answer.details.final_ms)


def is_of_broadcast(answer: EventOfferAnswer) -> bool:
    return answer.guid != answer.details.copy


def run_slot(context: Context, answer: EventOfferAnswer) -> int:
    return slots.of_wf_run(context.tenant, answer.details.node_run_id.wf_run_id)


def find(context: Context, kind: bytes, answer: EventOfferAnswer) -> EventOfferAnswer | None:
    """Returns what one side has recorded for the offer that `answer` is about."""
    record = deliveries.find(context, _key(context, kind, answer))
    return None if record is None else record.answer


def save(context: Context, kind: bytes, answer: EventOfferAnswer) -> None:
    at_run = kind == deliveries.ANSWERED
    slot = run_slot(context, answer) if at_run else slots.of_correlation(context.tenant, answer.id)
    record = DeliveryRecord(slot=slot, time_ms=answer.details.final_ms, answer=answer)
    deliveries.save(context, _key(context, kind, answer), record)


def report(context: Context, answer: EventOfferAnswer, kind: Loss.Kind) -> None:
    """Puts the WfRun that has got the offer into an incident."""
    run, name = answer.details.node_run_id.wf_run_id, answer.id.external_event_def_id.name
    context.send(deliveries.LOSS, loss := Loss(wf_run_id=run, kind=kind, id=answer.details.copy, event=name))
    if deliveries.crosses(context, run_slot(context, answer)):
        record = DeliveryRecord(slot=slots.of_correlation(context.tenant, answer.id), time_ms=context.now_ms, loss=loss)
        deliveries.save(context, _key(context, deliveries.FOUND, answer), record)


def on_forwarded(context: Context, sent: EventOffer) -> None:
    if _crosses(context, sent):
        known = EventOfferAnswer(id=sent.id, details=details_of(sent))
        known.details.final_ms = context.now_ms
        save(context, deliveries.FORWARDED, known)


def on_offered(context: Context, offer: EventOffer) -> None:
    if _crosses(context, offer):
        guid = offer.broadcast_id or offer.event.id.guid
        save(context, deliveries.OFFERED, EventOfferAnswer(id=offer.id, guid=guid, details=details_of(offer)))


def _crosses(context: Context, offer: EventOffer) -> bool:
    run = offer.event.id.wf_run_id
    return context.is_partitioned and deliveries.crosses(context, slots.of_wf_run(context.tenant, run))


def admit(context: Context, answer: EventOfferAnswer) -> bool:
    """Records an answer at its key. Returns whether the key must act on it, which it does only once for each."""
    if not answer.HasField("details"):
        return True
    is_suspended, arrival_ms = deliveries.is_suspended(context), external_events.time_of(answer.details.arrival)
    # No record is left that could show whether another run took the event before the recovery.
    if answer.taken and not answer.details.is_repeated and deliveries.is_uncertain(context, arrival_ms):
        report(context, answer, Loss.EVENT_TAKEN_TWICE)
    rivals = list(_disputing(context, answer.id, answer.details.arrival, "")) if answer.taken else []
    # An offer within one partition has no record, so it only needs a check after a recovery.
    if not (is_suspended or rivals or deliveries.crosses(context, run_slot(context, answer))):
        return True
    known = find(context, deliveries.OFFERED, answer)
    if known is None:
        # The key may have acted on this answer long ago, and dropped the record since.
        if answer.details.is_repeated and deliveries.may_have_expired(context, answer.details.final_ms):
            return False
        if is_suspended:
            _dispute(context, answer)
    elif is_final(known):
        if is_final(answer) and answer.taken != known.taken:
            _on_contradiction(context, known, answer)
        return False
    elif known.held and not is_final(answer):  # It only repeats that the thread is paused.
        return False
    else:
        answer.was_held = known.held
    if any(each.taken and each.guid != answer.guid for each in rivals):
        report(context, answer, Loss.EVENT_TAKEN_TWICE)
    save(context, deliveries.OFFERED, answer)
    return answer.held or is_final(answer)


def _on_contradiction(context: Context, known: EventOfferAnswer, answer: EventOfferAnswer) -> None:
    """The WfRun has lost its first answer, and has decided otherwise the second time."""
    if answer.taken:
        report(context, answer, Loss.EVENT_TAKEN_TWICE)
        save(context, deliveries.OFFERED, answer)
        _dispute(context, answer)
    else:
        context.send(INQUIRE, OfferInquiry(known=known))


def _dispute(context: Context, answer: EventOfferAnswer) -> None:
    # A run that has declined for good has no claim on the event.
    if answer.details.arrival and (answer.taken or not is_final(answer)):
        slot, guid = slots.of_correlation(context.tenant, answer.id), answer.details.sent_guid
        for mark in filter(None, (answer.details.arrival, guid.encode(), _step_of(guid))):
            record = DeliveryRecord(slot=slot, time_ms=context.now_ms, answer=answer)
            deliveries.save(context, _of_event(context, deliveries.DISPUTED, answer.id, mark), record)
        context.send(SETTLE, answer.id)


def claims_on(context: Context, event: CorrelatedEvent) -> list[EventOfferAnswer]:
    """Returns the answers of the WfRuns that have taken or reserved an event which its key is not offering.

    Reports a WfRun that has another event from the same step. The sender may have been lost together with the key.
    """
    if not context.is_partitioned:
        return []
    if step := _step_of(event.guid):
        earlier = deliveries.find(context, _of_event(context, deliveries.DISPUTED, event.id, step))
        if earlier is not None and earlier.answer.details.sent_guid != event.guid:
            report(context, earlier.answer, Loss.EVENT_TAKEN_TWICE)
    answers = _disputing(context, event.id, event.arrival, event.guid)
    return [each for each in answers if each.taken or not is_final(each)]


def _disputing(context: Context, id: CorrelatedEventId, arrival: bytes, guid: str) -> Iterator[EventOfferAnswer]:
    for mark in filter(None, (arrival, guid.encode())):
        if (dispute := deliveries.find(context, _of_event(context, deliveries.DISPUTED, id, mark))) is not None:
            offers = _of_event(context, deliveries.OFFERED, id, dispute.answer.details.arrival)
            yield from (record.answer for _, record in deliveries.under(context, offers))
            return


def _of_event(context: Context, kind: bytes, id: CorrelatedEventId, mark: bytes) -> bytes:
    return deliveries.prefix(context.tenant, kind) + deliveries.digest(id.SerializeToString(deterministic=True) + mark)


def _key(context: Context, kind: bytes, answer: EventOfferAnswer) -> bytes:
    return _of_event(context, kind, answer.id, answer.details.arrival) + answer.details.copy.encode()
