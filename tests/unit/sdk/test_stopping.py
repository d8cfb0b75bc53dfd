"""However a worker is stopped: what it has begun is finished and reported, and the rest goes to other workers."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any

import pytest

from konik.api.pb.enums_pb2 import TaskStatus
from konik.sdk import Client, Worker, WorkerError, task
from tests.unit.sdk.conftest import Node, Serve

pytestmark = pytest.mark.asyncio
PATIENCE_S = 10


class Work:
    """An attempt that has begun and ends when a test says so."""

    def __init__(self) -> None:
        self.begun, self.go = asyncio.Event(), asyncio.Event()

        @task
        async def slow() -> str:
            self.begun.set()
            await self.go.wait()
            return "done"

        self.task = slow


async def stops(worker: Worker, running: asyncio.Task[None]) -> None:
    worker.stop()


async def stops_from_a_thread(worker: Worker, running: asyncio.Task[None]) -> None:
    await asyncio.to_thread(worker.stop)


async def cancels(worker: Worker, running: asyncio.Task[None]) -> None:
    running.cancel()


@pytest.mark.parametrize("way", [stops, stops_from_a_thread, cancels])
async def test_what_has_begun_is_finished_and_reported(
    nodes: list[Node], serve: Serve, way: Callable[..., Any]
) -> None:
    streams, _ = serve(nodes[:1])
    streams[0].put("t")
    work = Work()
    async with Client(nodes[0].address) as client:
        worker = Worker(client, [work.task])
        running = asyncio.create_task(worker.run())
        await asyncio.wait_for(work.begun.wait(), PATIENCE_S)
        await way(worker, running)
        await asyncio.wait_for(streams[0].withdrawn.wait(), PATIENCE_S)
        work.go.set()
        assert (await streams[0].next()).output.str == "done"
        await asyncio.wait([running], timeout=PATIENCE_S)
        assert running.cancelled() == (way is cancels)


async def test_leaving_the_context_finishes_what_has_begun(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes[:1])
    streams[0].put("t")
    work = Work()
    async with Client(nodes[0].address) as client:
        async with Worker(client, [work.task]):
            await asyncio.wait_for(work.begun.wait(), PATIENCE_S)
            asyncio.get_running_loop().call_later(0.05, work.go.set)
        assert streams[0].reports.get_nowait().output.str == "done"


async def test_an_attempt_that_arrives_as_the_worker_stops_is_handed_back(nodes: list[Node], serve: Serve) -> None:
    streams, reports = serve(nodes[:1])
    streams[0].put_on_its_way("t")
    async with Client(nodes[0].address) as client:
        async with Worker(client, [Work().task]):
            await asyncio.wait_for(streams[0].polled.wait(), PATIENCE_S)
        report = reports[0].came.get_nowait()
    assert (report.task_run_id.task_guid, report.status) == ("t", TaskStatus.TASK_PENDING)


begun = threading.Event()


@task(name="endless")
async def async_endless() -> None:
    begun.set()
    await asyncio.Event().wait()


@task
def endless() -> None:
    begun.set()
    threading.Event().wait()


@pytest.mark.parametrize("target", [endless, async_endless], ids=["def", "async def"])
async def test_after_the_grace_period_what_still_runs_is_given_up_and_reported(
    nodes: list[Node], serve: Serve, target: Any
) -> None:
    streams, _ = serve(nodes[:1])
    streams[0].put("t")
    begun.clear()
    async with Client(nodes[0].address) as client:
        async with Worker(client, [target], grace_s=0.05):
            await asyncio.to_thread(begun.wait, PATIENCE_S)
        report = streams[0].reports.get_nowait()
    assert report.status == TaskStatus.TASK_FAILED
    assert "its worker was stopped" in report.error.message


async def test_a_second_cancellation_ends_a_worker_at_once(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes[:1])
    streams[0].put("t")
    work = Work()
    async with Client(nodes[0].address) as client:
        running = asyncio.create_task(Worker(client, [work.task], grace_s=3600).run())
        await asyncio.wait_for(work.begun.wait(), PATIENCE_S)
        running.cancel()
        await asyncio.wait_for(streams[0].withdrawn.wait(), PATIENCE_S)
        running.cancel()
        await asyncio.wait([running], timeout=PATIENCE_S)
        assert running.cancelled()


async def test_a_worker_that_is_stopped_before_a_server_answers_ends() -> None:
    async with Client("127.0.0.1:1") as client:
        worker = Worker(client, [Work().task])
        running = asyncio.create_task(worker.run())
        await asyncio.sleep(0.01)
        worker.stop()
        await asyncio.wait_for(running, PATIENCE_S)


async def test_a_worker_runs_once(nodes: list[Node], serve: Serve) -> None:
    serve(nodes[:1])
    async with Client(nodes[0].address) as client:
        worker = Worker(client, [Work().task])
        async with worker:
            pass
        with pytest.raises(WorkerError, match="create a new one"):
            await worker.run()
