"""Executors for task functions: the event loop for async ones, and threads for plain ones.

`run` returns a future that always completes, either with the result or cancelled. The caller cancels it on a timeout. A
function that ignores the cancellation keeps running, and counts as `busy` until it returns.
"""

import asyncio
import concurrent.futures
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import copy_context
from queue import SimpleQueue
from typing import Any, TypeVar

from konik.sdk.language.attempts import run_blocking

T = TypeVar("T")


class Loop:
    """Runs each coroutine in its own asyncio task, so that a function cannot cancel another one's task."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[Any]] = set()

    @property
    def busy(self) -> int:
        return len(self._tasks)

    def run(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Future[T]:
        done = asyncio.Future[T]()

        async def execute() -> T:
            result = await coroutine
            # A function can catch its cancellation and still return. The task's callback then decides about its result.
            if not task.cancelling():
                _end(done, lambda: result)  # This is one loop iteration earlier than the task's callback.
            return result

        task = asyncio.create_task(execute())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda task: _end(done, task.result))
        done.add_done_callback(lambda _: task.cancel())
        return done

    def close(self) -> None:
        """Does nothing: the tasks were cancelled with their futures."""


class Threads:
    """Runs coroutines that never suspend in daemon threads.

    ThreadPoolExecutor is not used, because Python waits for its threads at exit, even if a task hangs. Like that pool,
    this one starts a thread when none is free and then keeps it, since functions may keep thread-local connections.
    """

    def __init__(self) -> None:
        self._jobs: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._started: int = 0
        self.busy = 0

    def run(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Future[T]:
        loop, context, done = asyncio.get_running_loop(), copy_context(), asyncio.Future[T]()

        def job() -> None:
            ended = concurrent.futures.Future[T]()
            try:
                ended.set_result(context.run(run_blocking, coroutine))
            except BaseException as error:
                ended.set_exception(error)
            with suppress(RuntimeError):  # The event loop is closed, so the program is exiting.
                loop.call_soon_threadsafe(self._free, done, ended.result)

        if self.busy == self._started:
            try:
                threading.Thread(target=self._work, name="konik-task", daemon=True).start()
            except RuntimeError as error:  # The system's thread limit is reached.
                coroutine.close()
                done.cancel(str(error))
                return done
            self._started += 1
        self.busy += 1
        self._jobs.put(job)
        return done

    def close(self) -> None:
        """Makes each thread exit once its current function has returned."""
        for _ in range(self._started):
            self._jobs.put(None)

    def _work(self) -> None:
        while (job := self._jobs.get()) is not None:
            job()

    def _free(self, done: asyncio.Future[T], result: Callable[[], T]) -> None:
        self.busy -= 1
        _end(done, result)


def _end(done: asyncio.Future[T], result: Callable[[], T]) -> None:
    if done.done():
        return
    try:
        done.set_result(result())
    except BaseException as error:  # A future rejects some exceptions, but it can always be cancelled.
        done.cancel(type(error).__name__)
