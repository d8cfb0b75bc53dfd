"""Broadcasts: how a key with no declared queue gives up an event that its first correlation deletes.

Such an event goes to all current waiters, and is deleted. But a wait may have ended while its withdrawal is still in
another partition's outbox, or deferred in this one. The withdrawal may even have overtaken a deferred registration. The
key therefore offers the event to its waiters, and keeps it until one has taken it, or all have declined or are paused
(`loans.py`).

Meanwhile the event is hidden in the key's `EventQueue`, just before the earliest one. A client may already have seen a
run take it, so the key must look empty and accept the next event. `queues` holds that one back until the end.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice
from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent, CorrelatedEventConfig
from konik.api.pb.ids_pb2 import CorrelatedEventId, NodeRunId
from konik.api.pb.internal_pb2 import CorrelationWaiter, EventOffer, EventOfferAnswer, EventQueue
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs.events import external_events, offer_records
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EVENT_QUEUES, QUEUED_EVENTS, correlation_waiters_prefix, event_queue_key

# The names of these messages are stored, so they cannot follow a new term.
OFFER: Final = messages.MessageKind("OfferHandover", EventOffer)
ANSWER: Final = messages.MessageKind("AnswerHandover", EventOfferAnswer)

_POSITION_BYTES: Final = len(keys.number(0))


def applies(context: Context, config: CorrelatedEventConfig) -> bool:
    """Returns whether events with these settings are broadcast. Version 1 forwards them unchecked."""
    is_consumed = config.delete_after_first_correlation and not config.queue_limit
    return is_consumed and version.EVENT_OFFERS.is_active(context.txn)


def begin(context: Context, event: CorrelatedEvent, queue: EventQueue) -> None:
    """Hides an event that has just left the queue, and offers it to the first batch of waiters."""
    queue.broadcast.id = context.new_id()
    queue.broadcast.next_waiter = _waiters(context, event.id)
    context.save(QUEUED_EVENTS, _event_key(context, event.id, queue), event)
    offer_batch(context, event.id, queue)


def new_waiter(context: Context, id: CorrelatedEventId, node_run: NodeRunId) -> CorrelationWaiter:
    """Returns what to store for a wait that begins now. An event that is being offered has left the key before it."""
    waiter = CorrelationWaiter.FromString(node_run.SerializeToString())
    if version.LATE_WAITERS.is_active(context.txn):
        queue = context.load(EVENT_QUEUES, event_queue_key(context.tenant, id))
        if queue is not None and queue.broadcast.next_waiter:
            waiter.missed_broadcast = queue.broadcast.id
    return waiter


def offer_batch(context: Context, id: CorrelatedEventId, queue: EventQueue) -> None:
    """Offers the event to as many waiters as one transaction may, and saves the queue."""
    broadcast, event = queue.broadcast, hidden_event(context, id, queue)
    remaining = context.txn.scan(broadcast.next_waiter, keys.after(_waiters(context, id)))
    waiting = list(islice(remaining, limits.FORWARDED_PER_TRANSACTION_MAX))
    in_time = [each for each in waiting if CorrelationWaiter.FromString(each[1]).missed_broadcast != broadcast.id]
    for copy in external_events.copies_for(context, event, in_time):
        offer = EventOffer(id=id, event=copy, broadcast_id=broadcast.id, arrival=event.arrival, sent_guid=event.guid)
        offer_records.on_offered(context, offer)
        context.send(OFFER, offer)
    broadcast.unanswered += len(in_time)
    # The next batch skips the last thread, which may take this event and wait again before that batch.
    is_full = len(waiting) == limits.FORWARDED_PER_TRANSACTION_MAX
    broadcast.next_waiter = keys.after(waiting[-1][0][:-_POSITION_BYTES]) if is_full else b""
    context.save(QUEUED_EVENTS, _event_key(context, id, queue), event)
    context.save(EVENT_QUEUES, event_queue_key(context.tenant, id), queue)


def count(queue: EventQueue, answer: EventOfferAnswer) -> None:
    """The second answer of a paused thread can overtake its first, so the result does not depend on the order."""
    broadcast = queue.broadcast
    if broadcast.unanswered:  # A recovered key also gets the answers to a batch that it has lost.
        broadcast.unanswered -= not answer.was_held
    broadcast.holders += answer.held - answer.was_held
    broadcast.taken |= answer.taken


def is_decided(queue: EventQueue) -> bool:
    """Returns whether all offers are sent, and one was taken or all have an answer."""
    broadcast = queue.broadcast
    return not broadcast.next_waiter and (broadcast.taken or not broadcast.unanswered)


def end(context: Context, id: CorrelatedEventId, queue: EventQueue) -> CorrelatedEvent:
    """Removes the hidden event and returns it. The caller must save or remove the queue."""
    event = hidden_event(context, id, queue)
    context.remove(QUEUED_EVENTS, _event_key(context, id, queue))
    queue.ClearField("broadcast")
    return event


@contextmanager
def set_aside(context: Context, id: CorrelatedEventId, queue: EventQueue) -> Iterator[None]:
    """Frees the place before the earliest event, so that the block can put another event there."""
    event = hidden_event(context, id, queue) if queue.HasField("broadcast") else None
    if event is not None:
        context.remove(QUEUED_EVENTS, _event_key(context, id, queue))
    yield
    if event is not None:
        context.save(QUEUED_EVENTS, _event_key(context, id, queue), event)


def _waiters(context: Context, id: CorrelatedEventId) -> bytes:
    return correlation_waiters_prefix(context.tenant, id.external_event_def_id.name, id.key)


def _event_key(context: Context, id: CorrelatedEventId, queue: EventQueue) -> bytes:
    return event_queue_key(context.tenant, id) + keys.long(queue.first - 1)


def hidden_event(context: Context, id: CorrelatedEventId, queue: EventQueue) -> CorrelatedEvent:
    return context.load_existing(QUEUED_EVENTS, _event_key(context, id, queue))
