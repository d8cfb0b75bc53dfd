"""WAIT_FOR_THREADS: waits until all threads succeed, until the first one finishes, or until any one succeeds."""

from collections.abc import Callable

from konik.api.pb.enums_pb2 import COMPLETED, EXCEPTION, INT
from konik.api.pb.node_run_pb2 import WaitForThreadsRun
from konik.api.pb.wf_run_pb2 import FAILURE_HANDLER, HaltedByParentNodeHaltReason, ThreadHaltReason, ThreadRun
from konik.api.pb.wf_spec_pb2 import WAIT_FOR_ALL, WAIT_FOR_ANY, WAIT_FOR_FIRST, WaitForThreadsStrategy
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.engines.littlehorse import halts, threads
from konik.statemachine.engines.littlehorse.failure_handlers import handler_for
from konik.statemachine.runs import variables
from konik.statemachine.runs.failures import NodeFailure, recorded
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.values import types, work
from konik.statemachine.values.casts import coerce
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import evaluate, evaluate_items
from konik.statemachine.values.value import is_null

_Entry = WaitForThreadsRun.WaitForThread

_IN_PROGRESS = WaitForThreadsRun.THREAD_IN_PROGRESS
_HANDLING = WaitForThreadsRun.THREAD_HANDLING_FAILURE
_SUCCEEDED = WaitForThreadsRun.THREAD_COMPLETED_OR_FAILURE_HANDLED
_FAILED = WaitForThreadsRun.THREAD_UNSUCCESSFUL
_OPEN = frozenset((_IN_PROGRESS, _HANDLING))


def _arrive(at: At) -> None:
    for number in _numbers(at):
        thread = at.run.thread(number)
        at.node_run.wait_for_threads.threads.add(thread_run_number=number, thread_status=thread.status)
    at.run.save_node_run(at.node_run)


def _numbers(at: At) -> list[int]:
    node, scope = at.plan.node.wait_for_threads, Scope(at.run, at.thread)
    if node.HasField("thread_list"):
        values = evaluate_items(node.thread_list, scope)
    else:
        values = [evaluate(thread.thread_run_number, scope) for thread in node.threads.threads]
    scope.spend(len(values) * work.PER_STEP)
    numbers = []
    for value in values:
        if is_null(value):
            raise EvaluationError("NULL is not the number of a thread")
        numbers.append(coerce(value, types.primitive(INT)).int)
    for number in numbers:
        _check(at, number)
    return numbers


def _check(at: At, number: int) -> None:
    """Raises EvaluationError if the thread does not exist, or if waiting for it would deadlock."""
    if not 0 <= number <= at.run.wf_run.greatest_threadrun_number:
        raise EvaluationError(
            "there is no thread of that number to wait for", with_values=f"there is no thread {number} to wait for"
        )
    ancestor: ThreadRun | None = at.thread
    while ancestor is not None:
        if ancestor.number == number:
            raise EvaluationError(f"thread {at.thread.number} cannot wait for itself or for one above it")
        ancestor = at.run.parent(ancestor)


def _proceed(at: At) -> bool:
    entries = list(at.node_run.wait_for_threads.threads)
    at.run.context.spend(len(entries))
    # Skip queued threads without loading them: there can be many, and none has changed.
    queued = frozenset(at.run.wf_run.thread_run_queue)
    started = [entry for entry in entries if entry.waiting_status in _OPEN and entry.thread_run_number not in queued]
    changed = [entry for entry in sorted(started, key=_order) if _refresh(at, entry)]
    if entries and not changed:
        return False  # nothing has changed since the last pass
    try:
        return _STRATEGIES[at.plan.node.wait_for_threads.strategy](at, entries, changed)
    finally:
        at.run.save_node_run(at.node_run)


def _order(entry: _Entry) -> int:
    """The sort key that decides which of several finished threads counts as the first.

    Threads that had finished before the wait started come first, in listed order. The others follow by number, which is
    the order in which a pass steps them.
    """
    return -1 if entry.thread_status in TERMINAL else entry.thread_run_number


def _refresh(at: At, entry: _Entry) -> bool:
    """Updates the entry from its thread, or from the thread's failure handler. Returns whether it changed."""
    before = entry.thread_status, entry.waiting_status
    if entry.waiting_status == _IN_PROGRESS:
        thread = at.run.thread(entry.thread_run_number)
        entry.thread_status = thread.status
        if thread.status in TERMINAL:
            entry.thread_end_time.CopyFrom(thread.end_time)
            entry.waiting_status = _SUCCEEDED if thread.status == COMPLETED else _handle(at, entry)
    else:
        handler = at.run.thread(entry.failure_handler_thread_run_id)
        if handler.status in TERMINAL:
            entry.waiting_status = _SUCCEEDED if handler.status == COMPLETED else _FAILED
            if handler.status == COMPLETED:
                at.thread.handled_failed_children.append(entry.thread_run_number)
    return before != (entry.thread_status, entry.waiting_status)


def _handle(at: At, entry: _Entry) -> WaitForThreadsRun.WaitingThreadStatus:
    """Starts the node's per-thread handler for the thread's failure, if one matches. Returns the entry's new status."""
    thread = at.run.thread(entry.thread_run_number)
    failure = recorded(at.run.node_run(thread).failures[-1])
    handler = handler_for(failure.name, at.plan.node.wait_for_threads.per_thread_failure_handlers)
    if handler is None:
        return _FAILED
    plan = at.run.plan_of(at.thread).threads[handler.handler_spec_name]
    inputs = variables.handler_input(plan, failure.content)
    entry.failure_handler_thread_run_id = threads.start_handler(at.run, plan, FAILURE_HANDLER, thread, inputs).number
    return _HANDLING


def _all(at: At, entries: list[_Entry], changed: list[_Entry]) -> bool:
    for entry in changed:
        if entry.waiting_status == _FAILED:
            raise _failure_of(at, entry)
    return all(entry.waiting_status == _SUCCEEDED for entry in entries)


def _any(at: At, entries: list[_Entry], changed: list[_Entry]) -> bool:
    if any(entry.waiting_status == _SUCCEEDED for entry in changed):
        _halt_remaining(at, entries)
        return True
    if all(entry.waiting_status == _FAILED for entry in entries):
        numbers = ", ".join(str(entry.thread_run_number) for entry in entries)
        raise NodeFailure("CHILD_FAILURE", f"None of the threads ended well: {numbers}")
    return False


def _first(at: At, entries: list[_Entry], changed: list[_Entry]) -> bool:
    ended = next((entry for entry in changed if entry.waiting_status in (_SUCCEEDED, _FAILED)), None)
    if ended is None:
        return not entries
    _halt_remaining(at, entries)
    if ended.waiting_status == _FAILED:
        raise _failure_of(at, ended)
    return True


# Each strategy gets all entries and, in `_order`, those that just changed. It returns whether the wait is over.
_STRATEGIES: dict[WaitForThreadsStrategy, Callable[[At, list[_Entry], list[_Entry]], bool]] = {
    WAIT_FOR_ALL: _all,
    WAIT_FOR_ANY: _any,
    WAIT_FOR_FIRST: _first,
}


def _halt_remaining(at: At, entries: list[_Entry]) -> None:
    """Halts the unfinished threads permanently, and marks the finished ones so that their failures are ignored."""
    node_run_id = at.node_run.id
    reason = HaltedByParentNodeHaltReason(
        parent_thread_run_number=node_run_id.thread_run_number, waiting_node_run_position=node_run_id.position
    )
    for entry in entries:
        thread = at.run.threads.get(entry.thread_run_number)
        if thread is not None and thread.status not in TERMINAL:
            halts.halt(at.run, thread, ThreadHaltReason(halted_by_parent=reason))
        elif thread is not None:
            at.thread.handled_failed_children.append(thread.number)


def _failure_of(at: At, entry: _Entry) -> NodeFailure:
    """Returns the node's failure: a business exception as it is, and a technical error as CHILD_FAILURE."""
    has_handler = entry.HasField("failure_handler_thread_run_id")
    number = entry.failure_handler_thread_run_id if has_handler else entry.thread_run_number
    failure = recorded(at.run.node_run(at.run.thread(number)).failures[-1])
    if failure.status == EXCEPTION:
        return failure
    return NodeFailure("CHILD_FAILURE", f"Thread {number} failed with {failure.name}: {failure.message}")


def _ended(at: At) -> None:
    """Refreshes the entries' thread statuses, because ending the node may have halted threads."""
    for entry in at.node_run.wait_for_threads.threads:
        entry.thread_status = at.run.thread(entry.thread_run_number).status
    at.run.save_node_run(at.node_run)


register(NodeType(Kind.WAIT_FOR_THREADS, arrive=_arrive, proceed=_proceed, ended=_ended))
