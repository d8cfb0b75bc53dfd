"""Erases a run, and finds what stays at its keys for other runs."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.runs_pb2 import EraseWfRunRequest
from konik.api.pb.webhooks_pb2 import ListWebhooksRequest, WebhookDeliveryList
from konik.api.pb.wf_run_pb2 import Erasure
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.resources.searches import descendants, every_page, pages
lazy from konik.sdk.transport.interfaces import ApiClient

POLL_FIRST_S: Final = 0.02
POLL_MAX_S: Final = 5.0
MESSAGE_S: Final = 1.0
"""The time that a key in another partition gets to learn of the erasure."""


@dataclass(frozen=True, slots=True)
class KeptKey:
    """A key of an erased run that still has data, because another run may take it."""

    event: str
    key: str
    has_events: bool
    failed_deliveries: tuple[str, ...]
    """The ids of the webhooks' deliveries to this key that are still in incidents."""


async def erase(client: ApiClient, run: WfRunId) -> list[KeptKey]:
    keys = await _keys_of_family(client, run)  # The erasure removes them.
    request = EraseWfRunRequest(wf_run_id=run)
    pause_s = POLL_FIRST_S
    while not (erasure := await client.call("EraseWfRun", request, Erasure)).is_complete:
        if erasure.HasField("time"):  # Until then, each call checks further children.
            await client.clock.sleep(pause_s)
            pause_s = min(2 * pause_s, POLL_MAX_S)
    if not (kept := await _kept(client, sorted(keys))):
        return []
    await client.clock.sleep(MESSAGE_S)
    return await _kept(client, [(found.event, found.key) for found in kept])


async def _keys_of_family(client: ApiClient, root: WfRunId) -> set[tuple[str, str]]:
    """Returns the events and the keys of the waits, as far as the caller may read them."""
    keys = set[tuple[str, str]]()
    for run in [root, *[child async for child in descendants(client, root)]]:
        with suppress(NotFound, PermissionDenied):
            async for page in pages(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=run), NodeRunList):
                for wait in (step.external_event for step in page.results):
                    if wait.HasField("correlation_key") and not wait.mask_correlation_key:
                        keys.add((wait.external_event_def_id.name, wait.correlation_key))
    return keys


async def _kept(client: ApiClient, keys: Iterable[tuple[str, str]]) -> list[KeptKey]:
    kept = []
    for event, key in keys:
        id = CorrelatedEventId(key=key, external_event_def_id=ExternalEventDefId(name=event))
        with suppress(PermissionDenied):
            has_events = await _has_event(client, id)
            request = ListWebhooksRequest(failed_at=id)
            failed = await every_page(client, "ListWebhookDeliveries", request, WebhookDeliveryList)
            if has_events or failed:
                kept.append(KeptKey(event, key, has_events, tuple(delivery.id.id for delivery in failed)))
    return kept


async def _has_event(client: ApiClient, id: CorrelatedEventId) -> bool:
    try:
        await client.call("GetCorrelatedEvent", id, CorrelatedEvent)
    except NotFound:
        return False
    return True
