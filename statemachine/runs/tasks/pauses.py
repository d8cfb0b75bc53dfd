"""Takes a run's attempts out of their queues when a pause begins, and queues them again when it ends.

Neither needs fuel, so a pause takes effect while its tenant rests. `parking.py` decides which attempts are parked.
"""

from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.tasks import attempts, parking, queue, task_runs
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_RUNS
from konik.statemachine.values import work


def withdraw_queued(run: Run) -> None:
    """Takes the attempts that must not start out of their queues, after this transaction.

    Call it when a thread is paused or the run is terminated.
    """
    queued = run.prefix + keys.PART_QUEUED_TASK
    if version.PARKED_ATTEMPTS.is_active(run.context.txn) and run.context.txn.first(queued, keys.after(queued)):
        run.context.send(_on_withdraw, TaskRunId(wf_run_id=run.wf_run.id))


@messages.on("WithdrawQueuedAttempts", TaskRunId)
def _on_withdraw(context: Context, after: TaskRunId) -> None:
    """Looks at one portion of the run's queued attempts, in the order of their guids."""
    run = wf_runs.find(context, after.wf_run_id)
    if run is None:
        return
    queued = run.prefix + keys.PART_QUEUED_TASK
    found = context.txn.scan(queued + keys.rare_text(after.task_guid) + b"\0", keys.after(queued))
    for count, (pointer, _) in enumerate(list(islice(found, limits.HELD_PER_TRANSACTION_MAX)), 1):
        key = run.prefix + keys.PART_TASK_RUN + pointer.removeprefix(queued)
        task_run = context.load_existing(TASK_RUNS, key)
        context.spend(work.PER_OBJECT + task_run.ByteSize() // work.STORED_BYTES_PER_UNIT)
        task = Task(context, key, task_run)
        if parking.is_terminated(run):
            attempts.cancel(task)
        elif parking.park(task):
            queue.remove(task)
        if count == limits.HELD_PER_TRANSACTION_MAX or context.has_spent_slice():
            context.send(_on_withdraw, task_run.id)
            return


def release_parked(run: Run, thread: ThreadRun) -> None:
    """Queues the thread's parked attempts after this transaction. Call it when the thread resumes or is terminated."""
    parked = parking.parked_by(run, thread)
    if run.context.txn.first(parked, keys.after(parked)):
        run.context.send(_RELEASE, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=thread.number))


# It comes after the threads' turns, so that an attempt that an abort or a decided race cancels does not start first.
_RELEASE: Final = messages.MessageKind("ReleaseHeldAttempts", NodeRunId, order=lambda _: b"\xff")


@_RELEASE.on_receipt()
def _on_release(context: Context, id: NodeRunId) -> None:
    """Releases one attempt, unless the thread has been paused again. A thread rarely has more."""
    run = wf_runs.find(context, id.wf_run_id)
    thread = None if run is None else run.active_thread(id.thread_run_number)
    if run is None or thread is None or thread.status == HALTED:
        return
    parked = parking.parked_by(run, thread)
    if (found := context.txn.first(parked, keys.after(parked))) is None:
        return
    context.txn.delete(found[0])
    task = task_runs.find(context, TaskRunId(wf_run_id=id.wf_run_id, task_guid=found[1].decode()))
    if task is not None and task.attempt.paused:
        if parking.is_terminated(run) or parking.is_obsolete(run, task):
            attempts.cancel(task)
        else:
            attempts.schedule_or_park(task)
            task.save()
    release_parked(run, thread)
