"""Starts a step again after a rescue, a rewind or a move, with arguments that include what was changed since.

    total = price * count        # The compiled code has computed `total` before the step.
    charge(customer, total)      # The call fails.

An operator now rescues the run. If no variable was set, `repeat` gives the failed TaskRun more attempts, so the call
keeps its idempotency key. If the operator has set `count`, the statement `total = …` runs again first. The arguments
then differ, so `charge` becomes a new call with a new key.

A rewind or a move abandons the thread's last steps instead, and appends a *continuation*: a NodeRun of the ENTRYPOINT
that names the next step. The thread waits there like at any step, for a resume, a handler or the next step's permits.
`follow` then starts the step.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import NamedTuple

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
from konik.statemachine.plan.dataflow import Preamble
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import WARNING, At
from konik.statemachine.runs.wf_runs import Run


def follow(at: At) -> None:
    """Leaves a continuation: starts the step that it names, or raises the failure that it carries."""
    run, thread, continuation = at.run, at.thread, at.node_run.continuation
    node = run.thread_plan(thread).nodes[continuation.node_name]
    if continuation.HasField("failure"):
        node_runs.fail(transitions.enter(run, thread, node), continuation.failure)
    else:
        names = sorted({*recording.assigned_since(run, continuation.computed_at), *continuation.changed})
        failed = run.node_run(thread, _previous(at.node_run)) if continuation.repeats else None
        _arrive(run, thread, node, names, failed)


def repeat(at: At) -> None:
    """Starts a failed step again. A task stays the same call, unless a variable that was set changes its arguments."""
    run, thread, computed_at = at.run, at.thread, at.node_run.sequence
    at.plan = batches.failed_step(at)
    with suppress(*failures.NODE_ERRORS):  # Starting the step raises the same error below.
        if not blocks.may_start(run, thread, at.plan):
            waiting = Continuation(node_name=at.plan.name, computed_at=computed_at, awaits_permits=True, repeats=True)
            transitions.postpone(run, thread, waiting)
            return
    _arrive(run, thread, at.plan, recording.assigned_since(run, computed_at), at.node_run)


class _Arguments(NamedTuple):
    """How a step that starts again gets its arguments."""

    preamble: Preamble | None
    """The statements that run again before the step."""
    note: NodeRun
    """What the step's new NodeRun records about the changed variables."""
    may_differ: bool = False
    """A changed variable reaches the arguments, so a task may become a new call."""
    is_same_call: bool = False
    """A changed variable reaches the task's options, but leaves its arguments alone."""


def _arrive(run: Run, thread: ThreadRun, step: NodePlan, changed: list[str], failed: NodeRun | None) -> None:
    """`changed` names the variables that were set since the code before the step ran. `failed` is the last try."""
    call = _call_of(run, failed) if failed is not None and step.kind == Kind.TASK else None
    arguments = _arguments(run, thread, step, changed, call, is_last_try=call is failed)
    start: Callable[[At], None] | None = None
    if call is not None:
        earlier = task.task_of(At(run, thread, call, step)).task_run
        if step.node.task.task_def_id.name in ("", earlier.task_def_id.name):  # A move may have replaced the task.
            if arguments.may_differ:
                start = partial(task.repeat_or_replace, earlier=earlier)
            else:
                start = partial(task.repeat, earlier=earlier, is_recomputed=arguments.is_same_call)
    transitions.arrive(run, thread, step, start, arguments.preamble)
    run.node_run(thread).MergeFrom(arguments.note)


def _arguments(
    run: Run, thread: ThreadRun, step: NodePlan, names: list[str], call: NodeRun | None, *, is_last_try: bool
) -> _Arguments:
    """`call` has the step's TaskRun. If later tries were cancelled before they started, their changes count too."""
    changed = names or ([] if call is None or is_last_try else recording.assigned_since(run, call.sequence))
    if not changed or not version.FAITHFUL_REPAIRS.is_active(run.context.txn):
        # Without a change there is no preamble. With one, this is how version 3 computes the arguments again.
        preamble = recording.preamble(run.plan, thread, step, names)
        return _Arguments(preamble, NodeRun(recomputed_from=() if preamble is None else names), bool(changed))
    recomputation = Recomputation(run, run.plan, thread.thread_spec_name, step.name, changed)
    used = recomputation.names
    if not recomputation.is_possible(thread.number):
        text = f"The step's arguments could not be computed again from {', '.join(used)}"
        return _Arguments(None, NodeRun(logs=[LogLine(level=WARNING, text=text)]))
    note = NodeRun(changed_variables=used)
    is_same_call = bool(used) and call is not None and recomputation.keeps_arguments(thread.number, call)
    if is_same_call is None:  # `set` refuses such a change, unless the failure or a handler came after the `set`.
        text = f"The call keeps its arguments, because the effect of {', '.join(used)} on them is unknown"
        note.logs.add(level=WARNING, text=f"{text}. Rewind to it to make a new call")
        is_same_call = True
    return _Arguments(recomputation.preamble, note, bool(used) and not is_same_call, is_same_call)


def _previous(node_run: NodeRun) -> int:
    """Returns the position of the previous try, if `node_run` is a repetition."""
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
    """Returns whether a NodeRun repeats the step of `earlier`, or is a continuation that waits to repeat it."""
    if node_run.HasField("continuation"):
        return node_run.continuation.repeats
    if earlier.HasField("continuation"):
        return earlier.continuation.repeats and not earlier.failures
    kinds = {repair.kind for repair in earlier.repairs}
    is_unhandled = bool(earlier.failures) and not earlier.failures[-1].was_properly_handled
    return is_unhandled and Repair.RESCUE in kinds and Repair.SKIP not in kinds
