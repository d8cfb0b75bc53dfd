"""Finds what a rewind loses or duplicates by abandoning a step, which includes all the work of a child workflow."""

from collections.abc import Iterator

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import RetracingProgress
from konik.api.pb.user_task_pb2 import DONE
from konik.api.pb.wf_run_pb2 import INTERRUPT
from konik.statemachine import limits
from konik.statemachine.moves.retrace.tracing import history
from konik.statemachine.moves.retrace.tracing.history import Incomplete, PastStep, Untraceable, Walk
from konik.statemachine.plan.labels import label
from konik.statemachine.runs import user_tasks, wf_runs
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys


def of(step: PastStep) -> Iterator[Finding]:
    """Raises Untraceable if the step could not be taken again."""
    name = label(step.plan.node).name
    yield from _of_step(step, "it", keeps_run_id=True)
    try:
        for each, keeps_run_id in _steps_below(step):
            yield from _of_step(each, f"its child {name}", keeps_run_id=keeps_run_id)
            if each.thread.type == INTERRUPT:
                event = each.thread.interrupt_trigger_id.external_event_def_id.name
                yield Finding(text=f"its child {name} has handled {event}", consent=f"discard:{event}")
    except Incomplete as reason:
        yield Finding(text=f"its child {name} may have received events, but {reason.text}", consent=f"discard:{name}")


def _of_step(step: PastStep, who: str, *, keeps_run_id: bool) -> Iterator[Finding]:
    context, node_run, name = step.run.context, step.node_run, label(step.plan.node).name
    if node_run.external_event.HasField("external_event_id"):
        yield Finding(text=f"{who} has received {name}, and would wait for another", consent=f"discard:{name}")
    elif node_run.user_task.HasField("user_task_run_id"):
        if user_tasks.require(context, node_run.user_task.user_task_run_id).status == DONE:
            yield Finding(text=f"{who} has an answer to {name}, and would ask again", consent=f"discard:{name}")
    elif step.plan.node.run_child_wf.detached and node_run.run_child_wf.HasField("child_wf_run_id"):
        child = wf_runs.find(context, node_run.run_child_wf.child_wf_run_id)
        if child is not None and child.wf_run.status not in TERMINAL:
            if keeps_run_id and _chooses_id(step):
                id = keys.wf_run_text(child.wf_run.id)
                raise Untraceable(f"{id} still runs under an id that the code chooses; let it finish or abort it")
            yield Finding(
                text=f"{who} has spawned {name}, which keeps running, and would spawn another", consent=f"again:{name}"
            )


def _chooses_id(start: PastStep) -> bool:
    return start.plan.node.run_child_wf.HasField("child_id")


def _steps_below(step: PastStep) -> Iterator[tuple[PastStep, bool]]:
    """Yields the steps of the awaited child that the step has started, and of its own. Raises Incomplete.

    Each comes with whether its run would start again under the same id.
    """
    pending, count = [(step, True)], 0
    while pending:
        start, keeps_run_id = pending.pop()
        for each in _steps_of_child(start):
            if (count := count + 1) > limits.STEPS_SEARCHED_MAX:
                raise Incomplete("it has too many steps to check")
            if not each.is_abandoned:
                pending.append((each, keeps_run_id and _chooses_id(start)))
                yield pending[-1]


def _steps_of_child(start: PastStep) -> Iterator[PastStep]:
    started = start.node_run.run_child_wf
    if start.plan.node.run_child_wf.detached or not started.HasField("child_wf_run_id"):
        return
    child = wf_runs.find(start.run.context, started.child_wf_run_id)
    # A restart or dropped steps could hide an event that the child has received.
    if (
        child is None
        or not child.plan.semantics.can_be_retraced
        or child.wf_run.restarts
        or not history.is_whole(child)
    ):
        raise Incomplete("its whole history cannot be read")
    yield from (each for each in iter(Walk(child, RetracingProgress()).next, None) if isinstance(each, PastStep))
