"""The test kit's worker. It runs each task in the test's process, as soon as the engine delivers it."""

import asyncio
import copy
import functools
import inspect
import warnings
from collections.abc import Callable, Coroutine, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import copy_context
from typing import Any, TypeVar, cast

import grpc

from konik.api.pb.ids_pb2 import CheckpointId
from konik.api.pb.task_requests_pb2 import (
    PutCheckpointRequest,
    PutCheckpointResponse,
    ReportTaskRun,
    ScheduledTask,
)
from konik.api.pb.task_run_pb2 import Checkpoint, TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Interceptor, Task, TaskContext, WorkerError, task_context
from konik.sdk.transport.statuses import from_status
from konik.sdk.worker import attempts
from konik.sdk.worker.attempts import Cancellation
from konik.sdk.worker.executors import run_blocking
from konik.statemachine.limits import TASK_DEF_REVISIONS_MAX
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_QUEUE, TASK_RUNS, task_run_key
from konik.testing.engine import Engine, Refused
from konik.testing.releases import Releases

T = TypeVar("T")

RESTED_MS_MAX = 15_000
"""Limits a workflow's computation between two tasks, measured by the throttling that a cluster would impose for it."""
ENDLESS = "a workflow keeps computing without waiting for anything, so its run is left RUNNING; is a loop endless?"


class InProcessWorker:
    """Serves tasks for an `Engine`. It acts only while `work` runs."""

    def __init__(self, engine: Engine, on_call: Callable[[tuple[Any, ...]], None]) -> None:
        """`on_call` gets the task's name and its arguments before each call of its function."""
        self.tasks: dict[str, Task[Any]] = {}
        """The served tasks by name."""
        self.on_delivery: Callable[[ScheduledTask], None] = self._take
        """Handles a delivered attempt."""
        self.interceptors: tuple[Interceptor, ...] = ()
        self._engine, self._on_call = engine, on_call
        self._checkpoints = _Checkpoints(engine)
        self._defined: dict[str, object] = {}
        """The function of each task before any `replace`."""
        self._releases = Releases()
        self._polled: set[str] = set()
        self._done = 0
        self._working = 0
        """The number of unfinished calls of `work`."""
        self._running: dict[Cancellation, ScheduledTask] = {}
        """The tasks whose functions are being called. There are several if one of them calls the cluster."""

    def serve(self, task: Task[Any]) -> None:
        """Serves the task from now on. A replacement stays unless the task has a new function."""
        if self._defined.get(task.name) is not task.function:
            self._releases.on_redefined(self._defined.get(task.name, task.function), task.function)
            self.tasks[task.name], self._defined[task.name] = task, task.function

    def replace(self, task: Task[Any], by: Callable[..., Any]) -> None:
        """Calls `by` in place of the task's function, also if the task is registered only later."""
        if task.name not in self.tasks:
            self.serve(task)
        replaced = copy.copy(self.tasks[task.name])
        replaced.function, replaced.is_async = by, inspect.iscoroutinefunction(by)
        self.tasks[task.name] = replaced

    @property
    def is_busy_elsewhere(self) -> bool:
        """Whether another thread is running tasks. For a caller that is itself a task, it is always False."""
        return self._working > 0 and not task_context().wf_run_id

    def work(self) -> bool:
        """Runs deferred work and scheduled tasks until none is left. Returns False if the work never ends."""
        with self._engine.lock:
            self._working += 1
        try:
            return self._work()
        finally:
            with self._engine.lock:
                self._working -= 1

    def _work(self) -> bool:
        engine = self._engine
        with engine.lock:
            engine.offer(*sorted(self.tasks.keys() - self._polled), revision=TASK_DEF_REVISIONS_MAX)
            self._polled |= self.tasks.keys()
            is_settled = self._settle()
            self._pass_on_cancellations()
        while (scheduled := self._next_delivery()) is not None:
            queue = engine.deliveries[self._done - 1].task_run.queue
            self.on_delivery(scheduled)
            with engine.lock:
                if not queue:
                    engine.offer(scheduled.task_def_id.name, revision=TASK_DEF_REVISIONS_MAX)
                is_settled = is_settled and self._settle()
        return is_settled

    def _next_delivery(self) -> ScheduledTask | None:
        with self._engine.lock:
            self._poll_named_queues()
            scheduled = self._engine.delivered(self._done)
            self._done += scheduled is not None
            return scheduled

    def _poll_named_queues(self) -> None:
        """The kit's worker serves every queue. It takes one waiting attempt if it has nothing else to do."""
        engine, queued = self._engine, keys.TASK_QUEUE + keys.text(self._engine.tenant)
        for _, raw in engine.view.scan(queued, keys.after(queued)) if len(engine.deliveries) == self._done else ():
            key = task_run_key(engine.tenant, TASK_QUEUE.parse(raw).task_run_id)
            task_run = TASK_RUNS.parse(engine.view.pairs[key])
            if task_run.queue and task_run.task_def_id.name in self.tasks:
                engine.offer(task_run.task_def_id.name, revision=TASK_DEF_REVISIONS_MAX, queue=task_run.queue)
                return

    def _settle(self) -> bool:
        """Continues the computations that the engine has deferred, without advancing the clock."""
        rested_ms = self._engine.end_rests()
        while self._engine.is_due:
            if rested_ms > RESTED_MS_MAX:
                warnings.warn(ENDLESS, RuntimeWarning, stacklevel=5)
                return False
            self._engine.wait(0)
            rested_ms += max(1, self._engine.end_rests())
        return True

    def _take(self, scheduled: ScheduledTask) -> None:
        """Runs a delivered attempt immediately, and reports it."""
        cancellation = Cancellation()
        self._running[cancellation] = scheduled
        try:
            self._pass_on_cancellations()
            report = self._run_attempt(scheduled, cancellation)
        finally:
            del self._running[cancellation]
        self._engine.call("ReportTask", report)

    def _pass_on_cancellations(self) -> None:
        for cancellation, scheduled in self._running.copy().items():
            with suppress(Refused):  # its run was deleted
                if self._engine.get("GetTaskRun", scheduled.task_run_id, TaskRun).cancelled:
                    cancellation.request()

    def _run_attempt(self, scheduled: ScheduledTask, cancellation: Cancellation) -> ReportTaskRun:
        task = self.tasks[scheduled.task_def_id.name]
        sink = self._engine.streams.sink(scheduled, functools.cache(lambda: self._run_of(scheduled)))
        attempt = attempts.run(
            _Recorded(task, self._on_call), scheduled, self._checkpoints, cancellation, self.interceptors, sink
        )
        report = _await_report(attempt, task.is_async)
        self._releases.merge(report.exception.origins)
        self._releases.merge(report.error.origins)
        return report

    def _run_of(self, scheduled: ScheduledTask) -> WfRun | None:
        with suppress(Refused):
            return cast(WfRun, self._engine.get("GetWfRun", scheduled.task_run_id.wf_run_id, WfRun))
        return None


class _Recorded:
    """A task whose calls are recorded. An attempt whose arguments cannot be converted makes no call."""

    def __init__(self, task: Task[Any], on_call: Callable[[tuple[Any, ...]], None]) -> None:
        self.name, self.function, self.is_async, self.returns = task.name, task.function, task.is_async, task.returns
        self.types, self.invoke, self._task, self._on_call = task.types, task.invoke, task, on_call

    def arguments(self, scheduled: ScheduledTask, context: TaskContext) -> list[Any]:
        """The record gets objects of its own, because the task may change its arguments."""
        arguments, recorded = (self._task.arguments(scheduled, context) for _ in range(2))
        self._on_call((self.name, *[each for each in recorded if each is not context][: len(scheduled.variables)]))
        return arguments


class _Checkpoints:
    """Stores the checkpoints and heartbeats of tasks in the in-process state machine."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine

    @property
    def tenant(self) -> str:
        return self.engine.tenant

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse:
        with client_errors("PutCheckpoint"):
            return cast(PutCheckpointResponse, self.engine.call("PutCheckpoint", request, PutCheckpointResponse))

    async def get(self, id: CheckpointId) -> Checkpoint:
        with client_errors("GetCheckpoint"):
            return cast(Checkpoint, self.engine.get("GetCheckpoint", id, Checkpoint))

    def wait_for(self, call: Coroutine[Any, Any, T]) -> T:
        return run_blocking(call)

    def beat(self, heartbeat: ReportTaskRun) -> None:
        try:
            self.engine.call("ReportTask", heartbeat)
        except Refused as refusal:
            raise WorkerError(refusal.message) from None


@contextmanager
def client_errors(method: str) -> Generator[None]:
    """Raises a refusal of the state machine as the error that a client gets for it."""
    try:
        yield
    except Refused as refusal:
        raise from_status(method, grpc.StatusCode[refusal.code.name], refusal.message) from None


def _await_report(attempt: Coroutine[Any, Any, ReportTaskRun], is_async: bool) -> ReportTaskRun:
    """Runs an attempt. An async one gets its own thread, because the test may already be running an event loop."""
    if is_async:
        with ThreadPoolExecutor(1) as thread:
            return thread.submit(asyncio.run, attempt).result()
    with _hidden_event_loop():
        return run_blocking(attempt)


@contextmanager
def _hidden_event_loop() -> Generator[None]:
    """Lets a plain task call `asyncio.run`, as on a worker.

    It stays in the test's thread, because objects such as a sqlite3 connection belong to the thread that made them.
    """
    loop = asyncio._get_running_loop()
    current = None if loop is None else asyncio.current_task(loop)
    if loop is None or current is None:
        yield
        return
    asyncio._leave_task(loop, current)
    asyncio._set_running_loop(None)
    try:
        yield
    finally:
        asyncio._set_running_loop(loop)
        asyncio._enter_task(loop, current)


def outside_event_loop(function: Callable[[], T]) -> T:
    """Calls a function where no event loop runs, as a worker calls a plain task, and blocks until it returns."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        pass
    else:
        with ThreadPoolExecutor(1) as thread:
            return thread.submit(copy_context().run, function).result()
    return function()
