"""The log of definition updates, which partition 0 writes and every other partition follows.

Tenants, principals, quotas and the routing table count as definitions here. A transaction of partition 0 that changes
any of them adds one update, which stays in the log until every partition has applied it. A partition that is new, or
that cannot continue the log after a recovery, gets a full copy. `commands/partitions.py` applies the updates.
"""

from collections.abc import Iterator
from itertools import dropwhile
from typing import Final

from konik.api.pb.courier_pb2 import DefinitionChange, DefinitionUpdate
from konik.api.pb.routing_pb2 import RoutingTable
from konik.statemachine.context import Context
from konik.statemachine.partitions.spool import Spool
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFINITIONS, TENANTS
from konik.statemachine.storage.transaction import Readable, Transaction, View
from konik.statemachine.topology import routing

LOG: Final = Spool(keys.DEFINITION_UPDATE, DefinitionUpdate)

INCOMPLETE_KEY: Final = keys.META + b"incomplete"
"""Present in a new partition until its first full copy is complete."""


def latest(state: Readable) -> int:
    """Returns the sequence number of the last update that this partition has written or applied."""
    return LOG.summary(state).last


def is_ready(state: Readable, partition: int) -> bool:
    """Whether this is the state of that partition, with the cluster's definitions.

    Before that, a state has the initial principals, which allow everything. It must not serve any caller.
    """
    return routing.own_number(state) == partition and state.get(INCOMPLETE_KEY) is None


def store_table(context: Context, table: RoutingTable) -> None:
    """Stores the routing table, unless this partition has that version or a later one."""
    if table.version > context.routing.version:
        context.txn.put(routing.TABLE_KEY, table.SerializeToString(deterministic=True))
        context.redefine(routing.TABLE_KEY)


def record(context: Context) -> None:
    """Logs the definitions that the transaction has changed, if this is partition 0 and there are others."""
    if routing.own_number(context.txn) == routing.DEFINITIONS and len(context.routing.partitions) > 1:
        update = DefinitionUpdate(previous=latest(context.txn))
        for key in dict.fromkeys(context.redefined):
            update.changes.add(tenant=context.tenant, key=key, value=context.txn.get(key))
        LOG.append(context.txn, update)


def record_all(txn: Transaction) -> None:
    """Logs a full copy. Each definition is an update of its own, so that a batch can end after any of them."""
    previous, last = 0, DefinitionUpdate()
    for change in list(stored(txn)):
        update = DefinitionUpdate(previous=previous, changes=[change])
        LOG.append(txn, update)
        previous = update.sequence
        last.all_keys.append(change.key)
    last.previous = previous
    last.changes.add(key=routing.TABLE_KEY, value=txn.get(routing.TABLE_KEY))
    LOG.append(txn, last)


def stored(state: View) -> Iterator[DefinitionChange]:
    """Yields all definitions except the routing table, each after those that it refers to."""
    tenants = [TENANTS.parse(raw).id.id for _, raw in state.scan(keys.TENANT, keys.after(keys.TENANT))]
    for table in DEFINITIONS:
        scopes = [("", table)] if table in keys.OF_THE_CLUSTER else [(it, table + keys.text(it)) for it in tenants]
        for tenant, prefix in scopes:
            for key, value in state.scan(prefix, keys.after(prefix)):
                yield DefinitionChange(tenant=tenant, key=key, value=value)


def follows(update: DefinitionUpdate, position: int) -> bool:
    """Whether a partition whose latest update is `position` can apply this one next."""
    return update.sequence > position and update.previous in (position, 0)


def missing(state: View, position: int) -> Iterator[DefinitionUpdate]:
    """Yields the logged updates that a partition at `position` must apply. There are none if it needs a full copy."""
    return dropwhile(lambda update: not follows(update, position), LOG.after(state, position))


def is_copied(state: View, sequence: int) -> bool:
    """Whether every partition has applied the updates up to that one. Only partition 0 knows."""
    oldest = LOG.oldest(state)
    return oldest is None or oldest > sequence


def trim(txn: Transaction, sequence: int) -> None:
    """Deletes the updates up to that one."""
    while (oldest := LOG.oldest(txn)) is not None and oldest <= sequence:
        LOG.remove(txn, oldest)
