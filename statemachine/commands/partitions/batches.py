"""The commands that a courier sends: a batch to its receiver, and the acknowledgement to its own partition."""

from google.protobuf.message import DecodeError
from google.protobuf.wrappers_pb2 import BoolValue

from konik.api.pb.courier_pb2 import Acknowledgement, BatchReceipt, MessageBatch
from konik.statemachine import version
from konik.statemachine.commands.partitions import copies
from konik.statemachine.context import Context
from konik.statemachine.partitions import backups, definitions, inbox, outbox
from konik.statemachine.registry import internal
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.topology import routing


@internal("konik.ReceiveBatch", MessageBatch, since=version.PARTITIONS)
def receive_batch(context: Context, batch: MessageBatch) -> BatchReceipt:
    """Applies the batch's definition updates, and then takes its messages. Repeating it changes nothing.

    Raises UNAVAILABLE if this is not the receiver, or not yet.
    """
    if routing.own_number(context.txn) != batch.receiver:
        raise Rejection(Code.UNAVAILABLE, f"partition {batch.receiver} is not initialised yet")
    taken = False
    if backups.admits(context, batch.sender.backup):
        try:
            copies.apply(context, batch.updates)
            taken = inbox.take(context, batch)
        except DecodeError:
            raise invalid("the batch has a definition or a message that cannot be parsed") from None
    return BatchReceipt(taken=taken, receiver=inbox.progress(context.txn))


@internal("konik.Acknowledge", Acknowledgement, since=version.PARTITIONS)
def acknowledge(context: Context, request: Acknowledgement) -> BoolValue:
    """Deletes messages and definition updates that have arrived. Returns False if the courier must repeat it."""
    if not backups.admits(context, request.backup):
        return BoolValue(value=False)
    for sequence in request.messages:
        outbox.SPOOL.remove(context.txn, sequence)
    definitions.trim(context.txn, request.definitions)
    return BoolValue(value=True)
