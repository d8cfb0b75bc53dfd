"""The external events of a WfRun. They are stored on arrival, and claimed by the NodeRuns that wait for them."""

from itertools import islice, product

from konik.api.pb.external_event_pb2 import CorrelatedEvent, CorrelatedEventConfig, ExternalEvent, ExternalEventDef
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import CorrelationWait, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    EXTERNAL_EVENTS,
    external_event_def_key,
    external_event_key,
    external_event_part,
)
from konik.statemachine.timing import timers

_SEQUENCE_BYTES = 20
"""The length of the key suffix that sorts unclaimed events by arrival: time, log index and a counter."""

_FIELD_BYTES_MAX = 8
"""An upper bound for the tag and length that protobuf adds to an embedded message."""


def wait_request(node_run: NodeRun) -> CorrelationWait:
    """Returns how a NodeRun identifies its wait to the correlation key."""
    waiting = node_run.external_event
    return CorrelationWait(
        external_event_def=waiting.external_event_def_id.name, key=waiting.correlation_key, node_run_id=node_run.id
    )


def addressed_copy(context: Context, event: CorrelatedEvent, to: NodeRunId) -> ExternalEvent:
    """Returns a new ExternalEvent with the content of a correlated one. Only that NodeRun may claim it."""
    copy = ExternalEvent(content=event.content)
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


def store(context: Context, event: ExternalEvent, *, expires: bool = True) -> None:
    """Stores a new event. It stays until its retention expires or its WfRun is deleted, and can be claimed once."""
    set_timestamp(event.created_at, context.now_ms)
    event_key = external_event_key(context.tenant, event.id)
    context.create(EXTERNAL_EVENTS, event_key, event)
    place = keys.long(context.now_ms) + keys.long(context.index) + keys.number(context.next_number())
    context.txn.put(_list_of(context, event) + place, event.id.guid.encode())
    event_def = _def(context, event.id.external_event_def_id.name)
    if expires and event_def is not None and event_def.retention_policy.HasField("seconds_after_put"):
        due = context.now_ms + event_def.retention_policy.seconds_after_put * 1000
        timers.start(context, due, event_key, Timer(event_retention=event.id, subject_created_ms=context.now_ms))


def claim(run: Run, node_run: NodeRun, latest_ms: int = limits.TIME_MS_MAX) -> ExternalEvent | None:
    """Claims the earliest unclaimed event that this NodeRun may take, if it arrived by `latest_ms`."""
    txn, id = run.context.txn, node_run.id
    name = node_run.external_event.external_event_def_id.name
    earliest = claimable(run.context, run.prefix, node_run)
    if not earliest:
        return None
    place, guid = min(earliest, key=lambda found: found[0][-_SEQUENCE_BYTES:])
    event_key = run.prefix + external_event_part(name, guid.decode())
    event = run.context.load(EXTERNAL_EVENTS, event_key)
    if event is None:
        raise AssertionError(f"the unclaimed event {guid.decode()} is not stored")
    if milliseconds(event.created_at) > latest_ms:
        return None
    txn.delete(place)
    event.claimed = True
    event.thread_run_number = id.thread_run_number
    event.node_run_position = id.position
    run.context.save(EXTERNAL_EVENTS, event_key, event)
    return event


def claimable(context: Context, run: bytes, node_run: NodeRun) -> list[tuple[bytes, bytes]]:
    """Returns the first entry of each list of events that the NodeRun may claim. `run` is its WfRun's prefix."""
    id, name = node_run.id, node_run.external_event.external_event_def_id.name
    lists = [_list_prefix(run, name, *to) for to in product((None, id.thread_run_number), (None, id.position))]
    return [found for unclaimed in lists if (found := context.txn.first(unclaimed, keys.after(unclaimed))) is not None]


def has_unaddressed(run: Run, event_def: str) -> bool:
    """Returns whether there is an unclaimed event of that name which any thread may claim."""
    unclaimed = _list_prefix(run.prefix, event_def, None, None)
    return run.context.txn.first(unclaimed, keys.after(unclaimed)) is not None


def has_backlog(context: Context, event: ExternalEvent, length: int) -> bool:
    """Returns whether at least `length` unclaimed events have the same WfRun, name and address as this one."""
    unclaimed = _list_of(context, event)
    return any(islice(context.txn.scan(unclaimed, keys.after(unclaimed)), length - 1, length))


def claim_as_interrupt(context: Context, event: ExternalEvent) -> None:
    """Marks an event that has interrupted a thread as claimed, so that no NodeRun can claim it."""
    _remove_from_list(context, event)
    event.claimed = True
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


def config_of(context: Context, name: str) -> CorrelatedEventConfig:
    """Returns the settings of that kind of event. They are empty if its definition was deleted."""
    event_def = _def(context, name)
    return CorrelatedEventConfig() if event_def is None else event_def.correlated_event_config


def _def(context: Context, name: str) -> ExternalEventDef | None:
    return context.load(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))


def _list_of(context: Context, event: ExternalEvent) -> bytes:
    thread = event.thread_run_number if event.HasField("thread_run_number") else None
    position = event.node_run_position if event.HasField("node_run_position") else None
    run = keys.wf_run(context.tenant, event.id.wf_run_id)
    return _list_prefix(run, event.id.external_event_def_id.name, thread, position)


def _list_prefix(run: bytes, event_def: str, thread: int | None, position: int | None) -> bytes:
    """Returns the key prefix of the unclaimed events with that name, thread and position. None stands for any.

    With one list for each address, a claim reads four keys and never scans events that are for other NodeRuns.
    """
    return run + keys.PART_UNCLAIMED_EVENT + keys.text(event_def) + _address(thread) + _address(position)


def _address(number: int | None) -> bytes:
    return b"\0" if number is None else b"\1" + number.to_bytes(4, "big", signed=True)
