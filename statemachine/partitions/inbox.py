"""Takes the messages of other partitions: each once, and those of one origin in order.

A partition stores one watermark for each origin. Invariant: it has taken every message of that origin whose home it
owns and whose sequence number is at most the watermark. Slots only move by a split, and the new partition inherits the
watermarks, so the invariant holds in both halves.
"""

from konik.api.pb.courier_pb2 import MessageBatch, OutgoingMessage, PartitionProgress
from konik.statemachine import messages, version
from konik.statemachine.context import Context, Sent
from konik.statemachine.partitions import backups, definitions, outbox
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import routing


def progress(state: Readable) -> PartitionProgress:
    """Returns what this partition has seen. Its batches and receipts carry that."""
    return PartitionProgress(
        table_version=routing.current(state).version,
        definitions=definitions.latest(state),
        backup=backups.number(state),
        version=version.active(state),
    )


def take(context: Context, batch: MessageBatch) -> bool:
    """Sends the batch's new messages to their homes. Returns False, and takes none, if the sender must try again."""
    if not (definitions.is_ready(context.txn, batch.receiver) and _has_seen(context, batch.sender)):
        return False
    # Skipping a foreign message would acknowledge it, although its owner may not have it.
    if any(outbox.receiver(context.routing, message) != batch.receiver for message in batch.messages):
        return False
    # A message must not overtake an earlier one that still waits for delivery.
    must_wait = context.first(keys.DEFERRED, keys.after(keys.DEFERRED)) is not None
    for message in batch.messages:
        if message.kind not in messages.KINDS:
            raise invalid(f"there are no messages of the kind {message.kind!r}")
        if _raise_watermark(context, message):
            sent = Sent(message.tenant, message.kind, messages.KINDS[message.kind].request.FromString(message.request))
            if must_wait:
                messages.defer(context.txn, context.index, context.next_number(), sent)
            else:
                context.sent.append(sent)
    return True


def _has_seen(context: Context, sender: PartitionProgress) -> bool:
    """Whether this partition knows everything that the sender's messages may depend on."""
    own = progress(context.txn)
    return (
        own.definitions >= sender.definitions
        and own.table_version >= sender.table_version
        and own.version >= sender.version
    )


def _raise_watermark(context: Context, message: OutgoingMessage) -> bool:
    """Records the message as taken. Returns False if it is a duplicate."""
    key = keys.WATERMARK + keys.number(message.origin)
    if message.sequence <= int.from_bytes(context.txn.get(key) or b"", "big"):
        return False
    context.txn.put(key, keys.long(message.sequence))
    return True
