"""A client's open channels, and what a fork does to them.

`grpc.aio` has one poller thread for each process, which runs while any of its channels or calls exists. A child process
does not inherit that thread and gRPC never starts another, so every call of the child would hang. Its fork support
covers only the blocking API. All channels are therefore closed before a fork, which shuts gRPC down, and both processes
open new ones on demand. If a channel is in use, the parent is left undisturbed, and the child gets an error.
"""

import asyncio
import errno
import gc
import logging
import os
import sys
import threading
import time
from collections.abc import Generator, Iterable
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any
from weakref import WeakSet

import grpc
import grpc.aio

from konik.sdk.errors import KonikError
from konik.sdk.transport import native_threads
from konik.sdk.transport.channels import open_channel
from konik.sdk.transport.credentials import FileCredentials

SHUTDOWN_S_MAX = 1.0
"""How long a fork waits for gRPC's threads to exit. They stay if another library has a channel open."""
SHUTDOWN_S = 0.1
"""How long it waits if the system does not list those threads, or a release of grpcio has renamed them."""
_FORK_SUPPORT = "GRPC_ENABLE_FORK_SUPPORT"
_POLL_S = 0.002
_NATIVE_THREADS = ("grpc_", "event_engine", "lifeguard")
_THREADS = Path("/proc/self/task")

FORKED_WHILE_IN_USE = (
    "this process was forked while its parent had a gRPC call, a stream or a worker running, and gRPC cannot continue "
    "in such a child. Fork before or between calls, or use multiprocessing's start method 'spawn' or 'forkserver'"
)
FORKED_WITHOUT_HOOKS = (
    "this process was forked without Python's fork hooks after its parent had used a client, and gRPC cannot continue "
    "in such a child. Start uWSGI with --lazy-apps, or make no call while the application is imported"
)


class _ServerChannels:
    """The channels of one event loop to one server. A channel cannot change its credentials, so a renewal adds one."""

    def __init__(self, address: str, credentials: grpc.ChannelCredentials | None) -> None:
        self._address, self._credentials = address, credentials
        self._current = open_channel(address, credentials)
        self.all = [self._current]
        """The last has the latest credentials. The others finish their calls, and gRPC disconnects them when idle."""

    def current(self, credentials: grpc.ChannelCredentials | None) -> grpc.aio.Channel:
        """A working connection stays in use until the server has accepted the renewed credentials."""
        if credentials is not self._credentials:
            self._credentials = credentials
            self.all.append(open_channel(self._address, credentials))
        if (latest := self.all[-1]) is not self._current:
            ready = grpc.ChannelConnectivity.READY
            if latest.get_state(try_to_connect=True) is ready or self._current.get_state() is not ready:
                self._current = latest
            # They are dropped and not closed, because a program may have kept one from `Client.channel`.
            self.all[:-1] = [each for each in self.all[:-1] if each.get_state() is ready]
        return self._current


class ChannelPool:
    """The channels of one client. A channel works in one event loop only, so each loop has its own."""

    def __init__(self, credentials: grpc.ChannelCredentials | None) -> None:
        self._credentials = credentials
        self._channels: dict[asyncio.AbstractEventLoop, dict[str, _ServerChannels]] = {}
        self._callers: set[asyncio.Task[Any] | None] = set()
        """The tasks that are inside `in_use`."""
        self._borrowers: WeakSet[asyncio.Task[Any]] = WeakSet()
        with _PROCESS.lock:
            _PROCESS.pools.add(self)

    def for_task(self, address: str) -> grpc.aio.Channel:
        """Returns the running loop's channel to a server, and opens it if necessary.

        Outside `in_use`, as for a stream, the channels count as in use until the current task has ended.
        """
        with _PROCESS.lock:
            if (task := asyncio.current_task()) is not None and task not in self._callers:
                self._borrowers.add(task)
            if _PROCESS.problem:
                raise KonikError(_PROCESS.problem)
            loop = asyncio.get_running_loop()
            if loop not in self._channels:
                self.close_now([known for known in self._channels if known.is_closed()])
            channels = self._channels.setdefault(loop, {})
            given = self._credentials
            credentials = given.current() if isinstance(given, FileCredentials) else given
            if address not in channels:
                logging.getLogger("asyncio").addFilter(_is_worth_logging)
                native_threads.prepare_grpc()
                _PROCESS.has_used_grpc = True
                with nullcontext() if _PROCESS.has_configured_grpc else _fork_handlers_off_in_a_worker():
                    channels[address] = _ServerChannels(address, credentials)
                _PROCESS.has_configured_grpc = True
            return channels[address].current(credentials)

    @contextmanager
    def in_use(self) -> Generator[None]:
        """Keeps a fork from closing the channels during the block."""
        with _PROCESS.lock:
            is_outermost = (task := asyncio.current_task()) not in self._callers
            self._callers.add(task)
        try:
            yield
        finally:
            if is_outermost:  # A token source may make a call within a call.
                self._callers.discard(task)

    async def close(self) -> None:
        """Closes the running loop's channels."""
        with _PROCESS.lock:
            channels = self._channels.pop(asyncio.get_running_loop(), {})
        await _close(channel for server in channels.values() for channel in server.all)

    def close_now(self, loops: Iterable[asyncio.AbstractEventLoop] | None = None) -> None:
        """Closes the idle channels of these loops, or of all, without their help. A dropped channel would stay open."""
        if channels := self.take(loops):
            # This thread may be running an event loop already.
            native_threads.start(lambda: asyncio.run(_close(channels)), "konik channels").join()

    def take(self, loops: Iterable[asyncio.AbstractEventLoop] | None = None) -> list[grpc.aio.Channel]:
        """Removes the channels of these loops, or of all, from the pool, and returns them."""
        taken = list(self._channels if loops is None else loops)
        return [channel for loop in taken for server in self._channels.pop(loop).values() for channel in server.all]

    @property
    def is_in_use(self) -> bool:
        return bool(self._channels) and (bool(self._callers) or any(not task.done() for task in self._borrowers))


class _Process:
    """The pools of this process, and its fork handlers."""

    def __init__(self) -> None:
        self._lock, self._pid = threading.RLock(), os.getpid()
        self.pools: WeakSet[ChannelPool] = WeakSet()
        self.has_used_grpc = False
        """Whether a channel was opened since a fork last shut gRPC down."""
        self.has_configured_grpc = False
        self.problem = ""
        """Why this process cannot use gRPC, if it has lost the poller in a fork."""
        self._is_polling: bool | None = None
        """Whether the poller has survived `before_fork`. None outside a fork that has called it."""
        self._inherited: list[grpc.aio.Channel] = []
        """The parent's channels. Closing them in the child would break the parent's connections."""

    @property
    def lock(self) -> threading.RLock:
        """Guards all pools. A fork holds it, so that no other thread opens a channel meanwhile."""
        if self._pid != os.getpid():  # uWSGI forks without Python's hooks.
            self.after_fork_in_child()
        return self._lock

    def before_fork(self) -> None:
        self.lock.acquire()
        if self.has_used_grpc and not any(pool.is_in_use for pool in self.pools):
            self.has_used_grpc, sees_threads = False, _sees_threads()
            for pool in self.pools:
                pool.close_now()
            _await_shutdown(sees_threads=sees_threads)
        self._is_polling = _has_poller() if native_threads.knows_poller() else self.has_used_grpc

    def after_fork_in_parent(self) -> None:
        self._is_polling = None
        self.lock.release()

    def after_fork_in_child(self) -> None:
        channels = [channel for pool in self.pools for channel in pool.take()]
        if self._is_polling:
            self.problem = FORKED_WHILE_IN_USE
        elif self._is_polling is None and self.has_used_grpc and (channels or _has_poller()):
            self.problem = FORKED_WITHOUT_HOOKS
        native_threads.on_forked()
        self._inherited += channels
        self._is_polling, self._lock, self._pid = None, threading.RLock(), os.getpid()


_PROCESS = _Process()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_PROCESS.before_fork,
        after_in_parent=_PROCESS.after_fork_in_parent,
        after_in_child=_PROCESS.after_fork_in_child,
    )


@contextmanager
def _fork_handlers_off_in_a_worker() -> Generator[None]:
    """Turns gRPC's fork handlers off if the block opens the first channel of a process that has imported `Worker`.

    They restart gRPC's threads in the child, which repeat the parent's queued reads and writes and so corrupt its
    connections. A worker's tasks always fork during calls. Other programs keep the handlers, because a web server's
    children need them if another library has a channel. gRPC reads the variable once, and no subprocess inherits it.
    """
    has_worker = "konik.sdk.worker.worker" in sys.modules or "konik.sdk.Worker" in sys.lazy_modules
    if _FORK_SUPPORT in os.environ or not has_worker:
        yield
        return
    os.environ[_FORK_SUPPORT] = "0"
    try:
        yield
    finally:
        del os.environ[_FORK_SUPPORT]


async def _close(channels: Iterable[grpc.aio.Channel]) -> None:
    for channel in channels:
        await channel.close(None)


def _sees_threads() -> bool:
    """Whether gRPC's threads can be watched. Its native ones exist whenever its poller does."""
    return _THREADS.is_dir() and native_threads.knows_poller() and (not _has_poller() or _has_native_threads())


def _await_shutdown(*, sees_threads: bool) -> None:
    """Waits until gRPC's threads have exited. A child would inherit the locks that they hold while they do."""
    if _has_poller() or not native_threads.knows_poller():
        gc.collect()  # The exception of a failed call is in a reference cycle with that call.
    if not sees_threads:
        time.sleep(SHUTDOWN_S)
    deadline = time.monotonic() + SHUTDOWN_S_MAX
    while (_has_poller() or _has_native_threads()) and time.monotonic() < deadline:
        time.sleep(_POLL_S)


def _has_poller() -> bool:
    """Looks for the thread by its function's name, because no API tells whether gRPC has shut down."""
    return any(name.endswith(f"({native_threads.POLLER})") for name in native_threads.names())


def _has_native_threads() -> bool:
    for thread in _THREADS.iterdir() if _THREADS.is_dir() else ():
        with suppress(OSError):  # The thread has exited.
            if (thread / "comm").read_text(errors="replace").startswith(_NATIVE_THREADS):
                return True
    return False


def _is_worth_logging(record: logging.LogRecord) -> bool:
    """Drops three harmless errors that gRPC raises in every process with several event loops.

    It wakes all loops through one socket, which all but one find empty. That one then passes each event on to its
    call's loop, which may have been closed since the call was cancelled. And the thread that closes the last channel
    closes that socket, perhaps while another loop is about to read it.
    """
    _, error, _ = record.exc_info or (None, None, None)
    if "PollerCompletionQueue._handle_events" not in str(record.msg):
        return True
    is_of_socket = isinstance(error, OSError) and error.errno in (errno.EAGAIN, errno.EWOULDBLOCK, errno.EBADF)
    return not (is_of_socket or str(error) == "Event loop is closed")
