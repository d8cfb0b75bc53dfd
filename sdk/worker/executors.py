"""Executors for task functions: the event loop for async ones, and threads for plain ones."""

import asyncio
import sys
import threading
import traceback
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from contextvars import copy_context
from queue import Empty, SimpleQueue
from types import FrameType
from typing import Any, NamedTuple, Protocol

from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.sdk.language import attempts
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.pieces import Sink
from konik.sdk.language.tasks import Task
from konik.sdk.worker.leases import Lease
from konik.sdk.worker.permits import Permits

STOP_GRACE_S = 5.0
"""How long an interrupted function in a child process may take to end, before the process is killed."""

IDLE_THREAD_S = 60.0
"""A thread exits after this long without work, which frees its thread-local connections."""


class Call(NamedTuple):
    """One attempt of a task, with the objects through which it reaches the cluster."""

    task: Task[Any]
    scheduled: ScheduledTask
    lease: Lease
    cancellation: Cancellation
    sink: Sink
    permits: Permits

    async def run(self, interceptors: Sequence[Interceptor]) -> ReportTaskRun:
        """Runs the attempt in this process."""
        task, scheduled, lease, cancellation, sink, permits = self
        if lease.is_late(scheduled) and not (await self.confirm() if task.is_async else lease.wait_for(self.confirm())):
            return attempts.not_started(scheduled)
        return await attempts.run(task, scheduled, lease, cancellation, interceptors, sink, permits)

    async def confirm(self) -> bool:
        """Returns whether a late attempt may start. Otherwise it is handed back, which has no effect if it is over."""
        is_current = await self.lease.confirm(self.scheduled)
        return is_current and not self.cancellation.is_requested() and not self.cancellation.is_ended


class Crashed(Exception):
    """A function has ended without a report, or could not start."""


class Execution(Protocol):
    """A function that has been started."""

    ended: asyncio.Future[ReportTaskRun]
    """Completes only when nothing of the function runs any more, with its report or with `Crashed`."""
    stop_s: float
    """How long to wait for the end after `interrupt`. It is 0 if the function cannot be interrupted."""

    def interrupt(self) -> None:
        """Raises an exception in the function, if that is safe."""

    def stack(self) -> str:
        """Returns the frames at which the function stands, or at which it was stopped. Empty if they are unknown."""
        ...


class Executor(Protocol):
    def start(self, call: Call) -> Execution: ...

    def close(self) -> None:
        """Releases its resources without waiting."""


class Loop:
    """Runs each coroutine in its own asyncio task, so that a function cannot cancel another one's task."""

    def __init__(self, interceptors: Sequence[Interceptor]) -> None:
        self._interceptors = interceptors

    def start(self, call: Call) -> Execution:
        return _InLoop(call.run(self._interceptors))

    def close(self) -> None:
        """Does nothing: the event loop belongs to the program."""


class _InLoop:
    stop_s = 1.0

    def __init__(self, attempt: Coroutine[Any, Any, ReportTaskRun]) -> None:
        self.ended, self._attempt = asyncio.Future[ReportTaskRun](), attempt
        self._task = asyncio.create_task(self._execute())
        self._task.add_done_callback(self._on_done)

    async def _execute(self) -> ReportTaskRun:
        report = await self._attempt
        # A function can cancel its own task and still return. The task's callback then decides about its result.
        if not self._task.cancelling():
            self.ended.set_result(report)  # This is one loop iteration earlier than the task's callback.
        return report

    def _on_done(self, task: asyncio.Task[ReportTaskRun]) -> None:
        if not self.ended.done():
            self._attempt.close()  # The task may have been cancelled before it started.
            _end(self.ended, _outcome(task.result))

    def interrupt(self) -> None:
        self._task.cancel()

    def stack(self) -> str:
        frames = list[tuple[FrameType, int]]()
        awaited: Any = self._attempt
        while (frame := getattr(awaited, "cr_frame", None)) is not None:
            frames.append((frame, frame.f_lineno))
            awaited = awaited.cr_await
        return "".join(traceback.StackSummary.extract(iter(frames)).format())


class _InThread:
    stop_s = 0.0

    def __init__(self, attempt: Coroutine[Any, Any, ReportTaskRun]) -> None:
        self.ended, self.attempt, self._context = asyncio.Future[ReportTaskRun](), attempt, copy_context()
        self._thread = 0

    def run(self) -> ReportTaskRun:
        self._thread = threading.get_ident()
        try:
            return self._context.run(attempts.run_blocking, self.attempt)
        finally:
            self._thread = 0

    def interrupt(self) -> None:
        """Does nothing: an exception could land inside a library's lock, which the other threads need too."""

    def stack(self) -> str:
        frame = sys._current_frames().get(self._thread)  # pyright: ignore[reportPrivateUsage]
        return "" if frame is None else "".join(traceback.format_stack(frame))


_Inbox = SimpleQueue[_InThread | None]


class Threads:
    """Runs the plain functions of all tasks in daemon threads.

    ThreadPoolExecutor is not used, because Python waits for its threads at exit, even if a task hangs. The thread that
    has finished last gets the next function, so the others stay idle and exit.
    """

    def __init__(self, interceptors: Sequence[Interceptor]) -> None:
        self._interceptors = interceptors
        self._idle: dict[_Inbox, bool] = {}
        """The inboxes of idle threads. The caller that removes one decides whether its thread works or exits."""
        self._is_closed = False

    def start(self, call: Call) -> Execution:
        execution = _InThread(call.run(self._interceptors))
        try:
            self._inbox().put(execution)
        except RuntimeError as error:  # The system's thread limit is reached.
            execution.attempt.close()
            execution.ended.set_exception(Crashed(str(error)))
        return execution

    def close(self) -> None:
        """Makes each thread exit once its current function has returned."""
        self._is_closed = True
        for inbox in self._idle.copy():
            inbox.put(None)

    def _inbox(self) -> _Inbox:
        with suppress(KeyError):
            return self._idle.popitem()[0]
        inbox = _Inbox()
        threading.Thread(target=self._work, args=(inbox,), name="konik-task", daemon=True).start()
        return inbox

    def _work(self, inbox: _Inbox) -> None:
        while (execution := self._next(inbox)) is not None:
            outcome = _outcome(execution.run)
            self._idle[inbox] = True
            with suppress(RuntimeError):  # The event loop is closed, so the program is exiting.
                execution.ended.get_loop().call_soon_threadsafe(_end, execution.ended, outcome)
            if self._is_closed:
                return

    def _next(self, inbox: _Inbox) -> _InThread | None:
        try:
            return inbox.get(timeout=IDLE_THREAD_S)
        except Empty:
            return None if self._idle.pop(inbox, False) else inbox.get()


def _outcome(result: Callable[[], ReportTaskRun]) -> ReportTaskRun | Crashed:
    try:
        return result()
    except BaseException as error:  # A future rejects some exceptions, and others would end the event loop.
        return Crashed(type(error).__name__)


def _end(ended: asyncio.Future[ReportTaskRun], outcome: ReportTaskRun | Crashed) -> None:
    if isinstance(outcome, Crashed):
        ended.set_exception(outcome)
    else:
        ended.set_result(outcome)
