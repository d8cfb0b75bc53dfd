"""The functions that only a workflow has. They also work when it is called as plain Python, and raise in a task."""

import inspect
from collections.abc import Awaitable, Callable, Collection, Generator, Iterable, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial, wraps
from operator import itemgetter
from types import NoneType
from typing import Any, Concatenate, Final, NoReturn, Protocol, cast, overload
from uuid import uuid4
from weakref import WeakValueDictionary

from konik.api.programs.steps.forms import SEATS
from konik.sdk.arguments import NO_CONTENT, content_for, key_text
from konik.sdk.errors import TaskException, TaskFailed, WorkflowError
from konik.sdk.language import rehearsal
from konik.sdk.language.forms import Answer, Assignment, Escalation, form_name
from konik.sdk.language.local_forms import ANONYMOUS, LocalForm, delay_of, needs_assignment
from konik.sdk.language.retries import is_within
from konik.sdk.language.tasks import Task
from konik.sdk.names import dashed

type _Async[T] = Callable[[], Awaitable[T]]

BLOCK_TIMED_OUT: Final = "the block did not finish before its timeout"

QUEUE_MAX: Final = 1_000

UP_TO_ERROR: Final = "up_to must be at least 1"

_MOVE: Final = "Move the call into the workflow"


class Failure(TaskException):
    """A business error, such as `class OutOfStock(Failure): ...`.

    Tasks and workflows raise it, and workflows catch it. Unlike a technical error, it is not retried. It takes one
    optional argument, its `content`. A class can declare the type of that:

        class OutOfStock(Failure):
            content: int
    """

    content: Any

    def __init__(self, content: object = None) -> None:
        super().__init__(dashed(type(self).__name__), content if isinstance(content, str) else "", content)


class NotInTime(TaskFailed, TimeoutError):
    """The TimeoutError of a wait or a `timeout` block that has run out of time."""

    answers: list[Answer[Any]]
    """The answers so far, in the order of arrival. Only the `deadline` of `ask.several` sets this attribute."""


class Aborted(BaseException):
    """The run was aborted, or a concurrent branch has failed. Its text is the reason.

    Each abort is raised once, at the step where the run waits. `except Exception` does not catch it. An `except` that
    does, `finally` blocks and compensations run normally.
    """


class Event[T]:
    """A message from a client or another run to a workflow: `payment_given = Event("payment-given", str)`.

    It has content of the given type, and a key by which it finds the run that waits for it. Until a run takes it, a
    second event with the same key is refused. `Event("confirmed")` has no content.

    With `queue`, up to that many events wait for each key, and each goes to exactly one `wait`, in the order in which
    they were sent. An event that no run has taken within `expires` is deleted.

    For a day after a wait has ended, an event with its key is refused unless a live run can take it. After that, and
    while the run of that wait is kept, the event is late: only a run that started before it takes it, and it becomes an
    incident after a day. With `before_run=True` or a `queue`, it is kept for a later run instead. With
    `before_run=False`, a run drops the events that were sent before it started. That needs a `queue`.

    A key is converted with `str`. None is no key, and raises TypeError.
    """

    @overload
    def __init__(
        self: Event[None],
        name: str,
        content: None = None,
        *,
        queue: int | None = None,
        expires: timedelta | None = None,
        before_run: bool | None = None,
    ) -> None: ...
    @overload
    def __init__(
        self,
        name: str,
        content: type[T],
        *,
        queue: int | None = None,
        expires: timedelta | None = None,
        before_run: bool | None = None,
    ) -> None: ...
    def __init__(
        self,
        name: str,
        content: Any = None,
        *,
        queue: int | None = None,
        expires: timedelta | None = None,
        before_run: bool | None = None,
    ) -> None:
        if queue is not None and (type(queue) is not int or not 1 <= queue <= QUEUE_MAX):
            raise WorkflowError(f"the queue of the event {name} is a length from 1 to {QUEUE_MAX}, not {queue!r}")
        if expires is not None and not is_within(expires, timedelta, timedelta(seconds=1), timedelta.max):
            raise WorkflowError(f"the event {name} expires after a timedelta of a second or more, not {expires!r}")
        if before_run is False and queue is None:
            raise WorkflowError(
                f"the event {name} has before_run=False, so an old event must not block its key. Add queue=10"
            )
        self.name, self.queue, self.expires = name, queue, expires
        self.content = cast(type[T], NoneType if content is None else content)
        self.before_run = before_run
        self._webhooks: list[Any] = []

    def wait(self, key: object, timeout: timedelta | datetime | None = None) -> T:
        """Waits for the event with this key and returns its content. Raises TimeoutError after `timeout`."""
        rehearsal.refuse_in_task("Event.wait()", _MOVE)
        late = NotInTime(f"{self.name} did not arrive in time")
        content: T = rehearsal.take_event(self.name, timeout, late, key_text(self, key))
        return content

    @overload
    def send(self: Event[None], key: object, *, needs_receiver: bool = False) -> None: ...
    @overload
    def send(self, key: object, content: T, *, needs_receiver: bool = False) -> None: ...
    def send(self, key: object, content: Any = NO_CONTENT, *, needs_receiver: bool = False) -> None:
        """Sends the event from a workflow to the runs that wait for it with this key, now or later, exactly once.

        Raises TaskFailed where `client.send` raises an error.
        """
        content = content_for(self, content)
        rehearsal.refuse_in_task("Event.send()", "Use client.send(), or send it in the workflow")
        rehearsal.send(rehearsal.Address(self.name, key_text(self, key), is_run=False), content)

    @overload
    def interrupt(self: Event[None], run: str, *, needs_receiver: bool = False) -> None: ...
    @overload
    def interrupt(self, run: str, content: T, *, needs_receiver: bool = False) -> None: ...
    def interrupt(self, run: str, content: Any = NO_CONTENT, *, needs_receiver: bool = False) -> None:
        """Sends the event from a workflow to the run with this id, exactly once. That run need not exist yet.

        Its `@interrupt` handler or its next `wait` takes the event. Raises TaskFailed if the run's queue is full, and
        where `client.interrupt` raises an error.
        """
        content = content_for(self, content)
        rehearsal.refuse_in_task("Event.interrupt()", "Use client.interrupt(), or send it in the workflow")
        rehearsal.send(rehearsal.Address(self.name, run, is_run=True), content)

    def collect(
        self,
        key: object,
        *,
        up_to: int = 100,
        quiet: timedelta | None = None,
        within: timedelta | None = None,
        timeout: timedelta | datetime | None = None,
    ) -> list[T]:
        """Waits for a batch of events with this key, and returns their contents in order. The event needs a `queue`.

        The batch ends when it has `up_to` events, when none has come for `quiet`, or `within` after its first event.
        Without `quiet` and `within`, it has the events that are already there. Later events stay for the next call.
        Raises TimeoutError if the first event has not come after `timeout`.
        """
        if up_to < 1:
            raise ValueError(UP_TO_ERROR)
        delay = min((each for each in (quiet, within) if each is not None), default=None)
        return [self.wait(key, timeout), *rehearsal.take_events(self.name, up_to - 1, delay, str(key))]


class Request[T, R](Event[T]):
    """An event whose `@interrupt` handler replies: `change_address = Request("change-address", str, reply=bool)`.

    `run.request(change_address, "Rome")` returns what the handler returns, or raises its exception. The exception is
    not raised in the workflow. Without `reply`, the handler returns None. With `by_starter`, the run's requester gets a
    button that sends it.
    """

    @overload
    def __init__[C](self: Request[C, None], name: str, content: type[C], *, by_starter: bool = False) -> None: ...
    @overload
    def __init__(self, name: str, content: type[T], reply: type[R], *, by_starter: bool = False) -> None: ...
    @overload
    def __init__(self: Request[None, None], name: str, content: None = None, *, by_starter: bool = False) -> None: ...
    @overload
    def __init__[C](
        self: Request[None, C], name: str, content: None = None, reply: type[C] = ..., *, by_starter: bool = False
    ) -> None: ...
    def __init__(self, name: str, content: Any = None, reply: Any = None, *, by_starter: bool = False) -> None:
        super().__init__(name, content)
        self.by_starter = by_starter
        self.reply = cast(type[R], NoneType if reply is None else reply)


class WorkflowEvent[T]:
    """A message from a workflow to the outside: `summary = WorkflowEvent("summary", str)`."""

    def __init__(self, name: str, content: type[T]) -> None:
        self.name, self.content = name, content

    def throw(self, content: T) -> None:
        """Publishes the event to current and future waiters."""
        rehearsal.refuse_in_task("WorkflowEvent.throw()", "Return the content, and publish it in the workflow")
        rehearsal.throw(self.name, content)


class Callee:
    """A workflow as another workflow calls it: its name and its signature."""

    def __init__(self, name: str, function: Callable[..., Any]) -> None:
        self.name, self.function = name, function
        _CALLEES[id(self)] = self


_CALLEES = WeakValueDictionary[int, Callee]()


def workflows_named(name: str) -> list[Callee]:
    """Returns this process's definitions of a workflow. A test of a deploy has several."""
    alive = (each() for each in _CALLEES.valuerefs())  # This is a copy, so other threads can define workflows.
    return [each for each in alive if each and each.name == name and not isinstance(each, CurrentVersion)]


class CurrentVersion[**P, R](Callee):
    """A child workflow that starts in its current version. `child.options(version="current")` returns it."""

    def __init__(
        self, workflow: Callee, call: Callable[P, R], request: Callable[P, object], id: str | None = None
    ) -> None:
        super().__init__(workflow.name, workflow.function)
        self.workflow, self._call, self._request, self.id = workflow, call, request, id

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._call(*args, **kwargs)

    def request(self, *args: P.args, **kwargs: P.kwargs) -> object:
        return self._request(*args, **kwargs)


class Spawnable[**P](Protocol):
    """A `@workflow` function. `WorkflowFunction` imports this module, so `spawn` cannot name that class."""

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Any: ...

    def request(self, *args: P.args, **kwargs: P.kwargs) -> object: ...


@dataclass(frozen=True)
class Reminder:
    """A task that runs if a form is still open after some time. `reminder` makes one."""

    after: timedelta | datetime
    remind: Callable[[Assignment], object]


@overload
def reminder(after: timedelta | datetime, task: Task[Callable[[Assignment], Any]], /) -> Reminder: ...
@overload
def reminder[**P](
    after: timedelta | datetime, task: Task[Callable[P, Any]], /, *args: P.args, **kwargs: P.kwargs
) -> Reminder: ...
def reminder(after: timedelta | datetime, task: Task[Callable[..., Any]], /, *args: Any, **kwargs: Any) -> Reminder:
    """Runs a task if the form is still open after this time. The form stays open, even if the task fails.

    Without arguments, a task that takes an `Assignment` gets it.
    """
    rehearsal.refuse_in_task("reminder()", _MOVE, is_local=True)
    if not args and not kwargs and needs_assignment(task):
        return Reminder(after, task)
    return Reminder(after, lambda _: task(*args, **kwargs))


def reassign(after: timedelta | datetime, *, user: str | None = None, group: str | None = None) -> Escalation:
    """Gives the form to another user or group if it is still open after this time, claimed or not.

    The form keeps its id, its saved draft and its comments.
    """
    rehearsal.refuse_in_task("reassign()", _MOVE, is_local=True)
    return Escalation(after, user, group)


class _Ask[**P](Protocol):
    def __call__[T](self, form: type[T], *args: P.args, **kwargs: P.kwargs) -> T: ...

    def answer[T](self, form: type[T], *args: P.args, **kwargs: P.kwargs) -> Answer[T]: ...

    def several[T](
        self,
        form: type[T],
        *,
        count: int,
        until: Callable[[list[Answer[T]]], object] | None = None,
        secret: bool = False,
        **options: Any,
    ) -> list[Answer[T]]: ...


def _giving_value[**P](answer: Callable[Concatenate[type[Any], P], Answer[Any]]) -> _Ask[P]:
    """Makes `ask` from `ask.answer`, so that both have the same options."""

    @wraps(answer)
    def value(*args: Any, **kwargs: Any) -> Any:
        return answer(*args, **kwargs).value

    answer_type = answer.__type_params__[0]
    vars(value).update(answer=answer, __signature__=inspect.signature(answer).replace(return_annotation=answer_type))
    return cast(_Ask[P], value)


@_giving_value
def ask[T](
    form: type[T],
    *,
    user: str | None = None,
    group: str | None = None,
    guest: str | None = None,
    notes: str | None = None,
    reminders: Sequence[Reminder] = (),
    deadline: timedelta | datetime | None = None,
    title: str | None = None,
    show: object = None,
    initial: object = None,
    exclude: Collection[str] = (),
    distinct: str | None = None,
    notify: Task[Callable[..., Any]] | None = None,
    escalate: Sequence[Escalation] = (),
    due: timedelta | datetime | None = None,
    comments: bool = False,
) -> Answer[T]:
    """Asks a person to fill in a form, and returns the answer. `form` is a dataclass.

    The form goes to one `user`, to any member of a `group`, or to both. `notes` are shown with it. Raises TimeoutError
    if nobody has answered within the `deadline`. `ask.answer(…)` has the same options, and returns an `Answer`.

    A `guest` is the address of somebody without a login. `notify` must send them the link.

    An inbox lists the form by its `title`. The person reads `show`, without its masked parts, and corrects `initial`,
    which is an instance of the form's class.

    The names in `exclude` cannot answer. Nobody answers two of the run's forms that have the same `distinct` key. Both
    rules ignore letter case. Raises ValueError for an empty name or key, and if they keep `user` from answering.

    The task `notify` gets an `Assignment` when the form opens, and at each later assignment. `escalate` lists such
    assignments: `[reassign(timedelta(days=2), group="heads")]`.

    An inbox orders and marks the form by `due`, which is by default its next escalation or its deadline. With
    `comments`, the `Answer` also has the form's `comments`.

    `ask.several(Vote, group="board", count=3)` asks that many different people at once, and returns their `Answer`s in
    the order of arrival. It has the same options, except `user`, `guest` and `distinct`. It closes the other forms as
    soon as `until(answers)` is true. At its `deadline`, the TimeoutError has the `answers` so far. With `secret=True`,
    only the workflow learns who chose what.
    """
    rehearsal.refuse_in_task("ask()", _MOVE)
    local = LocalForm(form_name(form), title or "", exclude, distinct, notify, guest)
    local.check(user, escalate)
    deadline = None if deadline is None else delay_of(deadline)
    actions: list[tuple[timedelta, Callable[[], object]]]
    actions = [(delay_of(each.after), partial(local.escalate, each.user, each.group)) for each in escalate]
    actions += [(delay_of(each.after), partial(local.remind, each.remind)) for each in reminders]
    try:
        answer = local.take_answer(deadline, NotInTime(f"{local.name} was not answered in time"))
    except NotInTime:
        local.open(user, group)
        for after, act in sorted(actions, key=itemgetter(0)):
            if deadline is None or after < deadline:
                with suppress(Exception):
                    act()
        raise
    local.open(user, group)
    return local.accept(answer, user, has_comments=comments)


def _several[T](
    form: type[T],
    *,
    count: int,
    until: Callable[[list[Answer[T]]], object] | None = None,
    secret: bool = False,
    **options: Any,
) -> list[Answer[T]]:
    """`ask.several` in a local run. `votes.py` has what the cluster runs."""
    del secret  # A local run has no readers.
    if count < 1:
        raise ValueError(NO_SEATS)
    answers, key = list[Answer[T]](), SEATS + uuid4().hex
    while len(answers) < count and not (answers and until is not None and until(answers)):
        try:
            answers.append(ask.answer(form, distinct=key, **options))
        except NotInTime as error:
            error.answers = answers
            raise
        options["notify"] = None
    return answers


NO_SEATS = "ask.several() needs a count of at least 1"
vars(ask)["several"] = _several


def stage(text: str) -> None:
    """Says in plain words where the run is, until the next `stage`: `stage("Waiting for documents")`.

    Lists show the text, searches find it, and the console gives the time at each. It is cut at 200 characters. It is
    no step, so adding or renaming one never keeps a run from migrating.
    """
    rehearsal.refuse_in_task("stage()", _MOVE, is_local=True)
    del text


def reveal[T](value: T) -> T:
    """Lets readers see masked data, or what a workflow computes from it: `return reveal(card[-4:])`.

    It returns its argument. The masked fields of a record stay masked, so reveal those one by one.
    """
    return value


def sleep(until: timedelta | datetime) -> None:
    """Waits for a duration or until a timestamp. No process is occupied meanwhile."""
    rehearsal.refuse_in_task("sleep()", "Use time.sleep(), or sleep in the workflow")
    rehearsal.deliver_interrupts()
    rehearsal.wait(until)


def wait_until(condition: Callable[[], object], timeout: timedelta | datetime | None = None) -> None:
    """Waits until interrupt handlers have made a condition true: `wait_until(lambda: votes >= 3)`.

    Raises TimeoutError after `timeout`.
    """
    rehearsal.refuse_in_task("wait_until()", _MOVE)
    while not condition():
        if not rehearsal.deliver_interrupt():
            rehearsal.wait(timeout)
            if timeout is None:
                raise TaskFailed("wait_until() would wait for ever: no interrupt is left to make its condition true")
            raise NotInTime("the condition did not become true in time")


@contextmanager
def timeout(limit: timedelta | datetime | None) -> Generator[None]:
    """Limits the time of a block: `with timeout(timedelta(hours=1)):`. None sets no limit.

    When the time is over, the current step is cancelled, `finally` blocks run, and the block raises TimeoutError.
    """
    rehearsal.refuse_in_task("timeout()", "Use @task(timeout=…) or asyncio.timeout()", is_local=True)
    with rehearsal.time_limit(limit, NotInTime(BLOCK_TIMED_OUT)):
        yield


# mypy cannot infer T from `Awaitable[T] | T`, so the usual places of async functions are spelled out.
@overload
def first[T](*options: _Async[T]) -> T: ...
@overload
def first[T, C, R](one: _Async[T], other: _Async[C], /, *options: Callable[[], R]) -> T | C | R: ...
@overload
def first[T, R](one: _Async[T], /, *options: Callable[[], R]) -> T | R: ...
@overload
def first[R, T](one: Callable[[], R], other: _Async[T], /, *options: Callable[[], R]) -> T | R: ...
@overload
def first[R, T](one: Callable[[], R], other: Callable[[], R], third: _Async[T], /) -> T | R: ...
@overload
def first[T](*options: Callable[[], T]) -> T: ...
def first(*options: Callable[[], Any]) -> Any:
    """Runs the functions concurrently, and returns the result of the first that finishes. The others are aborted.

        outcome = first(lambda: paid.wait(order.id), lambda: cancelled.wait(order.id))

    If the first to finish fails, its exception is raised. For a computed number of functions, write
    `first(*(lambda id=id: paid.wait(id) for id in ids))`. It awaits an async function, and the async call that a lambda
    returns. Like every wait, `first` itself needs no `await`.
    """
    rehearsal.refuse_in_task("first()", _MOVE, is_local=True)
    return rehearsal.first(options)


@overload
def interrupt[R](
    event: Request[None, R], *, pauses: bool = True
) -> Callable[[Callable[[], R | Awaitable[R]] | Callable[[None], R | Awaitable[R]]], Callable[..., Any]]: ...
@overload
def interrupt[T, R](
    event: Request[T, R], *, pauses: bool = True
) -> Callable[[Callable[[T], R | Awaitable[R]]], Callable[[T], Any]]: ...
@overload
def interrupt(
    event: Event[None], *, pauses: bool = True
) -> Callable[[Callable[[], Any] | Callable[[None], Any]], Callable[..., Any]]: ...
@overload
def interrupt[T](event: Event[T], *, pauses: bool = True) -> Callable[[Callable[[T], Any]], Callable[[T], Any]]: ...
def interrupt(event: Event[Any], *, pauses: bool = True) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Runs a function inside a workflow whenever the event is sent to the run.

        @interrupt(moved)
        def change_address(to: str) -> None:
            nonlocal address
            address = to

    Define it before the workflow's first step. The workflow pauses while the handler runs. An exception of the handler
    is raised in the workflow, at the step where it waits. `client.interrupt(run, moved, "Rome")` sends the event.
    The handler of an event without content needs no parameter.

    The handler of a `Request` replies to `run.request` instead: its return value or its exception goes to the caller.

    With `pauses=False`, the handler runs concurrently with the workflow, and they take turns at their steps. The run
    completes after the handler has finished. If the workflow fails, the handler is aborted.
    """

    rehearsal.refuse_in_task("@interrupt", "Define the handler in the workflow", is_local=True)

    def register(handler: Callable[..., Any]) -> Callable[..., Any]:
        def handle(content: object) -> object:
            takes_content = event.content is not NoneType or inspect.signature(handler).parameters
            return handler(content) if takes_content else handler()

        is_request = isinstance(event, Request)
        rehearsal.add_interrupt_handler(event.name, rehearsal.replying(event.name, handle) if is_request else handle)
        return handler

    return register


def undo[**P](task: Task[Callable[P, Any]], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Registers a compensation: the task runs if the workflow later fails or is aborted. The latest runs first."""
    rehearsal.refuse_in_task("undo()", "Call it in the workflow, after this task", is_local=True)
    rehearsal.add_compensation(lambda: task(*args, **kwargs))


def spawn[**P](workflow: Spawnable[P], /, *args: P.args, **kwargs: P.kwargs) -> str:
    """Starts a child workflow without waiting for it, and returns the id of its run.

    The child is independent: its failure does not reach this run, and aborting this run does not abort it.
    """
    rehearsal.refuse_in_task("spawn()", "Use client.start(), or spawn in the workflow")
    return rehearsal.spawn(lambda: workflow(*args, **kwargs), getattr(workflow, "id", None))


def restart(*args: Any, **kwargs: Any) -> NoReturn:
    """Starts the workflow again with these arguments, in its current version and under the same id.

    It leaves the workflow as `return` does: `finally` blocks run, and registered compensations are forgotten. The run
    keeps the events that it has not received yet, and its parent and clients keep waiting for its result. Its history
    starts again, so a run that restarts regularly has a bounded size and takes new code by itself.
    """
    rehearsal.refuse_in_task("restart()", "Return the new arguments, and restart in the workflow", is_local=True)
    rehearsal.restart(args, kwargs)


def run_id() -> str:
    """The id of the current run."""
    rehearsal.refuse_in_task("run_id()", "Use task_context().wf_run_id", is_local=True)
    return rehearsal.run_id()


def started_by() -> str:
    """The authenticated caller that started the run or its root, or `anonymous`.

    It is empty if a schedule or a release before 0.6.0 started the run. If a backend starts runs for its users, it is
    that backend, so pass the user's name as an input.
    """
    rehearsal.refuse_in_task("started_by()", "Pass it to the task as an argument", is_local=True)
    return ANONYMOUS


@overload
def parallel() -> AbstractContextManager[None]: ...
@overload
def parallel[T](items: Iterable[T], /, *, limit: int | None = None) -> Iterable[T]: ...
def parallel(
    items: Iterable[Any] | None = None, /, *, limit: int | None = None
) -> AbstractContextManager[None] | Iterable[Any]:
    """Runs code concurrently. The code after it waits for all branches.

    `with parallel():` runs each of its statements as a branch. `for item in parallel(items):` runs its body for each
    item, for at most `limit` items at once. `[price(item) for item in parallel(items)]` gives the results in the order
    of the items.

    When a branch fails, the others are aborted, and its exception is raised once all have ended.
    """
    rehearsal.refuse_in_task("parallel()", "Use threads or asyncio.gather()", is_local=True)
    if limit is not None and limit < 1:
        raise ValueError("the limit must be a whole number from 1 on, or None")
    return nullcontext() if items is None else list(items)
