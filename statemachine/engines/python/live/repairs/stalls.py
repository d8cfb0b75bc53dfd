"""Finds the runs that are stuck, and puts them into an incident.

A run is stuck if all threads that may move wait for conditions without a timeout, or for permits that those threads
hold, and no interrupt can change that. A workflow that only waits to be interrupted is not: its handlers are its
purpose. A cycle of permits alone needs no check, because a deploy refuses it.

A review reads the run's threads, and each move asks for one. A run with many threads therefore stores a cursor into its
live threads. While the first thread from there on waits for something outside the run, it needs no review. Otherwise
the review moves the cursor on, so that a fan-out passes each waiting thread once, and not once for each item.
"""

from collections import Counter
from itertools import chain, islice
from typing import Final

from konik.api.pb.enums_pb2 import RUNNING, TASK_PENDING
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Turn
from konik.api.pb.limits_pb2 import LimitKey
from konik.api.pb.permits_pb2 import Permit
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.control import failure_holds, interrupts, locks
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.steps import child_wf, task
from konik.statemachine.plan.compiled import limits_of
from konik.statemachine.plan.conditions import Place
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import membership, records
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.permits import limit_keys
from konik.statemachine.runs.tasks import blocks
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys

_REVIEW: Final = messages.MessageKind("ReviewStalledWfRun", Turn, order=lambda turn: b"\xff")
"""It comes after all turns, because a thread that is about to be woken looks as if it waited."""

_CURSOR: Final = keys.PART_THREAD_SET + b"\x54"
"""The value is a key of `wakeups.LIVE`, without the set's prefix. Its thread may have finished."""


def watch(run: Run) -> None:
    """Call it after threads of a run with conditions have moved."""
    context = run.context
    if not version.STUCK_RUNS.is_active(context.txn) or wakeups.contains(run, wakeups.IN_REVIEW, 0):
        return
    is_in_doubt = _may_be_stuck(run) and not _has_hope_at_cursor(run)
    if is_in_doubt or records.incident_of(context, run.prefix, membership.STALL) is not None:
        wakeups.add(run, wakeups.IN_REVIEW, 0)
        context.send(_REVIEW, Turn(node_run_id=NodeRunId(wf_run_id=run.wf_run.id)))


def watch_parents(run: Run) -> None:
    """Call it after threads of a run with limits have moved. A run that waits for it may hold what it needs."""
    while (parent := wf_runs.awaiting_parent(run)) is not None:
        if parent.plan.has_conditions and parent.plan.has_blocks and version.KEPT_LOCKS.is_active(run.context.txn):
            watch(parent)
        run = parent


def _may_be_stuck(run: Run) -> bool:
    return run.wf_run.status == RUNNING and (bool(interrupts.handlers(run)) or not run.plan.entrypoint.interrupts)


def _has_hope_at_cursor(run: Run) -> bool:
    txn, live = run.context.txn, run.prefix + wakeups.LIVE
    if (cursor := txn.get(run.prefix + _CURSOR)) is None or interrupts.pausing(run):
        return False
    if (found := txn.first(live + cursor, keys.after(live))) is None:
        return False
    at = current_node(run, run.thread(keys.last_number(found[0])))
    # A step or a child workflow can wait for a permit that the run itself holds.
    may_need_permit = run.plan.has_blocks and (at.plan.kind == Kind.WAIT_FOR_CHILD_WF or _awaited(at))
    return not may_need_permit and _is_at_work(at)


def _is_at_work(at: At) -> bool:
    return _has_hope(at) or not (at.plan.traits.awaits_own_run or at.node_run.failures)


def _has_hope(at: At) -> bool:
    """Returns whether an operator, a turn or a timeout can move the thread, whatever its step is."""
    if at.thread.status != RUNNING or at.node_run.turn or node_runs.due_ms(at.node_run) is not None:
        return True
    return failure_holds.is_held(at)


def _move_cursor(run: Run) -> None:
    """Moves the cursor to the next thread that is at work, wrapping around. The next review continues a long search."""
    txn, live = run.context.txn, run.prefix + wakeups.LIVE
    has_many = run.wf_run.greatest_threadrun_number > limits.THREADS_WITHOUT_CURSOR_MAX
    if not has_many or not version.STALL_CURSORS.is_active(txn):
        return
    key = start = live + (txn.get(run.prefix + _CURSOR) or b"")
    for key, _ in islice(chain(txn.scan(start, keys.after(live)), txn.scan(live, start)), limits.THREADS_REVIEWED_MAX):
        if _is_at_work(current_node(run, run.thread(keys.last_number(key)))):
            break
    if key != start:
        txn.put(run.prefix + _CURSOR, key.removeprefix(live))


@_REVIEW.on_receipt()
def _on_review(context: Context, review: Turn) -> None:
    if (run := wf_runs.find(context, review.node_run_id.wf_run_id)) is None:
        return
    wakeups.remove(run, wakeups.IN_REVIEW, 0)
    if wakeups.first(run, wakeups.DEFERRED) is None:  # A thread in the backlog can look as if it waited.
        _move_cursor(run)
    waiting = _waiting(run) if _may_be_stuck(run) and not _has_hope_at_cursor(run) else []
    conditions = [each for each in waiting if each.plan.kind == Kind.WAIT_FOR_CONDITION]
    taken = _taken_limits(waiting, _paused(run, waiting))
    if conditions and taken is not None and (reason := _reason(run, waiting, taken)):
        membership.on_stall(run, conditions[0].node_run, reason)
    else:
        records.leave(context, run.prefix, membership.STALL)


def _waiting(root: Run) -> list[At]:
    """Returns the threads that may move, with those of awaited children, or none if any can be ended from outside."""
    pending, waiting = _movable(root), []
    follows_permits = root.plan.has_blocks and version.KEPT_LOCKS.is_active(root.context.txn)
    for run, number in pending:  # The loop appends the members of groups, and the threads of children.
        at = current_node(run, run.thread(number))
        if _has_hope(at) or len(pending) > limits.THREADS_REVIEWED_MAX:
            return []
        if at.plan.kind == Kind.EXIT or at.node_run.failures:
            continue  # The body waits for its concurrent handlers.
        waiting.append(at)
        if at.plan.kind == Kind.START_MULTIPLE_THREADS:
            members = run.prefix + threads.group_of(wakeups.LIVE, number, at.node_run.id.position)
            found = islice(run.context.txn.scan(members, keys.after(members)), limits.THREADS_REVIEWED_MAX)
            pending += [(run, keys.last_number(key)) for key, _ in found]
        elif at.plan.kind == Kind.WAIT_FOR_CHILD_WF and follows_permits:
            child = child_wf.child_of(at)
            if child is None or child.plan.semantics is not run.plan.semantics or not (below := _movable(child)):
                return []
            pending += below
        elif not (at.plan.kind == Kind.WAIT_FOR_CONDITION and run is root) and not (follows_permits and _awaited(at)):
            return []
    return waiting


def _movable(run: Run) -> list[tuple[Run, int]]:
    """Returns the handlers and the body that they do not pause, or nothing while a thread waits for fuel."""
    if wakeups.first(run, wakeups.DEFERRED) is not None:
        return []
    return [(run, number) for number in interrupts.handlers(run) + ([] if interrupts.pausing(run) else [0])]


def _awaited(at: At) -> list[Permit]:
    """Returns the permits without which the step cannot end."""
    if at.plan.kind == Kind.TASK:
        call = task.task_of(at)
        if call.task_run.status != TASK_PENDING:
            return blocks.awaited(call)
        return [permit for permit in call.task_run.permits if not permit.is_borrowed]
    asked = locks.claimed(at.run, at.thread) if at.plan.traits.awaits_blocks else []
    return [each for each in asked if not each.is_granted]


def _paused(run: Run, waiting: list[At]) -> list[At]:
    """Returns the body and its branches if a handler pauses them. They cannot return their permits meanwhile."""
    if not interrupts.pausing(run) or not any(map(_awaited, waiting)):
        return []
    live = run.prefix + wakeups.LIVE
    found = islice(run.context.txn.scan(live, keys.after(live)), limits.THREADS_REVIEWED_MAX)
    numbers = {0, *(keys.last_number(key) for key, _ in found)} - {at.thread.number for at in waiting if at.run is run}
    return [current_node(run, run.thread(number)) for number in sorted(numbers)]


def _taken_limits(waiting: list[At], paused: list[At]) -> set[str] | None:
    """Returns the awaited limits of which these threads hold all permits, or None if a thread waits only for others.

    The override of a key is stored in another home, and is not considered.
    """
    granted = (each.limit for at in waiting + paused for each in locks.claimed(at.run, at.thread) if each.is_granted)
    owned, taken = Counter((each.name, each.key) for each in granted), set[str]()
    for at in waiting:
        wanted = [each.limit for each in _awaited(at)]
        own = {
            each.name
            for each in wanted
            if 0 < limit_keys.settings_of(at.run.context, LimitKey(id=each)).concurrent <= owned[each.name, each.key]
        }
        if wanted and not own:
            return None
        taken |= own
    return taken


def _impassable(run: Run, waiting: list[At], taken: set[str]) -> set[Place]:
    """Returns the steps at which a further handler would be stuck too."""
    stuck = (at for at in waiting if at.run is run and at.plan.traits.can_be_stuck)
    places = {(at.thread.thread_spec_name, at.plan.name) for at in stuck}
    for name, thread in run.plan.threads.items() if taken else ():
        places |= {(name, x.name) for x in thread.nodes.values() if limits_of(x.node) & taken and not x.has_time_limit}
    return places


def _reason(run: Run, waiting: list[At], taken: set[str]) -> str:
    """Says why no interrupt can help, or returns nothing."""
    ignores_undo = version.UNREAD_COMPENSATIONS.is_active(run.context.txn)
    can_be_met = run.plan.programs.conditions.can_be_met(_impassable(run, waiting, taken), ignores_undo=ignores_undo)
    if taken and not (can_be_met and interrupts.has_capacity(run)):
        return f"the run holds {min(taken)} while it waits for a condition, and its other code waits for that limit"
    if not interrupts.has_capacity(run):
        return "all handlers that may run at once wait for conditions, so no further handler can start"
    if interrupts.is_restarting(run):
        return "restart() waits for a handler that waits for a condition, and no further handler starts before it"
    if can_be_met:
        return ""
    if interrupts.pausing(run):
        return "a handler waits for a condition, and pauses the code that could make it true; see pauses=False"
    return "the run waits for a condition that none of its code can make true"
