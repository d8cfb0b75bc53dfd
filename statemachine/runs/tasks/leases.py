"""Leases: how the cluster notices the loss of a worker that has no stream, such as one over plain JSON.

The worker renews the lease of each attempt. That does not restart the attempt's timeout. If the lease ends, the attempt
is that of a lost worker, and the rules of `supervision.py` apply. One timer serves both: it is due at the earlier of
the lease's end and the timeout, and for a lost attempt at the timeout.

A worker cannot renew a lease during an outage, so no lease ends within a full period after one.
"""

from konik.api.pb.enums_pb2 import TASK_TIMEOUT
from konik.api.pb.internal_pb2 import AttemptRef
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.runs.tasks import attempts, supervision
from konik.statemachine.runs.tasks.task_runs import Task


def renew(task: Task) -> None:
    """An attempt that was taken for lost, and is still running, has its worker again."""
    with task.restarting_timeout():
        task.attempt.lease_end_ms, task.attempt.is_lost = task.context.now_ms + limits.LEASE_MS, False
    task.context.txn.delete(task.lost_key)
    task.save()


def on_ended(task: Task, assigned: AttemptRef) -> None:
    context = task.context
    if (earliest_ms := _outage_end_ms(context) + limits.LEASE_MS) > context.now_ms:
        task.attempt.lease_end_ms = earliest_ms
    else:
        task.attempt.is_lost = True
    task.resume_timeout(assigned)
    task.save()
    if task.attempt.is_lost and task.task_run.cancelled:
        attempts.end(task, TASK_TIMEOUT, context.now_ms)
    elif task.attempt.is_lost:
        supervision.on_lost(task)


def _outage_end_ms(context: Context) -> int:
    """A timer that fires late shows an outage too, such as the pause of a restored partition."""
    entry_ms = meta.now_ms(context.txn)
    return entry_ms if entry_ms - context.now_ms > limits.WORKER_CHECK_MS else meta.outage_end_ms(context.txn)
