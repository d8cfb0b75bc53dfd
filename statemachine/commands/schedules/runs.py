"""The messages that a schedule sends to the homes of its runs."""

from contextlib import suppress

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import ScheduledRunReport, ScheduledRunRequest
from konik.api.pb.reviews_pb2 import DeliveryRecord, ScheduledRunCheck
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.api.pb.schedules_pb2 import Firing
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, messages, version
from konik.statemachine.commands.wf_runs import plan_to_start, require_strings, start_or_use
from konik.statemachine.context import Context
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import deliveries, failures, run_actions, starts, variables, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.topology import slots
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest


def check_inputs(context: Context, request: RunWfRequest, *, is_stored: bool = True) -> None:
    """Raises INVALID_ARGUMENT if the WfSpec is deleted or refuses the inputs. It reads only definitions."""
    plan = _plan(context, request)
    if plan is None:
        raise invalid(f"Couldn't find specified WfSpec {request.wf_spec_name}")
    inputs = variables.check_inputs(plan.entrypoint, request.variables, context, plan.capacity.value_bytes)
    engine_of(plan).check_inputs(context, plan, inputs)
    if not is_stored:
        require_strings(context, plan, request)


def has_types(context: Context, request: RunWfRequest) -> bool:
    """Whether it starts a `@workflow` or a job. LittleHorse does not check the inputs of a schedule."""
    plan = _plan(context, request) if version.CHECKED_SCHEDULES.is_active(context.txn) else None
    return plan is not None and plan.semantics.has_codec


def _plan(context: Context, request: RunWfRequest) -> Plan | None:
    major = request.major_version if request.HasField("major_version") else None
    revision = request.revision if request.HasField("revision") else None
    return plan_to_start(context, request.wf_spec_name, major, revision, request.variables, request.task_signature)


def _run_id(request: RunWfRequest) -> WfRunId:
    parent = request.parent_wf_run_id if request.HasField("parent_wf_run_id") else None
    return WfRunId(id=request.id, parent_wf_run_id=parent)


def _on_start(context: Context, request: ScheduledRunRequest) -> None:
    is_derived = version.RESTORABLE_IDS.is_active(context.txn)
    started = wf_runs.find(context, _run_id(request.run), or_erased=True) if is_derived else None
    if started is not None and started.wf_run.scheduled_by == request.scheduled_by:
        # A recovery has made the schedule forget this run, so it has fired the time again.
        if started.wf_run.status in wf_runs.TERMINAL:
            wf_runs.report_to_schedule(context, started.wf_run, started.wf_run.status)
        return
    start_or_use(context, request.run, is_id_generated=is_derived, starter="", is_scheduled=True)
    run = wf_runs.require(context, _run_id(request.run))
    run.wf_run.scheduled_by.CopyFrom(request.scheduled_by)
    run.save()
    id, by = run.wf_run.id, request.scheduled_by
    if by.cause == Firing.CRON and deliveries.crosses(context, slots.of_schedule(context.tenant, by.schedule_id)):
        record = DeliveryRecord(slot=slots.of_wf_run(context.tenant, id), time_ms=context.now_ms)
        record.scheduled.CopyFrom(ScheduledRunCheck(wf_run_id=id, scheduled_by=by))
        deliveries.save(context, deliveries.of_run(context, deliveries.SCHEDULED, id), record)


def record_refusal(context: Context, request: ScheduledRunRequest, reason: str) -> None:
    """Records the refusal in another transaction. If that is refused too, the schedule still gets a report."""
    request.error_message = failures.cut(reason, limits.SCHEDULE_ERROR_BYTES_MAX)
    context.send(_RECORD_REFUSAL, request)


def _on_refusal(context: Context, request: ScheduledRunRequest) -> None:
    """Stores a failed run, so that searches, metrics and alerts show the refusal like any other failure.

    LittleHorse stores none, so neither does a schedule that uses nothing of Konik's.
    """
    plan = _plan(context, request.run)
    is_shown = plan is not None and (request.has_options or plan.semantics.shows_refused_starts)
    if plan is None or not is_shown or request.run.HasField("parent_wf_run_id"):
        _report_without_run(context, request, "")
        return
    id = _run_id(request.run)
    if wf_runs.find(context, id, or_erased=True) is not None:
        raise invalid(f"the id {id.id} is taken")
    starts.start_wf_run(context, plan, WfRun(id=id), _valid_inputs(context, plan, request.run))
    run = wf_runs.require(context, id)
    message = f"Schedule {request.scheduled_by.schedule_id.id} could not start this run: {request.error_message}"
    engine_of(run.plan).terminate(run, failures.technical("VAR_ERROR", message))
    run.wf_run.scheduled_by.CopyFrom(request.scheduled_by)  # Only now, because the end would have been reported.
    run.save()
    report = _report(request)
    report.status = run.wf_run.status
    context.send(wf_runs.REPORT_TO_SCHEDULE, report)


def _valid_inputs(context: Context, plan: Plan, request: RunWfRequest) -> dict[str, VariableValue]:
    valid = {}
    bytes_max = plan.capacity.value_bytes
    for name, declared in plan.entrypoint.variables.items():
        if name in request.variables:
            with suppress(InvalidValue):
                valid[name] = ingest(request.variables[name], declared.var_def.type_def, name, context, bytes_max)
    return valid


def _report_without_run(context: Context, request: ScheduledRunRequest, reason: str) -> None:
    context.send(wf_runs.REPORT_TO_SCHEDULE, _report(request))


def _report(request: ScheduledRunRequest) -> ScheduledRunReport:
    schedule_id = request.scheduled_by.schedule_id
    return ScheduledRunReport(schedule_id=schedule_id, run=request.run.id, error_message=request.error_message)


def _on_abort(context: Context, request: AbortWfRunRequest) -> None:
    run = wf_runs.find(context, request.wf_run_id)
    if run is not None:
        origin = RunAction(via=RunAction.SCHEDULE, via_id=run.wf_run.scheduled_by.schedule_id.id, reason=request.reason)
        run_actions.record_if_live(run, RunAction.ABORTED, origin)
        engine_of(run.plan).abort(run, request.reason)


def _on_untracked_start(context: Context, request: RunWfRequest) -> None:
    start_or_use(context, request, is_id_generated=not request.HasField("id"), starter="", is_scheduled=True)


START = messages.MessageKind("StartScheduledRun", ScheduledRunRequest, _on_start, record_refusal)
_RECORD_REFUSAL = messages.MessageKind("RecordRefusedRun", ScheduledRunRequest, _on_refusal, _report_without_run)
ABORT = messages.MessageKind("AbortScheduledRun", AbortWfRunRequest, _on_abort)
START_UNTRACKED = messages.MessageKind("RunScheduledWf", RunWfRequest, _on_untracked_start, lambda *_: None)
"""How state machine version 1 starts a run. It ignores a refusal."""
