"""DeliverWebhook, and the messages that turn a delivery into its event.

The command only stores the delivery. Each later step is a transaction of its own, whose refusal makes the delivery an
incident: the conversion in the delivery's home, and the event in the home of its key.
"""

from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, WfRunId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.internal_pb2 import DeliveredEvent, DeliveryOutcome, IncidentAction, IncidentOutcome, PutVerdict
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, RUN
from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, WebhookDelivery, WebhookExcerpt, WebhookRoute
from konik.statemachine import limits, messages, version
from konik.statemachine.commands import events
from konik.statemachine.context import Context, Sent
from konik.statemachine.programs.codec.records import FINAL_KEY
from konik.statemachine.queries import webhooks
from konik.statemachine.queries.webhook_payloads import Payload, selection_of
from konik.statemachine.questions import NeedsVerdicts
from konik.statemachine.registry import StoredAnswer, Traits, command, internal
from konik.statemachine.rejection import Code, Rejection, already_exists, failed_precondition, invalid
from konik.statemachine.runs import entrances, ownership
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.runs.events import late_incidents, unbuilt_events, uuid_keys, webhook_deliveries
from konik.statemachine.runs.incidents import records, resolution
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS, WEBHOOK_DELIVERIES, webhook_delivery_key
from konik.statemachine.topology import routes

_UNASKED_TEST: Final = (
    'it is a test event of a connected account. To take such events, add "livemode": False to the `when` of its Webhook'
)


@command(
    "DeliverWebhook",
    DeliverWebhookRequest,
    (ACL_EXTERNAL_EVENT, RUN),
    since=version.WEBHOOKS,
    traits=Traits(idempotent=True, adds_work=True, filters_names=True, admits_webhook=True),
)
def deliver_webhook(context: Context, request: DeliverWebhookRequest) -> WebhookDelivery | StoredAnswer:
    """Raises NOT_FOUND, INVALID_ARGUMENT or PERMISSION_DENIED, and never for the body."""
    if request.is_signed and not webhooks.is_caller(context, request.name):
        raise Rejection(Code.PERMISSION_DENIED, f"only the public listener can verify a delivery to {request.name}")
    if not request.id:
        raise invalid("a delivery needs an id, by which its repetitions are recognised")
    webhook = webhooks.require(context, request.name)
    payload = Payload(context, request.body)
    if (route := payload.route(webhook, request.github_event)) is None:
        return WebhookDelivery(webhook=webhook.name, state=WebhookDelivery.IGNORED)
    if payload.is_unasked_test(webhook, route):
        return WebhookDelivery(webhook=webhook.name, state=WebhookDelivery.IGNORED, error=_UNASKED_TEST)
    id = routes.delivery_id(request)
    known = webhook_deliveries.find(context, id)
    if not request.is_signed:
        context.require((ACL_EXTERNAL_EVENT, RUN), (known or route).event)
    key = webhook_delivery_key(context.tenant, id)
    if known is not None and not _replaces(request, known):
        return StoredAnswer(WEBHOOK_DELIVERIES, key, WebhookDelivery(is_repeated=True).SerializeToString())
    delivery = known or WebhookDelivery(id=id, webhook=webhook.name, event=route.event, caller=context.principal)
    delivery.github_event = request.github_event
    delivery.is_masked |= any(other.is_masked for other in webhook.routes)
    if request.HasField("excerpt"):
        delivery.excerpt.CopyFrom(request.excerpt)
    set_timestamp(delivery.received_at, context.now_ms)
    context.txn.put(webhook_deliveries.body_key(context, delivery), request.body)
    webhook_deliveries.start_waiting(context, delivery)
    context.send(_on_stored, id)
    return StoredAnswer(WEBHOOK_DELIVERIES, key)


def _replaces(request: DeliverWebhookRequest, known: WebhookDelivery) -> bool:
    """A failed delivery that has only an excerpt of its body takes the excerpt for a corrected declaration."""
    are_excerpts = known.HasField("excerpt") and request.HasField("excerpt")
    return (
        known.state == WebhookDelivery.FAILED and are_excerpts and known.excerpt.selection != request.excerpt.selection
    )


def _on_unfit(context: Context, id: WfRunId, reason: str) -> None:
    if (delivery := webhook_deliveries.find(context, id)) is not None:
        webhook_deliveries.fail(context, delivery, reason)


@messages.on("SendDelivery", WfRunId, otherwise=_on_unfit)
def _on_stored(context: Context, id: WfRunId) -> None:
    if (delivery := webhook_deliveries.find(context, id)) is not None:
        _send(context, delivery)


def _send(context: Context, delivery: WebhookDelivery) -> None:
    """Reads the body by the current routes and types, which a deploy may have corrected. Raises Rejection."""
    payload = Payload(context, context.txn.get(webhook_deliveries.body_key(context, delivery)) or b"")
    webhook = webhooks.require(context, delivery.webhook)
    route = payload.route(webhook, delivery.github_event)
    if route is None:
        raise failed_precondition("no route of the webhook wants this delivery any more")
    if payload.is_unasked_test(webhook, route):
        raise failed_precondition(_UNASKED_TEST)
    if delivery.HasField("excerpt"):
        _require_sufficient(context, delivery.excerpt, route)
    request = PutCorrelatedEventRequest(
        key=payload.key(route),
        external_event_def_id=ExternalEventDefId(name=route.event),
        content=payload.content(route),
        # The key ignores a second copy of an event that still waits, but must accept one after a loss.
        guid=f"{delivery.id.id}-{delivery.lost_events}",
    )
    ownership.require_own_objects(context, request)
    if list(entrances.members(context, request.content, [FINAL_KEY])):
        raise invalid(f"the content has the key {FINAL_KEY}, which would bypass the validators of its class")
    delivery.event = route.event
    webhook_deliveries.start_waiting(context, delivery)
    context.send(_on_event, DeliveredEvent(delivery=delivery.id, caller=delivery.caller, request=request))


def _require_sufficient(context: Context, excerpt: WebhookExcerpt, route: WebhookRoute) -> None:
    """Without this, a default would silently stand in for a field that was left out of the excerpt."""
    if excerpt.selection != selection_of(context, route).digest:
        raise failed_precondition(
            "the body was too large to store, and the route or its event's type has changed since its parts were "
            "selected. Have the provider send the delivery again"
        )
    if excerpt.lacks_content:
        raise invalid(
            f"the content is larger than an event's limit of {limits.VALUE_BYTES_MAX:,} bytes. Declare fewer fields "
            "or a narrower `content`, deploy, and have the provider send the delivery again"
        )


def _on_event_refused(context: Context, event: DeliveredEvent, reason: str) -> None:
    context.send(webhook_deliveries.OUTCOME, DeliveryOutcome(delivery=event.delivery, loss=reason))


@messages.on("PutDeliveredEvent", DeliveredEvent, otherwise=_on_event_refused)
def _on_event(context: Context, event: DeliveredEvent) -> None:
    request = event.request
    id = CorrelatedEventId(key=request.key, external_event_def_id=request.external_event_def_id)
    if (key := uuid_keys.of_sender(context, id).key) != id.key:
        request.key = key
        context.send(_on_event, event)
        return
    if version.ASKED_CLASSES.is_active(context.txn) and unbuilt_events.first(context, id) is not None:
        unbuilt_events.append(context, event)
        return
    try:
        _put(context, event)
    except NeedsVerdicts as needs:
        unbuilt_events.append(context, event, needs.questions[0])


@internal("konik.PutVerdict", PutVerdict, since=version.ASKED_CLASSES)
def put_verdict(context: Context, request: PutVerdict) -> Empty:
    """A verdict that comes twice does no harm, because it fits only the question that it answers."""
    context.sent.append(Sent(request.tenant, _on_verdict.name, request))
    return Empty()


def _on_unbuilt_refused(context: Context, given: PutVerdict, reason: str) -> None:
    if (found := unbuilt_events.first(context, given.id)) is not None:
        place, waiting = found
        _on_event_refused(context, waiting.event, reason)
        _continue_after(context, place, given.id)


@messages.on("PutUnbuiltEvent", PutVerdict, otherwise=_on_unbuilt_refused)
def _on_verdict(context: Context, given: PutVerdict) -> None:
    """Tries the first event that waits at the key, with the verdict if there is one."""
    if (found := unbuilt_events.first(context, given.id)) is None:
        return
    place, waiting = found
    if given.HasField("verdict") and given.verdict.id == waiting.question.id:
        waiting.event.verdicts.append(given.verdict)
    try:
        _put(context, waiting.event)
    except NeedsVerdicts as needs:
        unbuilt_events.put(context, place, waiting.event, needs.questions[0])
    else:
        _continue_after(context, place, given.id)


def _continue_after(context: Context, place: bytes, id: CorrelatedEventId) -> None:
    context.txn.delete(place)
    if unbuilt_events.first(context, id) is not None:
        context.send(_on_verdict, PutVerdict(id=id))


def _put(context: Context, event: DeliveredEvent) -> None:
    """Raises Rejection. It has changed nothing if that is NeedsVerdicts."""
    try:
        events.put_correlated_event(context, event.request, delivered=event)
    except Rejection as rejection:
        if rejection.code is not Code.ALREADY_EXISTS:
            raise
        # The original message has the key, which may be masked.
        raise already_exists("its key is taken by an earlier one. To keep several, declare a queue") from None


def _on_action_refused(context: Context, action: IncidentAction, reason: str) -> None:
    _on_unfit(context, action.wf_run_id, reason)
    context.send(progress.OUTCOME, IncidentOutcome(job=action.job, wf_run_id=action.wf_run_id, refusal=reason))


@resolution.ON_DELIVERY.on_receipt(otherwise=_on_action_refused)
def _on_action(context: Context, action: IncidentAction) -> None:
    """Sends a delivery or a late event of an incident again, or dismisses it."""
    membership = records.membership_key(keys.wf_run(context.tenant, action.wf_run_id), action.request.id)
    joined = context.load(INCIDENT_MEMBERSHIPS, membership)
    delivery = webhook_deliveries.find(context, action.wf_run_id)
    outcome = IncidentOutcome(job=action.job, wf_run_id=action.wf_run_id)
    is_member = joined is not None and joined.entry == action.entry
    is_abort = action.request.action == ResolveIncidentRequest.ABORT
    if is_member and (late := late_incidents.find(context, action.wf_run_id)) is not None:
        late_incidents.resolve(context, action.wf_run_id, late, is_abort=is_abort)
    elif delivery is None or not is_member:
        outcome.skipped = True
    elif is_abort:
        webhook_deliveries.finish(context, delivery, WebhookDelivery.DISMISSED)
    else:
        _send(context, delivery)
    context.send(progress.OUTCOME, outcome)
