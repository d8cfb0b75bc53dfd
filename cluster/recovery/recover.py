"""Creates a new cluster from one surviving node, after a majority of the old cluster has lost its disks.

The survivor may lack entries that the others committed without it, and those are lost for good. An operator must
therefore decide to accept its log as it is. The node is verified and becomes the only member of a cluster with a new
id, so that nodes of the old cluster cannot connect to it.

The state and the log are two files. The state is assigned to the new cluster first and then the log, each in one synced
transaction. After a crash in between, no node starts on them, because they belong to different clusters. Repeating the
recovery with the same cluster id completes it.
"""

import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import lmdb

from konik.api.pb.routing_pb2 import RoutingTable
from konik.api.pb.splits_pb2 import Split
from konik.cluster import entries
from konik.cluster.audit.archive import Archive
from konik.cluster.audit.trail import archived
from konik.cluster.config import Config, ConfigurationError
from konik.cluster.data_directory import AUDIT_DIRECTORY, LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.entries import UnreadableEntry
from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.journal.records import CorruptLog
from konik.cluster.raft.invariant import BrokenInvariant
from konik.cluster.raft.log import recover
from konik.cluster.raft.membership import Member, Membership, is_membership, unpack
from konik.cluster.raft.messages import Entry
from konik.cluster.recovery.replay import whole_sum
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.errors import StoreError, UnsupportedLibrary
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.cluster.store.store import Store
from konik.statemachine import meta, version
from konik.statemachine.entry import Accepted
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import definitions
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.splits import plans, records
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing
from konik.statemachine.version.release import THIS

_LEADING_TO_A_TABLE = ("konik.InitialisePartition", "konik.BeginSplit")


class Replayed(NamedTuple):
    """The state after a replica's last entry."""

    changes: Mapping[bytes, bytes | None]
    """The differences from the checkpoint on disk."""
    hash: int
    """The state checksum."""
    accepted: list[Accepted]
    """The commands that belong in the audit trail."""
    partition: int
    routing: Routing
    definitions: int
    """The sequence number of the latest definition update."""


def replay(state: Path, tail: Iterable[Entry], finish: Callable[[Store, Machine], None]) -> Replayed:
    """Applies the entries after the checkpoint in `state`, then `finish`. Nothing is written. Raises StoreError."""
    with closing(Image(state, MAP_BYTES)) as image:
        store = Store(image)
        machine, accepted = Machine(store, lambda index, command, error: None, (StoreError,)), []
        for entry in tail:
            if not entry.data:
                machine.begin_term(entry.index, entry.term)
            elif not is_membership(entry.data):
                for output in machine.apply(entry.index, entries.unpack(entry.data)):
                    accepted += [effect for effect in output.effects if isinstance(effect, Accepted)]
        finish(store, machine)
        return Replayed(
            store.live.pairs,
            whole_sum(store.begin_checksum()),
            accepted,
            routing.own_number(store),
            routing.current(store),
            definitions.latest(store),
        )


def write_state(state: Path, checkpoint: Checkpoint, changes: Mapping[bytes, bytes | None]) -> None:
    """Writes the changes and their checkpoint in one synced transaction. Raises lmdb.Error or OSError."""
    with closing(Image(state, MAP_BYTES)) as image:
        image.reserve_and_write(checkpoint, changes)


def _finish_starting(store: Store, machine: Machine) -> None:
    """Lets the parent of a split start cleaning. That is safe, because a recovery needs the child's replica too.

    Partition 0 would tell the parent to, but its longer log may have recorded the end of the split already.
    """
    if (split := records.load(store)) is not None and split.phase == Split.STARTING:
        split.phase, split.due_ms = Split.CLEANING, meta.now_ms(store)
        records.save(store, split)


class RecoveryRefused(Exception):
    """This node cannot be recovered. The message says why, and what to do instead."""


@dataclass(frozen=True, slots=True)
class SurvivorSummary:
    """What the surviving node's data holds, for the operator's decision."""

    node: str
    cluster: bytes
    members: Membership  # the latest list of members in its log
    index: int  # of the last entry in its log
    term: int  # of that entry
    time_ms: int  # of the last entry that has a time; 0 if none has
    committed: int  # the index up to which it knows entries to be committed

    @property
    def votes(self) -> bool:
        """Whether the node is a voter in that membership."""
        return self.node in self.members.voters


@contextmanager
def survivor(config: Config, *, of_any_node: bool = False) -> Iterator[Survivor]:
    """Opens and verifies the data directory of `config` without changing it. The node cannot start meanwhile.

    With `of_any_node`, the directory may be a copy from another node.

    Raises:
        DirectoryRefused: the directory belongs to another node, was never created, or is in use.
        RecoveryRefused: it is damaged, or was being recovered into another cluster.
        UnknownVersion: it needs a later release.
    """
    path = str(config.data_dir / LOG_DIRECTORY)
    with _damage_refused(config.data_dir):
        journal = LmdbJournal.open(
            path, None if of_any_node else config.node, None, lambda work: None, lambda error: None
        )
    with closing(journal):
        with _damage_refused(config.data_dir):
            found = Survivor(config, journal)
        yield found


class Survivor:
    """One replica of the surviving node, opened by `survivor`."""

    def __init__(self, config: Config, journal: LmdbJournal) -> None:
        self._config, self._journal = config, journal
        self._state = config.data_dir / STATE_DIRECTORY
        identity, stored = journal.identity, journal.load()
        self.checkpoint, time_ms, self.may_have_table = _read_state(self._state, identity, config)
        """`may_have_table` is False if neither the state nor the log has a routing table or a split."""
        found = self.checkpoint
        self._log, self._replaced = recover(stored.entries, found.index, found.term)
        self._term = max(stored.hard_state.term, self._log[-1].term)
        listed = found.meta.get(MEMBERS)
        members = journal.founders if listed is None else unpack(listed)
        self.tail = self._log[found.index + 1 - self._log[0].index :]
        for entry in self.tail:
            if is_membership(entry.data):
                members = unpack(entry.data)
            elif entry.data:
                read = entries.unpack(entry.data)
                version.check(read.version, THIS.known, f"entry {entry.index}")
                time_ms = read.time_ms
                self.may_have_table |= any(command.method in _LEADING_TO_A_TABLE for command in read.commands)
        last = self._log[-1]
        committed = found.index if self._replaced else max(stored.hard_state.commit, found.index)
        self.remains = SurvivorSummary(
            identity.node, identity.cluster, members, last.index, last.term, time_ms, committed
        )

    @cached_property
    def final(self) -> Replayed:
        """The state after the last entry, with a split that has forked past its start. Raises RecoveryRefused."""
        with _damage_refused(self._config.data_dir):
            return replay(self._state, self.tail, _finish_starting)

    def check_name(self) -> None:
        """Raises ConfigurationError if the configuration names the old cluster instead of a new one."""
        if self._config.cluster_bytes == self.remains.cluster:
            raise ConfigurationError(
                f"{self._config.data_dir} belongs to cluster {self._config.cluster_id!r}, which the configuration "
                "names. If it was recovered into that cluster already, start the node. Otherwise choose another "
                "cluster_id: nodes of the old cluster that come back must not connect to the new one"
            )

    def found_cluster(self, new_id: Callable[[int], bytes] = secrets.token_bytes) -> Entry:
        """Makes the node the only member of the cluster in the configuration. This is durable on return.

        Returns the entry with the new membership. It follows all other entries in the log, which count as committed.
        Raises ConfigurationError as `check_name` does, and RecoveryRefused if the disk cannot be written. The call can
        then be repeated.
        """
        self.check_name()
        return self.take_over(None, new_id)

    def take_over(self, table: RoutingTable | None, new_id: Callable[[int], bytes] = secrets.token_bytes) -> Entry:
        """Like `found_cluster`, but also for a replica that is in the new cluster already. It stores `table`."""
        config = self._config
        identity = Identity(config.cluster_bytes, config.node, new_id(16))
        own, me = identity.directory.hex(), config.me
        listed = Membership((Member(config.node, directory=own, peer=str(me.peer), client=str(me.client)),))
        last = Entry(self.remains.index + 1, self._term + LINEAGE_TERMS, listed.pack())
        try:
            if self._replaced:
                self._journal.reset(self._log[0])
            self._assign_state(table)
            self._journal.found(identity, listed, last)
        except (lmdb.Error, OSError) as error:
            raise RecoveryRefused(
                f"{config.data_dir} cannot be written: {error}. Nothing is lost. Free some space if the disk is full, "
                "and run the command again. Until it succeeds, the node cannot be started"
            ) from error
        return last

    def _assign_state(self, table: RoutingTable | None) -> None:
        """Writes the new cluster's id to the state.

        A new table must be in the state before the node starts, and no entry may overwrite it. The checkpoint
        therefore moves to the end of the log. The log then drops its entries, because a node that joins and applies
        them would not get that table. It gets a snapshot instead.
        """
        config = self._config
        checkpoint = replace(self.checkpoint, cluster=config.cluster_bytes, node=config.node)
        changes: dict[bytes, bytes | None] = {}
        if table is not None:
            changes = {**self.final.changes, routing.TABLE_KEY: table.SerializeToString(deterministic=True)}
            checkpoint = self._at_end_of_log(checkpoint, table)
            with closing(Archive(config.data_dir / AUDIT_DIRECTORY, config.audit_bytes)) as archive:
                archive.write(filter(None, map(archived, self.final.accepted)))
        write_state(self._state, checkpoint, changes)
        if table is not None:
            self._journal.reset(Entry(checkpoint.index, checkpoint.term, b""))

    def _at_end_of_log(self, checkpoint: Checkpoint, table: RoutingTable) -> Checkpoint:
        def table_hash(of: RoutingTable) -> int:
            return pair_hash(routing.TABLE_KEY, of.SerializeToString(deterministic=True))

        old, remains = self.final.routing, self.remains
        total = self.final.hash + table_hash(table) - (0 if old is routing.SINGLE else table_hash(old.table))
        members = {MEMBERS: remains.members.pack()}
        return replace(checkpoint, index=remains.index, term=remains.term, hash=total % MODULUS, meta=members)


def _read_state(state: Path, identity: Identity, new: Config) -> tuple[Checkpoint, int, bool]:
    """Verifies every record, and returns the state's checkpoint, its time, and `may_have_table`."""
    if not (state / DATA_FILE).is_file():
        raise StoreError(f"{state} holds no state: this node has never run, or its state was lost")
    with closing(Image(state, MAP_BYTES)) as image:
        found = image.checkpoint()
        if found is None:
            raise StoreError(f"{state} holds no checkpoint")
        if (found.node, found.cluster) not in ((identity.node, identity.cluster), (new.node, new.cluster_bytes)):
            raise RecoveryRefused(
                f"{state} belongs to node {found.node!r} of cluster {found.cluster.hex()}, but its log belongs to "
                f"{identity.node!r} of {identity.cluster.hex()}: if a recovery was interrupted, run it again with the "
                "same cluster_id"
            )
        store = Store(image)
        if image.recount() != found.hash:
            raise StoreError(f"{state} has a wrong checksum")
        version.check(version.active(store), THIS.known, "the state")
        return found, meta.now_ms(store), routing.current(store) is not routing.SINGLE or plans.in_progress(store)


@contextmanager
def _damage_refused(directory: Path) -> Iterator[None]:
    """Converts errors that indicate damaged data to RecoveryRefused."""
    try:
        yield
    except UnsupportedLibrary as error:
        raise RecoveryRefused(str(error)) from error
    except (CorruptLog, BrokenInvariant, UnreadableEntry, StoreError, lmdb.Error) as error:
        raise RecoveryRefused(
            f"{directory} is damaged ({error}): recover another surviving node, or restore a backup"
        ) from error
