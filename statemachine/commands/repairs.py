"""RepairWfRun: an operator migrates one WfRun, sets its variables, or rewinds it."""

from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.registry import command
from konik.statemachine.runs import bulk_migration, run_actions, wf_runs


@command("RepairWfRun", RepairWfRunRequest, (ACL_WORKFLOW, REPAIR), "wf_run_id", since=version.REPAIRS)
def repair_wf_run(context: Context, request: RepairWfRunRequest) -> RepairResult:
    """Does one slice of the repair. Raises NOT_FOUND, INVALID_ARGUMENT or FAILED_PRECONDITION."""
    run = wf_runs.require(context, request.wf_run_id)
    bulk_migration.require_current(context, request.action.migrate)
    return run_actions.repair(run, request.action, run_actions.by_caller(context, request.reason))
