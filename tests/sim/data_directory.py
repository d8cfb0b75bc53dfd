"""Converts a simulated node's disk to a data directory and back, for the operators' offline commands.

The simulated log has the same records as LMDB, so they are only copied.
"""

import shutil
from collections.abc import Sequence
from pathlib import Path

import lmdb
from sortedcontainers import SortedDict

from konik.cluster import entries
from konik.cluster.config import Config, load
from konik.cluster.data_directory import LOG_DIRECTORY
from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import LmdbJournal, bootstrap
from konik.cluster.journal.records import HARD_STATE, LOG, PEER, entry_key, seal
from konik.cluster.raft.log import recover
from konik.cluster.raft.membership import is_membership
from konik.cluster.raft.messages import Entry
from konik.cluster.store.errors import StoreError
from konik.cluster.store.startup import open_store
from konik.cluster.store.store import Store
from konik.statemachine.machine import Machine
from tests.sim.disk import Disk
from tests.sim.node import MAP_BYTES, Node


def configuration(node: Node, cluster_id: str, data: Path | None = None) -> Config:
    """Returns the node's configuration for that cluster id. `data` replaces its own data directory."""
    members = {
        name: {"peer": f"127.0.0.1:{2 * number + 1}", "client": f"127.0.0.1:{2 * number + 2}"}
        for number, name in enumerate(node.cluster.names)
    }
    return load(cluster_id=cluster_id, node=node.name, data_dir=data or node.directory, members=members)


def export_log(node: Node) -> None:
    """Writes the log of a stopped node into its data directory."""
    path = node.directory / LOG_DIRECTORY
    shutil.rmtree(path, ignore_errors=True)
    bootstrap(str(path), Identity(node.belongs_to, node.name, node.identity), node.founders)
    with lmdb.open(str(path), map_size=MAP_BYTES) as log, log.begin(write=True) as transaction:
        for own in (entry_key(0), HARD_STATE):
            transaction.delete(own)
        for peer, directory in node.met.items():
            transaction.put(PEER + peer.encode(), seal(PEER + peer.encode(), directory))
        for key, record in node.disk.records.items():
            transaction.put(key, record)


def import_log(node: Node) -> None:
    """Makes the log in the node's data directory its simulated log."""
    path = str(node.directory / LOG_DIRECTORY)
    log = LmdbJournal.open(path, node.name, None, lambda work: None, lambda error: None)
    node.belongs_to, _, node.identity = log.identity
    node.founders, node.met = log.founders, dict(log.directories)
    log.close()
    node.disk = Disk()
    with lmdb.open(path) as environment, environment.begin() as transaction:
        found = ((bytes(key), bytes(record)) for key, record in transaction.cursor())
        node.disk.records = SortedDict(
            (key, record) for key, record in found if key[: len(LOG)] == LOG or key == HARD_STATE
        )
    node.disk.load()


class Replayed:
    """A node's state, rebuilt from its last checkpoint and all later entries of its log."""

    def __init__(self, node: Node, scratch: Path) -> None:
        shutil.copytree(node.state, scratch)
        self.store: Store = open_store(scratch, node.belongs_to, node.name, map_bytes=MAP_BYTES)
        self.machine = Machine(self.store, _fail, (StoreError,))
        found, stored = self.store.checkpoint, node.disk.load()
        self.log, _ = recover(stored.entries, found.index, found.term)
        self.committed = max(stored.hard_state.commit, found.index)
        """The highest commit index that the node knows."""
        self._apply([entry for entry in self.log if entry.index > found.index])
        fold = self.store.begin_checksum()
        for _ in fold:
            pass
        assert fold.sum is not None
        self.sum = fold.sum

    def _apply(self, log: Sequence[Entry]) -> None:
        for entry in log:
            if not entry.data:
                self.machine.begin_term(entry.index, entry.term)
            elif not is_membership(entry.data):
                for _ in self.machine.apply(entry.index, entries.unpack(entry.data)):
                    pass


def _fail(index: int, command: object, error: Exception) -> None:
    raise error
