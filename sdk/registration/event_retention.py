"""Keeps one workflow from taking away the queue of an event that another one needs.

An event has one definition for all workflows and versions, and each registration replaces it.
"""

import copy
from collections.abc import Collection, Sequence

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.sdk.logs import logger
from konik.sdk.registration.contracts import Contract, retention_of
from konik.sdk.registration.meanings import stored_event
from konik.sdk.registration.specs import in_use
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)


async def sufficient(
    client: ApiClient, event: PutExternalEventDefRequest, declared: Sequence[Sequence[int]], replaced: Collection[str]
) -> PutExternalEventDefRequest:
    """Returns the definition with the longest queue and the latest expiry that any workflow needs.

    `declared` has the event's retention in each of the workflows `replaced`, which are registered together.
    """
    own, needed = retention_of(event), _longest(declared)
    stored = await stored_event(client, event.name)
    if stored is not None and _longest([needed, present := retention_of(stored)]) != needed:
        for version in await in_use(client, replaced, f"other workflows that queue the event {event.name}"):
            if ("event", event.name) in (contract := Contract.of(version.spec)).types:
                queue, seconds = contract.retention.get(event.name, present)
                if version.spec.id.name in replaced:  # Its runs need a queue, but their workflow has chosen the rest.
                    queue, seconds = needed[0] or queue, needed[1]
                needed = _longest([needed, (queue, seconds)])
    if needed == own:
        return event
    queue, seconds = needed
    log.warning(
        "the event %s gets queue=%s and expires=%s, because another workflow or live runs need these settings. "
        "Declare the event with the same `queue` and `expires` in all workflows",
        *(event.name, queue or None, f"{seconds} s" if seconds else None),
    )
    widened = copy.deepcopy(event)
    config = widened.correlated_event_config
    config.queue_limit = queue
    if seconds:
        config.ttl_seconds = widened.retention_policy.seconds_after_put = seconds
    else:
        config.ClearField("ttl_seconds")
        widened.ClearField("retention_policy")
    return widened


def _longest(retentions: Sequence[Sequence[int]]) -> tuple[int, int]:
    queues, seconds = zip(*retentions, strict=True)
    return max(queues), max(seconds) if all(seconds) else 0
