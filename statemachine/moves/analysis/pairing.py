"""Finds the step and the branches of a new version that correspond to those of an old one, without a migration plan."""

from typing import NamedTuple

from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import step_label
from konik.statemachine.plan.structure import Structure
from konik.statemachine.rejection import failed_precondition


def counterpart(old: Plan, source: str, new: Plan) -> NodePlan:
    """Returns the step of the new entrypoint thread that stands for the old one. Raises FAILED_PRECONDITION.

    Steps of one name are told apart by their source text. If its text has changed, a step must be the only such one.
    """
    step, before, after = old.entrypoint.nodes[source], _steps(old), _steps(new)
    if [(_kind(each), each.node.source) for each in before] == [(_kind(each), each.node.source) for each in after]:
        return after[before.index(step)]
    olds, news = ([each for each in steps if _kind(each) == _kind(step)] for steps in (before, after))
    shared = {each.node.source for each in olds} & {each.node.source for each in news}

    def is_candidate(each: NodePlan) -> bool:
        return each.node.source == step.node.source if step.node.source in shared else each.node.source not in shared

    olds, news = list(filter(is_candidate, olds)), list(filter(is_candidate, news))
    name = step_label(source).removeprefix("-").rpartition("-")[0]
    if not news:
        raise failed_precondition(f"the new code no longer has the current step, {name}")
    if len(olds) > 1 or len(news) > 1:
        raise failed_precondition(f"the current step, {name}, cannot be told from another one of that name")
    return news[0]


def _steps(plan: Plan) -> list[NodePlan]:
    """Returns the steps in the order of the source. The numbers in their names have no leading zeros."""
    steps = (node for node in plan.entrypoint.nodes.values() if not node.traits.ends_thread)
    return sorted(steps, key=lambda node: (len(node.name) - len(step_label(node.name)), node.name))


def _kind(step: NodePlan) -> tuple[object, ...]:
    node = step.node
    return step_label(step.name), step.kind, node.compensates, node.run_child_wf.detached


class Branches(NamedTuple):
    """The new names of what the branches of a group use, including those of nested groups."""

    threads: dict[str, str]
    nodes: dict[tuple[str, str], str]
    """By the old names of the ThreadSpec and the node."""
    temporaries: dict[str, str]


def same_branches(old: Plan, source: str, new: Plan, target: str) -> Branches | None:
    """Returns None unless the branches of the two steps differ only in the numbers that the compiler has assigned."""
    before, after = (Structure(each.spec, each.programs.search) for each in (old, new))
    before.add_group(old.entrypoint.nodes[source].node)
    after.add_group(new.entrypoint.nodes[target].node)
    if before.parts != after.parts:
        return None
    return Branches(
        dict(zip(before.threads, after.threads, strict=True)),
        {key: name for key, (_, name) in zip(before.nodes, after.nodes, strict=True)},
        dict(zip(before.temporaries, after.temporaries, strict=True)),
    )
