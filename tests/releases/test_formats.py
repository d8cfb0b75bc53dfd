"""Stored data names its format, an unknown format is refused, and a migration can be interrupted."""

import itertools
import os
import shutil
from contextlib import closing, contextmanager

import lmdb
import msgpack
import pytest

from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY, make_data_directory
from konik.cluster.format0 import directory
from konik.cluster.format0 import state as format0_state
from konik.cluster.format0.directory import migrate_directory
from konik.cluster.format0.replay import MigrationRefused
from konik.cluster.journal import layout, records
from konik.cluster.journal.identity import DirectoryInUse, DirectoryLock, WrongDirectory, WrongFormat
from konik.cluster.raft.membership import Membership
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.recover import survivor
from konik.cluster.recovery.restore import restore_data_directory
from konik.cluster.store.checkpoint_record import HEAD
from konik.cluster.store.errors import CorruptState, StoreError, UnknownStateFormat
from konik.cluster.store.image import Image
from konik.cluster.store.seals import seal, unseal
from konik.cluster.store.startup import open_store
from tests.releases import finishing, stored
from tests.releases.history import FORMAT_0, FORMAT_1

META_FIELD = 6


@pytest.fixture
def format_0(tmp_path):
    config = stored.single_node(tmp_path)
    stored.unpack_directory(FORMAT_0, config.data_dir)
    return config


@pytest.fixture
def format_1(tmp_path):
    config = stored.single_node(tmp_path)
    stored.unpack_directory(FORMAT_1, config.data_dir)
    return config


@contextmanager
def editing(path):
    with lmdb.open(str(path)) as environment, environment.begin(write=True) as transaction:
        yield transaction


def contents(config):
    """Returns all records of the log and the state, and the names in the data directory."""
    found = []
    for name in (LOG_DIRECTORY, STATE_DIRECTORY):
        with editing(config.data_dir / name) as transaction:
            found.append(dict(transaction.cursor()))
    return *found, sorted(os.listdir(config.data_dir))


def named_formats(config):
    log, state, _ = contents(config)
    meta = msgpack.unpackb(unseal(HEAD, state[HEAD]))[META_FIELD]
    return records.unseal(b"format", log[b"format"]), meta["format"]


def set_meta(state, **meta):
    with editing(state) as transaction:
        fields = msgpack.unpackb(unseal(HEAD, transaction.get(HEAD)))
        fields[META_FIELD] |= meta
        transaction.put(HEAD, seal(HEAD, msgpack.packb(fields)))


def start(config):
    with stored.serving(config, finishing.RECORDED) as api:
        api.call("PutTaskDef", name="started")


def test_a_new_directory_names_its_format(tmp_path):
    config = stored.single_node(tmp_path)
    make_data_directory(config)
    start(config)
    assert named_formats(config) == (b"1", b"1")


def test_a_migrated_directory_names_its_format(format_0):
    migrate_directory(format_0)
    assert named_formats(format_0) == (b"1", b"1")


def test_a_directory_of_format_1_names_its_format_from_its_next_checkpoint_on(format_1):
    start(format_1.model_copy(update={"checkpoint_commands": 100}))
    assert named_formats(format_1) == (b"1", b"1")


def test_a_log_of_an_unknown_format_is_refused_and_never_overwritten(format_1):
    with editing(format_1.data_dir / LOG_DIRECTORY) as transaction:
        transaction.delete(records.IDENTITY)
        transaction.put(b"format", records.seal(b"format", b"7"))
    with pytest.raises(WrongFormat, match=r"log\.lmdb has the unknown format 7"):
        start(format_1)
    with pytest.raises(WrongDirectory, match="exists already"):
        make_data_directory(format_1)


def test_a_state_of_an_unknown_format_is_refused(format_1):
    set_meta(format_1.data_dir / STATE_DIRECTORY, format=b"7")
    with pytest.raises(UnknownStateFormat, match="the state has the unknown format 7"):
        open_store(format_1.data_dir / STATE_DIRECTORY, format_1.cluster_bytes, format_1.node)


def test_a_backup_of_an_unknown_format_is_refused(format_1, tmp_path):
    set_meta(format_1.data_dir / STATE_DIRECTORY, format=b"7")
    copy, backup = (format_1.data_dir / STATE_DIRECTORY / "data.mdb").read_bytes(), tmp_path / "later"
    with stored.unpack_backup(FORMAT_1, tmp_path).open("rb") as file:
        description = backup_file.read_head(file)
    description.size, description.checksum = len(copy), backup_file._digest(copy)
    backup.write_bytes(backup_file.head(description) + copy)
    with pytest.raises(backup_file.BackupRefused, match="cannot be restored: the state has the unknown format 7"):
        restore_data_directory(stored.single_node(tmp_path / "new", cluster_id="restored"), backup)


def test_a_state_of_format_0_is_never_read_as_format_1(format_0):
    with pytest.raises(StoreError, match="format 0 that was never migrated"):
        open_store(format_0.data_dir / STATE_DIRECTORY, format_0.cluster_bytes, format_0.node)
    with pytest.raises(WrongFormat, match="has format 0"), survivor(format_0):
        pass


def test_a_member_of_a_larger_cluster_of_format_0_is_refused_unchanged(format_0):
    set_meta(format_0.data_dir / STATE_DIRECTORY, members=Membership.of("node-1", "node-2", "node-3").pack())
    before = contents(format_0)
    with pytest.raises(MigrationRefused, match=r"cluster of node-1, node-2, node-3.*konik backup"):
        migrate_directory(format_0)
    assert contents(format_0) == before


def test_a_directory_of_another_node_or_in_use_is_not_migrated(format_0):
    before = contents(format_0)
    with pytest.raises(WrongDirectory, match="belongs to cluster"):
        migrate_directory(format_0.model_copy(update={"cluster_id": "another"}))
    lock = DirectoryLock(str(format_0.data_dir / LOG_DIRECTORY))
    with pytest.raises(DirectoryInUse):
        migrate_directory(format_0)
    lock.release()
    assert contents(format_0) == before


def test_a_state_that_lost_a_record_is_not_migrated(format_0):
    with editing(format_0.data_dir / STATE_DIRECTORY) as transaction:
        assert transaction.delete(b"ddefault\0ship\0")
    before = contents(format_0)
    with pytest.raises(CorruptState, match="wrong state checksum"):
        migrate_directory(format_0)
    assert contents(format_0) == before


@pytest.mark.slow
def test_a_migration_that_is_killed_at_any_step_can_be_repeated(format_0, tmp_path, monkeypatch):
    """Copies the directory before and after each write, as `kill -9` would leave it, and migrates every copy."""
    original, copies, numbers = contents(format_0), [], itertools.count()

    def copy():
        copies.append(shutil.copytree(format_0.data_dir, tmp_path / f"killed-{next(numbers)}"))

    def observed(step):
        def run(*arguments, **keywords):
            copy()
            return step(*arguments, **keywords)

        return run

    with monkeypatch.context() as patched:
        patched.setattr(format0_state, "BATCH_KEYS", 800)
        for owner, name in ((Image, "write"), (layout, "begin"), (os, "replace"), (directory, "sync_directory")):
            patched.setattr(owner, name, observed(getattr(owner, name)))
        migrate_directory(format_0)
    wanted, sides = contents(format_0), set()
    for data_dir in copies:
        killed = format_0.model_copy(update={"data_dir": data_dir})
        log, state, _ = contents(killed)
        sides.add((log == original[0], state == original[1]))
        migrate_directory(killed)
        assert contents(killed) == wanted
    assert sides == {(True, True), (False, True), (False, False)}
    with closing(open_store(format_0.data_dir / STATE_DIRECTORY, format_0.cluster_bytes, format_0.node)) as store:
        assert store.recount() == store.checkpoint.hash
