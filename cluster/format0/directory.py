"""Migrates the data directory of a single node, or the state of a restored backup, from format 0.

A directory takes three steps:

1. The migrated state, including the log's tail, is written beside the old one. A crash leaves format 0 untouched.
2. One transaction converts the log and drops the entries that are now applied. This is the commit point.
3. One rename replaces the old state. After a crash the next start does that.

Members of a larger cluster are refused. Their checkpoints differ, so their migrated states would differ too. A
backup is one checkpoint, so every node gets the same result from it.
"""

import os
import shutil
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import lmdb
import structlog

from konik.cluster import data_formats
from konik.cluster.config import Config
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.files import sync_directory
from konik.cluster.format0.replay import MigrationRefused, replay
from konik.cluster.format0.state import MigrationTarget, convert_state
from konik.cluster.journal import identity, journal, layout, records
from konik.cluster.journal.environment import open_environment
from konik.cluster.journal.identity import DirectoryLock
from konik.cluster.raft.log import recover
from konik.cluster.raft.membership import Membership, is_membership, unpack
from konik.cluster.raft.messages import Entry
from konik.cluster.store.checkpoint_record import MEMBERS
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.startup import is_format_0_state, open_store

MIGRATED_DIRECTORY: Final = STATE_DIRECTORY + ".migrated"
_SPARE_MAP_BYTES: Final = 64 << 20

log = structlog.get_logger()


def migrate_directory(config: Config) -> None:
    """Migrates the node's data directory if it is of format 0, and completes a migration that was interrupted.

    Raises DirectoryRefused, CorruptLog, StoreError, lmdb.Error or OSError. Nothing is lost then.
    """
    path, migrated = config.data_dir / LOG_DIRECTORY, config.data_dir / MIGRATED_DIRECTORY
    if not (path / DATA_FILE).exists():
        return
    lock = DirectoryLock(str(path))
    try:
        with open_environment(str(path), journal.DEFAULT_LIMITS.map_bytes) as environment:
            with environment.begin() as transaction:
                is_format_0 = layout.is_format_0_log(transaction)
            if is_format_0:
                _migrate(config, environment, migrated)
        if migrated.exists():
            _install(migrated, config.data_dir / STATE_DIRECTORY)
            log.info("migrated the data directory from format 0", data_dir=str(config.data_dir))
    finally:
        lock.release()


class _RenamedLog:
    """Presents a log of format 0 as one of format 1. Only the key of term and vote differs."""

    def __init__(self, transaction: lmdb.Transaction) -> None:
        self._transaction = transaction

    def get(self, key: bytes, /) -> Any:
        if key != records.HARD_STATE:
            return self._transaction.get(key)
        record = self._transaction.get(layout.FORMAT_0_HARD_STATE)
        assert record is not None
        return records.seal(key, records.unseal(layout.FORMAT_0_HARD_STATE, bytes(record)))


def _migrate(config: Config, environment: lmdb.Environment, migrated: Path) -> None:
    path = str(config.data_dir / LOG_DIRECTORY)
    with environment.begin() as transaction:
        identity.check(journal.read_identity(transaction, path), path, config.cluster_bytes, config.node)
        founders = journal.read_founders(transaction)
        stored = journal.scan_records(transaction, records.LOG)
        hard_state, entries, extent = layout.read_entries(_RenamedLog(transaction), stored, path)
    shutil.rmtree(migrated, ignore_errors=True)
    try:
        last = _write_state(config, entries, founders, migrated)
    except BaseException:
        shutil.rmtree(migrated, ignore_errors=True)
        raise
    environment.set_mapsize(environment.info()["map_size"] + _SPARE_MAP_BYTES)
    with environment.begin(write=True) as transaction:
        transaction.delete(layout.FORMAT_0_HARD_STATE)
        transaction.put(records.FORMAT, records.seal(records.FORMAT, data_formats.NAMED))
        layout.replace_log(transaction, extent, last, hard_state._replace(commit=last.index))


def _write_state(config: Config, stored: list[Entry], founders: Membership, migrated: Path) -> Entry:
    """Writes the state after the log's last entry into `migrated`, durably. Returns that entry without its data.

    The log of a single node is committed up to its end, whatever commit index it has stored.
    """
    state = config.data_dir / STATE_DIRECTORY
    with closing(open_store(state, config.cluster_bytes, config.node, accept_format_0=True)) as source:
        found = source.checkpoint
        entries, _ = recover(stored, found.index, found.term)
        tail, last = entries[found.index + 1 - entries[0].index :], entries[-1]
        lists = [found.meta.get(MEMBERS, founders.pack()), *(each.data for each in tail if is_membership(each.data))]
        _require_single_node(config, unpack(lists[-1]))
        log.info("migrating the data directory from format 0", data_dir=str(config.data_dir), log_entries=len(tail))
        if source.recount() != found.hash:
            raise CorruptState(f"{state} has a wrong state checksum and cannot be migrated: restore a backup")
        checkpoint = replace(found, index=last.index, term=last.term, meta={MEMBERS: lists[-1]})
        with closing(MigrationTarget(migrated, checkpoint)) as target:
            convert_state(source.image, target)
            replay(tail, target)
            target.flush()
    sync_directory(migrated)
    sync_directory(config.data_dir)
    return last._replace(data=b"")


def _require_single_node(config: Config, members: Membership) -> None:
    if list(members.names) != [config.node]:
        raise MigrationRefused(
            f"{config.data_dir} has format 0 and belongs to a cluster of {', '.join(members.names)}. Such a cluster "
            "cannot be upgraded one node at a time. Nothing was changed. Start this node with 0.1.0 (format 0) again, "
            "stop all clients, run `konik backup`, stop all nodes, and run `konik restore` of this release on each "
            "node. See docs/operations/upgrading.md"
        )


def _install(migrated: Path, state: Path) -> None:
    if (migrated / DATA_FILE).exists():
        os.replace(migrated / DATA_FILE, state / DATA_FILE)
    sync_directory(state)
    shutil.rmtree(migrated)
    sync_directory(state.parent)


def migrate_restored_state(directory: Path) -> None:
    """Replaces the verified state in `directory` if it is of format 0. The caller syncs the directory."""
    migrated = directory / "migrated"
    with closing(Image(directory, MAP_BYTES)) as source:
        checkpoint = source.checkpoint()
        if checkpoint is None or not is_format_0_state(source):
            return
        with closing(MigrationTarget(migrated, checkpoint)) as target:
            convert_state(source, target)
            target.flush()
    os.replace(migrated / DATA_FILE, directory / DATA_FILE)
    shutil.rmtree(migrated)
