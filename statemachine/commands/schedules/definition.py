"""Creates, updates and deletes schedules."""

from collections.abc import Set
from copy import deepcopy
from hashlib import blake2b
from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest, ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import RefreshTimeZoneRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import Overlap, ScheduleState, TimeZone
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN
from konik.statemachine import limits, version
from konik.statemachine.commands.schedules import firings, inputs, runs
from konik.statemachine.commands.schedules.schedule import Schedule, require
from konik.statemachine.commands.wf_runs import building_of_inputs, check_headers, plan_to_start
from konik.statemachine.context import Context
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.queries.schedules import masked_inputs, readable_of, shown, state_of
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import already_exists, invalid, not_found
from konik.statemachine.runs import ids
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    SCHEDULE_STATES,
    SCHEDULED_WF_RUNS,
    schedule_state_key,
    scheduled_wf_run_key,
)
from konik.statemachine.timing import calendars, cron, dialects, working_days, zones
from konik.statemachine.topology import routing, slots
from konik.statemachine.values.value import without_tags

_DAY_S: Final = 24 * 3600


@command("ScheduleWf", ScheduleWfRequest, (ACL_WORKFLOW, RUN), "wf_spec_name", traits=Traits(derives_id=True))
def schedule_wf(context: Context, request: ScheduleWfRequest) -> ScheduledWfRun:
    """Creates or replaces a schedule. Without options, the inputs of its runs are checked only when each run starts.

    Raises INVALID_ARGUMENT for an unknown WfSpec, or for a cron expression that is invalid or never matches again.
    With options, raises ALREADY_EXISTS for the id of another workflow's schedule, and for a missing id that a
    different schedule has. With `must_exist`, raises NOT_FOUND instead of creating one, and with `must_be_new`
    ALREADY_EXISTS instead of replacing one.
    """
    return put(context, request)


def put(context: Context, request: ScheduleWfRequest, hidden: Set[str] = frozenset()) -> ScheduledWfRun:
    """Does what `schedule_wf` describes. `hidden` names the masked inputs that were taken from the stored schedule."""
    # A negative major version asks for the latest one, and a revision counts only with a major version.
    major = request.major_version if request.HasField("major_version") and request.major_version >= 0 else None
    revision = request.revision if major is not None and request.HasField("revision") else None
    definition = _definition(context, request, major, revision)
    _build_inputs(context, definition)
    key = scheduled_wf_run_key(context.tenant, definition.id)
    before = context.load(SCHEDULED_WF_RUNS, key)
    if before is not None:
        context.require((ACL_WORKFLOW, RUN), before.wf_spec_id.name)
        if request.must_be_new:
            raise already_exists(f"schedule {before.id.id} exists already; edit it, or choose another id")
        if hidden and _shows_more(context, definition, before, hidden):
            definition.wf_spec_id.CopyFrom(before.wf_spec_id)  # Only the earlier version masks them.
        if request.HasField("options") and (owner := before.wf_spec_id.name) != definition.wf_spec_id.name:
            raise already_exists(f"schedule {before.id.id} starts the workflow {owner}; choose another id or delete it")
        has_derived_id = request.HasField("options") and not request.HasField("id")
        if has_derived_id and not inputs.are_equal(context, before, definition):
            raise already_exists(
                f"schedule {before.id.id} differs from this one in {_difference(context, before)}; choose an id"
            )
    elif request.must_exist:
        raise not_found(f"there is no schedule {definition.id.id}")
    _inherit(context, definition, before)
    if definition.HasField("options") and version.EDITED_SCHEDULES.is_active(context.txn):
        _choose_rules(context, definition, before)
        if before is not None and not request.HasField("id"):
            _require_same_series(context, definition, before)

    schedule = Schedule(context, definition, ScheduleState() if before is None else _state(context, before))
    schedule.state.ClearField("major_version")
    schedule.state.ClearField("revision")
    schedule.state.MergeFrom(ScheduleState(major_version=major, revision=revision))
    cut_ms = None if before is None else _cut_jitter(schedule, before)
    _restart_timer(schedule, keeps_missed=before is not None and _has_same_times(definition, before))
    if version.ROLLED_SCHEDULES.is_active(context.txn):
        _require_roll(definition, before or ScheduledWfRun())
        # The times of a daily schedule roll onto others.
        if before is not None and _has_same_times(definition, before) and not cron.is_daily(definition):
            series = cron.series_of(definition)
            working_days.check_change(before.options, definition.options, series.next_on_clock_ms, context.now_ms)
    start = schedule.request(context.now_ms)
    if definition.HasField("options") or runs.has_types(context, start):
        runs.check_inputs(context, start, is_stored=False)
    context.create(SCHEDULED_WF_RUNS, key, definition)
    answer = deepcopy(definition)
    if cut_ms is not None:
        firings.fire_early(schedule, cut_ms)
    if version.SCHEDULE_STATE.is_active(context.txn):
        firings.advance(schedule)
        schedule.save()
    return shown(context, answer)


def _build_inputs(context: Context, definition: ScheduledWfRun) -> None:
    """The schedule keeps what the classes have built, so that no run needs a verdict. Raises like `Building.built`."""
    if not (plan := context.existing_plan(definition.wf_spec_id)).programs.class_checks:
        return
    building = building_of_inputs(context, plan, ("schedules", definition.id.id))
    built = building.built(plan, "input", deepcopy(definition).variables)
    building.finish()
    for name, value in built.items():
        definition.variables[name].CopyFrom(value)


def _shows_more(context: Context, definition: ScheduledWfRun, before: ScheduledWfRun, hidden: Set[str]) -> bool:
    if not hidden <= masked_inputs(context, definition):
        return True
    return any(readable_of(context, definition, name) - readable_of(context, before, name) for name in sorted(hidden))


def _difference(context: Context, before: ScheduledWfRun) -> str:
    """Names what a derived id leaves out."""
    if not version.TAGGED_VALUES.is_active(context.txn):
        return "its masked inputs"
    return "its masked inputs, or in a class" if masked_inputs(context, before) else "the classes of its inputs"


def _definition(
    context: Context, request: ScheduleWfRequest, major: int | None, revision: int | None
) -> ScheduledWfRun:
    passed = {*request.variables, request.options.time_variable} - {""}
    plan = plan_to_start(context, request.wf_spec_name, major, revision, passed, request.task_signature)
    if plan is None:
        raise invalid(f"Couldn't find specified WfSpec {request.wf_spec_name}")
    definition = ScheduledWfRun(
        cron_expression=request.cron_expression, wf_spec_id=plan.spec.id, variables=request.variables
    )
    definition.task_signature = request.task_signature
    if request.interval_seconds:
        _check_interval(context, request)
        definition.interval_seconds = request.interval_seconds
    if request.HasField("parent_wf_run_id"):
        definition.parent_wf_run_id.CopyFrom(request.parent_wf_run_id)
    if request.HasField("options"):
        _check_options(request)
        definition.options.CopyFrom(request.options)
        definition.id.id = request.id if request.HasField("id") else _derived_id(context, definition)
    else:
        definition.id.id = request.id if request.HasField("id") else _generated_id(context)
    routing.require_slot(context.txn, slots.of_schedule(context.tenant, definition.id))
    return definition


def _generated_id(context: Context) -> str:
    return ids.for_request(context) if context.is_partitioned else context.new_id()


def _check_interval(context: Context, request: ScheduleWfRequest) -> None:
    if not 0 < request.interval_seconds <= limits.TIME_MS_MAX // 1000:
        raise invalid(f"interval_seconds is {request.interval_seconds}; it must be positive, and end by the year 9999")
    if not version.EDITED_SCHEDULES.is_active(context.txn):
        _legacy_check_interval(request)
    if request.cron_expression:
        raise invalid("a schedule with an interval has no cron expression")


def _check_options(request: ScheduleWfRequest) -> None:
    options = request.options
    if request.HasField("id") and not request.id:
        raise invalid("the id of a schedule must not be empty; leave it out to have one derived")
    if request.HasField("parent_wf_run_id"):
        raise invalid("a schedule with options cannot have a parent_wf_run_id")
    if options.HasField("time_zone"):
        zones.check(options.time_zone)
    if options.overlap not in Overlap.values():
        raise invalid(f"{options.overlap} is not an overlap policy")
    check_headers(options.headers)
    calendars.check(options.calendar, request.interval_seconds)
    if options.HasField("expires_ms") and (options.expires_ms <= 0 or not is_task_name(request.wf_spec_name)):
        raise invalid("expires_ms must be positive, and is only for the schedule of a standalone task")
    if options.catch_up_seconds < 0:
        raise invalid("catch_up_seconds must not be negative")
    if options.time_variable in request.variables:
        raise invalid(f"variable {options.time_variable} receives the scheduled time, so it takes no value")


def _derived_id(context: Context, definition: ScheduledWfRun) -> str:
    """Returns the same id for the same workflow, times and inputs.

    Masked inputs are left out, because a reader could test guesses against the digest. So are the start, the end, the
    jitter and the skipped days, because a second schedule for each change of those would start every run twice.
    """
    identity = ScheduledWfRun(cron_expression=cron.normal_form(definition.cron_expression))
    identity.interval_seconds = definition.interval_seconds
    identity.options.time_zone.name = definition.options.time_zone.name
    if phase := definition.options.calendar.phase_seconds:
        identity.options.calendar.phase_seconds = phase
    for name in sorted(set(definition.variables) - masked_inputs(context, definition)):
        # With the tags, an upgraded client would add a second schedule.
        identity.variables[name].CopyFrom(without_tags(definition.variables[name]))
    digest = blake2b(identity.SerializeToString(deterministic=True), digest_size=8).hexdigest()
    return f"{definition.wf_spec_id.name}-{digest}"


def _inherit(context: Context, definition: ScheduledWfRun, before: ScheduledWfRun | None) -> None:
    """Sets the fields that depend on the schedule which is being replaced."""
    if before is not None and before.cron_expression == definition.cron_expression:
        # Programs put their schedules again at every start. That must not change when they fire.
        definition.equivalent_cron_expression = before.equivalent_cron_expression
    elif version.LITTLEHORSE_DIALECTS.is_active(context.txn):
        expression = _translated(context, definition)
        equivalent = cron.debian_equivalent(expression) or expression
        definition.equivalent_cron_expression = "" if equivalent == definition.cron_expression else equivalent
    if before is None:
        set_timestamp(definition.created_at, context.now_ms)
    elif not definition.HasField("options"):
        # The creation time must differ from that of the replaced schedule, because it tells their timers apart.
        set_timestamp(definition.created_at, max(context.now_ms, milliseconds(before.created_at) + 1))
    else:
        definition.created_at.CopyFrom(before.created_at)
        if definition.options.HasField("time_zone"):
            zone = definition.options.time_zone
            zone.CopyFrom(zones.later(before.options.time_zone, zone))


def _translated(context: Context, definition: ScheduledWfRun) -> str:
    """A schedule without options is LittleHorse's, and takes only its spellings."""
    if not version.WRAPPED_RANGES.is_active(context.txn) or not definition.HasField("options"):
        return definition.cron_expression
    return dialects.translated(definition.cron_expression)


def _choose_rules(context: Context, definition: ScheduledWfRun, before: ScheduledWfRun | None) -> None:
    """Applies the current rules to the parts that are new. The others keep the meaning with which they were stored."""
    stored = before or ScheduledWfRun()
    calendar, stored_calendar = definition.options.calendar, stored.options.calendar
    if cron.normal_form(definition.cron_expression) != cron.normal_form(stored.cron_expression):
        dialects.check(_translated(context, definition))
    is_same_interval = definition.interval_seconds == stored.interval_seconds
    # A program may compute its start from the clock, so only another one in the future is an edit.
    is_same_start = calendar.start_ms == stored_calendar.start_ms or calendar.start_ms <= context.now_ms
    if is_same_interval and is_same_start and stored_calendar.start_ms and _has_same_phase(definition, stored):
        definition.counts_from_start = stored.counts_from_start and bool(calendar.start_ms)
    elif definition.interval_seconds and calendar.start_ms:
        definition.counts_from_start = not calendar.phase_seconds
        _check_phase(definition)
    is_unchanged = calendar == stored_calendar and _has_same_times(definition, stored)
    definition.has_bounded_jitter = stored.has_bounded_jitter if is_unchanged else bool(calendar.jitter_seconds)


def _check_phase(definition: ScheduledWfRun) -> None:
    """A phase counts from 1970, so it chooses the day of an interval that is longer than a day."""
    start_ms = zones.wall_ms(definition.options.time_zone, definition.options.calendar.start_ms)
    interval_s = definition.interval_seconds
    if interval_s > _DAY_S and start_ms % (interval_s * 1000) != cron.phase_ms(definition):
        raise invalid("the phase and the start give different times; leave out the phase, and start at the first time")


def _require_roll(definition: ScheduledWfRun, stored: ScheduledWfRun) -> None:
    """A skipped day can cost a week's or a month's only run. A schedule that was stored without a choice drops it."""
    is_kept = _drops_unasked(stored) and _has_same_times(definition, stored)
    if _drops_unasked(definition) and not is_kept and not cron.is_daily(definition):
        raise invalid(
            "this schedule fires less than daily, so a skipped day would cost it a run. Pass roll='before' or "
            "roll='after' to move that run to a working day, or roll='never' to drop it"
        )


def _drops_unasked(definition: ScheduledWfRun) -> bool:
    calendar = definition.options.calendar
    return not calendar.roll and (bool(calendar.skipped_days) or calendar.HasField("working_days"))


def _require_same_series(context: Context, definition: ScheduledWfRun, before: ScheduledWfRun) -> None:
    """A derived id leaves out the start and the end. Raises ALREADY_EXISTS if they may mean a second schedule."""
    periods = definition.options.calendar, before.options.calendar
    are_apart = any(one.HasField("end_ms") and one.end_ms < other.start_ms for one in periods for other in periods)
    has_times_left = _state(context, before).HasField("next_time")
    if has_times_left and (are_apart or cron.phase_ms(definition) != cron.phase_ms(before)):
        raise already_exists(
            f"schedule {before.id.id} has another start or end, and would be replaced; pass that id to replace it, or "
            "a new id to keep both"
        )


def _cut_jitter(schedule: Schedule, before: ScheduledWfRun) -> int | None:
    """Takes a time that waits for its jitter from its timer, if the update would move or lose it, and returns it.

    It stays if the new calendar excludes it, and is then dropped like any other excluded time.
    """
    context, definition, time_ms = schedule.context, schedule.definition, schedule.next_ms
    if not version.EDITED_SCHEDULES.is_active(context.txn):
        return None
    if time_ms is None or not definition.HasField("options") or not calendars.open_ms(definition.options, time_ms):
        return None
    stored = Schedule(context, before, schedule.state)
    if not time_ms <= context.now_ms < (due_ms := stored.due_ms(time_ms)):
        return None
    if _has_same_times(definition, before) and schedule.due_ms(time_ms) == due_ms:
        return None
    stored.stop_timer()
    stored.start_timer(None)
    return time_ms


def _has_same_phase(definition: ScheduledWfRun, before: ScheduledWfRun) -> bool:
    return (
        definition.options.calendar.phase_seconds == before.options.calendar.phase_seconds
        and definition.options.time_zone.name == before.options.time_zone.name
    )


def _has_same_times(definition: ScheduledWfRun, before: ScheduledWfRun) -> bool:
    return (
        definition.HasField("options")
        and definition.cron_expression == before.cron_expression
        and definition.interval_seconds == before.interval_seconds
        and cron.phase_ms(definition) == cron.phase_ms(before)
        and definition.options.time_zone.name == before.options.time_zone.name
    )


def _state(context: Context, definition: ScheduledWfRun) -> ScheduleState:
    state = state_of(context, definition)
    if state is None:
        state = ScheduleState()
        if (next_ms := cron.times_of(definition).next_ms(context.now_ms)) is not None:
            set_timestamp(state.next_time, next_ms)
    return state


def _restart_timer(schedule: Schedule, keeps_missed: bool) -> None:
    """Starts the timer for the first time after now. Raises INVALID_ARGUMENT.

    With `keeps_missed`, a schedule that is catching up continues to. Programs often start right after an outage.
    """
    now_ms = schedule.context.now_ms
    calendar = schedule.definition.options.calendar
    if keeps_missed and (missed_ms := schedule.next_ms) is not None and missed_ms <= now_ms:
        if not calendar.ByteSize() or schedule.time_after(missed_ms - 1) == missed_ms:
            return
        now_ms = missed_ms  # The calendar no longer has this time, but may have later ones that were missed.
    try:
        next_ms = schedule.time_after(now_ms)
    except ValueError as error:
        raise invalid(f"{schedule.definition.cron_expression!r} is no cron expression: {error}") from error
    if next_ms is None and not calendar.HasField("end_ms"):  # A program still starts after its schedule has ended.
        raise invalid("Cron expression does not yield a next execution time")
    schedule.stop_timer()
    schedule.start_timer(next_ms)


@command("RefreshTimeZone", RefreshTimeZoneRequest, (ACL_WORKFLOW, RUN), "id", since=version.SCHEDULE_STATE)
def refresh_time_zone(context: Context, request: RefreshTimeZoneRequest) -> TimeZone:
    """Replaces the rules of a schedule's zone, and returns the name and version of those that it has now."""
    schedule = require(context, request.id)
    zones.check(request.time_zone)
    zone = schedule.definition.options.time_zone
    if zone.name != request.time_zone.name:
        raise invalid(f"schedule {request.id.id} runs in {zone.name or 'UTC'}, not in {request.time_zone.name}")
    zone.CopyFrom(zones.later(zone, request.time_zone))
    _restart_timer(schedule, keeps_missed=True)
    context.save(SCHEDULED_WF_RUNS, schedule.key, schedule.definition)
    schedule.save()
    return TimeZone(name=zone.name, version=zone.version)


@command("DeleteScheduledWfRun", DeleteScheduledWfRunRequest, (ACL_WORKFLOW, RUN), "id")
def delete_scheduled_wf_run(context: Context, request: DeleteScheduledWfRunRequest) -> Empty:
    """Deletes the schedule. Runs that it has started continue. Succeeds if it does not exist."""
    key = scheduled_wf_run_key(context.tenant, request.id)
    definition = context.load(SCHEDULED_WF_RUNS, key)
    if definition is not None:
        Schedule(context, definition, _state(context, definition)).stop_timer()
        context.remove(SCHEDULED_WF_RUNS, key)
        context.remove(SCHEDULE_STATES, schedule_state_key(context.tenant, request.id))
    return Empty()


# Legacy: the behaviour and the data of earlier versions.


def _legacy_check_interval(request: ScheduleWfRequest) -> None:
    if request.cron_expression or request.options.HasField("time_zone"):
        raise invalid("a schedule with an interval has no cron expression and no time zone")
