"""What a server process sets up: signals, descriptors, its memory, and the exit after a fatal error."""

import asyncio
import ctypes
import gc
import os
import re
import resource
import signal
import sys
from collections.abc import Coroutine, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import lmdb
import structlog

from konik.cluster.background import EssentialWorkFailed
from konik.cluster.store.errors import CorruptState, StoreError

EXIT_CODE = 70
"""EX_SOFTWARE of sysexits.h: the replica has found that it is unsafe to continue."""

GC_THRESHOLDS = (1_000, 10, 5_000)
"""Frequent small collections, and few full ones.

grpcio leaves a cycle of five objects for each call, and evenly loaded nodes collect in the same second. With a
threshold of 100,000 they all paused together for 0.2 to 0.4 s, which is long enough to cause an election.
"""

SWITCH_SECONDS = 0.002
"""How long the log's sync thread waits for the GIL while the loop is busy. The default 5 ms would delay commits."""

BACKGROUND_NICENESS: Final = 10

_FATAL = (AssertionError, EssentialWorkFailed, MemoryError, StoreError, lmdb.Error)

RESERVED_DESCRIPTORS: Final = 512
"""Descriptors that clients cannot use: for the log, the state, snapshots, peer connections and probes."""

CONNECTIONS_MAX: Final = 100_000
"""The limit for all client connections, even with more descriptors, because each also takes memory."""

_DAMAGE_ADVICE: Final = "Follow the runbook lost-disk, or lost-replica if the node has several partitions."

MACOS_OPEN_MAX: Final = 10_240

HUGE_PAGE_BYTES: Final = 2 << 20
USED_SHARE_MIN: Final = 0.9
"""Huge pages make all of a mapping resident, so only mappings that are nearly full get them."""

_HUGE_PAGE_SETTING: Final = Path("/sys/kernel/mm/transparent_hugepage/enabled")
_MAPPINGS: Final = Path("/proc/self/smaps")
_PRIVATE_MAPPING: Final = re.compile(rb"^(\w+)-(\w+) rw-p .*?^Anonymous: +(\d+) kB", re.MULTILINE | re.DOTALL)
_MADV_COLLAPSE: Final = 25

log = structlog.get_logger()


def prepare_loop(*stop_signals: signal.Signals) -> asyncio.Event:
    """Prepares the running loop for serving. Returns an event that each of the signals sets."""
    sys.setswitchinterval(SWITCH_SECONDS)
    stop, loop = asyncio.Event(), asyncio.get_running_loop()
    for number in stop_signals:
        loop.add_signal_handler(number, stop.set)
    loop.set_exception_handler(_on_unhandled_exception)
    return stop


async def first_of(*waited_for: Coroutine[Any, Any, object]) -> None:
    """Waits until one coroutine has finished, and cancels the others."""
    tasks = [asyncio.ensure_future(each) for each in waited_for]
    done, others = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for other in others:
        other.cancel()
    await asyncio.gather(*others, return_exceptions=True)
    for each in done:
        each.result()


def _on_unhandled_exception(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Logs an uncaught exception. A storage error, a broken invariant or failed essential work ends the process."""
    error = context.get("exception")
    if isinstance(error, _FATAL):
        fatal(error)
    # uvloop's TLS layer may still write when the other side has just closed the connection. That harms nothing.
    if context["message"] == "Fatal error on SSL protocol" and str(error).endswith("the handler is closed"):
        return
    loop.default_exception_handler(context)


def yield_to_commands() -> None:
    """Lowers the priority of the calling thread."""
    if sys.platform == "linux":  # Elsewhere, this would lower the whole process.
        with suppress(OSError):
            os.nice(BACKGROUND_NICENESS)


def tune_garbage_collector() -> None:
    """Excludes all existing objects from garbage collection, and keeps later collections short."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)


def use_huge_pages() -> None:
    """Moves the imported code and its objects to huge pages, where Linux 6.1 or later allows it.

    A step touches hundreds of functions once each, so it spends a part of its time on misses of the TLB. Call this
    before the replica starts, because the kernel copies the memory.
    """
    try:
        if "[never]" in _HUGE_PAGE_SETTING.read_text():
            return
        mappings = _MAPPINGS.read_bytes()
    except OSError:
        return
    for start, size in _full_mappings(mappings):
        # A refusal leaves the small pages in place. Python's own madvise serves only the mappings of `mmap` objects.
        ctypes.CDLL(None).madvise(ctypes.c_void_p(start), ctypes.c_size_t(size), _MADV_COLLAPSE)


def _full_mappings(smaps: bytes) -> Iterator[tuple[int, int]]:
    """Yields the address and the size of each private mapping that is nearly full, and as large as a huge page."""
    for start, end, used_kib in _PRIVATE_MAPPING.findall(smaps):
        size = int(end, 16) - int(start, 16)
        if size >= HUGE_PAGE_BYTES and int(used_kib) << 10 >= USED_SHARE_MIN * size:
            yield int(start, 16), size


def fatal(error: BaseException) -> None:
    """Exits at once. Unsynced data was never acknowledged, and no further work may build on it."""
    advice = {"advice": _DAMAGE_ADVICE} if isinstance(error, CorruptState) else {}
    log.critical("this replica must stop", reason=str(error), **advice, exc_info=error)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(EXIT_CODE)


def raise_descriptor_limit() -> None:
    """Raises the soft limit to the hard limit. The low default only protects programs that use select()."""
    current, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    except ValueError, OSError:  # macOS reports no hard limit, but refuses an unlimited soft limit.
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(current, MACOS_OPEN_MAX), hard_limit))


def client_budget() -> int:
    """Returns how many connections all clients together may have.

    Their share is fixed, because without a free descriptor a node could not connect to its peers or write its state.
    """
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return min(max(limit - RESERVED_DESCRIPTORS, limit // 2), CONNECTIONS_MAX)
