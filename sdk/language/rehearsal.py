"""Runs a workflow locally, when its function is called as plain Python.

It behaves as on the cluster where one process can: tasks get copies of their arguments and are retried, a task's error
is also a TaskFailed, and compensations run when the workflow fails. Concurrent branches run one after the other. Waits
take no real time, and only count against the `timeout` blocks around them.
"""

import copy
import functools
import inspect
import itertools
import math
import random
import re
from collections.abc import Awaitable, Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from types import NoneType
from typing import Any, Final, NamedTuple, NoReturn, cast, get_type_hints
from uuid import uuid4

from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.context_variables import setting
from konik.sdk.errors import TaskException, TaskFailed, WorkflowError
from konik.sdk.language.error_attributes import public_attributes
from konik.sdk.language.local_checkpoints import LocalCheckpoints
from konik.sdk.language.retries import RetryAfter, RetryPolicy
from konik.sdk.language.task_context import TaskBlocks, TaskContext, activate
from konik.sdk.source_files import is_stub
from konik.sdk.values.annotations import may_be_none
lazy from konik.sdk.language import task_loop

ATTEMPTS_MAX = 10_000
"""Delays take no time in a local run, so a task with unlimited retries that never succeeds would spin for ever."""

CHILD_ID_CHARACTERS_MAX: Final = 200
NOT_IN_AN_ID: Final = re.compile(r"[^-_/.:@+=A-Za-z0-9]")

NO_OPTIONS: Final = "first() got no functions"


@dataclass
class Rehearsal:
    """The events that locally run workflows receive, and a record of what they do."""

    events: dict[str, list[Any]] = field(default_factory=dict)
    """The contents that are still to arrive, by the name of the event or form."""
    calls: list[tuple[Any, ...]] = field(default_factory=list)
    """The tasks that have run, each with its name and its arguments in the order of its parameters."""
    thrown: list[tuple[str, Any]] = field(default_factory=list)
    """The events that were thrown, each with its name and its content."""
    replies: list[tuple[str, Any]] = field(default_factory=list)
    """The requests that were handled, each with its name and the handler's return value or exception."""
    retries: bool = True
    """Whether failed tasks are retried."""
    sent: list[tuple[str, str, Any]] = field(default_factory=list)
    """The events that were sent, each with its name, its key or the id of its run, and its content."""


class Address(NamedTuple):
    """Where a workflow sends an event."""

    event: str
    recipient: str
    is_run: bool


@dataclass(eq=False)
class _TimeLimit:
    left_s: float
    """Infinite once its block is being left."""


@dataclass
class _LocalRun:
    limits: tuple[_TimeLimit, ...]
    """Those of the `timeout` blocks around the current coroutine, outermost first."""
    id: str = field(default_factory=lambda: uuid4().hex)
    compensations: list[Callable[[], object]] = field(default_factory=list)
    handlers: dict[str, Callable[[Any], Any]] = field(default_factory=dict)
    children: set[str] = field(default_factory=set)
    """The ids that it has chosen."""
    parents: dict[str, str] = field(default_factory=dict)
    """The parent of each child with a chosen id, by their whole ids. A run shares them with its children."""
    mail: dict[Address, list[Any]] = field(default_factory=dict)
    """The contents that were sent and not yet taken. A run shares them with its children."""
    distinct_answers: set[tuple[str, str]] = field(default_factory=set)
    """The `distinct` key and the user of each answer."""


@dataclass
class _LocalCall:
    """What the attempts of one task call share."""

    name: str
    policy: RetryPolicy
    function: Callable[..., Any]
    id: TaskRunId = field(default_factory=lambda: TaskRunId(wf_run_id=WfRunId(id=run_id()), task_guid=uuid4().hex))
    checkpoints: LocalCheckpoints = field(default_factory=LocalCheckpoints)
    delays: int = 0
    """The attempts that have raised RetryAfter, and so have used up no retry."""


class EndlessRetries(BaseException):
    """A task of a local run keeps failing. A real run would still wait, so `except Exception` does not catch this."""


class ChildNotStarted(Exception):
    """A call has started no child workflow, because its id is taken or an argument does not fit its type.

    It is also a `TaskFailed` for the id, and a `TypeError` or `ValueError` for the argument.
    """


class InvalidChildId(BaseException):
    """A child cannot start with its id. No child has failed, so `except Exception` does not catch this."""


class _DeadlineReached(BaseException):
    """Unwinds to the `timeout` block of this limit."""


class _Restart(BaseException):
    """Unwinds to the start of the workflow. Its arguments are the positional and the keyword arguments."""


class _WouldWait(BaseException):
    """Stops an option of `first` at its first wait, so that the next option can be tried.

    Its argument is the wait's duration in seconds. It is a BaseException, so that `except Exception` does not catch it.
    """


_rehearsal: ContextVar[Rehearsal | None] = ContextVar("rehearsal", default=None)
_run: ContextVar[_LocalRun | None] = ContextVar("run", default=None)
"""None outside of workflows, and inside their tasks."""
_is_probing = ContextVar("is_probing", default=False)
_is_in_task = ContextVar("is_in_task", default=False)
"""It stays set in a workflow that a task calls as plain Python, unless the task rehearses that workflow."""
_running_tasks: dict[object, TaskBlocks | None] = {}
"""One token for each. A thread that a task starts inherits no context variables."""
_blocks: ContextVar[TaskBlocks | None] = ContextVar("blocks", default=None)
_uses_task_loop = ContextVar("uses_task_loop", default=False)
"""Whether `async def` tasks run in the loop of `task_loop.py`, because the test has no event loop that lasts."""


@contextmanager
def rehearse(events: Mapping[str, list[Any]] | None = None, *, retries: bool = True) -> Generator[Rehearsal]:
    """Supplies events to workflows that are called in the block: `{"payment-given": ["visa"]}` lists their contents.

    A failed task is retried as its options say, unless `retries` is false. The delays take no real time.
    """
    has_loop = task_loop.running_loop() is not None
    started = Rehearsal({name: list(contents) for name, contents in (events or {}).items()}, retries=retries)
    with setting(_rehearsal, started), setting(_is_in_task, False), setting(_uses_task_loop, not has_loop):
        yield started


@contextmanager
def running_task(blocks: TaskBlocks | None = None) -> Generator[None]:
    """Marks the code of a task, in which the primitives of workflows raise."""
    _running_tasks[token := object()] = blocks
    try:
        with setting(_run, None), setting(_is_in_task, True), setting(_blocks, blocks or _blocks.get()):
            yield
    finally:
        del _running_tasks[token]


def task_blocks() -> TaskBlocks | None:
    """Returns the blocks of the attempt whose code is running, or None where a block needs no permit."""
    return _blocks.get() if _run.get() is None else None


def is_in_thread_of_task() -> bool:
    """Whether the caller has no context of its own while a task runs, so that the task may have started its thread."""
    if _run.get() is not None or _is_in_task.get() or _rehearsal.get() is not None:
        return False
    # An earlier test may have left an attempt that waits for ever.
    return any(each is None or not each.is_parked for each in _running_tasks.copy().values())


def refuse_in_task(primitive: str, instead: str, *, is_local: bool = False) -> None:
    """Raises WorkflowError in a task, where the primitive would have no effect on the run.

    A primitive that `is_local` needs no cluster, so it works in a workflow that a task calls as plain Python.
    """
    if _run.get() is not None:
        is_refused = _is_in_task.get() and not is_local
    else:
        is_refused = _is_in_task.get() or is_in_thread_of_task()
    if is_refused:
        raise WorkflowError(f"{primitive} works only in a workflow, and a task has called it. {instead}")


# Runs


Deadline = Callable[[], AbstractContextManager[None]]


def perform[R](function: Callable[..., R], args: Any, kwargs: Any, deadline: Deadline, id: str | None = None) -> R:
    """Runs a workflow function, and again after each restart. If it fails, its compensations run, the latest first."""
    if _run.get() is not None:  # a child workflow gets copies, as a task does
        args, kwargs = copy.deepcopy((args, kwargs))
    if inspect.iscoroutinefunction(function):
        return cast(R, _perform_async(function, args, kwargs, deadline, id))
    with setting(_run, run := _new_run(id)):
        while True:
            try:
                with deadline():
                    return _result(function, function(*args, **kwargs))
            except _Restart as restarted:
                args, kwargs = _start_again(run, restarted)
            except BaseException as error:
                while run.compensations and _is_failure(error):
                    with suppress(Exception):  # the remaining ones still run
                        run.compensations.pop()()
                raise


async def _perform_async(
    function: Callable[..., Awaitable[Any]], args: Any, kwargs: Any, deadline: Deadline, id: str | None
) -> Any:
    with setting(_run, run := _new_run(id)):
        while True:
            try:
                with deadline():
                    return _result(function, await function(*args, **kwargs))
            except _Restart as restarted:
                args, kwargs = _start_again(run, restarted)
            except BaseException as error:
                while run.compensations and _is_failure(error):
                    with suppress(Exception):
                        if inspect.isawaitable(result := run.compensations.pop()()):
                            await result
                raise


def _result[R](function: Callable[..., Any], returned: R) -> R:
    """Raises WorkflowError if the empty body of a declaration has returned None in place of its result."""
    with suppress(AttributeError, NameError, SyntaxError, TypeError):  # A local run needs no readable annotations.
        if returned is None and not may_be_none(get_type_hints(function).get("return", NoneType)) and is_stub(function):
            raise WorkflowError(
                f"{function.__name__} is only declared, so a local run cannot get its result. "
                "Run the workflow in konik.testing.Cluster, with a stand-in"
            )
    return returned


def restart(args: tuple[Any, ...], kwargs: dict[str, Any]) -> NoReturn:
    if _run.get() is None:
        raise WorkflowError("restart() works only in a workflow. Call the function that has @workflow above it")
    raise _Restart(args, kwargs)


def _start_again(run: _LocalRun, restarted: _Restart) -> tuple[list[Any], dict[str, Any]]:
    """Returns the new arguments. Each is copied by itself, because the cluster encodes each by itself."""
    run.compensations.clear()
    run.handlers.clear()
    run.children.clear()
    run.distinct_answers.clear()
    args, kwargs = restarted.args
    return [copy.deepcopy(each) for each in args], {name: copy.deepcopy(each) for name, each in kwargs.items()}


def _new_run(id: str | None) -> _LocalRun:
    if (parent := _run.get()) is None:
        return _LocalRun((), id or uuid4().hex)
    run = _LocalRun(parent.limits, _child_id(parent, id), parents=parent.parents, mail=parent.mail)
    parent.children.update(filter(None, [id]))
    return run


def _child_id(parent: _LocalRun, chosen: str | None) -> str:
    if chosen is None:
        return f"{parent.id}_{uuid4().hex}"
    if problem := problem_of_child_id(chosen):
        raise InvalidChildId(problem)
    id = f"{parent.id}_{chosen}"
    if (other := parent.parents.setdefault(id, parent.id)) != parent.id:
        advice = "Choose another id for the child workflow"
        raise InvalidChildId(f"the run {id} was started by another run, {other}. {advice}")
    if chosen in parent.children:
        raise _task_failed(ChildNotStarted(f"the run {id} is already a child of this run. Choose another id"))
    return id


def problem_of_child_id(id: str) -> str | None:
    """Returns why the cluster would refuse this id, or None."""
    if len(id) <= CHILD_ID_CHARACTERS_MAX and not NOT_IN_AN_ID.search(id) and any(map(str.isalnum, id)):
        return None
    return (
        f"a child's id has up to {CHILD_ID_CHARACTERS_MAX} ASCII letters, digits and characters of - _ / . : @ + =, "
        f"with at least one letter or digit, unlike {id[:40]!a}"
    )


def _is_failure(error: BaseException) -> bool:
    return not isinstance(error, KeyboardInterrupt | SystemExit | GeneratorExit | _WouldWait)


def _current() -> _LocalRun:
    """Outside of a workflow this is a new run, so nothing that is registered with it has an effect."""
    return _run.get() or _LocalRun(())


def run_id() -> str:
    return _current().id


def distinct_answers() -> set[tuple[str, str]]:
    return _current().distinct_answers


def spawn(start: Callable[[], object], id: str | None = None) -> str:
    """Runs a child to its end, outside its parent's timeouts. Its failure is ignored."""
    parent = _current()
    child = _child_id(parent, id)
    with setting(_run, replace(parent, limits=())), setting(_is_probing, False):
        with suppress(Exception, InvalidChildId):
            _finish(start())
    return child


def _finish(result: object) -> object:
    """Runs a coroutine to its end, in the event loop of the workflow's other tasks."""
    if inspect.iscoroutine(result):
        return task_loop.result_of(task_loop.start(result, task_loop.reentrant_loop()))
    return result


async def _awaited[R](call: Coroutine[Any, Any, R]) -> R:
    """Awaits the call of an `async def` task."""
    return await (task_loop.run(call) if _uses_task_loop.get() else call)


def add_compensation(compensate: Callable[[], object]) -> None:
    _current().compensations.append(compensate)


# Events


def add_interrupt_handler(event: str, handler: Callable[[Any], Any]) -> None:
    _current().handlers[event] = handler


def replying(request: str, handler: Callable[[Any], Any]) -> Callable[[Any], None]:
    """Wraps the handler of a request, so that its outcome is recorded and its exception stays out of the workflow."""

    def handle(content: object) -> None:
        try:
            reply = copy.deepcopy(_finish(handler(content)))
        except Exception as error:
            reply = error
        (_rehearsal.get() or Rehearsal()).replies.append((request, reply))

    return handle


def deliver_interrupt() -> bool:
    """Runs the handler of the next interrupt. False if there is none."""
    for event, handler in _current().handlers.items():
        if contents := _waiting(event):
            with setting(_is_probing, False):
                _finish(handler(contents.pop(0)))
            return True
    return False


def deliver_interrupts() -> None:
    """Runs the handlers of all interrupts. A local run receives them where it waits."""
    while deliver_interrupt():
        pass


def throw(event: str, content: object) -> None:
    (_rehearsal.get() or Rehearsal()).thrown.append((event, copy.deepcopy(content)))


def send(address: Address, content: object) -> None:
    (_rehearsal.get() or Rehearsal()).sent.append((address.event, address.recipient, copy.deepcopy(content)))
    _current().mail.setdefault(address, []).append(copy.deepcopy(content))


def _waiting(event: str, key: str | None = None) -> list[Any]:
    """Returns the list from which the run takes its next event: those of `rehearse`, and then those that were sent."""
    run = _current()
    addresses = [Address(event, run.id, is_run=True), *([] if key is None else [Address(event, key, is_run=False)])]
    lists = (_rehearsal.get() or Rehearsal()).events.get(event), *map(run.mail.get, addresses)
    return next(filter(None, lists), list[Any]())


def take_event(name: str, timeout: timedelta | datetime | None, late: Exception, key: str | None = None) -> Any:
    """The content of the next event of that name. Raises `late` if none is left."""
    deliver_interrupts()
    contents = _waiting(name, key)
    if not contents:
        wait(timeout)
        raise late
    return contents.pop(0)


def take_events(name: str, count_max: int, delay: timedelta | None, key: str) -> list[Any]:
    """The contents of the next events of that name. If too few are left, it waits for `delay` or a deadline."""
    contents = _waiting(name, key)
    taken, contents[:count_max] = contents[:count_max], []
    if len(taken) < count_max:
        _pass_time(_seconds(delay or 0))
    return taken


# Time


def _seconds(time: timedelta | datetime | float | None) -> float:
    if isinstance(time, int | float):
        return max(time, 0.0)
    duration = time - datetime.now(UTC) if isinstance(time, datetime) else time
    return math.inf if duration is None else max(duration.total_seconds(), 0.0)


def wait(time: timedelta | datetime | None) -> None:
    """Lets the time pass, or raises at the deadline of an enclosing block. None waits for ever."""
    limits, seconds = _current().limits, _seconds(time)
    if _is_probing.get():
        raise _WouldWait(seconds)
    if _pass_time(seconds) < seconds:
        depth = [each.left_s for each in limits].index(0)
        for each in limits[depth:]:
            each.left_s = math.inf
        raise _DeadlineReached(limits[depth])


def _pass_time(seconds: float) -> float:
    """Stops at the nearest deadline. Returns the seconds that have passed."""
    limits = [each for each in _current().limits if each.left_s < math.inf]
    passed_s = min([seconds, *(each.left_s for each in limits)])
    for each in limits:
        each.left_s -= passed_s
    return passed_s


@contextmanager
def time_limit(limit: timedelta | datetime | None, late: Exception) -> Generator[None]:
    """Raises `late` if a wait in the block passes the limit."""
    run, own = _run.get(), _TimeLimit(_seconds(limit))
    try:
        with setting(_run, run and replace(run, limits=(*run.limits, own))):
            yield
    except _DeadlineReached as reached:
        if reached.args == (own,):
            raise late from None
        raise


def first(options: Sequence[Callable[[], object]]) -> Any:
    """The first option that does not wait wins. If all of them wait, the one with the shortest wait is run again."""
    if not options:
        raise ValueError(NO_OPTIONS)
    waits, children = list[float](), _current().children
    for option in options:
        before = set(children)
        try:
            with setting(_is_probing, True):
                return _finish(option())
        except _WouldWait as waiting:
            waits.append(waiting.args[0])
            children &= before
    return _finish(options[waits.index(min(waits))]())


# Tasks


def as_step(name: str, function: Callable[..., Any], policy: RetryPolicy) -> Callable[..., Any]:
    """A task function as a workflow calls it. Outside of workflows it is the function itself."""
    if _run.get() is None:
        return function

    def copied(args: Any, kwargs: Any) -> Any:
        parameters = inspect.signature(function).parameters if kwargs else ()
        named = [kwargs[each] for each in parameters if each in kwargs]
        (_rehearsal.get() or Rehearsal()).calls.append((name, *copy.deepcopy((*args, *named))))
        return copy.deepcopy((args, kwargs))

    @functools.wraps(function)
    def step(*args: Any, **kwargs: Any) -> Any:
        call = _LocalCall(name, policy, function)
        for number in itertools.count():
            given, named = copied(args, kwargs)
            with _attempt(call, number):
                return _result(function, function(*given, **named))

    @functools.wraps(function)
    async def async_step(*args: Any, **kwargs: Any) -> Any:
        call = _LocalCall(name, policy, function)
        for number in itertools.count():
            given, named = copied(args, kwargs)
            with _attempt(call, number):
                return _result(function, await _awaited(function(*given, **named)))

    return async_step if inspect.iscoroutinefunction(function) else step


@contextmanager
def _attempt(call: _LocalCall, number: int) -> Generator[None]:
    """Runs one attempt, in which other tasks are plain functions. If it is retried, its exception is suppressed.

    A workflow that a task calls as plain Python is part of that task's attempt, and has its context and its retries.
    """
    name, policy, failed = call.name, call.policy, number - call.delays
    retries = (_rehearsal.get() or Rehearsal()).retries and not _is_in_task.get()
    scheduled = ScheduledTask(
        task_run_id=call.id,
        attempt_number=number,
        retries_left=int(retries and policy.has_retry_left(failed)),
        total_observed_checkpoints=len(call.checkpoints.stored),
    )
    own = TaskContext(
        scheduled, call.checkpoints, is_async=inspect.iscoroutinefunction(call.function), function=call.function
    )
    context = nullcontext() if _is_in_task.get() else activate(own)
    try:
        with running_task(), context:
            yield
    except TaskException:
        raise
    except Exception as error:
        if isinstance(error, RetryAfter):
            call.delays += 1
        elif not retries or not policy.allows_retry(failed, error):
            if isinstance(error, TaskFailed):
                raise
            raise _task_failed(error).with_traceback(error.__traceback__) from error.__cause__
        if number + 1 == ATTEMPTS_MAX:
            raise EndlessRetries(
                f"{name} has failed {ATTEMPTS_MAX:,} times, and a local run retries no more"
            ) from error
        drawn = random.Random(f"{name} {number}").random()
        wait(error.delay if isinstance(error, RetryAfter) else policy.delay(failed, drawn))


def _task_failed(error: Exception) -> TaskFailed:
    """An exception with the error's name, text and attributes, which both the error's class and TaskFailed catch."""
    text = str(error)

    def as_text(self: object) -> str:
        return text

    for base in type(error).__mro__[: type(error).__mro__.index(Exception)]:
        with suppress(TypeError):  # some classes cannot be subclassed
            kind: Any = type(type(error).__name__, (base, TaskFailed), {"__str__": as_text})
            failed: TaskFailed = kind.__new__(kind)
            failed.args = error.args
            for name, value in public_attributes(error).items():
                with suppress(AttributeError, TypeError):  # Some built-in fields cannot be assigned.
                    setattr(failed, name, value)
            return failed
    return TaskFailed(text)
