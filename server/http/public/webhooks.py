"""The route of webhooks. It answers 200 only when the delivery is committed."""

import time
from http import HTTPStatus
from typing import Final
from urllib.parse import unquote_to_bytes

from starlette.requests import ClientDisconnect
from starlette.responses import Response

from konik.api.pb.webhooks_pb2 import (
    DeliverWebhookRequest,
    ListWebhooksRequest,
    WebhookDef,
    WebhookDelivery,
    WebhookList,
)
from konik.api.programs import webhook_routes
from konik.api.programs.http_routes import JsonRoute
from konik.cluster.gateway.router import Router
from konik.cluster.operations import requests, webhook_secrets
from konik.server.http.plain import dispatch
from konik.server.http.plain.responses import Problem, no_content, success
from konik.server.http.public import signatures
from konik.server.http.public.requests import PublicRequest
from konik.statemachine.limits.names import WEBHOOK_PREFIX
from konik.statemachine.queries.webhook_payloads import route_of
from konik.statemachine.rejection import Code, not_found
from konik.statemachine.security.identity import CallerIdentity
from konik.statemachine.storage.tables import webhook_def_key

DELIVER: Final = JsonRoute("POST", webhook_routes.PATH, (200, 204))


async def deliver(request: PublicRequest) -> Response:
    serving = request.services.serving
    key = webhook_def_key(request.path["tenant"], request.path["name"])
    if not (found := await requests.own_webhooks(serving.partitions, serving.partitions.config.node, key)):
        raise not_found("there is no such webhook; `konik webhook list` has the addresses")
    webhook = found[0]
    try:
        delivery = await _stored(request, webhook)
    except ClientDisconnect:
        raise
    except Exception as error:
        return _refusal(serving, webhook, dispatch.problem_of(error))
    if delivery.state == WebhookDelivery.IGNORED:
        serving.webhook_refusals.note(webhook.tenant, webhook.name, HTTPStatus.NO_CONTENT, "it matches no `when`")
        return no_content()
    return success({"id": delivery.id.id, "repeated": delivery.is_repeated})


def _refusal(serving: Router, webhook: WebhookDef, problem: Problem) -> Response:
    """Not every provider repeats a delivery after 429."""
    if problem.is_transient or problem.status is HTTPStatus.INTERNAL_SERVER_ERROR:
        problem.status = HTTPStatus.SERVICE_UNAVAILABLE
    serving.webhook_refusals.note(webhook.tenant, webhook.name, problem.status, str(problem))
    return problem.response()


async def _stored(request: PublicRequest, webhook: WebhookDef) -> WebhookDelivery:
    keys, problem = webhook_secrets.read(request.services.settings.webhook_secrets, webhook)
    if not keys:
        raise Problem.of(Code.UNAVAILABLE, f"this node has no secret for the webhook: {problem}")
    headers = request.request.headers
    body = await request.unverified_body()
    id = signatures.verified_id(webhook.signature, keys, headers, body, time.time())
    exchange = await request.verified(webhook.tenant, CallerIdentity(WEBHOOK_PREFIX + webhook.name, is_webhook=True))
    delivery = DeliverWebhookRequest(name=webhook.name, id=id, body=body, is_signed=True)
    if webhook.signature == "github":
        delivery.github_event = headers.get("x-github-event", "")
        if body.startswith(b"payload="):  # The signature covers this, and not the content type.
            delivery.body = unquote_to_bytes(body.removeprefix(b"payload=").replace(b"+", b" "))
    # An unwanted body stays out of the log. Only the leader can confirm that no deploy has just added its route.
    if route_of(webhook, delivery.body, delivery.github_event) is None:
        current = WebhookList.FromString(await exchange.ask("ListWebhooks", ListWebhooksRequest(name=webhook.name)))
        if not any(route_of(latest, delivery.body, delivery.github_event) for latest in current.results):
            return WebhookDelivery(state=WebhookDelivery.IGNORED)
    return WebhookDelivery.FromString(await exchange.run("DeliverWebhook", delivery))
