"""Keeps a doubled or late event from reaching the next run with its key.

A wait that ends tells its key, which then has a *guard*. For a day, the key accepts a further event only if a live run
may take it: one that waits for it, a *taker* that has waited and whose code may wait again, or a run that has started
since the last event was taken, has the key in its id or its variables, and is on its way to a wait.

The last two need not come to this key, and a paused run may still hold the first event when the second comes. An event
that is accepted then is marked, and a run that starts later records it as dropped (`queues.advance`).

The guard outlasts the day for as long as a run keeps one of those waits, and makes an event late (`late_events.py`).
Before language version 9, only a wait that has taken an event guards its key, and only for the day.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, islice, product

from konik.api.pb.enums_pb2 import HALTED, RUNNING, STARTING
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.internal_pb2 import CorrelationWaiter, KeyGuard, TakenEvent, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.plan import further_waits
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.events import external_events, guids, late_events, loans, memory, queues, receivers
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EXTERNAL_EVENT_DEFS,
    KEY_GUARDS,
    VARIABLES,
    correlated_event_key,
    correlation_waiters_prefix,
    external_event_def_key,
    key_guard_key,
)
from konik.statemachine.timing import timers

# In the run's home.


def on_taken(context: Context, wait: NodeRun, taker: Run | None) -> None:
    """Guards the key of a wait that has taken its event. `taker` is the run that may wait for it again."""
    taken = _notice(wait, taker, context.now_ms)
    taken.guid = wait.external_event.sent_guid
    context.send(_on_taken, taken)


def on_unanswered(context: Context, wait: NodeRun, taker: Run | None, ended_ms: int) -> None:
    """Like `on_taken`, for a wait that has ended without an event. It could take one until `ended_ms`."""
    notice = _notice(wait, taker, ended_ms)
    notice.is_unanswered = True
    context.send(_on_taken, notice)


def _notice(wait: NodeRun, taker: Run | None, ended_ms: int) -> TakenEvent:
    """The caller must save the wait."""
    waiting = wait.external_event
    notice = TakenEvent(id=_key_of(wait))
    if taker is not None:
        notice.taker = keys.wf_run_text(taker.wf_run.id)
        _hold(taker, notice.SerializeToString(deterministic=True))
    notice.taken_by = keys.wf_run_text(wait.id.wf_run_id)
    if waiting.guards_key:
        notice.ended_ms = ended_ms
        notice.is_key_masked = waiting.mask_correlation_key
        notice.is_kept = not waiting.keeps_guard  # A rescued wait ends a second time.
        waiting.keeps_guard = True
    return notice


def _key_of(wait: NodeRun) -> CorrelatedEventId:
    waiting = wait.external_event
    return CorrelatedEventId(key=waiting.correlation_key, external_event_def_id=waiting.external_event_def_id)


def on_wait_deleted(context: Context, wait: NodeRun) -> None:
    """A wait that is still open ends with its deletion, and guards its key only for the day."""
    waiting = wait.external_event
    if waiting.guards_key and waiting.HasField("correlation_key") and not wait.HasField("end_time"):
        on_unanswered(context, wait, None, context.now_ms)
    release_wait(context, wait)


def release_wait(context: Context, wait: NodeRun) -> None:
    """Tells the key that the run no longer keeps this wait, if it counts in the guard."""
    if wait.external_event.keeps_guard:
        context.send(_on_wait_released, _key_of(wait))


def on_wait_dropped(context: Context, run: bytes, wait: NodeRun) -> None:
    """A run that drops its history keeps the guards of its latest waits. `run` is its key prefix."""
    if wait.external_event.keeps_guard:
        prefix, row = run + keys.PART_KEPT_GUARD, _key_of(wait).SerializeToString(deterministic=True)
        if memory.is_newest(context, prefix, row):  # A loop waits for one key again and again.
            release_dropped(context, row)
        elif (oldest := memory.append(context, prefix, row)) is not None:
            release_dropped(context, oldest)


def release_dropped(context: Context, row: bytes) -> None:
    context.send(_on_wait_released, CorrelatedEventId.FromString(row))


def _hold(run: Run, row: bytes) -> None:
    """The run lists only its latest keys. The others count it as a taker until their guards end."""
    prefix = run.prefix + keys.PART_HELD_KEY
    if not memory.is_newest(run.context, prefix, row):
        memory.append(run.context, prefix, row)
        run.wf_run.holds_event_keys = True
        run.save()


@wf_runs.RELEASE_EVENT_KEYS.on_receipt()
def _on_finished(context: Context, id: WfRunId) -> None:
    run = wf_runs.find(context, id)
    if run is None or not receivers.is_over(run):
        return
    prefix = run.prefix + keys.PART_HELD_KEY
    for key, row in list(context.txn.scan(prefix, keys.after(prefix))):
        context.txn.delete(key)
        release(context, row)


def release(context: Context, row: bytes) -> None:
    """Tells the key in a run's row that the run is no taker any more."""
    context.send(_on_released, TakenEvent.FromString(row))


# In the key's home.


def _find(context: Context, id: CorrelatedEventId) -> KeyGuard | None:
    return context.load(KEY_GUARDS, key_guard_key(context.tenant, id))


def _save(context: Context, id: CorrelatedEventId, guard: KeyGuard) -> None:
    is_needed = guard.until_ms or guard.kept_waits
    context.save(KEY_GUARDS, key_guard_key(context.tenant, id), guard if is_needed else None)


def is_recent(context: Context, id: CorrelatedEventId) -> bool:
    """Returns whether a wait for the key has ended within the last day."""
    return (guard := _find(context, id)) is not None and bool(guard.until_ms)


def digest_of_taken(context: Context, event: CorrelatedEvent) -> bytes | None:
    """Like `guids.digest_of`, for the last event that a run has taken. That run may be deleted by now."""
    guard = _find(context, event.id) if event.guid else None
    return guard.digest if guard is not None and guard.guid == event.guid else None


def require_taker(context: Context, id: CorrelatedEventId, workflows: Sequence[str]) -> None:
    """Raises FAILED_PRECONDITION if no live run of these workflows may take the event of a guarded key.

    Call it only if no run waits for the key.
    """
    guard, name = _find(context, id), id.external_event_def_id.name
    if guard is None or not guard.until_ms or guard.takers:
        return
    newer = islice(_started_since(context, workflows, guard.taken_arrival), limits.NEWER_RUNS_CHECKED_MAX)
    later = (run for run in newer if external_events.start_of(run) > guard.taken_arrival)
    if not any(_is_before_wait(run, name) and _mentions(run, id.key) for run in later):
        verb = "taken" if guard.taken_arrival else "stopped waiting for"
        raise failed_precondition(
            f"a run has {verb} the event {name} with this key in the last 24 hours, and no "
            "run waits for another one. To keep it for a later run, declare the event with before_run=True, or with "
            "a queue"
        )


def earliest_taker(context: Context, id: CorrelatedEventId, root: WfRunId) -> bytes | None:
    """Returns the earliest start of a live run that may take the key's event, or None. The root's family is left out.

    The start is empty if it is not known, or if the run also takes the events from before it.
    """
    name, family = id.external_event_def_id.name, f"{keys.wf_run_text(root)}_"
    if any(not f"{taker}_".startswith(family) for taker in (_find(context, id) or KeyGuard()).takers):
        return b""
    prefix = correlation_waiters_prefix(context.tenant, name, id.key)
    waiters = islice(context.scan(prefix, keys.after(prefix)), limits.FORWARDED_PER_TRANSACTION_MAX)
    starts = [CorrelationWaiter.FromString(raw).run_start for _, raw in waiters]
    if (event_def := context.load(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))) is not None:
        live = islice(_started_since(context, event_def.declared.waiting_workflows, b""), limits.NEWER_RUNS_CHECKED_MAX)
        starts += (
            external_events.start_of(run) for run in live if _is_before_wait(run, name) and _mentions(run, id.key)
        )
    return min(starts, default=None)


def _started_since(context: Context, workflows: Sequence[str], arrival: bytes) -> Iterator[Run]:
    """Yields this partition's live runs from the arrival's millisecond on. Their homes are only read."""
    for workflow, status in product(workflows, (RUNNING, HALTED, STARTING)):
        prefix = indexes.wf_runs(context.tenant, workflow, status=status)
        for _, raw in context.scan_back(prefix + keys.long(external_events.time_of(arrival)), keys.after(prefix)):
            if (run := wf_runs.find(context, WfRunId.FromString(raw))) is not None:
                yield run


def _is_before_wait(run: Run, event: str) -> bool:
    """A run that stands at a wait for the event has another key."""
    step = run.find_node_run(0, run.threads[0].current_node_position) or NodeRun()
    if step.external_event.external_event_def_id.name == event:
        return False
    return further_waits.may_follow(run.plan, step.thread_spec_name, step.node_name, event)


def _mentions(run: Run, key: str) -> bool:
    """Any other run is most likely another customer's, and the sender must learn that nobody takes the event."""
    prefix = run.prefix + keys.PART_VARIABLE
    values = (VARIABLES.parse(raw).value for _, raw in run.context.scan(prefix, keys.after(prefix)))
    texts = (str(value.int) if value.HasField("int") else value.str or value.json_obj for value in values)
    return any(key in text for text in chain([keys.wf_run_text(run.wf_run.id)], texts))


def follows_closely(context: Context, id: CorrelatedEventId) -> bool:
    """Returns whether the key is guarded, or will be if a run takes the event that it was offered."""
    guard = _find(context, id)
    is_guarded = guard is not None and (bool(guard.until_ms) or guard.kept_waits > 0)
    return is_guarded or queues.find(context, id) is not None or loans.exist(context, id)


@messages.on("GuardCorrelationKey", TakenEvent)
def _on_taken(context: Context, taken: TakenEvent) -> None:
    key, until_ms = key_guard_key(context.tenant, taken.id), context.now_ms + limits.DOUBLED_EVENT_MS
    guard = _find(context, taken.id) or KeyGuard()
    if not guard.until_ms:
        guard.timer_ms = until_ms
        timers.start(context, until_ms, key, Timer(key_guard=taken.id))
    guard.until_ms = until_ms
    guard.taken_by = taken.taken_by
    guard.kept_waits += taken.is_kept
    guard.ended_ms = max(guard.ended_ms, taken.ended_ms)
    guard.is_key_masked |= taken.is_key_masked
    if not taken.is_unanswered:
        guard.guid = taken.guid
        if version.REUSED_EVENT_IDS.is_active(context.txn):
            guard.digest = guids.digest_of(context, taken.id, taken.guid) or b""
        guard.taken_arrival = context.next_arrival()
    if taken.taker and taken.taker not in guard.takers:
        guard.takers.append(taken.taker)
        del guard.takers[: -limits.KEY_TAKERS_MAX]
    context.save(KEY_GUARDS, key, guard)
    if taken.ended_ms:
        _mark_stored_event(context, taken.id)


def _mark_stored_event(context: Context, id: CorrelatedEventId) -> None:
    """The key learns late of the end of a wait in a paused run, or in another partition."""
    event = context.load(CORRELATED_EVENTS, key := correlated_event_key(context.tenant, id))
    if event is not None and not receivers.has_waiter(context, id) and late_events.mark(context, event):
        context.save(CORRELATED_EVENTS, key, event)


@messages.on("ReleaseEndedWait", CorrelatedEventId)
def _on_wait_released(context: Context, id: CorrelatedEventId) -> None:
    guard = _find(context, id) or KeyGuard()
    guard.kept_waits -= 1
    _save(context, id, guard)


@messages.on("ReleaseCorrelationKey", TakenEvent)
def _on_released(context: Context, taken: TakenEvent) -> None:
    if (guard := _find(context, taken.id)) is not None and taken.taker in guard.takers:
        guard.takers.remove(taken.taker)
        context.save(KEY_GUARDS, key_guard_key(context.tenant, taken.id), guard)


def on_erased(context: Context, id: CorrelatedEventId, run: WfRunId) -> None:
    """Ends the guard's day, unless it also protects another run. The guard goes with the last wait that keeps it."""
    name = keys.wf_run_text(run)
    if (guard := _find(context, id)) is not None and {guard.taken_by, *guard.takers} == {name}:
        timers.stop(context, guard.timer_ms, key_guard_key(context.tenant, id), may_be_far=False)
        _end_day(context, id, guard)


def _end_day(context: Context, id: CorrelatedEventId, guard: KeyGuard) -> None:
    for field in ("until_ms", "timer_ms", "guid", "digest", "takers", "taken_arrival"):
        guard.ClearField(field)
    _save(context, id, guard)


@timers.on("key_guard")
def _on_guard_due(context: Context, id: CorrelatedEventId, created_ms: int) -> None:
    """A guard has one timer, which follows `until_ms` only when it fires."""
    del created_ms
    key = key_guard_key(context.tenant, id)
    if (guard := _find(context, id)) is not None and guard.until_ms > context.now_ms:
        timers.start(context, guard.until_ms, key, Timer(key_guard=id))
        guard.timer_ms = guard.until_ms
        context.save(KEY_GUARDS, key, guard)
    else:
        _end_day(context, id, guard or KeyGuard())
