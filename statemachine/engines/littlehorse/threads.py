"""Starts, queues, ends and archives threads.

To keep a WfRun small, two kinds of thread are stored outside it. An archived thread will never run again. A queued
thread waits until fewer threads are active, and has only its number and its inputs. It does not start while its parent
is halted or has failed.
"""

from collections.abc import Mapping

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, RUNNING, STARTING, LHStatus
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, ArchivedThreadRunInfo, InactiveThreadRun, ThreadRun, ThreadType
from konik.statemachine import limits, meta
from konik.statemachine.plan.compiled import ThreadPlan
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.starts import launch, new_thread
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import INACTIVE_THREAD_RUNS, inactive_thread_run_part


def archive_if_crowded(run: Run) -> None:
    """Archives every thread that can never run again, if the WfRun is close to its thread limit."""
    if len(run.threads) >= limits.THREAD_RUNS_CROWDED:
        for thread in list(run.threads.values()):
            if thread.number != 0 and _is_final(run, thread):
                _archive(run, thread)


def has_slot(run: Run) -> bool:
    """Returns whether one more child thread may start."""
    return count_active(run) < limits.THREAD_RUNS_PER_WF_RUN_MAX


def count_active(run: Run) -> int:
    """Counts the threads that take a slot. A finished thread takes none, even before it is archived."""
    return sum(thread.status not in TERMINAL for thread in run.threads.values())


def _is_final(run: Run, thread: ThreadRun) -> bool:
    """Returns whether the thread has completed, or has failed or halted and cannot be rescued or resumed."""
    if thread.status not in TERMINAL and thread.status != HALTED:
        return False
    if thread.status == COMPLETED or any(reason.HasField("halted_by_parent") for reason in thread.halt_reasons):
        return True
    if thread.parent_thread_id not in run.threads:
        return run.thread(thread.parent_thread_id).status != COMPLETED
    return any(thread.number in other.handled_failed_children for other in run.threads.values())


def archive_expired(run: Run) -> None:
    """Archives completed threads whose retention has expired. There is no timer: it happens as the WfRun advances."""
    # During a migration some threads run another version, which may have a retention of its own.
    if not (run.plan.has_retention or run.is_mixed):
        return
    for thread in list(run.threads.values()):
        retention_ms = run.thread_plan(thread).retention_ms
        if thread.status == COMPLETED and thread.number != 0 and retention_ms is not None:
            if run.now_ms >= milliseconds(thread.end_time) + retention_ms:
                _archive(run, thread)


def _archive(run: Run, thread: ThreadRun) -> None:
    _store(run, InactiveThreadRun(thread_run=thread, archived=ArchivedThreadRunInfo()))
    index = next(index for index, other in enumerate(run.wf_run.thread_runs) if other.number == thread.number)
    del run.wf_run.thread_runs[index]
    del run.threads[thread.number]
    _trim_references(run, thread)


def _trim_references(run: Run, archived: ThreadRun) -> None:
    """Removes references to archived threads, so that the lists in other threads stay bounded."""
    for thread in run.threads.values():
        if archived.number in thread.handled_failed_children:
            thread.handled_failed_children.remove(archived.number)
    parent = run.threads.get(archived.parent_thread_id)
    if parent is not None and len(parent.child_thread_ids) > limits.CHILD_THREADS_LISTED_MAX:
        queued = frozenset(run.wf_run.thread_run_queue)
        gone = (number for number in parent.child_thread_ids if number not in run.threads and number not in queued)
        parent.child_thread_ids.remove(next(gone))


def queue(run: Run, thread: ThreadRun, inputs: Mapping[str, VariableValue]) -> None:
    """Stores a new thread until a slot is free."""
    thread.status = STARTING
    queued = InactiveThreadRun(thread_run=thread)
    queued.queued.SetInParent()
    for name in sorted(inputs):
        queued.queued.input_vars[name].CopyFrom(inputs[name])
    _store(run, queued)
    run.wf_run.thread_run_queue.append(thread.number)


def start_queued(run: Run) -> bool:
    """Starts the first queued thread whose parent is running, if a slot is free. Returns whether it has."""
    if not run.wf_run.thread_run_queue or not has_slot(run):
        return False
    queued = frozenset(run.wf_run.thread_run_queue)
    families = (
        queued.intersection(thread.child_thread_ids) for thread in run.threads.values() if _is_running_parent(thread)
    )
    number = min((min(family) for family in families if family), default=None)
    if number is None:
        return False
    found = run.inactive(number)
    run.wf_run.thread_run_queue.remove(number)
    run.context.remove(INACTIVE_THREAD_RUNS, run.prefix + inactive_thread_run_part(number))
    launch(run, found.thread_run, dict(found.queued.input_vars))
    return True


def _is_running_parent(parent: ThreadRun) -> bool:
    return parent.status == RUNNING and bool(parent.child_thread_ids)


def _store(run: Run, inactive: InactiveThreadRun) -> None:
    inactive.id.wf_run_id.CopyFrom(run.wf_run.id)
    inactive.id.thread_run_number = inactive.thread_run.number
    key = run.prefix + inactive_thread_run_part(inactive.thread_run.number)
    run.context.create(INACTIVE_THREAD_RUNS, key, inactive)


def start_handler(
    run: Run,
    plan: ThreadPlan,
    type: ThreadType,
    parent: ThreadRun | None,
    inputs: Mapping[str, VariableValue],
) -> ThreadRun:
    """Starts a thread at its ENTRYPOINT at once. Handlers must not queue, because active threads wait for them.

    Raises NodeFailure (INTERNAL_ERROR) at the hard limit of threads.
    """
    _require_below_hard_limit(run)
    return launch(run, new_thread(run, plan, type, parent), inputs)


def _require_below_hard_limit(run: Run) -> None:
    if len(run.threads) >= limits.THREAD_RUNS_WITH_HANDLERS_MAX:
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"the maximum number of ThreadRuns per WfRun, handlers and those included that have failed and were not "
            f"handled, is {limits.THREAD_RUNS_WITH_HANDLERS_MAX}",
        )


def start_child(run: Run, plan: ThreadPlan, parent: ThreadRun, inputs: Mapping[str, VariableValue]) -> int:
    """Creates a child thread and returns its number. It is queued if no slot is free or others are queued."""
    thread = new_thread(run, plan, CHILD, parent)
    if run.wf_run.thread_run_queue or not has_slot(run):
        queue(run, thread, inputs)
    else:
        launch(run, thread, inputs)
    return thread.number


def require_capacity(run: Run, count: int) -> None:
    """Raises NodeFailure (INTERNAL_ERROR) if `count` more children would exceed a limit."""
    _require_below_hard_limit(run)
    total, maximum = count_active(run) + count, limits.THREAD_RUNS_PER_WF_RUN_MAX
    if total > maximum and meta.members(run.context.txn).fail_at_thread_limit:
        # The setting exists to behave as LittleHorse does, and its clients compare this message.
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"WfRun would have {total} ThreadRuns, exceeding the maximum number of ThreadRuns per WfRun: {maximum}. "
            f"Reduce the number of spawned ThreadRuns or increase LHS_X_MAX_THREAD_RUNS_PER_WF_RUN.",
        )
    queued = len(run.wf_run.thread_run_queue)
    if queued + count > limits.THREAD_RUNS_QUEUED_MAX:
        raise NodeFailure(
            "INTERNAL_ERROR",
            f"{count} more threads are too many: {queued} wait for their start already, and the maximum of both "
            f"together is {limits.THREAD_RUNS_QUEUED_MAX}",
        )


def end(run: Run, thread: ThreadRun, status: LHStatus) -> None:
    run.affects_others = True
    thread.status = status
    set_timestamp(thread.end_time, run.now_ms)
    if thread.number == 0:
        run.end(status)
