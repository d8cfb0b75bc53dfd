"""Starts a step again after a repair.

A thread whose step a repair has abandoned gets a NodeRun of its ENTRYPOINT, which names the step that comes next. The
thread can wait at that NodeRun as at any other, so pauses, handlers and rescues need no special case for repairs.
"""

from collections.abc import Callable
from functools import partial

from konik.api.pb.node_run_pb2 import Continuation
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.engines.python import kept, node_runs, transitions
from konik.statemachine.engines.python.steps import task
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run


def prepare(run: Run, thread: ThreadRun, continuation: Continuation) -> None:
    plan = run.thread_plan(thread)
    at = transitions.enter(run, thread, plan.nodes[plan.entrypoint])
    at.node_run.continuation.CopyFrom(continuation)


def follow(at: At) -> None:
    """Leaves such a NodeRun."""
    run, thread, continuation = at.run, at.thread, at.node_run.continuation
    node = run.thread_plan(thread).nodes[continuation.node_name]
    if continuation.HasField("failure"):
        node_runs.fail(transitions.enter(run, thread, node), continuation.failure)
    else:
        names = {*kept.assigned_since(run, continuation.computed_at), *continuation.changed}
        _arrive(run, thread, node, sorted(names), None)


def repeat(at: At) -> None:
    """Starts a failed step again. A task stays the same call, unless a variable was set that changes its inputs."""
    run, start = at.run, None
    names = kept.assigned_since(run, at.node_run.sequence)
    if at.node_run.task.HasField("task_run_id"):
        start = partial(task.repeat_or_replace if names else task.repeat, earlier=task.task_of(at).task_run)
    _arrive(run, at.thread, at.plan, names, start)


def _arrive(run: Run, thread: ThreadRun, node: NodePlan, names: list[str], start: Callable[[At], None] | None) -> None:
    """The arguments are computed again from the variables `names`, which have changed since."""
    preamble = kept.preamble(run.plan, thread, node, names)
    transitions.arrive(run, thread, node, start, preamble)
    if preamble is not None:
        run.node_run(thread).recomputed_from.extend(names)
