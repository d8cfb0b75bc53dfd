"""Applies the definition updates of partition 0 in another partition."""

from collections.abc import Iterable

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.courier_pb2 import CopyAllDefinitions, DefinitionChange, DefinitionUpdate
from konik.api.pb.routing_pb2 import RoutingTable
from konik.statemachine import version
from konik.statemachine.commands.definitions import task_defs, wf_specs
from konik.statemachine.context import Context
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import internal
from konik.statemachine.rejection import invalid
from konik.statemachine.storage.tables import DEFINITIONS, TASK_DEFS, WF_SPECS
from konik.statemachine.topology import routing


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
    if change.HasField("value"):
        if table is WF_SPECS:
            wf_specs.store(context, WF_SPECS.parse(change.value))
        else:
            context.save(table, change.key, table.parse(change.value))
    elif (deleted := context.load(table, change.key)) is not None:
        if table is WF_SPECS:
            wf_specs.retire(context, deleted)
        elif table is TASK_DEFS:
            task_defs.remove(context, deleted.id.name)
        else:
            context.remove(table, change.key)
