"""A node that gets SIGTERM leaves nothing to apply again, and no work that could fail."""

import asyncio
import json
from pathlib import Path

import pytest

from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster import config
from konik.cluster.data_directory import BootstrapMode
from konik.cluster.partitions.placement import founding
from konik.sdk import Client
from konik.sdk.transport.connection import SERVICE
from konik.server import process
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_clean_stop_writes_a_checkpoint(tmp_path: Path, size: int) -> None:
    with Cluster(tmp_path, size, checkpoint_seconds=3_600.0) as cluster:
        cluster.bootstrap()
        with PublishedClient(cluster.addresses[0]) as client:
            client.put_task_def("kept")
        applied = {node: node.figures.applied_index for node in cluster.nodes}
        for node in applied:  # The last of three has no leader.
            node.terminate()
        for node, index in applied.items():
            node.start()
            eventually(lambda node=node: node.logged_since_start("node started"), "the node starts")
            *_, started = (line for line in node.log.read_text().splitlines() if "node started" in line)
            assert json.loads(started)["applied"] >= index > 0


@pytest.mark.slow
@pytest.mark.asyncio
async def test_no_background_work_outlives_the_store(tmp_path, monkeypatch):
    """Work that woke up between the closing of the store and the exit would end the process with an error."""
    monkeypatch.setattr(process.runtime, "tune_garbage_collector", lambda: None)
    peer, address = (f"127.0.0.1:{each}" for each in free_ports(2))
    (file := tmp_path / "konik.toml").write_text(
        f'cluster_id = "c"\nnode = "a"\ndata_dir = "{tmp_path}/data"\n'
        f'[members.a]\npeer = "{peer}"\nclient = "{address}"\n'
    )
    founding.make_node_directory(settings := config.load(file), BootstrapMode.ALONE)
    before, stop = asyncio.all_tasks(), asyncio.Event()
    serving = asyncio.create_task(process._serve(settings, stop))
    async with Client(address) as client:
        await client.call("PutTaskDef", PutTaskDefRequest(name="idle"), TaskDef)
        polls = client.channel(address).stream_stream(SERVICE + "PollTask")()
        await polls.write(PollTaskRequest(task_def_id={"name": "idle"}, client_id="w").SerializeToString())
        while not any("heartbeats" in each.get_name() for each in asyncio.all_tasks()):
            await asyncio.sleep(0.01)
        stop.set()
        await serving
        left = [each for each in asyncio.all_tasks() - before if "keep_running" in repr(each)]
        assert [each.get_name() for each in left if not each.cancelling()] == []
