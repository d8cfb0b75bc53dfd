"""Registers compiled workflows with the definitions that they need.

Each version of a workflow has a fingerprint of its code. A process that registers its workflows at every start thereby
finds its own version again, and does not make it the current one a second time.

The fingerprint covers the compiler's output and its language version. Under a later SDK, unchanged source is therefore
new code, once, unless a deploy has replaced that source.
"""

import copy
import json
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from typing import Any

from google.protobuf.message import Message

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.limits_pb2 import LimitDef, PutLimitRequest
from konik.api.pb.metadata_requests_pb2 import NO_UPDATES, GetLatestWfSpecRequest, PutWfSpecRequest
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.api.programs.notes import NOTES
from konik.api.programs.placeholders import PLACEHOLDER
from konik.api.programs.steps.fields import ANNOTATIONS
from konik.sdk.errors import DeployError, PermissionDenied, abridged
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.registration import (
    added_limits,
    checks,
    declarations,
    event_retention,
    limit_settings,
    name_owners,
    standalone,
    superseded,
    unchanged,
    webhooks,
)
from konik.sdk.registration.compiled_workflows import CompiledWorkflow
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.contracts import Contract, retention_of
from konik.sdk.registration.signatures import Signature, digest
from konik.sdk.registration.specs import (
    latest_version,
    nodes_of,
    pinned_children,
    task_calls,
    unchecked,
    version_text,
)
from konik.sdk.registration.tasks import is_stub, register_call, register_unless_stored
from konik.sdk.registration.zone_rules import Zones, changed_zones, with_latest
from konik.sdk.resources.machine_version import require_language
from konik.sdk.resources.modules import (
    EXCEPTIONS,
    FACTORIES,
    FACTORY_SYNTAX,
    LOCALS,
    MASKS,
    RESTARTS,
    ZONES,
)
from konik.sdk.transport.interfaces import ApiClient, MetadataClient
from konik.sdk.values.typedefs import struct_definition, structs_in

log = logger(__name__)

_TABLES = (EXCEPTIONS, LOCALS, ZONES, MASKS, RESTARTS, FACTORIES, FACTORY_SYNTAX, NOTES)
"""The keys of a module that a fingerprint leaves out. They can change with a comment, a moved class or tzdata."""


async def register_workflows(
    client: MetadataClient,
    workflows: Sequence[CompiledWorkflow],
    *,
    is_deploy: bool = False,
    force: bool = False,
    staying: Sequence[WfSpec] = (),
) -> list[WfSpec]:
    """Registers workflows, given with children before their parents. Returns the version that has each one's code.

    Code that the cluster already has becomes the current version again only if `is_deploy`. New code is checked,
    unless `force` or a deploy has done so. A declaration gets the version that its owner has deployed. `staying`
    has the current versions that a deploy has just read and found unchanged, so they are not read again.
    """
    await require_language(client)
    routes = webhooks.requests_of((event for code in workflows for event in code.event_objects), is_deploy=is_deploy)
    await webhooks.check(client, routes if is_deploy else ())
    declared = await declarations.look_up(client, workflows)
    names = dict.fromkeys(each.request.name for each in workflows)
    workflows = [each for each in workflows if each.request.name not in declared.skipped]
    marks, specs = fingerprints(workflows), dict(declared.deployed)
    await name_owners.put(client, name_owners.of_workflows(workflows, marks))
    versions = dict[str, WfSpec | None]()
    if not is_deploy:
        versions, staying = await _known_versions(client, workflows, marks)
    already_read = {each.id.name: each for each in staying}
    for child, refusal in declared.refusals.items():
        parents = (each.request.name for each in workflows if child in each.declared_children)
        # Code that the cluster has must still start, whatever the owner has forced since.
        if not force and any(versions.get(name) is None for name in parents):
            raise DeployError(refusal)
        log.warning("%s", refusal)
    if None in versions.values() and force:
        with suppress(PermissionDenied):
            await checks.require_sound_limits(client, workflows)
    elif None in versions.values():
        try:
            await _check(client, workflows, marks, versions)
        except PermissionDenied as denial:
            raise PermissionDenied(denial.request, denial.code, unchecked(denial)) from None

    registration = _Registration(client, workflows, marks, versions, already_read, specs, is_deploy, force)
    await registration.run()
    await webhooks.register(client, routes)
    return [specs[name] for name in names if name in specs]


@dataclass(frozen=True)
class _Registration:
    """Stores workflows that have passed their checks. The mappings have the workflows' names as keys."""

    client: MetadataClient
    workflows: Sequence[CompiledWorkflow]
    marks: Mapping[str, str]
    known: Mapping[str, WfSpec | None]
    """The versions that already have this code, and stay as they are."""
    already_read: Mapping[str, WfSpec]
    """Current versions whose code stays."""
    specs: dict[str, WfSpec]
    """Receives the version that has each workflow's code."""
    is_deploy: bool
    force: bool

    async def run(self) -> None:
        for are_independent, group in groupby(self.workflows, self._is_independent):
            if are_independent:
                await concurrently(self.client, self._register, group)
                continue
            for workflow in group:
                await self._register(workflow)

    def _is_independent(self, workflow: CompiledWorkflow) -> bool:
        """Whether its code stays, and needs no child's version."""
        current = self.already_read.get(workflow.request.name)
        return current is not None and not workflow.is_declaration and not pinned_children(current)

    async def _register(self, workflow: CompiledWorkflow) -> None:
        client = self.client
        name = workflow.request.name
        known = self.known.get(name)
        current = self.already_read.get(name)
        if current is None or workflow.is_declaration:
            current = await _readable_version(client, name)
        if workflow.is_declaration and current is not None and declarations.has_code(current):
            raise DeployError(f"another process has just deployed the code of {name}. Try again")
        if known is not None and current is not None and known.id != current.id:
            log.warning(
                "this process has the code of %s %s, and the current version stays %s. "
                "To make this code current, run `konik deploy`",
                *(name, version_text(known.id), version_text(current.id)),
            )
            self.specs[name] = known
            return
        names = [each.request.name for each in self.workflows]
        revisions = await _register_definitions(client, workflow, names, is_known=known is not None, force=self.force)
        await _register_events(client, workflow, self.workflows, force=self.force)
        self.specs[name] = spec = await self._put(workflow, revisions, current)
        if declarations.is_placeholder(workflow, self.workflows):
            log.warning("%s is only declared, and cannot start until its code is deployed", name)
        elif workflow.is_declaration:
            log.warning("%s has an empty body, so its runs do nothing. If that is meant, write `pass`", name)
        if current is not None and current.id != spec.id:
            _log_replacement(current, spec, is_deploy=self.is_deploy)
        client._on_tasks_registered(workflow.tasks, by_worker=False)  # pyright: ignore[reportPrivateUsage]

    async def _put(self, workflow: CompiledWorkflow, revisions: Mapping[str, int], current: WfSpec | None) -> WfSpec:
        client = self.client
        name = workflow.request.name
        known = self.known.get(name)
        request = _pinned(workflow.request, revisions, await _children(client, workflow, self.specs, known))
        if workflow.is_declaration and current is None:
            request.allowed_updates = NO_UPDATES  # Its owner may deploy it at this moment.
        elif workflow.is_declaration and current is not None:
            request.if_latest.CopyFrom(current.id)
        request.module = await _with_zones(client, name, stored_module(workflow, current), known)
        if declarations.is_placeholder(workflow, self.workflows):
            request.module = json.dumps(json.loads(request.module) | {PLACEHOLDER: True})
        request.fingerprint = self.marks[name]
        is_current = current is not None and current.fingerprint == self.marks[name]
        has_new_notes = known is None and is_current
        request.unless_known = not self.is_deploy and not has_new_notes
        # The node would check new code twice.
        stored = await unchanged.response(client, request, WfSpec) if is_current else None
        return stored or await client.put_wf_spec(request)


async def _known_versions(
    client: ApiClient, workflows: Sequence[CompiledWorkflow], marks: Mapping[str, str]
) -> tuple[dict[str, WfSpec | None], list[WfSpec]]:
    """Returns the version that has each workflow's code, or None for new code, and those of them that are current."""
    found = dict[str, WfSpec | None]()
    staying = list[WfSpec]()
    family = {workflow.request.name: workflow.request for workflow in workflows if not workflow.is_declaration}
    requests = [workflow.request for workflow in workflows]
    currents = await concurrently(client, partial(_readable_version, client), [request.name for request in requests])
    for request, current in zip(requests, currents, strict=True):
        known = current
        if current is not None and current.fingerprint != marks[request.name]:
            known = await _readable_version(client, request.name, marks[request.name])
        if known is not None and current is not None and known.id == current.id:
            known = await superseded.version_with_notes(client, request, current)
        elif known is None and current is not None:
            known = await superseded.version_of(client, request, current, family)
        found[request.name] = known
        if known is not None and known is current:
            staying.append(known)
    return found, staying


async def _check(
    client: ApiClient,
    workflows: Sequence[CompiledWorkflow],
    marks: Mapping[str, str],
    known: Mapping[str, WfSpec | None],
) -> None:
    """Raises if a deploy would refuse the new code. It leaves out the workflows whose code the cluster has."""
    versions = list[checks.Version]()
    for workflow in (each for each in workflows if known[each.request.name] is None):
        current = await _readable_version(client, workflow.request.name)
        versions.append(checks.Version(workflow, planned_request(workflow, marks, current), current, is_new=True))
    verdict = await checks.check(client, versions)
    for change in (each for each in verdict.tasks if each.is_refused):
        raise change.error()
    if verdict.refusals:
        advice = "`konik deploy` changes several workflows together, and `konik deploy --force` forces a change"
        raise DeployError("\n".join([*verdict.refusals, advice]))
    for warning in await added_limits.warnings(client, checks.destinations(versions)):
        log.warning("%s", warning)


def planned_request(workflow: CompiledWorkflow, marks: Mapping[str, str], current: WfSpec | None) -> PutWfSpecRequest:
    """Returns the request that would replace `current`, without the revisions of its tasks and children."""
    request = copy.deepcopy(workflow.request)
    request.module = with_latest(stored_module(workflow, current), current)
    request.fingerprint = marks[request.name]
    return request


def _log_replacement(old: WfSpec, new: WfSpec, *, is_deploy: bool) -> None:
    versions = (new.id.name, version_text(new.id), version_text(old.id))
    if is_deploy:
        log.info("deployed %s %s, which replaces %s for new runs", *versions)
    else:
        log.warning(
            "this process has made %s %s the current version instead of %s. Live runs keep their code; `konik deploy` "
            "shows the difference, and how to give them the new code",
            *versions,
        )


async def _with_zones(client: ApiClient, name: str, module: str, known: WfSpec | None) -> str:
    """Keeps later rules of time zones. `known` is the version that has this code and stays as it is, if any."""
    if not Zones.of(module).rules:
        return module
    module = with_latest(module, known or await _readable_version(client, name))
    if known is not None and (changed := changed_zones(known.module, module)):
        log.warning(
            "%s %s keeps its stored time zone rules for %s. Run `konik deploy` to give new runs the rules of tzdata %s",
            *(name, version_text(known.id), abridged(", ".join(changed)), Zones.of(module).tzdata),
        )
    return module


def stored_module(workflow: CompiledWorkflow, current: WfSpec | None = None) -> str:
    """Returns the compiled module with the declared limits and the contract."""
    document, stored = json.loads(workflow.request.module), json.loads((current or WfSpec()).module or "{}")
    # A factory with the same syntax keeps the digest of its text, so that a comment makes no new version.
    for field, _ in document.get(FACTORY_SYNTAX, {}).items() & stored.get(FACTORY_SYNTAX, {}).items():
        document[FACTORIES][field] = stored[FACTORIES][field]
    module = limit_settings.added_to(json.dumps(document), workflow.limits)
    return Contract.declared(workflow.exchanged, workflow.events).added_to(module)


async def _register_events(
    client: MetadataClient, workflow: CompiledWorkflow, every: Sequence[CompiledWorkflow], *, force: bool
) -> None:
    names = [each.request.name for each in every]
    for event in workflow.events:
        declared = [retention_of(other) for each in every for other in each.events if other.name == event.name]
        definition = event
        with suppress(PermissionDenied) if force else nullcontext():
            definition = await event_retention.sufficient(client, event, declared, names)
        await unchanged.put(client, "PutExternalEventDef", definition, ExternalEventDef)


async def register_served(client: MetadataClient, tasks: Sequence[Task[Any]]) -> list[int]:
    """Registers a worker's tasks, without reverting a later deploy. Returns the revision of each."""
    return (await register_worker(client, tasks))[0]


async def register_worker(client: MetadataClient, tasks: Sequence[Task[Any]]) -> tuple[list[int], dict[str, WfSpec]]:
    """Like `register_served`. It also returns the result of `standalone.register_for_worker`."""
    await name_owners.put(client, name_owners.of_tasks(tasks))
    with suppress(PermissionDenied):  # A deploy registers them too, and the cluster refuses a task without its structs.
        await _register_structs(client, structs_in(each for task in tasks for each in task.types), unless_known=True)
    revisions = await concurrently(client, partial(register_unless_stored, client), tasks)
    versions = await standalone.register_for_worker(client, tasks, revisions)
    client._on_tasks_registered(tasks, by_worker=True)  # pyright: ignore[reportPrivateUsage]
    return revisions, versions


async def _register_structs(client: MetadataClient, kinds: Sequence[type], *, unless_known: bool) -> None:
    for kind in kinds:
        request = struct_definition(kind)
        request.unless_known = unless_known
        await unchanged.put(client, "PutStructDef", request, StructDef)


async def _register_definitions(
    client: MetadataClient, workflow: CompiledWorkflow, replaced: Sequence[str], *, is_known: bool, force: bool
) -> dict[str, int]:
    """Returns the revision of each task. `replaced` names all workflows that are being registered."""
    await _register_structs(client, workflow.structs, unless_known=is_known)
    revisions = {
        task.name: await register_call(client, task, force=force, replaced=replaced) for task in workflow.tasks
    }
    for thrown in workflow.thrown:
        if await unchanged.response(client, thrown, WorkflowEventDef) is None:
            await client.put_workflow_event_def(thrown)
    for form in workflow.forms:
        await unchanged.put(client, "PutUserTaskDef", form, UserTaskDef)
    for limit in workflow.limits:
        request = PutLimitRequest(name=limit.name, settings=limit.settings, unless_known=is_known)
        await unchanged.put(client, "PutLimit", request, LimitDef)
    return revisions


async def _children(
    client: ApiClient, workflow: CompiledWorkflow, registered: Mapping[str, WfSpec], known: WfSpec | None
) -> dict[str, WfSpecId]:
    """Returns the version of each child. Code that the cluster has keeps those of its declared children."""
    ids = {name: each.id for name, each in registered.items()}
    ids |= {id.name: id for id in pinned_children(known or WfSpec()) if id.name in workflow.declared_children}
    for name in workflow.declared_children - ids.keys():  # A deploy's plan has left the declaration out.
        ids[name] = (await client.call("GetLatestWfSpec", GetLatestWfSpecRequest(name=name), WfSpec)).id
    return ids


def _pinned(
    compiled: PutWfSpecRequest, revisions: Mapping[str, int], children: Mapping[str, WfSpecId]
) -> PutWfSpecRequest:
    """Returns a copy in which each call names the revision of its task or child workflow."""
    request = copy.deepcopy(compiled)
    for node in nodes_of(request):
        for call in task_calls(node):
            call.task_def_revision = revisions[call.task_def_id.name]
        if node.HasField("run_child_wf"):
            start, child = node.run_child_wf, children[node.run_child_wf.wf_spec_name]
            start.major_version, start.revision = child.major_version, child.revision
    return request


def fingerprints(workflows: Sequence[CompiledWorkflow]) -> dict[str, str]:
    """Returns each workflow's fingerprint by name. It covers the children with a body, which must come first."""
    found: dict[str, str] = {}
    for workflow in workflows:
        request = copy.deepcopy(workflow.request)
        request.module = json.dumps(
            {key: part for key, part in json.loads(request.module).items() if key not in _TABLES}
        )
        request.ClearField("sources")
        for node in nodes_of(request):
            for annotation in ANNOTATIONS:
                node.ClearField(annotation)
        children = {node.run_child_wf.wf_spec_name for node in nodes_of(request) if node.HasField("run_child_wf")}
        structs = map(struct_definition, workflow.structs)
        messages: list[Message] = [request, *structs, *workflow.events, *workflow.thrown, *workflow.forms]
        messages += workflow.limits
        found[request.name] = digest(
            *(each.SerializeToString(deterministic=True) for each in messages),
            *(Signature.of(task).fingerprint.encode() for task in workflow.tasks),
            *(f"declared {task.name}".encode() for task in workflow.tasks if is_stub(task)),
            *[PLACEHOLDER.encode()] * declarations.is_placeholder(workflow, workflows),
            *(found[name].encode() for name in sorted(children - workflow.declared_children)),
        )
    return found


async def _readable_version(client: ApiClient, name: str, fingerprint: str = "") -> WfSpec | None:
    """A caller may be allowed to register workflows but not to read them. PutWfSpec checks the fingerprint too."""
    with suppress(PermissionDenied):
        return await latest_version(client, name, fingerprint)
    return None
