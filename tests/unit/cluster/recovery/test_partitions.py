"""Backup, restore and recovery of a cluster with several partitions."""

import asyncio
import shutil
from pathlib import Path

import lmdb
import pytest
import pytest_asyncio

from konik.api.pb.cluster_pb2 import AuditRequest, BackupDescription, BeginBackup
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.api.pb.forks_pb2 import SplitState
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.splits_pb2 import Split
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY, has_data_directory
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.operations.administration import Administration
from konik.cluster.operations.backups import NUMBER_LEAD
from konik.cluster.partitions import layout
from konik.cluster.partitions.split import forker
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.backup import Backups
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.partitions import surviving_node
from konik.cluster.recovery.recover import RecoveryRefused, Survivor
from konik.cluster.recovery.restore import restore_data_directory
from konik.sdk import Workflow
from konik.statemachine.partitions import backups
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.splits import records
from konik.statemachine.topology import routing
from tests.unit.cluster.partitions import forking
from tests.unit.cluster.recovery.backup_making import OLD, configuration
from tests.unit.cluster.recovery.partition_making import COUNT, EVEN, RUNS, member_of, running, stored


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with `data` of a stopped node, its backups `first` and `second`, and a run in each partition.

    The runs were started after `first`. The definition `late` is only in the logs.
    """
    directory = tmp_path_factory.mktemp("old")

    async def fill() -> None:
        async with running(configuration(directory / "data", cluster_id=OLD)) as replicas:
            spec = Workflow("nap", lambda wf: wf.sleep(3600)).compile()
            assert (await replicas.call(0, "PutWfSpec", spec)).code is Code.OK
            await replicas.back_up(directory / "first")
            for number, run in enumerate(RUNS):
                assert (await replicas.call(number, "RunWf", RunWfRequest(wf_spec_name="nap", id=run))).code is Code.OK
            await replicas.back_up(directory / "second")
            await replicas.call(0, "PutExternalEventDef", PutExternalEventDefRequest(name="late"))

    asyncio.run(fill())
    return directory


@pytest.fixture
def survivor(old: Path, tmp_path: Path):
    """The settings with which a copy of the old node is recovered."""
    shutil.copytree(old / "data", tmp_path / "data")
    return configuration(tmp_path / "data")


def snapshots_in(file: Path) -> list[tuple[BackupDescription, bytes]]:
    with file.open("rb") as opened:
        return [(each, opened.read(each.size)) for each in backup_file.read_head(opened).partitions]


async def has_all_runs_and_takes_definitions(replicas) -> None:
    for number, run in enumerate(RUNS):
        assert (await replicas.call(number, "GetWfRun", WfRunId(id=run))).code is Code.OK
    assert (await replicas.call(0, "PutExternalEventDef", PutExternalEventDefRequest(name="new"))).code is Code.OK
    assert (await replicas.call(2, "GetExternalEventDef", ExternalEventDefId(name="new"))).code is Code.OK


# -- backup -----------------------------------------------------------------------------------------------------------


def test_each_backup_has_one_snapshot_of_each_partition_at_the_next_number(old):
    for number, name in enumerate(("first", "second"), 1):
        assert [each.backup_number for each, _ in snapshots_in(old / name)] == [number * NUMBER_LEAD] * COUNT


@pytest.mark.asyncio
async def test_a_snapshot_ends_at_the_cut_although_an_earlier_checkpoint_delays_it(tmp_path, monkeypatch):
    async with running(configuration(tmp_path / "data", cluster_id=OLD)) as replicas:
        node, waiting, held = replicas[0].replica, asyncio.Event(), []
        applier = node.services.applier

        async def last_entry_of_the_snapshot() -> int:
            async with Backups(node).take_at_cut(1, waiting.set) as backup:
                return backup.description.index

        taking = asyncio.create_task(last_entry_of_the_snapshot())
        await waiting.wait()
        with monkeypatch.context() as patch:
            patch.setattr(node.thread, "submit", held.append)
            node.fresh_checkpoints.when_taken(lambda: None)
            await replicas.internal(0, backups.BEGIN, BeginBackup(number=1))
            later = asyncio.create_task(replicas.internal(0, backups.BEGIN, BeginBackup(number=0)))
            while not (applier.backlog or later.done()):
                await asyncio.sleep(0.001)
        for job in held:
            node.thread.submit(job)
        await later
        assert applier.applied > await taking == backups.latest(node.store).entry


@pytest.mark.asyncio
async def test_no_backup_holds_fewer_partitions_or_mixes_cuts(tmp_path, monkeypatch):
    async with running(configuration(tmp_path / "data", cluster_id=OLD)) as replicas:
        with pytest.raises(Rejection, match="got another partition"):
            async with Backups(replicas[0].replica).take():
                pytest.fail("partition 0 alone is no backup")

        def overtake() -> None:
            replicas[1].submit_internal(backups.BEGIN, BeginBackup(number=9).SerializeToString(), None)

        with pytest.raises(Rejection, match="overtaken"):
            async with Backups(replicas[1].replica).take_at_cut(1, overtake):
                pytest.fail("the cut of backup 9 is not that of backup 1")

        records.save(replicas[2].replica.store, SplitState(phase=Split.STARTING))
        with pytest.raises(Rejection, match="partition 2: it has just been split"):
            await replicas.back_up(tmp_path / "backup")
        replicas[2].replica.store.delete(records.STATE_KEY)

        outdated = routing.even([[], ["n1"]])
        outdated.version = 0
        monkeypatch.setattr(type(replicas), "routing", routing.Routing(outdated))
        with pytest.raises(Rejection, match="routing table changed"):
            await replicas.back_up(tmp_path / "backup")


# -- restore ----------------------------------------------------------------------------------------------------------


@pytest.mark.asyncio
async def test_a_restored_node_has_every_partition_and_carries_on(old, tmp_path):
    config = configuration(tmp_path / "data", node="other")
    restore_data_directory(config, old / "second")
    async with running(config) as replicas:
        await has_all_runs_and_takes_definitions(replicas)
        assert [each.nodes for each in replicas.routing.table.placements] == [[], ["other"], ["other"]]
        assert {each.routing.version for each in replicas} == {EVEN.version + 1}, "a prepared split must roll back"


def test_five_nodes_restore_three_equal_replicas_of_each_further_partition(old, tmp_path):
    hashes = {number: [] for number in range(COUNT)}
    for name in (f"m{n}" for n in range(5)):
        restore_data_directory(config := member_of(5, name, tmp_path), old / "second")
        for number in (0, *layout.stored_partitions(config)):
            with stored(config, number) as store:
                assert store.recount() == store.checkpoint.hash
                assert number == 0 or name in routing.current(store).table.placements[number].nodes
                hashes[number].append(store.checkpoint.hash)
    assert [(len(each), len(set(each))) for each in hashes.values()] == [(5, 1), (3, 1), (3, 1)]


@pytest.mark.parametrize(
    ("chosen", "reason"),
    [
        ([("second", 0), ("second", 1)], "holds 2 of the cluster's 3 partitions"),
        ([("second", 0), ("second", 1), ("first", 2)], "partition 2 .* does not belong to that backup"),
        ([("second", 0), ("second", 2), ("second", 1)], "partition 1 .* does not belong to that backup"),
    ],
)
def test_a_file_that_is_not_one_whole_cut_is_refused(old, tmp_path, chosen, reason):
    descriptions, contents = zip(*(snapshots_in(old / name)[number] for name, number in chosen), strict=True)
    (tmp_path / "file").write_bytes(backup_file.head(BackupDescription(partitions=descriptions)) + b"".join(contents))
    with pytest.raises(BackupRefused, match=reason):
        restore_data_directory(configuration(tmp_path / "data"), tmp_path / "file")
    restore_data_directory(configuration(tmp_path / "data"), old / "first")  # Nothing was left in the way.


def test_the_snapshot_of_partition_0_alone_is_refused(old, tmp_path):
    description, content = snapshots_in(old / "second")[0]
    (tmp_path / "file").write_bytes(backup_file.head(description) + content)
    with pytest.raises(BackupRefused, match="holds 1 of the cluster's 3 partitions"):
        restore_data_directory(configuration(tmp_path / "data"), tmp_path / "file")


def test_damage_in_the_last_snapshot_is_found_before_anything_is_made(old, tmp_path):
    content = (old / "second").read_bytes()
    (tmp_path / "file").write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    with pytest.raises(BackupRefused, match="damaged"):
        restore_data_directory(configuration(tmp_path / "data"), tmp_path / "file")
    assert not (tmp_path / "data").exists()


def test_an_interrupted_restore_continues_only_with_the_same_file(old, tmp_path):
    config = configuration(tmp_path / "data")
    restore_data_directory(config, old / "second")
    for lost in (LOG_DIRECTORY, STATE_DIRECTORY, "partitions/2"):
        shutil.rmtree(config.data_dir / lost)
    with pytest.raises(DirectoryRefused, match="partitions/1 is a partition without its node"):
        restore_data_directory(config, old / "first")
    restore_data_directory(config, old / "second")
    assert has_data_directory(config.data_dir) and layout.stored_partitions(config) == [1, 2]


# -- recovery ---------------------------------------------------------------------------------------------------------


@pytest.mark.asyncio
async def test_a_recovered_node_has_all_that_its_logs_held_also_after_an_interruption(survivor, monkeypatch):
    def full(self, table) -> None:
        if self.final.partition == 0:
            raise lmdb.DiskError("the disk is full")
        assign(self, table)

    assign = Survivor._assign_state
    with monkeypatch.context() as patch, surviving_node(survivor) as node, pytest.raises(RecoveryRefused):
        patch.setattr(Survivor, "_assign_state", full)
        node.found_cluster()
    with surviving_node(survivor) as node:
        node.found_cluster()
        ends = [each.index for each in node.remains]
    for number in range(COUNT):
        with stored(survivor, number) as store:
            assert store.recount() == store.checkpoint.hash
    async with running(survivor) as replicas:
        assert len({each.routing.version for each in replicas}) == 1
        bases = [each.replica.driver.core.log.base for each in replicas]
        assert bases == ends, "a node that joins must get the new table in a snapshot, because no entry has it"
        await has_all_runs_and_takes_definitions(replicas)
        assert (await replicas.call(1, "GetExternalEventDef", ExternalEventDefId(name="late"))).code is Code.OK
        parts = Administration(replicas, survivor).audit(AuditRequest())
        assert [record.about async for part in parts for record in part.records].count("late") == 1


@pytest.mark.asyncio
async def test_replicas_of_different_nodes_and_times_become_one_cluster(old, tmp_path):
    """Partition 0 is from before the definition `late`, and the others are from another node that has it."""
    restore_data_directory(configuration(tmp_path / "data", node="other", cluster_id="between"), old / "second")
    config = configuration(tmp_path / "data", node="other")
    shutil.rmtree(config.data_dir / "partitions")
    with pytest.raises(RecoveryRefused, match="other has no replica of partition 1. Stop one of"):
        surviving_node(config).__enter__()
    shutil.copytree(old / "data/partitions", config.data_dir / "partitions")
    with surviving_node(config) as node:
        assert ([each.node for each in node.remains], node.ahead) == (["other", "n1", "n1"], [1, 2])
        node.found_cluster()
    async with running(config) as replicas:
        await has_all_runs_and_takes_definitions(replicas)
        assert (await replicas.call(2, "GetExternalEventDef", ExternalEventDefId(name="late"))).code is Code.NOT_FOUND


def test_a_directory_of_another_partition_is_refused(survivor):
    shutil.rmtree(survivor.data_dir / "partitions/2")
    shutil.copytree(survivor.data_dir / "partitions/1", survivor.data_dir / "partitions/2")
    with pytest.raises(RecoveryRefused, match="partitions/2 does not hold partition 2"):
        surviving_node(survivor).__enter__()


@pytest_asyncio.fixture
async def forked(tmp_path, unused_tcp_port, monkeypatch):
    """The settings with which a node is recovered that has stopped right after the fork of its first split."""
    monkeypatch.setattr(forker, "CHECK_SECONDS", 0.01)
    async with forking.Parent(forking.settings(tmp_path / "data", unused_tcp_port), pytest.fail) as parent:
        await parent.begin()
        await parent.run_until(parent.has_child)
    return configuration(tmp_path / "data")


@pytest.mark.asyncio
async def test_a_fork_in_the_log_needs_the_new_partition_too(forked):
    shutil.rmtree(layout.data_directory(forked, 1))
    with pytest.raises(RecoveryRefused, match="n1 has no replica of partition 1"):
        surviving_node(forked).__enter__()


@pytest.mark.asyncio
async def test_a_recovered_parent_does_not_wait_to_be_told_that_its_child_serves(forked):
    """Partition 0 may have recorded the end of the split already, and would then never tell it."""
    with surviving_node(forked) as node:
        node.found_cluster()
    with stored(forked, 0) as store:
        split = records.load(store)
        assert split.phase == Split.CLEANING and split.due_ms and store.recount() == store.checkpoint.hash
