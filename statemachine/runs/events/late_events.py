"""Late events: those that come after a wait for their key has ended, while its run is kept and no run waits.

A late event is first stored like any other, but only a run that has started before it may take it. It is *set aside*
when it has waited for a day, when a later run waits for the key, or when a newer event needs its place. It is then in
an incident (`late_incidents.py`), blocks nothing and does not expire, and an earlier run can still take it.

The events that are set aside are stored in the key's home, in the order of their arrival. `queues` moves them.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.external_event_pb2 import CorrelatedEvent, Lateness
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.internal_pb2 import LateEventRef, LateEventReport, Timer
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs.events import external_events
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import KEY_GUARDS, event_queue_key, key_guard_key
from konik.statemachine.timing import timers
from konik.statemachine.topology import routes

REPORT: Final = messages.MessageKind("ReportLateEvent", LateEventReport)
WITHDRAW: Final = messages.MessageKind("WithdrawLateEvent", LateEventReport)


def mark(context: Context, event: CorrelatedEvent) -> bool:
    """Marks an event for which no run waits, if it is late. Returns whether it has changed the event."""
    if not version.LATE_EVENTS.is_active(context.txn) or event.HasField("late"):
        return False
    guard = context.load(KEY_GUARDS, key_guard_key(context.tenant, event.id))
    if guard is None or guard.kept_waits <= 0:
        return False
    # An event that came in time for a wait which has left it stays for the next run.
    if not event.may_be_doubled and milliseconds(event.created_at) <= guard.ended_ms:
        return False
    if not event.arrival or external_events.config_of(context, event.id.external_event_def_id.name).queue_limit:
        return False
    event.may_be_doubled = True
    event.late.CopyFrom(Lateness(after_run=guard.taken_by, is_key_masked=guard.is_key_masked))
    _start_timer(context, event)
    return True


def renew(context: Context, event: CorrelatedEvent) -> None:
    """Lets any run take a rescued event for a day."""
    event.may_be_doubled = False
    event.late.is_reported = False
    event.arrival = context.next_arrival()
    set_timestamp(event.created_at, context.now_ms)
    _start_timer(context, event)


def is_overdue(context: Context, event: CorrelatedEvent) -> bool:
    """Returns whether a late event has no time left to wait for a run."""
    return event.HasField("late") and (event.late.is_reported or _due_ms(event) <= context.now_ms)


def set_aside(context: Context, event: CorrelatedEvent) -> None:
    """Stores an event that has left its key's queue, and puts it into its incident."""
    _stop_timer(context, event)
    external_events.stop_expiry(context, event)
    event.may_be_doubled = True
    event.late.is_reported = True
    context.txn.put(_key(context, event.id, event.arrival), event.SerializeToString(deterministic=True))
    key = "its key" if event.late.is_key_masked else f"the key {event.id.key}"
    error = f"the event came after the run {event.late.after_run} had stopped waiting for {key}"
    ref = LateEventRef(id=event.id, arrival=event.arrival)
    context.send(REPORT, LateEventReport(member=_member(event), event=ref, error=error))


def stored(reader: Reader, id: CorrelatedEventId) -> Iterator[CorrelatedEvent]:
    """Yields the events that the key has set aside, the earliest first."""
    prefix = _key(reader, id, b"")
    return (CorrelatedEvent.FromString(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))


def take(context: Context, id: CorrelatedEventId, arrival: bytes) -> CorrelatedEvent | None:
    """Removes an event from those that are set aside, and returns it."""
    if (raw := context.txn.get(key := _key(context, id, arrival))) is None:
        return None
    context.txn.delete(key)
    return CorrelatedEvent.FromString(raw)


def take_since(context: Context, id: CorrelatedEventId, run_start: bytes) -> CorrelatedEvent | None:
    """Like `take`, for the earliest event that has come since a run's start and is not older than its TTL."""
    if not version.LATE_EVENTS.is_active(context.txn):
        return None
    config = external_events.config_of(context, id.external_event_def_id.name)
    oldest_ms = context.now_ms - config.ttl_seconds * 1000 + 1 if config.HasField("ttl_seconds") else 0
    prefix = _key(context, id, b"")
    found = context.txn.first(prefix + max(run_start, keys.long(max(oldest_ms, 0))), keys.after(prefix))
    return None if found is None else take(context, id, found[0].removeprefix(prefix))


def on_removed(context: Context, event: CorrelatedEvent) -> None:
    """Call it when a late event leaves its key for good."""
    _stop_timer(context, event)
    if event.late.is_reported:
        context.send(WITHDRAW, LateEventReport(member=_member(event)))


def _member(event: CorrelatedEvent) -> WfRunId:
    """Returns what an incident lists for the event. No run can have that id."""
    if event.HasField("delivery"):
        return event.delivery
    return WfRunId(id=f"event~{routes.id_from(event.id.SerializeToString(deterministic=True) + event.arrival)}")


def _due_ms(event: CorrelatedEvent) -> int:
    return milliseconds(event.created_at) + limits.LATE_EVENT_MS


def _start_timer(context: Context, event: CorrelatedEvent) -> None:
    timers.start(context, _due_ms(event), _key(context, event.id, event.arrival), Timer(late_event=event.id))


def _stop_timer(context: Context, event: CorrelatedEvent) -> None:
    timers.stop(context, _due_ms(event), _key(context, event.id, event.arrival), may_be_far=False)


def _key(reader: Reader, id: CorrelatedEventId, arrival: bytes) -> bytes:
    return event_queue_key(reader.tenant, id) + b"\xfc" + arrival
