"""Reading CorrelatedEvents."""

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.queries_pb2 import CorrelatedEventIdList, SearchCorrelatedEventRequest
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created, fill
from konik.statemachine.registry import query
from konik.statemachine.storage.tables import CORRELATED_EVENTS, correlated_event_key


@query("GetCorrelatedEvent", CorrelatedEventId, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def get_correlated_event(reader: Reader, request: CorrelatedEventId) -> CorrelatedEvent:
    return visible(get(reader, CORRELATED_EVENTS, correlated_event_key(reader.tenant, request)))


@query("SearchCorrelatedEvent", SearchCorrelatedEventRequest, (ACL_EXTERNAL_EVENT, READ), "external_event_def_id")
def search_correlated_event(reader: Reader, request: SearchCorrelatedEventRequest) -> CorrelatedEventIdList:
    """Finds CorrelatedEvents. Unlike in SearchExternalEvent, an unknown ExternalEventDef is not an error."""
    forwarded = request.has_external_events if request.HasField("has_external_events") else None
    prefix = indexes.correlated_events(reader.tenant, request.external_event_def_id.name, forwarded)
    return fill(reader, request, CorrelatedEventIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)
