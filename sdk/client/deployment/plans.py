"""Deploys and rollbacks. Each is planned first, so that it can be shown, and refused before anything has changed."""

import copy
import json
import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import grpc
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import TaskDefId, WfSpecId
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, DeleteWfSpecRequest, PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import NOTES
from konik.sdk.client.deployment import child_rules, families, remarks
from konik.sdk.errors import DeployError, FailedPrecondition, PermissionDenied, abridged
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import (
    checks,
    crossings,
    declarations,
    limit_settings,
    meanings,
    name_owners,
    schedule_inputs,
    shared_types,
)
from konik.sdk.registration.compiled_workflows import CompiledWorkflow, input_types
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.specs import (
    latest_version,
    nodes_of,
    pinned_children,
    required_inputs,
    started_by,
    task_calls,
    unchecked,
    version_text,
    versions,
)
from konik.sdk.registration.tasks import TaskChange
from konik.sdk.registration.workflows import (
    fingerprints,
    planned_request,
    register_workflows,
)
from konik.sdk.registration.zone_rules import Zones
from konik.sdk.resources.machine_version import require_konik, require_language
from konik.sdk.resources.migrations import Destination
from konik.sdk.resources.modules import FACTORIES, FACTORY_SYNTAX, MASKS
from konik.sdk.resources.schedules import list_schedules
from konik.sdk.transport.interfaces import ApiClient, MetadataClient
from konik.sdk.workflow_function import WorkflowFunction, with_children

_BESIDE_THE_CODE = (MASKS, FACTORIES, FACTORY_SYNTAX, NOTES)
"""The keys of a module that are no part of the fingerprint, and whose change still makes a new version."""


@dataclass(frozen=True)
class WorkflowChange:
    """A workflow's next current version, and what it means for the workflow's schedules."""

    request: PutWfSpecRequest
    current: WfSpec | None
    is_changed: bool
    following: list[str]
    """The ids of the schedules that will start the new version."""
    pinned: list[str]
    """The ids of the schedules that have asked for a version, and keep it."""
    stranded: dict[str, str]
    """The schedules that could no longer start the workflow, each with the reason."""
    unrestored: list[str] = field(default_factory=list[str])
    """In a rollback, a refusal for each misread value, repeated step, and child that would still switch."""

    @property
    def name(self) -> str:
        return self.request.name

    @property
    def candidate(self) -> Destination:
        """The version that a dry run judges the live runs against."""
        assert self.current is not None, "a new workflow has no runs"
        if not self.is_changed:
            return Destination(self.current.id)
        # A dry run does not read the stored tasks, so it cannot look up the revisions that a rollback names.
        request = copy.deepcopy(self.request)
        for call in (call for node in nodes_of(request) for call in task_calls(node)):
            call.ClearField("task_def_revision")
        return Destination(self.current.id, request)

    @property
    def refusals(self) -> list[str]:
        return self.unrestored + [schedule_inputs.refusal(id, self.name, why) for id, why in self.stranded.items()]


@dataclass(frozen=True)
class DeployPlan:
    """What a deploy would change."""

    workflows: list[WorkflowFunction[..., Any]]
    """Children come before their parents."""
    changes: list[WorkflowChange]
    """One for each of `workflows`."""
    tasks: list[TaskChange]
    refusals: list[str]
    """Those that can be forced."""
    declared: dict[str, WfSpec]
    """The current version of each workflow that is only declared here, and which the deploy leaves as it is."""


async def plan_deploy(
    client: ApiClient,
    workflows: Sequence[WorkflowFunction[..., Any]],
    *,
    switched: Collection[str] = (),
    accept: Sequence[str] = (),
) -> DeployPlan:
    """Compares workflows and their children with what the cluster has. It changes nothing.

    It passes `switched` and `accept` to `checks.check`. Raises DeployError for a change that cannot be forced.
    """
    if not (every := families.in_order(workflows)):
        raise DeployError("there is nothing to deploy; name at least one workflow")
    given = [each.compiled for each in every]
    await require_language(client)
    declared = await declarations.look_up(client, given)
    every = [each for each in every if each.name not in declared.skipped]
    names = [each.name for each in every]
    if twice := [name for name in names if names.count(name) > 1]:
        raise DeployError(f"two workflows are named {twice[0]}. Give one another name: @workflow(name='…')")
    compiled = [each.compiled for each in every]
    marks = fingerprints(compiled)
    await name_owners.check(client, name_owners.of_workflows(compiled, marks))
    changes = list[WorkflowChange]()
    checked = list[checks.Version]()
    refusals = list(declared.refusals.values())
    for each, current in zip(every, await concurrently(client, partial(latest_version, client), names), strict=True):
        request = planned_request(each.compiled, marks, current)
        is_changed = current is None or not has_same_code(current, request)
        is_changed |= current is not None and _pins_older_child(current, each.compiled, changes, declared.deployed)
        changes.append(await _change(client, request, current, is_changed, input_types(each.compiled)))
        checked.append(checks.Version(each.compiled, request, current, is_changed))
    try:
        verdict = await checks.check(client, checked, switched=switched, accept=accept)
    except PermissionDenied as denial:
        verdict = checks.Verdict([], [unchecked(denial)])
    for each, change in zip(every, changes, strict=True):
        if each not in workflows:
            refusals += await _reverted_child(client, change, changes)
        if change.is_changed:
            remarks.warn_of_workflow(each.compiled, change.current)
    return DeployPlan(every, changes, verdict.tasks, verdict.refusals + refusals, declared.deployed)


def _pins_older_child(
    current: WfSpec, parent: CompiledWorkflow, changes: Sequence[WorkflowChange], deployed: Mapping[str, WfSpec]
) -> bool:
    """A fingerprint leaves out declared children. A parent pins the version that it was last checked against."""
    staying = [*deployed.values(), *(each.current for each in changes if each.current and not each.is_changed)]
    ids = [each.id for each in staying]
    return any(id.name in parent.declared_children and id not in ids for id in pinned_children(current))


async def _reverted_child(client: ApiClient, change: WorkflowChange, every: Sequence[WorkflowChange]) -> list[str]:
    """A parent's outdated copy must not undo a deploy of the child. A parent may take back what it has brought."""
    child, current = change.request, change.current
    if current is None or current.fingerprint == child.fingerprint:
        return []
    if any(each.current is not None and current.id in pinned_children(each.current) for each in every):
        return []
    if (known := await latest_version(client, child.name, child.fingerprint)) is None:
        return []
    return [
        f"this deploy would replace the child workflow {child.name} {version_text(current.id)} with the older code of "
        f"{version_text(known.id)}, which the parent imports. Update the parent's copy, deploy the child by its name "
        "first, or force the change"
    ]


async def deploy(client: MetadataClient, plan: DeployPlan, *, force: bool = False) -> list[WfSpec]:
    """Returns the current version of each workflow of the plan. Raises DeployError if it has refusals."""
    refuse(plan.refusals, force)
    workflows = [each.compiled for each in plan.workflows]
    staying = [change.current for change in plan.changes if change.current is not None and not change.is_changed]
    return await register_workflows(client, workflows, is_deploy=True, force=force, staying=staying)


def destinations(
    plan: DeployPlan, names: Collection[str], registered: Sequence[WfSpec] | None = None
) -> list[Destination]:
    """Returns the versions for the runs of the workflows `names`: the `registered` ones, or else the candidates.

    Parents come first. A parent that has not moved yet still starts the old version of its child.
    """
    found = list[Destination]()
    for number, change in enumerate(plan.changes):
        if change.current is not None and change.name in names:
            started = {each.name for each in with_children(plan.workflows[number])} - {change.name}
            children = tuple(each.request for each in plan.changes if each.is_changed and each.name in started)
            planned = replace(change.candidate, children=children)
            found.append(planned if registered is None else Destination(registered[number].id))
    return found[::-1]


async def plan_rollback(
    client: ApiClient, name: str, to: str | None = None, *, from_now_on: bool = False
) -> tuple[WfSpecId, WorkflowChange]:
    """Returns the version that a rollback restores, and the change. Without `to`, it is the one before the current."""
    await require_konik(client, "a rollback")
    *earlier, latest = await stored_versions(client, name)
    if to is None and not earlier:
        raise DeployError(f"{name} has only the version {version_text(latest)}, so there is none to roll back to")
    target = earlier[-1] if to is None else _chosen([*earlier, latest], to)
    restored, current = [await client.call("GetWfSpec", id, WfSpec) for id in (target, latest)]
    if current.fingerprint and not restored.fingerprint:
        # Without one, machine version 8 would take the copy for the restart of an old process, and ignore it.
        restored.fingerprint = f"copy-of-{version_text(target)}"
    is_changed = target != latest and not has_same_code(current, restored)
    change = await _change(client, _request_of(restored), current, is_changed, {})
    candidates = (
        [meanings.Candidate(name, Contract.of(restored), current, required_inputs(restored))] if is_changed else []
    )
    values = shared_types.unrestored_events(restored, current)
    try:
        values = values or await meanings.refusals(client, candidates, [name])
        values += await child_rules.refusals(client, restored, current)
        if is_changed and not from_now_on:  # A change from now on checks its own consents.
            values += await crossings.refusals(client, [change.candidate])
    except PermissionDenied as denial:
        values.append(unchecked(denial))
    return target, replace(change, unrestored=values)


def _restored_limits(change: WorkflowChange) -> list[PutLimitRequest]:
    """Returns the declarations that a rollback changes."""
    current = [] if change.current is None else limit_settings.declared_by(change.current)
    return [each for each in limit_settings.declared_by(change.request) if each not in current]


async def roll_back(client: MetadataClient, change: WorkflowChange, *, force: bool = False) -> WfSpec:
    """Registers the earlier version again as the latest one, which is the one that every client starts."""
    refuse(change.refusals, force)
    if change.current is not None and not change.is_changed:
        return change.current
    for limit in _restored_limits(change):
        await limit_settings.restore(client, change.request.name, limit, force=force)
    return await client.put_wf_spec(change.request)


async def undeploy(client: ApiClient, name: str, version: str | None = None, *, force: bool = False) -> list[WfSpecId]:
    """Deletes one version of a workflow, or all from the oldest on. Returns their ids. Raises FailedPrecondition."""
    await require_konik(client, "checking a deletion")
    deleted = await stored_versions(client, name, version)
    if not force:
        await _require_no_stranded_schedule(client, name, deleted)
    for id in deleted:
        await client.call("DeleteWfSpec", DeleteWfSpecRequest(id=id, force=force), Empty)
    return deleted


async def undeploy_task(client: ApiClient, name: str, *, force: bool) -> None:
    """Deletes a task. Raises FailedPrecondition if a live run, or a schedule that the client may read, needs it."""
    with suppress(PermissionDenied):
        if not force and (schedules := await list_schedules(client, TASK_PREFIX + name)):
            message = (
                f"the schedule {schedules[0].id.id} needs the task {name}. "
                "Delete the schedule first, or force the deletion"
            )
            raise FailedPrecondition("DeleteTaskDef", grpc.StatusCode.FAILED_PRECONDITION, message)
    await client.call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name=name), force=force), Empty)


async def _require_no_stranded_schedule(client: ApiClient, name: str, deleted: Sequence[WfSpecId]) -> None:
    """A schedule whose version is deleted starts the latest one that is left, which must exist and fit its inputs."""
    stored = await versions(client, name)
    for schedule in await list_schedules(client, name):
        if (started := started_by(schedule, stored)) is None or started not in deleted:
            continue
        if (next_id := started_by(schedule, [id for id in stored if id not in deleted])) is None:
            reasons = ["it would have no version to start"]
        else:
            reasons = await schedule_inputs.misfits(
                client, schedule, await client.call("GetWfSpec", next_id, WfSpec), {}
            )
        if reasons:
            message = (
                f"the schedule {schedule.id.id} needs {name} {version_text(started)}: {'; '.join(reasons)}. "
                "Delete the schedule first, or force the deletion"
            )
            raise FailedPrecondition("DeleteWfSpec", grpc.StatusCode.FAILED_PRECONDITION, message)


def refuse(refusals: Sequence[str], force: bool) -> None:
    if refusals and not force:
        raise DeployError("\n".join(refusals))


def has_same_code(one: WfSpec, other: WfSpec | PutWfSpecRequest) -> bool:
    is_same_source = bool(one.fingerprint) and one.fingerprint == other.fingerprint
    modules = json.loads(one.module or "{}"), json.loads(other.module or "{}")
    is_same_source &= all(modules[0].get(key) == modules[1].get(key) for key in _BESIDE_THE_CODE)
    has_same_zones = Zones.of(one.module) == Zones.of(other.module)
    return is_same_source and has_same_zones and Contract.of(one) == Contract.of(other)


async def _change(
    client: ApiClient,
    request: PutWfSpecRequest,
    current: WfSpec | None,
    is_changed: bool,
    hints: Mapping[str, Any],
) -> WorkflowChange:
    schedules = await list_schedules(client, request.name) if is_changed else []
    stranded = await schedule_inputs.stranded(client, request, hints) if schedules else {}
    pinned = [each.id.id for each in schedules if each.state.HasField("major_version")]
    following = [each.id.id for each in schedules if each.id.id not in (*pinned, *stranded)]
    return WorkflowChange(request, current, is_changed, following, pinned, stranded)


async def stored_versions(client: ApiClient, name: str, only: str | None = None) -> list[WfSpecId]:
    """Returns all versions of a workflow, oldest first, or only the named one. Raises DeployError if there is none."""
    found = await versions(client, name) if name else []
    if not found:
        raise DeployError(f"there is no workflow {abridged(name)!r}; `konik search wfSpec` lists them")
    return found if only is None else [_chosen(found, only)]


def _chosen(stored: Sequence[WfSpecId], wanted: str) -> WfSpecId:
    by_text = {version_text(id): id for id in stored}
    if (id := by_text.get(re.sub("^v", "", wanted.strip()))) is None:
        latest = ", ".join(list(by_text)[-20:])
        raise DeployError(f"{stored[0].name} has no version {abridged(wanted)!r}; it has {latest}")
    return id


def _request_of(spec: WfSpec) -> PutWfSpecRequest:
    """The request with the same content, so its calls name the same revisions of tasks and child workflows."""
    shared = PutWfSpecRequest.DESCRIPTOR.fields_by_name
    return PutWfSpecRequest(
        name=spec.id.name, **{key.name: value for key, value in spec.ListFields() if key.name in shared}
    )
