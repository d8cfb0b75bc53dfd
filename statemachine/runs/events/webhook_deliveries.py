"""The record of a webhook's delivery, from its arrival until it is forgotten.

    WAITING ──► DELIVERED       a run has taken its event
     ▲   │
     │   ▼
    FAILED ───► DISMISSED       FAILED is an incident: rescuing it sends the delivery again

A delivery is stored like the parts of a WfRun, under an id that no run can have. Incidents, bulk jobs and splits
therefore need no second kind of member. It keeps its body until it is delivered or dismissed, and then only a digest.
"""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, Step
from konik.api.pb.internal_pb2 import DeliveryOutcome, Timer
from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.statemachine import limits, messages
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits.names import WEBHOOK_PREFIX
from konik.statemachine.runs.events import failed_deliveries
from konik.statemachine.runs.incidents import patterns, records
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import WEBHOOK_DELIVERIES, webhook_delivery_key
from konik.statemachine.timing import timers

OUTCOME: Final = messages.MessageKind("ReportOutcomeOfDelivery", DeliveryOutcome)
DELETED: Final = "a client has deleted it"

_CAUSE: Final = b""
"""A delivery is in one incident at most."""
_OVERDUE: Final = "no run has taken the event for a month. It still waits at its key"


def find(reader: Reader, id: WfRunId) -> WebhookDelivery | None:
    return reader.load(WEBHOOK_DELIVERIES, webhook_delivery_key(reader.tenant, id))


def body_key(reader: Reader, delivery: WebhookDelivery) -> bytes:
    return keys.wf_run(reader.tenant, delivery.id) + keys.PART_WEBHOOK_BODY


def start_waiting(context: Context, delivery: WebhookDelivery) -> None:
    key = webhook_delivery_key(context.tenant, delivery.id)
    timers.stop(context, milliseconds(delivery.remembered_until), key)
    set_timestamp(delivery.remembered_until, until_ms := context.now_ms + limits.WEBHOOK_MEMORY_MS)
    timers.start(context, until_ms, key, Timer(webhook_delivery=delivery.id))
    _set_state(context, delivery, WebhookDelivery.WAITING)


def fail(context: Context, delivery: WebhookDelivery, error: str) -> None:
    _set_state(context, delivery, WebhookDelivery.FAILED)
    delivery.error = patterns.excerpt(error)
    step = Step(kind=Step.EVENT, name=delivery.event, label=f"event {delivery.event}")
    incident = Incident(wf_spec_name=WEBHOOK_PREFIX + delivery.webhook, step=step, pattern=patterns.pattern(error))
    member = IncidentRun(wf_run_id=delivery.id, error=delivery.error, rescuable=True)
    set_timestamp(member.time, context.now_ms)
    records.join(context, _CAUSE, incident, member)


def finish(context: Context, delivery: WebhookDelivery, state: WebhookDelivery.State) -> None:
    context.txn.delete(body_key(context, delivery))
    _set_state(context, delivery, state)
    if milliseconds(delivery.remembered_until) <= context.now_ms:
        context.remove(WEBHOOK_DELIVERIES, webhook_delivery_key(context.tenant, delivery.id))


def _set_state(context: Context, delivery: WebhookDelivery, state: WebhookDelivery.State) -> None:
    if state != WebhookDelivery.FAILED:
        records.leave(context, keys.wf_run(context.tenant, delivery.id), _CAUSE)
    delivery.state = state
    delivery.error = ""
    context.save(WEBHOOK_DELIVERIES, webhook_delivery_key(context.tenant, delivery.id), delivery)
    failed_deliveries.on_state_set(context, delivery)


@OUTCOME.on_receipt()
def _on_outcome(context: Context, outcome: DeliveryOutcome) -> None:
    delivery = find(context, outcome.delivery)
    if delivery is None or delivery.state not in (WebhookDelivery.WAITING, WebhookDelivery.FAILED):
        return
    if outcome.loss not in ("", DELETED):
        delivery.lost_events += 1
        fail(context, delivery, f"no run has taken the event: {outcome.loss}")
    else:
        finish(context, delivery, WebhookDelivery.DISMISSED if outcome.loss else WebhookDelivery.DELIVERED)


@timers.on("webhook_delivery")
def _on_due(context: Context, id: WfRunId, created_ms: int) -> None:
    if (delivery := find(context, id)) is None or delivery.state == WebhookDelivery.FAILED:
        return
    if delivery.state == WebhookDelivery.WAITING:
        fail(context, delivery, _OVERDUE)
    else:
        finish(context, delivery, delivery.state)
