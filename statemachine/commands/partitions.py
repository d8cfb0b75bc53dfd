"""The internal commands that found, place and split partitions, and carry messages and definitions between them."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError
from google.protobuf.wrappers_pb2 import BoolValue

from konik.api.pb.courier_pb2 import (
    Acknowledgement,
    BatchReceipt,
    CopyAllDefinitions,
    DefinitionChange,
    DefinitionUpdate,
    MessageBatch,
)
from konik.api.pb.forks_pb2 import AdvanceSplit, BeginSplit, ReportCopy, SplitState
from konik.api.pb.routing_pb2 import (
    DrainNode,
    InitialisePartition,
    ListNodes,
    PlacePartition,
    RetireMember,
    RoutingTable,
    SetRebalancing,
    SetReplicas,
)
from konik.api.pb.splits_pb2 import Split
from konik.statemachine import version
from konik.statemachine.commands.definitions import limit_defs, queue_pauses, task_defs, wf_specs
from konik.statemachine.context import Context
from konik.statemachine.feed import subscriptions
from konik.statemachine.partitions import backups, definitions, inbox, outbox
from konik.statemachine.registry import internal
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid
from konik.statemachine.splits import phases, plans
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFINITIONS, LIMIT_DEFS, QUEUE_PAUSES, SUBSCRIPTIONS, TASK_DEFS, WF_SPECS
from konik.statemachine.topology import removals, routing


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
            apply(context, batch.updates)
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


@internal("konik.CopyAllDefinitions", CopyAllDefinitions, since=version.PARTITIONS)
def copy_all_definitions(context: Context, request: CopyAllDefinitions) -> Empty:
    """Starts a full copy in partition 0, because another partition cannot continue the log."""
    if request.after == definitions.latest(context.txn):
        definitions.record_all(context.txn)
    return Empty()


def apply(context: Context, updates: Iterable[DefinitionUpdate]) -> None:
    """Applies each update that follows this partition's latest, and skips the others."""
    for update in updates:
        if not definitions.follows(update, definitions.latest(context.txn)):
            continue
        for change in update.changes:
            _change(context, change)
        if update.all_keys:
            _complete(context, frozenset(update.all_keys))
        definitions.LOG.set_last(context.txn, update.sequence)
        definitions.trim(context.txn, update.sequence)  # A partition that split off from partition 0 has its log.


def _complete(context: Context, all_keys: frozenset[bytes]) -> None:
    """Finishes a full copy by deleting the definitions that partition 0 does not have."""
    context.flush()
    for found in [each for each in definitions.stored(context.txn) if each.key not in all_keys]:
        _change(context, DefinitionChange(tenant=found.tenant, key=found.key))
    context.txn.delete(definitions.INCOMPLETE_KEY)


def _change(context: Context, change: DefinitionChange) -> None:
    """Stores or deletes one definition, and updates what each partition keeps about it for itself."""
    if change.key == routing.TABLE_KEY:
        definitions.store_table(context, RoutingTable.FromString(change.value))
        return
    context.enter(change.tenant)
    table = DEFINITIONS.get(change.key[:1])
    if table is None:
        raise invalid(f"{change.key!r} is not the key of a definition")
    if table is SUBSCRIPTIONS:
        subscriptions.store(context, SUBSCRIPTIONS.parse(change.value).subscriptions[:])
    elif table is QUEUE_PAUSES:
        queue_pauses.store(context, QUEUE_PAUSES.parse(change.value))
    elif change.HasField("value"):
        if table is WF_SPECS:
            wf_specs.store(context, WF_SPECS.parse(change.value))
        elif table is LIMIT_DEFS:
            limit = LIMIT_DEFS.parse(change.value)
            limit_defs.store(context, limit.name, limit)
        else:
            context.save(table, change.key, table.parse(change.value))
    elif (deleted := context.load(table, change.key)) is not None:
        if table is WF_SPECS:
            wf_specs.retire(context, deleted)
        elif table is TASK_DEFS:
            task_defs.remove(context, deleted.id.name)
        elif table is LIMIT_DEFS:
            limit_defs.store(context, deleted.name, None)
        else:
            context.remove(table, change.key)


@internal("konik.PlacePartition", PlacePartition, since=version.PARTITIONS)
def place_partition(context: Context, request: PlacePartition) -> Empty:
    """Replaces a placement. The comparison with `before` stops a former leader from undoing a later change."""
    number, before, after = request.partition, request.before, request.after
    with _next_table(context) as table:
        if number == routing.DEFINITIONS or number >= len(table.placements) or not after.nodes:
            raise invalid(f"partition {number} cannot be placed on the nodes {', '.join(after.nodes) or '(none)'}")
        if table.placements[number] != before:
            raise failed_precondition(f"the placement of partition {number} has changed meanwhile")
        eligible = {node.name for node in table.nodes} - set(table.draining)
        if ineligible := routing.holders(after) - routing.holders(before) - eligible:
            raise failed_precondition(f"{min(ineligible)} cannot take a replica: it is unknown or is being removed")
        table.placements[number].CopyFrom(after)
    return Empty()


@internal("konik.ListNodes", ListNodes, since=version.PARTITIONS)
def list_nodes(context: Context, request: ListNodes) -> Empty:
    with _next_table(context) as table:
        if request.table_version != table.version:
            raise failed_precondition("the routing table has changed meanwhile")
        table.CopyFrom(routing.with_members(table, request.members))
    return Empty()


@internal("konik.DrainNode", DrainNode, since=version.PARTITIONS)
def drain_node(context: Context, request: DrainNode) -> Empty:
    with _next_table(context) as table:
        draining = set(table.draining) - {request.node}
        if request.draining:
            draining.add(request.node)
            if all(node.name in draining for node in table.nodes):
                raise failed_precondition(f"no node would be left to take the replicas of {request.node}")
        table.draining[:] = sorted(draining)
    return Empty()


@internal("konik.SetRebalancing", SetRebalancing, since=version.PARTITIONS)
def set_rebalancing(context: Context, request: SetRebalancing) -> Empty:
    with _next_table(context) as table:
        table.rebalancing = request.rebalancing
    return Empty()


@internal("konik.SetReplicas", SetReplicas, since=version.REPLICA_PLACEMENT)
def set_replicas(context: Context, request: SetReplicas) -> Empty:
    """Stores the wanted number of replicas. Raises INVALID_ARGUMENT, or FAILED_PRECONDITION during a split."""
    try:
        routing.replica_count(request.replicas)
    except ValueError as error:
        raise invalid(str(error)) from None
    # A founder's setting is only a first value, and must not undo an operator's choice.
    if request.initial and (routing.chosen_replicas(context.txn) or context.routing is not routing.SINGLE):
        return Empty()
    if context.routing is routing.SINGLE:
        _require_no_split(context)
        context.txn.put(routing.REPLICAS_KEY, keys.number(request.replicas))
    else:
        with _next_table(context) as table:
            table.replicas = request.replicas
    return Empty()


@internal("konik.RetireMember", RetireMember, since=version.REPLICA_PLACEMENT)
def retire_member(context: Context, member: RetireMember) -> Empty:
    removals.retire(context.txn, member)
    return Empty()


def _require_no_split(context: Context) -> None:
    if plans.in_progress(context.txn):
        raise failed_precondition("a partition is being split; wait until that has finished")


@contextmanager
def _next_table(context: Context) -> Iterator[RoutingTable]:
    """Yields a copy of the table, and stores it as the next version if it was changed.

    Raises FAILED_PRECONDITION if the table cannot be changed here or now.
    """
    current = context.routing
    if current is routing.SINGLE or routing.own_number(context.txn) != routing.DEFINITIONS:
        raise failed_precondition("only partition 0 of a cluster with several partitions places replicas")
    _require_no_split(context)
    table = RoutingTable()
    table.CopyFrom(current.table)
    yield table
    if table != current.table:
        table.version += 1
        definitions.store_table(context, table)


@internal("konik.BeginSplit", BeginSplit, since=version.PARTITIONS)
def begin_split(context: Context, request: BeginSplit) -> Split:
    return plans.begin(context, request.parent, request.voters)


@internal("konik.RecordSplit", Split, since=version.PARTITIONS)
def record_split(context: Context, progress: Split) -> Empty:
    plans.record(context, progress)
    return Empty()


@internal("konik.AdvanceSplit", AdvanceSplit, since=version.PARTITIONS)
def advance_split(context: Context, request: AdvanceSplit) -> SplitState:
    return phases.on_advance(context, request)


@internal("konik.ReportCopy", ReportCopy, since=version.PARTITIONS)
def report_copy(context: Context, report: ReportCopy) -> Empty:
    phases.on_report(context, report)
    return Empty()
