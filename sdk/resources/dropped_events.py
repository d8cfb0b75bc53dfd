"""Finds out whether a run has dropped an event that was just sent to it."""

from contextlib import suppress

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.sdk.errors import KonikError
from konik.sdk.transport.interfaces import ApiClient


async def reason_of(client: ApiClient, sent: ExternalEvent) -> str:
    """Returns why the run will not receive the event, or an empty string if it has or still can."""
    # The reason of an unclaimed event is computed by the query, so the command's answer lacks it.
    if not sent.claimed:
        with suppress(KonikError):  # The event is stored. An error here would make the caller send it again.
            return (await client.call("GetExternalEvent", sent.id, ExternalEvent)).dropped_reason
    return sent.dropped_reason
