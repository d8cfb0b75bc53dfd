"""Registers how a task is started without a workflow: its parameters, its options and its limits.

Every worker does so for the tasks that it serves, so that a caller needs neither their code nor a deploy. A caller that
comes first does it in the worker's place.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any
lazy import asyncio

from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import DECLARED_SIGNATURE
from konik.sdk.errors import (
    DeployError,
    InvalidArgument,
    KonikError,
    PermissionDenied,
    RequestError,
    ResourceExhausted,
)
from konik.sdk.language.class_paths import module_name
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.tasks import Parameter, Task
from konik.sdk.language.validation import Validation
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import declared_tasks, limit_settings, task_limits, unchanged
from konik.sdk.registration.added_limits import job_warnings
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.job_types import types_of
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import latest_version
from konik.sdk.registration.tasks import is_stub
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.conversion import to_value
from konik.sdk.values.schema import holds_envelope, is_masked
lazy from konik.sdk.registration import input_index

log = logger(__name__)


LIMITS_CHECK_S = 15.0


async def register_for_worker(
    client: ApiClient, tasks: Sequence[Task[Any]], revisions: Sequence[int]
) -> dict[str, WfSpec]:
    """Returns each task's version. Raises AlreadyExists if a live worker has a default name from another module."""
    versions = dict[str, WfSpec]()
    await limit_settings.require_agreement(client, task_limits.declarations(tasks))

    async def register(index: int) -> None:
        task = tasks[index]
        for warning in await job_warnings(client, task):
            log.warning("%s", warning)
        try:
            versions[task.name] = await put(client, task, revisions[index], is_of_caller=False)
        except (InvalidArgument, InvalidOption, ResourceExhausted) as error:  # Workflows may still be able to call it.
            log.warning("The task %s cannot be started without a workflow: %s", task.name, error)

    written = [index for index, task in enumerate(tasks) if not isinstance(task, Validation)]
    await concurrently(client, register, written)  # A task that the compiler has added is no job.
    await _update_limits(client, tasks, {name for name, each in versions.items() if each.job.is_superseded})
    return versions


async def follow_rollbacks(client: ApiClient, tasks: Sequence[Task[Any]], versions: Mapping[str, WfSpec]) -> None:
    """Restores the settings of a worker's limits whenever the workers with newer code have gone.

    The cluster does that for all other options. It cannot for these, because they need another permission.
    """
    limited = {name: own for name, own in versions.items() if own.job.limits_digest}
    superseded = {name for name, each in limited.items() if each.job.is_superseded}
    while limited:
        await asyncio.sleep(LIMITS_CHECK_S)  # The client's clock would make the test kit's time race ahead.
        try:
            now = {name for name, own in limited.items() if await _has_other_limits(client, own)}
            if superseded - now:
                await _update_limits(client, tasks, now)
            superseded = now
        except PermissionDenied:
            return
        except RequestError as error:
            log.debug("The limits of the tasks could not be checked: %s", error)


async def _has_other_limits(client: ApiClient, own: WfSpec) -> bool:
    current = await latest_version(client, own.id.name)
    return current is not None and current.job.limits_digest != own.job.limits_digest


async def _update_limits(client: ApiClient, tasks: Sequence[Task[Any]], superseded: Collection[str]) -> None:
    """Leaves out the limits of the `superseded` tasks, for which a live worker has newer code."""
    jobs = {TASK_PREFIX + name for name in superseded}
    await limit_settings.put_for_tasks(client, task_limits.declarations(tasks), jobs)


async def put(client: ApiClient, task: Task[Any], revision: int, *, is_of_caller: bool) -> WfSpec:
    """Registers a task whose TaskDef has its signature as that revision."""
    request = PutStandaloneTaskRequest(task=task.node(), fingerprint=fingerprint(task), is_of_caller=is_of_caller)
    request.is_named = not is_of_caller
    request.types = types_of(task)
    if task.has_default_name:
        request.has_default_name = True
        request.module = module_name(getattr(task.function, "__module__", None) or "")
    if not is_of_caller:
        request.limits_digest = task_limits.record_of(task)
    if task.retention is not None:
        request.retention_seconds = math.ceil(task.retention.total_seconds())
    if task.searchable:
        types = {each.name: each.annotation for each in task.parameters if not each.is_context}
        request.searchable.extend(input_index.of_job(task.name, types, task.searchable))
    request.task.task_def_id.name, request.task.task_def_revision = task.name, revision
    for parameter in task.parameters:
        if not parameter.is_context:
            request.inputs.add(name=parameter.name, default_value=public_default(parameter))
    return await unchanged.put(client, "PutStandaloneTask", request, WfSpec)


def require_same_meaning(task: Task[Any], latest: WfSpec) -> None:
    """Raises DeployError if one worker could not serve both this declaration and the latest one."""
    if reasons := declared_tasks.job_problems(task, latest):
        raise DeployError(declared_tasks.change_text(task, latest, reasons))


def fingerprint(task: Task[Any]) -> str:
    """A declaration has its own version, so its jobs stay checked if another program registers the task."""
    plain = Signature.of(task).detailed_fingerprint
    return DECLARED_SIGNATURE + plain if is_stub(task) else plain


def public_default(parameter: Parameter) -> VariableValue | None:
    """Returns the default, if the cluster may hold it for all callers. Any other one is sent with each start."""
    default, annotation = parameter.default, parameter.annotation
    if not parameter.has_default or default is ...:
        return None
    if parameter.has_default_beyond_json or parameter.is_filled_by_worker:
        return VariableValue()  # Every worker that has such a parameter fills in its own default.
    if is_masked(annotation) or holds_envelope(annotation):
        return VariableValue() if default is None else None
    with suppress(KonikError):  # A start that leaves the parameter out reports it.
        return to_value(default, annotation)
    return None
