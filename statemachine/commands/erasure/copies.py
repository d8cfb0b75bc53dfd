"""Removes what other homes have of an erased run: its keys' events and guards, and the texts in bulk jobs."""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.internal_pb2 import ErasedFamily, ErasedWait
from konik.statemachine import limits, messages
from konik.statemachine.commands.erasure import families
from konik.statemachine.context import Context
from konik.statemachine.runs.events import correlation, key_guards, queues
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, CORRELATED_EVENTS, RUN_ACTIONS, correlated_event_key
from konik.statemachine.timing import batches


def hide_from_feed(context: Context) -> None:
    """Leaves only new actions for the change feed. A subscriber would take a stripped form for a second answer."""
    context.flush()
    if context.written is not None:
        context.written[:] = [write for write in context.written if write.table is RUN_ACTIONS and not write.before]


def on_wait_erased(context: Context, id: CorrelatedEventId, run: WfRunId) -> None:
    context.send(_on_wait_erased, ErasedWait(id=id, wf_run_id=run))


@messages.on("ForgetErasedWait", ErasedWait)
def _on_wait_erased(context: Context, wait: ErasedWait) -> None:
    """An event that stays at its key for later waiters goes with the last run that has received it."""
    key_guards.on_erased(context, wait.id, wait.wf_run_id)
    event = context.load(CORRELATED_EVENTS, key := correlated_event_key(context.tenant, wait.id))
    if event is None or not event.external_events or queues.find(context, wait.id) is not None:
        return
    if others := [copy for copy in event.external_events if copy.wf_run_id != wait.wf_run_id]:
        event.ClearField("external_events")
        event.external_events.extend(others)
        context.save(CORRELATED_EVENTS, key, event)
    else:
        correlation.remove(context, event)
    hide_from_feed(context)


@batches.on("ForgetErasedRunsInBulkJobs", ErasedFamily)
def on_family_erased(context: Context, family: ErasedFamily) -> None:
    """Visits every job, because a refusal leaves no record in its run."""
    jobs = keys.BULK_JOB + keys.text(context.tenant)
    batch, begin = batches.take(
        context.scan(family.begin or jobs, keys.after(jobs)), limits.DROPPED_PER_TRANSACTION_MAX
    )
    for key, _ in batch:
        job = context.load_existing(BULK_JOBS, key)
        _strip_job(job, family.wf_run_id)
        context.save(BULK_JOBS, key, job)
    if begin is not None:
        batches.send(context, on_family_erased, ErasedFamily(wf_run_id=family.wf_run_id, begin=begin))


def _strip_job(job: BulkJob, root: WfRunId) -> None:
    """A refusal or a finding can quote a failure. A finding goes with the last of its sample runs."""
    for refusal in (*job.incident_resolution.refusals, *job.bulk_control.refusals):
        if families.includes(root, refusal.wf_run_id):
            refusal.reason = "the run was erased"
    for line in job.bulk_migration.report.lines:
        others = [sample for sample in line.samples if not families.includes(root, sample)]
        if len(others) < len(line.samples):
            line.ClearField("samples")
            line.samples.extend(others)
            if not others:
                line.verdict.ClearField("findings")
