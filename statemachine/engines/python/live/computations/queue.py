"""The queue of long computations, which `slices.py` runs in slices.

While a run has a computation, its other threads and its handlers wait, as they would in Python. Other runs do not: the
queue has a rest of its own, which leaves them half of a busy partition's time.

The queue has levels, by the fuel that a computation has needed so far, and the lowest level goes first. Only the first
computation of each level is in progress, which bounds the memory of paused sessions. One that outgrows its level while
the next is occupied waits there, and then starts over. Tenants take turns within a level.

Invariant: while the queue is not empty, it rests or a message for its next slice is on its way.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Computation, Timer, Turn
from konik.api.pb.node_run_pb2 import Failure
from konik.statemachine import limits, messages, meta
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.computations.paused import PausedSession
from konik.statemachine.engines.python.live.scheduling import backlog, turns, wakeups
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.programs.meter import HEAP_BYTES_MAX
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import heap_limit
from konik.statemachine.runs import dispatch, failures, wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.timing import batches, timers

SLICE: Final = messages.MessageKind("ComputeSlice", Empty)

_REST: Final = keys.RESTING
"""The key of a rest that is no tenant's."""

_FIRST: Final = b"\0"
_WAITING: Final = b"\1"
"""A row's key has its level, and then the first byte and its id, or the second, its tenant and its id."""


@dataclass(slots=True)
class QueuedTurn:
    """One attempt at a queued turn."""

    allowance: int
    paused: PausedSession[Any] | None
    limit: Failure | None
    """The limit that an earlier pass of the computation has reached."""
    has_computed: bool = False
    """Whether the turn's long session is over. A rollback would lose it, so the rest of the turn is not sliced."""
    is_stopped: bool = False
    """Whether that session has been stopped before its end."""
    long_program: NodePlan | None = None
    """The last program of that session, if it has done more than a stopped one would keep."""


class Unfinished(Exception):
    def __init__(self, session: PausedSession[Any]) -> None:
        self.session = session


class LimitReached(Exception):
    def __init__(self, failure: Failure) -> None:
        self.failure = failure


def enqueue(run: Run, number: int) -> None:
    context = run.context
    run.wf_run.computation = id = context.next_place()
    run.save()
    backlog.defer_first(run, number)
    thread = NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=number)
    _join(context, 0, Computation(id=id, tenant=context.tenant, thread=thread))
    _rest(context, 0)


def take_slice(context: Context, turn: Callable[[Run, int], list[int]]) -> None:
    """Tries the turn of the first computation. `turn` returns the threads to move next."""
    if context.txn.get(_REST) is not None or (found := _first(context)) is None:
        return
    key, row = found
    counter, now_ms = context.counter, context.now_ms
    paused = _take_paused(context, key, row)
    context.start_over(counter, 0)  # The objects that earlier transactions have loaded would count for the slice.
    fuel = _slice_fuel(context, row)
    current = QueuedTurn(row.spent + fuel, paused, row.limit if row.HasField("limit") else None)
    context.now_ms = row.time_ms or now_ms
    kept = None
    try:
        _attempt(context, row, current, turn)
        fuel = max(context.fuel - row.spent, 0)
        _finish(context, key, row)
    except Unfinished as unfinished:
        context.start_over(counter, 0)
        fuel = unfinished.session.allowance - row.spent
        row.spent = unfinished.session.allowance
        row.time_ms = context.now_ms if unfinished.session.has_read_clock else 0
        kept = _continue(context, key, row, unfinished.session)
    except LimitReached as reached:
        context.start_over(counter, 0)
        _leave(context, key, row)
        row.spent = row.time_ms = 0
        row.limit.CopyFrom(reached.failure)
        _join(context, 0, row)
    finally:
        context.now_ms = now_ms
        if paused is not None and paused is not kept:
            paused.close()
    context.fuel = 0  # The rest of the queue pays for it, and not that of the tenant.
    _rest(context, fuel)


def on_slice_failed(context: Context, request: Empty, reason: str) -> None:
    """Fails the run, as for any other turn that cannot be stored, and lets the queue continue."""
    if (found := _first(context)) is not None:
        key, row = found
        _finish(context, key, row)
        dispatch.fail(context, row.thread.wf_run_id, reason)
        _rest(context, 0)


@turns.TURN.on_receipt()
def _on_turn(context: Context, turn: Turn) -> None:
    """A turn must see all consequences of the earlier ones, also a computation in a parent or a child of its run."""
    txn, level, root = context.txn, _level(0), keys.root_text(turn.node_run_id.wf_run_id)
    if turn.requested_at and txn.first(level, keys.after(level)) is not None:
        for place in (level + _FIRST, level + _WAITING + keys.text(context.tenant)):
            for key, raw in txn.scan(place + turn.requested_at, keys.after(place)):
                row = Computation.FromString(raw)
                if row.tenant == context.tenant and keys.root_text(row.thread.wf_run_id) == root:
                    row.turns.append(turn)
                    _store(context, key.removesuffix(row.id), row)
                    return
    turns.grant(context, turn)


def _finish(context: Context, key: bytes, row: Computation) -> None:
    _leave(context, key, row)
    for turn in row.turns:
        context.send(turns.TURN, turn)


def _attempt(context: Context, row: Computation, current: QueuedTurn, turn: Callable[[Run, int], list[int]]) -> None:
    run, number = wf_runs.find(context, row.thread.wf_run_id), row.thread.thread_run_number
    if run is None or run.wf_run.computation != row.id:
        return
    wakeups.wake(run, number)  # It goes before the threads that its writes wake, because it may be between two steps.
    run.slice = current
    for following in turn(run, number):
        backlog.defer_first(run, following)
    run.slice = None
    if current.long_program is not None:
        _require_capacity(run, current.long_program)
    backlog.end_computation(run)


def _require_capacity(run: Run, program: NodePlan) -> None:
    """An ordinary session can exceed the limit only a little, and leaves that to the next one."""
    if ProbingSession(run.plan.programs.module, RunHost(run)).heap_bytes > HEAP_BYTES_MAX:
        failure = failures.limit_exceeded(str(heap_limit()))
        failure.place = next(reversed(program.places), "")
        raise LimitReached(failure)


def _slice_fuel(context: Context, row: Computation) -> int:
    if not batches.is_busy(context):
        return limits.FUEL_PER_IDLE_SLICE
    return min(limits.FUEL_PER_SLICE + row.spent // limits.SLICES_PER_DOUBLING, limits.FUEL_PER_BUSY_SLICE_MAX)


# The rows


def _level(number: int) -> bytes:
    return keys.COMPUTATION + bytes([number])


def _first(context: Context) -> tuple[bytes, Computation] | None:
    """Returns the row that has the next slice, and enters its tenant."""
    if (found := context.txn.first(keys.COMPUTATION, keys.after(keys.COMPUTATION))) is None:
        return None
    row = Computation.FromString(found[1])
    context.enter(row.tenant)
    return found[0], row


def _join(context: Context, level: int, row: Computation) -> bool:
    """Returns whether the row is the first of its level. Otherwise it has lost its progress."""
    prefix = _level(level)
    is_first = context.txn.first(prefix, keys.after(prefix)) is None
    if not is_first:
        row.spent = row.time_ms = 0
    _store(context, prefix + (_FIRST if is_first else _WAITING + keys.text(row.tenant)), row)
    return is_first


def _store(context: Context, place: bytes, row: Computation) -> None:
    context.txn.put(place + row.id, row.SerializeToString(deterministic=True))


def _leave(context: Context, key: bytes, row: Computation) -> None:
    """Gives the row's place to the next tenant of its level."""
    txn, prefix = context.txn, _level(key[1])
    txn.delete(key)
    waiting, stop = prefix + _WAITING, keys.after(prefix)
    if found := txn.first(keys.after(waiting + keys.text(row.tenant)), stop) or txn.first(waiting, stop):
        txn.delete(found[0])
        _store(context, prefix + _FIRST, Computation.FromString(found[1]))


def _continue(context: Context, key: bytes, row: Computation, session: PausedSession[Any]) -> PausedSession[Any] | None:
    """Stores the progress of a row. Returns the session if it is kept for the next slice."""
    level = key[1]
    if level == len(limits.COMPUTATION_LEVELS) or row.spent < limits.COMPUTATION_LEVELS[level]:
        context.txn.delete(key)  # A split can have left the level without a first row.
        _store(context, _level(level) + _FIRST, row)
    else:
        _leave(context, key, row)
        if not _join(context, level := level + 1, row):
            session.close()
            return None
    context.plans.keep(_level(level), session)
    return session


def _take_paused(context: Context, key: bytes, row: Computation) -> PausedSession[Any] | None:
    paused: PausedSession[Any] | None = context.plans.paused.pop(_level(key[1]), None)
    if paused is not None and paused.allowance != row.spent:
        paused.close()
        return None
    return paused


# The rest


def _rest(context: Context, fuel: int) -> None:
    """The time counts from the start of the entry, so it includes that of the slice."""
    if context.txn.get(_REST) is None:
        until_ms = meta.now_ms(context.txn) + 1
        if fuel and batches.is_busy(context):
            until_ms += fuel // limits.COMPUTED_FUEL_PER_MS
        context.txn.put(_REST, keys.long(until_ms))
        timers.start(context, until_ms, _REST, Timer(next_slice=Empty()))


@timers.on("next_slice")
def _on_next_slice(context: Context, subject: Empty, created_ms: int) -> None:
    context.txn.delete(_REST)
    context.send(SLICE, subject)
