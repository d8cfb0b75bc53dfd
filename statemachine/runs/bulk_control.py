"""The batches of a bulk job that pauses, resumes, rescues, aborts, terminates or deletes listed WfRuns.

The job knows its WfRuns, so it visits no partitions. It sends each WfRun one message, which finds its home through any
split, and gets one outcome back. A batch waits for the outcomes of the one before, so a partition that is down stops
the job and does not fill the outbox.
"""

from konik.api.pb.bulk_control_pb2 import BulkControl
from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.enums_pb2 import COMPLETED, EXCEPTION
from konik.api.pb.internal_pb2 import BulkWork, IncidentOutcome, RunControl
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import deletion, run_actions, termination, wf_runs
from konik.statemachine.runs.bulk_jobs import progress, queue, rescues, selections
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.failures import cut
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run
from konik.statemachine.storage.tables import BULK_JOBS, bulk_job_key
from konik.statemachine.topology import routing


def run_batch(context: Context, job: BulkJob, work: BulkWork) -> None:
    """Sends the action to the next WfRuns, or ends the job. Its position is `BulkControl.reached`."""
    control = job.bulk_control
    work.failures = 0
    if control.succeeded + control.refused + control.skipped < control.reached:
        queue.schedule(context, work, must_pause=True)
        return
    if control.reached == control.total:
        progress.end(context, job, "")
        return
    origin = run_actions.by_job(job)
    for run in selections.batch(context, job.id, control.reached):
        order = RunControl(job=job.id, action=control.action, wf_spec_name=control.wf_spec_name, run=run, origin=origin)
        context.send(_on_order, order)
        control.reached += 1
    context.save(BULK_JOBS, bulk_job_key(context.tenant, job.id), job)
    queue.schedule(context, work)


def _on_refused(context: Context, order: RunControl, reason: str) -> None:
    _answer(context, order, IncidentOutcome(refusal=cut(reason, limits.BULK_REFUSAL_BYTES_MAX)))


@messages.on("ControlWfRunOfBulkJob", RunControl, otherwise=_on_refused)
def _on_order(context: Context, order: RunControl) -> None:
    run = wf_runs.find(context, order.run.id, or_erased=True)
    if run is None or not _is_listed(run, order):
        _answer(context, order, IncidentOutcome(skipped=True, skip_reason="the run no longer exists"))
    elif reason := _reason_to_skip(run, order.action):
        _answer(context, order, IncidentOutcome(skipped=True, skip_reason=reason))
    else:
        _act(run, order)
        _answer(context, order, IncidentOutcome())


def _is_listed(run: Run, order: RunControl) -> bool:
    """The caller's permission was checked only for the WfSpec that it has named."""
    wf_run = run.wf_run
    return wf_run.wf_spec_id.name == order.wf_spec_name and selections.instance_of(wf_run) == order.run.instance


def _reason_to_skip(run: Run, action: BulkControl.Action) -> str:
    """Returns why the action would change nothing, or an empty string."""
    status = run.wf_run.status
    halts = {reason.WhichOneof("reason") for reason in run.threads[0].halt_reasons}
    if action == BulkControl.DELETE:
        return ""
    if run.wf_run.HasField("erasure"):
        return "the run was erased"
    if action == BulkControl.RESCUE and status != COMPLETED:
        return "" if status in FAILED or run.wf_run.threads_held else "the run has not failed"
    if status in TERMINAL:
        return "the run has finished"
    if action == BulkControl.PAUSE and "manual_halt" in halts:
        return "the run is already paused"
    if action == BulkControl.RESUME and halts.isdisjoint(("manual_halt", "parent_halted")):
        return "the run is not paused"
    return ""


def _act(run: Run, order: RunControl) -> None:
    engine = engine_of(run.plan)
    match order.action:
        case BulkControl.PAUSE:
            run_actions.record(run, RunAction.PAUSED, order.origin)
            engine.pause(run, run.threads[0])
        case BulkControl.RESUME:
            run_actions.record(run, RunAction.RESUMED, order.origin)
            engine.resume(run, run.threads[0])
        case BulkControl.RESCUE:
            if run.wf_run.status == EXCEPTION:
                raise failed_precondition("the run has ended with a business error, an abort or a termination")
            run_actions.record(run, RunAction.RESCUED, order.origin)
            rescues.note(run, order.job)
            engine.rescue(run, None, skip=False)
        case BulkControl.ABORT:
            run_actions.record(run, RunAction.ABORTED, order.origin)
            engine.abort(run, order.origin.reason)
        case BulkControl.TERMINATE:
            run_actions.record(run, RunAction.TERMINATED, order.origin)
            termination.terminate(run, TerminateWfRunRequest(reason=order.origin.reason))
        case _:
            assert order.action == BulkControl.DELETE, "the command has accepted an unknown action"
            deletion.require_unneeded(run)
            run_actions.record(run, RunAction.DELETED, order.origin)
            deletion.delete_on_request(run.context, run.wf_run.id)


def _answer(context: Context, order: RunControl, outcome: IncidentOutcome) -> None:
    outcome.job.CopyFrom(order.job)
    outcome.wf_run_id.CopyFrom(order.run.id)
    outcome.partition = routing.own_number(context.txn)
    outcome.time_ms = context.now_ms
    context.send(progress.OUTCOME, outcome)
