from contextlib import closing

import pytest

from konik.api.pb.cluster_pb2 import AuditPart, AuditRecord, AuditRequest
from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.cluster.audit import retired
from konik.cluster.audit.archive import Archive, ArchivedRecord
from konik.cluster.config import ConfigurationError
from konik.cluster.data_directory import AUDIT_DIRECTORY, STATE_DIRECTORY, BootstrapMode, has_data_directory
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.operations import audit
from konik.cluster.partitions import layout
from konik.cluster.partitions.placement import founding
from konik.cluster.recovery.recover import write_state
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.snapshot import DATA_FILE
from konik.server.supervisor import directories
from konik.server.supervisor.supervisor import needs_gateway
from konik.statemachine.partitions import generations
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing
from tests.unit.server.supervisor.configurations import settings


@pytest.fixture
def config(tmp_path):
    return settings(tmp_path)


def placing(nodes, **move):
    table = routing.even([[], list(nodes)])
    for name, value in move.items():
        setattr(table.placements[1], name, value)
    return Routing(table)


def test_a_replica_founds_its_partition_only_while_the_table_says_so(config):
    assert directories.create(config, 1, placing("abc", founding=True)) is BootstrapMode.TOGETHER
    assert has_data_directory(layout.data_directory(config, 1))
    directories.delete(config, 1)
    assert directories.missing(config, placing("abc")) == {1}
    assert directories.create(config, 1, placing("abc")) is BootstrapMode.JOINING
    assert directories.missing(config, placing("abc")) == set()


def test_the_only_replica_of_a_partition_is_not_replaced_by_an_empty_one(config):
    with pytest.raises(ConfigurationError, match="restore a backup"):
        directories.create(config, 1, placing("a"))


def test_a_replica_is_surplus_only_once_its_move_is_complete(config):
    layout.data_directory(config, 1).mkdir(parents=True)
    assert directories.surplus(config, placing("bcd", leaving="a")) == set()
    assert directories.surplus(config, placing("bcd", joining="a")) == set()
    assert directories.surplus(config, placing("bcd")) == {1}


def test_a_partition_that_has_just_split_off_is_kept(config):
    layout.data_directory(config, 2).mkdir(parents=True)
    assert directories.surplus(config, placing("abc")) == set()


def test_no_empty_replica_takes_the_place_of_one_that_a_split_is_building(config):
    (config.data_dir / "fork-1-00").mkdir()
    assert directories.forking(config, routing.SINGLE) == directories.forking(config, placing("abc")) == {1}
    assert directories.missing(config, placing("abc")) == set()


def test_an_unfinished_directory_is_no_partition_and_is_deleted(config):
    unfinished = layout.data_directory(config, 1).with_suffix(directories.SCRATCH)
    unfinished.mkdir(parents=True)
    assert layout.stored_partitions(config) == []
    directories.delete_leftovers(config)
    assert not unfinished.exists()


@pytest.mark.parametrize(
    ("partitions", "mode", "is_founder"),
    [(1, BootstrapMode.TOGETHER, False), (3, BootstrapMode.JOINING, False), (3, BootstrapMode.ALONE, True)],
)
def test_only_the_founder_of_several_partitions_creates_them(tmp_path, partitions, mode, is_founder):
    config = settings(tmp_path, partitions=partitions)
    founding.make_node_directory(config, mode)
    assert founding.is_founding(config) is is_founder
    assert needs_gateway(config) is (partitions > 1)


def test_an_existing_node_does_not_become_a_founder(tmp_path):
    founding.make_node_directory(settings(tmp_path), BootstrapMode.TOGETHER)
    with pytest.raises(DirectoryRefused, match="exists already"):
        founding.make_node_directory(settings(tmp_path, partitions=3), BootstrapMode.TOGETHER)
    assert not founding.is_founding(settings(tmp_path))


def test_a_new_cluster_does_not_adopt_the_partitions_of_an_earlier_one(config):
    layout.data_directory(config, 1).mkdir(parents=True)
    with pytest.raises(DirectoryRefused, match="holds partitions of an existing cluster"):
        founding.make_node_directory(config, BootstrapMode.TOGETHER)


def hold_generation(config, generation):
    """Creates a replica of partition 1, and returns the directory of its state."""
    directories.create(config, 1, placing("abc"))
    state = layout.data_directory(config, 1) / STATE_DIRECTORY
    stored = {generations.KEY: keys.number(generation)} if generation else {}
    write_state(state, Checkpoint(config.cluster_bytes, config.node, 5, 1, 0, {}), stored)
    return state


def is_kept_after(config, **recovery):
    directories.give_up(config, 1, PartitionRecovery(**recovery))
    assert layout.stored_partitions(config) == []
    return any(config.data_dir.glob("partitions/1.superseded-*/log.lmdb"))


@pytest.mark.parametrize(("own", "latest", "is_kept"), [(0, 1, True), (1, 2, True), (1, 1, False)])
def test_a_replica_that_has_moved_away_is_kept_if_it_predates_a_recovery(config, own, latest, is_kept):
    hold_generation(config, own)
    for _ in range(2):  # The second call finds no directory, as when the replica has set itself aside.
        assert is_kept_after(config, cluster_hash=config.cluster_bytes, generation=latest) == is_kept


@pytest.mark.parametrize("recovery", [{}, {"cluster_hash": b"before a restore", "generation": 1}])
def test_a_replica_that_has_moved_away_is_deleted_if_this_cluster_had_no_recovery(config, recovery):
    hold_generation(config, 0)
    assert not is_kept_after(config, **recovery)


def test_a_replica_whose_generation_cannot_be_read_is_kept_after_a_recovery(config):
    (hold_generation(config, 1) / DATA_FILE).write_bytes(b"damaged")
    assert is_kept_after(config, cluster_hash=config.cluster_bytes, generation=1)


def hold_and_delete(config, indexes):
    """The node holds partition 1 during these entries, and then the replica moves away."""
    parts = {index: AuditPart(records=[AuditRecord(index=index, time_ms=index)]) for index in indexes}
    with closing(Archive(layout.data_directory(config, 1) / AUDIT_DIRECTORY, 1 << 20)) as archive:
        archive.write(ArchivedRecord(index, index, part.SerializeToString()) for index, part in parts.items())
    directories.delete(config, 1)


async def audited(config, **wanted):
    archives = retired.archives(config.data_dir / layout.PARTITIONS_DIRECTORY)
    parts = audit.merged([], archives, AuditRequest(**wanted))
    return [(record.partition, record.index) async for part in parts for record in part.records]


@pytest.mark.asyncio
async def test_the_audit_records_of_a_replica_outlast_it(config):
    hold_and_delete(config, [1, 2])
    hold_and_delete(config, [2, 5])
    assert layout.stored_partitions(config) == []
    assert await audited(config) == [(1, 1), (1, 2), (1, 2), (1, 5)]
    assert await audited(config, since_ms=3) == [(1, 5)]


@pytest.mark.asyncio
async def test_the_oldest_audit_records_of_deleted_replicas_give_way_to_newer_ones(config):
    config = config.model_copy(update={"audit_bytes": 1})
    hold_and_delete(config, [1])
    hold_and_delete(config, [2])
    assert await audited(config) == [(1, 2)]
