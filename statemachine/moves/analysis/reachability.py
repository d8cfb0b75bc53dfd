"""Finds the graph nodes that a run can still reach, through edges, failure edges and branches."""

from collections.abc import Iterable
from typing import TypeAlias

from konik.api.programs.walker import closure
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import branches_of

Position: TypeAlias = tuple[str, str]
"""The names of a ThreadSpec and of one of its nodes."""


def successors(plan: Plan, spec: str, name: str) -> list[Position]:
    step = plan.threads[spec].nodes[name]
    sinks = [each.sink for each in step.edges] + [each.sink_node_name for each in step.node.failure_edges]
    return [(spec, each) for each in sinks] + entrypoints(plan, branches_of(step.node))


def entrypoints(plan: Plan, specs: Iterable[str]) -> list[Position]:
    return [(each, plan.threads[each].entrypoint) for each in specs]


def reachable(plan: Plan, starts: Iterable[Position]) -> list[Position]:
    """The result is sorted, and includes the starts."""
    return sorted(closure(starts, lambda position: successors(plan, *position)))
