"""InitialisePartition, the first command of each partition of a new cluster."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.routing_pb2 import InitialisePartition
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import internal
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing


@internal("konik.InitialisePartition", InitialisePartition, since=version.PARTITIONS)
def initialise_partition(context: Context, request: InitialisePartition) -> Empty:
    """Stores the partition's number and the table. Repeating it changes nothing.

    Partition 0 starts a full copy of its definitions, and any other partition waits for that copy. Raises
    INVALID_ARGUMENT, or FAILED_PRECONDITION if the state is another partition's or holds objects that might move.
    """
    count = len(request.table.placements)
    if not request.table.version or request.partition >= count:
        raise invalid(f"version {request.table.version} of the routing table has no partition {request.partition}")
    if context.routing is not routing.SINGLE:
        if (own := routing.own_number(context.txn)) != request.partition:
            raise failed_precondition(f"this is partition {own}, not partition {request.partition}. Check its address")
        return Empty()
    if count > 1 and any(context.first(table, keys.after(table)) for table, parts in keys.HOMES.items() if parts):
        raise failed_precondition("the cluster already holds runs, events or schedules. Split its partition instead")
    definitions.store_table(context, request.table)
    if request.partition != routing.DEFINITIONS:
        context.txn.put(routing.NUMBER_KEY, keys.number(request.partition))
        context.txn.put(definitions.INCOMPLETE_KEY, b"")
    elif count > 1:
        definitions.record_all(context.txn)
    return Empty()
