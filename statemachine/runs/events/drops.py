"""What becomes of the events that a WfRun has acknowledged, and that none of its code has received.

An event can be large and a run can have many, so each is changed in a transaction of its own.
"""

from collections.abc import Sequence

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId, NodeRunId
from konik.api.pb.internal_pb2 import EventOffer, SentGuid
from konik.statemachine import messages
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs import dispatch, wf_runs
from konik.statemachine.runs.events import external_events, guids, memory
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, WF_RUNS, external_event_key, wf_run_key, wf_spec_key


def drop(context: Context, id: ExternalEventId, reason: str) -> None:
    """Records why a queued interrupt will not be handled."""
    context.send(_on_drop, ExternalEvent(id=id, dropped_reason=reason))


@messages.on("DropInterrupt", ExternalEvent)
def _on_drop(context: Context, dropped: ExternalEvent) -> None:
    key = external_event_key(context.tenant, dropped.id)
    if (event := context.load(EXTERNAL_EVENTS, key)) is not None and event.claimed:
        event.dropped_reason = dropped.dropped_reason
        context.save(EXTERNAL_EVENTS, key, event)


def record_early(context: Context, event: CorrelatedEvent, waiter: NodeRunId) -> None:
    """Shows in the waiter's run that its key has dropped an event from before that run."""
    copy = external_events.addressed_copy(context, event, waiter)
    copy.created_at.CopyFrom(event.created_at)
    copy.claimed, copy.dropped_reason = True, external_events.TOO_EARLY
    if event.HasField("late"):  # Its key keeps the content, which belongs to an earlier run and goes with its erasure.
        copy.ClearField("content")
    guids.retain(context, event.id, event.guid)  # Otherwise a repetition would count as an event since the start.
    context.send(_on_early, EventOffer(id=event.id, event=copy, sent_guid=event.guid))


@messages.on("RecordEarlyEvent", EventOffer)
def _on_early(context: Context, early: EventOffer) -> None:
    if (run := wf_runs.find(context, early.event.id.wf_run_id)) is not None:
        context.create(EXTERNAL_EVENTS, external_event_key(context.tenant, early.event.id), early.event)
    if early.sent_guid:
        sent = SentGuid(id=early.id, guid=early.sent_guid)
        guids.on_event_dropped(context, None if run is None else run.prefix, sent)


def record_expired(run: Run, event: ExternalEvent) -> None:
    """Leaves a record without the content. It has a guid of its own, so that the event can be sent again."""
    context, reason = run.context, f"{external_events.EXPIRED}; its id was {event.id.guid}"
    record = ExternalEvent(id=event.id, created_at=event.created_at, claimed=True, dropped_reason=reason)
    record.MergeFrom(ExternalEvent(**external_events.sender_of(event)))
    record.id.guid = context.new_id()
    context.create(EXTERNAL_EVENTS, key := external_event_key(context.tenant, record.id), record)
    if (oldest := memory.append(context, run.prefix + keys.PART_EXPIRED_EVENT, key)) is not None:
        context.remove(EXTERNAL_EVENTS, oldest)


def give_back(context: Context, id: ExternalEventId) -> None:
    """Makes a queued interrupt unclaimed again, so that a rescue or a successor of its run finds it."""
    context.send(_on_give_back, id)


@messages.on("UnclaimInterrupt", ExternalEventId)
def _on_give_back(context: Context, id: ExternalEventId) -> None:
    if (event := context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, id))) is not None and event.claimed:
        external_events.unclaim(context, event)
        dispatch.announce(context, id)  # The run may have been rescued meanwhile.


def explain(reader: Reader, events: Sequence[ExternalEvent]) -> None:
    """Gives the unclaimed events of one finished run their `dropped_reason`, in the answer to a query.

    It is not stored, so the end of a run costs the same with any number of them, and a rescue has nothing to undo.
    """
    unclaimed = [event for event in events if not event.claimed and not event.dropped_reason]
    wf_run = reader.load(WF_RUNS, wf_run_key(reader.tenant, unclaimed[0].id.wf_run_id)) if unclaimed else None
    if wf_run is None or wf_run.status not in TERMINAL:
        return
    plan = reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    reason = f"the run {'completed' if wf_run.status == COMPLETED else 'failed'} before it received the event"
    for event in unclaimed:
        # LittleHorse leaves an unclaimed event as it is, so its runs get a reason only for Konik's `outlives_run`.
        if event.outlives_run or (plan is not None and plan.semantics.reserves_events):
            event.dropped_reason = reason
