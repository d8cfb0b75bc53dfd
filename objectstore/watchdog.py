"""Limits the wait for a file system, whose calls have no timeout, and block for as long as an NFS server is away.

Each request runs in a daemon thread. A call that hangs cannot be interrupted, so its thread is abandoned.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from time import monotonic
from typing import Final

ABANDONED_MAX: Final = 256

Progress = Callable[[], None]
"""Reports that a request has advanced. It raises TimeoutError in an abandoned request, to end it."""


def settle[T](future: Future[T], work: Callable[[], T]) -> None:
    """Gives the future the result of `work`, or its exception."""
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)


class Watchdog:
    """Runs the requests to one file system."""

    def __init__(self, stall_s: float) -> None:
        self._stall_s = stall_s
        self._abandoned: set[threading.Thread] = set()
        """The threads that still hang."""

    def run[T](self, work: Callable[[Progress], T]) -> T:
        """Returns the result of `work`. Raises TimeoutError once it has reported no progress for `stall_s`."""
        self._abandoned -= {thread for thread in self._abandoned.copy() if not thread.is_alive()}
        if len(self._abandoned) >= ABANDONED_MAX:
            raise TimeoutError(f"{ABANDONED_MAX} earlier requests still hang. Fix its mount, or restart this process")
        deadline = monotonic() + self._stall_s

        def progress() -> None:
            nonlocal deadline
            if thread in self._abandoned:
                raise TimeoutError("the request was abandoned")
            deadline = monotonic() + self._stall_s

        result = Future[T]()
        thread = threading.Thread(target=settle, args=(result, lambda: work(progress)), name="objects", daemon=True)
        thread.start()
        while thread.is_alive():
            if (left_s := deadline - monotonic()) <= 0:
                self._abandoned.add(thread)
                raise TimeoutError(f"a request has made no progress for {self._stall_s:g} s")
            thread.join(left_s)
        return result.result()
