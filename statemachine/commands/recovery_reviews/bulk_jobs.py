"""Fails the bulk jobs whose changes, counts or cancellation a recovery may have lost.

Only an operator knows whether such a job is still wanted. It runs no batch while it waits for this review.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_RUNNING, BulkJob
from konik.api.pb.reviews_pb2 import ReviewCursor, ReviewScope
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.runs.bulk_jobs import progress
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, TENANTS
from konik.statemachine.timing import batches

_REASON: Final = (
    "a recovery may have lost some of its changes, or its cancellation. Start it again if you still need it"
)


def review(context: Context, scope: ReviewScope) -> None:
    if context.txn.first(keys.BULK_JOB, keys.after(keys.BULK_JOB)) is not None:
        batches.send(context, _on_batch_due, ReviewCursor(scope=scope, begin=keys.BULK_JOB))


@batches.on("ReviewBulkJobs", ReviewCursor)
def _on_batch_due(context: Context, cursor: ReviewCursor) -> None:
    batch, following = batches.take(_jobs(context, cursor.begin), limits.BULK_DELETED_PER_BATCH)
    for _, (tenant, job) in batch:
        if _is_affected(job, cursor.scope):
            context.enter(tenant)
            progress.fail(context, job.id, _REASON)
    if following is not None:
        batches.send(context, _on_batch_due, ReviewCursor(scope=cursor.scope, begin=following))


def _jobs(context: Context, begin: bytes) -> Iterator[tuple[bytes, tuple[str, BulkJob]]]:
    for key, raw in context.txn.scan(begin, keys.after(keys.BULK_JOB)):
        name = key[len(keys.BULK_JOB) : keys.end_of_text(key, len(keys.BULK_JOB))]
        tenant = context.load(TENANTS, keys.TENANT + name)  # A recovery of partition 0 can lose it.
        yield key, (keys.shown(name) if tenant is None else tenant.id.id, BULK_JOBS.parse(raw))


def _is_affected(job: BulkJob, scope: ReviewScope) -> bool:
    """Compares only times of the same partition, because the partitions' times differ."""
    recovered = progress.recovered_since(job, scope)
    if job.status == BULK_JOB_COMPLETED:
        shares = (each for each in job.subprocesses if each.id in recovered)
        return any(each.last_batch_ms >= scope.survived_ms[each.id] for each in shares)
    return job.status == BULK_JOB_RUNNING and bool(recovered)
