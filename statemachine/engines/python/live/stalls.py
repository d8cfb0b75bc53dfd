"""Finds the runs that are stuck, and puts them into an incident.

A run is stuck if all threads that may move wait for conditions without a timeout, and no interrupt can change that. A
workflow that only waits to be interrupted is not: its handlers are its purpose.
"""

from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Turn
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live import node_runs, threads, wakeups
from konik.statemachine.engines.python.live.control import failure_holds, interrupts
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.incidents import membership, records
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys

_REVIEW: Final = messages.MessageKind("ReviewStalledWfRun", Turn, order=lambda turn: b"\xff")
"""It comes after all turns, because a thread that is about to be woken looks as if it waited."""


def watch(run: Run) -> None:
    """Call it after threads of a run with conditions have moved."""
    context = run.context
    if not version.STUCK_RUNS.is_active(context.txn) or wakeups.contains(run, wakeups.IN_REVIEW, 0):
        return
    if _may_be_stuck(run) or records.incident_of(context, run.prefix, membership.STALL) is not None:
        wakeups.add(run, wakeups.IN_REVIEW, 0)
        context.send(_REVIEW, Turn(node_run_id=NodeRunId(wf_run_id=run.wf_run.id)))


def _may_be_stuck(run: Run) -> bool:
    return run.wf_run.status == RUNNING and (bool(interrupts.handlers(run)) or not run.plan.entrypoint.interrupts)


@_REVIEW.on_receipt()
def _on_review(context: Context, review: Turn) -> None:
    if (run := wf_runs.find(context, review.node_run_id.wf_run_id)) is None:
        return
    wakeups.remove(run, wakeups.IN_REVIEW, 0)
    blocked = _blocked(run) if _may_be_stuck(run) and wakeups.first(run, wakeups.DEFERRED) is None else []
    if blocked and (reason := _reason(run, blocked)):
        membership.on_stall(run, blocked[0].node_run, reason)
    else:
        records.leave(context, run.prefix, membership.STALL)


def _blocked(run: Run) -> list[At]:
    """Returns the threads that wait for conditions, or none if any thread that may move waits for something else."""
    numbers, blocked = interrupts.handlers(run) + ([] if interrupts.holding(run) else [0]), []
    for number in numbers:  # The loop appends the members of groups.
        at = current_node(run, run.thread(number))
        has_hope = at.thread.status != RUNNING or at.node_run.turn or node_runs.due_ms(at.node_run) is not None
        if has_hope or failure_holds.is_held(at) or len(numbers) > limits.THREADS_REVIEWED_MAX:
            return []
        if at.plan.kind == "exit" or at.node_run.failures:
            continue  # The body waits for its concurrent handlers.
        if at.plan.kind == "wait_for_condition":
            blocked.append(at)
        elif at.plan.kind == "start_multiple_threads":
            members = run.prefix + threads.group_of(wakeups.LIVE, number, at.node_run.id.position)
            found = islice(run.context.txn.scan(members, keys.after(members)), limits.THREADS_REVIEWED_MAX)
            numbers += [keys.last_number(key) for key, _ in found]
        else:
            return []
    return blocked


def _reason(run: Run, blocked: list[At]) -> str:
    """Says why no interrupt can help, or returns nothing."""
    if not interrupts.has_capacity(run):
        return "all handlers that may run at once wait for conditions, so no further handler can start"
    if interrupts.is_restarting(run):
        return "restart() waits for a handler that waits for a condition, and no further handler starts before it"
    if run.plan.programs.conditions.can_be_met({(at.thread.thread_spec_name, at.plan.name) for at in blocked}):
        return ""
    if interrupts.holding(run):
        return "a handler waits for a condition, and pauses the code that could make it true; see pauses=False"
    return "the run waits for a condition that none of its code can make true"
