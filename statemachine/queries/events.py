"""Reads and searches of external, correlated and workflow events."""

import re
from collections import defaultdict
from collections.abc import Iterator
from hashlib import blake2b
from itertools import count

from konik.api.pb.event_requests_pb2 import AwaitWorkflowEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventId, WorkflowEventId
from konik.api.pb.queries_pb2 import (
    CorrelatedEventIdList,
    ExternalEventIdList,
    ExternalEventList,
    ListExternalEventsRequest,
    ListWorkflowEventsRequest,
    SearchCorrelatedEventRequest,
    SearchExternalEventRequest,
    SearchWorkflowEventRequest,
    WorkflowEventIdList,
    WorkflowEventList,
)
from konik.api.pb.runs_pb2 import AwaitWorkflowEventsRequest, WorkflowEventBatch
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_WORKFLOW, ACL_WORKFLOW_EVENT, READ
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_BYTES_MAX, PAGE_ENTRIES_MIN, PAGE_RESULTS_DEFAULT
from konik.statemachine.queries.outcomes import require_run
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created, everything, fill, is_empty
from konik.statemachine.registry import query
from konik.statemachine.rejection import failed_precondition, invalid, not_yet
from konik.statemachine.runs.events import drops, late_events, uuid_keys
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EXTERNAL_EVENT_DEFS,
    EXTERNAL_EVENTS,
    WORKFLOW_EVENTS,
    correlated_event_key,
    external_event_def_key,
    external_event_key,
    workflow_event_def_key,
    workflow_event_key,
)
from konik.statemachine.values.value import MASK


@query("GetExternalEvent", ExternalEventId, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def get_external_event(reader: Reader, request: ExternalEventId) -> ExternalEvent:
    event = get(reader, EXTERNAL_EVENTS, external_event_key(reader.tenant, request))
    drops.explain(reader, [event])
    return _shown(reader, event)


@query("ListExternalEvents", ListExternalEventsRequest, (ACL_EXTERNAL_EVENT, READ))
def list_external_events(reader: Reader, request: ListExternalEventsRequest) -> ExternalEventList:
    """Lists a WfRun's events, including those that arrived before it started."""
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_EXTERNAL_EVENT
    page = fill(reader, request, ExternalEventList(), everything(prefix))
    drops.explain(reader, page.results)
    for event in page.results:
        _shown(reader, event)
    return page


def _shown[Incoming: (ExternalEvent, CorrelatedEvent)](reader: Reader, event: Incoming) -> Incoming:
    """Masks the event in place, and returns it."""
    key = external_event_def_key(reader.tenant, event.id.external_event_def_id.name)
    if (definition := reader.definition(EXTERNAL_EVENT_DEFS, key)) is not None and definition.hides_content:
        event.content.CopyFrom(MASK)
    return visible(event)


@query("SearchExternalEvent", SearchExternalEventRequest, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def search_external_event(reader: Reader, request: SearchExternalEventRequest) -> ExternalEventIdList:
    """Finds events by their ExternalEventDef, even if that has been deleted.

    Raises INVALID_ARGUMENT if the name is missing, or has neither a definition nor events.
    """
    name = request.external_event_def_id.name
    if not name.strip():
        raise invalid("external_event_def_id is required")
    known = reader.txn.get(external_event_def_key(reader.tenant, name)) is not None
    if not known and is_empty(reader, indexes.external_events(reader.tenant, name)):
        raise invalid(f'ExternalEventDef "{name}" does not exist.')
    claimed = request.is_claimed if request.HasField("is_claimed") else None
    prefix = indexes.external_events(reader.tenant, name, claimed)
    return fill(reader, request, ExternalEventIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)


@query("GetCorrelatedEvent", CorrelatedEventId, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def get_correlated_event(reader: Reader, request: CorrelatedEventId) -> CorrelatedEvent:
    """A late event that is set aside counts if the key has no other, so that the collector keeps its objects."""
    id = uuid_keys.of_stored(reader, request)
    key = correlated_event_key(reader.tenant, id)
    late = next(late_events.stored(reader, id), None) if reader.txn.get(key) is None else None
    return _shown(reader, late or get(reader, CORRELATED_EVENTS, key))


@query("SearchCorrelatedEvent", SearchCorrelatedEventRequest, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def search_correlated_event(reader: Reader, request: SearchCorrelatedEventRequest) -> CorrelatedEventIdList:
    """Finds CorrelatedEvents. Unlike in SearchExternalEvent, an unknown ExternalEventDef is not an error."""
    forwarded = request.has_external_events if request.HasField("has_external_events") else None
    prefix = indexes.correlated_events(reader.tenant, request.external_event_def_id.name, forwarded)
    return fill(reader, request, CorrelatedEventIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)


_CURSOR = re.compile(r"([0-9a-f]{12})-([0-9]{1,9})")
"""A digest of the run, its start and the kind of event, followed by the event's number."""


@query("GetWorkflowEvent", WorkflowEventId, (ACL_WORKFLOW_EVENT, READ), "workflow_event_def_id")
def get_workflow_event(reader: Reader, request: WorkflowEventId) -> WorkflowEvent:
    require_natural(request.number)
    return visible(get(reader, WORKFLOW_EVENTS, workflow_event_key(reader.tenant, request)))


@query("ListWorkflowEvents", ListWorkflowEventsRequest, (ACL_WORKFLOW_EVENT, READ))
def list_workflow_events(reader: Reader, request: ListWorkflowEventsRequest) -> WorkflowEventList:
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_WORKFLOW_EVENT
    return visible(fill(reader, request, WorkflowEventList(), everything(prefix)))


@query("SearchWorkflowEvent", SearchWorkflowEventRequest, (ACL_WORKFLOW_EVENT, READ), "workflow_event_def_id")
def search_workflow_event(reader: Reader, request: SearchWorkflowEventRequest) -> WorkflowEventIdList:
    """Finds events by their WorkflowEventDef, even if that has been deleted.

    Raises INVALID_ARGUMENT if the name is missing, or has neither a definition nor events.
    """
    name = request.workflow_event_def_id.name
    thrown = indexes.workflow_events(reader.tenant, name)
    if reader.txn.get(workflow_event_def_key(reader.tenant, name)) is None and is_empty(reader, thrown):
        raise invalid(f'WorkflowEventDef "{name}" does not exist.' if name else "workflow_event_def_id is required")
    return fill(reader, request, WorkflowEventIdList(), created(thrown, request), at_least=PAGE_ENTRIES_MIN)


@query("AwaitWorkflowEvent", AwaitWorkflowEventRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def await_workflow_event(reader: Reader, request: AwaitWorkflowEventRequest) -> WorkflowEvent:
    """Returns the WfRun's oldest matching event that the caller does not ignore. The event is not consumed."""
    run = keys.wf_run(reader.tenant, request.wf_run_id)
    ignored = defaultdict[str, set[int]](set)
    for id in request.workflow_events_to_ignore:
        ignored[id.workflow_event_def_id.name].add(id.number)
    new = []
    for name in sorted({id.name for id in request.event_def_ids}) or _thrown(reader, run):
        if (event := _oldest(reader, run + keys.PART_WORKFLOW_EVENT + keys.text(name), ignored[name])) is not None:
            new.append(event)
    if not new:
        raise not_yet(run, "no such WorkflowEvent has been thrown")
    return visible(min(new, key=lambda event: (milliseconds(event.created_at), event.id.number)))


def _oldest(reader: Reader, prefix: bytes, ignored: set[int]) -> WorkflowEvent | None:
    """Returns the oldest event of one kind whose number is not ignored. Dropped steps leave gaps in the numbers."""
    number = 0
    while True:
        number = next(each for each in count(number) if each not in ignored)
        key = prefix + keys.number(number)
        if (event := reader.load(WORKFLOW_EVENTS, key)) is not None:
            return event
        if (later := reader.first(key, keys.after(prefix))) is None:
            return None
        number = WORKFLOW_EVENTS.parse(later[1]).id.number


def _thrown(reader: Reader, run: bytes) -> Iterator[str]:
    """Yields the names of the WorkflowEventDefs of which the WfRun has thrown events."""
    start = prefix = run + keys.PART_WORKFLOW_EVENT
    while (found := reader.first(start, keys.after(prefix))) is not None:
        name = WORKFLOW_EVENTS.parse(found[1]).id.workflow_event_def_id.name
        yield name
        start = keys.after(prefix + keys.text(name))


@query("AwaitWorkflowEvents", AwaitWorkflowEventsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def await_workflow_events(reader: Reader, request: AwaitWorkflowEventsRequest) -> WorkflowEventBatch:
    """Returns the events after the cursor. If there are none and the WfRun has not finished, the caller waits."""
    run, name = keys.wf_run(reader.tenant, request.wf_run_id), request.event_def_id.name
    wf_run = require_run(reader, request.wf_run_id)
    prefix = run + keys.PART_WORKFLOW_EVENT + keys.text(name)
    if reader.txn.get(workflow_event_def_key(reader.tenant, name)) is None and is_empty(reader, prefix):
        raise invalid(f"there is no workflow event {name!r}; deploy a workflow that throws it")
    identity = prefix + keys.long(milliseconds(wf_run.start_time)) + keys.number(wf_run.generation)
    stream = blake2b(identity + wf_run.incarnation.encode(), digest_size=6).hexdigest()
    batch, size = WorkflowEventBatch(is_last=wf_run.status in TERMINAL), 0
    first = end = _first_number(request.after, stream)
    for _, raw in reader.scan(prefix + keys.number(first), keys.after(prefix)):
        size += len(raw)
        if len(batch.results) == PAGE_RESULTS_DEFAULT or size > PAGE_BYTES_MAX:
            batch.is_last = False
            break
        event = WORKFLOW_EVENTS.parse(raw)
        batch.results.add(event=event, cursor=f"{stream}-{event.id.number}")
        end = event.id.number + 1
    # An empty answer would only make the caller ask again, so it waits unless no event can follow.
    if not (batch.results or batch.is_last or request.no_wait):
        raise not_yet(run, "no further WorkflowEvent has been thrown")
    if batch.is_last or not batch.results:  # The reader stops here, so no later batch would count the rest.
        end = max(end, int.from_bytes(reader.txn.get(run + keys.PART_EVENTS_THROWN + keys.text(name)) or b"", "big"))
    batch.missed = end - first - len(batch.results)
    return visible(batch)


def _first_number(cursor: str, stream: str) -> int:
    """Returns the number of the first event after the cursor."""
    if not cursor:
        return 0
    parts = _CURSOR.fullmatch(cursor)
    if parts is None:
        raise invalid(f"{cursor[:40]!r} is not a cursor; pass that of an event, or none to start from the first event")
    if parts[1] != stream:
        raise failed_precondition(
            "this cursor is from another kind of event or another run, possibly an earlier run with the same id; "
            "leave it out to start from the first event"
        )
    return int(parts[2]) + 1
