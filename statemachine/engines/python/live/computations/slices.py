"""Spreads a long computation over several log entries, so that other commands can come between them.

A program cannot be stored halfway. Instead, a session gets an allowance of fuel. If it needs more, its transaction is
rolled back, and repeated only up to the thread's last stopping point. There the thread joins `queue.py`,
which tries its turn again and again, each time with a greater allowance. The state has only that number, and the
attempt that finishes is an ordinary turn. So that no attempt starts over, a replica keeps the unfinished session in
memory (`paused.py`).

A session that reaches a limit, or whose run is aborted, keeps only the writes of its first `limits.FUEL_KEPT_MAX`. They
include the `undo` for the step before it, which an abort needs, and leave out the bulk that has made it fail.
"""

from collections.abc import Callable
from functools import partial

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.kernel.flow import Advance
from konik.statemachine.engines.python.live.computations import queue
from konik.statemachine.engines.python.live.computations.paused import PausedSession
from konik.statemachine.engines.python.live.computations.queue import QueuedTurn
from konik.statemachine.engines.python.live.control import abort
from konik.statemachine.engines.python.live.scheduling import backlog
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.limits import budget
from konik.statemachine.programs.meter import Meter
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import current_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.version.released import slices as released

type Work = Callable[[Evaluator], Advance]


def may_move(run: Run, number: int) -> bool:
    """Returns whether the thread may continue. If not, the caller must leave it where the backlog can wake it."""
    return backlog.has_fuel(run.context) and _may_pass(run, number)


def may_catch(run: Run, number: int) -> bool:
    """Like `may_move`, for a thread whose program has failed."""
    if not version.COMPUTATION_QUEUE.is_active(run.context.txn):
        return backlog.may_catch(run.context)
    return backlog.may_catch(run.context) and _may_pass(run, number)


def _may_pass(run: Run, number: int) -> bool:
    if run.wf_run.computation:
        return False
    if not run.context.pass_stopping_point():
        return True
    if not version.COMPUTATION_QUEUE.is_active(run.context.txn):
        return released.stop(run, number)
    queue.enqueue(run, number)
    return False


def take_turn[T](run: Run, number: int, turn: Callable[[Run, int], T]) -> T:
    """Calls `turn` with the allowance of an ordinary turn."""
    if not version.COMPUTATION_QUEUE.is_active(run.context.txn):
        return released.take_turn(run, number, turn)
    run.allowance = 0 if run.context.failing_step else limits.FUEL_PER_SLICE
    result = turn(run, number)
    run.allowance = 0
    return result


def compute(run: Run, thread: ThreadRun, programs: Evaluator, work: Work, given: object) -> Advance:
    """Returns `work(programs)`, or rolls the transaction back if that exceeds the allowance. See `PausedSession`."""
    if programs.is_nested:
        return work(programs)
    if run.slice is not None and not run.slice.has_computed:
        return _queued_attempt(run, thread, programs, work, given)
    if not run.allowance:
        return work(programs)
    if not version.COMPUTATION_QUEUE.is_active(run.context.txn):
        return released.compute(run, thread.number, programs, work, given)
    return _first_attempt(run.context, programs, work)


def _first_attempt(context: Context, programs: Evaluator, work: Work) -> Advance:
    """Nearly all sessions finish in this attempt, so it prepares nothing for a later one."""
    meter = programs.meter
    context.sessions += 1
    if context.sessions == context.long_session:  # The straight path has just computed this slice in vain.
        context.stop_earlier()
    meter.withhold(meter.limit - limits.FUEL_PER_SLICE, partial(_on_first_slice_end, context, meter))
    try:
        return work(programs)
    finally:
        meter.withhold(0)


def _on_first_slice_end(context: Context, meter: Meter) -> None:
    floor = meter.limit - limits.FUEL_PER_UNSHARED_SLICE
    if meter.left < floor or budget.is_shared(context.txn, context.tenant, context.now_ms):
        context.long_session = context.sessions
        context.stop_earlier()
    meter.withhold(floor, partial(_on_first_slice_end, context, meter))


def _queued_attempt(run: Run, thread: ThreadRun, programs: Evaluator, work: Work, given: object) -> Advance:
    """Raises `Unfinished` or `LimitReached`."""
    current: QueuedTurn = run.slice
    # Each attempt parses the step's result again, which must not be most of its work.
    allowance = current.allowance + run.context.bytes_in_memory() // limits.REPARSED_BYTES_PER_FUEL
    session: PausedSession[Advance] | None = current.paused
    if session is None or not session.is_valid(run, programs.host, given):
        session = PausedSession(run, programs, work, given)
    result = session.resume(run, programs, allowance)
    if result is None:
        if (reason := _reason_to_stop(run, thread, session)) is None:
            raise queue.Unfinished(session)
        current.has_computed = current.is_stopped = True
        node, _, logger = session.stop()
        return node, reason, logger
    node, failure, _ = result
    current.has_computed = session is current.paused or programs.meter.used > limits.FUEL_PER_SLICE
    is_large = version.LARGE_RUNS.is_in(programs.meter.language) and programs.meter.used > limits.FUEL_KEPT_MAX
    if is_large and current.limit is None:
        current.long_program = session.programs.program
        if failure is not None and failures.is_limit(failure):
            if not flow.is_caught(run.plan, thread.thread_spec_name, node.name, failure):
                raise queue.LimitReached(failure)
    return result


def _reason_to_stop(run: Run, thread: ThreadRun, session: PausedSession[Advance]) -> Failure | None:
    current: QueuedTurn = run.slice
    if session.allowance < limits.FUEL_KEPT_MAX:
        return None
    if not abort.is_pending(thread) or abort.is_cleanup(current_node(run, thread)):
        return current.limit
    program = session.programs.program
    assert program is not None, "a session has spent fuel outside a program"
    if program.name in run.plan.programs.clauses[thread.thread_spec_name].first_of_cleanup:
        return current.limit
    reason = Failure()
    reason.CopyFrom(thread.pending_failure)
    return reason
