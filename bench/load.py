"""The benchmarks' workflow, and a client that uses as little CPU time as possible.

The callers share the machine with the servers. Requests are therefore encoded in advance, and calls are not retried.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from typing import Any

import grpc
import grpc.aio

from konik.api.pb.enums_pb2 import TaskStatus, VariableType
from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.values_pb2 import ReturnType, TypeDefinition, VariableValue
from konik.sdk.builder import ThreadBuilder, Workflow
from konik.sdk.client.async_client import Client
from konik.sdk.client.environment import TOKEN, from_environment
from konik.sdk.errors import SettingError
from konik.sdk.transport.channels import open_channel
from konik.sdk.transport.connection import SERVICE

TASK = "bench-step"
WORKFLOW = "bench-ten-steps"
STEPS = 10

CALL_MAX_S = 30.0

TIMING = "server-timing"


def identity() -> dict[str, Any]:
    """Returns the `credentials` and the `token` for a Client from the environment.

    Raises SettingError if the token would have to be fetched, because fetching would distort the measurement.
    """
    settings = from_environment()
    if callable(settings["token"]):
        raise SettingError(f"a benchmark fetches no tokens; set {TOKEN} to one that is valid for the whole run")
    return {"credentials": settings["credentials"], "token": settings["token"]}


async def concurrently[T, R](call: Callable[[T], Awaitable[R]], items: Iterable[T], in_flight: int) -> list[R]:
    """Makes a call for each item, that many at a time. Returns the results in the order in which they arrived."""
    left = iter(items)
    results: list[R] = []

    async def caller() -> None:
        for item in left:
            results.append(await call(item))

    await asyncio.gather(*(caller() for _ in range(in_flight)))
    return results


class RawClient:
    """Calls RPCs of any node, with requests and responses as bytes.

    `caller` holds the `credentials` and the `token`. By default they come from the environment.
    """

    def __init__(
        self, tenant: str = "default", caller: Mapping[str, Any] | None = None, timeout_s: float = CALL_MAX_S
    ) -> None:
        self._timeout_s = timeout_s
        shown = identity() if caller is None else caller
        self._metadata = (("tenantid", tenant), *([("authorization", shown["token"])] if shown["token"] else []))
        self._credentials = shown["credentials"]
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._unary: dict[tuple[str, str], Any] = {}

    def _channel(self, address: str) -> grpc.aio.Channel:
        if address not in self._channels:
            self._channels[address] = open_channel(address, self._credentials)
        return self._channels[address]

    async def connect(self, address: str) -> None:
        """Waits until the node accepts calls. After a restart, they fail here until the channel's backoff has ended."""
        await asyncio.wait_for(self._channel(address).channel_ready(), self._timeout_s)

    async def call(self, address: str, rpc: str, request: bytes, timeout_s: float | None = None) -> bytes:
        """Calls an RPC once. Raises AioRpcError."""
        answer: bytes = await self._begin(address, rpc, request, self._timeout_s if timeout_s is None else timeout_s)
        return answer

    async def timed(self, address: str, rpc: str, request: bytes) -> tuple[bytes, float]:
        """Returns the answer to a query, and the seconds that the node spent on it."""
        call = self._begin(address, rpc, request, self._timeout_s)
        answer: bytes = await call
        timing: str = (await call.trailing_metadata())[TIMING]
        return answer, float(timing.partition("dur=")[2]) / 1000

    def _begin(self, address: str, rpc: str, request: bytes, timeout_s: float) -> Any:
        method = self._unary.get((address, rpc))
        if method is None:
            method = self._unary[address, rpc] = self._channel(address).unary_unary(SERVICE + rpc, None, None)
        return method(request, timeout=timeout_s, metadata=self._metadata)

    def stream(self, address: str, path: str) -> Any:
        """Opens a bidirectional stream of raw bytes."""
        return self._channel(address).stream_stream(path, None, None)(None, metadata=self._metadata)

    async def close(self) -> None:
        for channel in self._channels.values():
            await channel.close(None)


def ten_steps(wf: ThreadBuilder) -> None:
    """Ten tasks in a row, each of which gets a number and returns the next one. Runs can be found by their key."""
    wf.declare_str("key").searchable().required()
    number = wf.declare_int("number", 0)
    for _ in range(STEPS):
        number.assign(wf.execute(TASK, number, retries=0))


async def define(client: Client, *workflows: Workflow) -> None:
    """Registers the task and the workflows."""
    await define_task(client, TASK, "number", VariableType.INT)
    for workflow in workflows:
        await workflow.register(client)


async def define_task(client: Client, name: str, parameter: str, kind: VariableType) -> None:
    """Registers a task that takes and returns a value of that type."""
    declared = TypeDefinition(primitive_type=kind)
    await client.put_task_def(
        PutTaskDefRequest(
            name=name,
            input_vars=[VariableDef(name=parameter, type_def=declared)],
            return_type=ReturnType(return_type=declared),
        )
    )


def run_request(workflow: str, id: str, key: str) -> bytes:
    """The request for a RunWf with that id."""
    variables = {"key": VariableValue(str=key)}
    return RunWfRequest(wf_spec_name=workflow, id=id, variables=variables).SerializeToString()


def success(task: ScheduledTask, output: int) -> ReportTaskRun:
    """The report that a task has succeeded with that output."""
    report = ReportTaskRun(
        task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TaskStatus.TASK_SUCCESS
    )
    report.time.GetCurrentTime()
    report.output.int = output
    return report


def run_of(task: ScheduledTask) -> str:
    """The id of the WfRun that the task belongs to."""
    return task.task_run_id.wf_run_id.id


class Background:
    """A group of background tasks. If one fails, the benchmark fails."""

    def __init__(self) -> None:
        self._running: set[asyncio.Task[None]] = set()
        self._failed: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs `work` in the background."""
        task = asyncio.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._ended)
        return task

    def _ended(self, task: asyncio.Task[None]) -> None:
        self._running.discard(task)
        error = None if task.cancelled() else task.exception()
        if error is not None and not self._failed.done():
            self._failed.set_exception(error)

    async def until(self, work: Coroutine[Any, Any, object]) -> None:
        """Waits for `work`. Raises the exception of a background task that has failed."""
        waiting = asyncio.create_task(work)
        either: list[asyncio.Future[Any]] = [waiting, self._failed]
        await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
        if self._failed.done():
            waiting.cancel()
            self._failed.result()
        waiting.result()

    async def settle(self) -> None:
        """Waits until all tasks have finished."""
        while self._running:
            await self.until(asyncio.wait(set(self._running)))

    async def cancel(self) -> None:
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
        if self._failed.done():
            self._failed.exception()
