"""Checks the changes of events and structs, which all versions of all workflows share."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import StructDefId, WorkflowEventDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.sdk.errors import InvalidArgument, NotFound, PermissionDenied
from konik.sdk.registration.compiled_workflows import CompiledWorkflow
from konik.sdk.registration.meanings import stored_event
from konik.sdk.registration.specs import live_runs
from konik.sdk.resources import definitions
from konik.sdk.transport.interfaces import ApiClient
from konik.sdk.values.typedefs import LATEST, struct_definition


async def conflicts(client: ApiClient, workflows: Sequence[CompiledWorkflow]) -> list[str]:
    """Returns the changes of workflow events and structs that the cluster would refuse, even with force."""
    found = list[str]()
    for name, thrown in {each.name: each for workflow in workflows for each in workflow.thrown}.items():
        event = await _stored(client, "GetWorkflowEventDef", WorkflowEventDefId(name=name), WorkflowEventDef)
        if event is not None and (reasons := definitions.workflow_event_def_differences(thrown, event)):
            found.append(f"the workflow event {name} cannot change its type: {reasons[0]}. Give it a new name")
    for local in map(struct_definition, dict.fromkeys(kind for workflow in workflows for kind in workflow.structs)):
        struct = await _stored(client, "GetStructDef", StructDefId(name=local.name, version=LATEST), StructDef)
        if struct is not None and (fields := definitions.changed_required_fields(local.struct_def, struct.struct_def)):
            found.append(
                f"the struct {local.name} cannot change its required fields: {', '.join(fields)}. Give it a new name"
            )
    return found


async def retyped_events(client: ApiClient, workflows: Sequence[CompiledWorkflow]) -> list[str]:
    """Returns a refusal for each event whose VariableType would change although its workflow has live runs."""
    found = list[str]()
    for workflow in workflows:
        for local in workflow.events:
            name = workflow.request.name
            stored = await stored_event(client, local.name)
            reasons = [] if stored is None else definitions.external_event_def_differences(local, stored)
            if reasons and await _has_live_runs(client, name):
                found.append(
                    f"live runs of {name} could no longer receive the event {local.name}: {reasons[0]}. "
                    "Give the event a new name, or force the change if no live run will wait for it"
                )
    return found


async def _has_live_runs(client: ApiClient, name: str) -> bool:
    with suppress(InvalidArgument):  # A search refuses a workflow that was never deployed.
        return bool(await live_runs(client, name))
    return False


def unrestored_events(restored: WfSpec, current: WfSpec) -> list[str]:
    """Returns a refusal for each event that the two versions declare differently. A rollback changes no event."""
    now = dict(_declarations(current))
    return [
        f"the earlier version of {restored.id.name} needs {then}, and a rollback would keep {now[name]}. "
        "Deploy the earlier code to restore the event too, or force the rollback"
        for name, then in _declarations(restored)
        if now.get(name, then) != then
    ]


def _declarations(spec: WfSpec) -> Iterator[tuple[str, str]]:
    """Yields each line `Event('name', …)` of the sources, keyed by its part before the first comma."""
    for source in spec.sources:
        if (source.name, source.file) == ("events", ""):
            yield from ((line.partition(",")[0], line) for line in source.text.splitlines())


async def _stored[Stored: Message](client: ApiClient, method: str, id: Message, kind: type[Stored]) -> Stored | None:
    """A caller may be allowed to register a definition but not to read it. The cluster then decides alone."""
    with suppress(NotFound, PermissionDenied):
        return await client.call(method, id, kind)
    return None
