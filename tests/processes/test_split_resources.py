"""A split stays within the disk space that its check demands, and within the node's memory."""

import asyncio
import os
import re
import subprocess
import sys
import threading
import urllib.request
from contextlib import suppress
from pathlib import Path

import pytest
from littlehorse.model import RunWfRequest
from littlehorse.workflow import WorkflowThread

from konik.cluster.partitions.split.directory import SPARE_BYTES
from konik.cluster.store.checkpoint import deletion_growth_bytes
from konik.sdk import Client
from konik.sdk.admin.compaction import compact_replica
from tests.polling import eventually
from tests.processes.commands import konik_split
from tests.processes.published_client import PublishedClient, value
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

RUNS = int(os.environ.get("KONIK_SPLIT_RUNS", "5000"))
AT_ONCE = 100


def stores_its_input(wf: WorkflowThread) -> None:
    for number in range(4):
        wf.declare_str(f"part{number}")


def start_runs(address: str) -> None:
    variables = {f"part{number}": value("x" * 1_000) for number in range(4)}
    with PublishedClient(address) as client:
        client.deploy("stores", stores_its_input)
        request = RunWfRequest(wf_spec_name="stores", variables=variables)
        for _ in range(RUNS // AT_ONCE):
            for call in [client.stub.RunWf.future(request) for _ in range(AT_ONCE)]:
                call.result()


def compact(address: str, partition: int) -> None:
    async def run() -> None:
        async with Client(address) as client:
            progress = [each async for each in compact_replica(client, address, partition)]
        assert not progress[-1].reason

    asyncio.run(run())


def disk_bytes(directory: Path) -> int:
    total = 0
    for folder, _, names in os.walk(directory):
        for name in names:
            with suppress(FileNotFoundError):
                total += Path(folder, name).stat().st_blocks * 512
    return total


@pytest.mark.fuzz
def test_the_disk_space_of_a_split(tmp_path: Path) -> None:
    """The partition is compacted first, which is the worst case: neither half has a free page to reuse."""
    with Cluster(tmp_path, size=1) as cluster:
        (node,) = cluster.bootstrap().nodes
        start_runs(node.client)
        compact(node.client, 0)
        state, before, sizes = node.figures.state_bytes, disk_bytes(node.data), []
        split = threading.Thread(target=konik_split, args=(node.client, 0))
        split.start()
        while split.is_alive():
            split.join(0.1)
            sizes.append(disk_bytes(node.data))
        backup = (sys.executable, "-m", "konik.sdk.cli", "backup", str(tmp_path / "backup"), "--server", node.client)
        subprocess.run(backup, check=True, capture_output=True)  # It forces a checkpoint of the last deletions.
        sizes.append(disk_bytes(node.data))
        for partition in (0, 1):
            compact(node.client, partition)
        added, after = max(sizes) - before, disk_bytes(node.data)
    print(f"state {state >> 20} MiB; the split adds {added >> 20} MiB; compacted, {after >> 20} of {before >> 20} MiB")
    assert state < added < state + 2 * deletion_growth_bytes(state) + SPARE_BYTES // 8
    assert after < 1.2 * before


def test_the_processes_share_the_memory_after_a_split_and_one_too_many_is_refused(tmp_path: Path) -> None:
    with Cluster(tmp_path, size=1, memory_bytes="1200MiB") as cluster:
        (node,) = cluster.bootstrap().nodes

        def limits() -> list[float]:
            with urllib.request.urlopen(f"http://{cluster.http[node.name]}/metrics", timeout=5) as answer:
                found = re.findall(r"^konik_memory_limit_bytes\S* (\S+)$", answer.read().decode(), re.MULTILINE)
            return [float(each) / 2**20 for each in found]

        assert limits() == [1200]
        assert konik_split(node.client, 0).returncode == 0
        eventually(lambda: limits() == [400, 400], "each replica and the gateway have a third")
        refused = konik_split(node.client, 1)
        assert refused.returncode == 1 and "set it to at least 1536 MiB" in refused.stderr
