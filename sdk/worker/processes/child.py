"""A child process: sets the application up, and runs attempts in its main thread until the worker closes its socket."""

import atexit
import faulthandler
import io
import logging
import os
import random
import signal
import socket
import sys
import traceback
from contextlib import ExitStack, suppress
from contextvars import copy_context
from functools import partial

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.errors import KonikError
from konik.sdk.language import attempts
from konik.sdk.language.interceptors import enter_process
from konik.sdk.logs import logger
from konik.sdk.worker.processes import stop_signals, system, telemetry
from konik.sdk.worker.processes.application import Served, Settings, Setup
from konik.sdk.worker.processes.messages import received
from konik.sdk.worker.processes.proxies import AttemptProxy, Parent

assert sys.platform != "win32"

log = logger(__name__)


class AttemptStopped(BaseException):
    """Raised in a task at its timeout, or when its worker exits. `except Exception` does not catch it."""


def main(settings: Settings, served: Served | None, attempts_fd: int, answers_fd: int, stack_fd: int) -> None:
    """`served` is None if the template has not imported the application."""
    system.die_with_parent()
    stop_signals.restore_in_forks()
    parent = Parent(source := adopted(attempts_fd), adopted(answers_fd))
    atexit.register(_on_exit)
    _write_stacks_to(stack_fd)
    if isinstance(sys.stdout, io.TextIOWrapper):
        # A crash must not lose what the task has printed.
        sys.stdout.reconfigure(line_buffering=True)  # pyright: ignore[reportUnknownMemberType]
    with ExitStack() as resources, suppress(ConnectionError):
        try:
            served = served or settings.application.load()
            settings.logs.apply(partial(parent.send, "log"))
            settings.rotating_logs.forward = partial(parent.send, "log line")
            _seed()
            enter_process(resources, served.interceptors)
            settings.signatures.compare(served.tasks)
            settings.signatures.require_any()
        except BaseException as error:
            return parent.send("failed", explanation(error))
        stop_signals.ignore()  # The application may have set handlers.
        runner = _Runner(parent, served, settings)
        signal.signal(system.INTERRUPT, runner.on_interrupt)
        faulthandler.register(system.INTERRUPT, stack_fd, all_threads=False, chain=True)
        setup = Setup(telemetry.active(), settings.signatures.problems, settings.rotating_logs.others())
        parent.send("ready", os.getpid(), setup)
        with suppress(AttemptStopped):  # It can also arrive just outside the function.
            for message in received(source):
                runner.run(*message)
        try:
            resources.close()
        except Exception:
            log.exception("a child process could not close its resources")


class _Runner:
    def __init__(self, parent: Parent, served: Served, settings: Settings) -> None:
        self._parent, self._interceptors, self._settings = parent, served.interceptors, settings
        self._tasks = {task.name: task for task in served.tasks}
        self._running: AttemptProxy | None = None
        self._is_interrupted = False

    def run(self, number: int, name: str, data: bytes, is_late: bool) -> None:
        scheduled = ScheduledTask.FromString(data)
        proxy = self._running = AttemptProxy(self._parent, number, scheduled, self._settings.tenant)
        if self._is_interrupted:
            raise AttemptStopped
        task, cancellation = self._tasks[name], proxy.cancellation
        if is_late and not self._parent.ask(number, "confirm").result():
            report = attempts.not_started(scheduled)
        else:
            attempt = attempts.run(task, scheduled, proxy, cancellation, self._interceptors, proxy.write, proxy)
            report = copy_context().run(attempts.run_blocking, attempt)
        self._running = None
        proxy.close()
        flush_output()
        if self._parent.is_inherited:  # The task has forked, and both processes have returned.
            os._exit(0)
        memory = system.resident_bytes() if self._settings.measures_memory else 0
        self._parent.send("report", report.SerializeToString(), memory)

    def on_interrupt(self, *_: object) -> None:
        self._is_interrupted = True
        if self._running is not None:
            self._running.cancellation.end(is_visible=True)
            self._parent.raise_between_messages(AttemptStopped("the attempt has timed out, or its worker exits"))


def adopted(descriptor: int) -> socket.socket:
    """Returns the socket, which the programs that a task runs do not inherit."""
    os.set_inheritable(descriptor, False)
    found = socket.socket(fileno=descriptor)
    found.setblocking(True)  # The application may have set a default timeout.
    return found


def explanation(error: BaseException) -> str:
    if isinstance(error, KonikError):
        return str(error)
    frames = traceback.format_tb(error.__traceback__)[1:]
    return f"{type(error).__name__}: {error}\n{''.join(frames)}".rstrip()


def flush_output() -> None:
    with suppress(Exception):  # A task may have closed or replaced them.
        sys.stdout.flush()
        sys.stderr.flush()


def _write_stacks_to(descriptor: int) -> None:
    os.set_inheritable(descriptor, False)
    faulthandler.enable(descriptor, all_threads=False)
    os.register_at_fork(after_in_child=faulthandler.disable)


def _seed() -> None:
    random.seed()
    if numpy_random := sys.modules.get("numpy.random"):
        numpy_random.seed()


def _on_exit() -> None:
    system.kill_descendants(os.getpid())  # Those in other process groups cannot be found afterwards.
    telemetry.flush()
    logging.shutdown()
    flush_output()
