"""Presents a task to the client as the workflow `task:NAME`, so that it is started and found like any other.

Each function passes anything that is not a task through.
"""

import inspect
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from types import FunctionType
from typing import Any, cast
from weakref import WeakKeyDictionary

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.sdk.client.task_arguments import ArgumentType
from konik.sdk.errors import PermissionDenied
from konik.sdk.language.tasks import OPTION_FIELDS, RepeatedTask, StepOptions, Task, TaskStart
from konik.sdk.names import TASK_OPTIONS, TASK_PREFIX
from konik.sdk.registration import limit_settings, standalone, task_limits
from konik.sdk.registration.specs import latest_version
from konik.sdk.registration.tasks import is_stub, register_call, task_change
from konik.sdk.registration.workflows import _register_structs  # pyright: ignore[reportPrivateUsage]
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.schedules import Repeated, Timing
from konik.sdk.resources.starts import WithOptions, job_options
from konik.sdk.values.typedefs import masks_whole_value, structs_in
lazy from konik.sdk.transport.interfaces import MetadataClient

_PREPARED: WeakKeyDictionary[MetadataClient, set[object]] = WeakKeyDictionary()
"""The tasks and the `repr` of the limits that each client has made sure of."""


class TaskWorkflow:
    """The `TypedWorkflow` of a task."""

    def __init__(self, task: Task[Any]) -> None:
        inputs = [each for each in task.parameters if not each.is_context]
        self.name, self.returns = TASK_PREFIX + task.name, task.returns
        self.variable_types: Mapping[str, Any] = {each.name: each.annotation for each in inputs}
        declared = inspect.signature(task.function)
        self._signature = declared.replace(parameters=[declared.parameters[name] for name in self.variable_types])
        hints = {**self.variable_types, "return": task.returns}
        self.function = _declaration(task, self._signature, hints)
        self.is_stub = is_stub(task)
        self.fingerprint = standalone.fingerprint(task)
        self._types = {
            name: ArgumentType(each, f"the input {name} of {self.name}") for name, each in self.variable_types.items()
        }
        self.masked = [each.name for each in inputs if masks_whole_value(each.annotation)]
        self.masked += ["return"] * task.definition().return_type.return_type.masked
        own = (each for each in inputs if each.has_default and standalone.public_default(each) is None)
        self._sent_defaults = {each.name: each.default for each in own if each.default is not ...}

    def request(self, options: bytes, marks_defaults: bool, /, *args: Any, **kwargs: Any) -> RunWfRequest:
        given = self._signature.bind(*args, **kwargs).arguments
        if omitted := self._sent_defaults.keys() - given.keys():
            given = self._sent_defaults | given
            positions = [at for at, name in enumerate(self.variable_types) if marks_defaults and name in omitted]
            options += TaskOptions(defaulted=positions).SerializeToString()
        variables = {name: self._types[name].sent(value, is_default=name in omitted) for name, value in given.items()}
        request = RunWfRequest(wf_spec_name=self.name, variables=variables, task_signature=self.fingerprint)
        request.answer_with_id = True
        if options:
            request.variables[TASK_OPTIONS].bytes = options
        return request


def _declaration(task: Task[Any], signature: inspect.Signature, hints: dict[str, Any]) -> Callable[..., Any]:
    """Returns a function of the task's module that has the parameters which a caller passes, so no TaskContext."""
    written = inspect.unwrap(getattr(task.function, "__func__", task.function))
    function = FunctionType((lambda: None).__code__, getattr(written, "__globals__", {}), task.__name__)
    vars(function)["__signature__"], function.__annotations__ = signature, hints
    return function


_workflow_of = lru_cache(maxsize=1_024)(TaskWorkflow)


def task_in(given: object) -> Task[Any] | None:
    if isinstance(given, TaskStart | RepeatedTask):
        return cast("TaskStart[Any]", given).task
    return given if isinstance(given, Task) else None  # pyright: ignore[reportUnknownVariableType]


def typed(given: Any) -> Any:
    """Returns the TypedWorkflow of a task."""
    task = task_in(given)
    return given if task is None else _workflow_of(task.plain)


def name_of(given: Any) -> str:
    """Returns the WfSpec's name for a workflow, a task, or that name itself."""
    return given if isinstance(given, str) else str(typed(given).name)


def startable(given: Any) -> Any:
    """Returns the WithOptions of a task or of its `options`, or the Repeated of its `every`."""
    if (task := task_in(given)) is None:
        return given
    workflow, start_options = _workflow_of(task.plain), getattr(given, "start_options", {})
    # The id of a schedule that has none derives from its request, which must therefore be that of earlier releases.
    marks_defaults = not isinstance(given, RepeatedTask) or given.id is not None
    request = partial(workflow.request, _options_of(task, workflow.masked), marks_defaults)
    started = WithOptions[..., Any](workflow, request, job_options(task.name, **start_options))
    if isinstance(given, RepeatedTask):
        timing = Timing(given.when, given.timezone, given.overlap, given.catch_up, given.calendar)
        return Repeated[..., Any](started.request, timing, given.id, workflow)
    return started


def _only_given(task: Task[Any]) -> Task[Any]:
    """Returns the task with the options of `.options(…)`, but not those of its decorator."""
    found = task.plain
    for options in task.given_options:
        found = found.options(**cast(StepOptions, options))
    return found


def _options_of(task: Task[Any], masked: list[str]) -> bytes:
    if not task.given_options:
        return TaskOptions(masked=masked).SerializeToString()
    node = _only_given(task).node()
    fields = {path for options in task.given_options for name in options for path in OPTION_FIELDS[name]}
    if not node.permits:  # A start's limits add to the registered ones, so `limit=[]` replaces nothing.
        fields.discard("permits")
    return TaskOptions(task=node, fields=sorted(fields), masked=masked).SerializeToString(deterministic=True)


async def prepare(client: MetadataClient, given: object) -> None:
    """Registers a task that no worker has registered yet, and the limits of its start, if the client may.

    Without the permission, the cluster refuses a start that needed them. Raises WorkflowError for LittleHorse, and
    DeployError for a limit with other settings.
    """
    if (task := task_in(given)) is None:
        return
    prepared = _PREPARED.setdefault(client, set())
    if task.plain not in prepared:
        await require_konik(client, f"starting the task {task.name} without a workflow")
        with suppress(PermissionDenied):
            await register(client, task.declared)
        if not _workflow_of(task.plain).is_stub:  # The test kit serves it, unless it has another function.
            client._on_tasks_registered([task.declared], by_worker=True)  # pyright: ignore[reportPrivateUsage]
        prepared.add(task.plain)
    for limit in (each.limit for each in task.permits if repr(each.limit) not in prepared):
        definition = limit.definition()
        with suppress(PermissionDenied):
            if definition in task_limits.declared_by(task.declared):  # A worker updates it.
                await limit_settings.declare(client, definition)
            else:
                await limit_settings.declare_for_start(client, task.name, definition)
        prepared.add(repr(limit))


async def register(client: MetadataClient, task: Task[Any], *, force: bool = False) -> None:
    """Makes the task's signature known, so that its jobs are accepted before its first worker runs."""
    workflow, latest = _workflow_of(task.plain), None
    with suppress(PermissionDenied):
        latest = await latest_version(client, workflow.name, workflow.fingerprint)
        if workflow.is_stub and (other := await latest_version(client, workflow.name)) is not None:
            # A declaration may leave out what a Python worker has defaults for. The cluster checks each start.
            if other.id.major_version and await task_change(client, task) is not None:
                return
            if latest is None:
                standalone.require_same_meaning(task, other)
    if latest is not None and latest.id.major_version:  # A worker's registration stays.
        return
    await _register_structs(client, structs_in(task.types), unless_known=True)
    revision = await register_call(client, task, force=force, for_jobs=True)
    await standalone.put(client, task, revision, is_of_caller=True)
