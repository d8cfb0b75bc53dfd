"""A node that answers as a test tells it to, over real gRPC on a loopback port; and a clock that a test owns."""

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import grpc
import pytest
import pytest_asyncio
from google.rpc.error_details_pb2 import RetryInfo
from google.rpc.status_pb2 import Status

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.overview_pb2 import MachineVersion
from konik.api.pb.task_requests_pb2 import (
    LHHostInfo,
    RegisterTaskWorkerResponse,
    ReportTaskRun,
    ScheduledTask,
)
from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.api.pb.worker_pb2 import HeldAttempt, WorkRequest, WorkResponse
from konik.sdk import Client, to_value
from konik.sdk.resources.modules import LANGUAGE

Unary = Callable[[bytes, Any], Awaitable[bytes]]
NOW_MS = "1700000000000"
PATIENCE_S = 10


GRPC: Any = grpc
"""What its stubs leave open is not looked at."""


async def unimplemented(request: bytes, context: Any) -> bytes:
    await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")


async def newest(request: bytes, context: Any) -> bytes:
    return MachineVersion(active=LANGUAGE, supported=LANGUAGE).SerializeToString()


class Node:
    """One fake server. `answers` maps RPC names to coroutines; `calls` lists what came, with its metadata."""

    def __init__(self) -> None:
        self.answers: dict[str, Unary] = {"GetMachineVersion": unimplemented}
        self.streams: dict[str, Any] = {}
        self.calls: list[tuple[str, bytes, dict[str, str]]] = []
        self.address = ""
        self.leader: str | None = None
        self.cluster: str | None = None
        self._server: Any = None

    def service(self, details: Any) -> Any:
        name = details.method.rsplit("/", 1)[1]
        if name in self.streams:
            return GRPC.stream_stream_rpc_method_handler(self.streams[name])

        async def answer(request: bytes, context: Any) -> bytes:
            self.calls.append((name, request, dict(context.invocation_metadata())))
            leader = () if self.leader is None else (("konik-leader", self.leader),)
            cluster = () if self.cluster is None else (("konik-cluster", self.cluster),)
            context.set_trailing_metadata((("konik-time", NOW_MS), *leader, *cluster))
            if name not in self.answers:
                return b""
            return await self.answers[name](request, context)

        return GRPC.unary_unary_rpc_method_handler(answer)

    async def start(self) -> None:
        self._server = GRPC.aio.server()
        self._server.add_generic_rpc_handlers((self,))
        port = self._server.add_insecure_port(self.address or "127.0.0.1:0")
        self.address = f"127.0.0.1:{port}"
        await self._server.start()

    async def stop(self) -> None:
        await self._server.stop(None)

    def named(self, name: str) -> list[tuple[str, bytes, dict[str, str]]]:
        return [call for call in self.calls if call[0] == name]


async def throttle(context: Any) -> bytes:
    """Refuses a call, to be made again after half a second."""
    info, status = RetryInfo(), Status(code=8, message="slow down")
    info.retry_delay.nanos = 500_000_000
    status.details.add().Pack(info)
    context.set_trailing_metadata((("grpc-status-details-bin", status.SerializeToString()),))
    await context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "slow down")
    raise AssertionError


class FakeClock:
    """Sleeping takes no time, but is written down and moves the clock."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.slept: list[float] = []

    def monotonic(self) -> float:
        return self.now

    async def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        self.now += seconds
        await asyncio.sleep(0)


def scheduled(guid: str, *values: object, attempt: int = 0) -> ScheduledTask:
    variables = [VarNameAndVal(value=to_value(value)) for value in values]
    id, never_late = TaskRunId(task_guid=guid), 2 * int(NOW_MS)
    return ScheduledTask(task_run_id=id, attempt_number=attempt, variables=variables, assigned_ms=never_late)


class Tasks:
    """The Work stream of a node: hands out what a test puts in, and tells of every poll, report and end."""

    def __init__(self) -> None:
        self.messages: list[WorkRequest] = []
        self.reports: asyncio.Queue[ReportTaskRun] = asyncio.Queue()
        self._waiting: list[bytes] = []
        self.opened = asyncio.Event()
        self.polled = asyncio.Event()
        self.withdrawn = asyncio.Event()
        self.ended = asyncio.Event()
        self.code: grpc.StatusCode | None = None
        """What is answered to reports instead of taking them; None: they are taken."""
        self.silent = False
        """Reports are not answered at all."""
        self.timeout_s = 60
        """Of every attempt."""
        self._task_def = ""
        self.queue: list[ScheduledTask] = []
        self._notices: list[WorkResponse] = []
        self._on_their_way: list[ScheduledTask] = []
        self._writing = asyncio.Lock()
        self._stirred = asyncio.Event()

    @property
    def polls(self) -> int:
        return len(self._waiting)

    def put(self, guid: str, *values: object, attempt: int = 0) -> None:
        self.queue.append(scheduled(guid, *values, attempt=attempt))
        self._stirred.set()

    def cancel(self, guid: str, attempt: int = 0, *, kill: bool = False) -> None:
        notice = HeldAttempt(task_run_id=TaskRunId(task_guid=guid), attempt_number=attempt, is_killed=kill)
        self.notify(WorkResponse(cancelled=[notice]))

    def notify(self, notices: WorkResponse) -> None:
        self._notices.append(notices)
        self._stirred.set()

    def put_on_its_way(self, guid: str) -> None:
        """This one arrives just when the worker has said that it takes no more."""
        self._on_their_way.append(scheduled(guid))

    async def serve(self, requests: Any, context: Any) -> None:
        """Gives as many tasks as were asked for; ends when the worker has said that it asks for no more."""
        await context.send_initial_metadata(())
        self.opened.set()
        self._waiting = []
        reading = asyncio.create_task(self._read(requests, context))
        reading.add_done_callback(lambda _: self._stirred.set())
        while not reading.done():
            while self.polls and self.queue:
                await self._give(self.queue.pop(0), context)
            while self._notices:
                await self._write(self._notices.pop(0), context)
            self._stirred.clear()
            await self._stirred.wait()
        self.ended.set()

    async def _give(self, task: ScheduledTask, context: Any) -> None:
        task.task_def_id.name, poll = self._task_def, self._waiting.pop(0) if self._waiting else b""
        await self._write(WorkResponse(tasks=[task], timeouts_s=[self.timeout_s], shared_polls=[poll]), context)

    async def _write(self, answer: WorkResponse, context: Any) -> None:
        async with self._writing:  # gRPC takes one message at a time
            await context.write(answer.SerializeToString())

    async def _read(self, requests: Any, context: Any) -> None:
        number = 0
        async for raw in requests:
            message = WorkRequest.FromString(raw)
            self.messages.append(message)
            if message.HasField("worker"):
                self._task_def = message.tasks.queues[0].task_def
            answer = WorkResponse()
            for report in message.reports:
                number += 1
                if self.code is not None:
                    answer.refused.add(number=number, code=self.code.value[0], message="no")
                    continue
                self.reports.put_nowait(report)
                answer.accepted.append(number)
            if answer.ByteSize() and not self.silent:
                await self._write(answer, context)
            self._waiting += message.shared_polls
            if message.withdraws:
                while self._on_their_way:
                    await self._give(self._on_their_way.pop(0), context)
                self._waiting = []
                await self._write(WorkResponse(has_withdrawn=True), context)
                self.withdrawn.set()
            if message.shared_polls:
                self.polled.set()
            self._stirred.set()

    async def next(self) -> ReportTaskRun:
        return await asyncio.wait_for(self.reports.get(), PATIENCE_S)


class Reports:
    """The ReportTask of a node, for reports that a stream did not take."""

    def __init__(self) -> None:
        self.came: asyncio.Queue[ReportTaskRun] = asyncio.Queue()

    async def __call__(self, request: bytes, context: Any) -> bytes:
        self.came.put_nowait(ReportTaskRun.FromString(request))
        return b""

    async def next(self) -> ReportTaskRun:
        return await asyncio.wait_for(self.came.get(), PATIENCE_S)


def _serve(nodes: list[Node], named: list[Node] | None = None) -> tuple[list[Tasks], list[Reports]]:
    """Has every node serve a worker; heartbeats name the nodes `named`, by default all."""
    hosts = [LHHostInfo(host="127.0.0.1", port=int(node.address.split(":")[1])) for node in named or nodes]

    async def heartbeat(request: bytes, context: Any) -> bytes:
        return RegisterTaskWorkerResponse(your_hosts=hosts).SerializeToString()

    streams, reports = [Tasks() for _ in nodes], [Reports() for _ in nodes]
    for node, stream, report in zip(nodes, streams, reports, strict=True):
        node.streams["Work"] = stream.serve
        node.answers.update(RegisterTaskWorker=heartbeat, ReportTask=report, GetMachineVersion=newest)
    return streams, reports


Serve = Callable[..., tuple[list[Tasks], list[Reports]]]


@pytest.fixture
def serve() -> Serve:
    """Has nodes serve a worker."""
    return _serve


@pytest.fixture
def clock() -> FakeClock:
    return FakeClock()


@pytest_asyncio.fixture
async def nodes() -> AsyncIterator[list[Node]]:
    """Three nodes that are up."""
    started = [Node(), Node(), Node()]
    for node in started:
        await node.start()
    yield started
    for node in started:
        await node.stop()


@pytest_asyncio.fixture
async def client(nodes: list[Node], clock: FakeClock) -> AsyncIterator[Client]:
    """A client of the three nodes, with a seeded chance and a clock that does not wait."""
    async with Client([node.address for node in nodes], clock=clock, chance=random.Random(7)) as made:
        yield made
