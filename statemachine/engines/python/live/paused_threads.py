"""What a thread does while an operator or a handler has paused it, and when it may move again.

Every arrival still wakes a paused thread. The thread only records when its step was over, and passes an abort on.
"""

from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import abort
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import external_events, races, turns, wakeups
from konik.statemachine.engines.python.live.steps import STEPS, waits
from konik.statemachine.runs import failures
from konik.statemachine.runs.events import offers
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage.encoding import milliseconds


def on_paused(at: At) -> None:
    if version.ORDERED_TURNS.is_active(at.run.context.txn):
        if turn := at.node_run.turn or _turn_if_over(at):
            turns.record(at, turn)
        offers.set_aside(at.run, at.node_run)
    external_events.pass_on(at)


def pass_abort_on(at: At) -> None:
    """Aborts the branches or the child workflow of a step that handlers have paused. A handler pauses no child."""
    if at.plan.kind == Kind.NOP:  # The thread stands at a program that has failed.
        return
    step, node_run = STEPS[at.plan.kind], at.node_run
    if not at.plan.traits.has_children or not abort.is_pending(at.thread) or (pending := abort.due_at(at)) is None:
        return
    if version.ABORTED_HANDLERS.is_active(at.run.context.txn) and not node_run.failures and not _has_outcome(at):
        if not node_run.HasField("cancellation"):
            node_run.cancellation.CopyFrom(pending)
            at.run.save_node_run(node_run)
        step.cancel(at)


def may_move(at: At) -> bool:
    """Returns whether a thread that has recorded a turn may move. If not, it is woken again.

    An abort goes before all turns, because the threads that it stops must not take an event first. A condition that a
    handler has made true goes before its own timeout, which is later than the handler's turn.
    """
    is_urgent = abort.due_at(at) is not None or (at.plan.kind == Kind.WAIT_FOR_CONDITION and _beats_timeout(at))
    is_racing = at.plan.kind == Kind.EXTERNAL_EVENT or races.takes_turn(at) or races.overdue_limit_ms(at)
    if not is_urgent and is_racing and races.is_undecided(at):
        turns.record(at, at.node_run.turn)
        offers.set_aside(at.run, at.node_run)
        return False
    if not is_urgent and not at.node_run.has_turn:
        turns.request(at)
        return False
    turns.take(at)
    return True


def _beats_timeout(at: At) -> bool:
    return at.node_run.HasField("cancellation") and _has_outcome(at)


def _turn_if_over(at: At) -> bytes:
    """Returns no bytes while the step is waiting. A timer's turn is its due time, even if the thread is woken later."""
    node_run = at.node_run
    if node_run.failures or at.plan.kind == Kind.ENTRYPOINT:
        return b""
    step, is_cancelled = STEPS[at.plan.kind], node_run.HasField("cancellation")
    if at.plan.kind == Kind.EXTERNAL_EVENT:
        if (found := waits.next_event(at)) is not None:
            return found.arrival
        if not is_cancelled:
            return b""
    elif not _has_outcome(at) and not (is_cancelled and (at.plan.traits.has_children or step.cancel(at))):
        return b""
    times = [at.run.now_ms]
    if node_run.HasField("sleep"):
        times.append(milliseconds(node_run.sleep.maturation_time))
    if is_cancelled and not node_run.HasField("task"):
        times.append(node_runs.due_ms(node_run) or at.run.now_ms)
    return turns.at_time(at.run, max(min(times), milliseconds(node_run.arrival_time)))


def _has_outcome(at: At) -> bool:
    try:
        return STEPS[at.plan.kind].proceed(at)
    except failures.NODE_ERRORS:
        return True


# Legacy: the behaviour and the data of earlier versions.


def precedes_turns(at: At) -> bool:
    """Returns whether the step has ended or was aborted during a handler under version 2, which records no turns.

    The thread goes first when the handler ends. Waking it earlier would put it at the end of the line, or pass the
    abort on before that.
    """
    if version.ORDERED_TURNS.is_in(at.run.wf_run.machine_version) or at.node_run.turn or at.plan.kind == Kind.NOP:
        return False
    is_paused = wakeups.contains(at.run, wakeups.INTERRUPTED, at.thread.number)
    return is_paused and (abort.is_pending(at.thread) or bool(_turn_if_over(at)))
