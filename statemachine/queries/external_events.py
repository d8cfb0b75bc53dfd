"""Reading ExternalEvents."""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.queries_pb2 import (
    ExternalEventIdList,
    ExternalEventList,
    ListExternalEventsRequest,
    SearchExternalEventRequest,
)
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created, everything, fill, is_empty
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_def_key, external_event_key


@query("GetExternalEvent", ExternalEventId, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def get_external_event(reader: Reader, request: ExternalEventId) -> ExternalEvent:
    return visible(get(reader, EXTERNAL_EVENTS, external_event_key(reader.tenant, request)))


@query("ListExternalEvents", ListExternalEventsRequest, (ACL_EXTERNAL_EVENT, READ))
def list_external_events(reader: Reader, request: ListExternalEventsRequest) -> ExternalEventList:
    """Lists a WfRun's events, including those that arrived before it started."""
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_EXTERNAL_EVENT
    return visible(fill(reader, request, ExternalEventList(), everything(prefix)))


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
