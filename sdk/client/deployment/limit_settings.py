"""A limit has one declaration for all workflows of a tenant, so no workflow may change it for the others unasked.

Each version of a workflow records what it declares, from language version 4 on. A rollback restores that.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from google.protobuf.json_format import MessageToDict, ParseDict

from konik.api.pb.limits_pb2 import LimitSettings, PutLimitRequest
from konik.sdk.client import limits
from konik.sdk.client.deployment.specs import Spec, in_use, nodes_of, task_calls
from konik.sdk.client.machine_version import LIMITS
from konik.sdk.errors import DeployError, PermissionDenied, abridged
from konik.sdk.transport.interfaces import ApiClient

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
                    f"and {workflow} has {_text(limit.settings)}. Declare it once"
                )
    return found


async def refusals(client: ApiClient, declarations: Declarations, together: Collection[str]) -> list[str]:
    """Returns a refusal for each limit that would change for a workflow outside `together` that can still run."""
    found, versions = list[str](), None
    for name, (workflow, wanted) in agreed(declarations).items():
        if (stored := await _stored(client, name)) is None or stored == wanted:
            continue
        if versions is None:
            versions = [each.spec for each in await in_use(client, together) if each.spec.id.name not in together]
        if others := sorted({each.id.name for each in versions if _expects_other(each, name, wanted)}):
            found.append(
                f"{workflow} declares the limit {name} with {_text(wanted)}, but it has {_text(stored)} for "
                f"{abridged(', '.join(others))}. Declare it once and deploy these workflows together, give one limit "
                "another name, or force the change for all of them"
            )
    return found


async def _stored(client: ApiClient, name: str) -> LimitSettings | None:
    with suppress(PermissionDenied):
        return next((each.limit.declared for each in await limits.summaries(client, name)), None)
    return None


def _expects_other(spec: Spec, name: str, wanted: LimitSettings) -> bool:
    """A version without a record is taken to expect the stored settings."""
    if declared := declared_by(spec):
        return any(each.name == name and each.settings != wanted for each in declared)
    steps = [node.acquire.permits for node in nodes_of(spec)]
    steps += (call.permits for node in nodes_of(spec) for call in task_calls(node))
    return any(each.limit == name for permits in steps for each in permits)


def _text(settings: LimitSettings) -> str:
    rate, parts = settings.rate, [f"concurrent={settings.concurrent}"] * settings.HasField("concurrent")
    if settings.HasField("rate"):
        burst = f" with burst={rate.burst}" if rate.burst else ""
        parts.append(f"a {'strict ' * rate.strict}rate of {rate.count} per {rate.period_ms / 1000:g} s{burst}")
    return " and ".join(parts)
