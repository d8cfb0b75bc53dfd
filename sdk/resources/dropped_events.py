"""Finds out whether an event will reach a run."""

from contextlib import suppress
from weakref import WeakKeyDictionary

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.schemas_pb2 import CheckEventRequest
from konik.api.programs.event_keys import case_advice
from konik.sdk.errors import FailedPrecondition, KonikError
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.transport.interfaces import ApiClient

_ADVICE = WeakKeyDictionary[ApiClient, dict[str, str]]()


async def reason_of(client: ApiClient, sent: ExternalEvent) -> str:
    """Returns why the run will not receive the event, or an empty string if it has or still can."""
    # The reason of an unclaimed event is computed by the query, so the command's answer lacks it.
    if not sent.claimed:
        with suppress(KonikError):  # The event is stored. An error here would make the caller send it again.
            return (await client.call("GetExternalEvent", sent.id, ExternalEvent)).dropped_reason
    return sent.dropped_reason


async def demand_receiver(
    client: ApiClient, request: PutExternalEventRequest | PutCorrelatedEventRequest, is_needed: bool
) -> None:
    """Sets `needs_receiver`. Raises WorkflowError for a cluster that would ignore it."""
    if is_needed:
        await require_konik(client, "needs_receiver")
        request.needs_receiver = True


async def advice_on(client: ApiClient, sent: CorrelatedEvent) -> str:
    """Returns why no run may ever take an event for a key. A client asks the cluster once about each kind of event."""
    if sent.external_events or sent.repeated:
        return ""
    name, known = sent.id.external_event_def_id, _ADVICE.setdefault(client, {})
    if name.name not in known:
        known[name.name] = ""
        try:
            await client.call("CheckEvent", CheckEventRequest(external_event_def_id=name, by_key=True), Empty)
        except KonikError as error:  # The event is stored, as in `reason_of`.
            known[name.name] = error.message if isinstance(error, FailedPrecondition) else ""
    return known[name.name] or case_advice(sent.id.key)
