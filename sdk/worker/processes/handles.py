"""The worker's handles on its template and on each child."""

import asyncio
import logging
import os
import socket
import subprocess
import sys
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack, suppress
from enum import Enum, auto
from functools import partial
from itertools import takewhile

from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.sdk.errors import WorkerError
from konik.sdk.language import tasks
from konik.sdk.logs import logger
from konik.sdk.worker.executors import STOP_GRACE_S, Call, Crashed
from konik.sdk.worker.processes import rotating_logs, system
from konik.sdk.worker.processes.application import Settings, Setup
from konik.sdk.worker.processes.messages import Link, Message
from konik.sdk.worker.processes.relay import OVER, Relay

assert sys.platform != "win32"

log = logger(__name__)

_TEMPLATE = "import sys; sys.path[:] = sys.argv[1:]; from konik.sdk.worker.processes.template import main; main()"
_STACK_BYTES_MAX = 64 << 10
_EXIT_CHECK_S = 0.01


class State(Enum):
    STARTING = auto()
    IDLE = auto()
    BUSY = auto()
    LEAVING = auto()
    GONE = auto()


class InChild:
    """The `Execution` of one attempt."""

    stop_s = STOP_GRACE_S + 2  # A killed process needs time to free its memory.

    def __init__(self, call: Call, child: Child) -> None:
        self.call, self._child, self.ended = call, child, asyncio.Future[ReportTaskRun]()
        self.relay: Relay | None = None
        self.report: ReportTaskRun | None = None

    def interrupt(self) -> None:
        if not self.ended.done():
            self._child.interrupt()

    def stack(self) -> str:
        return self._child.stack


class Child:
    """One child process. It calls `on_change` when it becomes idle, is killed or has ended. Raises OSError."""

    def __init__(self, handlers: list[logging.Handler], on_change: Callable[[Child], None]) -> None:
        self.state, self._handlers, self._on_change = State.STARTING, handlers, on_change
        self.pid = self.attempts = self.memory_bytes = 0
        self.stack = ""
        """Where it has crashed or was interrupted, once it has ended."""
        self.problem = ""
        """Why it has ended, if it had no attempt and was not asked to."""
        self.setup = Setup(set(), {}, set())
        self._execution: InChild | None = None
        self._deadline: asyncio.TimerHandle | None = None
        with ExitStack() as opened:
            self._link = Link(self._on_message)
            opened.callback(self._link.close)
            self._answers = Link()
            opened.callback(self._answers.close)
            reading, writing = os.pipe()
            os.set_blocking(reading, False)
            self._stacks = opened.enter_context(open(reading, "rb", buffering=0))
            self.far_ends = self._link.far, self._answers.far, opened.enter_context(open(writing, "wb", buffering=0))
            self._opened = opened.pop_all()

    def start(self, call: Call) -> InChild:
        assert self.state is State.IDLE, "a child runs one attempt at a time"
        assert call.task.name not in self.setup.incompatible, "a child would misread the call's arguments"
        self.state, self.attempts, self._execution = State.BUSY, self.attempts + 1, InChild(call, self)
        call.cancellation.on_request = partial(self._answers.send, "cancel", self.attempts, None)
        is_late = call.lease.is_late(call.scheduled)
        self._link.send(self.attempts, call.task.name, call.scheduled.SerializeToString(), is_late)
        return self._execution

    def interrupt(self) -> None:
        """The exception can leave any library in a broken state, so the child gets no further attempt."""
        with suppress(OSError):
            os.kill(self.pid, system.INTERRUPT)
        self.retire()

    def retire(self) -> None:
        """Asks it to close its resources and exit, and kills it if that takes too long."""
        if self._deadline is None and self.state is not State.GONE:
            self._deadline = asyncio.get_running_loop().call_later(STOP_GRACE_S, self._on_deadline)
            self._link.finish()
            if self.state is not State.BUSY:
                self.state = State.LEAVING

    def _on_deadline(self) -> None:
        if self.attempts and self._execution is None:
            log.warning(
                "a child process is killed, because its around_process, threads and atexit handlers have not ended "
                "within %g s",
                STOP_GRACE_S,
            )
        self.kill()

    def kill(self) -> None:
        if self.pid:
            system.kill_tree(self.pid)
        self.state = State.LEAVING
        self._on_change(self)

    def on_forked(self, pid: int) -> None:
        self.pid = pid
        for each in self.far_ends:
            each.close()

    def on_exit(self, how: str) -> None:
        self.state = State.GONE
        while self._link.read():
            pass
        self.stack = _frames(self._stacks.read(_STACK_BYTES_MAX) or b"")
        self._opened.close()
        if self._deadline is not None:
            self._deadline.cancel()
        elif self._execution is None:
            self.problem = self.problem or f"it {how}\n{self.stack}".rstrip()
        self._end_attempt(how)
        self._on_change(self)

    def _on_message(self, message: Message) -> None:
        match message:
            case "report", data, memory_bytes:
                assert self._execution is not None
                self._execution.report, self.memory_bytes = ReportTaskRun.FromString(data), memory_bytes
                if self.state is State.BUSY and self._deadline is None:  # Otherwise it ends with its process.
                    self._end_attempt()
                    self.state = State.IDLE
                    self._on_change(self)
            case "call", id, attempt, method, arguments:
                if (execution := self._execution) is None or attempt != self.attempts:
                    return self._answer(id, WorkerError(OVER))
                execution.relay = execution.relay or Relay(execution.call)
                execution.relay.handle(method, arguments, partial(self._answer, id))
            case "log", int(handler), fields:
                record = logging.makeLogRecord(fields)
                with suppress(Exception):  # An application's handler must not hold up the messages after this one.
                    if logging.getLogger(record.name).filter(record):
                        self._handlers[handler].handle(record)
            case "log line", int(handler), line:
                rotating_logs.write(self._handlers[handler], line)
            case "ready", pid, setup if self.state is State.STARTING:  # It can overtake the template's answer.
                self.state, self.pid, self.setup = State.IDLE, pid, setup
                self._on_change(self)
            case "failed", problem:
                self.problem = problem
                self.retire()
            case _:
                pass

    def _answer(self, id: int | None, value: object) -> None:
        if id is not None:
            self._answers.send("error" if isinstance(value, Exception) else "result", id, value)

    def _end_attempt(self, how: str = "") -> None:
        execution, self._execution = self._execution, None
        if execution is None:
            return
        if execution.relay is not None:
            execution.relay.close()
        if execution.report is None:
            execution.ended.set_exception(Crashed(f"the task's process {how}"))
        else:
            execution.ended.set_result(execution.report)


def _frames(dump: bytes) -> str:
    """Returns the task's own frames from the output of `faulthandler`, in the order of a traceback."""
    lines = (line for line in dump.decode(errors="replace").splitlines(keepends=True) if line.startswith("  File "))
    return "".join(reversed(list(takewhile(lambda line: tasks.__file__ not in line, lines))))


class Template:
    """The template process. It calls `on_loaded` once it can fork. Raises OSError."""

    def __init__(self, settings: Settings, preloads: bool, on_loaded: Callable[[], None]) -> None:
        self.can_fork, self._on_loaded = False, on_loaded
        self.problem = ""
        self.obstacle = ""
        """What the application's import does that forbids a fork after it."""
        self._requested, self._children = deque[Child](), dict[int, Child]()
        self._ending = asyncio.Event()
        self._link = Link(self._on_message, self.close)
        flags: list[str] = vars(subprocess)["_args_from_interpreter_flags"]()  # As `multiprocessing` does.
        flags += ["-B"] if sys.dont_write_bytecode else []
        command = [sys.executable, *flags, "-c", _TEMPLATE, *sys.path]
        with self._link.far:
            # In its own session, a terminal's Ctrl-C does not reach the programs that tasks have started.
            self._process = subprocess.Popen(command, stdin=self._link.far.fileno(), start_new_session=True)
        self._link.send(settings, preloads)

    def fork(self, child: Child) -> None:
        try:
            socket.send_fds(self._link.near, [b"f"], [each.fileno() for each in child.far_ends])
        except OSError as error:
            child.on_exit(f"could not be forked: {error}")
        else:
            self._requested.append(child)

    def close(self) -> None:
        """Makes it kill the children and exit."""
        self.can_fork = False
        self._link.finish()
        self._ending.set()

    async def wait(self) -> None:
        """Returns when it and its children have ended. A cancellation kills them."""
        try:
            await self._ending.wait()
            with suppress(TimeoutError):
                async with asyncio.timeout(STOP_GRACE_S):
                    while self._process.poll() is None:
                        await asyncio.sleep(_EXIT_CHECK_S)
        finally:
            self.can_fork = False
            for pid in (*self._children, self._process.pid):
                system.kill_tree(pid)
            self._link.close()
            how = system.exit_text(self._process.wait())
            self.problem = self.problem or f"the template process {how}"
            for child in (*self._children.values(), *self._requested):
                child.on_exit(f"ended because {self.problem}")

    def _on_message(self, message: Message) -> None:
        match message:
            case "forked", pid:
                self._children[pid] = self._requested.popleft()
                self._children[pid].on_forked(pid)
            case "not forked", error:
                self._requested.popleft().on_exit(f"could not be forked: {error}")
            case "exited", pid, code:
                self._children.pop(pid).on_exit(system.exit_text(code))
            case "failed", problem:
                self.problem = problem
                self.close()
            case "unforkable", obstacle:
                self.obstacle = obstacle
                self.close()
            case _:
                self.can_fork = not self._ending.is_set()
                self._on_loaded()
