"""How threads start and end, and where they are stored.

Thread 0 lives in its WfRun. Every other thread is an object of its own, so that a step reads and writes only the
threads that it concerns, however many the run has.
"""

from copy import deepcopy

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, RUNNING
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.wf_run_pb2 import INTERRUPT, InactiveThreadRun, ThreadRun, ThreadType
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.scheduling import size_limits, wakeups
from konik.statemachine.runs import failures, variables
from konik.statemachine.runs.events import drops
from konik.statemachine.runs.incidents import membership, records
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.starts import new_node_run
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import INACTIVE_THREAD_RUNS, inactive_thread_run_part


def save(run: Run, thread: ThreadRun) -> None:
    if thread.number == 0:
        run.save()
    else:
        key = run.prefix + inactive_thread_run_part(thread.number)
        run.context.save(INACTIVE_THREAD_RUNS, key, run.inactive(thread.number))


def group_of(threads: bytes, parent: int, position: int) -> bytes:
    """Narrows `wakeups.LIVE` or `wakeups.FAILED` to one group. Interrupt handlers have position 0."""
    return threads + keys.number(parent) + keys.number(position)


def _siblings(threads: bytes, thread: ThreadRun) -> bytes:
    return group_of(threads, thread.parent_thread_id, thread.group_position)


def start(run: Run, spec: str, type: ThreadType, parent: ThreadRun, position: int = 0, index: int = 0) -> ThreadRun:
    """Creates a thread at its ENTRYPOINT node. `position` and `index` are its place in a group."""
    run.wf_run.greatest_threadrun_number += 1
    size_limits.on_thread_started(run)
    run.save()
    number = run.wf_run.greatest_threadrun_number
    stored = InactiveThreadRun()
    stored.id.wf_run_id.CopyFrom(run.wf_run.id)
    stored.id.thread_run_number = number
    thread = stored.thread_run
    thread.wf_spec_id.CopyFrom(parent.wf_spec_id)
    thread.number, thread.status, thread.type, thread.thread_spec_name = number, RUNNING, type, spec
    thread.parent_thread_id, thread.group_position, thread.group_index = parent.number, position, index
    set_timestamp(thread.start_time, run.now_ms)
    run.context.save(INACTIVE_THREAD_RUNS, run.prefix + inactive_thread_run_part(number), stored)
    wakeups.add(run, _siblings(wakeups.LIVE, thread), number)
    if len(parent.child_thread_ids) < limits.THREADS_SHOWN_MAX:
        parent.child_thread_ids.append(number)
        save(run, parent)
    plan = run.thread_plan(thread)
    new_node_run(run, thread, plan.nodes[plan.entrypoint])
    variables.create(run, thread, {})
    run.context.fuel += limits.FUEL_PER_NODE + limits.FUEL_PER_VARIABLE * len(plan.variables)
    return thread


def drop_result(thread: ThreadRun) -> None:
    """Thread 0 stores its result before it waits for its handlers, and can still fail then."""
    thread.ClearField("output")
    thread.output_masked = False


def end(run: Run, thread: ThreadRun, failure: Failure | None, *, rescuable: bool = False) -> None:
    """Ends the thread, and with thread 0 the run."""
    thread.status = COMPLETED if failure is None else failures.status_of(failure)
    thread.rescuable = rescuable
    set_timestamp(thread.end_time, run.now_ms)
    thread.ClearField("pending_failure")
    thread.ClearField("halt_reasons")
    if run.may_have_blocks:
        claims.release(run.context, run.id_of(thread))
        if thread.abandoned_locks:
            records.leave(run.context, run.prefix, membership.lost_lock(thread.number))
    if failure is not None:
        thread.error_message = failure.message
        thread.failure.CopyFrom(failure)
        if version.NO_RESULT_AFTER_FAILURE.is_active(run.context.txn):
            drop_result(thread)
    save(run, thread)
    if thread.number == 0:
        if failure is not None:
            run.wf_run.failure.CopyFrom(failure)
        run.wf_run.rescuable = rescuable and thread.status == ERROR
        clear_interrupts(run, "the run ended before it handled the request", keeps=True)
        run.wf_run.ClearField("concurrent_handlers")
        run.wf_run.ClearField("rewind")
        run.follow(None)
        run.end(thread.status)
        return
    if thread.type == INTERRUPT:
        run.wake_callers()
    run.inactive(thread.number).archived.SetInParent()
    wakeups.remove(run, _siblings(wakeups.LIVE, thread), thread.number)
    if failure is not None:
        wakeups.add(run, _siblings(wakeups.FAILED, thread), thread.number)


def clear_interrupts(run: Run, reason: str, *, keeps: bool = False) -> None:
    """Drops the interrupts that wait for a handler, and records the reason in each.

    With `keeps`, they stay stored for a rescue or a successor. Requests never do, because their callers get an error.
    """
    if run.wf_run.pending_interrupts and version.KEPT_INTERRUPTS.is_active(run.context.txn):
        requests = {each.handler_spec_name for each in run.plan.entrypoint.spec.interrupt_defs if each.replies}
        for pending in run.wf_run.pending_interrupts:
            id = deepcopy(pending.external_event_id)
            if keeps and pending.handler_spec_name not in requests:
                drops.give_back(run.context, id)
            else:
                drops.drop(run.context, id, reason)
    run.wf_run.ClearField("pending_interrupts")


def reopen(run: Run, thread: ThreadRun) -> None:
    """Reverts `end` for a thread that has failed."""
    thread.status = RUNNING
    for field in ("end_time", "error_message", "failure", "rescuable", "aborted", "aborted_by_parent", "aborted_again"):
        thread.ClearField(field)
    thread.is_unwinding = False
    save(run, thread)
    if thread.number == 0:
        run.set_status(RUNNING)
        for field in ("end_time", "failure", "rescuable", "retention", "is_overdue_for_deletion"):
            run.wf_run.ClearField(field)
        if run.plan.entrypoint.interrupts and version.KEPT_INTERRUPTS.is_active(run.context.txn):
            run.wf_run.has_stored_interrupts = True
        return
    run.inactive(thread.number).ClearField("archived")
    wakeups.remove(run, _siblings(wakeups.FAILED, thread), thread.number)
    wakeups.add(run, _siblings(wakeups.LIVE, thread), thread.number)
