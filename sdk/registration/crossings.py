"""Warns of a step that live runs may repeat or skip, although the deploy or rollback is not one from now on.

A `restart` and a child with `version="current"` take the current code without being asked.
"""

from collections.abc import Collection, Iterable

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.errors import DeployError, FailedPrecondition, InvalidArgument, PermissionDenied, ResourceExhausted
from konik.sdk.registration import specs
from konik.sdk.resources import switches
from konik.sdk.resources.migrations import Destination
from konik.sdk.transport.interfaces import ApiClient


async def warnings(client: ApiClient, destinations: Collection[Destination]) -> list[str]:
    """Call it before the registration."""
    found = [warning for each in destinations for warning in await _of_workflow(client, each)]
    return list(dict.fromkeys(found))


async def _of_workflow(client: ApiClient, destination: Destination) -> list[str]:
    name = destination.id.name
    try:
        if not await specs.live_runs(client, name):
            return []
        preview = await switches.preview_of(client, destination.request((), from_now_on=True))
    except (DeployError, FailedPrecondition, InvalidArgument, PermissionDenied, ResourceExhausted) as error:
        # A plain deploy needs fewer permissions than this check, and has wider limits.
        spec = await specs.readable(client, destination.id)
        is_exposed = spec is not None and _takes_current_code(spec, ())
        text = f"{name} was not checked for steps that were moved across a wait, which live runs could repeat or skip"
        return [f"{text}: {error}"] if is_exposed else []
    if not (crossed := [each for each in preview.switches if each.refusals]):
        return []
    live = [
        each.spec for each in await specs.in_use(client, (), "steps that live runs would repeat") if not each.is_idle
    ]
    return [
        f'live runs of {name} {specs.version_text(spec.id)} get this code by `restart` or `version="current"`, '
        f"and {each.text}{f' ({each.place})' if each.place else ''}. To avoid that, keep the old order of the steps"
        for version in crossed
        for spec in live
        if spec.id == version.wf_spec_id and _takes_current_code(spec, live)
        for each in version.refusals
    ]


def _takes_current_code(spec: WfSpec, parents: Iterable[WfSpec]) -> bool:
    if any(node.exit.HasField("restart") or node.run_child_wf.prefers_current for node in specs.nodes_of(spec)):
        return True
    starts = (node.run_child_wf for each in parents for node in specs.nodes_of(each))
    return any(each.prefers_current and each.wf_spec_name == spec.id.name for each in starts)
