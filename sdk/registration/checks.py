"""The check of code that is about to become current. A deploy and `register()` both use it."""

from collections.abc import Collection, Sequence
from functools import partial
from typing import NamedTuple

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.errors import DeployError
from konik.sdk.logs import logger
from konik.sdk.registration import (
    crossings,
    declared_tasks,
    event_retention,
    limit_order,
    limit_settings,
    meanings,
    schedule_inputs,
    shared_types,
)
from konik.sdk.registration.compiled_workflows import CompiledWorkflow, input_types
from konik.sdk.registration.concurrent_calls import concurrently
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.specs import nodes_of, required_inputs
from konik.sdk.registration.tasks import TaskChange, is_stub, task_change
from konik.sdk.resources.migrations import Destination
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)


class Version(NamedTuple):
    """One of the workflows that are registered together."""

    code: CompiledWorkflow
    request: PutWfSpecRequest
    """With the module and the fingerprint that the cluster will store."""
    current: WfSpec | None
    is_new: bool
    """Whether it gets a new version."""


class Verdict(NamedTuple):
    tasks: list[TaskChange]
    """The changes of the tasks that users have written."""
    refusals: list[str]
    """Those that can be forced, including the tasks'."""


async def check(
    client: ApiClient, versions: Sequence[Version], *, switched: Collection[str] = (), accept: Sequence[str] = ()
) -> Verdict:
    """Takes children before their parents. Raises DeployError for a change that cannot be forced.

    Raises PermissionDenied if the caller lacks a permission that a check needs.
    The live runs of the workflows `switched` get the code from now on, which has its own check of their consents.
    """
    every = [each.code for each in versions]
    names = [each.request.name for each in versions]
    new = [each for each in versions if each.is_new]
    if conflicts := await shared_types.conflicts(client, [each.code for each in new]):
        raise DeployError("\n".join(conflicts))
    await require_sound_limits(client, every)
    tasks = await _task_changes(client, versions)
    judged = {each.name for each in tasks if each.is_refused or each.is_harmless}
    found = [each.refusal for each in tasks if each.is_refused]
    retyped = await shared_types.retyped_events(client, every)
    found += retyped or await meanings.refusals(client, [_candidate(each, every, judged) for each in new], names)
    unrefused = [([task for task in each.code.tasks if task.name not in judged], each.current) for each in versions]
    found += await declared_tasks.refusals(client, unrefused, names)
    found += await event_retention.refusals(client, [(each.code, each.current) for each in versions])
    found += await limit_settings.refusals(client, _limits_of(every), names)
    for each in new:
        found += await _stranded_schedules(client, each)
    restarting = [each for each in destinations(versions) if each.id.name not in switched]
    shown = [each for each in tasks if not each.is_hidden]
    return Verdict(shown, found + await crossings.refusals(client, restarting, accept))


async def require_sound_limits(client: ApiClient, workflows: Sequence[CompiledWorkflow]) -> None:
    """Raises DeployError if two workflows declare one limit differently, or if limits are nested in a cycle."""
    if declared := limit_settings.agreed(_limits_of(workflows)):
        requests = [each.request for each in workflows]
        await limit_order.require_no_cycle(client, requests)
        for warning in limit_order.warnings(requests, {name: each for name, (_, each) in declared.items()}):
            log.warning("%s", warning)


def destinations(versions: Sequence[Version]) -> list[Destination]:
    """Returns the new versions that replace a current one, each with those of its descendants."""
    families = dict[str, dict[str, PutWfSpecRequest]]()
    found = list[Destination]()
    for each in (each for each in versions if each.is_new):
        children: dict[str, PutWfSpecRequest] = {}
        for node in nodes_of(each.request):
            children |= families.get(node.run_child_wf.wf_spec_name, {})
        families[each.request.name] = children | {each.request.name: each.request}
        if each.current is not None:
            found.append(Destination(each.current.id, each.request, tuple(children.values())))
    return found


def _limits_of(workflows: Sequence[CompiledWorkflow]) -> limit_settings.Declarations:
    return {each.request.name: each.limits for each in workflows}


async def _task_changes(client: ApiClient, versions: Sequence[Version]) -> list[TaskChange]:
    tasks = {task.function: task for each in versions for task in each.code.tasks}.values()
    replaced = [each.current for each in versions if each.current is not None]
    changes = await concurrently(client, partial(task_change, client, replaced=replaced), tasks)
    return [change for change in changes if change is not None]


def _candidate(version: Version, every: Sequence[CompiledWorkflow], judged: Collection[str]) -> meanings.Candidate:
    """The tasks `judged` need no further check."""
    code = version.code
    name = code.request.name
    served = [task for task in code.tasks if not is_stub(task) and task.name not in judged]
    is_child = any(node.run_child_wf.wf_spec_name == name for each in every for node in nodes_of(each.request))
    contract = Contract.declared(code.exchanged)
    return meanings.Candidate(name, contract, version.current, required_inputs(code.request), served, is_child)


async def _stranded_schedules(client: ApiClient, version: Version) -> list[str]:
    name = version.request.name
    stranded = await schedule_inputs.stranded(client, version.request, input_types(version.code))
    return [schedule_inputs.refusal(id, name, reason) for id, reason in stranded.items()]
