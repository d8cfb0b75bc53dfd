"""The events that a thread has taken for a batch, until the code gets the batch or they return to their queue.

They are copies, because `keep_steps` and a deletion remove the history first. Their keys sort the latest one first, so
each returns to the front of its queue, and the key offers nothing before the earliest is back.
"""

from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.internal_pb2 import BatchedEvent
from konik.statemachine.context import Context
from konik.statemachine.runs import dispatch
from konik.statemachine.runs.events import external_events, queues
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp

_NUMBER_MAX: Final = 2**31 - 1


def size(at: At) -> int:
    latest = at.run.context.txn.first(prefix := _prefix(at), keys.after(prefix))
    return 0 if latest is None else _NUMBER_MAX - keys.last_number(latest[0]) + 1


def add(at: At, taken: ExternalEvent, arrival: bytes) -> None:
    """Call it before the NodeRun answers its offer."""
    waiting, row = at.node_run.external_event, BatchedEvent(number=size(at))
    sender = external_events.sender_of(taken)
    event = row.event
    event.arrival, event.id.key = arrival, waiting.correlation_key
    event.id.external_event_def_id.CopyFrom(waiting.external_event_def_id)
    if taken.id.guid == waiting.offered_guid:
        event.guid = waiting.sent_guid
        event.MergeFrom(CorrelatedEvent(**sender))
        event.content.CopyFrom(taken.content)
        set_timestamp(event.created_at, external_events.time_of(arrival))
    else:
        row.for_run.CopyFrom(
            ExternalEvent(id=taken.id, content=taken.content, outlives_run=taken.outlives_run, **sender)
        )
    key = _prefix(at) + keys.number(_NUMBER_MAX - row.number)
    at.run.context.txn.put(key, row.SerializeToString(deterministic=True))


def close(at: At) -> None:
    """Makes it final that the events were taken."""
    for number in range(size(at)):
        at.run.context.txn.delete(_prefix(at) + keys.number(_NUMBER_MAX - number))


def give_back(at: At) -> None:
    context, prefix = at.run.context, _prefix(at)
    for key, raw in list(context.txn.scan(prefix, keys.after(prefix))):
        context.txn.delete(key)
        return_to_key(context, row := BatchedEvent.FromString(raw))
        if row.HasField("for_run"):
            event = row.for_run
            event.id.guid = context.new_id()  # The history keeps the event that was taken.
            external_events.store(context, event, arrival=row.event.arrival)
            dispatch.announce(context, event.id)


def return_to_key(context: Context, row: BatchedEvent) -> None:
    if not row.HasField("for_run"):
        context.send(queues.RETURN, row)
    if row.number == 0:
        context.send(queues.ADVANCE, row.event.id)


def _prefix(at: At) -> bytes:
    return at.run.prefix + keys.PART_BATCHED_EVENT + keys.number(at.thread.number)
