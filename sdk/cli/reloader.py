"""Runs a function in a child process, and restarts it whenever a Python file changes."""

import multiprocessing
import signal
import sys
from collections.abc import Callable, Iterable
from multiprocessing.process import BaseProcess
from pathlib import Path

import typer

from konik.sdk.cli.errors import in_one_line
from konik.sdk.cli.output import printable
from konik.sdk.errors import KonikError

_TICK_MS = 200


def run_reloading(function: Callable[[], None], folders: Iterable[Path], stop_s: float) -> None:
    """Returns after Ctrl-C or SIGTERM. A child gets `stop_s` to exit. One that fails restarts at the next change."""
    try:
        import watchfiles
    except ImportError:
        raise KonikError("--reload needs the package watchfiles; install Konik with its `reload` extra") from None
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    watched = watchfiles.watch(
        *folders,
        watch_filter=watchfiles.PythonFilter(),
        rust_timeout=_TICK_MS,
        yield_on_timeout=True,
        ignore_permission_denied=True,
    )
    child, is_reported = None, False
    try:
        for changes in watched:  # The first child starts after the watch has, so that no change is missed.
            if changes:
                typer.echo(printable(f"{min(path for _, path in changes)} has changed; restarting"), err=True)
            if changes or child is None:
                _stop(child, stop_s)
                child = multiprocessing.get_context("spawn").Process(target=_run_child, args=(function,))
                child.start()
                is_reported = False
            elif not child.is_alive() and not is_reported:
                typer.echo("the worker has stopped, and restarts when a Python file changes", err=True)
                is_reported = True
    finally:
        _stop(child, stop_s)


def _stop(child: BaseProcess | None, stop_s: float) -> None:
    """A second Ctrl-C interrupts the wait, and kills the child."""
    if child is None or child.pid is None:
        return
    try:
        child.terminate()
        child.join(stop_s)
    finally:
        child.kill()
        child.join()


def _run_child(function: Callable[[], None]) -> None:
    # Ctrl-C reaches both processes, and the parent's SIGTERM would count as a second signal, which kills at once.
    signal.signal(signal.SIGINT, lambda number, frame: None)
    sys.dont_write_bytecode = True  # Cached bytecode would hide an edit of the same size within the same second.
    with in_one_line(["worker"]):
        function()
