"""Before `DELIVERED_BATCHES`, a batch that was cut short reached only a clause that passed its events to a step."""

from collections.abc import Collection
from functools import cache

from konik.statemachine.plan.batches import CollectCall
from konik.statemachine.plan.clauses import is_finally
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import At


def survives_pending(at: At, batch: CollectCall, clause: str | None) -> bool:
    """`clause` is the one that catches the failure of a handler."""
    clauses, steps = at.run.plan.programs.clauses[at.thread.thread_spec_name], _next_steps(at, batch)
    if clause is not None:
        steps = [each if clauses.guards(clause, each) else batch.first for each in steps]
    return _is_read(at, batch, steps, at.thread.pending_failure.classes)


def survives_deadline(at: At, batch: CollectCall, expired: str | None) -> bool:
    """`expired` is the clause of the `timeout` block, or None if that block is around the thread's group."""
    if expired is None:
        return _is_read(at, batch, None, ())
    clauses = at.run.plan.programs.clauses[at.thread.thread_spec_name]
    inside = [each for each in _next_steps(at, batch) if clauses.guards(expired, each)]
    return _is_read(at, batch, inside, ()) or _is_read(at, batch, [expired], failures.not_in_time(at.plan.node).classes)


def _next_steps(at: At, batch: CollectCall) -> list[str]:
    """Returns the steps at which a failure that is pending after the batch can be raised."""
    nodes = at.run.thread_plan(at.thread).spec.nodes
    following = at.run.plan.programs.clauses[at.thread.thread_spec_name].following(batch.end)
    return [each for each in sorted(following) if not nodes[each].HasField("nop") and not nodes[each].shielded]


def _is_read(at: At, batch: CollectCall, steps: list[str] | None, classes: Collection[str]) -> bool:
    """Returns whether a `finally` around the call gets the batch, or a clause after the failure of each step."""
    plan, thread = at.run.plan, at.thread.thread_spec_name
    edges = plan.programs.clauses[thread].edges

    @cache
    def passes_on(clause: str, in_finally: bool) -> bool:
        return any(plan.programs.batch_uses.receivers(plan.spec, thread, clause, batch.holders, in_finally=in_finally))

    def is_read_after(step: str) -> bool:
        for edge in edges(step):
            if is_finally(edge):
                if passes_on(edge.sink_node_name, True):
                    return True
            # The first matching `except` takes the failure. An edge with `only_if` leads to compensations.
            elif not edge.only_if and (not edge.classes or any(each in classes for each in edge.classes)):
                return passes_on(edge.sink_node_name, False)
        return False

    if any(passes_on(each.sink_node_name, True) for each in edges(batch.first) if is_finally(each)):
        return True
    return steps is not None and all(map(is_read_after, steps))
