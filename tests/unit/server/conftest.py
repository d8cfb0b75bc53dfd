"""The real gRPC door on a loopback port, before a node that tests play themselves."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import grpc
import pytest
import pytest_asyncio
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.cluster_pb2 import BackupDescription, Member, NodeStatus
from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.cluster.callers.cancellations import Cancellations
from konik.cluster.gateway.router import Router
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations import replica as operations
from konik.cluster.operations.administration import Administration
from konik.cluster.partitions.heartbeats import Heartbeats
from konik.cluster.partitions.local import LocalPartition
from konik.server.auth.callers import Listener
from konik.server.grpc.admin import AdminService
from konik.server.grpc.methods import RPCS
from konik.server.grpc.server import OPTIONS, HandlerTable, handlers
from konik.server.grpc.work_stream import PATH as WORK
from konik.statemachine.entry import Delivery, Result, ok, refused
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.topology.routing import SINGLE
from konik.testing.engine import MemoryView

LISTENER = Listener()
"""One where everybody is anonymous."""


PATHS = {rpc.name: path for path, rpc in RPCS.items()}


class FakeStream:
    """What the door does with a poll stream, written down; `bring` is a task that comes."""

    def __init__(self, tenant: str, ready: Callable[[], None]) -> None:
        self.tenant, self._ready = tenant, ready
        self.asked: list[PollTaskRequest] = []
        self.was_written: list[Delivery] = []
        self.given_back: list[Delivery] = []
        self._arrived: deque[Delivery] = deque()
        self.ended = self.is_superseded = False
        self.closed = asyncio.Event()
        self.stirred = asyncio.Event()

    @property
    def outstanding(self) -> int:
        return len(self.asked) - len(self.was_written)

    def ask(self, request: PollTaskRequest) -> None:
        self.asked.append(request)
        self.stirred.set()

    def take(self) -> Delivery | None:
        return self._arrived.popleft() if self._arrived else None

    def written(self, delivery: Delivery) -> None:
        self.was_written.append(delivery)
        self.stirred.set()

    def give_back(self, delivery: Delivery) -> None:
        self.given_back.append(delivery)

    def withdraw(self) -> None:
        del self.asked[len(self.was_written) :]

    def close_if_superseded(self) -> list[PollTaskRequest] | None:
        return self.asked[len(self.was_written) :] if self.is_superseded else None

    def close(self) -> None:
        self.closed.set()

    def bring(self, task: str) -> None:
        run_id = TaskRunId(wf_run_id=WfRunId(id="wf"), task_guid=task)
        task_run = TaskRun(id=run_id, attempts=[TaskAttempt(schedule_time=Timestamp(seconds=1))], timeout_seconds=60)
        self._arrived.append(Delivery("n", b"", 1, 1, 0, task_run))
        self._ready()

    def end(self) -> None:
        self.ended = True
        self._ready()

    async def until(self, holds: Callable[[], bool]) -> None:
        async with asyncio.timeout(5):
            while not holds():
                self.stirred.clear()
                await self.stirred.wait()


def task_in(response: bytes) -> str:
    """The name given to `bring`."""
    return PollTaskResponse.FromString(response).result.task_run_id.task_guid


class FakeBackup:
    """A backup of `size` zeros, which is its own snapshot."""

    def __init__(self, size: int) -> None:
        self.description = BackupDescription(cluster_id="c", node="n1", index=9, size=size)
        self.snapshot = self
        self.reads = 0

    def read(self, offset: int, size: int) -> bytes:
        self.reads += 1
        return bytes(min(size, self.description.size - offset))


class FakeServing:
    """A node of which a test says what it answers: `answer` is called for each command and query."""

    def __init__(self) -> None:
        self.now_ms = 1_234
        self.leader_elsewhere: str | None = None
        self.draining = False
        self.calls: list[tuple[str, Any, bytes, float | None]] = []
        self.answer: Callable[[], Any] = lambda: ok(b"")
        self.refusals: deque[Result] = deque()
        self.late: Result | None = None
        self.forbidden: list[bytes] = []
        """Requests that nobody may make, of whatever method."""
        self.streams: list[FakeStream] = []
        self.opened = asyncio.Event()
        self.state = MemoryView()
        self.machine, self.callers = SimpleNamespace(routing=SINGLE), self
        self.heartbeat: tuple[str, float] | None = None
        """The node and the age of every worker's latest heartbeat."""
        self.cancellations = Cancellations(self.state)
        self.transfers: list[str | None] = []
        self.backup: FakeBackup | None = None
        self.submitted: list[tuple[Any, bytes, Callable[[Result], None]]] = []
        self.stirred = asyncio.Event()

    @property
    def applier(self) -> Any:
        """Every look finds a new entry applied, so that no authorisation is reused."""
        return SimpleNamespace(applied=object())

    @property
    def polls(self) -> "FakeServing":
        return self

    @property
    def reader(self) -> "FakeServing":
        return self

    def open(self, tenant: str, ready: Callable[[], None]) -> FakeStream:
        self.streams.append(FakeStream(tenant, ready))
        self.opened.set()
        return self.streams[-1]

    def authorise(self, method: str, tenant: str, principal: str, request: bytes | None = None) -> Result | None:
        assert method in METHODS
        if request in self.forbidden:
            return refused(Code.PERMISSION_DENIED, "not this one")
        return self.refusals.popleft() if self.refusals else None

    async def heartbeats(self, partitions, workers):
        return Heartbeats(["n1"], [self.heartbeat] * len(workers))

    async def catch_up(self, tenant: str) -> Result | None:
        """From here on it has everything, or `late` says why not."""
        return self.late

    def submit(self, call: Any, request: bytes, done: Callable[[Result], None]) -> None:
        """`done` is the test's to call."""
        self.submitted.append((call, request, done))
        self.stirred.set()

    async def until(self, holds: Callable[[], bool]) -> None:
        async with asyncio.timeout(5):
            while not holds():
                self.stirred.clear()
                await self.stirred.wait()

    async def command(self, call: Any, request: bytes, deadline_s: float | None) -> Result:
        return await self._answered("command", call, request, deadline_s)

    async def query(self, call: Any, request: bytes, deadline_s: float | None) -> Result:
        return await self._answered("query", call, request, deadline_s)

    async def _answered(self, kind: str, call: Any, request: bytes, deadline_s: float | None) -> Result:
        self.calls.append((kind, call, request, deadline_s))
        given = self.answer()
        result: Result = await given if asyncio.iscoroutine(given) else given
        return result

    async def transfer_leadership(self, to: str | None) -> None:
        self.transfers.append(to)
        if to == "nobody":
            raise invalid("there is no member nobody; members are n1, n2")

    def status(self) -> NodeStatus:
        members = [Member(node=f"n{number}", address=f"konik-{number}:2023") for number in (1, 2)]
        return NodeStatus(node="n1", term=7, members=members)

    def has_backup(self, size: int) -> None:
        self.backup = FakeBackup(size)

    @asynccontextmanager
    async def take(self) -> AsyncIterator["FakeBackup"]:
        if self.backup is None:
            raise Rejection(Code.UNAVAILABLE, "another backup is being taken from n1; wait until it finishes")
        yield self.backup


def routed(serving: FakeServing) -> Router:
    """Returns the router of a one-process node, with `serving` as that node's services and frontend."""
    config: Any = SimpleNamespace(
        node="n1", tls=None, disk_reserve_bytes=0, random_run_ids=False, max_machine_version=None
    )
    node: Any = SimpleNamespace(config=config, services=serving, store=serving.state)
    node.status, node.transfer_leadership = serving.status, serving.transfer_leadership
    with (
        patch("konik.cluster.partitions.local.Frontend", return_value=serving),
        patch("konik.cluster.partitions.heartbeats.read", serving.heartbeats),
    ):
        return Router(ClusterPartitions(config, LocalPartition(node)))


def administered(serving: FakeServing, listener: Listener) -> AdminService:
    """Returns the admin service of a one-process node, with `serving` as that node and its backups."""
    router = routed(serving)
    with patch("konik.cluster.operations.replica.Backups", return_value=serving):
        operations.register(router.partitions.local)
    return AdminService(Administration(router.partitions, router.partitions.local.replica.config), router, listener)


class Client:
    """Sends raw bytes and gives back raw bytes."""

    def __init__(self, channel: grpc.aio.Channel) -> None:
        self.channel = channel

    async def call(self, rpc: str, request: bytes = b"", **options: Any) -> tuple[bytes, dict[str, Any]]:
        """The response and the trailers."""
        path = rpc if rpc.startswith("/") else PATHS.get(rpc, f"/littlehorse.LittleHorse/{rpc}")
        options.setdefault("timeout", 10)
        under_way = self.channel.unary_unary(path)(request, **options)
        return await under_way, dict(list(await under_way.trailing_metadata()))

    async def refusal(self, rpc: str, request: bytes = b"", **options: Any) -> grpc.aio.AioRpcError:
        with pytest.raises(grpc.aio.AioRpcError) as refused:
            await self.call(rpc, request, **options)
        return refused.value

    def work(self, **options: Any) -> grpc.aio.StreamStreamCall[bytes, bytes]:
        """Opens a stream of Konik's own."""
        return self.channel.stream_stream(WORK)(**options)

    def poll(self) -> Any:
        return self.channel.stream_stream("/littlehorse.LittleHorse/PollTask")()


@pytest_asyncio.fixture
async def serving() -> FakeServing:
    return FakeServing()


@pytest_asyncio.fixture
async def port(serving: FakeServing) -> AsyncIterator[int]:
    server = grpc.aio.server(options=OPTIONS)
    server.add_generic_rpc_handlers(
        (HandlerTable(handlers(routed(serving), administered(serving, LISTENER), LISTENER)),)
    )
    bound = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    yield bound
    await server.stop(0)


@pytest_asyncio.fixture
async def client(port: int) -> AsyncIterator[Client]:
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        yield Client(channel)
