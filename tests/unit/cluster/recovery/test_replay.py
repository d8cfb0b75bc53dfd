"""A continuous backup of three real partitions in this process, and its restores. Only gRPC is left out."""

import asyncio
import gzip
import shutil
from contextlib import closing

import pytest

from konik.api.pb.continuous_backup_pb2 import (
    ForgetContinuousBackupRequest,
    ReadSegmentRequest,
    ResumeClusterRequest,
    SegmentPart,
)
from konik.api.pb.ids_pb2 import WfRunId
from konik.cluster.data_directory import has_data_directory
from konik.cluster.operations.administration import Administration
from konik.cluster.recovery import replay
from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup import archiver, owners, watch
from konik.sdk.admin.continuous_backup.catalogue import NotRestorable, base_name, shown
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile, SegmentWriter
from konik.sdk.cli.errors import UsageError
from konik.server.cli.restores import restore_node
from konik.statemachine.partitions import backups, restores
from konik.statemachine.rejection import Code, Rejection
from tests.polling import until
from tests.unit.cluster.recovery.backup_making import OLD, configuration
from tests.unit.cluster.recovery.continuous_backups import catalogue, following, next_cut, segment
from tests.unit.cluster.recovery.continuous_backups import folder as folder
from tests.unit.cluster.recovery.continuous_backups import new as new
from tests.unit.cluster.recovery.continuous_backups import recorded as recorded
from tests.unit.cluster.recovery.partition_making import RUNS, member_of, running


@pytest.fixture
def old(recorded, tmp_path):
    return configuration(shutil.copytree(recorded.directory / "data", tmp_path / "old"), cluster_id=OLD)


@pytest.mark.asyncio
async def test_a_paused_restore_has_the_runs_up_to_its_time(recorded, folder, new, monkeypatch):
    monkeypatch.setattr(replay, "CHANGED_KEYS_MAX", 5)
    time = shown(recorded.times[1])
    assert f"as of {time}" in restore_node(new, str(folder), time, paused=True)
    async with running(new) as replicas:
        found = [(await replicas.call(number, "GetWfRun", WfRunId(id=run))).code for number, run in enumerate(RUNS)]
        assert found == [Code.OK, Code.OK, Code.NOT_FOUND]
        stores = [each.replica.store for each in replicas]
        assert all(map(restores.is_paused, stores)) and not backups.restorable_ms(stores[0])
        await Administration(replicas, new).resume(ResumeClusterRequest())
        assert not any(map(restores.is_paused, stores))


def test_a_replay_that_gives_another_state_is_refused(recorded, folder, new):
    previous, last = catalogue(folder).segments[-2:]
    path = folder / last.name
    checksum = SegmentFile(path).cut.partitions[2].state_checksum
    path.write_bytes(gzip.compress(gzip.decompress(path.read_bytes()).replace(checksum, bytes(16))))
    with pytest.raises(NotRestorable, match=f"{last.name} .* partition 2 differs .* --to {shown(previous.end_ms)}"):
        restore_node(new, str(folder), None, paused=False)
    assert not has_data_directory(new.data_dir)
    restore_node(new, str(folder), shown(previous.end_ms), paused=False)


def test_a_damaged_base_is_named_with_the_time_before_it(recorded, folder, new):
    (folder / (name := base_name(recorded.times[1] + 1))).write_bytes(b"damaged")
    with pytest.raises(NotRestorable, match=f"{name}.* --to {shown(recorded.times[1])}"):
        restore_node(new, str(folder), None, paused=False)
    assert not new.data_dir.exists()


def test_times_that_cannot_mean_one_state_are_refused(folder, new, tmp_path):
    with pytest.raises(UsageError, match="another time on each node"):
        restore_node(member_of(3, "m0", tmp_path), str(folder), "1h ago", paused=False)
    with pytest.raises(UsageError, match="single backup"):
        restore_node(new, str(next(folder.glob("base-*"))), "now", paused=False)


@pytest.mark.asyncio
async def test_only_the_same_log_continues_a_cut(old):
    async with running(old) as replicas:
        (first,) = await segment(replicas, ReadSegmentRequest())
        for field, value in (("entry_digest", b"another"), ("generation", 1), ("index", 10**6)):
            request = ReadSegmentRequest(after=first.cut, even_if_idle=True)
            setattr(request.after.partitions[1], field, value)
            with pytest.raises(Rejection) as refused:
                await segment(replicas, request)
            assert refused.value.code is Code.NOT_FOUND, field
        request.after.cluster_id = "another"
        with pytest.raises(Rejection, match="its own destination"):
            await segment(replicas, request)


@pytest.mark.asyncio
async def test_an_idle_cluster_gets_no_cut_and_a_backup_can_be_forgotten(old):
    async with running(old) as replicas:
        request, administration = ReadSegmentRequest(), Administration(replicas, old)
        while parts := await segment(replicas, request):
            request.after.CopyFrom(parts[0].cut)
        assert (await administration.status()).restorable_ms
        await administration.forget_continuous_backup(ForgetContinuousBackupRequest())
        assert not (await administration.status()).restorable_ms


@pytest.mark.asyncio
async def test_the_log_continues_during_a_base_and_the_old_base_expires(old, folder, new):
    (first,), may_continue = catalogue(folder).bases, asyncio.Event()
    async with running(old) as replicas, following(replicas, folder, may_continue.wait, 0, 0) as notes:
        await until(lambda: any("taking a base" in each for each in notes))
        time_ms = await next_cut(folder, replicas)
        assert catalogue(folder).chain(time_ms).end_ms == time_ms
        may_continue.set()
        await until(lambda: first not in catalogue(folder).bases)


@pytest.mark.slow
@pytest.mark.asyncio
@pytest.mark.parametrize("cause", ["another log", "a lost segment"])
async def test_a_gap_starts_a_new_base(old, folder, new, cause):
    if cause == "another log":
        path = folder / catalogue(folder).segments[-1].name
        cut = SegmentFile(path).cut
        cut.partitions[0].entry_digest = b"another"
        with path.open("wb") as file, closing(SegmentWriter(file)) as writer:
            writer.add(SegmentPart(cut=cut))
    else:
        (folder / catalogue(folder).segments[-2].name).unlink()
    async with running(old) as replicas, following(replicas, folder):
        await until(lambda: len(catalogue(folder).bases) == 2)
        await next_cut(folder, replicas)
    assert len(catalogue(folder).periods()) == 2
    restore_node(new, str(folder), None, paused=False)


@pytest.mark.slow
@pytest.mark.asyncio
async def test_an_empty_namesake_neither_continues_a_log_nor_counts_it(old, folder):
    shutil.rmtree(old.data_dir)
    after = SegmentFile(folder / catalogue(folder).segments[-1].name).cut
    async with running(old) as replicas:
        for _ in "with a founding", "as 0.5.0 wrote it":
            with pytest.raises(Rejection, match="also named"):
                await segment(replicas, ReadSegmentRequest(after=after, restorable_ms=after.time_ms))
            after.ClearField("founding")
        assert not (await Administration(replicas, old).status()).restorable_ms


@pytest.mark.slow
@pytest.mark.asyncio
async def test_a_restored_cluster_continues_in_the_destination(recorded, folder, new, tmp_path, monkeypatch):
    monkeypatch.setattr(watch, "QUIET_S", 0)
    monkeypatch.setattr(archiver, "LOOK_EVERY_S", 0.01)
    restore_node(new, str(folder), None, paused=False)
    async with running(new) as replicas, following(replicas, folder, keep_s=86_400, take_over=new.cluster_id):
        await until(lambda: len(owners.owners(Directory(folder))) == 2)
    for name, to in (new.cluster_id, None), (OLD, shown(recorded.times[0])):
        third = configuration(tmp_path / f"from-{name}", cluster_id="third")
        assert f"from cluster {name} as of" in restore_node(third, str(folder), to, paused=False)
