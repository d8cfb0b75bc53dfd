"""Slices before version 9: only while tenants share a partition, and through the tenant's own backlog.

After each slice the thread goes to the front of that backlog, with an allowance that is one slice greater.
"""

from collections.abc import Callable, Hashable

from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.computations.paused import PausedSession
from konik.statemachine.engines.python.live.scheduling import backlog, wakeups
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.limits import budget
from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys


def stop(run: Run, number: int) -> bool:
    """Returns that the thread may not move."""
    context, key = run.context, _allowance_key(run, number)
    spent = _allowance(context.txn.get(key))
    context.txn.put(key, keys.long(spent + limits.FUEL_PER_SLICE))
    _rest_after_slice(context, spent)
    backlog.defer_first(run, number)
    return False


def _rest_after_slice(context: Context, fuel: int) -> None:
    """`fuel` is what the computation has spent in all its slices. A slice weighs as much as a turn of that length."""
    context.fuel += limits.FUEL_PER_SLICE
    weight = limits.LONG_TURN_WEIGHT - 1 if fuel >= limits.LONG_TURN_FUEL_MIN else 0
    backlog.rest(context, limits.FUEL_PER_SLICE * weight)


def take_turn[T](run: Run, number: int, turn: Callable[[Run, int], T]) -> T:
    """Calls `turn` with the thread's allowance. That ends when the thread has moved, unless `stop` increases it.

    If a handler or a pause keeps the thread where it is, its next attempt is not sliced. Otherwise each handler could
    make the computation start over.
    """
    context, key = run.context, _allowance_key(run, number)
    stored = context.txn.get(key)
    run.allowance = 0 if context.failing_step else _allowance(stored)
    position = None if stored is None else run.thread(number).current_node_position
    result = turn(run, number)
    run.allowance = 0
    if stored is not None and context.txn.get(key) == stored:
        thread = run.active_thread(number)
        if thread is None or thread.status in TERMINAL or thread.current_node_position != position:
            context.txn.delete(key)
        else:
            context.txn.put(key, keys.long(0))
        _discard(context, key)
    return result


def compute[T](run: Run, number: int, programs: Evaluator, work: Callable[[Evaluator], T], given: object) -> T:
    context, allowance = run.context, run.allowance
    if allowance == limits.FUEL_PER_SLICE:
        result = _first_attempt(context, programs, work)
    else:
        result = _later_attempt(run, number, programs, work, given)
    if programs.meter.used > limits.FUEL_PER_SLICE:
        run.allowance = 0  # A rollback would lose this work.
        if allowance > limits.FUEL_PER_SLICE:
            _rest_after_slice(context, programs.meter.used)
            # The session's commit charges all of its fuel, also that of the earlier slices.
            context.fuel -= min(allowance - limits.FUEL_PER_SLICE, programs.meter.used)
    return result


def _first_attempt[T](context: Context, programs: Evaluator, work: Callable[[Evaluator], T]) -> T:
    """Nearly all sessions finish in this attempt, so it prepares nothing for a later one."""
    meter = programs.meter
    context.sessions += 1
    if context.sessions == context.long_session:  # The straight path has just computed this slice in vain.
        context.stop_earlier()

    def on_slice_end() -> None:
        if _is_shared(context):
            context.long_session = context.sessions
            context.stop_earlier()
        meter.withhold(0)

    meter.withhold(FUEL_MAX - limits.FUEL_PER_SLICE, on_slice_end)
    try:
        return work(programs)
    finally:
        meter.withhold(0)


def _later_attempt[T](run: Run, number: int, programs: Evaluator, work: Callable[[Evaluator], T], given: object) -> T:
    context, key = run.context, _allowance_key(run, number)
    kept = context.plans.paused
    session: PausedSession[T] | None = kept.get(key)
    if session is None or not session.is_valid(run, programs.host, given):
        session = PausedSession(run, programs, work, given)
    else:
        del kept[key]
    if (result := session.resume(run, programs, run.allowance if _is_shared(context) else FUEL_MAX)) is not None:
        return result
    context.plans.keep(key, session)
    if len(kept) > limits.COMPUTATIONS_KEPT_MAX:
        # Tenants take turns, so the oldest computation is the one that is needed next.
        _discard(context, list(kept)[context.index % len(kept)])
    context.stop_earlier()


def _is_shared(context: Context) -> bool:
    txn = context.txn
    return version.SLICED_PROGRAMS.is_active(txn) and budget.is_shared(txn, context.tenant, context.now_ms)


def _allowance_key(run: Run, number: int) -> bytes:
    return run.prefix + wakeups.COMPUTING + keys.number(number)


def _allowance(stored: bytes | None) -> int:
    return limits.FUEL_PER_SLICE if stored is None else int.from_bytes(stored)


def _discard(context: Context, key: Hashable) -> None:
    if (session := context.plans.paused.pop(key, None)) is not None:
        session.close()
