"""The batches of a bulk job that migrates or rewinds the WfRuns of an incident, or sets their variables.

It has the pace of `runs/bulk_migration.py`: a batch is one slice of one WfRun. The values to assign may be masked, so
they are stored apart from the BulkJob, and only until the job has finished.
"""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.incidents_pb2 import IncidentRun
from konik.api.pb.internal_pb2 import BulkBatchResult, BulkRepair, BulkWork, IncidentOutcome, RepairSlice
from konik.api.pb.repairs_pb2 import Finding, RepairAction, Verdict
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import bulk_migration, repairs, run_actions, wf_runs
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.runs.failures import cut
from konik.statemachine.runs.incidents import records, resolution
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS


def run_batch(context: Context, job: BulkJob, work: BulkWork, repair: BulkRepair) -> None:
    """Sends a message to this partition's next WfRun, which answers the job."""
    result = BulkBatchResult(work=work)
    if (found := next(resolution.entries(context, job, work.begin), None)) is None:
        progress.answer(context, result)
        return
    result.next, result.fuel = found[0], limits.FUEL_PER_PASSED_WF_RUN + repair.ByteSize()
    if result.next != work.begin:
        result.work.slices = 0
    id, incident = IncidentRun.FromString(found[1]).wf_run_id, job.incident_resolution.request.id
    origin = run_actions.by_job(job)
    context.send(_on_slice, RepairSlice(wf_run_id=id, incident=incident, repair=repair, result=result, origin=origin))


def _on_refused(context: Context, request: RepairSlice, reason: str) -> None:
    _conclude(context, request, IncidentOutcome(refusal=cut(reason, limits.BULK_REFUSAL_BYTES_MAX)))


@messages.on("RepairWfRunOfIncident", RepairSlice, otherwise=_on_refused)
def _on_slice(context: Context, request: RepairSlice) -> None:
    run, action = wf_runs.find(context, request.wf_run_id), request.repair.action
    if bulk_migration.is_superseded(context, request.repair):
        bulk_migration.continue_later(context, request.result)
        return
    if run is None or not _is_due(run, request):
        _conclude(context, request, None)
        return
    if request.result.work.slices == limits.MIGRATION_SLICES_MAX:
        raise failed_precondition("the run has too many steps for a job; repair it alone")
    if action.HasField("migrate") and switch_rules.is_later(run.wf_run.wf_spec_id, request.repair.latest):
        raise failed_precondition("the run has a version that was deployed after the job's start")
    done = run_actions.repair(run, action, request.origin, is_of_job=True)
    if not done.is_done:
        bulk_migration.continue_later(context, request.result)
    elif action.HasField("migrate") and not done.verdict.moves:
        _on_refused(context, request, _reason_to_stay(done.verdict, action.migrate))
    elif failing := [each for each in done.verdict.findings if each.text.startswith(repairs.STILL_FAILS)]:
        _on_refused(context, request, f"the run has moved, but {_text(failing[0])}")
    else:
        _conclude(context, request, IncidentOutcome())


def _is_due(run: Run, request: RepairSlice) -> bool:
    """The WfRun still has the entry that the batch has found, and the job has not reached it in another partition."""
    joined = run.context.load(INCIDENT_MEMBERSHIPS, records.membership_key(run.prefix, request.incident))
    is_handled = progress.is_handled(run.context, request.wf_run_id, request.result.work.id)
    return joined is not None and joined.entry == request.result.next and not is_handled


def _conclude(context: Context, request: RepairSlice, outcome: IncidentOutcome | None) -> None:
    """Lets the job continue after the WfRun. Without an outcome, the WfRun is not counted."""
    result = bulk_migration.after_wf_run(context, request.result)
    if outcome is not None:
        outcome.wf_run_id.CopyFrom(request.wf_run_id)
        result.outcome.CopyFrom(outcome)
        result.reached = 1
        progress.mark_handled(context, request.wf_run_id, result.work.id)  # It can stay in the incident.
    progress.answer(context, result)


def _reason_to_stay(verdict: Verdict, migrate: RepairAction.Migrate) -> str:
    obstacles = (each for each in verdict.findings if each.kind >= Verdict.DIFFERS)
    return "the run stays: " + "; ".join(_text(each) for each in obstacles if each.consent not in migrate.accept)


def _text(finding: Finding) -> str:
    details = ", ".join(filter(None, (finding.place, finding.consent and f"accept {finding.consent}")))
    return f"{finding.text} ({details})" if details else finding.text
