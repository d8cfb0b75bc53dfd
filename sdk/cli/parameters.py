"""Finds the types of the inputs of a workflow or a task."""

import json
from typing import NamedTuple

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import Notes
from konik.sdk.cli.markers import places_in
from konik.sdk.client.async_client import Client
from konik.sdk.client.marked_places import MarkedPlaces
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.specs import nodes_of, task_calls
from konik.sdk.resources.input_types import InputType, asking_in, input_types
from konik.sdk.values.type_tree import Described


class Parameter(NamedTuple):
    """What Python declares about an input."""

    type: InputType
    places: list[MarkedPlaces]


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
    # A signature has only the keys under which the fields are written.
    types = {name: each for name, each in input_types(spec.job.types).items() if each.has_aliases}
    notes = Notes.of(json.loads(spec.job.types or "{}"))
    return {
        name: Parameter(types.get(name, InputType(type, asking=asking_in(notes, "input", name))), [MarkedPlaces(type)])
        for name, type in described.items()
    }
