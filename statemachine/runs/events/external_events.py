"""The external events of a WfRun. They are stored on arrival, and claimed by the NodeRuns that wait for them."""

from itertools import islice, product
from operator import itemgetter
from typing import Any, NamedTuple

from konik.api.pb.external_event_pb2 import CorrelatedEvent, CorrelatedEventConfig, ExternalEvent, ExternalEventDef
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import CorrelationWait, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EXTERNAL_EVENT_DEFS,
    EXTERNAL_EVENTS,
    correlated_event_key,
    external_event_def_key,
    external_event_key,
    external_event_part,
)
from konik.statemachine.timing import timers

TOO_EARLY = "it was sent before the run started"
EXPIRED = "it expired before the run received it"

_SEQUENCE_BYTES = 20
"""The length of the key suffix that sorts unclaimed events by arrival (`Context.next_arrival`)."""
_TIME_BYTES = 8
_ANY = b"\0"
"""The address of an event that any thread, or any position, may claim."""

_FIELD_BYTES_MAX = 8
"""An upper bound for the tag and length that protobuf adds to an embedded message."""


def wait_request(node_run: NodeRun) -> CorrelationWait:
    """Returns how a NodeRun identifies its wait to the correlation key."""
    waiting = node_run.external_event
    return CorrelationWait(
        external_event_def=waiting.external_event_def_id.name,
        key=waiting.correlation_key,
        node_run_id=node_run.id,
        earliest_arrival=waiting.earliest_arrival,
        run_start=waiting.run_start,
    )


def sender_of(event: ExternalEvent | CorrelatedEvent) -> dict[str, Any]:
    """Returns the fields that name the sender, which every copy of an event keeps."""
    return {"caller": event.caller, "sending_run": event.sending_run}


def addressed_copy(context: Context, event: CorrelatedEvent, to: NodeRunId) -> ExternalEvent:
    """Returns a new ExternalEvent with the content of a correlated one. Only that NodeRun may claim it."""
    copy = ExternalEvent(content=event.content, **sender_of(event))
    copy.id.wf_run_id.CopyFrom(to.wf_run_id)
    copy.id.external_event_def_id.CopyFrom(event.id.external_event_def_id)
    copy.id.guid = context.new_id()
    copy.thread_run_number = to.thread_run_number
    copy.node_run_position = to.position
    return copy


def copies_for(context: Context, event: CorrelatedEvent, waiters: list[tuple[bytes, bytes]]) -> list[ExternalEvent]:
    """Unregisters these stored waiters, and returns a copy for each. `event` lists the copies as far as they fit."""
    copies, size = [], event.ByteSize()
    for waiter, node_run_id in waiters:
        context.txn.delete(waiter)
        copies.append(copy := addressed_copy(context, event, NodeRunId.FromString(node_run_id)))
        size += copy.id.ByteSize() + _FIELD_BYTES_MAX
        if size <= limits.OBJECT_BYTES_MAX and len(event.external_events) < limits.FORWARDED_LISTED_MAX:
            event.external_events.append(copy.id)
    return copies


def store(context: Context, event: ExternalEvent, *, expires: bool = True, arrival: bytes = b"") -> None:
    """Stores a new event. It stays until its retention expires or its WfRun is deleted, and can be claimed once.

    An event that returns from a batch keeps its `arrival`.
    """
    set_timestamp(event.created_at, created_ms := time_of(arrival) if arrival else context.now_ms)
    event_key = external_event_key(context.tenant, event.id)
    context.create(EXTERNAL_EVENTS, event_key, event)
    context.txn.put(_list_of(context, event) + (arrival or context.next_arrival()), event.id.guid.encode())
    event_def = _def(context, event.id.external_event_def_id.name)
    if expires and event_def is not None and event_def.retention_policy.HasField("seconds_after_put"):
        due = context.now_ms + event_def.retention_policy.seconds_after_put * 1000
        timers.start(context, due, event_key, Timer(event_retention=event.id, subject_created_ms=created_ms))


class Unclaimed(NamedTuple):
    """An entry in a list of unclaimed events. Entries sort by `arrival`, which for a copy is that of the original."""

    arrival: bytes
    place: bytes
    name: str
    guid: str

    def load(self, run: Run) -> ExternalEvent:
        return run.context.load_existing(EXTERNAL_EVENTS, run.prefix + external_event_part(self.name, self.guid))


def time_of(arrival: bytes) -> int:
    """Returns the milliseconds of an arrival."""
    return int.from_bytes(arrival[:_TIME_BYTES], "big")


def next_for(run: Run, node_run: NodeRun, latest_ms: int = limits.TIME_MS_MAX) -> Unclaimed | None:
    """Returns the earliest unclaimed event that this NodeRun may take, if it was stored by `latest_ms`."""
    waiting, found = node_run.external_event, []
    for place, guid in claimable(run.context, run.prefix, node_run):
        if time_of(stored := place[-_SEQUENCE_BYTES:]) <= latest_ms:
            arrival = waiting.offered_arrival if guid.decode() == waiting.offered_guid else b""
            found.append(Unclaimed(arrival or stored, place, waiting.external_event_def_id.name, guid.decode()))
    return min(found, default=None)


def next_interrupt(run: Run) -> Unclaimed | None:
    """Returns the earliest unclaimed event for which thread 0 has a handler."""
    found = []
    for name, thread in product(run.plan.entrypoint.interrupts, (None, 0)):
        unclaimed = _list_prefix(run.prefix, name, thread, None)
        if (first := run.context.txn.first(unclaimed, keys.after(unclaimed))) is not None:
            found.append(Unclaimed(first[0][-_SEQUENCE_BYTES:], first[0], name, first[1].decode()))
    return min(found, default=None)


def unclaimed_of(run: Run, count_max: int) -> list[ExternalEvent]:
    """Returns the run's unclaimed events in the order of their arrival, but no more than `count_max`."""
    events, lists = run.prefix + keys.PART_EXTERNAL_EVENT, run.prefix + keys.PART_UNCLAIMED_EVENT
    found = []
    for place, guid in list(islice(run.context.scan(lists, keys.after(lists)), count_max)):
        name = place[len(lists) : keys.end_of_text(place, len(lists))]
        event = run.context.load_existing(EXTERNAL_EVENTS, events + name + keys.text(guid.decode()))
        found.append((place[-_SEQUENCE_BYTES:], event))
    return [event for _, event in sorted(found, key=itemgetter(0))]


def claim(run: Run, node_run: NodeRun, found: Unclaimed) -> ExternalEvent:
    """Gives the NodeRun the event that `next_for` has found."""
    id, event = node_run.id, found.load(run)
    run.context.txn.delete(found.place)
    event.claimed = True
    event.thread_run_number = id.thread_run_number
    event.node_run_position = id.position
    run.context.save(EXTERNAL_EVENTS, run.prefix + external_event_part(found.name, found.guid), event)
    node_run.external_event.external_event_id.CopyFrom(event.id)
    node_run.external_event.event_time.CopyFrom(event.created_at)
    return event


def claimable(context: Context, run: bytes, node_run: NodeRun) -> list[tuple[bytes, bytes]]:
    """Returns the first entry of each list of events that the NodeRun may claim. `run` is its WfRun's prefix."""
    id, name = node_run.id, node_run.external_event.external_event_def_id.name
    all_lists = _lists_prefix(run, name)
    if (first := context.txn.first(all_lists, stop := keys.after(all_lists))) is None:
        return []
    found = []
    # The lists are in the order of their keys, so one read passes all the empty ones before the entry that it finds.
    for thread, position in product((_ANY, _address(id.thread_run_number)), (_ANY, _address(id.position))):
        unclaimed = all_lists + thread + position
        if first[0] < unclaimed and (first := context.txn.first(unclaimed, stop)) is None:
            break
        if first[0].startswith(unclaimed):
            found.append(first)
    return found


def has_unaddressed(run: Run, event_def: str) -> bool:
    """Returns whether there is an unclaimed event of that name which any thread may claim."""
    unclaimed = _list_prefix(run.prefix, event_def, None, None)
    return run.context.txn.first(unclaimed, keys.after(unclaimed)) is not None


def has_backlog(context: Context, event: ExternalEvent, length: int) -> bool:
    """Returns whether at least `length` unclaimed events have the same WfRun, name and address as this one."""
    unclaimed = _list_of(context, event)
    if length == 1:
        return context.txn.first(unclaimed, keys.after(unclaimed)) is not None
    return any(islice(context.txn.scan(unclaimed, keys.after(unclaimed)), length - 1, length))


def claim_as_interrupt(context: Context, event: ExternalEvent) -> None:
    """Marks an event that has interrupted a thread as claimed, so that no NodeRun can claim it."""
    _remove_from_list(context, event)
    event.claimed = True
    context.save(EXTERNAL_EVENTS, external_event_key(context.tenant, event.id), event)


def start_of(run: Run) -> bytes:
    """Returns the run's start as an arrival. A run of an earlier release knows only its millisecond."""
    return run.wf_run.start_arrival or keys.long(milliseconds(run.wf_run.start_time))


def drop_early(run: Run) -> None:
    """Drops the events that were sent to a run's id before its start, if the version that it has just got asks so."""
    for name in run.plan.events_since_start:
        unclaimed = _list_prefix(run.prefix, name, None, None)
        for place, guid in list(run.context.txn.scan(unclaimed, unclaimed + start_of(run))):
            event = Unclaimed(b"", place, name, guid.decode()).load(run)
            event.dropped_reason = TOO_EARLY
            claim_as_interrupt(run.context, event)


def unclaim(context: Context, event: ExternalEvent) -> None:
    """Reverts `claim_as_interrupt`."""
    place = keys.long(milliseconds(event.created_at)) + context.next_arrival()[_TIME_BYTES:]
    context.txn.put(_list_of(context, event) + place, event.id.guid.encode())
    event.claimed = False
    context.save(EXTERNAL_EVENTS, external_event_key(context.tenant, event.id), event)


def forget_unclaimed(context: Context, event: ExternalEvent) -> None:
    """Deletes an unclaimed event."""
    _remove_from_list(context, event)
    context.remove(EXTERNAL_EVENTS, external_event_key(context.tenant, event.id))


def _remove_from_list(context: Context, event: ExternalEvent) -> None:
    same_time = _list_of(context, event) + keys.long(milliseconds(event.created_at))
    for place, guid in context.txn.scan(same_time, keys.after(same_time)):
        if guid.decode() == event.id.guid:
            context.txn.delete(place)
            break


def stop_expiry(context: Context, event: CorrelatedEvent) -> None:
    """Removes the timer of an event that leaves a key without a queue. It would keep the key stored until its TTL."""
    config = config_of(context, event.id.external_event_def_id.name)
    if config.HasField("ttl_seconds") and not config.queue_limit and version.ERASURE.is_active(context.txn):
        key = correlated_event_key(context.tenant, event.id)
        if context.load(CORRELATED_EVENTS, key) in (None, event):  # A later event can have the same due time.
            timers.stop(context, milliseconds(event.created_at) + config.ttl_seconds * 1000, key, may_be_far=False)


def config_of(context: Context, name: str) -> CorrelatedEventConfig:
    """Returns the settings of that kind of event. They are empty if its definition was deleted."""
    event_def = _def(context, name)
    return CorrelatedEventConfig() if event_def is None else event_def.correlated_event_config


def _def(context: Context, name: str) -> ExternalEventDef | None:
    return context.definition(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))


def _list_of(context: Context, event: ExternalEvent) -> bytes:
    thread = event.thread_run_number if event.HasField("thread_run_number") else None
    position = event.node_run_position if event.HasField("node_run_position") else None
    run = keys.wf_run(context.tenant, event.id.wf_run_id)
    return _list_prefix(run, event.id.external_event_def_id.name, thread, position)


def _list_prefix(run: bytes, event_def: str, thread: int | None, position: int | None) -> bytes:
    """Returns the key prefix of the unclaimed events with that name, thread and position. None stands for any.

    With one list for each address, a claim reads four keys and never scans events that are for other NodeRuns.
    """
    return _lists_prefix(run, event_def) + _address(thread) + _address(position)


def _lists_prefix(run: bytes, event_def: str) -> bytes:
    return run + keys.PART_UNCLAIMED_EVENT + keys.text(event_def)


def _address(number: int | None) -> bytes:
    return _ANY if number is None else b"\1" + number.to_bytes(4, "big", signed=True)
