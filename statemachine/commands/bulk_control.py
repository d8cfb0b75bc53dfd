"""ControlWfRuns: bulk jobs that act on exactly the WfRuns that a caller lists."""

from konik.api.pb.bulk_control_pb2 import BulkControl, ControlWfRunsRequest, RunSelection
from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.runs_pb2 import StartedBulkJobs
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN, WRITE_METADATA
from konik.statemachine import version
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.context import Context
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.bulk_jobs import selections
from konik.statemachine.storage import keys


def _wf_spec_name(request: ControlWfRunsRequest) -> str:
    return request.selections[0].wf_spec_name if len(request.selections) == 1 else ""


@command(
    "ControlWfRuns",
    ControlWfRunsRequest,
    (ACL_WORKFLOW, RUN),
    _wf_spec_name,
    since=version.BULK_CONTROL,
    traits=Traits(alternatives=(WRITE_METADATA,), filters_names=True),
)
def control_wf_runs(context: Context, request: ControlWfRunsRequest) -> StartedBulkJobs:
    """Starts a job for each selection, because jobs are queued and authorised by their WfSpec.

    Raises INVALID_ARGUMENT or PERMISSION_DENIED, and then starts none.
    """
    _check(request)
    needed = WRITE_METADATA if request.action == BulkControl.DELETE else RUN
    for selection in request.selections:
        context.require((ACL_WORKFLOW, needed), selection.wf_spec_name)
    return StartedBulkJobs(jobs=[_start(context, request, selection) for selection in request.selections])


def _check(request: ControlWfRunsRequest) -> None:
    if request.action == BulkControl.UNSPECIFIED or request.action not in BulkControl.Action.values():
        raise invalid(f"action must be one of {', '.join(BulkControl.Action.keys()[1:])}")
    if not request.selections or not all(selection.wf_spec_name and selection.runs for selection in request.selections):
        raise invalid("pass at least one selection, each with its wf_spec_name and at least one run")
    seen = set[str]()
    for selection in request.selections:
        for run in selection.runs:
            id = keys.wf_run_text(run.id)
            if not id or not run.instance:
                raise invalid("each run needs its id and its instance; ListRuns returns both")
            if id in seen:
                raise invalid(f"the run {id} is listed twice; list it once")
            seen.add(id)


def _start(context: Context, request: ControlWfRunsRequest, selection: RunSelection) -> BulkJob:
    control = BulkControl(action=request.action, wf_spec_name=selection.wf_spec_name, total=len(selection.runs))
    job = BulkJob(id=BulkJobId(id=context.new_id()), bulk_control=control)
    selections.store(context, job.id, selection)
    return bulk_jobs.start(context, job, request.reason)
