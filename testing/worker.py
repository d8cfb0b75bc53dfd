"""The test kit's worker. It runs each task in the test's process, as soon as the engine delivers it.

* All `async def` tasks share one event loop, which is not the test's. A plain task runs in the test's thread, unless it
  takes permits.
* A wait without a timeout raises `RuntimeError` after ten idle seconds, or after 10,000 timers.
* The kit serves all queues, and the tasks that the application deploys or gives to a `Worker`. That worker stays idle,
  and is never ready.
"""

import copy
import functools
import inspect
import warnings
from collections.abc import Callable, Coroutine, Generator
from contextlib import contextmanager, suppress
from typing import Any, NoReturn, cast

import grpc

from konik.api.pb.ids_pb2 import CheckpointId
from konik.api.pb.task_requests_pb2 import (
    PutCheckpointRequest,
    PutCheckpointResponse,
    ReportTaskRun,
    ScheduledTask,
)
from konik.api.pb.task_run_pb2 import Checkpoint
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Interceptor, Task, TaskContext, WorkerError, source_files, task_context
from konik.sdk.language import attempts, task_loop
from konik.sdk.language.attempts import run_blocking
from konik.sdk.language.named_limits import named_limits
from konik.sdk.language.retries import SkippedWork
from konik.sdk.language.verdicts import verdict_on
from konik.sdk.transport.statuses import from_status
from konik.sdk.values.annotations import may_be_none
from konik.statemachine.limits import TASK_DEF_REVISIONS_MAX
from konik.statemachine.runs.tasks import queue_pauses
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_QUEUE, TASK_RUNS, task_run_key
from konik.testing import django_connections, signatures
from konik.testing.attempts import Attempt, in_thread
from konik.testing.engine import Endless, Engine, Refused
from konik.testing.patches import Patches, calling
from konik.testing.releases import Releases

RESTED_MS_MAX = 15_000
"""Limits a workflow's computation between two tasks, measured by the throttling that a cluster would impose for it."""
TIMERS_MAX = 10_000
"""A call without a timeout gives up after this many timers. A schedule would otherwise keep it busy for ever."""
LOOKS_MAX = 500
"""Attempts run one after the other, unless one is unfinished after this many looks, which take about a second."""
ENDLESS = "a workflow keeps computing without waiting for anything, so its run is left RUNNING; is a loop endless?"


class InProcessWorker:
    """Serves tasks for an `Engine`. It acts only while `work` runs."""

    def __init__(self, engine: Engine, on_call: Callable[[tuple[Any, ...]], None]) -> None:
        """`on_call` gets the task's name and its arguments before each call of its function."""
        self.tasks: dict[str, Task[Any]] = {}
        """The served tasks by name."""
        self.on_delivery: Callable[[ScheduledTask], Attempt | None] = self._take
        """Handles a delivered attempt."""
        self.interceptors: tuple[Interceptor, ...] = ()
        self.patches = Patches()
        self._engine, self._on_call = engine, on_call
        self._checkpoints = _Checkpoints(engine)
        self._defined: dict[str, object] = {}
        """The function of each task before any `replace`."""
        self._releases = Releases()
        self._polled: set[str] = set()
        self._done = 0
        self._working = 0
        """The number of unfinished calls of `work`."""
        self._running: list[Attempt] = []
        """The attempts that have not been reported."""
        self._parked: list[Attempt] = []
        """The attempts that wait for permits, or have outlasted their timeouts. No call of `work` watches them."""
        self._limited: dict[int, tuple[object, bool]] = {}
        """Each function by its id, and whether it names limits. A mock need not be hashable."""
        self._has_waited = False
        """Whether a task has waited for a permit that `named_limits` has not foreseen."""
        engine.verdict_on = self._verdict_on

    def _verdict_on(self, question: ValueQuestion) -> ValueVerdict | None:
        for builder in question.builders:
            if (task := self.tasks.get(builder.task)) is not None:
                own = ValueQuestion()
                own.CopyFrom(question)
                own.builders.sort(key=lambda other: other.task != task.name)
                return verdict_on(own, task, self._engine.tenant)
        return None

    def serve(self, task: Task[Any]) -> None:
        """Serves the task from now on. A replacement stays unless the task has a new function."""
        if self._defined.get(task.name) is not task.function:
            self._releases.on_redefined(self._defined.get(task.name, task.function), task.function)
            self.tasks[task.name], self._defined[task.name] = task, task.function

    def replace(self, task: Task[Any], by: Callable[..., Any]) -> None:
        """Calls `by` in place of the task's function, also if the task is registered only later."""
        if task.name not in self.tasks:
            self.serve(task)
        self.tasks[task.name] = _with_function(self.tasks[task.name], by)

    @property
    def is_busy_elsewhere(self) -> bool:
        """Whether another thread is running tasks. For a caller that is itself a task, it is always False."""
        return self._working > 0 and not task_context().wf_run_id

    def work(self) -> bool:
        """Runs deferred work and scheduled tasks until none is left. Returns False if the work never ends."""
        if task_loop.is_current():
            return outside_event_loop(self.work)
        with self._engine.lock:
            self._working += 1
        try:
            with django_connections.closing():
                return self._work()
        finally:
            with self._engine.lock:
                self._working -= 1

    def withdraw(self) -> None:
        """Keeps no ticket waiting for a task that may have jobs which its function must not get."""
        with self._engine.lock:
            for name in sorted(self._polled):
                if signatures.has_incompatible_jobs(self._engine, name):
                    signatures.withdraw_tickets(self._engine, name)
                    self._polled.remove(name)

    def _work(self) -> bool:
        engine = self._engine
        with engine.lock:
            self.withdraw()
            new = {x for x in self.tasks.keys() - self._polled if not signatures.has_incompatible_jobs(engine, x)}
            engine.offer(*sorted(new), revision=TASK_DEF_REVISIONS_MAX, reads_large_calls=True)
            self._polled |= new
            is_settled = self._settle()
            for attempt in self._running.copy():
                attempt.beat()
                attempt.pass_on_cancellation()
        slow = list[Attempt]()
        while True:
            if (woken := self._next_woken()) is not None:
                slow += [] if self._watch(woken) else [woken]
            elif (scheduled := self._next_delivery()) is not None:
                slow += filter(None, [self._deliver(scheduled)])
            elif slow:
                slow = [each for each in slow if not self._watch(each, looks=1)]
            else:
                return is_settled
            with engine.lock:
                is_settled = is_settled and self._settle()
                for each in slow:
                    each.pass_on_cancellation()

    def _deliver(self, scheduled: ScheduledTask) -> Attempt | None:
        """Starts the attempt, and polls for the next one. Returns it if it is slow."""
        queue = self._engine.deliveries[self._done - 1].task_run.queue
        attempt = self.on_delivery(scheduled)
        is_slow = attempt is not None and not self._watch(attempt)
        with self._engine.lock:
            if not queue and scheduled.task_def_id.name in self._polled:
                self._engine.offer(scheduled.task_def_id.name, revision=TASK_DEF_REVISIONS_MAX, reads_large_calls=True)
        return attempt if is_slow else None

    def _next_woken(self) -> Attempt | None:
        """Returns the first parked attempt that can continue."""
        with self._engine.lock:
            for attempt in self._parked:
                if attempt.can_continue():
                    self._parked.remove(attempt)
                    attempt.is_parked = False
                    return attempt
        return None

    def _watch(self, attempt: Attempt, looks: int = LOOKS_MAX) -> bool:
        """Waits until the attempt has finished or cannot continue by itself, and reports or parks it.

        Returns False if it is slow. It may then be waiting for a task that has not started, as through a queue.
        """
        if not any(attempt.has_stopped(others_wait=bool(self._parked)) for _ in range(looks)):
            return False
        if not attempt.report.done():
            attempt.is_parked = True
            self._parked.append(attempt)
            return True
        self._running.remove(attempt)
        attempt.close()
        report = attempt.report.result()
        for raised in (report.exception, report.error):
            for origins in (raised.origins, *(cause.origins for cause in raised.causes)):
                self._releases.merge(origins)
        self._engine.streams.on_report(report, lambda: self._run_of(attempt.scheduled))
        self._engine.call("ReportTask", report)
        return True

    def next_due_ms(self) -> int | None:
        """Returns the time of the engine's next timer, or of the next heartbeat of a waiting attempt."""
        times = [self._engine.next_due_ms(), *(each.heartbeat_ms for each in self._running.copy())]
        return min((each for each in times if each is not None), default=None)

    def _next_delivery(self) -> ScheduledTask | None:
        with self._engine.lock:
            self._poll_named_queues()
            scheduled = self._engine.delivered(self._done)
            self._done += scheduled is not None
            return scheduled

    def _poll_named_queues(self) -> None:
        """The kit's worker serves every queue. It takes one waiting attempt if it has nothing else to do."""
        engine, queued = self._engine, keys.TASK_QUEUE + keys.text(self._engine.tenant)
        paused = queue_pauses.read(engine.view, engine.tenant)
        for _, raw in engine.view.scan(queued, keys.after(queued)) if len(engine.deliveries) == self._done else ():
            key = task_run_key(engine.tenant, TASK_QUEUE.parse(raw).task_run_id)
            task_run = TASK_RUNS.parse(engine.view.pairs[key])
            name, queue = task_run.task_def_id.name, task_run.queue
            lacks_ticket = name in self.tasks and (queue or name not in self._polled)
            if lacks_ticket and not queue_pauses.covers(paused, name, queue):
                if revision := signatures.revision_for(engine, self.tasks[name], task_run):
                    engine.offer(name, revision=revision, queue=queue, reads_large_calls=True)
                    return

    def _settle(self) -> bool:
        """Continues the computations that the engine has deferred, without advancing the clock."""
        rested_ms = self._engine.end_rests()
        while self._engine.is_due or self._engine.answer_open_questions():
            if rested_ms > RESTED_MS_MAX:
                warnings.warn(ENDLESS, RuntimeWarning, stacklevel=5)
                return False
            self._engine.wait(0)
            rested_ms += max(1, self._engine.end_rests())
        return True

    def _take(self, scheduled: ScheduledTask) -> Attempt:
        """Starts a delivered attempt.

        A plain task stays in the test's thread, because objects such as a sqlite3 connection belong to the thread that
        made them. One that may wait for a permit needs a thread of its own.
        """
        task = self.tasks[scheduled.task_def_id.name]
        is_replaced = task.function is not self._defined[task.name]
        if not is_replaced and (mock := self.patches.mock_of(task)) is not None:
            task = _with_function(task, calling(mock, task))
        elif not is_replaced and _lacks_result(task):
            task = _with_function(task, calling(functools.partial(_refuse_declared, task.name), task))
        sink = self._engine.streams.sink(scheduled, functools.cache(lambda: self._run_of(scheduled)))
        self._running.append(attempt := Attempt(self._engine, scheduled, self._on_wait))
        attempt.pass_on_cancellation()
        recorded, cancellation = _Recorded(task, self._on_call), attempt.cancellation
        run = attempts.run(recorded, scheduled, self._checkpoints, cancellation, self.interceptors, sink, attempt)
        if task.is_async:
            attempt.start_in_loop(run)
        elif self._has_waited or self._names_limits(task.function):
            attempt.report = in_thread(lambda: run_blocking(run))
        else:
            attempt.blocks_test = True
            with task_loop.hidden_event_loop():
                attempt.report.set_result(run_blocking(run))
            if attempt.driver is not None:
                attempt.driver.result()
        return attempt

    def _names_limits(self, function: object) -> bool:
        if id(function) not in self._limited:
            self._limited[id(function)] = function, bool(named_limits(function))
        return self._limited[id(function)][1]

    def _on_wait(self, attempt: Attempt) -> None:
        if attempt.blocks_test and attempt.driver is None:
            self._has_waited = True
            self._engine.offer(
                attempt.scheduled.task_def_id.name, revision=TASK_DEF_REVISIONS_MAX, reads_large_calls=True
            )
            attempt.driver = in_thread(lambda: self._drive(attempt))

    def _drive(self, attempt: Attempt) -> None:
        """Lets time pass for an attempt that waits in the test's thread, because the test cannot."""
        try:
            while not attempt.report.done():
                if attempt.has_stopped(others_wait=False):
                    self._skip_to_grant(attempt)
        finally:
            attempt.close()

    def _skip_to_grant(self, attempt: Attempt) -> None:
        for _ in range(TIMERS_MAX):
            if attempt.report.done() or not self.work() or attempt.wake():
                return
            self._engine.wait_until(self.next_due_ms() or 0)
        raise Endless(
            f"{attempt.scheduled.task_def_id.name} still waits for a permit after {TIMERS_MAX:,} timers. Name the "
            "limit in the task's function, so that the test can continue while the task waits"
        )

    def _run_of(self, scheduled: ScheduledTask) -> WfRun | None:
        with suppress(Refused):
            return cast(WfRun, self._engine.get("GetWfRun", scheduled.task_run_id.wf_run_id, WfRun))
        return None


def _lacks_result(task: Task[Any]) -> bool:
    needs_result = task.returns not in (object, Any) and not may_be_none(task.returns)
    return needs_result and source_files.is_stub(task.function)


def _refuse_declared(name: str, /, *args: object, **kwargs: object) -> NoReturn:
    """No Python worker runs the empty body of a declared task, so its None must not pass for a result."""
    raise SkippedWork(f"{name} is only declared, so a cluster would wait for its worker. Use cluster.replace")


def _with_function(task: Task[Any], function: Callable[..., Any]) -> Task[Any]:
    changed = copy.copy(task)
    changed.function, changed.is_async = function, inspect.iscoroutinefunction(function)
    changed.is_marked_as_declared = False  # Its callers still have the declaration.
    return changed


class _Recorded:
    """A task whose calls are recorded. An attempt whose arguments cannot be converted makes no call."""

    def __init__(self, task: Task[Any], on_call: Callable[[tuple[Any, ...]], None]) -> None:
        self.name, self.function, self.is_async, self.returns = task.name, task.function, task.is_async, task.returns
        self.types, self.invoke, self._task, self._on_call = task.types, task.invoke, task, on_call

    def arguments(self, scheduled: ScheduledTask, context: TaskContext) -> list[Any]:
        """The record gets objects of its own, because the task may change its arguments."""
        arguments, recorded = (self._task.arguments(scheduled, context) for _ in range(2))
        self._on_call((self.name, *[each for each in recorded if each is not context][: len(scheduled.variables)]))
        return arguments


class _Checkpoints:
    """Stores the checkpoints and heartbeats of tasks in the in-process state machine."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine

    @property
    def tenant(self) -> str:
        return self.engine.tenant

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse:
        with client_errors("PutCheckpoint"):
            return cast(PutCheckpointResponse, self.engine.call("PutCheckpoint", request, PutCheckpointResponse))

    async def get(self, id: CheckpointId) -> Checkpoint:
        with client_errors("GetCheckpoint"):
            return cast(Checkpoint, self.engine.get("GetCheckpoint", id, Checkpoint))

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        return run_blocking(call)

    def beat(self, heartbeat: ReportTaskRun) -> None:
        try:
            self.engine.call("ReportTask", heartbeat)
        except Refused as refusal:
            raise WorkerError(refusal.message) from None


@contextmanager
def client_errors(method: str) -> Generator[None]:
    """Raises a refusal of the state machine as the error that a client gets for it."""
    try:
        yield
    except Refused as refusal:
        code = grpc.StatusCode[refusal.code.name]
        raise from_status(method, code, refusal.message, refusal.retry_ms / 1000 or None, refusal.fields) from None


def outside_event_loop[T](function: Callable[[], T]) -> T:
    """Calls a function where no event loop runs, as a worker calls a plain task, and blocks until it returns."""
    if task_loop.running_loop() is None:
        return function()
    done = in_thread(function)
    return task_loop.result_of(done) if task_loop.is_current() else done.result()
