"""Queues of correlated events: each event goes to exactly one NodeRun, in the order of arrival.

The queue is in the key's home and a NodeRun is in its WfRun's home, so the NodeRun may stop waiting while an event is
on its way. The queue therefore only offers its earliest event, the head, and keeps it until the NodeRun answers.
Sending a declined event back instead would let the next one overtake it.

Events are numbered from `first` to `end - 1`. The head is stored as the key's CorrelatedEvent, so that reads and
searches find it, and the others are in QUEUED_EVENTS. A queue is in one of four states:

* Absent: the key has no queued event. `append` creates the queue, and `pop` deletes it with its last event.
* Idle: it has a head, and no NodeRun waits. If the head can expire, its timer runs (`expiry_ms`). A new waiter or that
  timer calls `advance`.
* Offering: `offered_guid` names the copy that one NodeRun was sent. That NodeRun is no longer registered as a waiter,
  and nothing else is offered. The head does not expire, because the NodeRun may already have taken it. The answer
  either pops the head, or makes the queue idle so that the next waiter gets the same event. If the NodeRun's thread
  is paused and another wait of the same run needs the next event, the head becomes a loan (`loans.py`).
* Broadcasting: the event `first - 1` has left the queue, and is offered to all waiters (`broadcasts.py`). Only a key
  without a declared queue does that. The queue may be empty meanwhile, or hold back one newer event. If every waiter
  declines, the event becomes the head again, and if some are paused, it becomes a loan.

`advance` is the only way out of the idle state, and does nothing while an answer is due, so it is safe to call at any
time. An answer names the offer that it is for. It is ignored if a client has deleted the event meanwhile. A loan that
returns takes its place by its arrival, in any state. So does a late event that was set aside (`late_events.py`).

After a recovery, an idle queue is suspended until the review has shown which events runs have (`offer_records.py`).
"""

from itertools import islice
from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, NodeRunId, WfRunId
from konik.api.pb.internal_pb2 import BatchedEvent, CorrelationWaiter, EventOffer, EventOfferAnswer, EventQueue, Timer
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.limits import EVENTS_QUEUED_MAX, FORWARDED_PER_TRANSACTION_MAX
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import deliveries
from konik.statemachine.runs.events import (
    broadcasts,
    drops,
    external_events,
    guids,
    late_events,
    loans,
    offer_records,
    offers,
)
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EVENT_QUEUES,
    QUEUED_EVENTS,
    Table,
    correlated_event_key,
    correlation_waiters_prefix,
    event_queue_key,
)
from konik.statemachine.timing import timers

ADVANCE: Final = messages.MessageKind("AdvanceEventQueue", CorrelatedEventId)
RETURN: Final = messages.MessageKind("ReturnBatchedEvent", BatchedEvent)

_FIRST_NUMBER: Final = 2**32
"""Leaves numbers for the events that return from the loans of an earlier queue of the key."""


def full(context: Context, name: str, place: str, limit: int) -> Rejection:
    """Returns the refusal of an event for which `place`, a key or a WfRun, has no capacity."""
    message = f"the queue of {name} for {place} is full: its limit is {limit}. "
    message += "Send the event again after a run has taken one"
    if limit < EVENTS_QUEUED_MAX or not version.LONGEST_QUEUES.is_active(context.txn):
        message += ", or declare a longer queue"
    return Rejection(Code.RESOURCE_EXHAUSTED, message)


def find(context: Context, id: CorrelatedEventId) -> EventQueue | None:
    """Returns the key's queue, or None if no event is queued."""
    return context.load(EVENT_QUEUES, event_queue_key(context.tenant, id))


def new(context: Context, length: int) -> EventQueue:
    first = _FIRST_NUMBER if version.RESERVED_EVENTS.is_active(context.txn) else 0
    return EventQueue(first=first, end=first + length)


def _found_or_new(context: Context, id: CorrelatedEventId) -> EventQueue:
    """A key without a queue can have one event, for example from before its definition got a queue."""
    queue, head_key = find(context, id), correlated_event_key(context.tenant, id)
    return new(context, int(context.load(CORRELATED_EVENTS, head_key) is not None)) if queue is None else queue


def _event(context: Context, id: CorrelatedEventId, queue: EventQueue, number: int) -> CorrelatedEvent:
    return context.load_existing(*_place(context, id, queue, number))


def _place(
    context: Context, id: CorrelatedEventId, queue: EventQueue, number: int
) -> tuple[Table[CorrelatedEvent], bytes]:
    if number == queue.first:
        return CORRELATED_EVENTS, correlated_event_key(context.tenant, id)
    return QUEUED_EVENTS, event_queue_key(context.tenant, id) + keys.long(number)


def append(context: Context, event: CorrelatedEvent, limit: int) -> int:
    """Queues the event, and returns the number of events ahead of it. Raises RESOURCE_EXHAUSTED."""
    queue = _found_or_new(context, event.id)
    ahead = queue.end - queue.first
    if ahead >= limit:
        raise full(context, event.id.external_event_def_id.name, "this key", limit)
    context.create(*_place(context, event.id, queue, queue.end), event)
    queue.end += 1
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, event.id), queue)
    advance(context, event.id, queue)
    return ahead


def advance(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    """Drops the earliest event if it has expired, and otherwise offers it to a waiter or starts its expiry timer."""
    may_offer = not deliveries.is_suspended(context)
    relative = _waiter_beside_holder(context, id, queue) if queue.is_held and may_offer else None
    if relative is not None:
        _lend_head(context, id, queue)
    # Only one offer or broadcast can be open at a time, or a later event could overtake an earlier one.
    elif queue.offered_guid or (queue.HasField("broadcast") and not _advance_broadcast(context, id, queue)):
        return
    name, head_key = id.external_event_def_id.name, correlated_event_key(context.tenant, id)
    head, config = _event(context, id, queue, queue.first), external_events.config_of(context, name)
    created_ms = milliseconds(head.created_at)
    # A suspended queue lets nothing expire, because its waiters could not have received the event.
    expiry_ms = created_ms + config.ttl_seconds * 1000 if may_offer and config.HasField("ttl_seconds") else 0
    waiters = correlation_waiters_prefix(context.tenant, name, id.key)
    claims = offer_records.claims_on(context, head)
    has_expired = expiry_ms != 0 and expiry_ms <= context.now_ms
    # The suspension has kept the event from its waiters and claimants, so they still get it.
    if has_expired and deliveries.was_withheld(context, expiry_ms):
        has_expired = not claims and context.txn.first(waiters, keys.after(waiters)) is None
    if (is_taken := any(each.taken for each in claims)) or has_expired:
        pop(context, id, queue, "" if is_taken else external_events.EXPIRED)
    elif may_offer and claims:
        loans.begin(context, head, claims[0].guid, holders=sum(each.guid == claims[0].guid for each in claims))
        _remove_head(context, id, queue)
    elif may_offer and (waiter := relative or context.txn.first(waiters, keys.after(waiters))) is not None:
        first = CorrelationWaiter.FromString(waiter[1])
        if head.HasField("late") and head.may_be_doubled:
            _offer_late(context, queue, head, waiters)
        elif broadcasts.applies(context, config) and not is_doubled_for(head, first):
            start_broadcast(context, head, queue)
        elif _arrival(head) < first.earliest_arrival or is_doubled_for(head, first):
            drops.record_early(context, head, NodeRunId.FromString(waiter[1]))
            pop(context, id, queue, external_events.TOO_EARLY)
        else:
            context.txn.delete(waiter[0])
            _offer(context, queue, head, NodeRunId.FromString(waiter[1]))
    elif may_offer and _must_give_way(context, queue, head):
        _set_aside(context, queue, head)
    elif expiry_ms != queue.expiry_ms:
        _stop_timer(context, id, queue)
        if expiry_ms:
            timers.start(context, expiry_ms, head_key, Timer(correlated_event_expiry=id, subject_created_ms=created_ms))
        queue.expiry_ms = expiry_ms
        context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue)


def _offer_late(context: Context, queue: EventQueue, head: CorrelatedEvent, waiters: bytes) -> None:
    """Offers a late event to one run that has started before it. Without such a waiter, it is set aside."""
    waiting = list(islice(context.txn.scan(waiters, keys.after(waiters)), FORWARDED_PER_TRANSACTION_MAX))
    for key, raw in waiting:
        if not is_doubled_for(head, CorrelationWaiter.FromString(raw)):
            context.txn.delete(key)
            _offer(context, queue, head, NodeRunId.FromString(raw))
            return
    if not head.late.is_reported:
        drops.record_early(context, head, NodeRunId.FromString(waiting[0][1]))
    _set_aside(context, queue, head)


def _must_give_way(context: Context, queue: EventQueue, head: CorrelatedEvent) -> bool:
    """Returns whether an event for which no run waits is late, and is overdue or blocks a newer one."""
    if late_events.mark(context, head):  # It was on its way to a wait that had already ended.
        context.save(CORRELATED_EVENTS, correlated_event_key(context.tenant, head.id), head)
    return late_events.is_overdue(context, head) or (head.HasField("late") and queue.end - queue.first > 1)


def _set_aside(context: Context, queue: EventQueue, head: CorrelatedEvent) -> None:
    _remove_head(context, head.id, queue)
    late_events.set_aside(context, head)


@timers.on("late_event")
def _on_late_event_due(context: Context, id: CorrelatedEventId, created_ms: int) -> None:
    del created_ms
    event = context.load(CORRELATED_EVENTS, correlated_event_key(context.tenant, id))
    if (queue := find(context, id)) is not None:
        advance(context, id, queue)
    elif event is not None and late_events.is_overdue(context, event):
        adopt(context, event)


def is_doubled_for(event: CorrelatedEvent, waiter: CorrelationWaiter) -> bool:
    """Returns whether the event was kept only for the runs before the waiter's (`key_guards.py`)."""
    return event.may_be_doubled and event.arrival < waiter.run_start


def _arrival(event: CorrelatedEvent) -> bytes:
    """An event of version 2 has only its time."""
    return event.arrival or keys.long(milliseconds(event.created_at))


def adopt(context: Context, event: CorrelatedEvent) -> None:
    """Makes the event of a key without a queue the head of one, so that `advance` decides about it."""
    context.save(CORRELATED_EVENTS, correlated_event_key(context.tenant, event.id), event)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, event.id), queue := new(context, 1))
    advance(context, event.id, queue)


@offer_records.SETTLE.on_receipt()
def _on_settle(context: Context, id: CorrelatedEventId) -> None:
    event = context.load(CORRELATED_EVENTS, correlated_event_key(context.tenant, id))
    if (queue := find(context, id)) is not None:
        advance(context, id, queue)
    elif event is not None and offer_records.claims_on(context, event):
        adopt(context, event)


def offered_event(context: Context, id: CorrelatedEventId, offer: str) -> CorrelatedEvent | None:
    """Returns the event that answers name by the guid `offer`, if the key still has it."""
    queue = find(context, id)
    if queue is not None and queue.offered_guid == offer:
        return _event(context, id, queue, queue.first)
    if queue is not None and queue.broadcast.id == offer:
        return broadcasts.hidden_event(context, id, queue)
    return loans.find(context, id, offer)


def _waiter_beside_holder(context: Context, id: CorrelatedEventId, queue: EventQueue) -> tuple[bytes, bytes] | None:
    """Returns a stored waiter for the second event that has the same root run as the holder of the first, or None.

    Other runs wait, which keeps the order for them. This one may be what the holder waits for, such as a handler.
    """
    if queue.end - queue.first < 2:
        return None
    root = _root(_event(context, id, queue, queue.first).external_events[-1].wf_run_id)
    waiters = correlation_waiters_prefix(context.tenant, id.external_event_def_id.name, id.key)
    for prefix in (waiters + keys.text(root), waiters + keys.text_prefix(f"{root}_")):
        found = context.txn.first(prefix, keys.after(prefix))
        if found is not None and _root(NodeRunId.FromString(found[1]).wf_run_id) == root:
            return found
    return None


def _root(id: WfRunId) -> str:
    return _root(id.parent_wf_run_id) if id.HasField("parent_wf_run_id") else id.id


def _lend_head(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    loans.begin(context, _event(context, id, queue, queue.first), queue.offered_guid, holders=1)
    _remove_head(context, id, queue)


def pop(context: Context, id: CorrelatedEventId, queue: EventQueue, loss: str = "") -> None:
    """Deletes the earliest event. `loss` is as in `guids.on_event_removed`.

    An event that is being broadcast is deleted too, so that it cannot come back after a client's deletion.
    """
    if queue.HasField("broadcast"):
        guids.on_event_removed(context, broadcasts.end(context, id, queue))
        if queue.first == queue.end:
            context.remove(EVENT_QUEUES, event_queue_key(context.tenant, id))
            return
    guids.on_event_removed(context, _event(context, id, queue, queue.first), loss)
    _remove_head(context, id, queue)


def _remove_head(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    """The next event takes the place of the earliest, and is offered in a later transaction."""
    queue_key, head_key = event_queue_key(context.tenant, id), correlated_event_key(context.tenant, id)
    _stop_timer(context, id, queue)
    queue.offered_guid, queue.is_held = "", False
    if queue.first + 1 == queue.end:
        context.remove(CORRELATED_EVENTS, head_key)
        context.remove(EVENT_QUEUES, queue_key)
    else:
        context.save(CORRELATED_EVENTS, head_key, _event(context, id, queue, queue.first + 1))
        context.remove(*_place(context, id, queue, queue.first + 1))
        context.save(EVENT_QUEUES, queue_key, queue)
        context.send(ADVANCE, id)
    queue.first += 1


def awaits_answer(queue: EventQueue) -> bool:
    """Returns whether the queue can offer nothing until a NodeRun has answered."""
    return bool(queue.offered_guid) or (queue.HasField("broadcast") and not queue.broadcast.next_waiter)


def start_broadcast(context: Context, head: CorrelatedEvent, queue: EventQueue) -> None:
    """Removes the earliest event, and offers it to all waiters."""
    _remove_head(context, head.id, queue)
    broadcasts.begin(context, head, queue)
    if queue.broadcast.next_waiter:
        context.send(ADVANCE, head.id)


def _advance_broadcast(context: Context, id: CorrelatedEventId, queue: EventQueue) -> bool:
    """Continues the broadcast, and ends it if it is decided. Returns whether the queue has an event to offer now."""
    if queue.broadcast.next_waiter:
        broadcasts.offer_batch(context, id, queue)
        if queue.broadcast.next_waiter:
            context.send(ADVANCE, id)
    if not broadcasts.is_decided(queue):
        return False
    offer, is_taken, holders = queue.broadcast.id, queue.broadcast.taken, queue.broadcast.holders
    event = broadcasts.end(context, id, queue)
    if is_taken:
        guids.on_event_removed(context, event)
    elif holders:
        loans.begin(context, event, offer, holders)
    else:
        _put_back(context, event, queue)
    has_events = queue.first < queue.end
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue if has_events else None)
    return has_events


def _put_back(context: Context, event: CorrelatedEvent, queue: EventQueue) -> None:
    """Inserts an event that has left the queue before all that have arrived after it."""
    id, moved = event.id, []
    for number in range(queue.first, queue.end):
        if (other := _event(context, id, queue, number)).arrival >= event.arrival:
            break
        moved.append(other)
    event.ClearField("external_events")
    # The head is stored in another table, so it moves even if it keeps its number.
    moved += [event] if moved or queue.first == queue.end else [event, _event(context, id, queue, queue.first)]
    queue.first -= 1
    for number, each in enumerate(moved, queue.first):
        context.save(*_place(context, id, queue, number), each)


def _on_loan_answer(context: Context, answer: EventOfferAnswer) -> None:
    if (event := loans.on_answer(context, answer)) is not None:
        offer_again(context, event)


def offer_again(context: Context, event: CorrelatedEvent) -> None:
    """Returns an event that was lent or set aside to its place in the queue."""
    advance(context, event.id, _take_back(context, event))


@RETURN.on_receipt()
def _on_return(context: Context, batched: BatchedEvent) -> None:
    guids.retain(context, batched.event.id, batched.event.guid)
    _take_back(context, batched.event)


def _take_back(context: Context, event: CorrelatedEvent) -> EventQueue:
    """The event was acknowledged, so it returns even to a full queue."""
    id = event.id
    if (queue := find(context, id)) is not None and queue.offered_guid:
        _lend_head(context, id, queue)  # The returning event can then go before it.
    queue = _found_or_new(context, id)
    with broadcasts.set_aside(context, id, queue):
        _put_back(context, event, queue)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue)
    return queue


@broadcasts.ANSWER.on_receipt()
def _on_broadcast_answer(context: Context, answer: EventOfferAnswer) -> None:
    if not offer_records.admit(context, answer):
        return
    guids.retain(context, answer.id, answer.sent_guid)
    queue = find(context, answer.id)
    if queue is None or queue.broadcast.id != answer.guid:
        _on_loan_answer(context, answer)
        return
    broadcasts.count(queue, answer)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, answer.id), queue)
    advance(context, answer.id, queue)


def _stop_timer(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    if queue.expiry_ms:
        timers.stop(context, queue.expiry_ms, correlated_event_key(context.tenant, id))
        queue.expiry_ms = 0


def _offer(context: Context, queue: EventQueue, head: CorrelatedEvent, to: NodeRunId) -> None:
    copy = external_events.addressed_copy(context, head, to)
    offer = EventOffer(id=head.id, event=copy, arrival=head.arrival, sent_guid=head.guid)
    queue.offered_guid = offer.event.id.guid
    head.external_events.append(offer.event.id)
    context.save(CORRELATED_EVENTS, correlated_event_key(context.tenant, head.id), head)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, head.id), queue)
    offer_records.on_offered(context, offer)
    context.send(offers.OFFER, offer)


@ADVANCE.on_receipt()
def _on_advance(context: Context, id: CorrelatedEventId) -> None:
    if (queue := find(context, id)) is not None:
        advance(context, id, queue)


@offers.ANSWER.on_receipt()
def _on_answer(context: Context, answer: EventOfferAnswer) -> None:
    if not offer_records.admit(context, answer):
        return
    guids.retain(context, answer.id, answer.sent_guid)
    queue = find(context, answer.id)
    if queue is None or queue.offered_guid != answer.guid:
        _on_loan_answer(context, answer)
        return
    if answer.taken:
        pop(context, answer.id, queue)
        return
    queue.is_held = answer.held
    if not answer.held:
        head, queue.offered_guid = _event(context, answer.id, queue, queue.first), ""
        head.ClearField("external_events")
        context.save(CORRELATED_EVENTS, correlated_event_key(context.tenant, answer.id), head)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, answer.id), queue)
    advance(context, answer.id, queue)
