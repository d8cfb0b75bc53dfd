"""Lists a webhook's failed deliveries at the keys of their events, where an erasure finds them.

A delivery's home follows from its id, so it tells the key when it fails, and again when it leaves its incident.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.internal_pb2 import FailedDelivery, RemainingKeys
from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TENANTS, event_queue_key
from konik.statemachine.timing import batches

FIND_KEY: Final = messages.MessageKind("FindKeyOfFailedDelivery", WfRunId)
"""Reads the key from the body, and calls `enter`."""

# In the delivery's home.


def on_state_set(context: Context, delivery: WebhookDelivery) -> None:
    if not version.ERASED_KEYS.is_active(context.txn):
        return
    if (listed := context.txn.get(part := _part(context, delivery))) is not None:
        context.txn.delete(part)
        release(context, listed)
    if delivery.state == WebhookDelivery.FAILED:
        context.send(FIND_KEY, delivery.id)


def enter(context: Context, delivery: WebhookDelivery, id: CorrelatedEventId) -> None:
    if context.txn.get(part := _part(context, delivery)) is None:
        failed = FailedDelivery(id=id, delivery=delivery.id, received_ms=milliseconds(delivery.received_at))
        context.txn.put(part, failed.SerializeToString(deterministic=True))
        context.send(_on_entered, failed)


def release(context: Context, listed: bytes) -> None:
    """Tells the key in a delivery's PART_FAILED_DELIVERY to forget the delivery."""
    context.send(_on_released, FailedDelivery.FromString(listed))


def _part(context: Context, delivery: WebhookDelivery) -> bytes:
    return keys.wf_run(context.tenant, delivery.id) + keys.PART_FAILED_DELIVERY


# In the key's home. Each row has the text of a delivery's id.


def rows(reader: Reader, id: CorrelatedEventId) -> bytes:
    """Returns the prefix of the key's rows, which are in the order of the deliveries' arrival."""
    return event_queue_key(reader.tenant, id) + b"\xfb"


def listed(context: Context, id: CorrelatedEventId) -> Iterator[FailedDelivery]:
    prefix = rows(context, id)
    for key, raw in context.scan(prefix, keys.after(prefix)):
        received_ms = int.from_bytes(key.removeprefix(prefix).removesuffix(raw), "big")
        yield FailedDelivery(id=id, delivery=WfRunId(id=raw.decode()), received_ms=received_ms)


def forget(context: Context, failed: FailedDelivery) -> None:
    context.txn.delete(_row(context, failed))


@messages.on("ListFailedDelivery", FailedDelivery)
def _on_entered(context: Context, failed: FailedDelivery) -> None:
    context.txn.put(_row(context, failed), failed.delivery.id.encode())


@messages.on("UnlistFailedDelivery", FailedDelivery)
def _on_released(context: Context, failed: FailedDelivery) -> None:
    forget(context, failed)


def _row(context: Context, failed: FailedDelivery) -> bytes:
    return rows(context, failed.id) + keys.long(failed.received_ms) + failed.delivery.id.encode()


# Legacy: the behaviour and the data of earlier versions.


def list_earlier(context: Context) -> None:
    """Lists the deliveries that have failed before `version.ERASED_KEYS`. It runs once, in batches."""
    for _, tenant in list(context.txn.scan(keys.TENANT, keys.after(keys.TENANT))):
        context.enter(TENANTS.parse(tenant).id.id)
        prefix = indexes.webhook_deliveries(context.tenant, "").removesuffix(keys.text(""))  # Of all webhooks.
        if context.txn.first(prefix, keys.after(prefix)) is not None:
            context.send(_on_earlier_batch, RemainingKeys(start=prefix, stop=keys.after(prefix)))


@batches.on("ListEarlierDeliveries", RemainingKeys)
def _on_earlier_batch(context: Context, left: RemainingKeys) -> None:
    found, cursor = batches.take(context.txn.scan(left.start, left.stop), limits.INDEXED_LOOKUPS_PER_BATCH)
    for _, id in found:
        context.send(FIND_KEY, WfRunId.FromString(id))
    if cursor is not None:
        batches.send(context, _on_earlier_batch, RemainingKeys(start=cursor, stop=left.stop))
