"""Starts the poller thread of `grpc.aio` on a stack that stays intact in a forked child.

While the poller waits, gRPC keeps a pointer to a record on its stack. In a child, gRPC's fork handlers start new
threads, which fail the parent's calls and follow that pointer to wake the poller. But glibc has given them the stacks
of the parent's threads, so the record is overwritten, and a child that never uses gRPC dies of SIGSEGV. glibc never
reuses a stack that the program has allocated.

`pool.py` turns those handlers off in a worker, but cannot if another library has opened a channel first.
"""

import os
import sys
from collections.abc import Callable
from importlib.util import find_spec
from typing import Any, Final, NamedTuple
lazy from ctypes import CDLL, CFUNCTYPE, byref, c_size_t, c_void_p

IS_AVAILABLE: Final = sys.platform == "linux" and find_spec("_ctypes") is not None

STACK_BYTES: Final = 8 << 20
"""Linux's default. Only the pages that the thread touches take memory."""
ATTRIBUTE_WORDS: Final = 32
"""More than `pthread_attr_t` has on any architecture."""


class _Thread(NamedTuple):
    handle: Any
    stack: Any
    entry: Any
    """The C function that the thread runs, which must outlive it."""


_UNJOINED: Final[list[_Thread]] = []
"""Keeps each entry from the garbage collector, also before its thread has called it."""
_FINISHED: Final[list[_Thread]] = []
"""A thread cannot free its own stack, so the next start does. gRPC starts pollers under a lock."""
if IS_AVAILABLE and hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_FINISHED.clear)  # A child cannot join them.


def start_thread(target: Callable[[], None]) -> None:
    """Starts a native daemon thread. Raises MemoryError or OSError if the system has no resources for it."""

    def run(_: object) -> None:
        try:
            target()
        finally:
            _FINISHED.append(thread)

    libc = CDLL(None)
    libc.malloc.restype = c_void_p
    while _FINISHED:
        finished = _FINISHED.pop()
        _check(libc.pthread_join(finished.handle, None))
        libc.free(finished.stack)
        _UNJOINED.remove(finished)

    size, attributes = c_size_t(STACK_BYTES), (c_void_p * ATTRIBUTE_WORDS)()
    # Python would free a buffer of its own at exit, while the thread still runs.
    thread = _Thread(c_void_p(), c_void_p(libc.malloc(size)), CFUNCTYPE(c_void_p, c_void_p)(run))
    if not thread.stack:
        raise MemoryError("cannot allocate a stack for gRPC's poller thread")
    try:
        _check(libc.pthread_attr_init(attributes))
        _check(libc.pthread_attr_setstack(attributes, thread.stack, size))
        _check(libc.pthread_create(byref(thread.handle), attributes, thread.entry, None))
        _UNJOINED.append(thread)
    except OSError:
        libc.free(thread.stack)
        raise
    finally:
        libc.pthread_attr_destroy(attributes)


def _check(error: int) -> None:
    if error:
        raise OSError(error, f"cannot start gRPC's poller thread: {os.strerror(error)}")
