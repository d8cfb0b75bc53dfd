"""Moves the threads of a run.

Anything that concerns a thread wakes it. A woken thread reads its situation from the state (ended run, stopping group,
pause, interrupt), and then passes nodes until it waits, ends or runs out of fuel. Only woken threads are looked at.
"""

from collections import deque
from collections.abc import Iterable

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, INTERRUPT, ThreadRun
from konik.statemachine import limits
from konik.statemachine.engines.python.live import (
    backlog,
    continuations,
    external_events,
    holds,
    migration,
    node_runs,
    pruning,
    races,
    rescue,
    restarts,
    slices,
    stalls,
    threads,
    transitions,
)
from konik.statemachine.engines.python.live.control import (
    abort,
    deadline,
    discarding,
    failure_holds,
    interrupts,
    pause,
    termination,
)
from konik.statemachine.engines.python.live.evaluation import evaluator
from konik.statemachine.engines.python.live.steps import STEPS, group
from konik.statemachine.engines.python.retrace import rewinds
from konik.statemachine.runs import failures, node_type
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.permits import claims
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run


def on_event(run: Run, event: ExternalEvent) -> None:
    if interrupts.accept(run, event):
        wake(run, 0)
    else:
        external_events.on_arrival(run, event)


def wake(run: Run, number: int) -> None:
    """Moves the thread, and the threads that it starts or that wait for its end, while there is fuel."""
    if number and run.active_thread(number) is None:
        return
    context, agenda = run.context, deque([number])
    while agenda:
        number = agenda.popleft()
        if slices.may_move(run, number):
            context.fuel = before = context.fuel + limits.FUEL_PER_WAKEUP
            following = slices.take_turn(run, number, _turn)
            backlog.weigh_turn(context, context.fuel - before)
            agenda.extendleft(reversed([each for each in following if each not in agenda]))
        else:
            backlog.defer(run, number)
    if run.plan.has_conditions:
        stalls.watch(run)
    backlog.rest_if_overspent(context)


def _turn(run: Run, number: int) -> list[int]:
    """Gives one thread its turn. Returns the threads to move next, in order."""
    thread = run.thread(number)
    if run.wf_run.status in TERMINAL:
        if thread.status not in TERMINAL:
            termination.end_thread(run, thread, run.wf_run.failure)
        return []
    if thread.status in TERMINAL:
        if thread.status not in FAILED or thread.type != CHILD or not group.is_being_rescued(run, thread):
            return []
        rescue.revive(run, thread)
    if thread.type == CHILD:
        abort.follow_group(run, thread, group.node_run_of(run, thread))
    is_paused = pause.refresh(run, thread)
    if thread.current_node_position == run.wf_run.first_position and thread.number == 0 and not is_paused:
        interrupts.on_start(run)
        if run.wf_run.pending_interrupts:  # Handlers need the variables that the code before the first step assigns.
            return [*_move(run, thread), 0]
    if run.wf_run.pending_interrupts and thread.number == 0 and not is_paused and not interrupts.holding(run):
        if transitions.is_between_steps(node_type.current_node(run, thread)):
            return [*_move(run, thread), 0]
    handlers = interrupts.start_handlers(run) if thread.number == 0 and not is_paused else []
    if handlers:
        deadline.on_handler_start(run)
    elif is_paused and thread.number == 0:
        deadline.watch(run)
    if is_paused or interrupts.hold_back(run, thread):
        holds.on_held(at := node_type.current_node(run, thread))
        if is_paused:
            return handlers
        holds.pass_abort_on(at)
        if not abort.is_held_up(at):
            return handlers
        # A handler that starts after an abort runs until it waits. It is then aborted, like the earlier ones.
        return [*handlers, 0] if handlers else _stop_handlers(run, interrupts.holding(run), "the run was aborted")
    return [*handlers, 0] if handlers else _move(run, thread)


def _move(run: Run, thread: ThreadRun) -> list[int]:
    """Takes a thread that may run from step to step. Returns the threads to move next, in order.

    The thread always stands at a stored NodeRun, so the loop can stop after any round, and a later wake-up resumes it
    from the state alone. Each round finds that NodeRun in one of three states:

    * Failed. The thread holds the failure, or repeats the step after a hold. Otherwise a failure edge leads to the next
      NodeRun, or else the thread ends with the failure.
    * Succeeded. It is completed, and the programs after it lead to the next NodeRun. At EXIT the thread ends
      or restarts.
    * Waiting. The thread stops here. A group first starts one member, and asks for another turn after that member's,
      so that members start in order and each pays for its own fuel.

    If `_outcome` fails the NodeRun, no branch is taken, and the next round finds it failed. A task that has just been
    scheduled cannot have finished, so the thread stops there without looking. Without fuel, the thread returns itself,
    and `wake` puts it into the backlog.
    """
    at = node_type.current_node(run, thread)
    if at.node_run.turn and not holds.may_move(at):
        return []
    if run.migration is not None:
        if (target := migration.leave_wait(at)) is not None:
            transitions.arrive(run, thread, target.node, preamble=target.carryover.preamble, waited_ms=target.waited_ms)
        at, turn = node_type.current_node(run, thread), at.turn
        at.turn = turn
    while True:
        if at.node_run.failures:
            if thread.number == 0 and run.wf_run.HasField("rewind") and rewinds.takes_over(at):
                if not run.wf_run.HasField("rewind"):
                    return [0]
            elif not rescue.continue_after_hold(at):
                if _holds_failure(at):
                    return []
                if not transitions.recover(at):
                    return _end(at)
        elif (output := _outcome(at)) is not None:
            node_runs.complete(at)
            if at.plan.kind == "exit":
                return _end(at) if at.work is None else _restart(at)
            if at.plan.kind == "entrypoint" and at.node_run.HasField("continuation"):
                continuations.follow(at)
            else:
                transitions.leave(at, output)
        elif not at.node_run.failures:
            member = group.start_member(at) if at.plan.kind == "start_multiple_threads" else None
            if member is None:
                return []
            races.on_member_started(at, member)
            return [member.number, thread.number]
        at = node_type.current_node(run, thread)
        if at.plan.kind == "task" and not at.node_run.failures:
            return []
        # A pause or an abort reaches a child workflow through the node that waits for it, so the thread must get there.
        if at.plan.kind == "run_child_wf" or discarding.is_committed(at):
            continue
        if not (backlog.may_catch(run.context) if at.plan.kind == "nop" else slices.may_move(run, thread.number)):
            if transitions.is_between_steps(at):
                backlog.defer_first(run, thread.number)
            return [thread.number]


def _holds_failure(at: At) -> bool:
    """Returns whether the thread stays at its failed NodeRun. Starts the hold, or ends it for a pending failure."""
    failure_holds.follow_unwinding(at)
    if failure_holds.is_held(at):
        failure_holds.lift_if_caught(at)
    if not failure_holds.is_held(at):
        if not failure_holds.is_wanted(at.run, at.thread, at.plan, at.node_run.failures[-1]):
            return False
        failure_holds.begin(at, rescuable=failure_holds.is_of_code(at) or rescue.is_possible(at))
    if (pending := abort.due_at(at)) is not None:
        failure_holds.cancel(at)
        transitions.fail(at, pending)
        return _holds_failure(at)
    failure_holds.release_if_aborted(at)
    return failure_holds.is_held(at)


def _outcome(at: At) -> VariableValue | None:
    """Looks at a running step, and returns its output if it has succeeded, even if it was cancelled.

    Returns None if the step is still waiting or has failed.
    """
    step, node_run = STEPS[at.plan.kind], at.node_run
    try:
        if step.proceed(at):
            return step.output(at) or VariableValue()
        if not node_run.HasField("cancellation") and (pending := abort.due_at(at)) is not None:
            node_run.cancellation.CopyFrom(pending)
            at.run.save_node_run(node_run)
        if node_run.HasField("cancellation") and step.cancel(at):
            raise NodeFailed(node_run.cancellation)
    except failures.NODE_ERRORS as error:
        transitions.fail(at, failures.of(error, at.run.plan))
    return None


def _end(at: At) -> list[int]:
    """Ends the thread with the outcome of its NodeRun. Returns its parent, which may be waiting for that."""
    run, thread = at.run, at.thread
    if thread.number == 0 and run.wf_run.concurrent_handlers:
        if run.may_have_blocks:
            claims.release(run.context, run.id_of(thread))  # The handlers' clean-up may need them.
        return _stop_handlers(run, run.wf_run.concurrent_handlers, "the workflow has failed")
    failure = at.node_run.failures[-1] if at.node_run.failures else None
    threads.end(run, thread, failure, rescuable=failure is not None and rescue.is_possible(at))
    if thread.number == 0:
        return []
    temporaries = run.thread_plan(thread).spec.temporaries
    if temporaries and not thread.rescuable:
        with evaluator(run, thread.number) as programs:
            programs.forget(list(temporaries))
    (interrupts.on_handler_end if thread.type == INTERRUPT else group.on_member_end)(run, thread)
    if run.plan.drops_history and not thread.is_unraised:
        pruning.on_thread_end(run, thread)
    return [thread.parent_thread_id]


def _restart(at: At) -> list[int]:
    """Asks for a new turn, which needs fuel. A loop of restarts therefore takes turns with the tenant's other work."""
    restarts.restart(at, at.work)
    return [0]


def _stop_handlers(run: Run, numbers: Iterable[int], reason: str) -> list[int]:
    """Aborts handlers for which thread 0 must not wait, and returns them. The last one to end wakes it again."""
    running = [handler for handler in map(run.thread, numbers) if not handler.aborted]
    for handler in running:
        abort.abort_handler(run, handler, reason)
    return [handler.number for handler in running]
