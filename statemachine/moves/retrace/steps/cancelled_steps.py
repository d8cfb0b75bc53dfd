"""Says what a cancelled step loses if it starts again when its failed run continues: its timers, or its form.

A call stays the same call, and the time limit of a block is computed from the start of that block.
"""

from collections.abc import Iterator

from konik.api.pb.repairs_pb2 import Finding
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.engines.python.live.control import handler_failures
from konik.statemachine.moves.retrace.tracing import findings, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, Tracer


def compare(last: PastStep, new: Tracer) -> Iterator[Finding]:
    """The steps of a child workflow are not retraced, so any of them may have had a timer."""
    cursor = new.cursors[last.thread.number]
    is_cancelled = outcomes.is_cancellation(last.failure) or handler_failures.origin_of(last) is not None
    # A step loses nothing if it never started, or if the rescue delivers the result that it already has.
    if cursor.state != AT_STEP or not is_cancelled or last.node_run.keeps_result or not outcomes.has_started(last):
        return
    step = new.node(cursor)
    if step.kind == Kind.USER_TASK:
        yield findings.again(step)
    elif step.kind == Kind.WAIT_FOR_CHILD_WF or any(each.kind != each.DEADLINE for each in cursor.alarms):
        yield findings.timed_again(step)
