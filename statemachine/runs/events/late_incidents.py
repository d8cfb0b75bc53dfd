"""The incidents of late events, and what a rescue or a dismissal does at the event's key.

An incident lists a late event like a WfRun, under an id that no run can have. That id has a home of its own, which
stores only where the event is. The event of a webhook is listed as its delivery, in the webhook's incident.
"""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, Step
from konik.api.pb.internal_pb2 import LateEventRef, LateEventReport
from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.limits.names import EVENT_PREFIX
from konik.statemachine.runs.events import guids, late_events, queues, webhook_deliveries
from konik.statemachine.runs.incidents import patterns, records
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp

_CAUSE: Final = b""
_LATE: Final = "the event came after a run had stopped waiting for its key. It still waits there for a rescue"

# In the home of the incident's member.


def find(context: Context, member: WfRunId) -> LateEventRef | None:
    raw = context.txn.get(_key(context, member))
    return None if raw is None else LateEventRef.FromString(raw)


@late_events.REPORT.on_receipt()
def _on_reported(context: Context, report: LateEventReport) -> None:
    context.txn.put(_key(context, report.member), report.event.SerializeToString(deterministic=True))
    if (delivery := webhook_deliveries.find(context, report.member)) is not None:
        webhook_deliveries.fail(context, delivery, _LATE)
        return
    name = report.event.id.external_event_def_id.name
    step = Step(kind=Step.EVENT, name=name, label=f"event {name}")
    member = IncidentRun(wf_run_id=report.member, error=patterns.excerpt(report.error), rescuable=True)
    set_timestamp(member.time, context.now_ms)
    records.join(context, _CAUSE, Incident(wf_spec_name=EVENT_PREFIX + name, step=step, pattern=_LATE), member)


@late_events.WITHDRAW.on_receipt()
def _on_withdrawn(context: Context, report: LateEventReport) -> None:
    """A delivery leaves its incident when it learns the outcome of its event."""
    context.txn.delete(_key(context, report.member))
    if webhook_deliveries.find(context, report.member) is None:
        records.leave(context, keys.wf_run(context.tenant, report.member), _CAUSE)


def resolve(context: Context, member: WfRunId, event: LateEventRef, *, is_abort: bool) -> None:
    """Takes a late event out of its incident, and has its key delete it or offer it again."""
    context.txn.delete(_key(context, member))
    if (delivery := webhook_deliveries.find(context, member)) is None:
        records.leave(context, keys.wf_run(context.tenant, member), _CAUSE)
    elif is_abort:
        webhook_deliveries.finish(context, delivery, WebhookDelivery.DISMISSED)
    else:
        webhook_deliveries.start_waiting(context, delivery)
    context.send(_on_dismissed if is_abort else _on_rescued, event)


def _key(context: Context, member: WfRunId) -> bytes:
    return keys.wf_run(context.tenant, member) + keys.PART_LATE_EVENT


# In the key's home. An event that is not found is on its way to a run, and is reported again if that declines it.


@messages.on("RescueLateEvent", LateEventRef)
def _on_rescued(context: Context, ref: LateEventRef) -> None:
    if (event := late_events.take(context, ref.id, ref.arrival)) is not None:
        late_events.renew(context, event)
        queues.offer_again(context, event)


@messages.on("DismissLateEvent", LateEventRef)
def _on_dismissed(context: Context, ref: LateEventRef) -> None:
    if (event := late_events.take(context, ref.id, ref.arrival)) is not None:
        guids.on_event_removed(context, event, webhook_deliveries.DELETED)
