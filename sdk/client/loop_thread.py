"""The background thread in which a `SyncClient` runs its calls."""

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError, Future
from typing import Any, TypeVar
from weakref import WeakSet

import grpc

from konik.sdk.errors import ClientClosed
from konik.sdk.transport.statuses import client_closed

T = TypeVar("T")


class LoopThread:
    """An event loop in a daemon thread. It starts with the first call, and again in a forked child."""

    def __init__(self) -> None:
        self._running: tuple[asyncio.AbstractEventLoop, threading.Thread] | None = None
        self._calls: set[Future[Any]] = set()
        """The unfinished calls. They would never return once the loop has stopped."""
        self._is_closed = False
        self._lock = threading.RLock()
        """Keeps `close` from missing a call that the loop has already started."""
        _ALL.add(self)

    def wait_for(self, call: Coroutine[Any, Any, T]) -> T:
        """Runs a call in the loop, and returns its result. Raises ClientClosed."""
        with self._lock:
            if self._is_closed:
                call.close()
                raise ClientClosed("SyncClient", grpc.StatusCode.CANCELLED, "the client is closed")
            future = asyncio.run_coroutine_threadsafe(call, self._loop())
            self._calls.add(future)
        future.add_done_callback(self._calls.discard)
        try:
            return future.result()
        except CancelledError:
            if self._is_closed:
                raise client_closed("SyncClient") from None
            raise

    def close(self, last_call: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Cancels the unfinished calls. If the loop has started, runs `last_call` in it and stops it."""
        with self._lock:
            self._is_closed = True
            running, self._running = self._running, None
            for call in self._calls.copy():
                call.cancel()
        if running is not None:
            loop, thread = running
            asyncio.run_coroutine_threadsafe(last_call(), loop).result()
            loop.call_soon_threadsafe(loop.stop)
            thread.join()
            loop.close()

    def _loop(self) -> asyncio.AbstractEventLoop:
        if self._running is None:
            loop = asyncio.new_event_loop()
            thread = threading.Thread(target=loop.run_forever, name="konik client", daemon=True)
            thread.start()
            self._running = loop, thread
        return self._running[0]

    def on_forked(self) -> None:
        """Forgets the parent's thread, which the child does not have."""
        _INHERITED.append(self._running)
        self._running, self._calls, self._lock = None, set(), threading.RLock()


_ALL: WeakSet[LoopThread] = WeakSet()
_INHERITED: list[object] = []
"""The parent's loops. They share their selectors with it, so closing one in the child would stall the parent's."""


def _after_fork_in_child() -> None:
    for each in _ALL:
        each.on_forked()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork_in_child)
