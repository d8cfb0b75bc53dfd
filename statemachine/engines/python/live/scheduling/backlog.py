"""Threads that are ready to move but whose tenant has spent its share of fuel.

A tenant that exceeds a share rests for a time in proportion to what it has spent. While it rests, its commands are
accepted, but the threads that they wake join the backlog. Each tenant has its own first-in, first-out backlog, so an
endless loop takes a bounded part of a node's time and takes turns with the tenant's other threads.

A run that has a long computation has a backlog of its own, for the threads that are woken before its end.

Invariant: while a backlog is not empty, its tenant rests or a message to drain it is on its way.
"""

from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits, messages, meta, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.limits import budget
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers

_RESUME: Final = messages.MessageKind("ResumeAfterComputation", WfRunId, order=lambda id: b"")
"""It comes after the other messages, so that an abort has reached every branch before one computes again."""


def has_fuel(context: Context) -> bool:
    """Returns whether the tenant may move a thread now."""
    return context.budget.allows(context.tenant, context.fuel) and context.txn.get(_rest_key(context)) is None


def may_catch(context: Context) -> bool:
    """Like `has_fuel`, for a thread whose program has failed.

    That is no step, so a handler would see half of the code's writes. The rest after a slice must not stop it there.
    """
    if not version.SLICED_PROGRAMS.is_active(context.txn):
        return has_fuel(context)
    return context.budget.allows(context.tenant, context.fuel)


def defer(run: Run, number: int) -> None:
    """Appends the thread to its tenant's backlog, unless it is already in it."""
    if not wakeups.contains(run, wakeups.DEFERRED, number):
        _enqueue(run, number, b"")


def defer_first(run: Run, number: int) -> None:
    """Like `defer`, but puts the thread first, so that it finishes its computation before another thread moves."""
    if not wakeups.contains(run, wakeups.DEFERRED, number):
        _enqueue(run, number, keys.long(0))


def end_computation(run: Run) -> None:
    """Lets the run's threads move again. An unfinished computation starts over if its thread still needs it."""
    if run.wf_run.computation:
        run.wf_run.ClearField("computation")
        run.save()
        run.context.send(_RESUME, run.wf_run.id)


@_RESUME.on_receipt()
def _on_resume(context: Context, id: WfRunId) -> None:
    if (run := wf_runs.find(context, id)) is not None and not run.wf_run.computation:
        queue = run.prefix + wakeups.AFTER_COMPUTATION
        if (found := context.txn.first(queue, keys.after(queue))) is not None:
            _wake(context, *found)
            context.send(_RESUME, id)


def _enqueue(run: Run, number: int, rank: bytes) -> None:
    wakeups.add(run, wakeups.DEFERRED, number)
    context, thread = run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=number)
    queue = run.prefix + wakeups.AFTER_COMPUTATION if run.wf_run.computation else _queue(context)
    place = queue + rank + context.next_place()
    context.txn.put(place, thread.SerializeToString(deterministic=True))
    if not run.wf_run.computation:
        rest(context)


def weigh_turn(context: Context, fuel: int) -> None:
    """Charges a long turn several times over if other tenants had to wait for it. It was charged once already."""
    if fuel >= limits.LONG_TURN_FUEL_MIN and budget.is_shared(context.txn, context.tenant, meta.now_ms(context.txn)):
        context.fuel += (limits.LONG_TURN_WEIGHT - 1) * fuel


def rest_if_overspent(context: Context) -> None:
    """Makes the tenant rest if it has exceeded its share, even if none of its threads had to wait."""
    if context.budget.spent(context.tenant) + context.fuel >= limits.FUEL_PER_SHARE:
        rest(context)


def rest(context: Context, further_fuel: int = 0) -> None:
    """Starts a rest, unless the tenant is already resting."""
    key = _rest_key(context)
    if context.txn.get(key) is None:
        spent = context.budget.spent(context.tenant) + context.fuel + further_fuel
        until_ms = meta.now_ms(context.txn) + 1 + spent // limits.FUEL_PER_RESTED_MS
        context.txn.put(key, keys.long(until_ms))
        timers.start(context, until_ms, key, Timer(rest_is_over=Empty()))


@timers.on("rest_is_over")
def _on_rest_is_over(context: Context, subject: Empty, created_ms: int) -> None:
    context.txn.delete(_rest_key(context))
    context.send(_drain, subject)


@messages.on("DrainBacklog", Empty)
def _drain(context: Context, request: Empty) -> None:
    """Wakes the first thread of the backlog, and then continues with the next."""
    queue = _queue(context)
    found = context.txn.first(queue, keys.after(queue))
    if found is None:
        return
    if not has_fuel(context):
        rest(context)
        return
    _wake(context, *found)
    context.send(_drain, request)


def _wake(context: Context, place: bytes, row: bytes) -> None:
    thread = NodeRunId.FromString(row)
    context.txn.delete(place)
    run = keys.wf_run(context.tenant, thread.wf_run_id)
    context.txn.delete(run + wakeups.DEFERRED + keys.number(thread.thread_run_number))
    wf_runs.wake_thread(context, thread)


def _queue(context: Context) -> bytes:
    return keys.BACKLOG + keys.text(context.tenant)


def _rest_key(context: Context) -> bytes:
    return keys.RESTING + keys.text(context.tenant)
