"""Moves the threads of a run.

Anything that concerns a thread is stored first, and then wakes it. A woken thread reads its state (`live/states.py`),
and `_TABLE` has the action for each state. The thread always stands at a stored NodeRun, so its turn can end after any
action, and a later wake-up resumes it from the stored run alone. Only woken threads are looked at.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Final, TypeAlias

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, INTERRUPT, ThreadRun
from konik.api.pb.wf_spec_pb2 import FailureEdge
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live import paused_threads, states, timeouts, transitions
from konik.statemachine.engines.python.live.computations import queue, slices
from konik.statemachine.engines.python.live.control import (
    abort,
    blocks,
    deadline,
    discarding,
    failure_holds,
    idleness,
    interrupts,
    termination,
)
from konik.statemachine.engines.python.live.history import node_runs, pruning
from konik.statemachine.engines.python.live.repairs import continuations, rescue, stalls
from konik.statemachine.engines.python.live.scheduling import (
    backlog,
    external_events,
    races,
    threads,
    validations,
)
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.states import ThreadState, ThreadTurn
from konik.statemachine.engines.python.live.steps import STEPS, group, restarts, simple, waits
from konik.statemachine.moves import operations
from konik.statemachine.moves.handover import migration_plans
from konik.statemachine.moves.switch import attempts
from konik.statemachine.runs import failures, late_timers, node_type
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run

Next: TypeAlias = ThreadState | list[int]
"""The result of an action: the thread's next state, or at the end of its turn the threads to move next, in order."""


def on_event(run: Run, event: ExternalEvent) -> None:
    if interrupts.accept(run, event):
        wake(run, 0)
    else:
        external_events.on_arrival(run, event)


def wake(run: Run, number: int, first_turn: Callable[[Run, int], list[int]] | None = None) -> None:
    """Moves the thread, and the threads that it starts or that wait for its end, while there is fuel.

    `first_turn` replaces the first call of `move`.
    """
    if number and run.active_thread(number) is None:
        return
    late_timers.catch_up(run)
    context, agenda = run.context, deque([number])
    while agenda:
        number = agenda.popleft()
        if slices.may_move(run, number):
            context.fuel = before = context.fuel + limits.FUEL_PER_WAKEUP
            following, first_turn = slices.take_turn(run, number, first_turn or move), None
            backlog.weigh_turn(context, context.fuel - before)
            if following:
                agenda.extendleft(reversed([each for each in following if each not in agenda]))
        else:
            backlog.defer(run, number)
    if run.plan.entrypoint.interrupts and run.threads[0].is_idle:
        idleness.review_parent(run)
    if run.plan.has_conditions:
        stalls.watch(run)
    if run.plan.has_limits:
        stalls.watch_parents(run)
    backlog.rest_if_overspent(context)


@queue.SLICE.on_receipt(otherwise=queue.on_slice_failed)
def _on_slice(context: Context, request: Empty) -> None:
    context.leave_timer_time(meta.now_ms(context.txn))
    queue.take_slice(context, move)


def move(run: Run, number: int) -> list[int]:
    """Gives one thread its turn. Returns the threads to move next, in order."""
    turn = ThreadTurn(run, run.thread(number))
    if turn.thread.is_idle and turn.thread.status not in TERMINAL:
        idleness.review(node_type.current_node(run, turn.thread))
    return _run_from(states.of_woken(turn), turn)


def finish_turn(run: Run, thread: ThreadRun) -> list[int]:
    """Like `move`, for a thread that has just arrived at a NodeRun."""
    turn = ThreadTurn(run, thread)
    return _run_from(_continue(turn), turn)


def _run_from(found: Next, turn: ThreadTurn) -> list[int]:
    while not isinstance(found, list):
        found = _TABLE[found](turn)
    return found


def _on_run_ended(turn: ThreadTurn) -> Next:
    if turn.thread.status not in TERMINAL:
        termination.end_thread(turn.run, turn.thread, turn.run.wf_run.failure)
    return []


def _on_finished(turn: ThreadTurn) -> Next:
    run, thread = turn.run, turn.thread
    # A rescue of a group only wakes the other failed members. Each resumes here, in its own turn.
    if thread.status not in FAILED or thread.type != CHILD or not group.is_being_rescued(run, thread):
        return []
    rescue.revive(run, thread)
    return states.of_live(turn)


def _on_paused(turn: ThreadTurn) -> Next:
    if turn.thread.number == 0:
        deadline.watch(turn.run)
    paused_threads.on_paused(node_type.current_node(turn.run, turn.thread))
    return []


def _on_delayed(turn: ThreadTurn) -> Next:
    return []


def _on_computing(turn: ThreadTurn) -> Next:
    """Runs the code, and asks for another turn in which the handlers start."""
    return [*_run_from(states.of_running(turn), turn), 0]


def _on_interrupt_queued(turn: ThreadTurn) -> Next:
    if not (handlers := interrupts.start_handlers(turn.run)):
        return states.of_unpaused(turn)
    deadline.on_handler_start(turn.run)
    if interrupts.pause_for_handlers(turn.run, turn.thread) and _waits_for_handlers(turn):
        return handlers
    # A handler that starts after an abort runs until it waits. It is then aborted, like the earlier ones.
    return [*handlers, 0]


def _on_interrupted(turn: ThreadTurn) -> Next:
    if _waits_for_handlers(turn):
        return []
    return _stop_handlers(turn.run, interrupts.pausing(turn.run), "the run was aborted")


def _waits_for_handlers(turn: ThreadTurn) -> bool:
    """Records what has arrived for the thread. Returns False if it has an abort that the handlers must not delay."""
    paused_threads.on_paused(at := node_type.current_node(turn.run, turn.thread))
    paused_threads.pass_abort_on(at)
    blocks.on_interrupted(at)
    if idleness.awaits_held_handler(at):
        idleness.review(at)
    return not abort.is_delayed_by_handlers(at)


def _on_awaiting_verdict(turn: ThreadTurn) -> Next:
    paused_threads.on_paused(turn.at)
    return []


def _on_in_line(turn: ThreadTurn) -> Next:
    return states.of_movable(turn.at) if paused_threads.may_move(turn.at) else []


def _on_migrating(turn: ThreadTurn) -> Next:
    run, thread, left = turn.run, turn.thread, turn.at
    if (target := migration_plans.leave_wait(left)) is not None:
        transitions.arrive(run, thread, target.node, preamble=target.carryover.preamble, waited_ms=target.waited_ms)
    turn.at = node_type.current_node(run, thread)
    turn.at.turn = left.turn
    return states.of_node(turn.at)


def _on_at_step(turn: ThreadTurn) -> Next:
    """A group starts one member in each turn, so that members start in order and each pays for its own fuel."""
    at = turn.at
    output = _outcome(at)
    if at.run.wf_run.has_been_idle and at.plan.traits.has_children:
        idleness.review(at)
    if output is not None:
        node_runs.complete(at)
        if at.plan.kind == Kind.EXIT:
            return _end(at) if at.work is None else _restart(at)
        if at.run.plan.is_task and at.plan.kind == Kind.TASK and not at.thread.HasField("pending_failure"):
            return _end(at)  # Its EXIT is only needed to raise an abort that has come too late for the task.
        if at.plan.kind == Kind.ENTRYPOINT and at.node_run.HasField("continuation"):
            continuations.follow(at)
        else:
            transitions.leave(at, output)
        if at.plan.kind == Kind.WAIT_FOR_CONDITION and group.is_first_at_gate(at):
            return [*_run_from(_continue(turn), turn), at.thread.parent_thread_id]
    elif not at.node_run.failures:
        member = group.start_member(at) if at.plan.kind == Kind.START_MULTIPLE_THREADS else None
        if member is None:
            if at.plan.has_time_limit:
                timeouts.on_waiting(at)
            if at.run.wf_run.HasField("pending_switch") and at.thread.number == 0:
                operations.retry_switch(at.run)
            return []
        races.on_member_started(at, member)
        return [member.number, at.thread.number]
    return _continue(turn)


def _on_rewinding(turn: ThreadTurn) -> Next:
    if not operations.continue_rewind(turn.at):
        return ThreadState.FAILED
    return _continue(turn) if turn.run.wf_run.HasField("rewind") else [0]


def _on_failed(turn: ThreadTurn) -> Next:
    at = turn.at
    if rescue.continue_after_hold(at):
        return _continue(turn)
    edge = flow.deferring_edge(at.run.plan, at.thread.thread_spec_name, at.plan, at.node_run.failures[-1])
    if edge is None or abort.is_pending(at.thread) or at.node_run.HasField("hold"):
        return _hold_or_raise(at)
    return _defer_failure(at, edge)


def _defer_failure(at: At, edge: FailureEdge) -> Next:
    """An asyncio task raises only when it is awaited. It drops its failure, by `edge`, if its scope ends first.

    Until then it runs no code, so the thread ends at the failed step, where a rescue can repeat the call.
    """
    with suppress(*failures.NODE_ERRORS):  # A condition that cannot be evaluated must not hide the failure.
        if not waits.is_true_or_watch(at, at.run.thread_plan(at.thread).spec.awaited):
            return []
    with evaluator(at.run, at.thread.number) as programs:
        is_dropped = programs.is_true(edge.only_if)
    return ThreadState.RAISING if is_dropped else _hold_or_raise(at)


def _hold_or_raise(at: At) -> ThreadState:
    failure_holds.follow_unwinding(at)
    if failure_holds.is_held(at):
        failure_holds.lift_if_caught(at)
    if not failure_holds.is_held(at):
        if not failure_holds.is_wanted(at.run, at.thread, at.plan, at.node_run.failures[-1]):
            return ThreadState.RAISING
        failure_holds.begin(at, rescuable=failure_holds.is_of_code(at) or rescue.is_possible(at))
    return ThreadState.HELD


def _on_held(turn: ThreadTurn) -> Next:
    at = turn.at
    if (pending := abort.due_at(at)) is not None:
        failure_holds.cancel(at)
        transitions.fail(at, pending)
        return _hold_or_raise(at)
    failure_holds.release_if_aborted(at)
    return [] if failure_holds.is_held(at) else ThreadState.RAISING


def _on_raising(turn: ThreadTurn) -> Next:
    return _continue(turn) if transitions.recover(turn.at) else _end(turn.at)


# fmt: off
_TABLE: Final[Mapping[ThreadState, Callable[[ThreadTurn], Next]]] = {
    # The state                   Its action              What moves the thread on
    ThreadState.RUN_ENDED:        _on_run_ended,          # a repair that reopens the run
    ThreadState.FINISHED:         _on_finished,           # the rescue of its group
    ThreadState.PAUSED:           _on_paused,             # a resume, an abort, or the run's deadline
    ThreadState.DELAYED:          _on_delayed,            # the end of the delay
    ThreadState.COMPUTING:        _on_computing,          # fuel
    ThreadState.INTERRUPT_QUEUED: _on_interrupt_queued,   # fuel
    ThreadState.INTERRUPTED:      _on_interrupted,        # the last handler's end, an abort, or the run's deadline
    ThreadState.AWAITING_VERDICT: _on_awaiting_verdict,   # the validation's end, or an abort
    ThreadState.IN_LINE:          _on_in_line,            # its turn, or an abort
    ThreadState.MIGRATING:        _on_migrating,          # fuel
    ThreadState.AT_STEP:          _on_at_step,            # the step's outcome, its time limit, or a pending failure
    ThreadState.REWINDING:        _on_rewinding,          # fuel
    ThreadState.FAILED:           _on_failed,             # fuel, or the `await` of its asyncio task
    ThreadState.HELD:             _on_held,               # a repair, the end of the hold, or a pending failure
    ThreadState.RAISING:          _on_raising,            # fuel
}
# fmt: on


def _continue(turn: ThreadTurn) -> Next:
    """Looks at the thread's NodeRun after a change. Without fuel the thread returns itself, and `wake` defers it."""
    run, thread = turn.run, turn.thread
    turn.at = at = node_type.current_node(run, thread)
    if at.plan.kind == Kind.TASK and not at.node_run.failures:
        validations.on_task_started(at)
        return []  # A task that has just been scheduled cannot have finished.
    # A pause or an abort reaches a child workflow through the node that waits for it, so the thread must get there.
    if at.plan.kind == Kind.RUN_CHILD_WF or discarding.is_committed(at):
        return states.of_node(at)
    if run.wf_run.switch_position and attempts.lets_handlers_start(at):
        return [0]
    may_move = slices.may_catch if at.plan.kind == Kind.NOP else slices.may_move
    if may_move(run, thread.number):
        return states.of_node(at)
    if transitions.is_between_steps(at):
        backlog.defer_first(run, thread.number)
    return [thread.number]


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
        if run.may_have_blocks and at.node_run.failures:
            blocks.on_awaiting_handlers(at)
        return _stop_handlers(run, run.wf_run.concurrent_handlers, "the workflow has failed")
    failure = at.node_run.failures[-1] if at.node_run.failures else None
    if failure is not None and run.may_have_blocks:
        blocks.on_failed(at)
    threads.end(run, thread, failure, rescuable=failure is not None and rescue.is_possible(at))
    if thread.number == 0:
        return []
    if not thread.rescuable and (failure is not None or not simple.has_unbound_temporaries(at)):
        simple.unbind_temporaries(at)
    (interrupts.on_handler_end if thread.type == INTERRUPT else group.on_member_end)(run, thread)
    # Thread 0 still has to read the failure of an unraised handler. `handler_failures.on_raised` prunes that one.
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
