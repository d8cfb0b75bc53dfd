"""Runs a function in a child process, and restarts it whenever a Python file changes."""

import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from multiprocessing.connection import Connection
from pathlib import Path
from types import FrameType

import typer

from konik.sdk.cli.errors import in_one_line
from konik.sdk.cli.output import print_note
from konik.sdk.errors import KonikError
from konik.sdk.worker.signals import SIGNALS

_TICK_MS = 200
_HANGUP = [signal.SIGHUP] if hasattr(signal, "SIGHUP") else []


def run_reloading(function: Callable[[], None], folders: Iterable[Path], stop_s: float) -> None:
    """Ends at Ctrl-C, SIGTERM or SIGHUP. A child gets `stop_s` to exit. One that fails restarts at the next change."""
    try:
        import watchfiles
    except ImportError:
        raise KonikError("--reload needs the package watchfiles; install Konik with its `reload` extra") from None
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _handle_unless_ignored(_HANGUP, signal.default_int_handler)
    is_python, is_watched = watchfiles.PythonFilter(), watchfiles.DefaultFilter()

    def is_code(change: watchfiles.Change, path: str) -> bool:
        """A folder that is renamed or moved here is one change, without any for its files."""
        if change == watchfiles.Change.added and os.path.isdir(path) and is_watched(change, path):
            files = (os.path.join(parent, name) for parent, _, names in os.walk(path) for name in names)
            return any(is_python(change, file) for file in files)
        return is_python(change, path)

    watched = watchfiles.watch(
        *folders,
        watch_filter=is_code,
        rust_timeout=_TICK_MS,
        yield_on_timeout=True,
        ignore_permission_denied=True,
    )
    child: _Child | None = None
    is_reported = False
    try:
        for changes in watched:  # The first child starts after the watch has, so that no change is missed.
            if changes:
                print_note(f"{min(path for _, path in changes)} has changed; restarting")
            if changes or child is None:
                if child is not None:
                    child.stop()
                child, is_reported = _Child(function, stop_s), False
            elif not child.process.is_alive() and not is_reported:
                typer.echo("the worker has stopped, and restarts when a Python file changes", err=True)
                is_reported = True
    finally:
        if child is not None:
            child.stop()


class _Child:
    """A process that runs until its pipe closes. The system closes it however this process ends, also by SIGKILL."""

    def __init__(self, function: Callable[[], None], stop_s: float) -> None:
        context, self._stop_s = multiprocessing.get_context("spawn"), stop_s
        reading, self._writing = context.Pipe(duplex=False)
        self.process = context.Process(target=_run_child, args=(function, reading, stop_s))
        with reading:
            self.process.start()

    def stop(self) -> None:
        """A second Ctrl-C interrupts the wait, and kills the child."""
        try:
            self._writing.close()
            self.process.join(self._stop_s)
        finally:
            self.process.kill()
            self.process.join()


def _handle_unless_ignored(numbers: Iterable[int], handler: Callable[[int, FrameType | None], None]) -> None:
    """`nohup` makes a process ignore SIGHUP."""
    for number in numbers:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, handler)


def _run_child(function: Callable[[], None], pipe: Connection, stop_s: float) -> None:
    # A terminal signals both processes, and the parent decides what follows.
    _handle_unless_ignored((signal.SIGINT, *_HANGUP), lambda number, frame: None)
    threading.Thread(target=_exit_after, args=(pipe, stop_s), name="konik reload", daemon=True).start()
    sys.dont_write_bytecode = True  # Cached bytecode would hide an edit of the same size within the same second.
    with in_one_line(["worker"]):
        function()


def _exit_after(pipe: Connection, stop_s: float) -> None:
    """Stops this process when the pipe closes, and kills it if the parent is not there to do that."""
    with suppress(EOFError, OSError):
        pipe.recv_bytes()
    if not SIGNALS.is_stopping:  # systemd signals both processes, and a second SIGTERM would kill this one at once.
        os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(stop_s)
    os._exit(1)
