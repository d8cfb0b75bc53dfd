"""The order of bulk jobs. Those of one WfSpec run one at a time, and those of different WfSpecs take turns.

Two jobs that retraced the same WfRun would discard each other's progress, and a deletion must not overtake a rescue.
An urgent job interrupts a long one between two batches, which continues afterwards.
"""

from collections.abc import Iterator

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_job_pb2 import BULK_JOB_RUNNING, BulkJob
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.internal_pb2 import BulkWork, QueuedBulkJob, Timer
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.indexing import indexes
from konik.statemachine.security.subject import wf_spec_of_job
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, BULK_QUEUE, TENANTS, bulk_job_key
from konik.statemachine.timing import batches

_ABORTS, _ACTIONS, _REPAIRS, _OTHERS = b"0", b"1", b"2", b"3"
"""The ranks. The first three are of jobs on an incident, and the last is of migrations and deletions.

All jobs on listed WfRuns have the rank of repairs, so that they keep their order, as in a pause and then a resumption.
"""


def add(context: Context, job: BulkJob) -> None:
    """Schedules the first batch of a job. Call it before a new job is stored."""
    if not version.JOB_QUEUES.is_active(context.txn):
        _legacy_add(context, job)
        return
    place = _queue(context, job) + _rank(context, job) + context.next_arrival()
    first = BulkWork(id=job.id, place=place)
    context.save(BULK_QUEUE, place, QueuedBulkJob(id=job.id, incident=_incident(job), waiting=first))
    _wake_first(context, job)


def _rank(context: Context, job: BulkJob) -> bytes:
    """The jobs of one incident keep their order, as in `set` and then `rescue`. Only an abort overtakes a repair."""
    action = job.incident_resolution.request.action
    if job.HasField("bulk_control") or action == ResolveIncidentRequest.REPAIR:
        return _REPAIRS
    if not job.HasField("incident_resolution"):
        return _OTHERS
    own, lower = (_ABORTS, _ACTIONS) if action == ResolveIncidentRequest.ABORT else (_ACTIONS, _REPAIRS)
    earlier = (row.incident for _, row in _rows(context, _queue(context, job) + lower))
    return lower if _incident(job) in earlier else own


def remove(context: Context, job: BulkJob) -> None:
    """Lets the next job continue, after this one has ended."""
    if not version.JOB_QUEUES.is_active(context.txn):
        _legacy_remove(context)
        return
    if place := next((key for key, row in _rows(context, _queue(context, job)) if row.id == job.id), None):
        context.remove(BULK_QUEUE, place)
    _wake_first(context, job)


def is_obsolete(context: Context, work: BulkWork) -> bool:
    """Returns whether the batch's job has ended or restarted since the batch was scheduled."""
    return version.JOB_QUEUES.is_active(context.txn) and not (work.place and context.txn.get(work.place))


def take_turn(context: Context, job: BulkJob, work: BulkWork) -> bool:
    """Returns whether the batch may run now. Otherwise the queue keeps it until the job is the first again."""
    if not work.place or next(_rows(context, _queue(context, job)))[0] == work.place:
        return True
    context.save(BULK_QUEUE, work.place, QueuedBulkJob(id=job.id, incident=_incident(job), waiting=work))
    return False


def schedule(
    context: Context, work: BulkWork, pause_ms: int = limits.BACKGROUND_PAUSE_MS, *, must_pause: bool = False
) -> None:
    owner = work.place or keys.BULK_JOB + keys.text(context.tenant)
    batches.schedule(context, owner, Timer(bulk_work=work), pause_ms, must_pause=must_pause)


def _wake_first(context: Context, job: BulkJob) -> None:
    place, row = next(_rows(context, _queue(context, job)), (b"", QueuedBulkJob()))
    if row.HasField("waiting"):
        schedule(context, row.waiting)
        row.ClearField("waiting")
        context.save(BULK_QUEUE, place, row)


def restart_all(context: Context) -> None:
    """Makes this partition's running jobs begin again. They skip the WfRuns that they have already handled.

    Before `version.JOB_QUEUES`, a failed batch stopped its job for ever.
    """
    if version.JOB_QUEUES.is_active(context.txn):
        for _, raw in list(context.txn.scan(keys.TENANT, keys.after(keys.TENANT))):
            context.enter(TENANTS.parse(raw).id.id)
            if next(_running(context), None) is not None:
                batches.send(context, _on_restart, Empty())


@batches.on("RestartBulkJobs", Empty)
def _on_restart(context: Context, request: Empty) -> None:
    for place, _ in list(_rows(context, keys.BULK_QUEUE + keys.text(context.tenant))):
        context.remove(BULK_QUEUE, place)
    for id in list(_running(context)):
        job = context.load_existing(BULK_JOBS, key := bulk_job_key(context.tenant, id))
        for share in job.subprocesses:
            share.status = BULK_JOB_RUNNING
        if job.HasField("incident_resolution"):  # It must not wait for outcomes that were lost.
            counts = job.incident_resolution
            counts.reached = counts.succeeded + counts.refused + counts.skipped
        context.save(BULK_JOBS, key, job)
        add(context, job)


def _running(context: Context) -> Iterator[BulkJobId]:
    """Yields the tenant's running jobs, oldest first."""
    prefix = indexes.bulk_jobs(context.tenant, BULK_JOB_RUNNING)
    return (BulkJobId.FromString(raw) for _, raw in context.scan(prefix, keys.after(prefix)))


def _queue(context: Context, job: BulkJob) -> bytes:
    return keys.BULK_QUEUE + keys.text(context.tenant) + keys.rare_text(wf_spec_of_job(job))


def _rows(context: Context, prefix: bytes) -> Iterator[tuple[bytes, QueuedBulkJob]]:
    return ((key, BULK_QUEUE.parse(raw)) for key, raw in context.scan(prefix, keys.after(prefix)))


def _incident(job: BulkJob) -> str:
    return job.incident_resolution.request.id


# Legacy: the behaviour and the data of earlier versions.


def _legacy_add(context: Context, job: BulkJob) -> None:
    """Before version 4, a tenant's jobs run one at a time, oldest first, and have no rows in the queue."""
    if next(_running(context), None) is None:
        schedule(context, BulkWork(id=job.id))


def _legacy_remove(context: Context) -> None:
    if (following := next(_running(context), None)) is not None:
        schedule(context, BulkWork(id=following))
