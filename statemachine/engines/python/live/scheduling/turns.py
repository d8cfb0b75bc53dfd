"""Turns: the order in which threads move when several are ready.

Normally a thread moves as soon as its step is over, so the order is that of the log. A paused thread cannot. It records
the time in `NodeRun.turn`, and afterwards asks for its turn with an ordered message (`messages.py`). The threads of a
run and of its children therefore move in the order in which they would have moved without the pause, and each sees all
consequences of the earlier ones. Interrupts that arrive during a pause take their turns in the same order.

An event's turn is its arrival at the cluster, which can be before its wait began (`races.py`).
"""

from operator import attrgetter
from typing import Final

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Turn
from konik.statemachine import messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys

TURN: Final = messages.MessageKind("TakeTurn", Turn, order=attrgetter("order"))


def at_time(run: Run, ms: int) -> bytes:
    """Returns a new turn for something that has happened at that time."""
    time = keys.long(ms)
    return time + run.context.next_arrival()[len(time) :]


def record(at: At, turn: bytes) -> None:
    """Makes the thread wait for this turn before it moves again."""
    at.node_run.turn, at.node_run.has_turn = turn, False
    at.run.save_node_run(at.node_run)


def request(at: At) -> None:
    """Wakes the thread when its recorded turn has come. Asking again is harmless."""
    _send(at.run.context, Turn(node_run_id=at.node_run.id, order=at.node_run.turn))


def request_for_interrupt(run: Run) -> None:
    """Like `request`, for the first of the run's pending interrupts."""
    turn = Turn(node_run_id=NodeRunId(wf_run_id=run.wf_run.id), order=run.wf_run.pending_interrupts[0].turn)
    _send(run.context, turn)


def _send(context: Context, turn: Turn) -> None:
    if version.COMPUTATION_QUEUE.is_active(context.txn):
        turn.requested_at = context.next_place()
    context.send(TURN, turn)


def take(at: At) -> None:
    at.turn = at.node_run.turn
    record(at, b"")


def grant(context: Context, turn: Turn) -> None:
    """The turn is stored, because the thread may have to wait for fuel."""
    run, at = wf_runs.find(context, turn.node_run_id.wf_run_id), at_node(context, turn.node_run_id)
    # A queued interrupt has no NodeRun yet, so only the order identifies its turn.
    if run is not None and (queue := run.wf_run.pending_interrupts) and queue[0].turn == turn.order:
        queue[0].ClearField("turn")
        run.save()
        wakeups.wake(run, 0)
    elif at is not None and at.node_run.turn == turn.order:
        at.node_run.has_turn = True
        at.run.save_node_run(at.node_run)
        wakeups.wake(at.run, at.thread.number)
