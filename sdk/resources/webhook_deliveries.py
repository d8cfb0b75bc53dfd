"""Sends an unsigned delivery to a webhook, as the public listener sends a signed one."""

from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, ListWebhooksRequest, WebhookDelivery, WebhookList
from konik.api.programs import webhook_bodies
lazy from konik.sdk.transport.interfaces import ApiClient


async def deliver(client: ApiClient, name: str, id: str, body: bytes, github_event: str) -> WebhookDelivery:
    """A large body needs READ on the event too. Without its selections, the cluster refuses it for its size."""
    request = DeliverWebhookRequest(name=name, id=id, body=body, github_event=github_event)
    if len(body) > webhook_bodies.STORED_BYTES_MAX:
        listed = await client.call("ListWebhooks", ListWebhooksRequest(name=name, with_selections=True), WebhookList)
        if listed.results and listed.results[0].selections:
            if (excerpt := webhook_bodies.excerpt_of(listed.results[0], body, github_event)) is None:
                return WebhookDelivery(webhook=name, state=WebhookDelivery.IGNORED)
            request.MergeFrom(excerpt)
    return await client.call("DeliverWebhook", request, WebhookDelivery)
