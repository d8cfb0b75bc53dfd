"""PutWebhook and DeleteWebhook. Each needs the permissions of the events whose routes it changes."""

from hashlib import blake2b

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, RUN, WRITE_METADATA
from konik.api.pb.webhooks_pb2 import DeleteWebhookRequest, PutWebhookRequest, WebhookDef, WebhookRoute
from konik.api.programs import webhook_routes
from konik.statemachine import limits, version
from konik.statemachine.commands.definitions import declared_events, usage
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits.names import require_name
from konik.statemachine.queries import schemas, webhooks
from konik.statemachine.registry import Traits, command, survey
from konik.statemachine.rejection import already_exists, failed_precondition, invalid, not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WEBHOOK_DEFS, webhook_def_key

_WRITE = (ACL_EXTERNAL_EVENT, WRITE_METADATA)
_BY_EVENT = Traits(filters_names=True)


@command("PutWebhook", PutWebhookRequest, _WRITE, "name", since=version.WEBHOOKS, traits=_BY_EVENT)
def put_webhook(context: Context, request: PutWebhookRequest) -> WebhookDef:
    """Raises INVALID_ARGUMENT, NOT_FOUND, FAILED_PRECONDITION, or ALREADY_EXISTS for a conflict of routes."""
    name = request.name
    require_name("Webhook", name)
    if len(name) > limits.WEBHOOK_NAME_CHARACTERS_MAX:
        raise invalid(f"the name of a webhook has {limits.WEBHOOK_NAME_CHARACTERS_MAX} characters at most")
    if request.signature not in webhook_routes.SIGNATURES:
        raise invalid(f"the signature of the webhook {name} must be one of {', '.join(webhook_routes.SIGNATURES)}")
    if not request.routes or not all(route.key for route in request.routes):
        raise invalid(f"the webhook {name} needs a route, and each route needs the path of its key")
    webhook = context.load(WEBHOOK_DEFS, key := webhook_def_key(context.tenant, name)) or WebhookDef(name=name)
    declared = {route.event for route in request.routes}
    if changed := {event for event in sorted(declared) if _is_change(context, webhook, request, event)}:
        kept = [route for route in webhook.routes if route.event not in changed]
        routes = kept + [route for route in request.routes if route.event in changed]
        advice = f"Once no run waits for it, remove a route with `konik webhook delete {name} --event EVENT`"
        if kept and request.signature != webhook.signature:
            raise already_exists(
                f"the webhook {name} has signature={webhook.signature!r} for {kept[0].event}. {advice}"
            )
        if len(routes) > limits.WEBHOOK_ROUTES_MAX:
            raise failed_precondition(f"the webhook {name} may have {limits.WEBHOOK_ROUTES_MAX} routes. {advice}")
        if problem := webhook_routes.overlap(routes):
            raise already_exists(f"the webhook {name} is ambiguous: {problem}. {advice}")
        for event in sorted(changed):  # Last, because a deploy asks for the other refusals before it has the events.
            _require_consumed(context, event)
        known = [*webhook.known, *(_digest(request.signature, _of(request, event)) for event in sorted(changed))]
        webhook = WebhookDef(tenant=context.tenant, name=name, signature=request.signature, routes=routes)
        webhook.known.extend(known[-limits.WEBHOOK_DECLARATIONS_KEPT :])
        context.save(WEBHOOK_DEFS, key, webhook)
    return webhooks.shown(context, webhook, [route for route in webhook.routes if route.event in declared])


def _is_change(context: Context, webhook: WebhookDef, request: PutWebhookRequest, event: str) -> bool:
    """Returns whether the request replaces the event's routes. Raises Rejection if it may not."""
    context.require(_WRITE, event)
    stored = _of(webhook, event)
    digest = _digest(request.signature, _of(request, event))
    if digest == _digest(webhook.signature, stored) or (request.unless_known and stored and digest in webhook.known):
        return False
    context.require((ACL_EXTERNAL_EVENT, RUN), event)
    return True


def _require_consumed(context: Context, event: str) -> None:
    event_def = schemas.require_event_def(context, event)
    declared_events.require_wait(context, event_def)
    config = event_def.correlated_event_config
    if not (config.delete_after_first_correlation or config.queue_limit):
        raise failed_precondition(f"a webhook needs an event that a run consumes. Declare {event} with `Event(…)`")


def _of(webhook: WebhookDef | PutWebhookRequest, event: str) -> list[WebhookRoute]:
    return [route for route in webhook.routes if route.event == event]


def _digest(signature: str, routes: list[WebhookRoute]) -> bytes:
    raw = WebhookDef(signature=signature, routes=routes).SerializeToString(deterministic=True)
    return blake2b(raw, digest_size=8).digest()


@survey("DeleteWebhook")
def _check_deletion(reader: Reader, request: DeleteWebhookRequest) -> None:
    """Refuses to remove the last route to an event while a live run may wait for it."""
    if request.force or not version.GUARDED_ROUTES.is_active(reader.txn):
        return
    removed = {
        route.event for route in webhooks.require(reader, request.name).routes if request.event in ("", route.event)
    }
    prefix = keys.WEBHOOK_DEF + keys.text(reader.tenant)
    defined = (WEBHOOK_DEFS.parse(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))
    still_routed = {route.event for other in defined if other.name != request.name for route in other.routes}
    for event in sorted(removed - still_routed):
        reader.require(_WRITE, event)
        if run := usage.waiting_run(reader, event):
            raise failed_precondition(
                f"live runs such as {run} may wait for the event {event}, and would no longer get it from the webhook "
                f"{request.name}. Keep the event's name until they have got it, abort them, or force the deletion"
            )


@command("DeleteWebhook", DeleteWebhookRequest, _WRITE, "name", since=version.WEBHOOKS, traits=_BY_EVENT)
def delete_webhook(context: Context, request: DeleteWebhookRequest) -> Empty:
    """Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    webhook = webhooks.require(context, request.name)
    if not (removed := [route for route in webhook.routes if request.event in ("", route.event)]):
        raise not_found(f"the webhook {request.name} has no route to the event {request.event}")
    for route in removed:
        context.require(_WRITE, route.event)
        webhook.routes.remove(route)
    context.save(WEBHOOK_DEFS, webhook_def_key(context.tenant, request.name), webhook if webhook.routes else None)
    return Empty()
