"""Handles Ctrl-C and SIGTERM in a program with workers: the workers shut down gracefully, then the program exits.

It exits through KeyboardInterrupt or SystemExit, so that its other cleanup runs. A second signal kills it immediately.
A deadline kills it too, in case the event loop hangs or Python waits for a thread.
"""

import asyncio
import os
import signal
import threading
from collections.abc import Callable, Generator
from contextlib import contextmanager
from types import FrameType
from typing import Any, NamedTuple

EXIT_EXCEPTIONS: dict[int, type[BaseException]] = {signal.SIGINT: KeyboardInterrupt, signal.SIGTERM: SystemExit}


class _Running(NamedTuple):
    stop: Callable[[], None]
    within_s: float


class Signals:
    """The signal handlers while workers run in the main thread. The program's own handlers are left in place."""

    def __init__(self) -> None:
        self._workers: list[_Running] = []
        self._previous: dict[int, Any] = {}
        self._received: int | None = None
        self._deadline: threading.Timer | None = None

    @property
    def is_stopping(self) -> bool:
        """Whether a signal has started the shutdown, so that a second one would kill the program."""
        return self._deadline is not None and not self._deadline.finished.is_set()

    @contextmanager
    def stopping(self, stop: Callable[[], None], within_s: float) -> Generator[None]:
        """Makes a signal call `stop` during the block. The last worker to leave raises the exception that exits.

        A program that is still running `within_s` after the signal is killed.
        """
        if threading.current_thread() is not threading.main_thread():
            yield  # Python handles signals only in the main thread.
            return
        for number in EXIT_EXCEPTIONS:
            if _is_default_handler(previous := signal.getsignal(number)):
                self._previous[number] = previous
                signal.signal(number, self._on_signal)
        worker = _Running(stop, within_s)
        self._workers.append(worker)
        try:
            yield
        finally:
            self._workers.remove(worker)
            if not self._workers:
                self._restore()

    def _on_signal(self, number: int, _: FrameType | None) -> None:
        """Runs between two bytecodes of the main thread, so it works even if the event loop is blocked."""
        for each in self._previous:
            signal.signal(each, signal.SIG_DFL)
        self._received = number
        within_s = max(worker.within_s for worker in self._workers)
        self._deadline = threading.Timer(within_s, os.kill, (os.getpid(), number))
        self._deadline.daemon = True
        self._deadline.start()
        for worker in self._workers:
            worker.stop()

    def restore_handlers(self) -> None:
        """Also called in a forked child, which has no workers, and must die when `multiprocessing` terminates it."""
        for number, previous in self._previous.items():
            # A handler that the program has installed meanwhile stays. `_on_signal` itself sets SIG_DFL.
            if signal.getsignal(number) in (self._on_signal, signal.SIG_DFL):
                signal.signal(number, previous)
        self._previous.clear()

    def _restore(self) -> None:
        self.restore_handlers()
        received, self._received = self._received, None
        if received is None:
            return
        if received == signal.SIGINT and self._deadline is not None:
            self._deadline.cancel()  # A program that catches KeyboardInterrupt, such as a notebook, continues.
        task = asyncio.current_task()
        if task is not None:  # Retrieve the exception, or asyncio logs it if the task is never awaited.
            task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
        raise EXIT_EXCEPTIONS[received]


SIGNALS = Signals()
"""The one instance for this process."""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=SIGNALS.restore_handlers)


def _is_default_handler(handler: Any) -> bool:
    """Whether the handler is the system's, Python's, or that of `asyncio.run`, which cancels the main task."""
    runner = getattr(getattr(handler, "func", None), "__self__", None)
    return handler in (signal.SIG_DFL, signal.default_int_handler) or isinstance(runner, asyncio.Runner)
