"""Registers how a task is started without a workflow: its parameters, its options and its limits.

Every worker does so for the tasks that it serves, so that a caller needs neither their code nor a deploy. A caller that
comes first does it in the worker's place.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from konik.api.pb.limits_pb2 import LimitDef, LimitSettings, PutLimitRequest
from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.errors import (
    InvalidArgument,
    KonikError,
    PermissionDenied,
    RequestError,
    ResourceExhausted,
    Unimplemented,
)
from konik.sdk.language.limits import Limit
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.tasks import Parameter, Task, needed_versions
from konik.sdk.logs import logger
from konik.sdk.registration.added_limits import job_warnings
from konik.sdk.registration.limit_settings import put_for_tasks
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import register_task
from konik.sdk.resources.machine_version import STANDALONE_TASKS, has_version, require_version
from konik.sdk.transport.interfaces import ApiClient, MetadataClient
from konik.sdk.values.conversion import to_value
from konik.sdk.values.schema import holds_envelope, is_masked

log = logger(__name__)

_FIRST_PAUSE_S, _PAUSE_S_MAX = 0.05, 30.0


async def is_possible(client: ApiClient) -> bool:
    """Returns whether the cluster has standalone tasks now."""
    with suppress(Unimplemented):
        return await has_version(client, STANDALONE_TASKS)
    return False


async def register_after_upgrade(client: MetadataClient, tasks: Sequence[Task[Any]], revisions: Sequence[int]) -> None:
    """Registers a running worker's tasks once the cluster has standalone tasks, so that it needs no restart.

    A new cluster has them after a moment, and one that is being upgraded after its last node.
    """
    pause_s = _FIRST_PAUSE_S
    while True:
        try:
            if await has_version(client, STANDALONE_TASKS):
                for task in tasks:  # Before the upgrade, the cluster could not mark their forced revisions.
                    await register_task(client, task)
                return await register_for_worker(client, tasks, revisions)
        except Unimplemented:
            return
        except RequestError as error:
            log.debug("The tasks are not yet registered for standalone starts: %s", error)
        await client.clock.sleep(pause_s)
        pause_s = min(2 * pause_s, _PAUSE_S_MAX)


async def register_for_worker(client: ApiClient, tasks: Sequence[Task[Any]], revisions: Sequence[int]) -> None:
    """Does nothing on a cluster that is too old, whose workflows the worker must still serve."""
    if not await is_possible(client):
        return
    for limit in dict.fromkeys(permit.limit for task in tasks for permit in task.permits):
        with suppress(PermissionDenied):  # A start that lacks its limit is refused, and gives the reason.
            if (stored := await declare(client, limit)) != (wanted := limit.definition()).settings:
                users = [task.name for task in tasks if wanted in (each.limit.definition() for each in task.permits)]
                await put_for_tasks(client, wanted, stored, users)
    for task, revision in zip(tasks, revisions, strict=True):
        for warning in await job_warnings(client, task):
            log.warning("%s", warning)
        try:
            await put(client, task, revision, is_of_caller=False)
        except (InvalidArgument, InvalidOption, ResourceExhausted) as error:  # Workflows may still be able to call it.
            log.warning("The task %s cannot be started without a workflow: %s", task.name, error)


async def declare(client: ApiClient, limit: Limit) -> LimitSettings:
    """Creates the limit unless it exists. Returns its declared settings in the cluster."""
    request = PutLimitRequest(name=limit.name, settings=limit.definition().settings, unless_known=True)
    return (await client.call("PutLimit", request, LimitDef)).declared


async def put(client: ApiClient, task: Task[Any], revision: int, *, is_of_caller: bool) -> WfSpec:
    """Registers a task whose TaskDef has its signature as that revision."""
    request = PutStandaloneTaskRequest(task=task.node(), fingerprint=fingerprint(task), is_of_caller=is_of_caller)
    for option, needed in needed_versions(request.task).items():
        await require_version(client, f"{option} in the task {task.name}", needed=needed)
    request.task.task_def_id.name, request.task.task_def_revision = task.name, revision
    for parameter in task.parameters:
        if not parameter.is_context:
            request.inputs.add(name=parameter.name, default_value=public_default(parameter))
    return await client.call("PutStandaloneTask", request, WfSpec)


def fingerprint(task: Task[Any]) -> str:
    return Signature.of(task).detailed_fingerprint


def public_default(parameter: Parameter) -> VariableValue | None:
    """Returns the default, if the cluster may hold it for all callers. Any other one is sent with each start."""
    default, annotation = parameter.default, parameter.annotation
    if not parameter.has_default or default is ...:
        return None
    if is_masked(annotation) or holds_envelope(annotation):
        return VariableValue() if default is None else None
    with suppress(KonikError):  # A start that leaves the parameter out reports it.
        return to_value(default, annotation)
    return None
