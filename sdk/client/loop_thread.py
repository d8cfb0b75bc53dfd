"""The background thread in which a `SyncClient` runs its calls."""

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError, Future
from typing import Any, NamedTuple
from weakref import WeakSet, finalize

import grpc

from konik.sdk.errors import ClientClosed, KonikError
from konik.sdk.transport import native_threads
from konik.sdk.transport.statuses import client_closed


class _Running(NamedTuple):
    loop: asyncio.AbstractEventLoop
    thread: native_threads.Thread
    finalizer: finalize[Any, Any]
    """Stops the loop if the client is dropped without being closed."""


class LoopThread:
    """An event loop in a daemon thread. It starts with the first call, and again in a forked child.

    `last_call` runs in the loop before it stops.
    """

    def __init__(self, last_call: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._last_call = last_call
        self._running: _Running | None = None
        self._calls: set[Future[Any]] = set()
        """The unfinished calls. They would never return once the loop has stopped."""
        self._is_closed = False
        self._lock = threading.RLock()
        """Keeps `close` from missing a call that the loop has already started."""
        self._pid = os.getpid()
        _ALL.add(self)

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        """Runs a call in the loop, and returns its result. Raises ClientClosed or KonikError."""
        self._notice_fork()
        with self._lock:
            try:
                self._refuse_own_thread()
                loop = self._loop()
            except KonikError:
                call.close()
                raise
            future = asyncio.run_coroutine_threadsafe(call, loop)
            self._calls.add(future)
        try:
            return native_threads.result_of(future)
        except CancelledError:
            if self._is_closed:
                raise client_closed("SyncClient") from None
            raise
        finally:
            future.cancel()  # After Ctrl-C or gevent's Timeout, a long poll would continue for nobody.
            self._calls.discard(future)

    def close(self) -> None:
        """Cancels the unfinished calls. If the loop has started, runs `last_call` in it and stops it."""
        self._notice_fork()
        with self._lock:
            self._refuse_own_thread()
            self._is_closed = True
            running, self._running = self._running, None
            for call in self._calls.copy():
                call.cancel()
        if running is not None:
            running.finalizer.detach()
            try:
                native_threads.result_of(asyncio.run_coroutine_threadsafe(self._last_call(), running.loop))
            finally:
                running.loop.call_soon_threadsafe(running.loop.stop)
                running.thread.join()

    def _refuse_own_thread(self) -> None:
        if self._running is not None and asyncio._get_running_loop() is self._running.loop:
            raise KonikError(
                "a SyncClient was called from one of its own callbacks or interceptors, and would wait for itself; "
                "use a second client there"
            )

    def _loop(self) -> asyncio.AbstractEventLoop:
        if self._is_closed:
            raise ClientClosed("SyncClient", grpc.StatusCode.CANCELLED, "the client is closed")
        if self._running is None:
            native_threads.refuse_eventlet()
            loop, thread = native_threads.start_loop("konik client")
            # The garbage collector runs in any thread, also in the loop's own, so the finalizer waits for nothing.
            finalizer = finalize(self, loop.call_soon_threadsafe, _stop_after, self._last_call)
            finalizer.atexit = False
            self._running = _Running(loop, thread, finalizer)
        return self._running.loop

    def _notice_fork(self) -> None:
        """uWSGI forks without Python's hooks."""
        if self._pid != os.getpid():
            self.on_forked()

    def on_forked(self) -> None:
        """Forgets the parent's thread, which the child does not have."""
        if self._running is not None:
            self._running.finalizer.detach()
        _INHERITED.append(self._running)
        self._running, self._calls, self._lock, self._pid = None, set(), threading.RLock(), os.getpid()


def _stop_after(last_call: Callable[[], Coroutine[Any, Any, None]]) -> None:
    _STOPPING.add(task := asyncio.create_task(last_call()))
    task.add_done_callback(_STOPPING.discard)
    task.add_done_callback(lambda done: done.get_loop().stop())


_STOPPING: set[asyncio.Task[None]] = set()
"""The last calls of dropped clients. A loop holds its tasks only weakly."""
_ALL: WeakSet[LoopThread] = WeakSet()
_INHERITED: list[object] = []
"""The parent's loops. They share their selectors with it, so closing one in the child would stall the parent's."""


def _after_fork_in_child() -> None:
    for each in _ALL:
        each.on_forked()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork_in_child)
