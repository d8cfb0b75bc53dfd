"""The guids that clients give to correlated events, by which a key recognises a repeated event.

The key counts the references to a guid: one for the event while the key has it, and one for each NodeRun that has
consumed it. Messages can overtake each other, so a count can be negative for a moment.
A digest of the event's content may follow the count.
"""

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.internal_pb2 import DeliveryOutcome, SentGuid
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs.events import external_events, late_events, memory, webhook_deliveries
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import event_queue_key

_COUNT_BYTES = 8


def digest_of(context: Context, id: CorrelatedEventId, guid: str) -> bytes | None:
    """Returns the digest that `retain` was given, or None if the key does not know the guid."""
    stored = context.txn.get(_key(context, id, guid)) if guid else None
    return None if stored is None else stored[_COUNT_BYTES:]


def retain(context: Context, id: CorrelatedEventId, guid: str, digest: bytes = b"") -> None:
    _count(context, id, guid, 1, digest)


def on_event_removed(context: Context, event: CorrelatedEvent, loss: str = "") -> None:
    """Call it when an event leaves its key for good. `loss` says why, unless a run took it."""
    _count(context, event.id, event.guid, -1)
    external_events.stop_expiry(context, event)
    if event.HasField("late"):
        late_events.on_removed(context, event)
    if event.HasField("delivery"):
        context.send(webhook_deliveries.OUTCOME, DeliveryOutcome(delivery=event.delivery, loss=loss))


def on_node_run_deleted(context: Context, node_run: NodeRun) -> None:
    """Call it after the NodeRun has answered its offer."""
    if node_run.external_event.sent_guid:
        release(context, _reference(node_run))


def on_node_run_dropped(context: Context, run: bytes, node_run: NodeRun) -> None:
    """A run that drops its history takes over the references of the latest NodeRuns. `run` is its key prefix."""
    if not version.REMEMBERED_EVENTS.is_active(context.txn):
        on_node_run_deleted(context, node_run)
        return
    if node_run.external_event.sent_guid:
        _remember(context, run, _reference(node_run))


def on_event_dropped(context: Context, run: bytes | None, sent: SentGuid) -> None:
    """A run that drops an event from before its start takes over the event's reference, unless the run is gone."""
    if run is None:
        context.send(_on_release, sent)
    else:
        _remember(context, run, sent.SerializeToString(deterministic=True))


def _remember(context: Context, run: bytes, reference: bytes) -> None:
    if (oldest := memory.append(context, run + keys.PART_SENT_GUID, reference)) is not None:
        release(context, oldest)


def _reference(node_run: NodeRun) -> bytes:
    waiting = node_run.external_event
    id = CorrelatedEventId(key=waiting.correlation_key, external_event_def_id=waiting.external_event_def_id)
    return SentGuid(id=id, guid=waiting.sent_guid).SerializeToString(deterministic=True)


def release(context: Context, reference: bytes) -> None:
    context.send(_on_release, SentGuid.FromString(reference))


@messages.on("ReleaseEventGuid", SentGuid)
def _on_release(context: Context, released: SentGuid) -> None:
    _count(context, released.id, released.guid, -1)


def _count(context: Context, id: CorrelatedEventId, guid: str, change: int, digest: bytes = b"") -> None:
    if not guid:
        return
    key = _key(context, id, guid)
    stored = context.txn.get(key) or b""
    if count := int.from_bytes(stored[:_COUNT_BYTES], "big", signed=True) + change:
        context.txn.put(key, count.to_bytes(_COUNT_BYTES, "big", signed=True) + (digest or stored[_COUNT_BYTES:]))
    else:
        context.txn.delete(key)


def _key(context: Context, id: CorrelatedEventId, guid: str) -> bytes:
    return event_queue_key(context.tenant, id) + b"\xfe" + keys.rare_text(guid)
