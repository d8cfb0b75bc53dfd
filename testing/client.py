"""The SDK's clients, with the in-process state machine in place of the network.

Only the transport is replaced. Requests, results and errors are made by the code that also calls a cluster.
"""

import asyncio
import functools
import math
from collections.abc import AsyncGenerator, Callable, Coroutine, Sequence
from contextlib import closing
from datetime import UTC, datetime, timedelta
from typing import Any, Never, cast, override
from uuid import uuid4

import grpc
from google.protobuf.message import Message

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.starts_pb2 import RunWfsRequest, RunWfsResponse
from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import (
    Client,
    DeadlineExceeded,
    Interceptor,
    SyncClient,
    Task,
    Unimplemented,
)
from konik.sdk.clock import Clock, seconds
from konik.sdk.errors import ClientClosed
from konik.sdk.ids import wants_random_run_ids
from konik.sdk.registration.tasks import is_stub
from konik.sdk.transport.statuses import from_status
from konik.statemachine.entry import ClientId
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs.wf_runs import TERMINAL, refuse_erased
from konik.testing.engine import Endless, Engine, Refused
from konik.testing.worker import ENDLESS, TIMERS_MAX, InProcessWorker, client_errors, outside_event_loop

Adapt = Callable[[PutWfSpecRequest], PutWfSpecRequest]
"""Returns the WfSpec to register in place of the given one, which it leaves unchanged."""

LOOP_TURNS = 100
"""How many iterations the event loop gets for its other tasks before a waiting call advances the clock."""
POLL_S = 0.005
"""The real time between two looks of a call that only another caller can answer."""
IDLE_POLLS_MAX = 2_000


class EngineClient(Client):
    """A `Client` that opens no connection and never waits, so `run_blocking` can run its calls."""

    _long_poll_s = math.inf  # An engine has no failover, so `call` can be told the caller's whole timeout.
    _may_block = True
    _records_name_owners = False  # A test has stand-ins for tasks, and a workflow's versions in several modules.

    def __init__(
        self,
        engine: Engine,
        *,
        adapt: Adapt = lambda request: request,
        clock: Clock | None = None,
        interceptors: Sequence[Interceptor] = (),
    ) -> None:
        super().__init__(tenant=engine.tenant, clock=clock, interceptors=interceptors)
        self._engine, self._adapt = engine, adapt
        self._has_random_run_ids = wants_random_run_ids()
        self._feed_readers.poll_interval_s = 0  # A pause would move the test's clock.

    @override
    def _now(self) -> datetime:
        return datetime.fromtimestamp(self._engine.now_ms / 1000, UTC)

    @override
    async def call[Response: Message](
        self,
        name: str,
        request: Message,
        answer: type[Response],
        *,
        timeout_s: float | timedelta | None = None,
        first: str | None = None,
        last_first: bool = False,
    ) -> Response:
        return self._answer(name, request, answer, last_first)

    def _answer[Response: Message](
        self, name: str, request: Message, answer: type[Response], last_first: bool
    ) -> Response:
        engine = self._engine
        with client_errors(name):
            if _is_command(name):
                return cast(Response, engine.call(name, request, answer))
            if not engine.machine.time_ms:
                engine.wait(0)  # A state machine answers no query before its first entry.
            return cast(Response, engine.get(name, request, answer, last_first=last_first))

    @override
    async def _serving_run_id(self) -> None:
        return None

    @override
    async def _new_request_id(self) -> str:
        return f"{self._engine.number} {self._engine.now_ms}"

    @override
    async def _call_once[Response: Message](
        self, name: str, request: Message, answer: type[Response], request_id: str
    ) -> Response:
        text, created_ms = request_id.split()
        id = ClientId(text, int(created_ms))
        if isinstance(request, RunWfsRequest):
            return cast(Response, RunWfsResponse(outcomes=[self._outcome(each, id) for each in request.starts]))
        if isinstance(request, RunWfRequest) and request.delay_ms:
            request.ClearField("delay_from")  # The outbox has read the real clock, and not the test's.
        with client_errors(name):
            return cast(Response, self._engine.call(name, request, answer, id))

    def _outcome(self, start: RunWfsRequest.Start, batch: ClientId) -> RunWfsResponse.Outcome:
        id = batch._replace(text=f"{batch.text}-{start.number}")
        try:
            run = self._engine.call("RunWf", RunWfRequest.FromString(start.request), WfRun, id)
        except Refused as refusal:
            return RunWfsResponse.Outcome(code=refusal.code, message=refusal.message)
        return RunWfsResponse.Outcome(wf_run=run.SerializeToString())

    def written(self, request: ReadStreamRequest) -> StreamPieces:
        """Returns the items of a stream that follow the request's cursor now."""
        run = self._answer("GetWfRun", request.wf_run_id, WfRun, False)
        try:
            refuse_erased(run)
            found = self._engine.streams.read(run, request)
        except Rejection as rejection:
            code = grpc.StatusCode[rejection.code.name]
            raise from_status("ReadStream", code, rejection.message) from None
        found.is_last = run.status in TERMINAL
        return found

    @override
    async def put_wf_spec(self, request: PutWfSpecRequest) -> WfSpec:
        return await super().put_wf_spec(self._adapt(request))

    @override
    def channel(self, address: str) -> Never:
        raise Unimplemented("channel", grpc.StatusCode.UNIMPLEMENTED, "the test kit has no nodes; use `konik_server`")


def _is_command(name: str) -> bool:
    return name in METHODS and METHODS[name].kind is MethodKind.COMMAND


class EngineClock:
    """The engine's simulated time, as the SDK's `Clock`."""

    def __init__(self, engine: Engine, worker: InProcessWorker) -> None:
        self._engine, self._worker = engine, worker
        self.deadlines_ms: list[float] = []
        """When each waiting call gives up. One call must not move the clock past the deadline of another."""

    def monotonic(self) -> float:
        return self._engine.now_ms / 1000

    async def sleep(self, seconds: float) -> None:
        outside_event_loop(lambda: self.skip(timedelta(seconds=seconds)))

    def skip(self, time: timedelta) -> None:
        """Advances the time, and does the work that becomes due. Each timer fires at its own time."""
        until_ms = self._engine.now_ms + int(time.total_seconds() * 1000)
        while (due_ms := self._worker.next_due_ms()) is not None and due_ms <= until_ms:
            self._engine.wait_until(due_ms)
            if not self._worker.work():
                break
        self._engine.wait_until(until_ms)
        self._worker.work()


class ApplicationClient(EngineClient):
    """The client for the code under test. A command also runs the tasks, and a call that waits lets time pass."""

    def __init__(self, engine: Engine, worker: InProcessWorker, clock: EngineClock, adapt: Adapt) -> None:
        super().__init__(engine, adapt=adapt, clock=clock, interceptors=worker.interceptors)
        self._worker, self._deadlines_ms = worker, clock.deadlines_ms

    @override
    async def call[Response: Message](
        self,
        name: str,
        request: Message,
        answer: type[Response],
        *,
        timeout_s: float | timedelta | None = None,
        first: str | None = None,
        last_first: bool = False,
    ) -> Response:
        ask = functools.partial(self._answer, name, request, answer, last_first)
        if _is_command(name):
            response = ask()
            outside_event_loop(self._worker.work)
            return response
        return await self._wait_at_most(ask, self._timeout_s if timeout_s is None else seconds(timeout_s))

    @override
    async def _new_request_id(self) -> str:
        return f"{uuid4().hex} {self._engine.now_ms}"

    @override
    async def _call_once[Response: Message](
        self, name: str, request: Message, answer: type[Response], request_id: str
    ) -> Response:
        response = await super()._call_once(name, request, answer, request_id)
        outside_event_loop(self._worker.work)
        return response

    @override
    async def _read_stream(self, request: ReadStreamRequest, timeout_s: float) -> AsyncGenerator[StreamPieces]:
        def ask() -> StreamPieces:
            if not (found := self.written(request)).items and not found.is_last:
                raise DeadlineExceeded("ReadStream", grpc.StatusCode.DEADLINE_EXCEEDED, "no task has written a piece")
            return found

        while True:
            try:
                found = await self._wait_at_most(ask, timeout_s)
            except DeadlineExceeded:
                return
            yield found
            request.after = found.items[-1].cursor

    async def _wait_at_most[T](self, ask: Callable[[], T], limit_s: float) -> T:
        until_ms = self._engine.now_ms + (limit_s if limit_s == math.inf else round(limit_s * 1000))
        self._deadlines_ms.append(until_ms)
        try:
            return await self._wait_for(ask, until_ms)
        finally:
            self._deadlines_ms.remove(until_ms)

    async def _wait_for[T](self, ask: Callable[[], T], until_ms: float) -> T:
        """Repeats a query until it has an answer. The clock advances only while no other caller is active."""
        engine, timers, idle_polls = self._engine, 0, 0
        while True:
            index = engine.index
            try:
                return ask()
            except DeadlineExceeded as unanswered:
                if engine.now_ms >= until_ms:
                    raise
                if until_ms == math.inf and (timers >= TIMERS_MAX or idle_polls >= IDLE_POLLS_MAX):
                    cause = f"after {timers:,} timers" if timers >= TIMERS_MAX else "and no timer or caller is left"
                    raise Endless(
                        f"{unanswered.request} still waits {cause}: {unanswered.message}. "
                        "Send the run what it waits for first, or pass a timeout"
                    ) from None
            await self._let_others_run(index)
            with engine.lock:
                if engine.index != index:
                    idle_polls = 0
                    continue
                is_busy = self._worker.is_busy_elsewhere
                next_ms = math.inf if is_busy else self._next_stop_ms()
                if next_ms != math.inf:
                    engine.wait_until(int(next_ms))
            if next_ms == math.inf:
                idle_polls += not is_busy
                await asyncio.sleep(POLL_S)
            elif outside_event_loop(self._worker.work):
                timers += 1
            else:
                raise Endless(ENDLESS)

    async def _let_others_run(self, index: int) -> None:
        """Gives the event loop to its other tasks, until one of them has added a log entry after `index`."""
        for _ in range(LOOP_TURNS if len(asyncio.all_tasks()) > 1 else 1):
            await asyncio.sleep(0)
            if self._engine.index != index:
                return

    def _next_stop_ms(self) -> float:
        """The time of the next timer or deadline, or infinity."""
        due_ms = self._worker.next_due_ms()
        deadlines_ms = [each for each in self._deadlines_ms.copy() if each > self._engine.now_ms]
        return min([math.inf if due_ms is None else due_ms, *deadlines_ms])

    @override
    def _on_tasks_registered(self, tasks: Sequence[Task[Any]], *, by_worker: bool) -> None:
        """Serves the tasks from now on. A declaration waits for a worker's function, which replaces no other one."""
        served = self._worker.tasks
        with self._engine.lock:
            for task in tasks:
                has_function = task.name in served and not is_stub(served[task.name])
                if not (has_function if by_worker else is_stub(task)):
                    self._worker.serve(task)
        outside_event_loop(self._worker.work)

    @override
    async def register_task_worker(self, request: RegisterTaskWorkerRequest) -> Never:
        """Never answers, so the application's own `Worker` stays idle while the test kit runs the tasks."""
        await asyncio.Event().wait()
        raise AssertionError("nothing sets the event")


class ApplicationSyncClient(SyncClient):
    """A `SyncClient` that runs each call in the caller's thread. A test therefore need not close it."""

    def __init__(self, client: Client) -> None:
        self._client, self._is_closed = client, False

    @override
    def close(self) -> None:
        self._is_closed = True

    @override
    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        if self._is_closed:
            call.close()
            raise ClientClosed("SyncClient", grpc.StatusCode.CANCELLED, "the client is closed")

        def run() -> T:
            with closing(asyncio.new_event_loop()) as loop:  # `asyncio.run` would close the generator of `iterate`.
                return loop.run_until_complete(call)

        return outside_event_loop(run)
