"""A limit has one declaration for all workflows and tasks of a tenant, so none may change it for the others unasked.

Each version of a workflow records what it declares, from language version 4 on. A rollback restores that.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Any, NamedTuple, cast

from google.protobuf.json_format import MessageToDict, ParseDict

from konik.api.pb.limits_pb2 import LimitDef, LimitSettings, PutLimitRequest
from konik.sdk.errors import DeployError, PermissionDenied, WorkflowError, abridged
from konik.sdk.language.primitives import workflows_named
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import task_limits, unchanged
from konik.sdk.registration.specs import Spec, asks_for, in_use, latest_version, nodes_of, task_calls
from konik.sdk.resources import limits
from konik.sdk.resources.modules import LIMITS
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

Declarations = Mapping[str, Sequence[PutLimitRequest]]
"""The limits that each workflow or job declares, by its name."""


def added_to(module: str, declared: Sequence[PutLimitRequest]) -> str:
    recorded = json.dumps([MessageToDict(each) for each in declared])
    return json.dumps(json.loads(module) | {LIMITS: recorded}) if declared else module


def declared_by(spec: Spec) -> list[PutLimitRequest]:
    recorded = json.loads(json.loads(spec.module or "{}").get(LIMITS, "[]"))
    return [ParseDict(each, PutLimitRequest(), ignore_unknown_fields=True) for each in recorded]


def agreed(declarations: Declarations) -> dict[str, tuple[str, LimitSettings]]:
    """Returns each limit's first workflow and its settings. Raises DeployError if two workflows differ."""
    found: dict[str, tuple[str, LimitSettings]] = {}
    for workflow, declared in declarations.items():
        for limit in declared:
            first, settings = found.setdefault(limit.name, (workflow, limit.settings))
            if settings != limit.settings:
                raise DeployError(
                    f"two limits are named {limit.name}, and their settings differ: {first} has {_text(settings)}, "
                    f"and {workflow} has {_text(limit.settings)}. Declare the limit once, and import it in both"
                )
    return found


async def restore(client: ApiClient, workflow: str, limit: PutLimitRequest, *, force: bool) -> None:
    """Declares a limit as the target of a rollback did, unless another workflow still expects other settings."""
    versions = [] if force else await in_use(client, [workflow])
    users = {each.spec.id.name for each in versions if _expects_other(each.spec, limit.name, limit.settings)}
    if others := sorted(users - {workflow}):
        log.warning(
            "the rollback of %s does not restore %s for the limit %s, because other workflows expect different "
            "settings: %s. To change the limit anyway, run `konik limit set`",
            *(workflow, _text(limit.settings), limit.name, abridged(", ".join(others))),
        )
    else:
        await unchanged.put(client, "PutLimit", limit, LimitDef)


async def refusals(client: ApiClient, declarations: Declarations, together: Collection[str]) -> list[str]:
    """Returns a refusal for each limit that would change for a task, or for a workflow outside `together` that can run.

    A program may register a limit's users one by one, so its own code of the others decides.
    """
    found, versions = list[str](), None
    for name, (workflow, wanted) in agreed(declarations).items():
        if (stored := await _stored(client, name)) is None or _are_alike(stored, wanted):
            continue
        if versions is None:
            versions = [each.spec for each in await in_use(client, together)]
        current = [spec for each in declarations if (spec := await latest_version(client, each)) is not None]
        limit = PutLimitRequest(name=name, settings=wanted)
        expecting = {each.id.name for each in versions if _expects_other(each, name, wanted)}.difference(together)
        others = [other for other in sorted(expecting) if not _agrees_here(other, limit)]
        others += await task_limits.opponents(client, limit, _called_tasks([*versions, *current]))
        if others:
            found.append(_refusal(workflow, limit, stored, others))
    return found


def _refusal(user: str, limit: PutLimitRequest, stored: LimitSettings, others: Sequence[str]) -> str:
    return (
        f"{user} declares the limit {limit.name} with {_text(limit.settings)}, but the cluster has {_text(stored)} for "
        f"{abridged(', '.join(others))}. Declare the limit once and deploy its users together, give one limit another "
        "name, or force the change for all of them"
    )


class _Change(NamedTuple):
    """A difference between the stored settings of a limit and those of a worker."""

    limit: PutLimitRequest
    stored: LimitSettings
    jobs: list[str]
    """The worker's tasks that declare the limit."""
    workflows: list[str]
    """The workflows that expect other settings."""
    other_jobs: list[str]
    """The other tasks that do."""


async def require_agreement(client: ApiClient, declarations: Declarations) -> None:
    """Raises DeployError if a worker's tasks newly contradict another program. Code that has run must still start."""
    for change in await _changes(client, declarations):
        others = [name for name in change.workflows if not _agrees_here(name, change.limit)] + change.other_jobs
        with suppress(PermissionDenied):
            if others and not await task_limits.was_declared(client, change.jobs[0], change.limit):
                refusal = _refusal(change.jobs[0], change.limit, change.stored, others)
                raise DeployError(f"{refusal} with `konik deploy --force`")


async def put_for_tasks(client: ApiClient, declarations: Declarations, superseded: Collection[str]) -> None:
    """Changes the limits of a worker that nobody else expects otherwise, and that no `superseded` job has."""
    for change in await _changes(client, declarations):
        if not set(change.jobs).isdisjoint(superseded):
            continue
        if others := change.workflows + change.other_jobs:
            log.warning(
                "The limit %s keeps %s for %s, although %s declares %s. To change it for all, run `konik deploy`",
                *(change.limit.name, _text(change.stored), abridged(", ".join(others))),
                *(change.jobs[0], _text(change.limit.settings)),
            )
        else:
            with suppress(PermissionDenied):
                await unchanged.put(client, "PutLimit", change.limit, LimitDef)


async def _changes(client: ApiClient, declarations: Declarations) -> list[_Change]:
    """Creates the limits that are missing. Without the permission, a call that lacks its limit gives the reason."""
    found = list[_Change]()
    for name, (_, wanted) in agreed(declarations).items():
        limit = PutLimitRequest(name=name, settings=wanted)
        jobs = [job for job, declared in declarations.items() if limit in declared]
        with suppress(PermissionDenied):
            if (stored := await declare(client, limit)) == wanted:
                continue
            versions = await in_use(client, ())
            users = [each.spec for each in versions if _expects_other(each.spec, name, wanted)]
            tasks = {job.removeprefix(TASK_PREFIX) for job in jobs}
            if not tasks <= _called_tasks(users):  # A deploy brings the settings of a called task.
                others = await task_limits.opponents(client, limit, tasks | _called_tasks(users))
                found.append(_Change(limit, stored, jobs, sorted({spec.id.name for spec in users}), others))
    return found


async def declare(client: ApiClient, limit: PutLimitRequest) -> LimitSettings:
    """Creates the limit unless it exists with other settings. Returns its declared settings in the cluster."""
    request = PutLimitRequest(name=limit.name, settings=limit.settings, unless_known=True)
    stored = (await unchanged.put(client, "PutLimit", request, LimitDef)).declared
    if stored != limit.settings and _are_alike(stored, limit.settings):
        return (await unchanged.put(client, "PutLimit", limit, LimitDef)).declared
    return stored


async def declare_for_start(client: ApiClient, task: str, limit: PutLimitRequest) -> None:
    """Raises DeployError if the limit has other settings, unless an override or deployed code decides them.

    Starts have no order, so none may replace another one's settings. Settings that an override confirms become the
    declared ones, so that they survive its reset.
    """
    with suppress(PermissionDenied):
        if await declare(client, limit) == limit.settings:
            return
    for stored in (each.limit for each in await limits.summaries(client, limit.name)):
        if _are_alike(stored.declared, limit.settings) or await _is_deployed(client, limit.name):
            return
        active = _overridden(stored.declared, stored.override)
        if not _are_alike(active, _overridden(limit.settings, stored.override)):
            raise DeployError(
                f"this start of {task} names the limit {limit.name} with {_text(limit.settings)}, but the cluster has "
                f"{_text(active)}. Change it for all its users with `konik limit set`, or give it another name"
            )
        if _are_alike(active, limit.settings):
            await unchanged.put(client, "PutLimit", limit, LimitDef)


def _overridden(declared: LimitSettings, override: LimitSettings) -> LimitSettings:
    settings = deepcopy(declared)
    if override.HasField("rate"):
        settings.ClearField("rate")
    settings.MergeFrom(override)
    return settings


async def _is_deployed(client: ApiClient, name: str) -> bool:
    """Whether a workflow that can run, or a task, declares the limit."""
    for spec in (each.spec for each in await in_use(client, ())):
        if asks_for(spec, name) or any(each.name == name for each in declared_by(spec)):
            return True
    return await task_limits.is_declared(client, name)


def _called_tasks(specs: Sequence[Spec]) -> set[str]:
    return {call.task_def_id.name for spec in specs for node in nodes_of(spec) for call in task_calls(node)}


def _agrees_here(workflow: str, limit: PutLimitRequest) -> bool:
    """Whether this process defines the workflow with the limit, and only with these settings."""
    declared = list[PutLimitRequest]()
    for defined in workflows_named(workflow):
        with suppress(WorkflowError):  # Its own registration reports why it does not compile.
            declared += (each for each in cast(Any, defined).compiled.limits if each.name == limit.name)
    return bool(declared) and all(each.settings == limit.settings for each in declared)


def _are_alike(one: LimitSettings, other: LimitSettings) -> bool:
    """Whether the same code declares both. Before release 0.8.0, a rate without a burst was strict only on request."""
    copies = deepcopy(one), deepcopy(other)
    for settings in copies:
        if settings.HasField("rate"):
            settings.rate.strict = False
    return copies[0] == copies[1]


async def _stored(client: ApiClient, name: str) -> LimitSettings | None:
    return next((each.limit.declared for each in await limits.summaries(client, name)), None)


def _expects_other(spec: Spec, name: str, wanted: LimitSettings) -> bool:
    """A version without a record is taken to expect the stored settings."""
    if declared := declared_by(spec):
        return any(each.name == name and not _are_alike(each.settings, wanted) for each in declared)
    return asks_for(spec, name)


def _text(settings: LimitSettings) -> str:
    rate, parts = settings.rate, [f"concurrent={settings.concurrent}"] * settings.HasField("concurrent")
    if settings.is_no_lock:
        parts.append("lock=False")
    if settings.HasField("rate"):
        burst = f" with burst={rate.burst}" if rate.burst else ""
        parts.append(f"a {'strict ' * rate.strict}rate of {rate.count} per {rate.period_ms / 1000:g} s{burst}")
    return " and ".join(parts)
