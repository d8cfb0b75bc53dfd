"""The internal command with which partition 0 records the recovery of another partition."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.partitions import generations
from konik.statemachine.registry import internal
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.topology import routing


@internal("konik.PartitionRecovery", PartitionRecovery, since=version.PARTITION_RECOVERY)
def record_recovery(context: Context, recovery: PartitionRecovery) -> Empty:
    """Stores the decision, which is the recovery's commit point. Repeating it changes nothing.

    Raises INVALID_ARGUMENT, or FAILED_PRECONDITION if another recovery has taken that generation.
    """
    number = recovery.partition
    if routing.own_number(context.txn) != routing.DEFINITIONS or number not in context.routing.partitions[1:]:
        raise invalid(f"this partition cannot record a recovery of partition {number}")
    before = generations.latest_recovery(context.txn, number)
    if recovery != before:
        if recovery.generation <= before.generation:
            raise failed_precondition(f"partition {number} is being recovered from {before.node} already")
        context.txn.put(generations.recovery_key(number), recovery.SerializeToString(deterministic=True))
        # The survivor may lack definitions that the partition had confirmed. Only a new update makes the courier ask.
        context.redefine(routing.TABLE_KEY)
    return Empty()
