"""Reading schedules."""

from collections.abc import Iterator
from copy import deepcopy
from itertools import islice

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.internal_pb2 import ScheduledStart
from konik.api.pb.queries_pb2 import ScheduledWfRunIdList, SearchScheduledWfRunRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import Firing, ScheduleState
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_RESULTS_MAX, SCHEDULE_NEXT_TIMES
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import hide_declared, hide_inputs, visible
from konik.statemachine.queries.shared.pagination import Pair, in_key
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    SCHEDULE_STATES,
    SCHEDULED_WF_RUNS,
    TIMERS,
    schedule_state_key,
    scheduled_wf_run_key,
    wf_spec_key,
)
from konik.statemachine.timing import cron, timers
from konik.statemachine.values import readable_parts
from konik.statemachine.values.value import MASK
from konik.statemachine.version import index_backfill


@query("GetScheduledWfRun", ScheduledWfRunId, (ACL_WORKFLOW, READ))
def get_scheduled_wf_run(reader: Reader, request: ScheduledWfRunId) -> ScheduledWfRun:
    schedule = get(reader, SCHEDULED_WF_RUNS, scheduled_wf_run_key(reader.tenant, request))
    times, time_ms = cron.times_of(schedule), reader.now_ms
    while len(schedule.next_times) < SCHEDULE_NEXT_TIMES and (next_ms := times.next_ms(time_ms)) is not None:
        set_timestamp(schedule.next_times.add(), time_ms := next_ms)
    return shown(reader, schedule)


def state_of(reader: Reader, schedule: ScheduledWfRun) -> ScheduleState | None:
    """Returns the schedule's state. One that version 1 has created has none until it fires, so its timer is read.

    Returns None if that timer is for a missed time, because its key is then unknown.
    """
    state = reader.load(SCHEDULE_STATES, schedule_state_key(reader.tenant, schedule.id))
    if state is not None or (next_ms := cron.times_of(schedule).next_ms(reader.now_ms)) is None:
        return state
    raw = reader.txn.get(timers.key(next_ms, scheduled_wf_run_key(reader.tenant, schedule.id)))
    timer = TIMERS.parse(raw or b"")
    if timer.scheduled_start.moment_ms != next_ms or timer.subject_created_ms != milliseconds(schedule.created_at):
        return None
    return state_in_timer(timer.scheduled_start)


def state_in_timer(start: ScheduledStart) -> ScheduleState:
    """Returns what a schedule's timer says about its state."""
    state = ScheduleState()
    set_timestamp(state.next_time, start.moment_ms)
    if start.HasField("major_version"):
        state.major_version = start.major_version
    if start.HasField("revision"):
        state.revision = start.revision
    return state


def shown(reader: Reader, schedule: ScheduledWfRun) -> ScheduledWfRun:
    """Makes the schedule an answer, in place: with its state, and without masked inputs and the zone's table."""
    if version.SCHEDULE_STATE.is_active(reader.txn) and (state := state_of(reader, schedule)) is not None:
        schedule.state.CopyFrom(shown_state(schedule, state))
    if schedule.options.HasField("time_zone"):
        del schedule.options.time_zone.transitions[:], schedule.options.time_zone.offsets[:]
    readable = {name: readable_of(reader, schedule, name) for name in schedule.variables}
    records = {name: readable_parts.shown(schedule.variables[name], parts) for name, parts in readable.items() if parts}
    _masked(reader, schedule)
    for name, record in records.items():
        schedule.variables[name].CopyFrom(record)
    return schedule


def shown_state(schedule: ScheduledWfRun, state: ScheduleState) -> ScheduleState:
    """Returns a new ScheduleState in which each run's id includes its parent's."""
    copy = deepcopy(state)
    for firing in (*copy.recent, *copy.running):
        add_parent(schedule, firing)
    return copy


def add_parent(schedule: ScheduledWfRun, firing: Firing) -> None:
    """Completes the id of a firing's run. The state omits the parent's id, whose size has no useful bound."""
    if schedule.HasField("parent_wf_run_id") and firing.HasField("wf_run_id"):
        firing.wf_run_id.parent_wf_run_id.CopyFrom(schedule.parent_wf_run_id)


def masked_inputs(reader: Reader, schedule: ScheduledWfRun) -> set[str]:
    """Returns the names of the inputs that readers cannot see, in whole or in part."""
    inputs = _masked(reader, deepcopy(schedule)).variables
    return {name for name in inputs if MASK.SerializeToString() in inputs[name].SerializeToString()}


def readable_of(reader: Reader, schedule: ScheduledWfRun, name: str) -> set[str]:
    """Returns the parts of a masked input that neither the schedule's version nor the latest one masks."""
    plans = reader.plan(wf_spec_key(reader.tenant, schedule.wf_spec_id)), latest_plan(reader, schedule.wf_spec_id.name)
    declarations = (None if plan is None else plan.entrypoint.variables.get(name) for plan in plans)
    return readable_parts.common(found for found in declarations if found is None or found.var_def.type_def.masked)


def _masked(reader: Reader, schedule: ScheduledWfRun) -> ScheduledWfRun:
    plan = reader.plan(wf_spec_key(reader.tenant, schedule.wf_spec_id))
    hide_inputs(schedule.variables, {} if plan is None else plan.entrypoint.variables)
    for each in (plan, latest_plan(reader, schedule.wf_spec_id.name)):  # Its runs may use the latest version.
        if each is not None:
            hide_declared(schedule.variables, each.entrypoint.variables, reader)
    return visible(schedule)


@query("SearchScheduledWfRun", SearchScheduledWfRunRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def search_scheduled_wf_run(reader: Reader, request: SearchScheduledWfRunRequest) -> ScheduledWfRunIdList:
    """Finds schedules by the WfSpec version that they were created with. This RPC has no pagination.

    Raises INVALID_ARGUMENT for a revision without its major version.
    """
    found = ScheduledWfRunIdList()
    for _, id in islice(entries(reader, request), PAGE_RESULTS_MAX):
        found.results.add().ParseFromString(id)
    return found


def entries(reader: Reader, request: SearchScheduledWfRunRequest) -> Iterator[Pair]:
    """Yields the index entries of the schedules that match. Raises like `search_scheduled_wf_run`."""
    major = request.major_version if request.HasField("major_version") else None
    revision = request.revision if request.HasField("revision") else None
    if major is None and revision is not None:
        raise invalid("a revision needs the major_version")
    if in_key(major) and in_key(revision):
        prefix = indexes.scheduled_wf_runs(reader.tenant, request.wf_spec_name, major, revision)
        index_backfill.require_complete(reader, prefix)
        yield from reader.scan(prefix, keys.after(prefix))
