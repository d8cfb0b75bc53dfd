"""Parked attempts: those that are due, but must not start because their thread is paused.

An attempt is checked whenever it would enter the queue, except the first one of a step, whose thread has just moved.
Nothing is checked when it leaves the queue, because every task would pay for that. `pauses.py` therefore takes the
queued attempts out when a pause begins, and releases the parked ones when it ends.

Invariant: a parked attempt has a pointer under a thread that is HALTED, or whose release is on its way. The pointer of
a cancelled attempt stays until that release. The index of calls finds the attempts that a paused queue has parked.
"""

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import version
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.tasks import queue_pauses
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key


def park(task: Task) -> bool:
    """Returns whether the latest attempt must not be in the queue. It is then parked, or ended if it is obsolete."""
    context = task.context
    if not version.PARKED_ATTEMPTS.is_active(context.txn):
        return False
    if (run := wf_runs.find(context, task.task_run.id.wf_run_id)) is None:
        return False
    pauser = _pauser(run, task)
    # With LittleHorse's semantics a reminder outlasts its form, so only a termination ends it.
    if (run.plan.semantics.ends_reminders or is_terminated(run)) and is_obsolete(run, task):
        task.task_run.cancelled = True
        task.drop()
        return True
    if pauser is None:
        return False
    guid = task.task_run.id.task_guid
    context.txn.put(parked_by(run, pauser) + keys.rare_text(guid), guid.encode())
    _set_parked(task)
    return True


def park_for_queue(task: Task) -> bool:
    """Parks an attempt with limits if its queue is paused (`queue_pauses.py`). Returns whether it did."""
    is_paused = queue_pauses.is_paused(task.context, task.task_def, task.task_run.queue)
    if is_parked := is_paused and version.CALL_STATES.is_active(task.context.txn):
        _set_parked(task)
    return is_parked


def _set_parked(task: Task) -> None:
    task.release_permits()
    task.set_status(TASK_PENDING)
    task.attempt.paused = True
    task.save()


def forget(task: Task) -> None:
    """Forgets a parked attempt that is no longer due."""
    if task.attempt.paused:
        task.attempt.paused = False
        run = wf_runs.require(task.context, task.task_run.id.wf_run_id)
        if (pauser := _pauser(run, task)) is not None:
            task.context.txn.delete(parked_by(run, pauser) + keys.rare_text(task.task_run.id.task_guid))


def _pauser(run: Run, task: Task) -> ThreadRun | None:
    # A task can outlast its thread, which `steps_kept` may then have dropped.
    thread = run.active_thread(task.node_run_id.thread_run_number) or run.threads[0]
    return engine_of(run.plan).pausing_thread(run, thread)


def parked_by(run: Run, thread: ThreadRun) -> bytes:
    """Returns the prefix of the pointers to the attempts that the thread has parked. Each has a task's guid."""
    return run.prefix + keys.PART_PARKED_TASK + keys.number(thread.number)


def is_terminated(run: Run) -> bool:
    return run.wf_run.failure.failure_name == "terminated"


def is_obsolete(run: Run, task: Task) -> bool:
    """Returns whether it is a reminder of a form that is closed, or whose run is terminated."""
    if not task.is_reminder:
        return False
    node_run = run.find_node_run(task.node_run_id.thread_run_number, task.node_run_id.position)
    if node_run is None or is_terminated(run):
        return True
    form = run.context.load(USER_TASK_RUNS, user_task_run_key(run.context.tenant, node_run.user_task.user_task_run_id))
    return form is None or form.status not in (UNASSIGNED, ASSIGNED)
