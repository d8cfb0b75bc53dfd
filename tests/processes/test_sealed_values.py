"""The marker search against a real node: its log, its state, its own log lines, a backup and the feed."""

import asyncio
import subprocess
import sys
from compression import zstd
from contextlib import contextmanager

import pytest

from konik.cluster.recovery import backup_file
from konik.sdk import Client, Interceptor, RunFailed, Worker, configure_values, task, task_context, workflow
from tests.compressed import frames_in
from tests.processes.client_clusters import client_cluster
from tests.shared_lists import SharedList
from tests.workflows.envelopes.clinic import KEY, files
from tests.workflows.sealing.faults import FAULTS, call, call_async, flow
from tests.workflows.sealing.marker import MARKER, has_marker, sentry_of_the_guide, watching
from tests.workflows.sealing.shapes import SUPPORTED, build

pytestmark = [pytest.mark.slow, pytest.mark.asyncio, pytest.mark.filterwarnings("ignore")]

PLAIN = "a value that is not sealed"
SHAPES = [build("str", ("model", name)) for name in sorted(SUPPORTED - {"masked"})]
"""A mask would hide the whole value from the feed."""
Everything = tuple[*(kind for kind, _ in SHAPES)]


@task
def carry(value: Everything, note: str) -> Everything:
    task_context().log(value)
    task_context().checkpoint(repr, value)
    return value


@workflow
def carried(value: Everything, note: str) -> Everything:
    return carry(value, note)


leaks_of_children = SharedList("leaks")


class Watched(Interceptor):
    """The guide's interceptor, in a form that a child process can import. It also searches that child's exports."""

    sentry = sentry_of_the_guide()
    around_start, around_task = sentry.around_start, sentry.around_task

    @contextmanager
    def around_process(self):
        with watching(has_stacks=True) as exports:
            yield
        leaks_of_children.append(exports.leaks())


def unpacked(backup):
    with backup.open("rb") as file:
        snapshots = backup_file.snapshots(backup_file.read_head(file))
        copies = [b"".join(backup_file.read_copy(file, each)) for each in snapshots]
    return backup.read_bytes() + b"".join(map(zstd.decompress, copies))


def with_blocks(content):
    """Appends the content of every compressed block, also of those in free pages."""
    return b"".join([content, *frames_in(content)])


@pytest.mark.sampled(1)
async def test_nothing_outside_the_process_has_the_marker(tmp_path, request, processes):
    leaks_of_children.clear()
    request.addfinalizer(configure_values)
    configure_values(objects=tmp_path / "objects", keys={"one": KEY})
    faults = [each for each in FAULTS if not each.startswith("back-off") and each != "result"]
    with client_cluster(tmp_path / "cluster", size=1) as cluster, watching(has_stacks=True) as exports:
        cluster.bootstrap()
        async with Client(cluster.addresses, interceptors=[Watched()]) as client:
            await client.subscribe("all")
            await client.deploy(carried, flow)
            value = tuple(each for _, each in SHAPES)  # Only now: the stack of a deploy's warning has this frame.
            async with Worker(client, [carry, call, call_async], processes=processes):
                assert await (await carried.start(client, value, PLAIN)).result(timeout=60) == value
                runs = [await flow.start(client, MARKER, each, one) for each in faults for one in (False, True)]
                for is_async in (False, True):  # The workflow ignores a result that is lost.
                    await (await flow.start(client, MARKER, "result", is_async)).result(timeout=120)
                for run in runs:
                    with pytest.raises(RunFailed):
                        await run.result(timeout=120)
            with pytest.raises(RunFailed, match=f"503 for {MARKER}"):
                await runs[0].result()
            feed = b"".join([each._message.SerializeToString() async for each in client.changes("all", follow=False)])
        backup = [sys.executable, "-m", "konik.sdk.cli", "backup", tmp_path / "backup", "--server", *cluster.addresses]
        await asyncio.to_thread(subprocess.run, backup, check=True, timeout=60)
        cluster.kill()

    node = b"".join(each.read_bytes() for each in files(tmp_path / "cluster"))
    kept = {"feed": feed, "node": with_blocks(node), "backup": with_blocks(unpacked(tmp_path / "backup"))}
    assert all(PLAIN.encode() in each for each in kept.values()) and exports.events
    assert [name for name, each in kept.items() if has_marker(each)] + exports.leaks() == []
    assert list(leaks_of_children) == ["[]"] * (processes or 0)
