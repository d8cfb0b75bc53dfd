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
  either pops the head, or makes the queue idle so that the next waiter gets the same event.
* Broadcasting: the event `first - 1` has left the queue, and is offered to all waiters (`broadcasts.py`). Only a key
  without a declared queue does that. The queue may be empty meanwhile, or hold back one newer event. If every waiter
  declines, the event becomes the head again.

`advance` is the only way out of the idle state, and does nothing while an answer is due, so it is safe to call at any
time. An answer names the offer that it is for. It is ignored if a client has deleted the event meanwhile.
"""

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, NodeRunId
from konik.api.pb.internal_pb2 import EventOffer, EventOfferAnswer, EventQueue, Timer
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs.events import broadcasts, external_events, offers
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EVENT_QUEUES,
    QUEUED_EVENTS,
    correlated_event_key,
    correlation_waiters_prefix,
    event_queue_key,
)
from konik.statemachine.timing import timers


def full(name: str, place: str, limit: int) -> Rejection:
    """Returns the refusal of an event for which `place`, a key or a WfRun, has no capacity."""
    return Rejection(
        Code.RESOURCE_EXHAUSTED,
        f"the queue of {name} for {place} is full: its limit is {limit}. "
        "Send the event again after a run has taken one, or declare a longer queue",
    )


def find(context: Context, id: CorrelatedEventId) -> EventQueue | None:
    """Returns the key's queue, or None if no event is queued."""
    return context.load(EVENT_QUEUES, event_queue_key(context.tenant, id))


def append(context: Context, event: CorrelatedEvent, limit: int) -> int:
    """Queues the event, and returns the number of events ahead of it. Raises RESOURCE_EXHAUSTED."""
    queue_key, head_key = event_queue_key(context.tenant, event.id), correlated_event_key(context.tenant, event.id)
    queue = find(context, event.id)
    if queue is None:
        # The key has an event already if that was put before its definition got a queue.
        queue = EventQueue(end=int(context.load(CORRELATED_EVENTS, head_key) is not None))
    ahead = queue.end - queue.first
    if ahead >= limit:
        raise full(event.id.external_event_def_id.name, "this key", limit)
    if ahead:
        context.create(QUEUED_EVENTS, queue_key + keys.long(queue.end), event)
    else:
        context.create(CORRELATED_EVENTS, head_key, event)
    queue.end += 1
    context.save(EVENT_QUEUES, queue_key, queue)
    advance(context, event.id, queue)
    return ahead


def advance(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    """Drops the earliest event if it has expired, and otherwise offers it to a waiter or starts its expiry timer."""
    if queue.offered_guid or (queue.HasField("broadcast") and not _advance_broadcast(context, id, queue)):
        return
    name, head_key = id.external_event_def_id.name, correlated_event_key(context.tenant, id)
    head, config = context.load(CORRELATED_EVENTS, head_key), external_events.config_of(context, name)
    if head is None:
        raise AssertionError(f"a queue of {name} lacks its earliest event")
    created_ms = milliseconds(head.created_at)
    expiry_ms = created_ms + config.ttl_seconds * 1000 if config.HasField("ttl_seconds") else 0
    waiters = correlation_waiters_prefix(context.tenant, name, id.key)
    if expiry_ms and expiry_ms <= context.now_ms:
        pop(context, id, queue)
    elif (waiter := context.txn.first(waiters, keys.after(waiters))) is not None:
        if broadcasts.applies(context, config):
            start_broadcast(context, head, queue)
        else:
            context.txn.delete(waiter[0])
            _offer(context, queue, head, NodeRunId.FromString(waiter[1]))
    elif expiry_ms != queue.expiry_ms:
        _stop_timer(context, id, queue)
        if expiry_ms:
            timers.start(context, expiry_ms, head_key, Timer(correlated_event_expiry=id, subject_created_ms=created_ms))
        queue.expiry_ms = expiry_ms
        context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue)


def pop(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    """Removes the earliest event. The next one takes its place, and is offered in a later transaction.

    An event that is being broadcast is removed too, so that it cannot come back after a client's deletion.
    """
    queue_key, head_key = event_queue_key(context.tenant, id), correlated_event_key(context.tenant, id)
    if queue.HasField("broadcast"):
        broadcasts.end(context, id, queue)
        if queue.first == queue.end:
            context.remove(EVENT_QUEUES, queue_key)
            return
    _stop_timer(context, id, queue)
    queue.first, queue.offered_guid = queue.first + 1, ""
    if queue.first == queue.end:
        context.remove(CORRELATED_EVENTS, head_key)
        context.remove(EVENT_QUEUES, queue_key)
        return
    following = context.load(QUEUED_EVENTS, queue_key + keys.long(queue.first))
    if following is None:
        raise AssertionError(f"a queue of {id.external_event_def_id.name} lacks its event {queue.first}")
    context.remove(QUEUED_EVENTS, queue_key + keys.long(queue.first))
    context.save(CORRELATED_EVENTS, head_key, following)
    context.save(EVENT_QUEUES, queue_key, queue)
    context.send(_on_advance, id)


def awaits_answer(queue: EventQueue) -> bool:
    """Returns whether the queue can offer nothing until a NodeRun has answered."""
    return bool(queue.offered_guid) or (queue.HasField("broadcast") and not queue.broadcast.next_waiter)


def start_broadcast(context: Context, head: CorrelatedEvent, queue: EventQueue) -> None:
    """Removes the earliest event, and offers it to all waiters."""
    pop(context, head.id, queue)
    broadcasts.begin(context, head, queue)
    if queue.broadcast.next_waiter:
        context.send(_on_advance, head.id)


def _advance_broadcast(context: Context, id: CorrelatedEventId, queue: EventQueue) -> bool:
    """Continues the broadcast, and ends it if it is decided. Returns whether the queue has an event to offer now."""
    if queue.broadcast.next_waiter:
        broadcasts.offer_batch(context, id, queue)
        if queue.broadcast.next_waiter:
            context.send(_on_advance, id)
    if not broadcasts.is_decided(queue):
        return False
    is_taken = queue.broadcast.taken
    event = broadcasts.end(context, id, queue)
    if not is_taken:
        _put_back(context, event, queue)
    has_events = queue.first < queue.end
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue if has_events else None)
    return has_events


def _put_back(context: Context, event: CorrelatedEvent, queue: EventQueue) -> None:
    """Makes the event the earliest again. An event that was put meanwhile follows it."""
    head_key = correlated_event_key(context.tenant, event.id)
    if (newer := context.load(CORRELATED_EVENTS, head_key)) is not None:
        context.save(QUEUED_EVENTS, event_queue_key(context.tenant, event.id) + keys.long(queue.first), newer)
    event.ClearField("external_events")
    context.save(CORRELATED_EVENTS, head_key, event)
    queue.first -= 1


@broadcasts.ANSWER.on_receipt()
def _on_broadcast_answer(context: Context, answer: EventOfferAnswer) -> None:
    queue = find(context, answer.id)
    if queue is None or queue.broadcast.id != answer.guid:
        return  # Another NodeRun has taken the event, or a client has deleted it.
    queue.broadcast.unanswered -= 1
    queue.broadcast.taken |= answer.taken
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, answer.id), queue)
    advance(context, answer.id, queue)


def _stop_timer(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    if queue.expiry_ms:
        timers.stop(context, queue.expiry_ms, correlated_event_key(context.tenant, id))
        queue.expiry_ms = 0


def _offer(context: Context, queue: EventQueue, head: CorrelatedEvent, to: NodeRunId) -> None:
    offer = EventOffer(id=head.id, event=external_events.addressed_copy(context, head, to))
    queue.offered_guid = offer.event.id.guid
    head.external_events.append(offer.event.id)
    context.save(CORRELATED_EVENTS, correlated_event_key(context.tenant, head.id), head)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, head.id), queue)
    context.send(offers.OFFER, offer)


@messages.on("AdvanceEventQueue", CorrelatedEventId)
def _on_advance(context: Context, id: CorrelatedEventId) -> None:
    if (queue := find(context, id)) is not None:
        advance(context, id, queue)


@offers.ANSWER.on_receipt()
def _on_answer(context: Context, answer: EventOfferAnswer) -> None:
    queue, head_key = find(context, answer.id), correlated_event_key(context.tenant, answer.id)
    head = context.load(CORRELATED_EVENTS, head_key)
    if queue is None or head is None or queue.offered_guid != answer.guid:
        return  # A client has deleted the event.
    if answer.taken:
        pop(context, answer.id, queue)
        return
    queue.offered_guid = ""
    head.ClearField("external_events")
    context.save(CORRELATED_EVENTS, head_key, head)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, answer.id), queue)
    advance(context, answer.id, queue)
