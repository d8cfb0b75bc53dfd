"""Records a continuous backup of three real partitions in this process."""

import asyncio
import shutil
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from konik.api.pb.continuous_backup_pb2 import ReadSegmentRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster.operations.administration import Administration
from konik.cluster.recovery import backup_file
from konik.sdk import Workflow
from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup import archiver
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue
from konik.sdk.admin.continuous_backup.segment_file import SegmentWriter
from konik.sdk.transport.failover import Servers
from konik.sdk.transport.statuses import from_status
from konik.statemachine.rejection import Code, Rejection
from tests.polling import until
from tests.unit.cluster.recovery.backup_making import OLD, configuration
from tests.unit.cluster.recovery.partition_making import RUNS, running


def catalogue(folder: Path) -> Catalogue:
    return Catalogue.of(Directory(folder).names(NAMES))


async def next_cut(folder: Path, replicas) -> int:
    """Waits until the backup has everything that was acknowledged, and returns that cut's time."""
    now_ms = max(each.replica.services.machine.time_ms for each in replicas)
    await until(lambda: catalogue(folder).end_ms > now_ms)
    first_ms = catalogue(folder).end_ms  # This cut may have begun earlier.
    await until(lambda: catalogue(folder).end_ms > first_ms)
    return catalogue(folder).end_ms


async def segment(replicas, request: ReadSegmentRequest):
    return [part async for part in Administration(replicas, replicas.config).read_segment(request)]


@asynccontextmanager
async def following(replicas, folder: Path, before_base=lambda: asyncio.sleep(0), keep_s=60, base_every_s=60, **more):
    """Runs an archiver, and yields its notes."""

    async def read_segment(client, address, request, file, silence_s, recipients=()):
        try:
            parts = await segment(replicas, request)
        except Rejection as refusal:
            raise from_status("ReadSegment", grpc.StatusCode[refusal.code.name], refusal.message) from None
        with closing(SegmentWriter(file, recipients)) as writer:
            for part in parts:
                writer.add(part)
        return parts[0].cut

    async def write_backup(client, file, *_, **__):
        await before_base()
        file.write((await replicas.back_up(folder.parent / "base")).read_bytes())
        file.seek(0)
        return backup_file.read_head(file)

    notes, client = [], SimpleNamespace(servers=Servers(["unused:1"]))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(archiver, "read_segment", read_segment)
        patch.setattr(archiver, "write_backup", write_backup)
        patch.setattr(archiver, "reachable_servers", lambda client: asyncio.sleep(0, []))
        patch.setattr(archiver, "send_report", lambda *_: asyncio.sleep(0))
        for name in ("CUT_EVERY_S", "IDLE_CUT_EVERY_S", "RETRY_S", "BASE_PAUSE_S"):
            patch.setattr(archiver, name, 0)
        options = {"keep_s": keep_s, "base_every_s": base_every_s, "on_stored": notes.append, "note": notes.append}
        task = asyncio.create_task(
            archiver.Archiver(client, Directory(folder), destination=str(folder), **options, **more).run()
        )
        try:
            yield notes
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    """A stopped node, its backup, and the time after each of RUNS. The runs started while no archiver ran."""
    directory, times = tmp_path_factory.mktemp("old"), []
    folder = directory / "backup"

    async def record() -> None:
        async with running(configuration(directory / "data", cluster_id=OLD)) as replicas:
            await replicas.call(0, "PutWfSpec", Workflow("nap", lambda wf: wf.sleep(3600)).compile())
            async with following(replicas, folder):
                await until(lambda: catalogue(folder).bases)
            for number, run in enumerate(RUNS):
                assert (await replicas.call(number, "RunWf", RunWfRequest(wf_spec_name="nap", id=run))).code is Code.OK
                async with following(replicas, folder):
                    times.append(await next_cut(folder, replicas))

    asyncio.run(record())
    assert len(catalogue(folder).bases) == 1, "a restart of the archiver needs no base"
    return SimpleNamespace(directory=directory, times=times)


@pytest.fixture
def folder(recorded, tmp_path) -> Path:
    return shutil.copytree(recorded.directory / "backup", tmp_path / "backup")


@pytest.fixture
def new(tmp_path):
    return configuration(tmp_path / "new")
