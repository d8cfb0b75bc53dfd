"""The batches of a bulk job that rescues or aborts the WfRuns of an incident.

The job sends one message to each WfRun and gets one outcome back, so a WfRun that refuses does not affect the others.
"""

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, ResolveIncidentRequest, Step
from konik.api.pb.internal_pb2 import BulkBatchResult, IncidentAction, IncidentMembership, IncidentOutcome
from konik.api.pb.run_actions_pb2 import RunAction
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.limits.names import RUNLESS_PREFIXES
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import run_actions, standalone, wf_runs
from konik.statemachine.runs.bulk_jobs import progress, rescues
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.incidents import compensations, forms, holds, losses, membership, records, steps
from konik.statemachine.runs.tasks import attempts, task_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import INCIDENT_MEMBERSHIPS, INCIDENTS

ON_DELIVERY: Final = messages.MessageKind("ActOnDeliveryOfIncident", IncidentAction)
"""Acts on a webhook's delivery, or on a late event."""


def entries(context: Context, job: BulkJob, begin: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Returns this partition's entries of the incident's list, from `begin` on.

    WfRuns that joined after the job's creation are left alone. A rescued WfRun that fails again is one of them.
    """
    request = job.incident_resolution.request
    prefix = records.wf_runs_prefix(context.tenant, request.wf_spec_name, request.id)
    until_ms = max(milliseconds(job.created_at), request.totals.last_joined_ms)  # The partitions' times differ.
    if request.HasField("confirmed"):
        until_ms = min(until_ms, milliseconds(request.confirmed.until))
    return context.scan(max(prefix, begin), prefix + keys.long(until_ms + 1))


def run_batch(context: Context, job: BulkJob, begin: bytes) -> BulkBatchResult:
    """Acts on this partition's next WfRuns."""
    request, origin = job.incident_resolution.request, run_actions.by_job(job)
    batch = list(islice(entries(context, job, begin), limits.BULK_RESOLVED_PER_BATCH))
    kind = ON_DELIVERY if request.wf_spec_name.startswith(RUNLESS_PREFIXES) else _on_action
    for entry, raw in batch:
        id = IncidentRun.FromString(raw).wf_run_id
        context.send(kind, IncidentAction(job=job.id, wf_run_id=id, request=request, entry=entry, origin=origin))
    return BulkBatchResult(reached=len(batch), next=batch[-1][0] + b"\0" if batch else None)


def _on_refused(context: Context, action: IncidentAction, reason: str) -> None:
    _conclude(context, IncidentOutcome(job=action.job, wf_run_id=action.wf_run_id, refusal=reason))


@messages.on("ActOnWfRunOfIncident", IncidentAction, otherwise=_on_refused)
def _on_action(context: Context, action: IncidentAction) -> None:
    run, request = wf_runs.find(context, action.wf_run_id), action.request
    outcome = IncidentOutcome(job=action.job, wf_run_id=action.wf_run_id)
    joined = None if run is None else context.load(INCIDENT_MEMBERSHIPS, records.membership_key(run.prefix, request.id))
    is_handled = progress.is_handled(context, action.wf_run_id, action.job)
    # Another entry means that the run has left the incident and joined it again since the batch listed it.
    if run is None or joined is None or joined.entry != action.entry or is_handled:
        outcome.skipped = True
    else:
        _act(run, action, joined)
    _conclude(context, outcome)


def _act(run: Run, action: IncidentAction, joined: IncidentMembership) -> None:
    context, request = run.context, action.request
    incident = context.load_existing(INCIDENTS, joined.incident)
    is_abort = request.action == ResolveIncidentRequest.ABORT
    detail = "compensations" if incident.step.is_failed_compensation else ""
    run_actions.record(run, _kind(run, request, incident), action.origin, detail)
    if request.action == ResolveIncidentRequest.RESCUE and incident.state in (Incident.FAILED, Incident.HELD):
        rescues.note(run, action.job, is_compensation=incident.step.is_failed_compensation)
    if incident.state == Incident.HELD and not is_abort:
        holds.decide(run, request.action, request.id)
    elif incident.state == Incident.STUCK and losses.dismiss(run, request.id):
        if is_abort and run.wf_run.status not in TERMINAL:
            abort(run, request.reason)
    elif incident.state == Incident.STUCK and incident.step.kind == Step.FORM and joined.rescuable and not is_abort:
        forms.rescue(run, request.id)
    elif incident.step.is_failed_compensation:
        if request.action == ResolveIncidentRequest.RESCUE and not joined.rescuable:
            raise failed_precondition(
                "its compensation could not start, so there is no call to repeat; undo it by hand"
            )
        if request.action == ResolveIncidentRequest.RESCUE:
            compensations.refuse_retry_after_rewind(run)
        context.send(compensations.act, action)
    elif records.incident_of(context, run.prefix, membership.FAILURE) != request.id:
        if is_abort:
            abort(run, request.reason)
        else:
            _retry_now(run, request.id)
    elif is_abort:
        records.leave(context, run.prefix, membership.FAILURE)
        if run.plan.is_task and run.wf_run.is_overdue_for_deletion:
            context.send(wf_runs.DELETE_WITH_CHILDREN, NodeRunId(wf_run_id=run.wf_run.id))
    else:
        engine_of(run.plan).rescue(run, None, skip=request.action == ResolveIncidentRequest.SKIP)


def _kind(run: Run, request: ResolveIncidentRequest, incident: Incident) -> RunAction.Kind:
    if request.action == ResolveIncidentRequest.RESCUE:
        return RunAction.RESCUED
    if incident.step.is_failed_compensation:
        return RunAction.DISMISSED
    if request.action == ResolveIncidentRequest.ABORT:
        return RunAction.DISMISSED if run.wf_run.status in TERMINAL else RunAction.ABORTED
    return RunAction.SKIPPED if request.action == ResolveIncidentRequest.SKIP else RunAction.FAILED


def _conclude(context: Context, outcome: IncidentOutcome) -> None:
    if not outcome.skipped and version.JOB_QUEUES.is_active(context.txn):
        progress.mark_handled(context, outcome.wf_run_id, outcome.job)  # It can stay in the incident.
    context.send(progress.OUTCOME, outcome)


def _retry_now(run: Run, incident: str) -> None:
    """Ends the backoff of the run's tasks that are in the incident. Those beyond the limit keep theirs."""
    causes = run.prefix + keys.PART_INCIDENT_CAUSE
    for key, id in list(islice(run.context.scan(causes, keys.after(causes)), limits.HASTENED_PER_WF_RUN_MAX)):
        if id.decode() == incident:
            task_run = TaskRunId(wf_run_id=run.wf_run.id, task_guid=keys.shown(key.removeprefix(causes)))
            run.context.send(_on_retry_now, task_run)


@messages.on("SkipBackoffOfTaskRun", TaskRunId)
def _on_retry_now(context: Context, id: TaskRunId) -> None:
    run = wf_runs.find(context, id.wf_run_id)
    if run is not None and (task := task_runs.find(context, id)) is not None:
        with suppress(NodeFailure):  # The new options name a limit that is not declared.
            standalone.renew_options(run, task)
        attempts.skip_backoff(task)


def abort(run: Run, reason: str) -> None:
    if run.wf_run.status in TERMINAL:
        raise failed_precondition("the run has already ended; its task stops after its last attempt")
    if run.threads[0].aborted and not _has_survived_abort(run):
        raise failed_precondition("the run is already aborted and is cleaning up; terminate it to stop that too")
    engine_of(run.plan).abort(run, reason)


def _has_survived_abort(run: Run) -> bool:
    if not version.REPEATED_ABORTS.is_active(run.context.txn):
        return False
    return not any(run.node_plan(each).node.shielded for each in steps.waiting(run.context, run.wf_run))
