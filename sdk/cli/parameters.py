"""Finds a workflow or a task by its name, and the types of its inputs.

A task that starts by itself has the WfSpec `task:NAME`. The prefix is optional, unless a workflow has the name.
"""

from contextlib import suppress
from typing import NamedTuple

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.markers import places_in
from konik.sdk.client.async_client import Client
from konik.sdk.client.marked_places import MarkedPlaces
from konik.sdk.errors import InvalidArgument, PermissionDenied
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import latest_version, nodes_of, task_calls
from konik.sdk.resources.input_types import InputType, input_types
from konik.sdk.values.type_tree import Described


class Parameter(NamedTuple):
    """What Python declares about an input."""

    type: InputType
    places: list[MarkedPlaces]


async def current_spec(client: Client, name: str) -> WfSpec:
    """Returns the current version of the workflow, or else of the task. Raises UsageError if there is neither."""
    spec = await latest_version(client, name)
    if spec is None and not name.startswith(TASK_PREFIX):
        with suppress(InvalidArgument, PermissionDenied):  # An older cluster may refuse the name.
            spec = await latest_version(client, TASK_PREFIX + name)
    if spec is None:
        hint = "; write - in place of _" * ("_" in name)
        raise UsageError(
            f"there is no workflow or task {name}{hint}. `konik deploy` registers a workflow, and `konik worker` a task"
        )
    return spec


async def spec_name(client: Client, name: str | None) -> str:
    """Returns the name to filter by. One that cannot be looked up stays, since runs can outlive their workflow."""
    with suppress(UsageError, InvalidArgument, PermissionDenied):
        return (await current_spec(client, name)).id.name if name else ""
    return name or ""


async def parameters_of(client: Client, spec: WfSpec) -> dict[str, Parameter]:
    """Returns the inputs whose Python types are known, by name."""
    if not spec.id.name.startswith(TASK_PREFIX):
        types = input_types(spec.module)
        return {name: Parameter(each, places_in(spec, ("input", name))) for name, each in types.items()}
    (call,) = (call for node in nodes_of(spec) for call in task_calls(node))
    revisions = (await client.call("GetTaskDef", TaskDefId(name=call.task_def_id.name), TaskDef)).revisions
    if not revisions or not (text := revisions[max(0, call.task_def_revision - 1)].signature):
        return {}
    signature = Signature.parse(text).detailed or Signature.parse(text)
    described = {each.name: Described.within(each.type, signature.classes) for each in signature.parameters}
    return {name: Parameter(InputType(each), [MarkedPlaces(each)]) for name, each in described.items()}
