"""Counts the WfRuns that fail again after a bulk job has rescued them, which can be long after the job has finished."""

from konik.api.pb.ids_pb2 import BulkJobId
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, bulk_job_key


def note(run: Run, job: BulkJobId, *, is_compensation: bool = False) -> None:
    """Call it before the rescue, which can fail again in the same transaction."""
    if not version.BULK_CONTROL.is_active(run.context.txn):
        return
    run.context.txn.put(_key(run, is_compensation), job.id.encode())


def on_failed(run: Run, *, is_compensation: bool = False) -> None:
    """Tells the job that has rescued the run or its compensations, if there is one. It does that once."""
    key = _key(run, is_compensation)
    if (job := run.context.txn.get(key)) is not None:
        run.context.txn.delete(key)
        run.context.send(_on_failed_again, BulkJobId(id=job.decode()))


def _key(run: Run, is_compensation: bool) -> bytes:
    return run.prefix + keys.PART_RESCUED_BY + keys.number(is_compensation)


@messages.on("CountFailureAfterRescue", BulkJobId)
def _on_failed_again(context: Context, id: BulkJobId) -> None:
    key = bulk_job_key(context.tenant, id)
    job = context.load(BULK_JOBS, key)
    # The job may have been deleted, and a deletion may have taken its id.
    if job is not None and (job.HasField("bulk_control") or job.HasField("incident_resolution")):
        counts = job.bulk_control if job.HasField("bulk_control") else job.incident_resolution
        counts.failed_again += 1
        context.save(BULK_JOBS, key, job)
