"""Registers the webhooks of events."""

from collections.abc import Iterable
from typing import Any

from konik.api.pb.registrations_pb2 import Registration, UnchangedDefinition
from konik.api.pb.webhooks_pb2 import PutWebhookRequest, WebhookDef
from konik.api.programs.webhook_routes import overlap
from konik.sdk.errors import AlreadyExists, DeployError
from konik.sdk.language.primitives import Event
from konik.sdk.logs import logger
from konik.sdk.registration import unchanged
from konik.sdk.transport.interfaces import Caller


def requests_of(events: Iterable[Event[Any]], *, is_deploy: bool) -> list[PutWebhookRequest]:
    """Returns one request for each name. Raises DeployError if its declarations contradict each other."""
    requests = dict[str, PutWebhookRequest]()
    for webhook in (webhook for event in events for webhook in event._webhooks):  # pyright: ignore[reportPrivateUsage]
        new = PutWebhookRequest(name=webhook.name, signature=webhook.signature, unless_known=not is_deploy)
        request = requests.setdefault(webhook.name, new)
        if (route := webhook._route()) not in request.routes:  # pyright: ignore[reportPrivateUsage]
            request.routes.append(route)
        if problem := overlap(request.routes) if request.signature == new.signature else "it has two signatures":
            raise DeployError(f"the webhook {webhook.name} is ambiguous: {problem}")
    return list(requests.values())


async def check(client: Caller, requests: Iterable[PutWebhookRequest]) -> None:
    """Raises for a conflict or a missing permission, before a deploy has changed anything."""
    for request in requests:
        await client.call("GetUnchangedDefinition", Registration(webhook=request), UnchangedDefinition)


async def register(client: Caller, requests: Iterable[PutWebhookRequest]) -> list[WebhookDef]:
    """A process with older code must still start, so only a deploy fails for a conflict with the deployed routes."""
    registered = list[WebhookDef]()
    for request in requests:
        try:
            registered.append(await unchanged.put(client, "PutWebhook", request, WebhookDef))
        except AlreadyExists as conflict:
            if not request.unless_known:
                raise
            logger(__name__).warning("%s", conflict.message)
    return registered
