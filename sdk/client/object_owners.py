"""Asks the cluster about the owners and holders of objects, for the collector."""

from contextlib import suppress

from google.protobuf.message import Message

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, ScheduledWfRunId, TenantId, WfRunId
from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    ListTaskRunsRequest,
    ListVariablesRequest,
    SearchWfRunRequest,
    TaskRunList,
    VariableList,
    WfRunIdList,
)
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.security_pb2 import Tenant
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.objectstore.names import Owner
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.ids import PARENT_SEPARATOR
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.specs import nodes_of
from konik.sdk.resources.searches import pages
from konik.sdk.values.markers import Marking
from konik.sdk.values.type_tree import UNKNOWN, DictOf, Marked, Type, Unrecognized


async def record_of(client: Client, owner: Owner) -> Message | None:
    """Returns the owner's schedule, event or run, or None if it is gone.

    A descendant stands in for a root, which it can outlive, and so does an event that waits for the run to start.
    """
    id = owner.names[-1]
    with suppress(NotFound):
        if owner.kind == "schedules":
            return await client.call("GetScheduledWfRun", ScheduledWfRunId(id=id), ScheduledWfRun)
        if owner.kind == "events":
            event = CorrelatedEventId(external_event_def_id=ExternalEventDefId(name=owner.names[0]), key=id)
            return await client.call("GetCorrelatedEvent", event, CorrelatedEvent)
        return await client.get_wf_run(WfRunId(id=id))
    if owner.kind != "runs":
        return None
    request = SearchWfRunRequest(id_prefix=id + PARENT_SEPARATOR, limit=1)
    async for page in pages(client, "SearchWfRun", request, WfRunIdList):
        if page.results:
            return WfRun(id=page.results[0])
    events = await client.call(
        "ListExternalEvents", ListExternalEventsRequest(wf_run_id=WfRunId(id=id), limit=1), ExternalEventList
    )
    return next(iter(events.results), None)


def is_erased(record: Message | None) -> bool:
    """Whether it is a run that, like all its descendants, has lost its values."""
    return isinstance(record, WfRun) and record.erasure.is_complete


def erased_ms(record: Message | None) -> int | None:
    """Returns the time of the erasure for which `is_erased` holds."""
    return record.erasure.time.ToMilliseconds() if isinstance(record, WfRun) and is_erased(record) else None


async def possible_ancestor(client: Client, owner: Owner) -> WfRun | None:
    """Returns a run whose child the owner may have been. A sender that cannot tell writes its objects for the child."""
    id = owner.names[-1] if owner.kind == "runs" else ""
    while id := id.rpartition(PARENT_SEPARATOR)[0]:
        with suppress(NotFound):
            return await client.get_wf_run(WfRunId(id=id))
    return None


async def values_of(client: Client, run: WfRunId) -> list[Message]:
    """Returns the first pages of a run's variables, events and calls, as far as the caller may read them."""
    found = list[Message]()
    for method, request, answer in (
        ("ListVariables", ListVariablesRequest, VariableList),
        ("ListExternalEvents", ListExternalEventsRequest, ExternalEventList),
        ("ListTaskRuns", ListTaskRunsRequest, TaskRunList),
    ):
        with suppress(NotFound, PermissionDenied):
            found.append(await client.call(method, request(wf_run_id=run), answer))
    return found


async def founded_s(client: Client, tenant: str) -> float:
    """Returns when the tenant was created, or 0 if the caller may not read that."""
    with suppress(PermissionDenied):
        return (await client.call("GetTenant", TenantId(id=tenant), Tenant)).created_at.seconds
    return 0


def open_events(spec: WfSpec) -> set[str]:
    """Returns the events with which a workflow can send objects. The compiler refuses only those that declare one."""
    sent = {node.send_event.external_event_def_id.name for node in nodes_of(spec) if node.HasField("send_event")}
    if not sent:
        return set()
    types = Contract.of(spec).types
    return {
        name
        for name in sent
        if (content := types.get(("event", name))) is None or any(map(_may_hold_object, content.nodes()))
    }


def _may_hold_object(type: Type) -> bool:
    """Whether a value of the type can be the envelope of an object."""
    if isinstance(type, Marked):
        return Marking.STORED in type.marking
    return type in ("any", UNKNOWN) or isinstance(type, DictOf | Unrecognized)
