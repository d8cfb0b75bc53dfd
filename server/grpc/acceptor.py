"""An asyncio gRPC server that accepts many calls in one iteration of the event loop.

gRPC's own server accepts one call and reads one completion event per iteration. On a busy node, a caller therefore
waits one iteration for each earlier caller. Once 278 events are unread, gRPC's polling thread blocks and does not even
answer pings. `tests/unit/server/grpc/test_acceptor.py` detects when that is fixed, and this module can then be deleted.

It overrides private methods, so the `server` extra allows only the releases of grpcio that have passed those tests.
"""

import asyncio
import socket
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from importlib import import_module
from typing import Any, Final, cast, override

import grpc.aio

ACCEPTED_AT_ONCE_MAX: Final = 32
"""Accepting this many calls takes a few milliseconds of one iteration."""

SIGNALS_AT_ONCE_MAX: Final = 64
"""The signals read per iteration. The limit keeps the loop responsive when thousands of clients disconnect."""

_CYGRPC: Final[Any] = import_module("grpc._cython.cygrpc")
_Core: Any = _CYGRPC.AioServer


def eager_server(options: Sequence[tuple[str, int]], interceptors: Sequence[Any] = ()) -> grpc.aio.Server:
    """Like `grpc.aio.server`, but accepts calls in batches."""
    _CYGRPC.AioServer = _BatchingCore  # gRPC then creates it with its own arguments.
    try:
        with _batched_events(asyncio.get_running_loop()):
            server: Any = grpc.aio.server(interceptors=tuple(interceptors), options=tuple(options))
    finally:
        _CYGRPC.AioServer = _Core
    # gRPC accepts the calls of registered methods one by one. Generated code also adds a generic handler.
    server.add_registered_method_handlers = lambda *_: None
    return cast(grpc.aio.Server, server)


class _NextCall(asyncio.Future[Any]):
    """A future for which `asyncio.wait` does not yield if it is already done."""

    @override
    def add_done_callback(self, callback: Callable[[Any], object], /, *, context: Any = None) -> None:
        if self.done():
            callback(self)
        else:
            super().add_done_callback(callback, context=context)


class _BatchingCore(_Core):  # type: ignore[misc]  # gRPC's core has no types
    """Keeps many accept requests open, and passes accepted calls to gRPC without yielding between them."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._requested = set[asyncio.Task[Any]]()
        self._accepted = deque[asyncio.Task[Any]]()
        self._next = _NextCall()

    async def _request_call(self) -> Any:
        """Older releases of grpcio await this."""
        return await self._next_call()

    def _make_request_call_future(self, method: bytes | None) -> Any:
        """Newer ones pass this to `asyncio.wait`."""
        return self._next_call() if method is None else super()._make_request_call_future(method)

    def _next_call(self) -> _NextCall:
        """Returns the future of the next call. During shutdown it fails with the same error as gRPC's."""
        while len(self._requested) < ACCEPTED_AT_ONCE_MAX:
            request = asyncio.create_task(super()._request_call())
            request.add_done_callback(self._on_accepted)
            self._requested.add(request)
        self._next = _NextCall()
        if self._accepted:
            self._deliver()
        return self._next

    def _on_accepted(self, request: asyncio.Task[Any]) -> None:
        self._requested.remove(request)
        if not request.cancelled():
            request.exception()  # marks it as retrieved: during shutdown, gRPC sees only the first one
        self._accepted.append(request)
        if not self._next.done():
            self._deliver()

    def _deliver(self) -> None:
        request = self._accepted.popleft()
        if request.cancelled():
            self._next.cancel()
        elif error := request.exception():
            self._next.set_exception(error)
        else:
            self._next.set_result(request.result())


@contextmanager
def _batched_events(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Wraps the reader that gRPC registers within this block, so that it reads many events per iteration."""
    add_reader = loop.add_reader

    def add(signals: socket.socket, handle: Callable[[], None]) -> None:
        add_reader(signals, partial(_handle_many, signals, handle))

    # gRPC does not expose its signal socket in any other way.
    loop.add_reader = add  # type: ignore[method-assign, assignment]
    try:
        yield
    finally:
        del loop.add_reader


def _handle_many(signals: socket.socket, handle: Callable[[], None]) -> None:
    """Drains the surplus signal bytes. Each event writes one, but gRPC reads one and then handles all events.

    All loops of a process share the socket and the events, and `handle` raises at an event of a closed loop. The drain
    can take the bytes of new events, so `handle` is then repeated until it has reached the last event.
    """
    try:
        pending = len(signals.recv(SIGNALS_AT_ONCE_MAX, socket.MSG_PEEK))
        handle()
        if pending > 2:
            signals.recv(pending - 2)
            while True:
                with suppress(RuntimeError):
                    return handle()
    except BlockingIOError:
        pass  # Another loop has read the bytes, and handles their events.
