"""An asyncio gRPC server that accepts many calls in one iteration of the event loop.

gRPC's own server accepts one call and reads one completion event per iteration. On a busy node, a caller therefore
waits one iteration for each earlier caller. Once 278 events are unread, gRPC's polling thread blocks and does not even
answer pings. This holds up to grpcio 1.86.1, the latest release tested. `tests/unit/server/grpc/test_acceptor.py`
detects when it is fixed, and this module can then be deleted.

It overrides private methods. If a release of grpcio has changed them or undone their effect, calls are accepted one by
one, with a warning.
"""

import asyncio
import socket
import sys
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from inspect import signature
from typing import Any, Final, cast
from weakref import WeakSet

import grpc.aio
import structlog

log = structlog.get_logger()

ACCEPTED_AT_ONCE_MAX: Final = 32
"""Accepting this many calls takes a few milliseconds of one iteration."""

SIGNALS_AT_ONCE_MAX: Final = 64
"""The signals read per iteration. The limit keeps the loop responsive when thousands of clients disconnect."""

_BATCHING_LOOPS: Final = WeakSet[asyncio.AbstractEventLoop]()
"""The loops whose reader is wrapped. gRPC registers one for each loop, not for each server."""


def _core_class(module: Any) -> Any:
    """Returns the class of gRPC's core, or `object` if it cannot be extended as `_BatchingCore` does."""
    try:
        core = module.AioServer
        type("Subclass", (core,), {})
        is_known = len(signature(core._request_call).parameters) == 1
        if hasattr(core, "_make_request_call_future"):
            is_known &= len(signature(core._make_request_call_future).parameters) == 2
    except (AttributeError, TypeError, ValueError):
        return object
    return core if is_known else object


_CYGRPC: Final[Any] = sys.modules.get("grpc._cython.cygrpc")
_Core: Any = _core_class(_CYGRPC)


def eager_server(options: Sequence[tuple[str, int]], interceptors: Sequence[Any] = ()) -> grpc.aio.Server:
    """Like `grpc.aio.server`, but accepts calls in batches if this release of grpcio allows that."""
    with nullcontext() if _Core is object else _batching():
        server: Any = grpc.aio.server(interceptors=tuple(interceptors), options=tuple(options))
    if isinstance(getattr(server, "_server", None), _BatchingCore):
        # gRPC accepts the calls of registered methods one by one. Generated code also adds a generic handler.
        server.add_registered_method_handlers = lambda *_: None
    else:
        _warn_of_single_accepts()
    return cast(grpc.aio.Server, server)


@contextmanager
def _batching() -> Iterator[None]:
    """Gives the server that is created within this block a `_BatchingCore`, with gRPC's own arguments."""
    _CYGRPC.AioServer = _BatchingCore
    try:
        with _batched_events(asyncio.get_running_loop()):
            yield
    finally:
        _CYGRPC.AioServer = _Core


class _NextCall(asyncio.Future[Any]):
    """A future for which `asyncio.wait` does not yield if it is already done."""

    def add_done_callback(self, callback: Callable[[Any], object], /, *, context: Any = None) -> None:
        if self.done():
            callback(self)
        else:
            super().add_done_callback(callback, context=context)


class _BatchingCore(_Core):  # type: ignore[misc]  # gRPC's core has no types
    """Keeps many accept requests open, and passes accepted calls to gRPC without yielding between them."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.calls_asked_for = 0
        self._requested = set[asyncio.Task[Any]]()
        self._accepted = deque[asyncio.Task[Any]]()
        self._next = _NextCall()
        self._is_checked = False

    async def start(self, *args: Any, **options: Any) -> None:
        await super().start(*args, **options)
        await asyncio.sleep(0)  # gRPC may ask for the first call in a new task.
        if not self.calls_asked_for or asyncio.get_running_loop() not in _BATCHING_LOOPS:
            _warn_of_single_accepts()

    async def _request_call(self) -> Any:
        """Older releases of grpcio await this."""
        return await self._next_call()

    def _make_request_call_future(self, method: bytes | None) -> Any:
        """Newer ones pass this to `asyncio.wait`."""
        return self._next_call() if method is None else super()._make_request_call_future(method)

    def _next_call(self) -> _NextCall:
        """Returns the future of the next call. During shutdown it fails with the same error as gRPC's."""
        self.calls_asked_for += 1
        while len(self._requested) < ACCEPTED_AT_ONCE_MAX:
            request = asyncio.create_task(super()._request_call())
            request.add_done_callback(self._on_accepted)
            self._requested.add(request)
        self._next = _NextCall()
        if self._accepted:
            self._deliver()
            if not self._is_checked:
                self._is_checked = True
                asyncio.get_running_loop().call_soon(self._check_batching, self.calls_asked_for)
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

    def _check_batching(self, asked_before: int) -> None:
        """gRPC got a waiting call in the last iteration, so it must have asked for another one by now."""
        if self.calls_asked_for == asked_before:
            _warn_of_single_accepts()


def _warn_of_single_accepts() -> None:
    log.warning(
        "calls cannot be accepted in batches with this grpcio, so a busy node answers slowly; "
        "install the version in deploy/requirements.txt",
        grpcio=grpc.__version__,
    )


@contextmanager
def _batched_events(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Wraps the reader that gRPC registers within this block, so that it reads many events per iteration."""
    add_reader = loop.add_reader

    def add(signals: Any, handle: Callable[..., None], *args: Any) -> None:
        if hasattr(signals, "recv") and not args:
            handle = partial(_handle_many, signals, handle)
            _BATCHING_LOOPS.add(loop)
        add_reader(signals, handle, *args)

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
