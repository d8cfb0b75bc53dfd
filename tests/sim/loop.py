"""The asyncio loop of one simulated process. Its coroutines run in virtual time, and end with the process."""

import asyncio
from asyncio import events
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from typing import Any

from tests.sim.world import NodeTime


class SimLoop(asyncio.AbstractEventLoop):
    """Implements only what tasks, futures and timers need."""

    def __init__(self, time: NodeTime) -> None:
        self.clock = time
        self._tasks: dict[asyncio.Task[Any], None] = {}
        """The unfinished tasks. If they were collected, their `finally` blocks would run at unpredictable times."""

    def time(self) -> float:
        return self.clock.monotonic()

    def call_soon(self, callback: Callable[..., Any], *args: Any, context: Context | None = None) -> asyncio.Handle:
        handle = asyncio.Handle(callback, args, self, context)
        self.clock.call_soon(lambda: self._run(handle))
        return handle

    def call_at(
        self, when: float, callback: Callable[..., Any], *args: Any, context: Context | None = None
    ) -> asyncio.TimerHandle:
        handle = asyncio.TimerHandle(when, callback, args, self, context)
        self.clock.call_at(when, lambda: self._run(handle))
        return handle

    def call_later(
        self, delay: float, callback: Callable[..., Any], *args: Any, context: Context | None = None
    ) -> asyncio.TimerHandle:
        return self.call_at(self.time() + delay, callback, *args, context=context)

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> "asyncio.Future[Any]":
        """The work takes no simulated time, but other callbacks can run before its result arrives."""

        async def run() -> Any:
            return func(*args)

        return self.create_task(run())

    def create_future(self) -> "asyncio.Future[Any]":
        return asyncio.Future(loop=self)

    def create_task(self, coro: Coroutine[Any, Any, Any], **named: Any) -> "asyncio.Task[Any]":
        task = asyncio.Task(coro, loop=self, **named)
        self._tasks[task] = None
        task.add_done_callback(self._on_done)
        return task

    def _on_done(self, task: "asyncio.Task[Any]") -> None:
        """A task's exception fails the simulation, also if nothing awaits the task."""
        del self._tasks[task]
        if not task.cancelled():
            task.result()

    def close(self) -> None:
        """Discards the unfinished tasks after the simulation. Their clean-up may fail, since nothing runs any more."""
        with self.running():
            for task in list(self._tasks):
                with suppress(Exception):
                    task.get_coro().close()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Makes this the loop that `asyncio.get_running_loop` returns."""
        before = events._get_running_loop()
        events._set_running_loop(self)
        try:
            yield
        finally:
            events._set_running_loop(before)

    def get_debug(self) -> bool:
        return False

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Raises the exception, if there is one. A pending task of a dead process is not an error."""
        if (error := context.get("exception")) is not None:
            raise error

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        """A cancelled timer stays in the queue, and `_run` skips it."""

    def _run(self, handle: asyncio.Handle) -> None:
        if not handle.cancelled():
            with self.running():
                handle._run()
