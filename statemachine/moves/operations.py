"""What the engine and its scheduler ask of this package: an operator's requests, and the turns that continue them."""

from collections.abc import Callable
from functools import partial

from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, StepVariables
from konik.statemachine import detached, limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.engines.python.live.scheduling import backlog
from konik.statemachine.engines.python.live.steps import standalone
from konik.statemachine.moves import early_switches
from konik.statemachine.moves.retrace import assignments, inspection, rewinds, stale_forms
from konik.statemachine.moves.retrace.failures import cleanups
from konik.statemachine.moves.retrace.migration import moves
from konik.statemachine.moves.retrace.tracing import workspace
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.moves.switch import first_waits
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import wf_spec_key

retry_failed_code = moves.retry
refuse_plain_rescue = cleanups.refuse_plain_rescue
continue_rewind = rewinds.takes_over
retry_switch = first_waits.try_again


def repair(run: Run, action: RepairAction, *, is_of_job: bool) -> RepairResult:
    standalone.require_code(run.plan)
    if run.wf_run.has_earlier_heap:
        raise failed_precondition("it has not finished a restart; try again")
    fuel = limits.FUEL_PER_RETRACED_SLICE // limits.JOB_SLICES_PER_SLICE if is_of_job else 0
    before = run.wf_run.repairs_made, run.plan
    match action.WhichOneof("action"):
        case "migrate":
            plan = run.context.plan(key := wf_spec_key(run.context.tenant, action.migrate.wf_spec_id))
            # `plan` also finds a deleted version. A run may be retried in that, but must not move to it.
            if plan is None or (run.context.txn.get(key) is None and plan.spec.id != run.wf_run.wf_spec_id):
                raise not_found("the version to which the run is to move is not registered")
            move = early_switches.switch if action.migrate.from_now_on else moves.migrate
            result = move(run, plan, action.migrate, fuel)
        case "rewind":
            result = rewinds.rewind(run, action.rewind, fuel)
        case "assign":
            result = RepairResult(is_done=True, unread=assignments.assign(run, action.assign))
            result.outdated_forms.extend(stale_forms.mark(run, action.assign))
        case _:
            raise invalid("the action is missing: migrate, assign or rewind")
    if (run.wf_run.repairs_made, run.plan) != before or run.wf_run.HasField("rewind"):
        backlog.end_computation(run)
    return result


def preview(reader: Reader, id: WfRunId, plan: Plan, request: RepairAction.Migrate) -> RepairResult:
    found = _in_query(reader, id, request, plan, lambda run, space: moves.preview(run, plan, request, space))
    return found or RepairResult()


def variables_at(reader: Reader, id: NodeRunId) -> StepVariables:
    found = _in_query(reader, id.wf_run_id, id, None, lambda run, space: inspection.variables_at(run, id, space))
    return found or StepVariables()


def _in_query[R: (RepairResult, StepVariables)](
    reader: Reader, id: WfRunId, request: Message, subject: object, work: Callable[[Run, Workspace], R]
) -> R | None:
    """Returns None if the slice has ended inside a session."""

    def retrace(context: Context) -> R:
        run = wf_runs.require(context, id)
        return workspace.in_query(run, request, subject, partial(work, run))

    with reader.as_context() as context:
        run = wf_runs.require(context, id)
        standalone.require_code(run.plan)
        purpose = workspace.purpose_of(run, request)
    return detached.query(reader, id, purpose, (subject, reader.identity), retrace)
