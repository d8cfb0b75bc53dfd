"""Decides what a schedule does when a time is due, and when one of its runs has finished."""

from konik.api.pb.enums_pb2 import ERROR, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import ScheduledRunReport, ScheduledRunRequest, ScheduledStart
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.api.pb.schedules_pb2 import (
    OVERLAP_ALLOW,
    OVERLAP_QUEUE,
    OVERLAP_REPLACE,
    Firing,
    ScheduledBy,
    ScheduleState,
)
from konik.statemachine import limits, meta, version
from konik.statemachine.commands.schedules import runs
from konik.statemachine.commands.schedules.schedule import Schedule
from konik.statemachine.context import Context
from konik.statemachine.queries.schedules import state_in_timer
from konik.statemachine.runs import ids
from konik.statemachine.runs.wf_runs import REPORT_TO_SCHEDULE
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    SCHEDULE_STATES,
    SCHEDULED_WF_RUNS,
    schedule_state_key,
    scheduled_wf_run_key,
)
from konik.statemachine.timing import timers, working_days
from konik.statemachine.topology import routing, slots


@timers.on("scheduled_start")
def _on_timer(context: Context, timer: ScheduledStart, created_ms: int) -> None:
    definition = context.load(SCHEDULED_WF_RUNS, scheduled_wf_run_key(context.tenant, timer.id))
    if definition is None or milliseconds(definition.created_at) != created_ms:
        return
    state = context.load(SCHEDULE_STATES, schedule_state_key(context.tenant, timer.id)) or state_in_timer(timer)
    schedule, time_ms = Schedule(context, definition, state), timer.moment_ms
    if schedule.next_ms != time_ms:
        return
    if not version.SCHEDULE_STATE.is_active(context.txn):
        _legacy_fire(schedule, time_ms)
        return
    now_ms = meta.now_ms(context.txn)
    if (
        definition.HasField("options")
        and context.now_ms == schedule.due_ms(time_ms) < now_ms - limits.SCHEDULE_LAG_MS_MAX
    ):
        # A handler runs at its timer's due time. A run that started then would have used up its timeouts.
        schedule.start_timer(time_ms)
    else:
        schedule.start_timer(_catch_up(schedule, time_ms, now_ms))
    schedule.save()


def _catch_up(schedule: Schedule, time_ms: int, now_ms: int) -> int | None:
    """Skips a batch of due times, or up to the first one that counts, which then fires. Returns the next time."""
    for _ in range(limits.SCHEDULE_SKIPPED_PER_BATCH):
        next_ms = schedule.time_after(time_ms)
        is_latest = next_ms is None or schedule.due_ms(next_ms) > now_ms
        if schedule.state.paused:
            _skip(schedule.state, time_ms, Firing.SKIPPED_PAUSED)
        elif _is_missed(schedule, now_ms - schedule.due_ms(time_ms), is_latest):
            _skip(schedule.state, time_ms, Firing.SKIPPED_MISSED)
        else:
            _fire(schedule, time_ms)
            break
        if next_ms is None or is_latest:
            break
        time_ms = next_ms
    return next_ms


def fire_early(schedule: Schedule, time_ms: int) -> None:
    """Fires a time that has passed, without waiting for the rest of its jitter."""
    if schedule.state.paused:
        _skip(schedule.state, time_ms, Firing.SKIPPED_PAUSED)
    else:
        _fire(schedule, time_ms)


def _is_missed(schedule: Schedule, late_ms: int, is_latest: bool) -> bool:
    """A schedule without options misses nothing, as in LittleHorse.

    With a short interval, a time is late as soon as the next one is due. Otherwise every outage would end in a burst.
    """
    on_time_ms = min(schedule.definition.interval_seconds * 1000 or limits.TIME_MS_MAX, limits.SCHEDULE_ON_TIME_MS)
    if not schedule.definition.HasField("options") or late_ms < on_time_ms:
        return False
    options = schedule.definition.options
    return late_ms > options.catch_up_seconds * 1000 if options.HasField("catch_up_seconds") else not is_latest


def _fire(schedule: Schedule, time_ms: int) -> None:
    """Applies the overlap policy. A backfill's run delays a scheduled time, but never displaces it."""
    state, overlap = schedule.state, schedule.definition.options.overlap
    rivals = [each for each in state.running if each.cause != Firing.BACKFILL]
    if overlap == OVERLAP_REPLACE:
        for displaced in state.queued:
            _skip(state, milliseconds(displaced), Firing.SKIPPED_OVERLAP)
        del state.queued[:]
        reason = f"schedule {schedule.definition.id.id} has replaced it with a later run"
        for rival in rivals:
            schedule.context.send(runs.ABORT, AbortWfRunRequest(wf_run_id=rival.wf_run_id, reason=reason))
        is_accepted = True
    elif overlap == OVERLAP_QUEUE:
        is_accepted = len(state.queued) < limits.SCHEDULE_QUEUED_MAX
    else:
        is_accepted = overlap == OVERLAP_ALLOW or not (rivals or state.queued)
    if is_accepted:
        set_timestamp(state.queued.add(), time_ms)
        advance(schedule)
    else:
        _skip(state, time_ms, Firing.SKIPPED_OVERLAP)


def is_blocked(schedule: Schedule) -> bool:
    """Returns whether the overlap policy forbids another run now."""
    return bool(schedule.state.running) and schedule.definition.options.overlap != OVERLAP_ALLOW


def advance(schedule: Schedule) -> None:
    """Starts the waiting times that may start now: queued ones first, then the next one of the backfill."""
    state = schedule.state
    while state.queued and not state.paused and not is_blocked(schedule):
        start(schedule, milliseconds(state.queued.pop(0)), Firing.CRON)
    # A backfill starts one run at a time under any overlap policy, and also while the schedule is paused.
    if state.backfill and not is_blocked(schedule) and all(each.cause != Firing.BACKFILL for each in state.running):
        start(schedule, milliseconds(state.backfill.pop(0)), Firing.BACKFILL, state.backfill_caller)


def _new_run_id(schedule: Schedule, time_ms: int, cause: Firing.Cause) -> WfRunId:
    """A triggered run gets an id in this partition, so that it exists when the caller has the answer."""
    context = schedule.context
    if not version.RESTORABLE_IDS.is_active(context.txn):
        return _legacy_run_id(context, cause)
    if cause == Firing.TRIGGER:
        return WfRunId(id=ids.in_this_partition(context, ids.generate(context)))
    # A backfill that began in an earlier version has no id, and must still differ from the schedule's own firings.
    backfill = f"backfill {schedule.state.backfill_id}" if cause == Firing.BACKFILL else ""
    return WfRunId(id=ids.of_firing(context, schedule.definition, time_ms, backfill))


def start(schedule: Schedule, time_ms: int, cause: Firing.Cause, caller: str = "") -> Firing:
    """Requests a run. It counts as running from now on, so no second one starts before the message arrives."""
    context, state = schedule.context, schedule.state
    firing = Firing(cause=cause, wf_run_id=_new_run_id(schedule, time_ms, cause), status=RUNNING, caller=caller)
    set_timestamp(firing.time, time_ms)
    request = request_for(schedule, firing)
    if cause != Firing.TRIGGER and (year := working_days.unknown_year(schedule.definition.options, time_ms)):
        reason = f"its calendar has no holidays for {year}. Add them, start the schedule again, and backfill this time"
        runs.record_refusal(context, request, reason)
    else:
        context.send(runs.START, request)
    state.started += 1
    if len(state.running) == limits.SCHEDULE_RUNNING_MAX:
        # The backfill waits for its one run, so that stays.
        del state.running[1 if state.running[0].cause == Firing.BACKFILL else 0]
    state.running.append(firing)
    _record(state, firing)
    return firing


def request_for(schedule: Schedule, firing: Firing) -> ScheduledRunRequest:
    request = ScheduledRunRequest(
        run=schedule.request(milliseconds(firing.time)),
        scheduled_by=ScheduledBy(
            schedule_id=schedule.definition.id, time=firing.time, cause=firing.cause, caller=firing.caller
        ),
        has_options=schedule.definition.HasField("options"),
    )
    request.run.id = firing.wf_run_id.id
    return request


def _skip(state: ScheduleState, time_ms: int, outcome: Firing.Outcome) -> None:
    if outcome == Firing.SKIPPED_OVERLAP:
        state.skipped_overlap += 1
    elif outcome == Firing.SKIPPED_MISSED:
        state.skipped_missed += 1
    else:
        state.skipped_paused += 1
    if not state.recent or state.recent[-1].outcome != outcome:
        _record(state, Firing(outcome=outcome))
        set_timestamp(state.recent[-1].time, time_ms)
    state.recent[-1].count += 1
    set_timestamp(state.recent[-1].last_time, time_ms)


def _record(state: ScheduleState, firing: Firing) -> None:
    state.recent.append(firing)
    del state.recent[: -limits.SCHEDULE_RECENT_MAX]


@REPORT_TO_SCHEDULE.on_receipt()
def _on_report(context: Context, report: ScheduledRunReport) -> None:
    """Ignores a run that it does not know, such as one of a deleted schedule with the same id."""
    definition = context.load(SCHEDULED_WF_RUNS, scheduled_wf_run_key(context.tenant, report.schedule_id))
    state = context.load(SCHEDULE_STATES, schedule_state_key(context.tenant, report.schedule_id))
    if definition is None or state is None:
        return
    for firing in state.recent:
        if firing.wf_run_id.id == report.run:
            _update(firing, report)
    index = next((index for index, each in enumerate(state.running) if each.wf_run_id.id == report.run), None)
    if version.SCHEDULE_FAILURES.is_active(context.txn) and not report.error_message:
        _track_failure(state, None if index is None else state.running[index], report)
    if index is not None:
        del state.running[index]
        if report.error_message:
            state.started -= 1
            state.failed_to_start += 1
    schedule = Schedule(context, definition, state)
    advance(schedule)
    schedule.save()


def _track_failure(state: ScheduleState, running: Firing | None, report: ScheduledRunReport) -> None:
    """`running` is None if the run has ended before, and was rescued since."""
    if report.status != ERROR:
        for index in reversed(range(len(state.failures))):
            if state.failures[index].wf_run_id.id == report.run:
                del state.failures[index]
    elif running is not None:
        state.failed += 1
        state.failures.append(running)
        state.failures[-1].status = ERROR
        del state.failures[: -limits.SCHEDULE_FAILURES_MAX]


def _update(firing: Firing, report: ScheduledRunReport) -> None:
    if report.error_message:
        firing.outcome, firing.error_message = Firing.FAILED_TO_START, report.error_message
    if report.HasField("status"):
        firing.status = report.status
    else:
        firing.status = ERROR
        firing.ClearField("wf_run_id")


# Legacy: the behaviour and the data of earlier versions.


def _legacy_fire(schedule: Schedule, time_ms: int) -> None:
    """Version 1 starts a run for every due time, and does not track it."""
    schedule.start_timer(schedule.time_after(time_ms))
    schedule.context.send(runs.START_UNTRACKED, schedule.request(time_ms))


def _legacy_run_id(context: Context, cause: Firing.Cause) -> WfRunId:
    while True:
        id = WfRunId(id=ids.generate(context))
        if cause != Firing.TRIGGER or routing.owns(context.txn, slots.of_wf_run(context.tenant, id)):
            return id
