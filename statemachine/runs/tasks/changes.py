"""Changes a TaskRun in place, for a repair. It keeps its id, its checkpoints and its place in line."""

from functools import partial
from typing import Final

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SCHEDULED, TASK_SUCCESS, TASK_TIMEOUT
from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine import limits
from konik.statemachine.plan.task_options import POLICY
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.tasks import attempts, parking, queue, queue_pauses, retry_policy, revisions
from konik.statemachine.runs.tasks.task_runs import ROUTE, Task, copy_fields
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TASK_RUNS

_CALL: Final = ("task_def_id", "task_def_revision", "input_variables")


def is_unseen(task: Task) -> bool:
    """Returns whether no worker can have got the call. An attempt that a lost node had may have reached one."""
    made = task.task_run.attempts
    return task.number < len(made) and not any(each.HasField("start_time") for each in made)


def retry_ms(task: Task) -> int | None:
    """Returns when the backoff of a pending retry ends or has ended, or None if there is no such retry."""
    start_ms = _start_of_backoff(task)
    return None if start_ms is None else start_ms + retry_policy.backoff_ms(task, task.number - 1)


def apply(task: Task, wanted: TaskRun) -> None:
    """Gives the task the options of a new TaskRun, and also its call if `wanted` names a TaskDef."""
    task_run = task.task_run
    is_due = _set_policy(task, wanted)
    task_run.ClearField("next_attempt")
    has_other_call = wanted.HasField("task_def_id") and _differ(task_run, wanted, _CALL)
    assert not has_other_call or is_unseen(task), "a call changes after a worker has got it"
    if has_other_call or _differ(task_run, wanted, ROUTE):
        if task_run.status == TASK_RUNNING:
            copy_fields(wanted, task_run.next_attempt, ROUTE)
        else:
            _reroute(task, wanted, has_other_call=has_other_call)
    if is_due:  # Only now does the retry have its new queue and limits.
        attempts.end_backoff(task)
    task.save()


def expects_other_result(task: Task, call: TaskNode) -> bool:
    """Returns whether the code of this node reads a `Stored` result, although the task has asked for a plain one."""
    is_plain = partial(revisions.wants_plain_result, task.context, task.task_def)
    is_later = call.task_def_id.name == task.task_def and call.task_def_revision > task.task_run.task_def_revision
    return is_later and is_plain(task.task_run.task_def_revision) and not is_plain(call.task_def_revision)


def expect_result_of(task: Task, call: TaskNode) -> None:
    """Gives such a call the revision of the node, unless it is running. Those workers read its arguments too."""
    if task.task_run.status not in (TASK_RUNNING, TASK_SUCCESS) and expects_other_result(task, call):
        queued = queue.take_out(task) if task.task_run.status == TASK_SCHEDULED else None
        task.task_run.task_def_revision = call.task_def_revision
        if queued is not None:
            queue.offer_at(task, queued)
        task.save()


def move(task: Task, to: str) -> None:
    """Puts a call that is not running into another queue."""
    task_run = task.task_run
    queued = queue.take_out(task) if task_run.status == TASK_SCHEDULED else None
    task_run.queue, task_run.is_queue_masked, task_run.is_moved = to, False, True
    if task.attempt.paused:
        attempts.schedule_or_park(task)
    elif queued is not None and not (task_run.permits and parking.park_for_queue(task)):
        queue.offer_at(task, queued)
    task.save()


def _differ(one: TaskRun, other: TaskRun, names: tuple[str, ...]) -> bool:
    return any(getattr(one, name) != getattr(other, name) for name in names)


def _set_policy(task: Task, wanted: TaskRun) -> bool:
    """A retry that has been decided on is still made, after the new backoff. Returns whether that ends its wait."""
    task_run, start_ms = task.task_run, _start_of_backoff(task)
    old_ms = 0 if start_ms is None else retry_policy.backoff_ms(task, task.number - 1)
    copy_fields(wanted, task_run, POLICY)
    task_run.total_attempts = min(task_run.uncounted_attempts + wanted.total_attempts, limits.TASK_ATTEMPTS_MAX)
    if start_ms is not None and (new_ms := retry_policy.backoff_ms(task, task.number - 1)) != old_ms:
        if (left_ms := start_ms + new_ms - task.context.now_ms) > 0:
            _withdraw(task)
            attempts.start_backoff(task, left_ms)
        elif task.attempt.HasField("due_time"):
            _withdraw(task)
            return True
    return False


def _start_of_backoff(task: Task) -> int | None:
    """Returns None unless the latest attempt is a retry that has not started, and whose time the policy has decided."""
    task_run, attempt = task.task_run, task.attempt
    if task.number <= task_run.uncounted_attempts or attempt.HasField("delay_ms"):
        return None
    backoff_ms = retry_policy.backoff_ms(task, task.number - 1)
    if attempt.HasField("due_time"):
        return milliseconds(attempt.due_time) - backoff_ms
    previous = task_run.attempts[-2]
    is_due = attempt.status == TASK_SCHEDULED or attempt.paused or attempt.awaits_permit
    was_lost = previous.is_lost or (previous.status == TASK_TIMEOUT and previous.HasField("error"))
    # The end of an attempt is dated by its worker, so it counts only within the bounds of the cluster's own times.
    queued_ms = milliseconds(attempt.schedule_time) if attempt.status == TASK_SCHEDULED else task.context.now_ms
    earliest_ms, latest_ms = milliseconds(previous.start_time), queued_ms - backoff_ms
    was_skipped = latest_ms < earliest_ms
    # The replacement of a lost attempt has no backoff, and an operator can cut one short.
    if not is_due or was_lost or was_skipped:
        return None
    return min(max(milliseconds(previous.end_time), earliest_ms), latest_ms)


def _withdraw(task: Task) -> None:
    """Ends the latest attempt's wait for its timer, a worker, its permits or the end of a pause."""
    attempts.stop_backoff(task)
    queue.remove(task)
    task.release_permits()
    parking.forget(task)
    task.attempt.ClearField("schedule_time")


def _reroute(task: Task, wanted: TaskRun, *, has_other_call: bool) -> None:
    context, task_run = task.context, task.task_run
    queued = queue.take_out(task) if task_run.status == TASK_SCHEDULED else None
    if has_other_call:
        context.remove(TASK_RUNS, task.key)
        context.flush()  # Its index entries and its count are under its TaskDef.
        task.task_def = copy_fields(wanted, task_run, _CALL).task_def_id.name
        task_run.masked |= any(each.masked for each in task_run.input_variables)
        context.create(TASK_RUNS, task.key, task_run, grows_by=limits.TASK_RUN_MARGIN_BYTES)
    copy_fields(wanted, task_run, ROUTE)
    claims.revise(context, task_run.id, task_run.permits)
    if task.attempt.paused and queue_pauses.stored(context.txn, context.tenant).paused:
        attempts.schedule_or_park(task)  # The queue that it has left may have parked it.
        return
    if queued is None and not task.attempt.awaits_permit:
        return
    is_granted = claims.require(context, task_run.id, task_run.permits)
    if queued is not None and is_granted:
        queue.offer_at(task, queued)
    elif queued is not None or is_granted:
        task.attempt.awaits_permit = False
        task.attempt.ClearField("schedule_time")
        attempts.schedule_or_park(task)
