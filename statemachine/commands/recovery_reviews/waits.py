"""Reviews the waits at correlation keys, and the offers that they have got.

A WfRun repeats its open waits and its answers, which restores what a key has lost. A key sends its record of each
offer, and the WfRun compares it with its own:

| at the key | the run knows no offer | holds it          | has taken it     | has declined it   |
|------------|------------------------|-------------------|------------------|-------------------|
| open       | it is offered again    | the run says so   | the run says so  | the run says so   |
| taken      | incident               | nothing           | nothing          | incident          |
| declined   | nothing                | it is withdrawn   | incident         | nothing           |
"""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, ExternalEventId, NodeRunId
from konik.api.pb.internal_pb2 import EventOffer, EventOfferAnswer, OfferInquiry
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss, WaiterCursor
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, wf_runs
from konik.statemachine.runs.events import (
    broadcasts,
    correlation,
    external_events,
    offer_records,
    offers,
    queues,
    remote_waits,
)
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    NODE_RUNS,
    correlated_event_key,
    correlation_waiters_prefix,
    external_event_key,
    node_run_key,
    wf_spec_key,
)
from konik.statemachine.timing import batches


def repeat_wait(context: Context, id: NodeRunId) -> None:
    """Reads only the NodeRun, because a batch of whole WfRuns could be too much work. A needless waiter declines."""
    node_run = context.load(NODE_RUNS, node_run_key(context.tenant, id))
    if node_run is None or not node_run.external_event.HasField("correlation_key"):
        return
    if node_run.external_event.offered_guid:
        offers.repeat_open(context, node_run)
    elif remote_waits.is_open(context, node_run) and not _has_copy(context, node_run):
        context.send(correlation.WAIT, external_events.wait_request(node_run))
    plan = context.plan(wf_spec_key(context.tenant, node_run.wf_spec_id)) if id.thread_run_number else None
    if plan is not None and plan.semantics.reserves_events:
        context.send(remote_waits.CONFIRM, external_events.wait_request(node_run))


def _has_copy(context: Context, node_run: NodeRun) -> bool:
    copy = _copy(node_run.id, node_run.external_event.external_event_def_id, "")
    return external_events.has_backlog(context, copy, 1)


def _copy(to: NodeRunId, definition: ExternalEventDefId, guid: str) -> ExternalEvent:
    id = ExternalEventId(wf_run_id=to.wf_run_id, external_event_def_id=definition, guid=guid)
    return ExternalEvent(id=id, thread_run_number=to.thread_run_number, node_run_position=to.position)


def _copy_of(answer: EventOfferAnswer) -> ExternalEvent:
    return _copy(answer.details.node_run_id, answer.id.external_event_def_id, answer.details.copy)


def repeat_answer(context: Context, record: DeliveryRecord) -> None:
    _repeat(context, record.answer)


def _repeat(context: Context, answer: EventOfferAnswer) -> None:
    answer.details.is_repeated = True
    context.send(broadcasts.ANSWER if offer_records.is_of_broadcast(answer) else offers.ANSWER, answer)


def repeat_closing(context: Context, record: DeliveryRecord) -> None:
    context.send(remote_waits.CLOSE, record.closing)


def inquire(context: Context, record: DeliveryRecord) -> None:
    context.send(offer_records.INQUIRE, OfferInquiry(known=record.answer))


@offer_records.INQUIRE.on_receipt()
def _on_inquiry(context: Context, inquiry: OfferInquiry) -> None:
    known = inquiry.known
    is_final, at = offer_records.is_final(known), at_node(context, known.details.node_run_id)
    if at is not None and at.node_run.external_event.offered_guid == known.details.copy:
        if is_final and not known.taken:
            _withdraw(at)
    elif (own := _own_answer(context, known)) is None and not is_final:
        context.send(_on_offer_lost, known)
    # The key has not heard the run's final answer, or believes that a taken event was declined.
    elif own is not None and (not is_final or own.taken > known.taken):
        _repeat(context, own)
    # The key has given the event up, but the run has no record of taking it.
    elif known.taken and (own is None or not own.taken):
        if not deliveries.may_have_expired(context, known.details.final_ms):
            offer_records.report(context, known, Loss.EVENT_LOST)


def _own_answer(context: Context, known: EventOfferAnswer) -> EventOfferAnswer | None:
    """The copy of a taken event can outlive the record."""
    own = offer_records.find(context, deliveries.ANSWERED, known)
    if own is None and context.txn.get(external_event_key(context.tenant, _copy_of(known).id)) is not None:
        return _final(context, known, taken=True)
    return own


def _final(context: Context, known: EventOfferAnswer, *, taken: bool) -> EventOfferAnswer:
    answer = EventOfferAnswer(id=known.id, guid=known.guid, taken=taken, details=known.details)
    answer.details.final_ms, answer.sent_guid = context.now_ms, known.details.sent_guid if taken else ""
    return answer


def _withdraw(at: At) -> None:
    context = at.run.context
    offers.answer_offer(context, at.node_run)
    at.run.save_node_run(at.node_run)
    correlation.wait(context, at.node_run)
    wf_runs.wake_thread(context, at.node_run.id)


@messages.on("OfferEventAgain", EventOfferAnswer)
def _on_offer_lost(context: Context, known: EventOfferAnswer) -> None:
    """The key no longer has the event if another waiter of its broadcast has taken it, or a client has deleted it."""
    latest = offer_records.find(context, deliveries.OFFERED, known)
    if latest is None or offer_records.is_final(latest):
        return
    if (event := queues.offered_event(context, known.id, known.guid)) is None:
        offer_records.report(context, known, Loss.EVENT_LOST)
        offer_records.save(context, deliveries.OFFERED, _final(context, known, taken=False))
        return
    offer = EventOffer(id=known.id, event=_copy_of(known), arrival=known.details.arrival, sent_guid=event.guid)
    offer.event.content.CopyFrom(event.content)
    offer.broadcast_id = known.guid if offer_records.is_of_broadcast(known) else ""
    correlation.unregister(context, known.id, known.details.node_run_id)
    context.send(_on_offered_again, offer)


@messages.on("RepeatEventOffer", EventOffer, otherwise=offers.OFFER.otherwise)
def _on_offered_again(context: Context, offer: EventOffer) -> None:
    """Two reviews can overlap, and then both ask for the offer."""
    known = EventOfferAnswer(id=offer.id, details=offer_records.details_of(offer))
    if _own_answer(context, known) is None:
        offers.receive(context, offer)


def repeat_loss(context: Context, record: DeliveryRecord) -> None:
    context.send(deliveries.LOSS, record.loss)


def check_forwarded(context: Context, record: DeliveryRecord) -> None:
    """While the key keeps the event, a repeated wait gets another copy."""
    if context.txn.get(correlated_event_key(context.tenant, record.answer.id)) is None:
        context.send(_on_passed_over, OfferInquiry(known=record.answer))


def check_certain(context: Context, id: NodeRunId) -> None:
    node_run = context.load(NODE_RUNS, node_run_key(context.tenant, id))
    if node_run is not None and deliveries.is_uncertain(context, milliseconds(node_run.arrival_time)):
        name, step = node_run.external_event.external_event_def_id.name, f"{id.thread_run_number}/{id.position}"
        context.send(deliveries.LOSS, Loss(wf_run_id=id.wf_run_id, kind=Loss.WAIT_UNCERTAIN, id=step, event=name))


def resume_key(context: Context, id: CorrelatedEventId) -> None:
    context.send(offer_records.SETTLE, id)


def resume_closing(context: Context, record: DeliveryRecord) -> None:
    context.txn.delete(remote_waits.record_key(context, deliveries.POSTPONED, record.closing.wait.node_run_id))
    repeat_closing(context, record)


def find_passed_over(context: Context, record: DeliveryRecord) -> None:
    """A broadcast that the key has lost has reached only some waiters, and is not repeated for the others."""
    if offer_records.is_of_broadcast(record.answer):
        context.send(_on_waiters_due, WaiterCursor(lost=record.answer))


@batches.on("FindPassedOverWaiters", WaiterCursor)
def _on_waiters_due(context: Context, cursor: WaiterCursor) -> None:
    id = cursor.lost.id
    waiters = correlation_waiters_prefix(context.tenant, id.external_event_def_id.name, id.key)
    remaining = context.scan(cursor.begin or waiters, keys.after(waiters))
    batch, following = batches.take(remaining, limits.SWEPT_PER_TRANSACTION_MAX)
    for _, raw in batch:
        inquiry = OfferInquiry(known=cursor.lost)
        inquiry.known.details.node_run_id.ParseFromString(raw)
        context.send(_on_passed_over, inquiry)
    if following is not None:
        batches.send(context, _on_waiters_due, WaiterCursor(lost=cursor.lost, begin=following))


@messages.on("CheckPassedOverWaiter", OfferInquiry)
def _on_passed_over(context: Context, inquiry: OfferInquiry) -> None:
    """An event without an arrival was sent to this very wait. Any other was for the waits that began before it."""
    lost, arrival = inquiry.known, inquiry.known.details.arrival
    at, offer = at_node(context, lost.details.node_run_id), EventOffer(id=lost.id, event=_copy_of(lost))
    if at is not None and offers.accepts(at.run, at.node_run, offer):
        if not arrival or milliseconds(at.node_run.arrival_time) < external_events.time_of(arrival):
            offer_records.report(context, lost, Loss.EVENT_LOST)
