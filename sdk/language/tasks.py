"""`@task`: derives a TaskDef from a function's signature, and converts an attempt's variables to arguments."""

import copy
import dataclasses
import functools
import inspect
import math
import re
import typing
from annotationlib import Format
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final, Generic, Literal, Self, TypedDict, TypeVar, Unpack, overload
from uuid import UUID
from weakref import WeakValueDictionary
from zoneinfo import ZoneInfo

from konik.api.pb.expressions_pb2 import TaskNode, VariableDef
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.api.pb.values_pb2 import ReturnType
from konik.sdk import source_files
from konik.sdk.context_variables import setting
from konik.sdk.errors import KonikError, TaskSignatureError, ValueConversionError
from konik.sdk.language import drawn_defaults, rehearsal
from konik.sdk.language.calendars import CalendarOptions
from konik.sdk.language.class_paths import class_path
from konik.sdk.language.limits import Limits, Permit, checked_queue, permits_of, terms_of
from konik.sdk.language.retries import CLASS_LISTS, ExceptionClasses, InvalidOption, Retries, RetryPolicy, is_within
from konik.sdk.language.task_context import TaskContext
from konik.sdk.lazy_imports import is_lazy
from konik.sdk.names import TASK_PREFIX, is_a_name, prefixed
from konik.sdk.options import takes_options
from konik.sdk.released_bytecode import names_in
from konik.sdk.values import rules
from konik.sdk.values.annotations import remarks
from konik.sdk.values.codec.shape import ADMITS_NONE
from konik.sdk.values.conversion import from_value, to_value
from konik.sdk.values.envelopes import is_envelope
from konik.sdk.values.losses import losses_in
from konik.sdk.values.markers import Marking, marking_of, without_stored
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.schema import (
    UnresolvedAnnotation,
    holds_envelope,
    is_masked,
    warn_of_problem,
)
from konik.sdk.values.typedefs import task_type

# Type parameters cannot declare a variance, and these classes' attributes would make them invariant.
Function = TypeVar("Function", covariant=True)
"""Covariant and unbounded, so that a list of different tasks is a list of tasks to type checkers."""

_TIMEOUT_MAX = timedelta(seconds=2**31 - 1)


class StepOptions(TypedDict, total=False):
    """The options of a call of a task, by a workflow or by a client. `task` describes them."""

    retries: Retries | None
    timeout: timedelta | None
    backoff: timedelta | None
    backoff_factor: float | None
    max_delay: timedelta | None
    jitter: float | None
    non_retryable: ExceptionClasses | None
    retry_on: ExceptionClasses | None
    limit: Limits | None
    queue: str | None


OPTION_FIELDS: Final = {
    "retries": ("retries", "unlimited_retries"),
    "timeout": ("timeout_seconds",),
    "backoff": ("exponential_backoff.base_interval_ms",),
    "backoff_factor": ("exponential_backoff.multiplier",),
    "max_delay": ("exponential_backoff.max_delay_ms",),
    "jitter": ("exponential_backoff.jitter",),
    "non_retryable": ("non_retryable",),
    "retry_on": ("retry_on",),
    "limit": ("permits",),
    "queue": ("queue",),
}
"""The paths of the fields of a TaskNode that each option sets."""


class StartOptions(StepOptions, total=False):
    """The further options of a task that a client starts. `Task.options` describes them."""

    id: str | UUID | None
    if_exists: Literal["use", "use-running", "fail", "replace"]
    delay: timedelta | datetime | None
    headers: Mapping[str, str] | None
    expires: timedelta | datetime | None
    unless_waiting: str | None
    match_times: bool | None


@dataclass(frozen=True)
class Parameter:
    """A parameter of a task function."""

    name: str
    annotation: Any
    default: Any = inspect.Parameter.empty
    is_keyword_only: bool = False
    is_filled_by_worker: bool = False
    """Whether its default is no literal. That may be a secret, so only the worker has it. False in a declaration."""

    @property
    def has_default(self) -> bool:
        return self.default is not inspect.Parameter.empty

    @property
    def has_default_beyond_json(self) -> bool:
        """Whether it takes JSON data, and its default is none, such as a tuple."""
        return self.has_default and self.annotation in (Any, object) and any(losses_in(self.default, Any))

    @property
    def is_context(self) -> bool:
        return self.annotation is TaskContext

    @property
    def variable(self) -> VariableDef | None:
        """Its entry in the TaskDef. None for the TaskContext."""
        if self.is_context:
            return None
        return VariableDef(name=remarks(self.annotation).name or self.name, type_def=task_type(self.annotation))


@dataclass(frozen=True)
class _Signature:
    """The evaluated annotations of the task function with the name `function`."""

    function: str
    parameters: list[Parameter]
    returns: Any

    @property
    def types(self) -> list[Any]:
        return [*(each.annotation for each in self.parameters if not each.is_context), self.returns]

    def added_to(self, request: PutTaskDefRequest) -> PutTaskDefRequest:
        for parameter in self.parameters:
            with _naming(f"{self.function}({parameter.name})"):
                if (variable := parameter.variable) is not None:
                    request.input_vars.append(variable)
        if self.returns not in (object, Any, None, type(None)):
            with _naming(f"the result of {self.function}"):
                request.return_type.CopyFrom(ReturnType(return_type=task_type(self.returns)))
        # Earlier releases registered the same task without the masks that come from inside its types.
        if any(is_masked(each) and not remarks(each).masked for each in self.types):
            request.merge_masks = True
        return request

    def warn_of_problems(self, file: str, line: int) -> None:
        for parameter in self.parameters:
            if not parameter.is_context:
                warn_of_problem(parameter.annotation, f"{self.function}({parameter.name})", file, line)
        warn_of_problem(self.returns, f"the result of {self.function}", file, line)


class Task(Generic[Function]):  # noqa: UP046
    """A task function with its name and options. Calling it calls the function, so it can be tested directly.

    Its first use reads the annotations, so they may name a class that is defined further down. A call, a start, a
    deploy and a worker raise TaskSignatureError if the signature cannot be described to the cluster.
    """

    __name__: str  # of the function, from update_wrapper
    _checks_values = False
    """Whether the compiler has added the task, to have a class check a value. No user has written its signature."""

    def __init__(
        self,
        function: Function,
        name: str | None = None,
        description: str | None = None,
        *,
        retries: Retries | None = None,
        timeout: timedelta | None = None,
        concurrency: int | None = None,
    ) -> None:
        checked: Any = _checked(function, name)
        functools.update_wrapper(typing.cast(Any, self), checked)  # for `help` and `inspect.signature`
        self.function = checked
        if inspect.isfunction(written := inspect.unwrap(getattr(checked, "__func__", checked))):
            source_files.remember(written)  # A registration reads its body, to tell whether it is a stub.
        self.name = name or prefixed(self.function, self.function.__name__.replace("_", "-").strip("-"))
        if not is_a_name(self.name):
            raise TaskSignatureError(
                f"{self.name!r} is not a valid task name; use letters, digits and hyphens in name='…'"
            )
        self.has_default_name = not name
        """Whether its name is that of its function, which another module's function may have by chance."""
        self.description = description or inspect.getdoc(self.function)
        self.retry_policy, self.timeout = RetryPolicy(retries), timeout
        """The retry policy and the timeout of the task in workflow functions. None selects the default timeout."""
        if concurrency is not None and concurrency < 1:
            raise TaskSignatureError(f"concurrency is {concurrency}; it must be at least 1, or {self.name} never runs")
        self.concurrency = concurrency
        """The most attempts that one worker runs concurrently. None selects the worker's setting."""
        self.retention: timedelta | None = None
        """How long its finished jobs are kept. None selects the default."""
        self.searchable: Sequence[str] = ()
        """The fields of its arguments by which `find` finds its jobs."""
        self.is_marked_as_declared = False
        """Whether `strict=True` says that it is a declaration, which then needs no source."""
        self.permits: tuple[Permit, ...] = ()
        """What each attempt asks of its limits."""
        self.queue: str | None = None
        """Only workers that serve this queue get the task. None selects the default queue."""
        self.plain: Task[Any] = self
        """The task without any options."""
        self.declared: Task[Any] = self
        """The task as its decorator has made it."""
        self.given_options: tuple[Mapping[str, Any], ...] = ()
        """The arguments of each call of `options` since then. A standalone start takes the others from its worker."""
        _DEFINED[id(self)] = self
        self.is_async = inspect.iscoroutinefunction(self.function)
        self._early_hints = _early_hints(self.function)

    @functools.cached_property
    def _signature(self) -> _Signature:
        """The first use reads the annotations, so that they may name a class that is defined after the task."""
        if self.plain is not self:
            return self.plain._signature
        signature = _checked_signature(
            self.function, self._early_hints or _hints(self.function), warns=not self._checks_values
        )
        if not any(each.has_default for each in signature.parameters):
            return signature
        written = inspect.unwrap(getattr(self.function, "__func__", self.function))
        if self.is_marked_as_declared or source_files.is_stub(written):  # Its worker may be in another language.
            return signature
        literals = source_files.literal_defaults(written)
        parameters = [
            replace(each, is_filled_by_worker=each.has_default and each.name not in literals)
            for each in signature.parameters
        ]
        return replace(signature, parameters=parameters)

    @property
    def parameters(self) -> list[Parameter]:
        """The parameters of the function, with their annotations."""
        return self._signature.parameters

    @property
    def returns(self) -> Any:
        """The annotation of the result."""
        return self._signature.returns

    @property
    def __call__(self) -> Function:
        """The function itself, so that type checkers see its signature."""
        _ = self._signature  # A test that only calls the task must find its mistakes too.
        function: Any = rehearsal.as_step(self.name, self.function, self.retry_policy)
        return typing.cast(Function, function)

    @property
    def retries(self) -> Retries | None:
        """How often the task is retried in workflow functions. None selects the default."""
        return self.retry_policy.retries

    @retries.setter
    def retries(self, retries: Retries | None) -> None:
        self.retry_policy = replace(self.retry_policy, retries=retries)

    @overload
    def options(self, **options: Unpack[StepOptions]) -> Self: ...  # pyright: ignore[reportOverlappingOverload]
    @overload
    def options(self, **options: Unpack[StartOptions]) -> TaskStart[Function]: ...
    @takes_options
    def options(self, **options: Unpack[StartOptions]) -> Self | TaskStart[Function]:
        """Returns a copy with other options, for one step or one start: `charge.options(retries=5)(order)`.

        The options are those of `@task`. In a workflow, a number of `retries`, the `timeout`, the `queue` and the
        arguments of a `limit` may be computed. A `limit` adds to the task's others, and replaces those with its name.

        The others are only for `client.start`, so with one of them the result cannot be called. `id`, `if_exists`,
        `delay` and `headers` are those of a workflow. No attempt starts after `expires`, which is a time or counts from
        the start: the job is aborted instead. With `unless_waiting`, the start returns the task's job that has the same
        key and still waits for its first attempt, if there is one. That job then expires no earlier than this one
        would. With `match_times`, it must already do so, and be due when this one would be.
        """
        given = {name: value for name, value in options.items() if value is not None}
        start = {name: given.pop(name) for name in list(given) if name not in StepOptions.__annotations__}
        other = self._changed(**typing.cast(StepOptions, given))
        # Each start reads these again, when an iterator would be exhausted and a list may have changed.
        given |= {name: getattr(other.retry_policy, name) for name in CLASS_LISTS if name in given}
        if "limit" in given:
            given["limit"] = permits_of(given["limit"])
        other.given_options = (*self.given_options, given) if given else self.given_options
        return TaskStart(other, start) if start else other

    def _changed(self, **options: Unpack[StepOptions]) -> Self:
        other, timeout = copy.copy(self), options.pop("timeout", None)
        limit, queue = options.pop("limit", None), options.pop("queue", None)
        with _naming(self.name):
            other.retry_policy = self.retry_policy.changed(**options)
            other.queue = self.queue if queue is None else checked_queue(queue)
            given = () if limit is None else permits_of(limit)
        names = {each.limit.name for each in given}
        other.permits = (*(each for each in self.permits if each.limit.name not in names), *given)
        other.timeout = self.timeout if timeout is None else timeout
        return other

    def every(
        self,
        cron: str | timedelta,
        *,
        timezone: str | ZoneInfo | None = None,
        id: str | None = None,
        overlap: Literal["allow", "skip", "queue", "replace"] = "allow",
        catch_up: timedelta | None = None,
        **calendar: Unpack[CalendarOptions],
    ) -> RepeatedTask[Function]:
        """Describes a schedule for `client.start`, like `WorkflowFunction.every`: `refresh.every("0 8 * * *")`."""
        return RepeatedTask(self, cron, timezone, id, overlap, catch_up, {}, calendar)

    def node(self) -> TaskNode:
        """The options as the cluster has them, for a call without a workflow. Raises InvalidOption."""
        node = TaskNode()
        # A start can add retries, so the backoff is written even without any.
        write_options(self, node, _path_in_report, are_retries_computed=True)
        for permit in self.permits:
            request = node.permits.add(limit=permit.limit.name)
            for name, value in terms_of(permit).items():
                setattr(getattr(request, name).literal_value, "int" if isinstance(value, int) else "str", value)
        return node

    @property
    def types(self) -> list[Any]:
        """The annotations of the parameters and of the result."""
        return self._signature.types

    def definition(self) -> PutTaskDefRequest:
        """The request that registers the task. A function without a return annotation may return anything."""
        return self._signature.added_to(PutTaskDefRequest(name=self.name, description=self.description))

    def arguments(self, scheduled: ScheduledTask, context: TaskContext) -> list[Any]:
        """Converts an attempt's variables to arguments. Parameters that an older run does not pass take their defaults.

        Raises ValueConversionError if a value does not fit its annotation.
        """
        inputs, count = [each for each in self.parameters if not each.is_context], len(scheduled.variables)
        if count > len(inputs) or not all(each.has_default for each in inputs[count:]):
            raise ValueConversionError(
                f"{self.name} takes {len(inputs)} variables, but the TaskDef has {count}; "
                "register the task under another name, or change the function to match the TaskDef"
            )
        is_job = scheduled.source.wf_spec_id.name.startswith(TASK_PREFIX)
        is_python_call = scheduled.keeps_classes and not is_job
        with setting(ADMITS_NONE, is_python_call and not self._checks_values):
            given = [self._argument(value, each) for value, each in zip(scheduled.variables, inputs, strict=False)]
        if is_job:
            for value, each in zip(given, inputs, strict=False):
                self._require_valid(value, each)
        values = iter([*given, *(each.default for each in inputs[count:])])
        return [context if each.is_context else next(values) for each in self.parameters]

    def invoke(self, arguments: list[Any]) -> Any:
        """Calls the function with the result of `arguments`, passing keyword-only parameters by name."""
        pairs = list(zip(self.parameters, arguments, strict=True))
        keywords = {parameter.name: value for parameter, value in pairs if parameter.is_keyword_only}
        return self.function(*arguments[: len(pairs) - len(keywords)], **keywords)

    def _require_valid(self, value: object, parameter: Parameter) -> None:
        """A job has no step that would check the patterns in its arguments."""
        if not rules.needing_python(parameter.annotation):
            return
        if class_of(value) is not class_of(parameter.default) or value != parameter.default:
            try:
                rules.require(value, parameter.annotation)
            except ValueConversionError as error:
                raise ValueConversionError(f"{self.name}({parameter.name}): {error}") from None

    def _argument(self, variable: VarNameAndVal, parameter: Parameter) -> Any:
        if variable.is_default and parameter.has_default and parameter.default is not ...:
            if holds_envelope(parameter.annotation):
                return copy.copy(parameter.default)
            if parameter.has_default_beyond_json:
                return parameter.default
            with suppress(KonikError):  # The conversion gives each job its own copy, of the declared type.
                return from_value(to_value(parameter.default, parameter.annotation), parameter.annotation)
            return parameter.default
        declared = parameter.annotation
        if marking_of(declared) is Marking.STORED and not is_envelope(variable.value):
            declared = without_stored(declared)  # The caller's code is older than the marker.
        try:
            return drawn_defaults.read(variable.value, declared)
        except ValueConversionError as error:
            raise ValueConversionError(f"{self.name}({parameter.name}): {error}") from error


_DEFINED = WeakValueDictionary[int, Task[Any]]()


def defined_tasks() -> list[Task[Any]]:
    """Returns this process's tasks, the oldest first, with and without the options of their decorators."""
    alive = (reference() for reference in _DEFINED.valuerefs())  # This is a copy, so other threads can define tasks.
    return [defined for defined in alive if defined is not None]


def tasks_named(name: str) -> list[Task[Any]]:
    """Returns this process's definitions of a task."""
    return [defined for defined in defined_tasks() if defined.name == name]


@dataclass(frozen=True, eq=False)
class TaskStart(Generic[Function]):  # noqa: UP046
    """A task with the options of one start. `send.options(id=…)` returns it, and `client.start` takes it."""

    task: Task[Function]
    start_options: Mapping[str, Any]

    def every(
        self,
        cron: str | timedelta,
        *,
        timezone: str | ZoneInfo | None = None,
        id: str | None = None,
        overlap: Literal["allow", "skip", "queue", "replace"] = "allow",
        catch_up: timedelta | None = None,
        **calendar: Unpack[CalendarOptions],
    ) -> RepeatedTask[Function]:
        """Like `Task.every`. Each of the schedule's jobs gets the `headers`, and `expires` counts from its start."""
        for name, value in self.start_options.items():
            if name not in ("headers", "expires") or isinstance(value, datetime):
                raise InvalidOption(
                    f"{self.task.name}: this {name}= is for a single start. The jobs of a schedule take headers=, and "
                    "expires= as a timedelta. every() has its own id= and overlap="
                )
        return RepeatedTask(self.task, cron, timezone, id, overlap, catch_up, self.start_options, calendar)


@dataclass(frozen=True)
class RepeatedTask(Generic[Function]):  # noqa: UP046
    """A task with the times at which it runs. `refresh.every(…)` returns it, and `client.start` takes it."""

    task: Task[Function]
    when: str | timedelta
    timezone: str | ZoneInfo | None
    id: str | None
    overlap: Literal["allow", "skip", "queue", "replace"]
    catch_up: timedelta | None
    start_options: Mapping[str, Any] = dataclasses.field(default_factory=dict[str, Any], hash=False)
    calendar: CalendarOptions = dataclasses.field(default_factory=CalendarOptions, hash=False)


def write_options(
    task: Task[Any], node: TaskNode, name_of: Callable[[type[Exception]], str], *, are_retries_computed: bool
) -> None:
    """Writes a task's options into the node of a step or of a standalone start.

    It leaves out the permits, which a workflow merges with those that it computes. Raises InvalidOption.
    """
    if task.timeout is not None and not is_within(task.timeout, timedelta, timedelta(), _TIMEOUT_MAX):
        raise InvalidOption(
            f"{task.name}: timeout is {task.timeout!r}; write a timedelta of up to {_TIMEOUT_MAX.days:,} days"
        )
    task.retry_policy.write(node, name_of, are_retries_computed=are_retries_computed)
    node.timeout_seconds = 0 if task.timeout is None else math.ceil(task.timeout.total_seconds())
    if task.queue is not None:
        node.queue.literal_value.str = task.queue


def _path_in_report(kind: type[Exception]) -> str:
    """A report has the path of every class of its exception, except that of Exception."""
    return kind.__name__ if kind is Exception else class_path(kind)


@contextmanager
def _naming(place: str) -> Generator[None]:
    try:
        yield
    except TaskSignatureError as error:
        raise type(error)(f"{place}: {error}") from None


def _checked(function: Any, name: str | None) -> Any:
    """Returns the function if it can be a task. Raises TaskSignatureError otherwise."""
    if isinstance(function, str):
        raise TaskSignatureError(f"@task({function!r}) gives the name as if it were the function; write name=")
    if isinstance(function, Task):
        raise TaskSignatureError(f"{function.name} is a task already; write @task above it once")
    if not (inspect.isfunction(function) or inspect.ismethod(function)):
        raise TaskSignatureError(f"{function!r} is not a function; write one that calls it, with @task above it")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TaskSignatureError(f"{function.__name__} yields values; a task returns one, for instance a list")
    if name is None and function.__name__ == "<lambda>":
        raise TaskSignatureError("a lambda has no name to register it by; write a `def`")
    return function


def _checked_signature(function: Callable[..., Any], hints: dict[str, Any], *, warns: bool) -> _Signature:
    signature = _Signature(function.__name__, _parameters(function, hints), hints.get("return", object))
    code = getattr(inspect.unwrap(function), "__code__", None)
    with suppress(UnresolvedAnnotation):  # A local call needs no readable fields. `definition` checks again.
        signature.added_to(PutTaskDefRequest())
        if warns:
            signature.warn_of_problems(*((code.co_filename, code.co_firstlineno) if code else (function.__name__, 1)))
    return signature


def _early_hints(function: Callable[..., Any]) -> dict[str, Any] | None:
    """Evaluates annotations at once if they name a variable, because a loop may give it another class."""
    with suppress(Exception):  # The first use tries again, and reports it.
        inner = inspect.unwrap(function)
        annotate, outside = inner.__annotate__, inner.__globals__
        names = set(names_in(annotate.__code__))
        if not any(is_lazy(outside.get(name)) for name in names):
            quoted = [each for each in annotate(Format.VALUE).values() if isinstance(each, str)]
            names.update(re.findall(r"\w+", " ".join(quoted)))
        values = {name: outside[name] for name in names & outside.keys()}
        if any(map(is_lazy, values.values())):
            return None
        has_local = any(name != "__classdict__" for name in annotate.__code__.co_freevars)
        if has_local or any(getattr(value, "__name__", None) != name for name, value in values.items()):
            return _hints(function)
    return None


def _hints(function: Callable[..., Any]) -> dict[str, Any]:
    try:
        return typing.get_type_hints(function, include_extras=True)
    except Exception as error:  # An annotation can be any expression.
        raise TaskSignatureError(
            f"an annotation of {function.__name__} cannot be read: {error}; import or define it at the top level of "
            "the module, and not below `if TYPE_CHECKING`"
        ) from None


def _parameters(function: Callable[..., Any], hints: dict[str, Any]) -> list[Parameter]:
    answer = [_parameter(function.__name__, each, hints) for each in inspect.signature(function).parameters.values()]
    if sum(parameter.is_context for parameter in answer) > 1:
        raise TaskSignatureError(f"{function.__name__} has more than one TaskContext parameter; keep one")
    return answer


def _parameter(function: str, parameter: inspect.Parameter, hints: dict[str, Any]) -> Parameter:
    name = parameter.name
    if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
        raise TaskSignatureError(f"{function}({parameter}): a task takes a fixed list of parameters")
    if name == "self" and name not in hints:
        raise TaskSignatureError(
            f"{function} is a method; write the task outside the class, or task(object.{function}). "
            "For the details of its attempt, a task takes a parameter `context: TaskContext`"
        )
    if name not in hints and parameter.annotation is not parameter.empty:
        raise TaskSignatureError(f"the annotation of {function}({name}) cannot be read; remove @no_type_check")
    return Parameter(name, hints.get(name, Any), parameter.default, parameter.kind is parameter.KEYWORD_ONLY)


@overload
def task[Decorated: Callable[..., Any]](function: Decorated, /) -> Task[Decorated]: ...
@overload
def task[Decorated: Callable[..., Any]](
    *,
    name: str | None = None,
    description: str | None = None,
    concurrency: int | None = None,
    retention: timedelta | None = None,
    strict: Literal[True] | None = None,
    searchable: Sequence[str] = (),
    **options: Unpack[StepOptions],
) -> Callable[[Decorated], Task[Decorated]]: ...
@takes_options
def task(
    function: Any = None,
    /,
    *,
    name: str | None = None,
    description: str | None = None,
    concurrency: int | None = None,
    retention: timedelta | None = None,
    strict: Literal[True] | None = None,
    searchable: Sequence[str] = (),
    **options: Unpack[StepOptions],
) -> Any:
    """Defines a task from a plain or async function: `@task`, or `@task(name="…")`.

    The name defaults to the function's, with dashes for underscores, and the description to its docstring. An `async
    def` function runs in the worker's event loop and must not block it. A plain function runs in a thread. A parameter
    without an annotation takes JSON data. A default that is not a literal is never sent: the worker uses its own.

    One worker runs at most `concurrency` attempts of the task concurrently. The other options apply where a workflow
    function calls the task, or a client starts it. `timeout` limits each attempt (default 60 s).

    After an exception or a timeout, the task is retried up to `retries` times (default 3), or until it succeeds with
    `"unlimited"`. The first delay is `backoff` (1 s). Each further one is `backoff_factor` (2) times as long, up to
    `max_delay` (60 s). `jitter` (0) shortens each delay by a random part of that fraction. An exception of a
    `non_retryable` class is raised in the workflow at once. With `retry_on`, so is any that is not of those classes.

    Each attempt first waits for its `limit`, which is a `Limit` or a list of them. With a `queue`, only workers that
    serve that queue get the task.

    A job, which is a start of the task by a client, is deleted `retention` after it has finished. The default is that
    of the tenant, or else 7 days. `find` finds a job by its simple arguments, and by the fields in `searchable`, such
    as `["mail.to"]`.

    A function whose body is `...` declares a task that another program serves. The cluster checks each of its results
    against the whole type, and reads a null list or dict as empty. A deploy refuses an incompatible change of its
    classes. `strict=True` states that the function is a declaration, which only matters if its source is missing.
    """
    if retention is not None and not (retention and is_within(retention, timedelta, timedelta(), _TIMEOUT_MAX)):
        raise TaskSignatureError(
            f"retention is {retention!r}; write a positive timedelta of up to {_TIMEOUT_MAX.days:,} days"
        )
    if strict not in (True, None):
        raise TaskSignatureError(f"the cluster checks the results of every declared task. Remove strict={strict!r}")
    if isinstance(searchable, str):
        raise TaskSignatureError(f"searchable is a list of paths, such as [{searchable!r}]")
    if function is not None and not strict and not searchable:
        return Task(function)

    def decorate(decorated: Callable[..., Any]) -> Task[Callable[..., Any]]:
        made: Task[Callable[..., Any]] = Task(decorated, name, description, concurrency=concurrency).options(**options)
        made.declared, made.given_options, made.retention = made, (), retention
        made.is_marked_as_declared = made.plain.is_marked_as_declared = bool(strict)
        _DEFINED[id(made)] = made
        made.searchable = made.plain.searchable = searchable
        if strict and source_files.has_body(inspect.unwrap(getattr(decorated, "__func__", decorated))):
            raise TaskSignatureError(
                f"{made.name}: strict=True is for a task that another program serves. Write `...` as its body, or "
                "remove the option"
            )
        return made

    return decorate if function is None else decorate(function)
