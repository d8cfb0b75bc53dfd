"""An attempt in the test kit. It can wait for a permit while the test continues and the simulated clock advances."""

import asyncio
import threading
import time
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, wait
from contextlib import suppress
from contextvars import copy_context
from typing import Any, override

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.limits_pb2 import AcquireTaskPermitResponse, AwaitTaskPermitResponse, ReleaseTaskPermitRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk import WorkerError
from konik.sdk.language import task_loop
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.worker.blocks import Block, Blocks, record_nesting
from konik.statemachine.rejection import Code
from konik.statemachine.runs.tasks import history
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key
from konik.testing.engine import Engine, Refused

LOOK_S = 0.002
"""The real time between two looks at an attempt that runs in another thread."""
LOOP_TURNS = 20
"""The iterations that the tasks' event loop gets before an attempt counts as waiting."""


class Attempt(Blocks):
    """A delivered attempt with its blocks. `on_wait` is called when a block does not get its permit at once."""

    def __init__(self, engine: Engine, scheduled: ScheduledTask, on_wait: Callable[[Attempt], None]) -> None:
        super().__init__(scheduled, Cancellation(), task_loop.is_current)
        self.report = Future[ReportTaskRun]()
        self.blocks_test = False
        """Whether it runs in the thread that has called the kit."""
        self.driver: Future[None] | None = None
        """The thread that advances the clock while it waits there."""
        self._blocked_s = 0.0
        """The real time for which it has been watched since the last log entry, such as a heartbeat."""
        self._last_entry = engine.index, time.monotonic()
        self._engine, self._on_wait = engine, on_wait
        self.timeout_ms = (self.stored() or TaskRun()).timeout_seconds * 1000
        self._active_ms = engine.now_ms
        self._asked: list[Block] = []
        """The blocks whose requests the engine has, and has not answered."""
        self._task: asyncio.Task[Any] | None = None
        self.is_async = False

    def start_in_loop(self, attempt: Coroutine[Any, Any, ReportTaskRun]) -> None:
        async def run() -> None:
            self._task = asyncio.current_task()
            self.report.set_result(await attempt)

        self.is_async = True
        task_loop.start(run())

    @override
    def _acquire(self, block: Block) -> None:
        with self._engine.lock:
            try:
                asked = self._engine.call("AcquireTaskPermit", block.request, AcquireTaskPermitResponse)
                record_nesting(self._engine, block.request.limit, asked.outer_limits)
            except Exception as error:
                block.resolve(WorkerError(error.message) if isinstance(error, Refused) else error)
                return
            self._active_ms = self._engine.now_ms
            if (answer := self._answer(block)) is not None:
                block.resolve(answer)
            else:
                self._asked.append(block)
                self._on_wait(self)

    @override
    def _release(self, request: ReleaseTaskPermitRequest) -> None:
        with suppress(Refused):  # The request for the permit was refused too.
            self._engine.call("ReleaseTaskPermit", request)

    def _answer(self, block: Block) -> bool | WorkerError | None:
        try:
            return not self._engine.get("AwaitTaskPermit", block.request.id, AwaitTaskPermitResponse).is_cancelled
        except Refused as refusal:
            return None if refusal.code is Code.DEADLINE_EXCEEDED else WorkerError(refusal.message)

    def stored(self) -> TaskRun | None:
        """Returns the TaskRun while the engine counts this attempt as running."""
        raw = self._engine.view.get(task_run_key(self._engine.tenant, self.scheduled.task_run_id))
        task_run = TASK_RUNS.parse(raw or b"")
        is_running = task_run.status == TASK_RUNNING
        return task_run if is_running and history.latest_number(task_run) == self.scheduled.attempt_number else None

    def pass_on_cancellation(self) -> None:
        if (task_run := self.stored()) is not None and task_run.cancelled:
            self._cancel()

    def _cancel(self) -> None:
        if not self.cancellation.is_requested():
            self._blocked_s = 0  # The kit waits for its clean-up.
            self.cancellation.request()

    def wake(self) -> bool:
        """Gives the waiting blocks the engine's answers. Returns whether there were any."""
        with self._engine.lock:
            task_run, asked = self.stored(), self._asked
            waiting = set(() if task_run is None else task_run.attempts[-1].blocks.waiting)
            self._asked = [each for each in asked if each.request.id.number in waiting]
            for block in (each for each in asked if each.request.id.number not in waiting):
                block.resolve(self._answer(block) or False)
            return len(self._asked) < len(asked)

    def can_continue(self) -> bool:
        """Returns whether a parked attempt needs watching again. One that is over is told to stop, as on a worker."""
        task_run = self.stored()
        must_stop = (task_run is None or task_run.cancelled) and not self.cancellation.is_requested()
        if must_stop:
            self._cancel()
        return self.wake() or must_stop or self.report.done() or not self._is_stopped(others_wait=True)

    def has_stopped(self, *, others_wait: bool) -> bool:
        """Waits for a moment. Returns whether the attempt has finished, or only the engine can let it continue."""
        index, was_stopped = self._engine.index, self._is_stopped(others_wait=others_wait)
        is_done = self.report.done() or bool(wait([self.report], LOOK_S).done)
        if self.is_async and (others_wait or not is_done):
            task_loop.start(_turns()).result()
        if is_done:
            return True
        if self._last_entry[0] != self._engine.index:
            self._last_entry = self._engine.index, time.monotonic()
        self._blocked_s = time.monotonic() - self._last_entry[1]
        with self._engine.lock:
            is_quiet = not self.wake() and self._engine.index == index and len(self._asked) == len(self.waiting)
            # The attempt runs in another thread, so it counts as stopped only if nothing has changed during the whole
            # look.
            return was_stopped and is_quiet and self._is_stopped(others_wait=others_wait)

    def _is_stopped(self, *, others_wait: bool) -> bool:
        """An attempt that waits for a permit may hold a lock that this one needs.

        Only asyncio's locks can be seen. For any other, the attempt's timeout must pass in real time. So it must for an
        `async def` task that ends only when it is cancelled.
        """
        is_overdue = (others_wait or self.is_async) and self._blocked_s * 1000 > self.timeout_ms
        return self.is_waiting() or is_overdue or (others_wait and self._awaits_lock())

    def _awaits_lock(self) -> bool:
        """Whether the task's function waits for a Lock or a Semaphore of asyncio."""
        awaited: Any = self._task and self._task.get_coro()
        while (code := getattr(awaited, "cr_code", None)) is not None:
            if code in (asyncio.Lock.acquire.__code__, asyncio.Semaphore.acquire.__code__):
                return True
            awaited = awaited.cr_await
        return False

    @property
    def heartbeat_ms(self) -> int | None:
        """The last moment for the next heartbeat, if the attempt needs one."""
        return self._active_ms + self.timeout_ms - 1 if self.needs_heartbeats() else None

    def beat(self) -> None:
        if (due_ms := self.heartbeat_ms) is not None and due_ms <= self._engine.now_ms:
            self._active_ms = self._engine.now_ms
            with suppress(Refused):
                self._engine.call("ReportTask", heartbeat_of(self.scheduled))


async def _turns() -> None:
    for _ in range(LOOP_TURNS):
        await asyncio.sleep(0)


def in_thread[T](function: Callable[[], T]) -> Future[T]:
    """Calls the function in a daemon thread, because a test may end while a task waits."""
    done = Future[T]()

    def run() -> None:
        try:
            done.set_result(function())
        except BaseException as error:
            done.set_exception(error)

    threading.Thread(target=copy_context().run, args=(run,), name="konik-task", daemon=True).start()
    return done
