"""Failure holds: an error that no `except` clause will catch waits for an operator before any clean-up runs.

A held thread stands at its failed NodeRun, which has a `FailureHold`. A program's failure gets a NodeRun where it is
first raised. The thread has not ended, so its siblings continue, and its parent keeps waiting.

To the rest of the run, a held step is still in progress: an abort, a deadline or the failure of a handler is raised at
it, in place of the error. Every other end of a hold is only recorded. The thread acts on it when it may move, in its
turn, so that a pause changes nothing but the timing.

After a release, `ThreadRun.is_unwinding` keeps the failure from being held again on its way up.

* An abort, a deadline, an enclosing `timeout` or a handler's failure ends the hold, and is raised in place of the
  error.
* The errors of compensations and requests are not held. Neither are those in the clean-up after `fail()` or an abort.
* An error of the workflow's own code cannot be skipped. A rescue runs the code since the last step again. If the code
  could not read that step's result, it repeats or skips the step.
* A limit, a result that is lost or has a new member, a value whose class cannot be sent, and the call of a child that
  is not deployed are held also without `hold_failures`. A deploy cures them. Such a result is held in a request too.
* A held handler keeps pausing the workflow, unless it has `pauses=False`.
"""

from collections.abc import Iterator
from operator import attrgetter

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import Failure, FailureHold
from konik.api.pb.wf_run_pb2 import CHILD, INTERRUPT, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.kernel import flow, task_groups
from konik.statemachine.engines.python.live.control import abort, deadline, handler_failures, idleness, interrupts
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import threads, turns, wakeups
from konik.statemachine.engines.python.live.sessions import placeholders
from konik.statemachine.plan.compiled import PYTHON, NodePlan, Plan
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.incidents import holds, steps
from konik.statemachine.runs.node_type import At, at_node, current_node
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import node_run_part
from konik.statemachine.timing import timers

_DEADLINE = "DeadlineReached"


def is_held(at: At) -> bool:
    """Returns whether the thread holds the failure of this NodeRun, and nothing has been decided."""
    return steps.is_held(at.node_run)


def is_of_code(at: At) -> bool:
    """Returns whether the thread's own code has raised the NodeRun's failure, in a program or in a step's arguments."""
    is_raised_here = at.plan.kind == Kind.NOP or at.node_run.failures[-1].failure_name == "VAR_ERROR"
    return is_raised_here and source_of(at) is None


# Which failures are held


def applies_to(plan: Plan, failure: Failure) -> bool:
    """Returns whether the version holds this kind of failure."""
    return bool(plan.hold_ms) and failures.status_of(failure) == ERROR and _DEADLINE not in failure.classes


def is_wanted(run: Run, thread: ThreadRun, node: NodePlan, failure: Failure) -> bool:
    """Returns whether the thread is to hold a failure that is first raised at this node."""
    # A version without holds does not note that a thread is unwinding from an abort.
    awaits_deploy = _awaits_deploy(run.plan, node, failure) and not thread.aborted
    if not (awaits_deploy or applies_to(run.plan, failure)):
        return False
    if _is_stopping(thread) or _is_overdue(run) or will_be_caught(run, thread, node, failure):
        return False
    return not any(
        _is_stopping(each.thread) or (each.thread.aborted and abort.is_cleanup(each)) for each in _above(run, thread)
    )


def _awaits_deploy(plan: Plan, node: NodePlan, failure: Failure) -> bool:
    """Returns whether only other code can cure the failure, so that every version holds it."""
    is_of_value = flow.holds_limit(plan, failure) or failures.is_undelivered_value(failure)
    return is_of_value or placeholders.is_missing_child(node, failure)


def will_be_caught(run: Run, thread: ThreadRun, node: NodePlan, failure: Failure) -> bool:
    """Like `flow.is_caught`, but follows the failure up through groups, handlers and awaited child workflows.

    The failure of a handler is raised where thread 0 stands. That of a request is its reply. An asyncio task may
    never be awaited, so its failure counts as caught until it is about to end the task's thread.
    """
    if failures.is_unreadable_result(failure):
        return False  # As a reply, it would report a failure for work that is done.
    if _is_task_error(run, thread, failure) and not flow.deferring_edge(
        run.plan, thread.thread_spec_name, node, failure
    ):
        return True
    if flow.is_caught(run.plan_of(thread), thread.thread_spec_name, node.name, failure):
        return True
    for above, raised in way_up(run, thread, failure):
        if thread.type == INTERRUPT and interrupts.replies(run, thread):
            return True
        run, thread = above.run, above.thread
        if flow.is_caught(run.plan_of(thread), thread.thread_spec_name, above.plan.name, raised):
            return True
        if _is_task_error(run, thread, raised):
            return True
    return False


def _is_task_error(run: Run, thread: ThreadRun, failure: Failure) -> bool:
    defers = run.plan_of(thread).programs.clauses[thread.thread_spec_name].defers_failures
    return defers and "Exception" in failure.classes


def way_up(run: Run, thread: ThreadRun, failure: Failure) -> Iterator[tuple[At, Failure]]:
    """Yields each node above the thread, with what the thread's failure would become there."""
    for above in _above(run, thread):
        if above.run is not run:
            failure = failures.of_child(above.run.plan, run.plan, failure)
        elif thread.type == CHILD:
            failure = task_groups.raised_at(above.plan, failure)
        run, thread = above.run, above.thread
        yield above, failure


def _above(run: Run, thread: ThreadRun) -> Iterator[At]:
    """Yields the nodes at which a failure of the thread would be raised again, innermost first."""
    while True:
        if thread.number:
            at: At | None = current_node(run, run.thread(thread.parent_thread_id))
        elif (parent := wf_runs.awaiting_parent(run)) is not None and parent.plan.semantics is PYTHON:
            at = at_node(run.context, run.wf_run.parent_trigger.waiting_node_run)
        else:
            return
        if at is None or at.thread.status in TERMINAL:
            return
        run.context.fuel += limits.FUEL_PER_PROGRAM
        yield at
        run, thread = at.run, at.thread


def _is_stopping(thread: ThreadRun) -> bool:
    return thread.is_unwinding or thread.aborted_by_parent or abort.is_pending(thread)


def _is_overdue(run: Run) -> bool:
    return (due_ms := deadline.due_ms_of(run)) is not None and due_ms <= run.now_ms


def follow_unwinding(at: At) -> None:
    """Notes that the failure of this NodeRun is an abort, or was released in the thread that it comes from."""
    run, failure = at.run, at.node_run.failures[-1]
    if at.thread.is_unwinding:
        return
    if "Aborted" in failure.classes and run.plan.hold_ms:
        set_unwinding(at, True)
    elif (source := source_of(at)) is not None and source.is_unwinding:
        if not will_be_caught(run, at.thread, at.plan, failure):
            set_unwinding(at, True)


def source_of(at: At) -> ThreadRun | None:
    """Returns the handler, branch or child workflow whose failure has become that of the NodeRun."""
    group, waiting = at.node_run.start_multiple_threads.group, at.node_run.wait_for_child_wf
    if (handler := handler_failures.origin_of(at)) is not None:
        return handler
    if group.HasField("deciding_thread"):
        return at.run.active_thread(group.deciding_thread)
    child = wf_runs.find(at.run.context, waiting.child_wf_run_id) if waiting.HasField("child_wf_run_id") else None
    return None if child is None else child.threads[0]


def on_step_while_unwinding(at: At) -> None:
    """A step outside clean-up shows that the thread has discarded its failure, for example by `return` in `finally`."""
    if not abort.is_cleanup(at):
        set_unwinding(at, False)


def set_unwinding(at: At, is_unwinding: bool) -> None:
    at.thread.is_unwinding = is_unwinding
    threads.save(at.run, at.thread)


# The start and the end of a hold


def begin(at: At, *, rescuable: bool, since_ms: int = 0) -> None:
    """Holds the NodeRun's failure until the workflow's period is over, or until a deadline if that is earlier."""
    run = at.run
    until_ms = max(_until_ms(at, since_ms or run.now_ms), run.now_ms + 1)
    at.node_run.hold.Clear()
    set_timestamp(at.node_run.hold.until, until_ms)
    run.save_node_run(at.node_run)
    run.wf_run.threads_held += 1
    run.save()
    timers.start(run.context, until_ms, _timer_owner(at), Timer(failure_hold=at.node_run.id))
    holds.join(at, rescuable=rescuable)
    idleness.review(at)


def period_of(at: At, hold_ms: int) -> int:
    """Returns how long a version with this `hold_ms` holds the NodeRun's failure."""
    awaits_deploy = any(_awaits_deploy(at.run.plan, at.plan, failure) for failure in at.node_run.failures[-1:])
    return hold_ms or (limits.DEPLOY_AWAITED_MS if awaits_deploy else 0)


def _until_ms(at: At, since_ms: int) -> int:
    end_ms = since_ms + period_of(at, at.run.plan.hold_ms)
    times = [end_ms, limits.TIME_MS_MAX, deadline.due_ms_of(at.run), *_deadlines(at)]
    return min(each for each in times if each is not None)


def start_of(at: At, hold_ms: int) -> int:
    """Returns when a hold with that period started. A pause can have delayed it, and a deadline shortened it."""
    return max(milliseconds(at.node_run.end_time), milliseconds(at.node_run.hold.until) - period_of(at, hold_ms))


def retime(at: At, since_ms: int, *, rescuable: bool) -> None:
    """Gives a hold the period and the deadlines of the run's new version."""
    if _until_ms(at, since_ms) != milliseconds(at.node_run.hold.until):
        lift(at)
        if period_of(at, at.run.plan.hold_ms):
            begin(at, rescuable=rescuable, since_ms=since_ms)


def _deadlines(at: At) -> Iterator[int]:
    """Yields the deadlines of the step, and of the steps that wait for it. None of thread 0's applies to a handler."""
    for each in (at, *_above(at.run, at.thread)):
        if each.node_run.HasField("deadline"):
            yield milliseconds(each.node_run.deadline)
        if each.thread.type == INTERRUPT:
            return


def lift(at: At) -> None:
    """Removes the hold, its timer and its incident, and decides nothing. Does nothing if the thread is not held.

    When the thread moves next, it takes the failure for a new one, and may hold it again.
    """
    if is_held(at):
        _close(at, FailureHold.UNDECIDED)
        at.node_run.ClearField("hold")


def lift_if_caught(at: At) -> None:
    """Lifts the hold if the run has migrated to code that catches the failure, in the thread or around its group."""
    run, thread, failure = at.run, at.thread, at.node_run.failures[-1]
    node = at.plan.name
    while not flow.is_caught(run.plan_of(thread), thread.thread_spec_name, node, failure):
        if thread.type != CHILD:
            return
        thread = run.thread(thread.parent_thread_id)
        above = current_node(run, thread).plan
        node, failure = above.name, task_groups.raised_at(above, failure)
    lift(at)


def end(at: At, outcome: FailureHold.Outcome) -> None:
    """Ends the hold. The thread acts on the outcome in its turn."""
    _close(at, outcome)
    if outcome in (FailureHold.RELEASED, FailureHold.EXPIRED):
        set_unwinding(at, True)
    turns.record(at, at.run.context.next_arrival())
    wakeups.wake(at.run, at.thread.number)


def cancel(at: At) -> None:
    """Ends the hold, if there is one, for a caller that raises another failure at the NodeRun."""
    if is_held(at):
        _close(at, FailureHold.CANCELLED)


def release_if_aborted(at: At) -> None:
    """Releases the failure of a held thread that is part of the clean-up of an aborted one.

    The abort is not raised in clean-up, and must not wait for the hold.
    """
    above = (each for each in _above(at.run, at.thread) if each.run is at.run)
    if abort.is_pending(at.thread) or any(abort.is_pending(each.thread) and abort.is_cleanup(each) for each in above):
        cancel(at)
        set_unwinding(at, True)


def _close(at: At, outcome: FailureHold.Outcome) -> None:
    assert is_held(at), "a hold has ended twice"
    run, hold = at.run, at.node_run.hold
    timers.stop(run.context, milliseconds(hold.until), _timer_owner(at))
    holds.leave(at)
    hold.outcome = outcome
    run.save_node_run(at.node_run)
    run.wf_run.threads_held -= 1
    run.save()
    if at.thread.is_idle:
        idleness.review(at)


def _timer_owner(at: At) -> bytes:
    return at.run.prefix + node_run_part(at.thread.number, at.node_run.id.position) + b"hold"


@timers.on("failure_hold", wf_run_of=attrgetter("wf_run_id"))
def _on_timer(context: Context, id: NodeRunId, created_ms: int) -> None:
    at = at_node(context, id)
    if at is None or not is_held(at) or milliseconds(at.node_run.hold.until) > context.now_ms:
        return
    if _raises_deadline(at):
        node_runs.fail(at, failures.deadline_reached())
        end(at, FailureHold.CANCELLED)
    elif _has_lost_deadline(at):
        retime(at, milliseconds(at.node_run.end_time), rescuable=True)
    elif not _will_be_aborted(at):
        end(at, FailureHold.EXPIRED)


def _has_lost_deadline(at: At) -> bool:
    """Returns whether the hold was shortened for a deadline of the parent run, which a move has since postponed."""
    run = at.run
    is_active = version.WHOLE_REQUESTS.is_active(run.context.txn)
    return is_active and _until_ms(at, milliseconds(at.node_run.end_time)) > run.now_ms


def _raises_deadline(at: At) -> bool:
    """A program has no deadline of its own, and raises only that of the run."""
    if at.node_run.HasField("deadline"):
        return milliseconds(at.node_run.deadline) <= at.run.now_ms
    if at.plan.kind != Kind.NOP or at.thread.number or not _is_overdue(at.run):
        return False
    return flow.is_caught(at.run.plan, at.thread.thread_spec_name, at.plan.name, failures.deadline_reached())


def _will_be_aborted(at: At) -> bool:
    """Returns whether a deadline has passed that cancels a step above the thread, or aborts it as a handler."""
    for each in (at, *_above(at.run, at.thread)):
        if each.thread.type == INTERRUPT:
            return _is_overdue(each.run)
        if each.node_run.HasField("deadline") and milliseconds(each.node_run.deadline) <= at.run.now_ms:
            return True
        if each.run is not at.run and abort.is_cleanup(each):
            return False
    return False
