"""Operators' commands on a schedule: pause, resume, trigger and backfill."""

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest
from konik.api.pb.schedules_pb2 import Firing, ScheduleState
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN
from konik.statemachine import limits, version
from konik.statemachine.commands.schedules import firings, runs
from konik.statemachine.commands.schedules.schedule import Schedule, require
from konik.statemachine.context import Context
from konik.statemachine.queries.schedules import add_parent, shown_state
from konik.statemachine.registry import command
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.runs import ids, run_actions
from konik.statemachine.storage.encoding import milliseconds, set_timestamp


@command("PauseSchedule", ScheduledWfRunId, (ACL_WORKFLOW, RUN), since=version.SCHEDULE_STATE)
def pause_schedule(context: Context, request: ScheduledWfRunId) -> ScheduleState:
    """Skips every time from now on. The timer keeps running, so that those times are counted."""
    schedule = require(context, request)
    schedule.state.paused = True
    return _saved(schedule)


@command("ResumeSchedule", ScheduledWfRunId, (ACL_WORKFLOW, RUN), since=version.SCHEDULE_STATE)
def resume_schedule(context: Context, request: ScheduledWfRunId) -> ScheduleState:
    """Continues with the times that were queued before the pause, and then with the next one."""
    schedule = require(context, request)
    schedule.state.paused = False
    return _saved(schedule)


@command("TriggerSchedule", ScheduledWfRunId, (ACL_WORKFLOW, RUN), since=version.SCHEDULE_STATE)
def trigger_schedule(context: Context, request: ScheduledWfRunId) -> Firing:
    """Starts a run now. Raises NOT_FOUND, INVALID_ARGUMENT, or FAILED_PRECONDITION if it would overlap."""
    schedule = require(context, request)
    if firings.is_blocked(schedule):
        raise failed_precondition(
            f"schedule {request.id} does not allow overlap, and its run {schedule.state.running[-1].wf_run_id.id} has "
            "not finished; wait for that run or abort it"
        )
    runs.check_inputs(context, schedule.request(context.now_ms))
    firing = firings.start(schedule, context.now_ms, Firing.TRIGGER, run_actions.caller(context))
    schedule.save()
    add_parent(schedule.definition, firing)
    return firing


@command("BackfillSchedule", BackfillScheduleRequest, (ACL_WORKFLOW, RUN), "id", since=version.SCHEDULE_STATE)
def backfill_schedule(context: Context, request: BackfillScheduleRequest) -> ScheduleState:
    """Starts a run for each time in the period. Raises NOT_FOUND, INVALID_ARGUMENT or FAILED_PRECONDITION."""
    schedule = require(context, request.id)
    state = schedule.state
    if state.backfill:
        raise failed_precondition(
            f"the last backfill of schedule {request.id.id} has {len(state.backfill)} times left; wait for it or "
            "cancel it"
        )
    start_ms = milliseconds(request.start)
    end_ms = min(milliseconds(request.end), context.now_ms) if request.HasField("end") else context.now_ms
    if not request.HasField("start") or not 0 <= start_ms <= end_ms:
        raise invalid("a backfill needs a start that is in the past, and not after its end or before 1970")
    runs.check_inputs(context, schedule.request(start_ms))
    time_ms = schedule.time_after(start_ms - 1)
    while time_ms is not None and time_ms <= end_ms:
        if len(state.backfill) == limits.SCHEDULE_BACKFILL_TIMES_MAX:
            raise invalid(f"the period has more than {limits.SCHEDULE_BACKFILL_TIMES_MAX} scheduled times; split it")
        set_timestamp(state.backfill.add(), time_ms)
        time_ms = schedule.time_after(time_ms)
    if not state.backfill:
        raise invalid(f"schedule {request.id.id} has no scheduled time in that period")
    state.backfill_total, state.backfill_caller = len(state.backfill), run_actions.caller(context)
    if version.RESTORABLE_IDS.is_active(context.txn):
        state.backfill_id = ids.generate(context)
    return _saved(schedule)


@command("CancelBackfill", ScheduledWfRunId, (ACL_WORKFLOW, RUN), since=version.SCHEDULE_STATE)
def cancel_backfill(context: Context, request: ScheduledWfRunId) -> ScheduleState:
    """Drops the times that have not started. The backfill's current run continues."""
    schedule = require(context, request)
    del schedule.state.backfill[:]
    return _saved(schedule)


def _saved(schedule: Schedule) -> ScheduleState:
    firings.advance(schedule)
    schedule.save()
    return shown_state(schedule.definition, schedule.state)
