"""Compensates a branch or a child workflow that was aborted, but has completed its work anyway.

Its parent would get the result and could compensate that. But its own compensations would be lost: a child workflow
takes them to its end, and a parent that continues never calls those of a branch. A thread that has registered any
therefore raises the abort at its EXIT.
"""

from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED, HALTED
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import abort, handler_failures
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.plan.compiled import PYTHON
from konik.statemachine.runs import failures, node_type
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run

_UNUSED: Final = "its result is no longer needed"


def is_discarded(run: Run, thread: ThreadRun) -> bool:
    """Returns whether an aborted thread is to keep its compensations, and run them instead of completing.

    A branch that has caught its abort completes as usual, unless it is certain that nothing will use its result.
    """
    if not version.DISCARDED_RESULTS.is_active(run.context.txn):
        return False
    if abort.is_pending(thread):
        return True
    if thread.type != CHILD:
        return False
    group = run.node_run(run.thread(thread.parent_thread_id), thread.group_position).start_multiple_threads.group
    return group.HasField("deciding_thread") or group.failed > 0 or group.started < group.count


def check_exit(at: At) -> None:
    """Raises the abort of a thread that must not complete. Completing would also lose the failure of a handler."""
    run, thread = at.run, at.thread
    if not thread.aborted or not is_discarded(run, thread):
        return
    if _has_compensations(at) or (thread.number == 0 and handler_failures.first(run) is not None):
        raise NodeFailed(thread.pending_failure if abort.is_pending(thread) else failures.aborted(_UNUSED))


def is_committed(at: At) -> bool:
    """Returns whether the thread has passed `check_exit`. It must then end before anything can abort it."""
    return (
        at.plan.kind == Kind.EXIT
        and not at.node_run.failures
        and version.DISCARDED_RESULTS.is_active(at.run.context.txn)
    )


def reopen_child(waiting: At, child: Run) -> bool:
    """Makes a completed child workflow compensate, if it can and its branch was aborted before it took the result.

    Two children in `first` can both complete before their parent looks, for example during a pause. Returns whether
    the child is running again.
    """
    if child.wf_run.status != COMPLETED or waiting.thread.type != CHILD or not abort.is_pending(waiting.thread):
        return False
    if child.plan.semantics is not PYTHON or not version.DISCARDED_RESULTS.is_active(child.context.txn):
        return False
    at = node_type.current_node(child, child.threads[0])
    if waiting.thread.status == HALTED or abort.due_at(waiting) is None or not _has_compensations(at):
        return False
    threads.reopen(child, at.thread)
    at.thread.ClearField("output")
    at.thread.aborted = at.thread.aborted_by_parent = True
    node_runs.fail(at, failures.aborted(_UNUSED))
    wakeups.wake(child, 0)
    return True


def _has_compensations(exit: At) -> bool:
    """The edge to the compensations is taken only while the thread's stack has entries."""
    stacks = [edge.only_if for edge in exit.plan.node.failure_edges if edge.only_if]
    if not stacks:
        return False
    with evaluator(exit.run, exit.thread.number) as programs:
        return any(map(programs.is_true, stacks))
