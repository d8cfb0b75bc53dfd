"""Rescuing: threads that have failed at a step resume at that step.

That is sound only if no code has reacted to the failure. A thread that has run an `except` or `finally` block, or a
compensation, fails at a program node, and is not rescued. A failure travels up from handlers, and through groups and
child workflows, so a rescue starts at the top of that chain and resumes everything that failed or was aborted below it.

A thread that holds its failure (`control/failure_holds.py`) has not ended, and nothing above it has seen the failure.
"""

from collections.abc import Iterator

from konik.api.pb.enums_pb2 import ERROR, RUNNING, TASK_SUCCESS
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.node_run_pb2 import FailureHold, Repair
from konik.api.pb.wf_run_pb2 import CHILD, INTERRUPT, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.control import abort, deadline, failure_holds, handler_failures, interrupts
from konik.statemachine.engines.python.live.history import pruning
from konik.statemachine.engines.python.live.repairs import continuations, unread_outputs
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.steps import child_wf, group, task
from konik.statemachine.plan.compiled import PYTHON
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import failures, node_type, repairs, run_actions, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import compensations, holds, membership
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.wf_runs import FAILED, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds


def is_possible(at: At) -> bool:
    """Returns whether a thread that is failing at this node can be rescued later."""
    # A rescue would lose an operator's abort that the failure has overtaken.
    is_aborted = abort.is_pending(at.thread) and not at.thread.aborted_by_parent
    return _obstacle(at) is None and not (is_aborted and version.REPEATED_ABORTS.is_active(at.run.context.txn))


def _obstacle(at: At) -> str | None:
    failure, handler = at.node_run.failures[-1], handler_failures.origin_of(at)
    is_handler_rescued = handler is not None and version.HANDLER_FAILURES.is_active(at.run.context.txn)
    is_code = at.plan.kind == Kind.NOP or (at.plan.kind == Kind.EXIT and not is_handler_rescued)
    if (is_code or failure.failure_name == "VAR_ERROR") and not _has_unread_output(at, is_code):
        return "the workflow's own code raised the failure, or has already handled or compensated it"
    if at.plan.node.compensates and version.COMPENSATION_INCIDENTS.is_active(at.run.context.txn):
        return "it is a compensation, which is retried with RetryCompensations or through its incident"
    if handler is not None and not is_handler_rescued:
        return "an interrupt handler failed"
    if handler is not None and not handler.rescuable:
        return "an interrupt handler raised the failure, or has already handled it"
    if handler is not None and (missed := handler_failures.missed_variables(at, handler)):
        return (
            f"its code has used `{missed[0]}` since a handler failed that changes it. Rewind the run to this step or "
            "an earlier one, and send the interrupt again"
        )
    if at.thread.number == 0 and not all(each.rescuable for each in _aborted_handlers(at.run)):
        return "an interrupt handler was aborted, and has already handled that or cleaned up"
    if at.node_run.keeps_result:
        return None
    if at.node_run.start_multiple_threads.group.unrescuable:
        return "a thread of its group raised a failure, or has already handled or compensated one"
    if at.node_run.wait_for_child_wf.HasField("child_wf_run_id"):
        child = child_wf.child_of(at)
        if child is None:
            return "its child workflow was deleted"
        main = child.threads[0]
        if main.status in FAILED and not engine_of(child.plan).is_rescuable(main):
            return f"its child workflow {keys.wf_run_text(child.wf_run.id)} cannot be rescued"
    return None


def _has_unread_output(at: At, is_code: bool) -> bool:
    """Returns whether an error of the code is that of reading a step's output, in this thread or below it."""
    if is_code:
        return unread_outputs.step_before(at) is not None
    is_active = version.UNREAD_OUTPUTS.is_active(at.run.context.txn)
    return is_active and (source := failure_holds.source_of(at)) is not None and source.rescuable


def rescue(run: Run, number: int, *, skip: bool) -> None:
    """Rescues a thread with all that failed because of it. `skip` skips the step at which the failure began."""
    if (thread := run.active_thread(number)) is None:
        raise failed_precondition(f"thread {number} has ended and was dropped from the history")
    if run.wf_run.threads_held and (number == 0 or failure_holds.is_held(node_type.current_node(run, thread))):
        _rescue_held(run, number, skip=skip)
        return
    if thread.status != ERROR and compensations.is_owed(run):
        id = keys.wf_run_text(run.wf_run.id)
        raise failed_precondition(
            f"only compensations have failed: retry them with `konik rescue {id} --compensations`"
        )
    if thread.status != ERROR:
        raise failed_precondition(f"thread {thread.number} did not end with ERROR: there is nothing to rescue")
    if thread.wf_spec_id != run.wf_run.wf_spec_id:
        raise failed_precondition(f"thread {thread.number} cannot be rescued: its run has migrated since it failed")
    origin = _origin(node_type.current_node(run, thread))
    if origin.plan.kind == Kind.NOP and not (origin.thread.number or origin.thread.rescuable or origin.thread.aborted):
        origin.thread.rescuable = is_possible(origin)  # An earlier release has not looked for an unread output.
    _rescue_chain(origin, skip=skip)
    if not skip and (again := origin.run.node_run(origin.thread).failures):
        raise _refusal(origin, f"it fails again at once: {again[-1].message}")


def _rescue_held(run: Run, number: int, *, skip: bool) -> None:
    """Thread 0 stands for the run: all held steps are retried, or the first one is skipped."""
    if number == 0 and not skip:
        holds.decide(run, ResolveIncidentRequest.RESCUE)
    else:
        held, _ = next(holds.threads(run, number))
        engine_of(run.plan).end_hold(run, held, FailureHold.SKIPPED if skip else FailureHold.RETRIED)


def end_hold(at: At, outcome: FailureHold.Outcome) -> None:
    """Records an operator's decision about a held failure. Raises FAILED_PRECONDITION before it changes anything."""
    if outcome == FailureHold.RELEASED:
        repairs.record(at.run, at.node_run, Repair(kind=Repair.RELEASE))
    elif (obstacle := _obstacle_after_hold(at, skip=outcome == FailureHold.SKIPPED)) is not None:
        raise _refusal(at, f"{obstacle}. It stays held: deploy a fix with --migrate, repair the run, or let it fail")
    failure_holds.end(at, outcome)


def _obstacle_after_hold(at: At, *, skip: bool) -> str | None:
    is_from_handler = handler_failures.origin_of(at) is not None
    if skip and (is_from_handler or at.node_run.start_multiple_threads.HasField("group")):
        return "the failure began in another thread, so there is no step to skip"
    if skip and at.plan.kind == Kind.WAIT_FOR_CHILD_WF:
        return None
    if at.plan.kind == Kind.NOP and not is_from_handler and unread_outputs.step_before(at) is None:
        return "the workflow's own code raised the failure, so there is no step to skip"
    return _obstacle(at)


def continue_after_hold(at: At) -> bool:
    """Repeats or skips the step if an operator has decided so, and that is still possible. Returns whether it has."""
    outcome = at.node_run.hold.outcome
    skip = outcome == FailureHold.SKIPPED
    if not (skip or outcome == FailureHold.RETRIED) or _obstacle_after_hold(at, skip=skip) is not None:
        return False
    if skip:
        membership.dismiss_child(at.run.context, at.node_run)
    _revive(at, skip=skip)
    return True


def resume(run: Run, continuing: list[ThreadRun]) -> None:
    """Rescues a run whose own code has failed, after a migration has given those threads a continuation."""
    for thread in continuing:
        for each in _lineage(run, thread):
            at = node_type.current_node(run, each)
            each.rescuable = True
            threads.save(run, each)
            if at.node_run.start_multiple_threads.group.unrescuable:
                at.node_run.start_multiple_threads.group.unrescuable = False
                run.save_node_run(at.node_run)
    for waiting in _failed_parents(run):
        waiting.thread.rescuable = True
    _rescue_chain(_origin(node_type.current_node(run, run.threads[0])), skip=False)


def obstacle_in_parents(run: Run) -> str | None:
    """Returns why the runs that have waited for a failed one could not continue with it."""
    for waiting in _failed_parents(run):
        if waiting.thread.number or waiting.thread.status != ERROR or abort.is_pending(waiting.thread):
            return "it has failed a branch of its parent workflow; rewind the parent instead"
        is_late = waiting.node_run.HasField("deadline") and milliseconds(waiting.node_run.deadline) <= run.now_ms
        if is_late and version.WHOLE_REQUESTS.is_active(run.context.txn):
            return "it has failed, and the time limit of its parent workflow has passed"
        run = waiting.run
    if wf_runs.awaiting_parent(run) is None or at_node(run.context, run.wf_run.parent_trigger.waiting_node_run):
        return None
    return "it has failed, and its parent workflow has already handled that"


def _lineage(run: Run, thread: ThreadRun | None) -> Iterator[ThreadRun]:
    while thread is not None:
        yield thread
        thread = run.parent(thread)


def _failed_parents(run: Run) -> Iterator[At]:
    """Yields the nodes of Python runs that have failed because of this run, innermost first."""
    while (parent := wf_runs.awaiting_parent(run)) is not None and parent.plan.semantics is PYTHON:
        waiting = at_node(run.context, run.wf_run.parent_trigger.waiting_node_run)
        if waiting is None or waiting.thread.status not in FAILED:
            return
        yield waiting
        run = parent


def _rescue_chain(origin: At, *, skip: bool) -> None:
    chain = [origin]
    while (waiting := _waiting_for(chain[-1])) is not None:
        chain.append(waiting)
    for at in chain:
        if not at.thread.rescuable:
            is_aborted = at.thread.aborted and version.REPEATED_ABORTS.is_active(at.run.context.txn)
            otherwise = "it was aborted" if is_aborted else "it was terminated, or its child workflow has changed since"
            raise _refusal(at, _obstacle(at) or otherwise)
    if not skip and origin.node_run.wait_for_child_wf.HasField("child_wf_run_id") and child_wf.child_of(origin) is None:
        raise _refusal(origin, "its child workflow was deleted")
    for at in chain:  # The next loop revives a handler before the thread that has raised its failure.
        if (handler := _rescued_handler(at)) is not None:
            handler_failures.warn_if_overtaken(at, handler)
    for at in chain:
        _revive(at, skip=skip and at is origin)
        if at.node_run.HasField("cancellation"):
            raise _refusal(at, f"it fails again at once: {at.node_run.cancellation.message}")
    if (parent := wf_runs.awaiting_parent(chain[-1].run)) is not None:
        engine_of(parent.plan).on_child_rescued(parent, chain[-1].run)


def on_child_rescued(child: Run) -> None:
    """Rescues the thread that holds the failure of a child workflow, or has failed with one of the other engine."""
    waiting = at_node(child.context, child.wf_run.parent_trigger.waiting_node_run)
    if waiting is None:
        raise failed_precondition("the WfRun that waited for this one has handled its failure")
    if waiting.thread.status in FAILED:
        _rescue_chain(waiting, skip=False)
    elif failure_holds.is_held(waiting):
        failure_holds.end(waiting, FailureHold.RETRIED)


def _refusal(at: At, reason: str) -> Rejection:
    run = keys.wf_run_text(at.run.wf_run.id)
    return failed_precondition(f"thread {at.thread.number} of WfRun {run} cannot be rescued: {reason}")


def _origin(at: At) -> At:
    """Follows a failure down through handlers, groups and child workflows to the step at which it began."""
    while True:
        members = at.node_run.start_multiple_threads.group
        child = child_wf.child_of(at) if at.node_run.wait_for_child_wf.HasField("child_wf_run_id") else None
        deciding = at.run.active_thread(members.deciding_thread) if members.HasField("deciding_thread") else None
        if (handler := _rescued_handler(at)) is not None:
            at = node_type.current_node(at.run, handler)
        elif deciding is not None and deciding.status in FAILED:
            at = node_type.current_node(at.run, deciding)
        elif child is not None and child.plan.semantics is PYTHON and child.wf_run.status == ERROR:
            at = node_type.current_node(child, child.threads[0])
        else:
            return at


def _rescued_handler(at: At) -> ThreadRun | None:
    """Returns the handler that a rescue of this failed node has to resume too."""
    return handler_failures.origin_of(at) if version.HANDLER_FAILURES.is_active(at.run.context.txn) else None


def _aborted_handlers(run: Run) -> list[ThreadRun]:
    """Returns the handlers that were aborted along with thread 0, and have not completed anyway."""
    found = (each for each in map(run.active_thread, run.wf_run.aborted_handlers) if each is not None)
    return [each for each in found if each.status in FAILED and each.wf_spec_id == run.wf_run.wf_spec_id]


def _waiting_for(at: At) -> At | None:
    """Returns the node of a Python run that has failed because of this thread. Raises if one has moved on instead."""
    run, thread = at.run, at.thread
    if thread.type == INTERRUPT:
        main = node_type.current_node(run, run.threads[0])
        if main.thread.status not in FAILED or _rescued_handler(main) != thread:
            is_old = not version.HANDLER_FAILURES.is_active(run.context.txn)
            raise _refusal(at, "it is an interrupt handler" if is_old else "the run has not ended with its failure")
        return main
    if thread.number != 0:
        id = group.node_run_of(run, thread).id
    elif (parent := wf_runs.awaiting_parent(run)) is not None and parent.plan.semantics is PYTHON:
        id = run.wf_run.parent_trigger.waiting_node_run
    else:
        return None
    waiting = at_node(run.context, id)
    if waiting is None:
        raise _refusal(at, "the thread that waited for it has handled or compensated the failure")
    if thread.number == 0 and failure_holds.is_held(waiting):
        return None
    if waiting.thread.status not in FAILED:
        raise _refusal(at, "the thread that waits for it has not ended yet")
    return waiting


def revive(run: Run, thread: ThreadRun) -> None:
    """Resumes a failed thread whose group or parent run was rescued."""
    _revive(node_type.current_node(run, thread), skip=False)


def _revive(at: At, *, skip: bool) -> None:
    at = unread_outputs.blame_step(at)
    run, thread, node_run = at.run, at.thread, at.node_run
    if (handler := _rescued_handler(at)) is not None:
        handler_failures.warn_if_overtaken(at, handler)
        revive(run, handler)
    repairs.record(run, node_run, Repair(kind=Repair.SKIP if skip else Repair.RESCUE))
    if has_ended := thread.status in FAILED:
        _reopen_thread(run, thread)
    else:
        wakeups.wake(run, thread.number)
    if at.plan.kind == Kind.NOP and version.UNREAD_OUTPUTS.is_active(run.context.txn):
        pass  # The step or its event has been deleted since, so the thread fails again.
    elif skip:
        _skip(at)
    elif node_run.keeps_result or _has_supplied_result(at):
        _reopen(at, "keeps_result")
    elif node_run.start_multiple_threads.HasField("group") or node_run.HasField("wait_for_child_wf"):
        _wait_again(at)
    elif not node_run.HasField("continuation"):
        continuations.repeat(at)
    if thread.number == 0 and has_ended:
        handler_failures.make_next_pending(run)
        for each in _aborted_handlers(run):
            revive(run, each)
        run.wf_run.ClearField("aborted_handlers")


def _has_supplied_result(at: At) -> bool:
    """Such a step has succeeded. Starting it again would drop the result for an abort, a deadline or a `set`."""
    if at.plan.kind != Kind.TASK or not any(map(failures.is_unreadable_result, at.node_run.failures)):
        return False
    return at.node_run.task.HasField("task_run_id") and task.task_of(at).task_run.status == TASK_SUCCESS


def _reopen_thread(run: Run, thread: ThreadRun) -> None:
    if thread.number == 0:
        run_actions.on_reopened(run)
    threads.reopen(run, thread)
    wakeups.wake(run, thread.number)
    if thread.type == INTERRUPT:
        interrupts.on_handler_rescued(run, thread)
        pruning.on_handler_rescued(run, thread)
        deadline.watch(run)
    elif thread.type == CHILD:
        group_node = group.node_run_of(run, thread)
        group_node.start_multiple_threads.group.failed -= 1
        run.save_node_run(group_node)


def _skip(at: At) -> None:
    """Continues as if the step had returned None."""
    at.plan = flow.after_skip(at.run.thread_plan(at.thread).nodes, at.plan)
    transitions.leave(at, None)


def _reopen(at: At, *cleared: str) -> None:
    at.node_run.status = RUNNING
    for field in ("failures", "error_message", "end_time", "hold", *cleared):
        at.node_run.ClearField(field)
    at.run.save_node_run(at.node_run)


def _wait_again(at: At) -> None:
    """Reopens the NodeRun of a group or a child workflow, because the children refer to it by its position."""
    run, node_run = at.run, at.node_run
    _reopen(at, "cancellation", "children_aborted", "timeout", "deadline")
    transitions.admit(at)
    run.save_node_run(node_run)
    if node_run.HasField("start_multiple_threads"):
        node_run.start_multiple_threads.group.ClearField("deciding_thread")
        node_run.start_multiple_threads.group.stopping = False
        node_run.start_multiple_threads.group.raised = 0
        wakeups.wake_all(run, threads.group_of(wakeups.FAILED, at.thread.number, node_run.id.position))
    elif (child := child_wf.child_of(at)) is not None and child.wf_run.status in FAILED:
        if child.plan.semantics is PYTHON:
            revive(child, child.threads[0])
        else:
            engine_of(child.plan).rescue(child, 0, skip=False)
