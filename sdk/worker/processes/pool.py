"""The executor for `--processes`: keeps a number of children ready, and replaces those that end.

* A later child that cannot start is retried with backoff. Without preloading, it is replaced if its start takes ten
  times as long as the first.
* While an `async def` task blocks the event loop, children's checkpoints and reports wait. Up to 10 minutes of that
  time do not count towards their timeouts.
* The limit of memory applies to the resident size after each attempt, including shared pages.
* SIGUSR1 interrupts a child's task. Children and their descendants end with a killed worker, except detached daemons.
"""

import asyncio
import logging
import math
import platform
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from konik.sdk.errors import WorkerError
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.worker.executors import Call, Execution
from konik.sdk.worker.processes import telemetry
from konik.sdk.worker.processes.application import Application, Served, Settings, refuse_while_loading
from konik.sdk.worker.processes.log_handlers import LogSettings, all_handlers
from konik.sdk.worker.processes.options import ProcessOptions
from konik.sdk.worker.processes.rotating_logs import RotatingLogs, rotating_handlers
from konik.sdk.worker.processes.signatures import Signatures, refusal

assert sys.platform != "win32"

from konik.sdk.worker.processes.handles import Child, State, Template  # noqa: E402  # Windows lacks these.

log = logger(__name__)

BACKOFF_S_MIN, BACKOFF_S_MAX = 1.0, 30.0
"""The delay before the next start, after a child could not start."""

SLOW_START_S = 60.0
"""A child that is still starting is checked after this long, and whenever that time has doubled."""

HUNG_START_FACTOR = 10
"""Without `preload`, that check replaces a child that has taken this many times as long as the first one."""

STARTING_MAX = 32
"""How many children start at once. Their requests must fit into the template's socket."""


class Pool:
    """`on_ready` gets the number of children that are idle or busy. The caller runs no more attempts than that."""

    def __init__(self, options: ProcessOptions, on_ready: Callable[[int], None]) -> None:
        refuse_while_loading()
        self._size, self._on_ready = options.processes or 0, on_ready
        self._attempts_max, self._memory_bytes_max = options.max_attempts_per_child, options.max_memory_per_child
        self._preload = options.preload
        self.incompatible = set[str]()
        """The tasks that a ready child cannot run. It changes before `on_ready`, and the caller starts none of them."""
        self._start_s_max = math.inf
        self._start_timers: dict[Child, asyncio.TimerHandle] = {}
        self._logged = set[str]()
        self._handlers: list[logging.Handler] = []
        self._children: list[Child] = []
        self._template: Template | None = None
        self._running: asyncio.Task[None] | None = None
        self._backoff: asyncio.TimerHandle | None = None
        self._backoff_s = 0.0
        self._has_started = asyncio.Event()
        """Set when the first child is ready, or has failed."""
        self._first_problem = ""

    @property
    def is_opened(self) -> bool:
        return self._running is not None

    async def open(self, tasks: Sequence[Task[Any]], find: Callable[[], Served], tenant: str) -> None:
        """Returns when one child is ready. Raises WorkerError if that child cannot start."""
        self._handlers, started = [*all_handlers(), *rotating_handlers()], time.monotonic()
        logs = LogSettings(self._handlers), RotatingLogs(self._handlers)
        settings = Settings(Application(find), Signatures(tasks), *logs, tenant, self._memory_bytes_max is not None)
        self._running = asyncio.create_task(self._run_templates(settings))
        try:
            await self._has_started.wait()
        except asyncio.CancelledError:
            self.close()
            raise
        if self._first_problem:
            await self.drain()
            raise WorkerError(f"a child process could not start: {self._first_problem}")
        if not self._preload:
            self._start_s_max = HUNG_START_FACTOR * (time.monotonic() - started)

    def start(self, call: Call) -> Execution:
        return next(each for each in self._children if each.state is State.IDLE).start(call)

    def resize(self, size: int) -> None:
        """Attempts that stall on permits need further children. Busy ones stay until they finish. 0 is final."""
        if self._size not in (0, size):
            self._size = size
            self._adjust()

    async def drain(self) -> None:
        """Lets the children close their resources, and waits until every process has ended."""
        for child in self._children:
            child.retire()
        self.resize(0)
        if self._running is not None:
            await asyncio.wait([self._running])

    def close(self) -> None:
        """Kills the processes."""
        self._size = 0
        if self._running is not None:
            self._running.cancel()

    async def _run_templates(self, settings: Settings) -> None:
        # The system libraries of macOS crash after a fork, once the application has used them.
        preloads = self._preload and platform.system() == "Linux"
        while self._size:
            try:
                template = self._template = Template(settings, preloads, self._adjust)
                asyncio.get_running_loop().call_later(SLOW_START_S, self._check_template, template)
                await template.wait()
                problem, obstacle = template.problem, template.obstacle
            except OSError as error:
                problem, obstacle = str(error), ""
            if obstacle:
                log.info("each child process imports the application by itself, because the import %s", obstacle)
                preloads = False
            elif self._size:
                self._on_failure(problem)
                await asyncio.sleep(self._backoff_s)

    def _check_template(self, template: Template) -> None:
        if self._size and not template.can_fork and not template.problem:
            log.warning("no child process can start yet: the import has not finished after %g s", SLOW_START_S)

    def _on_change(self, child: Child) -> None:
        if timer := self._start_timers.pop(child, None):
            timer.cancel()
        if child.state is State.GONE:
            self._children.remove(child)
            if child.problem and child.attempts:
                log.warning("an idle child process is replaced: %s", child.problem)
            elif child.problem:
                self._on_failure(child.problem)
        elif child.state is State.IDLE and not child.attempts:
            self._on_started(child)
        elif child.state is State.IDLE:
            if self._is_spent(child):
                child.retire()
            elif len(self._children) <= self._size:
                return
        self._adjust()

    def _is_spent(self, child: Child) -> bool:
        if self._memory_bytes_max is not None and child.memory_bytes > self._memory_bytes_max:
            log.info("a child process is replaced, because it uses %d MB", child.memory_bytes // 10**6)
            return True
        return child.attempts == self._attempts_max

    def _on_started(self, child: Child) -> None:
        self._backoff_s = 0
        if not self._has_started.is_set():
            self._has_started.set()
            for name in sorted(telemetry.active() - child.setup.telemetry):
                log.warning(
                    "%s is not set up in the child processes, so it misses their tasks. Set it up at the top level of "
                    "a module with tasks, or in an Interceptor's around_process",
                    name,
                )
        if problems := child.setup.incompatible:
            self._log_once(f"some calls wait for another worker, because {refusal(problems)}")
        for file in child.setup.rotated_files:
            if sum(file in each.setup.rotated_files for each in self._children) > 1:
                self._log_once(
                    f"several child processes rotate {file}, which loses lines. Create its handler at the top level of "
                    "a module with tasks, so that the worker writes the file"
                )

    def _log_once(self, error: str) -> None:
        if error not in self._logged:
            self._logged.add(error)
            log.error("%s", error)

    def _watch_start(self, child: Child, seconds: float, waited_s: float = 0) -> None:
        loop = asyncio.get_running_loop()
        self._start_timers[child] = loop.call_later(seconds - waited_s, self._on_slow_start, child, seconds)

    def _on_slow_start(self, child: Child, waited_s: float) -> None:
        problem = f"its import or around_process has not finished after {waited_s:.0f} s"
        if waited_s < self._start_s_max:
            log.warning("the child process %d takes no calls yet: %s", child.pid, problem)
            self._watch_start(child, 2 * waited_s, waited_s)
        else:
            self._start_s_max, child.problem = 2 * waited_s, problem  # A start that is only slow succeeds in the end.
            child.kill()

    def _on_failure(self, problem: str) -> None:
        if not self._has_started.is_set():
            self._first_problem, self._size = problem, 0
            self._has_started.set()
        elif self._size and self._backoff is None:
            self._backoff_s = min(max(2 * self._backoff_s, BACKOFF_S_MIN), BACKOFF_S_MAX)
            self._backoff = asyncio.get_running_loop().call_later(self._backoff_s, self._on_backoff_end)
            log.error("a child process has failed, and the next one starts in %g s: %s", self._backoff_s, problem)

    def _on_backoff_end(self) -> None:
        self._backoff = None
        self._adjust()

    def _in(self, *states: State) -> list[Child]:
        return [each for each in self._children if each.state in states]

    def _adjust(self) -> None:
        """Moves towards the size. A child is replaced only when it has ended, and so has freed its resources."""
        for child in self._in(State.IDLE)[max(0, self._size - len(self._in(State.BUSY))) :]:
            child.retire()
        template = self._template
        while template and template.can_fork and self._needs_child():
            try:
                self._children.append(child := Child(self._handlers, self._on_change))
                self._watch_start(child, SLOW_START_S)
                template.fork(child)
            except OSError as error:
                self._on_failure(str(error))
        if not self._size and not self._children:
            if template and template.can_fork:
                template.close()
            elif not self._first_problem:
                self.close()
        ready = self._in(State.IDLE, State.BUSY)
        self.incompatible = {name for each in ready for name in each.setup.incompatible}
        self._on_ready(len(ready))

    def _needs_child(self) -> bool:
        is_missing = len(self._children) < self._size
        return is_missing and self._backoff is None and len(self._in(State.STARTING)) < STARTING_MAX
