"""Reads webhooks and their deliveries. The permissions are those of their events."""

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, READ
from konik.api.pb.webhooks_pb2 import (
    ListWebhooksRequest,
    WebhookDef,
    WebhookDelivery,
    WebhookDeliveryList,
    WebhookList,
    WebhookRoute,
)
from konik.api.programs import webhook_routes
from konik.statemachine import meta, version
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_LOOKUPS_MIN
from konik.statemachine.limits.names import WEBHOOK_PREFIX
from konik.statemachine.queries.shared.pagination import everything, fill
from konik.statemachine.queries.webhook_payloads import selection_of
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Code, Rejection, not_found
from konik.statemachine.runs.events import failed_deliveries, webhook_deliveries
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WEBHOOK_DEFS, webhook_def_key
from konik.statemachine.values.value import MASK

_READ = (ACL_EXTERNAL_EVENT, READ)


def require(reader: Reader, name: str) -> WebhookDef:
    if (webhook := reader.load(WEBHOOK_DEFS, webhook_def_key(reader.tenant, name))) is None:
        raise not_found(f"there is no webhook {name}. Declare it with `Webhook(…)`, and deploy it")
    return webhook


def is_caller(reader: Reader, name: str) -> bool:
    return reader.identity.is_webhook and reader.principal == WEBHOOK_PREFIX + name


def shown(reader: Reader, webhook: WebhookDef, routes: list[WebhookRoute]) -> WebhookDef:
    base = (reader.txn.get(meta.PUBLIC_URL_KEY) or b"").decode()
    url = base + webhook_routes.PATH.format(tenant=reader.tenant, name=webhook.name)
    return WebhookDef(name=webhook.name, signature=webhook.signature, routes=routes, tenant=reader.tenant, url=url)


@query("ListWebhooks", ListWebhooksRequest, _READ, traits=Traits(filters_names=True, admits_webhook=True))
def list_webhooks(reader: Reader, request: ListWebhooksRequest) -> WebhookList:
    def pick(raw: bytes) -> bytes | None:
        webhook = WEBHOOK_DEFS.parse(raw)
        is_own = is_caller(reader, webhook.name)
        routes = [route for route in webhook.routes if is_own or reader.allows(_READ, route.event)]
        if not routes:
            return None
        answer = shown(reader, webhook, routes)
        if request.with_selections and version.WEBHOOK_EXCERPTS.is_active(reader.txn):
            answer.selections.extend(selection_of(reader, route) for route in routes)
        return answer.SerializeToString(deterministic=True)

    prefix = keys.WEBHOOK_DEF + keys.text(reader.tenant) + (keys.rare_text(request.name) if request.name else b"")
    return fill(reader, request, WebhookList(), everything(prefix), pick=pick)


@query("ListWebhookDeliveries", ListWebhooksRequest, _READ, traits=Traits(filters_names=True))
def list_deliveries(reader: Reader, request: ListWebhooksRequest) -> WebhookDeliveryList:
    if request.HasField("failed_at"):
        return _failed_at_key(reader, request)

    def pick(raw: bytes) -> bytes | None:
        delivery = webhook_deliveries.find(reader, WfRunId.FromString(raw))
        return delivery.SerializeToString() if delivery is not None and reader.allows(_READ, delivery.event) else None

    wanted = everything(indexes.webhook_deliveries(reader.tenant, request.name))
    return fill(reader, request, WebhookDeliveryList(), wanted, pick=pick, at_least=PAGE_LOOKUPS_MIN)


def _failed_at_key(reader: Reader, request: ListWebhooksRequest) -> WebhookDeliveryList:
    """The key has only their ids, because the deliveries have other homes."""
    event = request.failed_at.external_event_def_id.name

    def pick(raw: bytes) -> bytes | None:
        delivery = WebhookDelivery(id=WfRunId(id=raw.decode()), event=event, state=WebhookDelivery.FAILED)
        return delivery.SerializeToString() if reader.allows(_READ, event) else None

    wanted = everything(failed_deliveries.rows(reader, request.failed_at))
    return fill(reader, request, WebhookDeliveryList(), wanted, pick=pick)


@query("GetWebhookDelivery", WfRunId, _READ, traits=Traits(filters_names=True, admits_webhook=True))
def get_delivery(reader: Reader, request: WfRunId) -> WebhookDelivery:
    """Shows only the body of a failed delivery, and masks all of it, because it can have a secret anywhere."""
    if not version.GITHUB_DELIVERY_IDS.is_active(reader.txn) and reader.identity.is_webhook:
        raise Rejection(Code.PERMISSION_DENIED, "a webhook cannot read its deliveries until the cluster is upgraded")
    if (delivery := webhook_deliveries.find(reader, request)) is None:
        raise not_found("there is no such delivery; one that has reached a run is forgotten after 30 days")
    if is_caller(reader, delivery.webhook):  # The listener needs to know only that it exists.
        return WebhookDelivery(id=delivery.id)
    reader.require(_READ, delivery.event)
    if delivery.state == WebhookDelivery.FAILED:
        body = reader.txn.get(webhook_deliveries.body_key(reader, delivery)) or b""
        webhook = reader.load(WEBHOOK_DEFS, webhook_def_key(reader.tenant, delivery.webhook)) or WebhookDef()
        delivery.is_masked |= any(route.is_masked for route in webhook.routes)
        delivery.body = MASK.str if delivery.is_masked else body.decode(errors="replace")
    return delivery
