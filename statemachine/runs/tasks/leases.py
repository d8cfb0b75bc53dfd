"""Leases: how the cluster notices the loss of a worker that has no stream, such as one over plain JSON.

The worker renews the lease of each attempt. That does not restart the attempt's timeout. If the lease ends, the attempt
is that of a lost worker, and the rules of `supervision.py` apply. One timer serves both: it is due at the earlier of
the lease's end and the timeout, and for a lost attempt at the timeout.
"""

from konik.api.pb.enums_pb2 import TASK_TIMEOUT
from konik.api.pb.internal_pb2 import AttemptRef
from konik.statemachine import limits, meta
from konik.statemachine.runs.tasks import attempts, supervision
from konik.statemachine.runs.tasks.task_runs import Task


def renew(task: Task) -> None:
    """An attempt that was taken for lost, and is still running, has its worker again."""
    with task.restarting_timeout():
        task.attempt.lease_end_ms, task.attempt.is_lost = task.context.now_ms + limits.LEASE_MS, False
    task.context.txn.delete(task.lost_key)
    task.save()


def on_ended(task: Task, assigned: AttemptRef) -> None:
    context, entry_ms = task.context, meta.now_ms(task.context.txn)
    if entry_ms - context.now_ms > limits.WORKER_CHECK_MS:  # The cluster was down, so the worker could not renew it.
        task.attempt.lease_end_ms = entry_ms + limits.LEASE_MS
    else:
        task.attempt.is_lost = True
    task.resume_timeout(assigned)
    task.save()
    if task.attempt.is_lost and task.task_run.cancelled:
        attempts.end(task, TASK_TIMEOUT, context.now_ms)
    elif task.attempt.is_lost:
        supervision.on_lost(task)
