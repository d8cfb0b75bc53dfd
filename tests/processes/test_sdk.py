"""Konik's own client, worker and workflows against real nodes; a node dies, workers are stopped."""

import asyncio
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Client, LHStatus, ThreadBuilder, Worker, Workflow
from tests.processes import task_worker
from tests.processes.client_clusters import PARTITIONS
from tests.processes.counting_workflow import deploy, ended
from tests.processes.server_processes import Cluster, Node
from tests.samples import sample

EXAMPLE = Path(__file__).parents[2] / "examples" / "littlehorse" / "with_konik_builder.py"
SECONDS_MAX = 60.0
TASK_TIMEOUT_DEFAULT_S = 60
RUNS = 30


@pytest.fixture
def leader(cluster: Cluster) -> Node:
    """The leader of a cluster of which all nodes run."""
    cluster.start()
    return cluster.leader()


@pytest.mark.slow
def test_the_example_of_the_sdk_does_what_it_says(cluster: Cluster, leader: Node) -> None:
    servers = ",".join(node.client for node in cluster.nodes)
    ran = subprocess.run([sys.executable, EXAMPLE, servers], capture_output=True, text=True, timeout=SECONDS_MAX)
    assert ran.returncode == 0, ran.stderr
    assert "You are verified." in ran.stdout and "COMPLETED" in ran.stdout


def test_runs_are_completed_while_the_leader_dies(cluster: Cluster, leader: Node) -> None:
    async def story() -> list[WfRun]:
        async with Client(node.client for node in cluster.nodes) as client:
            worker = await deploy(client)
            working = asyncio.create_task(worker.run())
            started = [await client.run_wf("count-to-three") for _ in range(RUNS)]
            leader.kill()
            started += [await client.run_wf("count-to-three") for _ in range(RUNS)]
            leader.start()
            runs = [await ended(client, run.id) for run in started]
            worker.stop()
            await working
            return runs

    runs = asyncio.run(story())
    assert {run.status for run in runs} == {LHStatus.COMPLETED}
    assert len({run.id.id for run in runs}) == 2 * RUNS


@pytest.mark.skipif(PARTITIONS > 1, reason="with several partitions, no node is the leader of all")
def test_a_client_goes_to_the_leader_and_to_its_successor(cluster: Cluster, leader: Node) -> None:
    addresses = sorted((node.client for node in cluster.nodes), key=lambda address: address == leader.client)

    async def story() -> tuple[str, str]:
        async with Client(addresses) as client:
            await deploy(client)
            first = client.servers.order()[0]
            leader.kill()
            for _ in range(2):
                await client.run_wf("count-to-three")
            return first, client.servers.order()[0]

    assert asyncio.run(story()) == (leader.client, cluster.leader().client)


def three_steps(wf: ThreadBuilder) -> None:
    for _ in range(3):
        wf.execute(task_worker.STEP, retries=0)


def hangs(wf: ThreadBuilder) -> None:
    wf.execute(task_worker.HANG, retries=0)


@contextmanager
def worker_process(cluster: Cluster, name: str) -> Iterator[subprocess.Popen[str]]:
    """A worker in a program of its own."""
    servers = ",".join(node.client for node in cluster.nodes)
    command = [sys.executable, task_worker.__file__, servers, name]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def begins(process: subprocess.Popen[str]) -> None:
    """Waits until the worker has begun an attempt."""
    assert process.stdout is not None and process.stdout.readline(), "the worker has ended"


@pytest.mark.parametrize(("number", "code"), sample([(signal.SIGTERM, 0), (signal.SIGINT, -signal.SIGINT)], every=2))
@pytest.mark.slow
def test_a_busy_worker_that_is_stopped_fails_no_run(cluster: Cluster, leader: Node, number: int, code: int) -> None:
    """Without retries a single attempt that is lost would fail its run, and after a minute only."""

    async def story(workers: list[subprocess.Popen[str]]) -> list[WfRun]:
        async with Client(node.client for node in cluster.nodes) as client:
            await Worker(client, [task_worker.slow_step, task_worker.hang]).register()
            await Workflow("three-steps", three_steps).register(client)
            started = []
            begun = asyncio.gather(*(asyncio.to_thread(begins, worker) for worker in workers))
            while not begun.done():  # The first worker to connect could otherwise finish all runs.
                started.append(await client.run_wf("three-steps"))
                await asyncio.wait([begun], timeout=0.1)
            await begun
            started += [await client.run_wf("three-steps") for _ in range(2 * RUNS)]
            workers[0].send_signal(number)
            return [await ended(client, run.id) for run in started]

    with ExitStack() as stack:
        workers = [stack.enter_context(worker_process(cluster, name)) for name in ("stopped", "stays")]
        began = time.monotonic()
        runs = asyncio.run(story(workers))
        assert {run.status for run in runs} == {LHStatus.COMPLETED}
        assert time.monotonic() - began < TASK_TIMEOUT_DEFAULT_S, "another worker has what was handed back at once"
        assert workers[0].wait(SECONDS_MAX) == code


@pytest.mark.slow
def test_a_task_that_hangs_does_not_keep_its_worker(cluster: Cluster, leader: Node) -> None:
    async def story(worker: subprocess.Popen[str]) -> WfRun:
        async with Client(node.client for node in cluster.nodes) as client:
            await Worker(client, [task_worker.slow_step, task_worker.hang]).register()
            await Workflow("hangs", hangs).register(client)
            run = await client.run_wf("hangs")
            await asyncio.to_thread(begins, worker)
            worker.terminate()
            return await ended(client, run.id)

    with worker_process(cluster, "hangs") as worker:
        assert asyncio.run(story(worker)).status == LHStatus.ERROR
        assert worker.wait(SECONDS_MAX) == 0
