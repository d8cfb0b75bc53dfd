"""Moves a stopped replica into a new generation of its partition. `decisions.py` says why that is safe.

Only the state is written, in one synced transaction. Its checkpoint then lies beyond the end of the log, so the replica
replaces its log when it starts, as it does after a snapshot. A crash therefore leaves either generation intact.
"""

from contextlib import closing
from dataclasses import replace
from functools import partial

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.api.pb.routing_pb2 import RoutingTable
from konik.cluster.audit.archive import Archive
from konik.cluster.audit.trail import archived
from konik.cluster.config import Config
from konik.cluster.data_directory import AUDIT_DIRECTORY, STATE_DIRECTORY
from konik.cluster.raft.membership import Membership
from konik.cluster.recovery.recover import replay, survivor, write_state
from konik.cluster.store.checkpoint_record import MEMBERS
from konik.cluster.store.store import Store
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import definitions, generations
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Transaction
from konik.statemachine.topology import routing


def enter(config: Config, recovery: PartitionRecovery, members: Membership, table: RoutingTable | None = None) -> None:
    """Gives the replica the generation and its `members`. `config` has the partition's settings.

    It applies its whole log first. A replica of partition 0 that is not the survivor ends just before the survivor's
    first entry, so that a snapshot replaces its state. `table` is the newest routing table, and is only for
    partition 0. Raises what `recover.survivor` raises, and lmdb.Error or OSError if the disk fails.
    """
    state = config.data_dir / STATE_DIRECTORY
    with survivor(config) as found:
        if recovery.node == config.node:
            index = max(recovery.index, found.remains.index + 1)
            final = replay(state, found.tail, partial(_begin, recovery, index, table))
            with closing(Archive(config.data_dir / AUDIT_DIRECTORY, config.audit_bytes)) as archive:
                archive.write(filter(None, map(archived, final.accepted)))
        else:
            index, final = recovery.index - 1, replay(state, found.tail, partial(_mark, recovery))
        listed = {MEMBERS: members.pack()}
        checkpoint = replace(found.checkpoint, index=index, term=recovery.term, hash=final.hash, meta=listed)
        write_state(state, checkpoint, final.changes)


def _mark(recovery: PartitionRecovery, store: Store, machine: Machine) -> None:
    store.put(generations.KEY, keys.number(recovery.generation))


def _begin(recovery: PartitionRecovery, index: int, table: RoutingTable | None, store: Store, machine: Machine) -> None:
    _mark(recovery, store, machine)
    if table is not None:
        _supersede_tables(store, table)
    machine.begin_term(index, recovery.term)
    if table is not None:
        txn = Transaction(store)
        definitions.record_all(txn)
        txn.commit()


def _supersede_tables(store: Store, seen: RoutingTable) -> None:
    """Stores the newest known table, with a version above any that the lost entries may have given a partition."""
    table = RoutingTable()
    table.CopyFrom(max(routing.current(store).table, seen, key=lambda each: each.version))
    table.version += LINEAGE_TERMS
    store.put(routing.TABLE_KEY, table.SerializeToString(deterministic=True))
