"""The context of a task attempt: its names, ids, checkpoints, heartbeats and log."""

import inspect
import os
import threading
from collections.abc import Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime
from functools import partial
from types import MappingProxyType
from typing import Any, Protocol, overload
from weakref import WeakSet

from konik.api.pb.enums_pb2 import TaskStatus
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.sdk.errors import WorkerError
from konik.sdk.ids import task_run_id_text, wf_run_id_text
from konik.sdk.language.checkpoints import Checkpoints, Parts
from konik.sdk.language.completion import Traits, token_of
from konik.sdk.language.pieces import Sink, sent_to
from konik.sdk.values.envelopes import has_sealed
from konik.sdk.values.schema import holds_envelope, holds_sealed

CANCELLED = "the workflow has cancelled the task"

WORKER_PID = "KONIK_WORKER_PID"
"""The environment variable by which a process that a task has started can tell that it lacks the task's context."""


class TaskBlocks(Protocol):
    """Takes and returns the permits of an attempt's `with` blocks. `manager` is a Limit or a Permit."""

    is_parked: bool
    """Whether the test kit has left the attempt waiting, and has returned to the test."""

    def enter(self, manager: object) -> None: ...

    async def enter_async(self, manager: object) -> None: ...

    def leave(self, manager: object, error: BaseException | None) -> None: ...


class TaskContext:
    """The context of the current task attempt. `task_context()` returns it."""

    def __init__(
        self,
        scheduled: ScheduledTask,
        checkpoints: Checkpoints | None = None,
        *,
        is_async: bool = False,
        is_cancelled: Callable[[], bool] | None = None,
        sink: Sink | None = None,
        returns: Any = object,
        types: Sequence[Any] = (),
        function: Callable[..., Any] | None = None,
    ) -> None:
        self._scheduled, self._checkpoints, self._is_async = scheduled, checkpoints, is_async
        self._is_cancelled, self._sink, self._returns = is_cancelled, sink, returns
        self._log: list[str] = []
        self._result_checks: list[Callable[[], None]] = []
        self._is_sealed = partial(_is_sealed, scheduled, types)
        self._parts = None if checkpoints is None else Parts(scheduled, checkpoints, self._is_sealed, function)

    @property
    def workflow(self) -> str:
        """The name of the workflow that has called the task."""
        return self._scheduled.source.wf_spec_id.name

    @property
    def task(self) -> str:
        """The task's name."""
        return self._scheduled.task_def_id.name

    @property
    def headers(self) -> Mapping[str, str]:
        """The headers that its start and interceptors have given to the run, or to the root of a child workflow."""
        return MappingProxyType({each.name: each.value for each in self._scheduled.source.headers})

    @property
    def is_async(self) -> bool:
        """Whether the task is an `async def` function, which runs in the worker's event loop."""
        return self._is_async

    @property
    def token(self) -> str:
        """A secret with which `client.complete` finishes this task. It stays valid in retries, and is safe in a URL.

        Each attempt has its own. For one that stays the same: `context.checkpoint(lambda: context.token)`.

        Outside a worker it is empty.
        """
        traits = Traits(holds_envelope(self._returns), self._is_sealed())
        return token_of(self.task_run_id, self._scheduled.signature, traits) if self.task else ""

    @property
    def wf_run_id(self) -> str:
        """The run's id as a string (`parent_child`)."""
        return wf_run_id_text(self._scheduled.task_run_id.wf_run_id)

    @property
    def task_run_id(self) -> TaskRunId:
        """The id of the TaskRun to which this attempt belongs."""
        return self._scheduled.task_run_id

    @property
    def node_run_id(self) -> NodeRunId:
        """The id of the NodeRun that scheduled the task."""
        source = self._scheduled.source
        if source.HasField("user_task_trigger"):
            return source.user_task_trigger.node_run_id
        return source.task_node.node_run_id

    @property
    def attempt_number(self) -> int:
        """The number of this attempt, starting at 0."""
        return self._scheduled.attempt_number

    @property
    def is_last_attempt(self) -> bool:
        """Whether no retry is left, so that a failure of this attempt fails the call. Outside a worker it is True."""
        return not self._scheduled.retries_left

    @property
    def scheduled_time(self) -> datetime:
        """When this attempt was scheduled, in UTC."""
        return self._scheduled.created_at.ToDatetime(tzinfo=UTC)

    @property
    def idempotency_key(self) -> str:
        """`<wfRunId>/<taskGuid>`: unique in the cluster, and the same for every attempt of the task.

        In a `@workflow`, it also stays the same after a rescue, and differs from those of earlier runs with the id.
        """
        return task_run_id_text(self._scheduled.task_run_id)

    @property
    def is_cancelled(self) -> bool:
        """Whether the attempt should stop, because it has timed out or its workflow no longer needs it.

        A long plain function should check this and raise an exception, which is retried only after the task's own
        timeout. A result that it returns is delivered, unless it has seen that timeout here. An `async def` task gets a
        CancelledError.
        """
        return self._is_cancelled is not None and self._is_cancelled()

    @overload
    def checkpoint[**P, T](
        self, step: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Coroutine[Any, Any, T]: ...
    @overload
    def checkpoint[**P, T](self, key: str, step: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...
    @overload
    def checkpoint[**P, T](self, step: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...
    def checkpoint(self, step: Callable[..., Any] | str, /, *args: Any, **kwargs: Any) -> Any:
        """Runs a part of a long task and saves its result: `pages = task_context().checkpoint(download, url)`.

        The result is stored in the cluster. If the attempt fails later, or its worker is killed, the next attempt gets
        the stored result instead of running that part again. The first attempt gets it as it was stored, too. Each
        checkpoint restarts the task's timeout. In an `async def` task, `step` must be `async def` too, and the call is
        awaited. In a task with a `Sealed` input or result, the result and the key are sealed.

        A key may come first: `checkpoint(call.id, run_tool, call)`. It must be unique within the task. A part without a
        key is recognised by its function and its inputs. A retry fails if the task has changed those.

        A retry restores the numbers that a skipped part has changed in attributes, such as an offset, and after any
        other change of an object it fails instead of running a further part without a key on that object.

        Raises WorkerError if the attempt is over, or if a part cannot be recognised. A task should not catch that.
        """
        key = None
        if isinstance(step, str):
            if not args or not callable(args[0]):
                raise TypeError(
                    "checkpoint() takes a function after the key, as in checkpoint('page-1', download, url)"
                )
            key, step, args = step, args[0], args[1:]
        elif not callable(step):
            raise TypeError(f"checkpoint() takes a function, or a string as its key, but got {type(step).__name__}")
        assert not isinstance(step, str)
        if self._parts is None:
            return step(*args, **kwargs)
        if inspect.iscoroutinefunction(step):
            return self._parts.run_async(self._parts.begin(key, step, args, kwargs))
        if self._is_async:
            raise WorkerError(
                "an `async def` task can only checkpoint an `async def` function, not a plain function or a lambda; "
                "pass one and await the checkpoint. If the caller is a plain function, such as an agent's tool, "
                "make it `async def` too"
            )
        return self._parts.run(self._parts.begin(key, step, args, kwargs))

    def heartbeat(self) -> None:
        """Tells the cluster that the task is still running, which restarts its timeout: `task_context().heartbeat()`.

        With heartbeats, a long task can have a short timeout, so that it is stopped soon if it hangs. Call this as
        often as you like: heartbeats are throttled, and are sent in the background. The worker sends none by itself, so
        a task that blocks without calling this still times out.

        Raises WorkerError if the attempt is over or cancelled. A task should not catch that. An `async def` task gets a
        CancelledError instead.
        """
        if self.is_cancelled and not self._is_async:
            raise WorkerError(f"{CANCELLED}, or the attempt has timed out")
        if self._checkpoints is not None:
            self._checkpoints.beat(heartbeat_of(self._scheduled))

    @property
    def is_limited(self) -> bool:
        """Whether the task or its call has a `limit`, so that each attempt has a permit of its own."""
        return self._scheduled.is_limited

    def log(self, entry: object) -> None:
        """Adds a line to the log output that is stored with the attempt. A task with `Sealed` values seals it."""
        self._log.append(str(entry))

    @property
    def log_output(self) -> str:
        """The lines that were passed to `log`, joined by newlines."""
        return "\n".join(self._log)


def heartbeat_of(scheduled: ScheduledTask) -> ReportTaskRun:
    id, number = scheduled.task_run_id, scheduled.attempt_number
    return ReportTaskRun(task_run_id=id, attempt_number=number, status=TaskStatus.TASK_RUNNING)


def _is_sealed(scheduled: ScheduledTask, types: Sequence[Any]) -> bool:
    """The types show a `Sealed` field inside a `Stored` value, and the values show an envelope in an untyped input."""
    return any(map(holds_sealed, types)) or any(has_sealed(each.value) for each in scheduled.variables)


def is_sealed(context: TaskContext) -> bool:
    """Whether an input or the result has a `Sealed` part. The cluster then sees no checkpoint and no error text."""
    return context._is_sealed()  # pyright: ignore[reportPrivateUsage]


async def stored_keys(context: TaskContext) -> list[str]:
    """Returns the keys of the checkpoints that earlier attempts have stored."""
    parts = context._parts  # pyright: ignore[reportPrivateUsage]
    return [] if parts is None else await parts.stored_keys()


_current: ContextVar[TaskContext | None] = ContextVar("task_context", default=None)
_running: dict[object, tuple[int, Sink | None]] = {}
"""The process and the sink of each attempt that is running."""
_attempt: ContextVar[object] = ContextVar("attempt", default=None)
"""The current attempt's key in `_running`."""
_survivors = WeakSet[threading.Thread]()
"""The threads that were alive when an attempt failed. It may have given up waiting for one of them."""


@contextmanager
def activate(context: TaskContext) -> Generator[None]:
    """Makes `task_context()` return this context inside the block."""
    token, key_token = _current.set(context), _attempt.set(key := object())
    _running[key] = os.getpid(), (sink := context._sink)  # pyright: ignore[reportPrivateUsage]
    try:
        with sent_to(sink):
            yield
    except BaseException:
        _survivors.update(threading.enumerate())
        raise
    finally:
        del _running[key]
        _attempt.reset(key_token)
        _current.reset(token)


def is_detached() -> bool:
    """Whether the caller may work for another attempt than `task_context()` says.

    A context that has outlived its attempt, or was inherited through a fork, may be that of a pool's first user.
    """
    if (key := _attempt.get()) is not None:
        return (attempt := _running.get(key)) is None or attempt[0] != os.getpid()
    return (thread := threading.current_thread()) in _survivors and thread is not threading.main_thread()


def has_attempts() -> bool:
    """Returns whether any thread of this process runs an attempt that can write to streams."""
    return any(sink is not None for _, sink in _running.copy().values())


def task_context() -> TaskContext:
    """Returns the context of the current task attempt: `task_context().log("sent")`.

    Outside a worker, as in a test that calls the function directly, the context has empty ids and stores nothing.
    """
    return _current.get() or TaskContext(ScheduledTask())
