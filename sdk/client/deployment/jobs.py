"""The part of a deploy that concerns jobs. It registers signatures and limits. Workers bring the other options."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from konik.api.pb.limits_pb2 import LimitDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.client.deployment import remarks
from konik.sdk.client.standalone import register
from konik.sdk.errors import InvalidArgument, PermissionDenied, ResourceExhausted
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import limit_settings, name_owners, specs, task_limits, unchanged
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.tasks import TaskChange, has_only_jobs, task_change
from konik.sdk.resources.machine_version import is_konik
from konik.sdk.resources.schedules import list_schedules
from konik.sdk.transport.interfaces import ApiClient, MetadataClient
from konik.sdk.values.notes import ambiguity

log = logger(__name__)


@dataclass(frozen=True)
class JobChange:
    """A task, and what the cluster has for its jobs."""

    task: Task[Any]
    current: WfSpec | None
    signature: TaskChange | None
    """None if the task is new, or the cluster has its signature."""
    has_only_jobs: bool
    """Only known if the signature is incompatible."""
    live: int
    schedules: list[str]
    limit_conflicts: list[str]
    """The refusals of its limits that other programs declare differently."""

    @property
    def refusals(self) -> list[str]:
        return self._signature_refusals() + self.limit_conflicts

    def _signature_refusals(self) -> list[str]:
        inputs = (each.annotation for each in self.task.parameters if not each.is_context)
        if problem := next(filter(None, map(ambiguity, inputs)), None):
            return [f"the job {self.task.name} at {remarks.place_of(self.task.function)}: {problem}"]
        if self.signature is None or not self.signature.is_refused:
            return []
        if not self.has_only_jobs:
            return [self.signature.refusal]
        left = ["live jobs"] * bool(self.live) + [f"the schedule {id}" for id in self.schedules]
        refusal = (
            f"the task {self.task.name} has changed incompatibly, so new workers would not serve {', '.join(left)}. "
            "Keep an old worker until those jobs have finished and the schedules are replaced, and deploy with --force"
        )
        return [refusal] if left else []


async def plan(client: ApiClient, tasks: Sequence[Task[Any]], called: Collection[str]) -> list[JobChange]:
    """Changes nothing. It leaves out the tasks that are `called` by the deployed workflows and have no jobs."""
    changes = list[JobChange]()
    limit_settings.agreed(task_limits.declarations(tasks))
    if not tasks or not await is_konik(client):
        return changes
    await name_owners.check(client, name_owners.of_tasks(tasks))
    uses = await concurrently(client, partial(_use_of, client), tasks)
    for task, (current, has_jobs, live, schedules) in zip(tasks, uses, strict=True):
        if has_jobs or schedules or task.name not in called:
            signature = await task_change(client, task)
            only_jobs = signature is not None and signature.is_refused and await has_only_jobs(client, task)
            if current is None or signature is not None:
                remarks.warn_of_job(task)
            declarations = {} if task.name in called else task_limits.declarations([task])
            try:
                conflicts = await limit_settings.refusals(client, declarations, ())
            except PermissionDenied as denial:
                conflicts = [specs.unchecked(denial)]
            changes.append(JobChange(task, current, signature, only_jobs, live, schedules, conflicts))
    return changes


async def _use_of(client: ApiClient, task: Task[Any]) -> tuple[WfSpec | None, bool, int, list[str]]:
    """Returns the version for its jobs, whether it has any jobs, the number of live ones, and its schedules' ids."""
    name, current, has_jobs, live, schedules = TASK_PREFIX + task.name, None, False, 0, list[str]()
    with suppress(PermissionDenied):
        if (current := await specs.latest_version(client, name)) is not None:
            has_jobs = await specs.has_runs(client, name)
            live = len(await specs.live_runs(client, name)) if has_jobs else 0
            schedules = [each.id.id for each in await list_schedules(client, name)]
    return current, has_jobs, live, schedules


async def deploy(client: MetadataClient, changes: Sequence[JobChange]) -> list[JobChange]:
    """Returns the changes that were registered. The caller has dealt with their refusals."""
    registered = list[JobChange]()
    for change in changes:
        try:
            await name_owners.put(client, name_owners.of_tasks([change.task]))
            await register(client, change.task, force=change.signature is not None)
        except (InvalidArgument, InvalidOption, PermissionDenied, ResourceExhausted) as error:
            log.warning("The task %s was not registered for jobs: %s", change.task.name, error)
        else:
            registered.append(change)
    for limit in (limit for change in registered for limit in task_limits.declared_by(change.task)):
        with suppress(PermissionDenied):  # A start that lacks its limit is refused, and gives the reason.
            await unchanged.put(client, "PutLimit", limit, LimitDef)
    return registered
