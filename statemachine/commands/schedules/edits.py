"""Changes some parts of a schedule.

A client cannot do that with `ScheduleWf`: it cannot read masked inputs, and would undo another client's change.
"""

from typing import Any, Final

from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.schedule_control_pb2 import EditScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.commands.schedules.definition import put
from konik.statemachine.commands.schedules.schedule import Schedule, require
from konik.statemachine.context import Context
from konik.statemachine.queries.schedules import masked_inputs, readable_of
from konik.statemachine.registry import command
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import kept_secrets
from konik.statemachine.values.errors import shortened
from konik.statemachine.values.value import MASK, has_asterisks

_PATHS: Final = frozenset(
    """
    cron_expression interval_seconds options.time_zone options.overlap options.catch_up_seconds options.time_variable
    options.expires_ms options.headers options.calendar.start_ms options.calendar.end_ms options.calendar.phase_seconds
    options.calendar.jitter_seconds options.calendar.skipped_days options.calendar.working_days options.calendar.roll
    """.split()
)


@command("EditSchedule", EditScheduleRequest, (ACL_WORKFLOW, RUN), "id", since=version.SCHEDULE_EDITS)
def edit_schedule(context: Context, request: EditScheduleRequest) -> ScheduledWfRun:
    """Raises NOT_FOUND, or INVALID_ARGUMENT for an unknown path and for a result that `ScheduleWf` would refuse."""
    schedule = require(context, request.id)
    edited = _request_of(schedule)
    if not edited.HasField("options") and any(path.startswith("options.") for path in request.paths):
        # Without options, every missed time starts.
        edited.options.catch_up_seconds = limits.TIME_MS_MAX // 1000
    for path in request.paths:
        if path not in _PATHS:
            raise invalid(f"a schedule has no part {shortened(path)} that can be edited")
        _copy(request, edited, path)
    if edited.options.HasField("calendar") and not edited.options.calendar.ByteSize():
        edited.options.ClearField("calendar")
    for name in request.removed_variables:
        edited.variables.pop(name, None)
    hidden = masked_inputs(context, schedule.definition) & set(edited.variables)
    for name, sent in sorted(request.variables.items()):
        if name in hidden and has_asterisks(sent):
            edited.variables[name].CopyFrom(_with_secrets(context, schedule.definition, name, sent))
        else:
            edited.variables[name].CopyFrom(sent)
            hidden.discard(name)
    return put(context, edited, hidden)


def _with_secrets(context: Context, schedule: ScheduledWfRun, name: str, sent: VariableValue) -> VariableValue:
    """A masked input or field that is sent as it was read keeps its value. Raises INVALID_ARGUMENT for a struct."""
    stored = schedule.variables[name]
    if sent == MASK:
        return stored
    if stored.HasField("struct"):  # `put` does not check the inputs of a builder workflow.
        raise invalid(f"the value for {name} would replace a secret with asterisks; enter its masked fields again")
    return kept_secrets.restored(context, name, sent, stored, readable_of(context, schedule, name))


def _request_of(schedule: Schedule) -> ScheduleWfRequest:
    """Returns the request that would leave the schedule as it is."""
    stored = schedule.definition
    request = ScheduleWfRequest(id=stored.id.id, wf_spec_name=stored.wf_spec_id.name)
    for name in ("variables", "parent_wf_run_id", "cron_expression", "interval_seconds", "options", "task_signature"):
        _copy(stored, request, name)
    for name in ("major_version", "revision"):
        _copy(schedule.state, request, name)
    return request


def _copy(source: Any, target: Any, path: str) -> None:
    """Unlike `FieldMask.MergeMessage`, it clears an optional field that the source lacks."""
    *parents, name = path.split(".")
    for parent in parents:
        source = getattr(source, parent)
        target = getattr(target, parent)
    target.ClearField(name)
    target.MergeFrom(type(target)(**{field.name: value for field, value in source.ListFields() if field.name == name}))
