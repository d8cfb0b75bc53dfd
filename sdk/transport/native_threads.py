"""Threads of the operating system, also where gevent has made greenlets of `threading`'s.

Two things need one. gRPC's poller blocks in C, which would stop every other greenlet for good. And asyncio keeps the
running loop for each native thread, so every other greenlet would take a client's loop for its own.
"""

import _socket
import _thread
import asyncio
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from typing import Any, Final, override

import grpc

from konik.sdk.errors import KonikError
from konik.sdk.transport import poller_stack

POLLER: Final = "_poll_wrapper"
"""The function that the poller thread of `grpc.aio` runs."""


def _is_under_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and any(map(monkey.is_module_patched, ("threading", "socket", "selectors")))


def _original(name: str) -> Any:
    """Returns a function of `_thread` as it was before gevent."""
    monkey = sys.modules.get("gevent.monkey")
    return getattr(_thread, name) if monkey is None else monkey.get_original("_thread", name)


def refuse_eventlet() -> None:
    """Raises KonikError if eventlet has patched threads. Its locks cannot be shared with a native thread."""
    patcher = sys.modules.get("eventlet.patcher")
    if patcher is not None and patcher.is_monkey_patched("thread"):
        raise KonikError(
            "eventlet has replaced this process's threads, and Konik's clients cannot run without them; "
            "use gevent instead, or call eventlet.monkey_patch(thread=False)"
        )


class _NativeThread:
    """A native daemon thread, with the part of `threading.Thread` that gRPC and Konik use."""

    def __init__(self, target: Callable[[], object], name: str | None = None, daemon: bool = True) -> None:
        self._target, self.name = target, name or f"Thread ({target.__name__})"
        self._starting, self._running = _original("allocate_lock")(), _original("allocate_lock")()

    def start(self) -> None:
        self._starting.acquire()
        self._running.acquire()
        _RUNNING.add(self)
        try:
            if _is_poller(self._target) and poller_stack.IS_AVAILABLE:
                poller_stack.start_thread(self._run)
            else:
                _original("start_new_thread")(self._run, ())
        except Exception:
            _RUNNING.discard(self)
            raise
        self._starting.acquire()  # A fork or an exit must not find the thread halfway into the interpreter.

    def _run(self) -> None:
        self._starting.release()
        try:
            self._target()
        finally:
            del self._target  # The hub keeps this frame, and gRPC runs until its last channel is unreachable.
            if _is_under_gevent():
                sys.modules["gevent"].get_hub().destroy()  # Otherwise each thread would leave its descriptors open.
            _RUNNING.discard(self)
            self._running.release()

    def join(self, timeout: float | None = None) -> None:
        if self._running.acquire(timeout=-1 if timeout is None else timeout):
            self._running.release()


_RUNNING: set[_NativeThread] = set()
Thread = threading.Thread | _NativeThread


def start(target: Callable[[], object], name: str) -> Thread:
    """Starts a native daemon thread."""
    kind = _NativeThread if _is_under_gevent() else threading.Thread
    thread = kind(target=target, name=name, daemon=True)
    thread.start()
    return thread


class _GeventPool(ThreadPoolExecutor):
    """Runs calls in gevent's native threads. The base class's would be greenlets, which can block the loop."""

    @override
    def submit[T](self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()

        def run() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function(*args, **kwargs))
                except BaseException as error:
                    future.set_exception(error)

        sys.modules["gevent"].get_hub().threadpool.apply_async(run)
        return future


def start_loop(name: str) -> tuple[asyncio.AbstractEventLoop, Thread]:
    """Starts an event loop in a native thread, which closes it when it stops. No other greenlet runs meanwhile."""
    created: Future[asyncio.AbstractEventLoop] = Future()
    (is_starting := _original("allocate_lock")()).acquire()

    def run() -> None:
        try:
            loop = asyncio.new_event_loop()  # gevent's selector works only in the thread that has created it.
            if _is_under_gevent():
                loop.set_default_executor(_GeventPool())
            created.set_result(loop)
        except BaseException as error:
            created.set_exception(error)
            return
        finally:
            is_starting.release()
        with closing(loop):
            loop.run_forever()

    thread = start(run, name)
    is_starting.acquire()
    return created.result(), thread


def names() -> list[str]:
    """Returns the names of the running threads."""
    running: list[Thread] = [*threading.enumerate(), *_RUNNING.copy()]
    return [thread.name for thread in running]


def on_forked() -> None:
    """Forgets the parent's threads, as `threading` does."""
    _RUNNING.clear()


def prepare_grpc() -> None:
    """Prepares `grpc.aio` for gevent, which gRPC's own support does not cover. Raises KonikError if that fails."""
    refuse_eventlet()
    if _is_under_gevent():
        if not knows_poller() or not hasattr(_CORE, "socket"):
            raise KonikError(f"grpcio {grpc.__version__} cannot be used under gevent; install grpcio 1.86")
        if hasattr(_socket, "socketpair"):  # gevent's sockets belong to one thread, and gRPC's pair outlives it.
            _CORE.socket = _socket


def knows_poller() -> bool:
    """Whether this release of grpcio has the private names by which its poller is recognised and replaced."""
    return hasattr(_CORE, "threading") and hasattr(getattr(_CORE, "PollerCompletionQueue", None), POLLER)


def _is_poller(target: object) -> bool:
    return getattr(target, "__name__", "") == POLLER


class _GrpcThreading:
    """Replaces `threading` inside gRPC. Only the poller changes, because the program may use the blocking API too."""

    def __getattr__(self, name: str) -> Any:
        return getattr(threading, name)

    def Thread(self, *args: Any, **options: Any) -> Thread:
        is_native = _is_poller(options.get("target")) and (poller_stack.IS_AVAILABLE or _is_under_gevent())
        return (_NativeThread if is_native else threading.Thread)(*args, **options)


# At import, because the process has one poller, which another library's channel may start.
_CORE: Final[Any] = getattr(getattr(grpc, "_cython", None), "cygrpc", None)
if hasattr(_CORE, "threading"):
    _CORE.threading = _GrpcThreading()


def result_of[T](future: Future[T]) -> T:
    """Waits for a future that another native thread completes. Under gevent, the other greenlets run meanwhile."""
    if _is_under_gevent():
        hub, done = sys.modules["gevent"].get_hub(), sys.modules["gevent.event"].Event()
        with hub.loop.async_() as watcher:
            watcher.start(done.set)  # A hub without an active watcher reports a deadlock.
            future.add_done_callback(lambda _: hub.loop.run_callback_threadsafe(done.set))
            done.wait()
    return future.result()
