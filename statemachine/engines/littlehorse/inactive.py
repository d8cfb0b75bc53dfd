"""ThreadRuns that are stored outside their WfRun, to keep it small.

An archived thread will never run again. A queued thread waits until fewer threads are active, and has only its number
and its inputs. It does not start while its parent is halted or has failed.
"""

from collections.abc import Mapping

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, RUNNING, STARTING
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ArchivedThreadRunInfo, InactiveThreadRun, ThreadRun
from konik.statemachine import limits
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.tables import INACTIVE_THREAD_RUNS, inactive_thread_run_part
from konik.statemachine.timing.timestamps import milliseconds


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


def next_queued(run: Run) -> InactiveThreadRun | None:
    """Dequeues the first thread whose parent is running, if a slot is free."""
    if not run.wf_run.thread_run_queue or not has_slot(run):
        return None
    queued = frozenset(run.wf_run.thread_run_queue)
    families = (
        queued.intersection(thread.child_thread_ids) for thread in run.threads.values() if _is_running_parent(thread)
    )
    number = min((min(family) for family in families if family), default=None)
    if number is None:
        return None
    found = run.inactive(number)
    run.wf_run.thread_run_queue.remove(number)
    run.context.remove(INACTIVE_THREAD_RUNS, run.prefix + inactive_thread_run_part(number))
    return found


def _is_running_parent(parent: ThreadRun) -> bool:
    return parent.status == RUNNING and bool(parent.child_thread_ids)


def _store(run: Run, inactive: InactiveThreadRun) -> None:
    inactive.id.wf_run_id.CopyFrom(run.wf_run.id)
    inactive.id.thread_run_number = inactive.thread_run.number
    key = run.prefix + inactive_thread_run_part(inactive.thread_run.number)
    run.context.create(INACTIVE_THREAD_RUNS, key, inactive)
