"""Runs a function in a child process, and restarts it whenever a Python file changes."""

import logging
import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable
from math import ceil
from pathlib import Path

import typer

from konik.sdk.cli.errors import in_one_line
from konik.sdk.cli.output import print_note
from konik.sdk.errors import KonikError
from konik.sdk.worker.signals import SIGNALS


def run_reloading(function: Callable[[], None], folders: Iterable[Path], stop_s: float) -> None:
    """Ends at Ctrl-C or SIGTERM. A child that fails restarts at the next change.

    A child gets `stop_s` to exit before a restart, and 5 s at the end.
    """
    try:
        import watchfiles
    except ImportError:
        raise KonikError("--reload needs the package watchfiles; install Konik with its `reload` extra") from None
    logging.getLogger("watchfiles").setLevel(logging.ERROR)  # It warns of each signal, and of each child that failed.
    is_python = watchfiles.PythonFilter()
    is_watched = watchfiles.DefaultFilter()

    def is_code(change: watchfiles.Change, path: str) -> bool:
        """A folder that is renamed or moved here is one change, without any for its files."""
        if change == watchfiles.Change.added and os.path.isdir(path) and is_watched(change, path):
            files = (os.path.join(parent, name) for parent, _, names in os.walk(path) for name in names)
            return any(is_python(change, file) for file in files)
        return is_python(change, path)

    try:
        watchfiles.run_process(
            *folders,
            target=_run_child,
            args=(function, stop_s),
            watch_filter=is_code,
            callback=lambda changes: print_note(f"{min(path for _, path in changes)} has changed; restarting"),
            sigint_timeout=ceil(stop_s),
            ignore_permission_denied=True,
        )
    finally:
        for child in multiprocessing.active_children():  # A second Ctrl-C has interrupted the wait for it.
            child.kill()


def _run_child(function: Callable[[], None], stop_s: float) -> None:
    is_stopped = threading.Lock()

    def stop(*_: object) -> None:
        """A terminal or systemd signals both processes, and a second signal would kill the worker at once."""
        if is_stopped.acquire(blocking=False) and not SIGNALS.is_stopping:
            os.kill(os.getpid(), signal.SIGTERM)

    def stop_without_parent() -> None:
        parent = multiprocessing.parent_process()
        assert parent is not None
        parent.join()
        stop()
        time.sleep(stop_s)
        os._exit(1)

    signal.signal(signal.SIGINT, stop)
    threading.Thread(target=stop_without_parent, name="konik reload", daemon=True).start()
    sys.dont_write_bytecode = True  # Cached bytecode would hide an edit of the same size within the same second.
    try:
        with in_one_line(["worker"]):
            function()
    finally:
        if not is_stopped.locked():
            typer.echo("the worker has stopped, and restarts when a Python file changes", err=True)
