"""The states of a thread. They are not stored: these functions derive them from the run, each calling the next."""

from enum import IntEnum, auto

from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.control import abort, interrupts, pause
from konik.statemachine.engines.python.live.scheduling import races, validations
from konik.statemachine.engines.python.live.steps import group
from konik.statemachine.runs import delays
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.wf_runs import TERMINAL, Run


class ThreadState(IntEnum):
    """If several apply to a woken thread, the first one counts."""

    RUN_ENDED = auto()
    FINISHED = auto()
    PAUSED = auto()
    DELAYED = auto()
    """The run was started with a delay, which is not over."""
    COMPUTING = auto()
    """An interrupt is queued, but thread 0 is between steps, or is starting a race."""
    INTERRUPT_QUEUED = auto()
    """Thread 0 has handlers to start."""
    INTERRUPTED = auto()
    """A handler is running, and pauses the threads outside it."""
    AWAITING_VERDICT = auto()
    """A worker validates what has arrived for another branch of its race."""
    IN_LINE = auto()
    """Its step ended during a pause or a handler. Such threads continue in the order of their arrivals."""
    MIGRATING = auto()
    """The run has a migration plan, which may replace the thread's wait."""
    AT_STEP = auto()
    REWINDING = auto()
    """The NodeRun of thread 0 has failed or was cancelled during a rewind."""
    FAILED = auto()
    """Its NodeRun has failed. Unless an operator has retried or skipped it, one of the next two states follows."""
    HELD = auto()
    """The failure waits for an operator."""
    RAISING = auto()
    """The failure takes a failure edge, or ends the thread."""


class ThreadTurn:
    """The thread that is being moved. `at` is set in the states from AWAITING_VERDICT on."""

    __slots__ = ("at", "run", "thread")
    at: At

    def __init__(self, run: Run, thread: ThreadRun) -> None:
        self.run, self.thread = run, thread


def of_woken(turn: ThreadTurn) -> ThreadState:
    if turn.run.wf_run.status in TERMINAL:
        return ThreadState.RUN_ENDED
    return ThreadState.FINISHED if turn.thread.status in TERMINAL else of_live(turn)


def of_live(turn: ThreadTurn) -> ThreadState:
    """First gives the thread what is stored elsewhere for it: its group's abort, a pause, and early interrupts."""
    run, thread, wf_run = turn.run, turn.thread, turn.run.wf_run
    if thread.type == CHILD:
        abort.follow_group(run, thread, group.node_run_of(run, thread))
    if pause.refresh(run, thread):
        return ThreadState.PAUSED
    if thread.number:
        return of_unpaused(turn)
    if wf_run.is_delayed and delays.is_waiting(run):
        return ThreadState.DELAYED
    if is_starting := thread.current_node_position == wf_run.first_position:
        interrupts.on_start(run)
    if run.slice is not None:  # Handlers wait for the end of a long computation.
        return of_unpaused(turn)
    if wf_run.pending_interrupts:
        if is_starting or (not interrupts.pausing(run) and _precedes_handlers(current_node(run, thread))):
            return ThreadState.COMPUTING
        return ThreadState.INTERRUPT_QUEUED
    if wf_run.has_stored_interrupts:
        return ThreadState.INTERRUPT_QUEUED
    return of_unpaused(turn) if thread.halt_reasons else of_running(turn)


def _precedes_handlers(at: At) -> bool:
    """A handler would see half of the code's writes, or make a branch begin too late to win its race."""
    return transitions.is_between_steps(at) or races.would_start_late(at.run, group.unstarted_rivals(at))


def of_unpaused(turn: ThreadTurn) -> ThreadState:
    return ThreadState.INTERRUPTED if interrupts.pause_for_handlers(turn.run, turn.thread) else of_running(turn)


def of_running(turn: ThreadTurn) -> ThreadState:
    turn.at = at = current_node(turn.run, turn.thread)
    if turn.run.plan.programs.may_validate and validations.pause_for_verdict(at):
        return ThreadState.AWAITING_VERDICT
    return ThreadState.IN_LINE if at.node_run.turn else of_movable(at)


def of_movable(at: At) -> ThreadState:
    return of_node(at) if at.run.migration is None else ThreadState.MIGRATING


def of_node(at: At) -> ThreadState:
    if not at.node_run.failures:
        return ThreadState.AT_STEP
    return ThreadState.REWINDING if at.thread.number == 0 and at.run.wf_run.HasField("rewind") else ThreadState.FAILED
