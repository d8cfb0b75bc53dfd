"""The route of webhooks. It answers 200 only when the delivery is committed."""

import time
from hashlib import sha256
from http import HTTPStatus
from typing import IO, Final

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
from konik.api.programs.webhook_bodies import STORED_BYTES_MAX
from konik.cluster.gateway.router import Router
from konik.cluster.operations import requests, webhook_secrets
from konik.server.http.plain import dispatch
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, no_content, success
from konik.server.http.public import webhook_reader
from konik.server.http.public.requests import PublicRequest
from konik.server.http.public.signatures import SignatureCheck, challenge_response
from konik.statemachine import limits, version
from konik.statemachine.limits.names import WEBHOOK_PREFIX
from konik.statemachine.rejection import Code, not_found
from konik.statemachine.security.identity import CallerIdentity
from konik.statemachine.storage.tables import webhook_def_key
from konik.statemachine.topology.routes import delivery_id

DELIVER: Final = JsonRoute("POST", webhook_routes.PATH, (200, 204))
BODY_BYTES_MAX: Final = 25 << 20
"""GitHub sends nothing larger."""

assert STORED_BYTES_MAX == limits.OBJECT_BYTES_MAX, "DeliverWebhook must take exactly the bodies that get no excerpt"


async def deliver(request: PublicRequest) -> Response:
    serving = request.services.serving
    key = webhook_def_key(request.path["tenant"], request.path["name"])
    if not (found := await requests.own_webhooks(serving.partitions, serving.partitions.config.node, key)):
        raise not_found("there is no such webhook; `konik webhook list` has the addresses")
    webhook = found[0]
    try:
        keys = _keys(request, webhook)
        if webhook.signature == "standard" and "webhook-challenge" in request.request.headers:
            return _challenge_answer(request, newest_key=keys[-1])
        delivery = await _stored(request, webhook, keys)
    except ClientDisconnect:
        raise
    except Exception as error:
        return _refusal(serving, webhook, dispatch.problem_of(error))
    if delivery.state == WebhookDelivery.IGNORED:
        reason = delivery.error or "it matches no `when`"
        serving.webhook_refusals.note(webhook.tenant, webhook.name, HTTPStatus.NO_CONTENT, reason)
        return no_content()
    return success({"id": delivery.id.id, "repeated": delivery.is_repeated})


def _refusal(serving: Router, webhook: WebhookDef, problem: Problem) -> Response:
    """Not every provider repeats a delivery after 429."""
    if problem.is_transient or problem.status is HTTPStatus.INTERNAL_SERVER_ERROR:
        problem.status = HTTPStatus.SERVICE_UNAVAILABLE
    serving.webhook_refusals.note(webhook.tenant, webhook.name, problem.status, str(problem))
    return problem.response()


def _keys(request: PublicRequest, webhook: WebhookDef) -> list[bytes]:
    keys, problem = webhook_secrets.read(request.services.settings.webhook_secrets, webhook)
    if not keys:
        raise Problem.of(Code.UNAVAILABLE, f"this node has no secret for the webhook: {problem}")
    return keys


def _challenge_answer(request: PublicRequest, newest_key: bytes) -> Response:
    """A challenge is no delivery. Its specification asks for an answer even if the request's signature is wrong."""
    answer = challenge_response(newest_key, request.request.headers["webhook-challenge"])
    response = no_content()
    response.headers["webhook-challenge-response"] = answer
    return response


async def _stored(request: PublicRequest, webhook: WebhookDef, keys: list[bytes]) -> WebhookDelivery:
    headers = request.request.headers
    signature = SignatureCheck(webhook.signature, keys, headers, time.time())
    github_event = headers.get("x-github-event", "") if webhook.signature == "github" else ""
    budgets = request.services.budgets
    chunks = signature.hashing(request.unverified_body(BODY_BYTES_MAX))
    async with budgets.received(chunks, STORED_BYTES_MAX, request.services.files.spool) as body:
        signature.verify()
        exchange = await request.verified(
            webhook.tenant, CallerIdentity(WEBHOOK_PREFIX + webhook.name, is_webhook=True)
        )
        if isinstance(body, bytes):
            digest = sha256(body)
            delivery = await _whole(exchange, webhook, body, github_event)
        else:
            digest = body.sha256
            delivery = await _excerpt(exchange, webhook.name, body.file, github_event)
    if delivery is None:  # An unwanted body stays out of the log.
        return WebhookDelivery(state=WebhookDelivery.IGNORED)
    id = delivery.id or (sha256(signature.id) if signature.id else digest).hexdigest()
    if webhook.signature == "github" and (guid := headers.get("x-github-delivery")):
        id = await _github_id(exchange, webhook.name, guid, body_digest=id)
    delivery.MergeFrom(DeliverWebhookRequest(name=webhook.name, id=id, github_event=github_event, is_signed=True))
    return WebhookDelivery.FromString(await exchange.run("DeliverWebhook", delivery))


async def _github_id(exchange: HttpExchange, name: str, guid: str, body_digest: str) -> str:
    """Two events can have equal bodies. The GUID is unsigned, so it counts only together with the body.

    Until GITHUB_DELIVERY_IDS is active, a delivery is stored under its body's digest, and that stays its id.
    """
    by_body = delivery_id(DeliverWebhookRequest(name=name, id=body_digest, is_signed=True))
    try:
        await exchange.ask("GetWebhookDelivery", by_body)
    except Problem as problem:
        if problem.result.code is Code.NOT_FOUND:
            return sha256(f"{body_digest}.{guid}".encode()).hexdigest()
        if problem.result.code is not Code.PERMISSION_DENIED:  # That is the answer until the version is active.
            raise
    return body_digest


async def _whole(
    exchange: HttpExchange, webhook: WebhookDef, body: bytes, github_event: str
) -> DeliverWebhookRequest | None:
    if (delivery := await webhook_reader.read_whole(webhook, body, github_event)) is not None:
        return delivery
    # Only the leader can confirm that no deploy has just added its route.
    current = await _current(exchange, ListWebhooksRequest(name=webhook.name))
    if current is None or current.routes == webhook.routes:
        return None
    return await webhook_reader.read_whole(current, body, github_event)


async def _excerpt(
    exchange: HttpExchange, name: str, body: IO[bytes], github_event: str
) -> DeliverWebhookRequest | None:
    if (current := await _current(exchange, ListWebhooksRequest(name=name, with_selections=True))) is None:
        return None
    if not current.selections:
        needed = version.WEBHOOK_EXCERPTS.version
        message = f"a body of over 1 MB needs version {needed} of the state machine. Finish the cluster's upgrade"
        raise Problem.of(Code.UNAVAILABLE, message)
    return await webhook_reader.read_excerpt(current, body, github_event)


async def _current(exchange: HttpExchange, request: ListWebhooksRequest) -> WebhookDef | None:
    return next(iter(WebhookList.FromString(await exchange.ask("ListWebhooks", request)).results), None)
