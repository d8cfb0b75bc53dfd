"""Starts a step again after a repair.

A thread whose step a repair has abandoned gets a NodeRun of its ENTRYPOINT, which names the step that comes next. The
thread can wait at that NodeRun as at any other, so pauses, handlers and rescues need no special case for repairs.
It also waits there for the permits that the step lacks (`blocks.py`).
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from konik.api.pb.node_run_pb2 import Continuation, LogLine, NodeRun, Repair
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.control import blocks
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.repairs.recomputation import Recomputation
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.steps import batches, task
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import WARNING, At
from konik.statemachine.runs.wf_runs import Run


def follow(at: At) -> None:
    """Leaves such a NodeRun."""
    run, thread, continuation = at.run, at.thread, at.node_run.continuation
    node = run.thread_plan(thread).nodes[continuation.node_name]
    if continuation.HasField("failure"):
        node_runs.fail(transitions.enter(run, thread, node), continuation.failure)
    else:
        names = sorted({*recording.assigned_since(run, continuation.computed_at), *continuation.changed})
        failed = run.node_run(thread, _previous(at.node_run)) if continuation.repeats else None
        _arrive(run, thread, node, names, failed)


def repeat(at: At) -> None:
    """Starts a failed step again. A task stays the same call, unless a variable was set that changes its inputs."""
    run, thread, computed_at = at.run, at.thread, at.node_run.sequence
    at.plan = batches.failed_step(at)
    with suppress(*failures.NODE_ERRORS):  # The step itself will fail.
        if not blocks.may_start(run, thread, at.plan):
            waiting = Continuation(node_name=at.plan.name, computed_at=computed_at, awaits_permits=True, repeats=True)
            transitions.postpone(run, thread, waiting)
            return
    _arrive(run, thread, at.plan, recording.assigned_since(run, computed_at), at.node_run)


def _arrive(run: Run, thread: ThreadRun, node: NodePlan, names: list[str], failed: NodeRun | None) -> None:
    """The arguments are computed again from the variables `names`, which have changed since."""
    call = _call_of(run, failed) if failed is not None and node.kind == Kind.TASK else None
    changed = names or (recording.assigned_since(run, call.sequence) if call is not None and call is not failed else [])
    is_same_call: bool | None = False
    if not changed or not version.FAITHFUL_REPAIRS.is_active(run.context.txn):
        # Without a change this gives no preamble. Otherwise it is how version 3 computes the arguments again.
        preamble = recording.preamble(run.plan, thread, node, names)
        note = NodeRun(recomputed_from=() if preamble is None else names)
    elif (again := Recomputation(run, run.plan, thread.thread_spec_name, node.name, changed)).is_possible(
        thread.number
    ):
        changed, preamble, note = again.names, again.preamble, NodeRun(changed_variables=again.names)
        is_same_call = bool(changed) and call is not None and again.keeps_arguments(thread.number, call)
        if is_same_call is None:  # `set` refuses this, unless the failure or the handler has come after it.
            text = f"The call keeps its arguments, because the effect of {', '.join(changed)} on them is unknown"
            note.logs.add(level=WARNING, text=f"{text}. Rewind to it to make a new call")
            is_same_call = True
    else:
        text = f"The step's arguments could not be computed again from {', '.join(again.names)}"
        changed, preamble, note = [], None, NodeRun(logs=[LogLine(level=WARNING, text=text)])
    start: Callable[[At], None] | None = None
    if call is not None:
        earlier = task.task_of(At(run, thread, call, node)).task_run
        if node.node.task.task_def_id.name in ("", earlier.task_def_id.name):  # The run may have migrated meanwhile.
            if changed and not is_same_call:
                start = partial(task.repeat_or_replace, earlier=earlier)
            else:
                start = partial(task.repeat, earlier=earlier, is_recomputed=bool(is_same_call))
    transitions.arrive(run, thread, node, start, preamble)
    run.node_run(thread).MergeFrom(note)


def _previous(node_run: NodeRun) -> int:
    """Returns the position of the NodeRun that this one would repeat."""
    return node_run.continuation.replaces_from or node_run.id.position - 1


def _call_of(run: Run, failed: NodeRun) -> NodeRun | None:
    """Returns the NodeRun with the step's TaskRun. A repetition that was cancelled before its start has none."""
    while not failed.task.HasField("task_run_id"):
        if not version.REPEATED_RESCUES.is_active(run.context.txn):
            return None
        run.context.fuel += limits.FUEL_PER_WAKEUP
        earlier = run.find_node_run(failed.id.thread_run_number, _previous(failed))
        if earlier is None or not _is_repetition(failed, earlier):
            return None
        failed = earlier
    return failed


def _is_repetition(node_run: NodeRun, earlier: NodeRun) -> bool:
    """Returns whether a NodeRun repeats the step of the one before it, or waits to do so."""
    if node_run.HasField("continuation"):
        return node_run.continuation.repeats
    if earlier.HasField("continuation"):
        return earlier.continuation.repeats and not earlier.failures
    kinds = {each.kind for each in earlier.repairs}
    is_unhandled = bool(earlier.failures) and not earlier.failures[-1].was_properly_handled
    return is_unhandled and Repair.RESCUE in kinds and Repair.SKIP not in kinds
