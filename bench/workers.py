"""The benchmarks' workers: one uses the protocol of LittleHorse's workers, and one that of Konik's SDK."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from enum import StrEnum

import grpc.aio

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import (
    PollTaskRequest,
    PollTaskResponse,
    RegisterTaskWorkerRequest,
    ReportTaskRun,
    ScheduledTask,
)
from konik.api.pb.worker_pb2 import WorkRequest, WorkResponse
from konik.bench.load import TASK, Background, RawClient
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.transport.channels import address_of
from konik.sdk.transport.connection import SERVICE
from konik.sdk.worker.streams import WORK

REOPEN_S = 0.1


def _poll_for(task: str) -> PollTaskRequest:
    return PollTaskRequest(task_def_id=TaskDefId(name=task), client_id="bench-worker")


WORKER = _poll_for(TASK)

Handle = Callable[[ScheduledTask, str], Awaitable[None] | None]
Do = Callable[[ScheduledTask, str], ReportTaskRun]
WhenStored = Callable[[ReportTaskRun], None]


class Protocol(StrEnum):
    """The worker's protocol: Konik's Work streams, or LittleHorse's PollTask and ReportTask."""

    KONIK = "konik"
    LITTLEHORSE = "littlehorse"


class ReportRefused(KonikError):
    """A report was not stored, or its stream ended before it was."""


async def _hosts(client: Client, poll: PollTaskRequest) -> list[str]:
    """Registers the worker, and returns the node addresses in the reply."""
    request = RegisterTaskWorkerRequest(task_worker_id=poll.client_id, task_def_id=poll.task_def_id)
    answer = await client.register_task_worker(request)
    return [address_of(host.host, host.port) for host in answer.your_hosts]


class PollingWorker:
    """Works like LittleHorse's workers: it has several PollTask streams to every node, with one poll on each.

    It calls `handle` with each task and the address of the node that delivered it, awaits its result if it has
    one, and polls again. It reopens a broken stream sooner than LittleHorse's workers do.
    """

    def __init__(self, wire: RawClient, handle: Handle, streams_per_node: int, task: str = TASK) -> None:
        self._wire = wire
        self._handle = handle
        self._streams_per_node = streams_per_node
        self._poll = _poll_for(task)
        self._streams: list[asyncio.Task[None]] = []

    async def start(self, client: Client) -> list[str]:
        """Registers the worker, and opens streams to all nodes. Returns their addresses."""
        hosts = await _hosts(client, self._poll)
        for host, _ in itertools.product(hosts, range(self._streams_per_node)):
            self._streams.append(asyncio.create_task(self._keep_polling(host)))
        return hosts

    async def stop(self) -> None:
        for stream in self._streams:
            stream.cancel()
        await asyncio.gather(*self._streams, return_exceptions=True)

    async def _keep_polling(self, address: str) -> None:
        while True:
            try:
                await self._poll_until_broken(address)
            except grpc.aio.AioRpcError, asyncio.InvalidStateError:
                pass  # The node is down, and will be restarted.
            await asyncio.sleep(REOPEN_S)

    async def _poll_until_broken(self, address: str) -> None:
        call, poll = self._wire.stream(address, SERVICE + "PollTask"), self._poll.SerializeToString()
        while True:
            await call.write(poll)
            answer = await call.read()
            if not isinstance(answer, bytes):
                return
            response = PollTaskResponse.FromString(answer)
            if response.HasField("result") and (handling := self._handle(response.result, address)) is not None:
                await handling


async def _work(wire: RawClient, address: str, first: WorkRequest, do: Do, stored: WhenStored) -> None:
    """Works like Konik's SDK, on the one Work stream to a node.

    All reports for the tasks of one message are sent in one message, with as many new polls. If the stream breaks, the
    benchmark fails.
    """
    call = wire.stream(address, WORK)
    await call.write(first.SerializeToString())
    numbers, unanswered = itertools.count(1), dict[int, ReportTaskRun]()
    while isinstance(raw := await call.read(), bytes):
        answer = WorkResponse.FromString(raw)
        for number in answer.accepted:
            stored(unanswered.pop(number))
        for refused in answer.refused:
            raise ReportRefused(f"a report was refused at {address}: {refused.message}")
        if answer.tasks:
            reports = [do(task, address) for task in answer.tasks]
            for report in reports:
                unanswered[next(numbers)] = report
            await call.write(WorkRequest(reports=reports, polls=len(reports)).SerializeToString())
    raise ReportRefused(f"the stream to {address} has ended")


@asynccontextmanager
async def reporting_worker(
    client: Client,
    protocol: Protocol,
    wire: RawClient,
    background: Background,
    do: Do,
    stored: WhenStored,
    polls_per_node: int,
    task: str = TASK,
    blocks: bool = False,
) -> AsyncIterator[list[str]]:
    """Runs a worker of either protocol, and yields its nodes. Afterwards it cancels `background` and closes `wire`.

    It calls `do` with each task and the address of the node that has delivered it, and `do` returns the report.
    `stored` is called with each report that the cluster has stored. With `blocks`, a PollTask stream polls again only
    when its report is stored.
    """

    async def call(report: ReportTaskRun, address: str) -> None:
        await wire.call(address, "ReportTask", report.SerializeToString())
        stored(report)

    def handle(task: ScheduledTask, address: str) -> Awaitable[None] | None:
        reporting = background.spawn(call(do(task, address), address))
        return reporting if blocks else None

    poll, polling = _poll_for(task), PollingWorker(wire, handle, polls_per_node, task)
    try:
        if protocol is Protocol.KONIK:
            hosts = await _hosts(client, poll)
            for host in hosts:
                background.spawn(_work(wire, host, WorkRequest(worker=poll, polls=polls_per_node), do, stored))
        else:
            hosts = await polling.start(client)
        yield hosts
    finally:
        await polling.stop()
        await background.cancel()
        await wire.close()
