"""A limit has one declaration for all workflows of a tenant, so no workflow may change it for the others unasked.

Each version of a workflow records what it declares, from language version 4 on. A rollback restores that.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, cast

from google.protobuf.json_format import MessageToDict, ParseDict

from konik.api.pb.limits_pb2 import LimitDef, LimitSettings, PutLimitRequest
from konik.api.pb.queries_pb2 import SearchWfSpecRequest, WfSpecIdList
from konik.sdk.errors import DeployError, PermissionDenied, WorkflowError, abridged
from konik.sdk.language.primitives import workflows_named
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.specs import Spec, in_use, latest_version, nodes_of, skipped_if_denied, task_calls
from konik.sdk.resources import limits
from konik.sdk.resources.modules import LIMITS
from konik.sdk.resources.searches import every_page
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

_WAY_OUT = "Declare the limit with the same settings everywhere, or give one of the declarations another name"

Declarations = Mapping[str, Sequence[PutLimitRequest]]
"""The limits that each workflow declares, by the workflow's name."""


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
    versions = [] if force else await in_use(client, [workflow], "other declarations of a limit")
    users = {each.spec.id.name for each in versions if _expects_other(each.spec, limit.name, limit.settings)}
    if others := sorted(users - {workflow}):
        log.warning(
            "the rollback of %s does not restore %s for the limit %s, because other workflows expect different "
            "settings: %s. To change the limit anyway, run `konik limit set`",
            *(workflow, _text(limit.settings), limit.name, abridged(", ".join(others))),
        )
    else:
        await client.call("PutLimit", limit, LimitDef)


async def refusals(client: ApiClient, declarations: Declarations, together: Collection[str]) -> list[str]:
    """Returns a refusal for each limit that would change for a workflow outside `together` that can still run.

    A program may register a limit's workflows one by one, so its own code of the others decides. If that is not
    conclusive, the change causes a warning.
    """
    found, versions = list[str](), None
    for name, (workflow, wanted) in agreed(declarations).items():
        if (stored := await _stored(client, name)) is None or stored == wanted:
            continue
        if versions is None:
            versions = [each.spec for each in await in_use(client, together, "other declarations of a limit")]
        current = [spec for each in declarations if (spec := await latest_version(client, each)) is not None]
        await _warn_of_other_tasks(client, name, stored, wanted, _called_tasks([*versions, *current]))
        others = {each.id.name for each in versions if _expects_other(each, name, wanted)}.difference(together)
        agreements = {each: _agreements(each, name, wanted) for each in sorted(others)}
        if not (doubtful := {other: each for other, each in agreements.items() if not (each and all(each))}):
            continue
        conflict = (
            f"{workflow} declares the limit {name} with {_text(wanted)}, but the cluster has {_text(stored)} for "
            f"{abridged(', '.join(doubtful))}"
        )
        # A workflow that already shares the limit may be the first of several programs to get the new settings.
        is_user = any(_expects_other(spec, name, wanted) for spec in current)
        if all(any(each) if each else is_user for each in doubtful.values()):
            log.warning("%s. The new settings apply to all these workflows. %s", conflict, _WAY_OUT)
        else:
            found.append(
                f"{conflict}. Declare the limit once and deploy these workflows together, give one limit "
                "another name, or force the change for all of them"
            )
    return found


async def put_for_tasks(
    client: ApiClient, limit: PutLimitRequest, stored: LimitSettings, tasks: Collection[str]
) -> None:
    """Changes a limit as a worker's `tasks` declare it, unless a workflow uses it. Raises PermissionDenied."""
    await client.call("SearchWfSpec", SearchWfSpecRequest(limit=0), WfSpecIdList)  # `in_use` would only warn.
    versions = await in_use(client, (), f"users of the limit {limit.name}")
    if not (users := [each.spec for each in versions if _asks_for(each.spec, limit.name)]):
        await _warn_of_other_tasks(client, limit.name, stored, limit.settings, tasks)
        await client.call("PutLimit", limit, LimitDef)
    elif uncalled := sorted(set(tasks) - _called_tasks(users)):  # A deploy brings the settings of a called task.
        log.warning(
            "The limit %s keeps %s for the workflow %s, although the task %s declares %s. %s",
            *(limit.name, _text(stored), users[0].id.name, uncalled[0], _text(limit.settings), _WAY_OUT),
        )


async def _warn_of_other_tasks(
    client: ApiClient, name: str, stored: LimitSettings, wanted: LimitSettings, agreeing: Collection[str]
) -> None:
    """A task's version does not record the settings that it expects, so a change cannot be refused for its sake."""
    others = list[str]()
    with suppress(PermissionDenied):
        ids = await every_page(client, "SearchWfSpec", SearchWfSpecRequest(prefix=TASK_PREFIX), WfSpecIdList)
        for task in sorted({each.name.removeprefix(TASK_PREFIX) for each in ids}.difference(agreeing)):
            if (spec := await latest_version(client, TASK_PREFIX + task)) is not None and _asks_for(spec, name):
                others.append(task)
    if others:
        log.warning(
            "The limit %s changes from %s to %s, also for the tasks %s. %s",
            *(name, _text(stored), _text(wanted), abridged(", ".join(others)), _WAY_OUT),
        )


def _called_tasks(specs: Sequence[Spec]) -> set[str]:
    return {call.task_def_id.name for spec in specs for node in nodes_of(spec) for call in task_calls(node)}


def _agreements(workflow: str, name: str, wanted: LimitSettings) -> list[bool]:
    """For each definition of the workflow in this process that has the limit, whether it has these settings."""
    found = list[bool]()
    for defined in workflows_named(workflow):
        with suppress(WorkflowError):  # Its own registration reports why it does not compile.
            found += (each.settings == wanted for each in cast(Any, defined).compiled.limits if each.name == name)
    return found


async def _stored(client: ApiClient, name: str) -> LimitSettings | None:
    with skipped_if_denied(f"other declarations of the limit {name}"):
        return next((each.limit.declared for each in await limits.summaries(client, name)), None)
    return None


def _expects_other(spec: Spec, name: str, wanted: LimitSettings) -> bool:
    """A version without a record is taken to expect the stored settings."""
    if declared := declared_by(spec):
        return any(each.name == name and each.settings != wanted for each in declared)
    return _asks_for(spec, name)


def _asks_for(spec: Spec, name: str) -> bool:
    steps = [node.acquire.permits for node in nodes_of(spec)]
    steps += (call.permits for node in nodes_of(spec) for call in task_calls(node))
    return any(each.limit == name for permits in steps for each in permits)


def _text(settings: LimitSettings) -> str:
    rate, parts = settings.rate, [f"concurrent={settings.concurrent}"] * settings.HasField("concurrent")
    if settings.is_no_lock:
        parts.append("lock=False")
    if settings.HasField("rate"):
        burst = f" with burst={rate.burst}" if rate.burst else ""
        parts.append(f"a {'strict ' * rate.strict}rate of {rate.count} per {rate.period_ms / 1000:g} s{burst}")
    return " and ".join(parts)
