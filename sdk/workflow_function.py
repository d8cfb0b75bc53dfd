"""`@workflow`: defines a workflow from an ordinary typed function."""

import decimal
import functools
import inspect
import math
import threading
import typing
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from datetime import datetime, timedelta
from typing import Any, Generic, Literal, ParamSpec, TypedDict, TypeVar, Unpack, cast
from uuid import UUID
from zoneinfo import ZoneInfo

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_spec_pb2 import WfSpec, WorkflowRetentionPolicy
from konik.sdk import source_files
from konik.sdk.arguments import require_workflow
from konik.sdk.context_variables import setting
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError
from konik.sdk.language import rehearsal
from konik.sdk.language.calendars import CalendarOptions
from konik.sdk.language.primitives import Callee, CurrentVersion, timeout
from konik.sdk.language.tasks import Task
from konik.sdk.names import dashed, is_a_name, prefixed
from konik.sdk.options import takes_options
from konik.sdk.refusals import add_refusals
from konik.sdk.resources.runs import Run, TypedWorkflow
from konik.sdk.resources.schedules import Overlap, Repeated, Timing
from konik.sdk.resources.starts import IfExists, WithOptions, start_one, start_options
from konik.sdk.values import sending
lazy from konik.sdk.compiler.compiled import Compiled, compiled
lazy from konik.sdk.registration.workflows import register_workflows
lazy from konik.sdk.transport.interfaces import ApiClient, MetadataClient

# Type parameters cannot declare a variance, and these classes' attributes would make them invariant.
P = ParamSpec("P")
R = TypeVar("R", covariant=True)
"""Covariant, because pyright infers a subclass of Coroutine for an async function, which overloads must match."""

STEPS_KEPT_MIN = 10
STEPS_KEPT_MAX = 2**31 - 1

_recompiled = ContextVar[set[object] | None]("recompiled", default=None)
"""In a block of `recompiling`, the workflows that it has compiled."""


def recompiling() -> AbstractContextManager[None]:
    """Makes the first use of each workflow in the block compile it again, because its module may have changed."""
    return setting(_recompiled, set())


class WithId(WithOptions[P, R]):
    """The result of `buy.options(id=…)`. In a workflow, calling it runs a child with that id."""

    def __init__(
        self, workflow: TypedWorkflow, call: Callable[P, R], request: Callable[P, RunWfRequest], options: RunWfRequest
    ) -> None:
        super().__init__(workflow, request, options)
        self._call = call

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._call(*args, **kwargs)


class WorkflowOptions(TypedDict, total=False):
    """The options of `@workflow`, which describes them."""

    name: str | None
    deadline: timedelta | None
    searchable: Sequence[str] | None
    retention: timedelta | None
    keep_steps: int | None
    hold_failures: timedelta | None
    from_now_on: bool
    debug_logs: bool
    strict: Literal[True]


class WorkflowFunction(Callee, Generic[P, R]):  # noqa: UP046
    """A function that is decorated with `@workflow`.

    Calling it runs it locally as plain Python, with breakpoints and coverage. Once it is registered, the cluster can
    run it.
    """

    def __init__(
        self,
        function: Callable[P, R],
        name: str | None = None,
        deadline: timedelta | None = None,
        *,
        searchable: Sequence[str] | None = None,
        retention: timedelta | None = None,
        keep_steps: int | None = None,
        hold_failures: timedelta | None = None,
        from_now_on: bool = False,
        debug_logs: bool = False,
        strict: Literal[True] = True,
    ) -> None:
        if strict is not True:
            raise WorkflowError(f"the cluster checks the values of every workflow. Remove strict={strict!r}")
        if from_now_on not in (True, False):
            raise WorkflowError(f"from_now_on is True or False, not {from_now_on!r}")
        if debug_logs not in (True, False):
            raise WorkflowError(f"debug_logs is True or False, not {debug_logs!r}")
        if searchable is not None and not _is_list_of_strings(searchable):
            raise WorkflowError(f"searchable is a list of paths, such as ['order.customer'], not {searchable!r}")
        if deadline is not None and not _is_positive_timedelta(deadline):
            raise WorkflowError(f"the deadline of a workflow is a positive timedelta, not {deadline!r}")
        if not inspect.isfunction(function) or function.__name__ == "<lambda>":
            raise WorkflowError(f"{function!r} is not a function; write one that calls it, with @workflow above it")
        source_files.remember(function)  # The file may change before the function is compiled.
        self._has_default_name = not name
        name = name or prefixed(function, dashed(function.__name__))
        if not is_a_name(name):
            raise WorkflowError(f"{name!r} is not a valid workflow name; use letters, digits and hyphens in name='…'")
        super().__init__(name, function)
        functools.update_wrapper(self, function)
        self.deadline = deadline
        self.searchable = searchable
        self.from_now_on = from_now_on
        self._debug_logs = debug_logs
        self._retention = retention_policy(retention, keep_steps, hold_failures)
        self._defining_thread, self._decimal_context = threading.get_ident(), decimal.getcontext()
        self._compiled: Compiled | None = None

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._call_as(None, *args, **kwargs)

    def _call_as(self, id: str | None, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return cast(R, rehearsal.perform(self.function, args, kwargs, lambda: timeout(self.deadline), id))

    @property
    def compiled(self) -> Compiled:
        """The compiled workflow. Raises WorkflowSyntaxError for code that the cluster cannot run."""
        recompiled = _recompiled.get()
        if self._compiled is None or (recompiled is not None and self not in recompiled):
            self._compiled = self._compile_function()
            if recompiled is not None:
                recompiled.add(self)
        return self._compiled

    def _compile_function(self) -> Compiled:
        # Imported late, because most programs only start runs and never compile.
        # Each thread has its own decimal context, and a module can set only that of the thread that imports it.
        is_own = threading.get_ident() == self._defining_thread
        with decimal.localcontext(decimal.getcontext() if is_own else self._decimal_context):
            return compiled(
                self.name,
                self.function,
                self.deadline,
                searchable=self.searchable,
                retention=self._retention,
                debug_logs=self._debug_logs,
                has_default_name=self._has_default_name,
                warned=() if self._compiled is None else self._compiled.warnings,
            )

    @property
    def tasks(self) -> list[Task[Any]]:
        """The tasks of this workflow and of its child workflows, for a worker: `Worker(client, buy.tasks)`."""
        return list({task.name: task for each in with_children(self) for task in each.compiled.tasks}.values())

    def compile(self) -> PutWfSpecRequest:
        """Returns the request that registers the workflow, like `Workflow.compile`."""
        return self.compiled.request

    async def register(self, client: MetadataClient) -> WfSpec:
        """Registers the workflow, after the tasks, events and child workflows that it needs. Returns the version that
        has this code.

        New code becomes the current version. Code that the cluster already has changes nothing, so a process can call
        this at every start without reverting a deploy or a rollback. It refuses what a deploy refuses: it raises
        AlreadyExists for an incompatible change of a task or a name that has another owner, and DeployError for any
        other change. Raises WorkflowError for workflows that call each other or that the cluster is too old for.
        """
        # Imported late, because it imports gRPC.
        every = [each.compiled for each in with_children(self)]
        return (await register_workflows(client, every))[-1]

    @functools.cached_property
    def _signature(self) -> inspect.Signature:
        return inspect.signature(self.function)

    @functools.cached_property
    def _hints(self) -> dict[str, Any]:
        return typing.get_type_hints(self.function, include_extras=True)

    def request(self, /, *args: P.args, **kwargs: P.kwargs) -> RunWfRequest:
        """The request that starts a run with these arguments."""
        signature, hints = self._signature, self._hints
        given = signature.bind(*args, **kwargs).arguments
        variables = {
            name: sending.sent(value, hints.get(name, object), f"the input {name} of {self.name}")
            for name, value in given.items()
        }
        return RunWfRequest(wf_spec_name=self.name, variables=variables)

    async def start(self, client: ApiClient, *args: P.args, **kwargs: P.kwargs) -> Run[R]:
        """Starts a run with these arguments, like `client.start`."""
        return await start_one(client, self, *args, **kwargs)

    @typing.overload
    def options(self, *, id: str | UUID | None = None, if_exists: IfExists = "fail") -> WithId[P, R]: ...
    @typing.overload
    def options(self, *, id: str | UUID | None = None, version: Literal["current"]) -> CurrentVersion[P, R]: ...
    @typing.overload
    def options(
        self,
        *,
        id: str | UUID | None = None,
        if_exists: IfExists = "fail",
        delay: timedelta | datetime | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> WithOptions[P, R]: ...
    def options(
        self,
        *,
        id: str | UUID | None = None,
        if_exists: IfExists = "fail",
        delay: timedelta | datetime | None = None,
        headers: Mapping[str, str] | None = None,
        version: str | None = None,
    ) -> WithOptions[P, R] | CurrentVersion[P, R]:
        """Chooses the id or the delay of a run: `client.start(buy.options(id="order-17", if_exists="use"), order)`.

        If a live or finished run of this workflow has the id, `"fail"` raises AlreadyExists, `"use"` returns that run
        and ignores the arguments, and `"replace"` terminates and deletes it and starts a new one. `"use-running"` uses
        a live run and replaces a finished one. If a run of another workflow has the id, all raise AlreadyExists.

        With a `delay`, the run exists at once, and its code begins after that duration or at that time. Until then,
        `abort` cancels it without running any code. The run's tasks, and those of its children, read the `headers` from
        their context. A child workflow takes neither option.

        In a workflow, `bill.options(id="may")(plan)` runs a child whose id is the parent's, `_` and that id. With
        `version="current"`, it starts the child's current version, and not the one that was deployed with the parent.
        """
        options = start_options(id=id, if_exists=if_exists, delay=delay, headers=headers)
        if headers is not None and version is not None:
            raise WorkflowError("version= is for a child workflow, which has its parent's headers. Leave out headers=")
        if delay is not None or headers is not None:
            if version is not None:
                raise WorkflowError("version= is for a child workflow, which has no delay=. Call sleep() before it")
            return WithOptions(self, self.request, options)  # It is not callable, so no call can ignore them.
        chosen = None if id is None else options.id
        call = cast("Callable[P, R]", functools.partial(self._call_as, chosen))
        if version is not None:
            if version != "current":
                raise WorkflowError(f"the version of a child workflow can only be 'current', not {version!r}")
            if if_exists != "fail":
                raise WorkflowError("version= is for a child workflow, which has no if_exists=. Leave it out")
            return CurrentVersion(self, call, self.request, chosen)
        return WithId(self, call, self.request, options)

    def every(
        self,
        cron: str | timedelta,
        *,
        timezone: str | ZoneInfo | None = None,
        id: str | None = None,
        overlap: Overlap = "allow",
        catch_up: timedelta | None = None,
        **calendar: Unpack[CalendarOptions],
    ) -> Repeated[P, R]:
        """Describes a schedule for `client.start`: `buy.every("0 8 * * *", timezone="Europe/Berlin")`.

        In place of a cron expression, it takes an interval of whole seconds: `buy.every(timedelta(seconds=30))`. The
        times count from `start`, or else from 1970, on the clock of `timezone`. An hourly one thus fires on the hour.
        Without `timezone`, a new schedule takes the `ZoneInfo` of its `start`, or else UTC.

        Starting it again updates the schedule with that `id`. One schedule of a workflow can go without an id, until
        its times or arguments change. `overlap` says what happens to a time at which an earlier run has not finished:
        "allow" starts it, "skip" drops it, "queue" delays it, and "replace" aborts the earlier run first. After an
        outage, the times missed by at most `catch_up` start. By default, only the latest missed time does.

        `start` and `end` bound the times, and include their day if they are dates. `skip` lists dates without a run.
        With a `phase`, an interval's times lie that long after its multiples. `jitter` starts each run up to that much
        after its time, and before the next time, a skipped date and the end. A `calendar` adds its zone and days off,
        and `roll` moves skipped runs to a working day.
        """
        return Repeated(self.request, Timing(cron, timezone, overlap, catch_up, calendar), id, self)

    @property
    def returns(self) -> Any:
        """The annotation of the workflow's result."""
        return self._hints.get("return", object)

    @property
    def variable_types(self) -> Mapping[str, Any]:
        """The annotations of the workflow's inputs and variables, as far as they are declared or can be inferred."""
        return self.compiled.variables


def with_children(
    workflow: WorkflowFunction[..., Any], callers: tuple[WorkflowFunction[..., Any], ...] = ()
) -> list[WorkflowFunction[..., Any]]:
    """Returns the workflow and all that it calls, children before parents. Raises WorkflowError for a cycle."""
    require_workflow(workflow)
    if workflow in callers:
        names = " and ".join(sorted({each.name for each in callers[callers.index(workflow) :]}))
        raise WorkflowError(f"{names} call each other, so neither can be registered first; write a loop")
    children = cast("list[WorkflowFunction[..., Any]]", workflow.compiled.children)
    return [*all_with_children(children, (*callers, workflow)), workflow]


def all_with_children(
    workflows: Iterable[WorkflowFunction[..., Any]], callers: tuple[WorkflowFunction[..., Any], ...] = ()
) -> list[WorkflowFunction[..., Any]]:
    """Like `with_children`, for several workflows. One error has the refusals of all."""
    found: list[WorkflowFunction[..., Any]] = []
    refusals: list[WorkflowSyntaxError] = []
    for each in workflows:
        try:
            found += with_children(each, callers)
        except WorkflowSyntaxError as refusal:
            refusals.append(refusal)
    if refusals:
        add_refusals(refusals[0], refusals[1:])
        raise refusals[0]
    return list(dict.fromkeys(found))


@typing.overload
def workflow[**P, R](function: Callable[P, R], /) -> WorkflowFunction[P, R]: ...
@typing.overload
def workflow[**P, R](**options: Unpack[WorkflowOptions]) -> Callable[[Callable[P, R]], WorkflowFunction[P, R]]: ...
@takes_options
def workflow(function: Any = None, /, **options: Unpack[WorkflowOptions]) -> Any:
    """Makes a function a workflow: `@workflow`, or `@workflow(name="…")`.

    The name defaults to the function's, with dashes for underscores. A run that has not finished within the `deadline`
    is cancelled where it waits, even in a pause or a handler. It runs its `finally` blocks and compensations, and fails
    with TimeoutError.

    `client.runs` finds runs by the inputs that `searchable` lists, such as `["order.customer", "order.price"]`. By
    default these are the first eight parameters and fields that are strings, UUIDs, enums or integer ids.

    A finished run is deleted after its `retention`, with the child workflows that it has waited for. With `keep_steps`,
    a run keeps only that many of its latest steps, so it can loop for ever. By default everything is kept.

    With `hold_failures`, an error that no `except` will catch holds the run for that long, before any `finally` block
    or compensation runs. An operator can then retry the step, repair the run, or let it fail. Business errors and
    aborts are not held.

    The cluster checks every input, event, request and answer against its whole type and its bounds, from every caller.
    `strict=True` only states that.

    A run's history has its log lines from the level INFO up. With `debug_logs`, it has those of every level.

    With `from_now_on`, each deploy switches the live runs to the new code at the next round of a loop, unless it
    migrates them. `register` never does, nor does a worker without `--reload`.

    A function whose body is `...` declares a workflow that another codebase deploys. A deploy checks it against that
    one and never replaces it, and a parent starts the current version.

    The function is compiled on first use, so the order of definitions in a module does not matter.
    """

    def decorate(decorated: Callable[..., Any]) -> WorkflowFunction[..., Any]:
        return WorkflowFunction(decorated, **options)

    return decorate if function is None else decorate(function)


def _is_list_of_strings(value: object) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(each, str) for each in cast(Sequence[object], value))


def _is_positive_timedelta(value: object) -> bool:
    return isinstance(value, timedelta) and value > timedelta()


def retention_policy(
    retention: object, keep_steps: object, hold_failures: object = None
) -> WorkflowRetentionPolicy | None:
    """Returns None if all options have their defaults. Raises WorkflowError for an invalid option."""
    policy = WorkflowRetentionPolicy()
    if retention is not None:
        if not isinstance(retention, timedelta) or retention <= timedelta():
            raise WorkflowError(
                f"retention is a positive timedelta, such as timedelta(days=30), not {retention!r}. "
                "To keep only the latest steps of a run, write keep_steps=100"
            )
        policy.seconds_after_wf_termination = math.ceil(retention.total_seconds())
    if keep_steps is not None:
        if not isinstance(keep_steps, int) or not STEPS_KEPT_MIN <= keep_steps <= STEPS_KEPT_MAX:
            raise WorkflowError(f"keep_steps is an int of at least {STEPS_KEPT_MIN}, not {keep_steps!r}")
        policy.steps_kept = keep_steps
    if hold_failures is not None:
        if not isinstance(hold_failures, timedelta) or hold_failures <= timedelta():
            raise WorkflowError(
                f"hold_failures is a positive timedelta, such as timedelta(days=3), not {hold_failures!r}"
            )
        policy.seconds_holding_failures = math.ceil(hold_failures.total_seconds())
    return policy if policy.ByteSize() else None
