"""Finds the steps of a new version that can stand for a step of an old one."""

from konik.statemachine.plan.compiled import NodePlan, ThreadPlan
from konik.statemachine.plan.dataflow import step_label


def candidates(old: ThreadPlan, name: str, new: ThreadPlan) -> tuple[list[NodePlan], list[NodePlan]]:
    """Returns the steps of each version that cannot be told from the old one of that name, in the order of the source.

    Steps of one kind are told apart by their source text, as far as both versions have it.
    """
    step = old.nodes[name]
    before = _steps(old)
    after = _steps(new)
    if [(_kind(node), node.node.source) for node in before] == [(_kind(node), node.node.source) for node in after]:
        return [step], [after[before.index(step)]]
    olds, news = ([node for node in steps if _kind(node) == _kind(step)] for steps in (before, after))
    shared = {node.node.source for node in olds} & {node.node.source for node in news}

    def is_candidate(node: NodePlan) -> bool:
        return node.node.source == step.node.source if step.node.source in shared else node.node.source not in shared

    return list(filter(is_candidate, olds)), list(filter(is_candidate, news))


def _steps(thread: ThreadPlan) -> list[NodePlan]:
    """Returns the steps in the order of the source. The numbers in their names have no leading zeros."""
    steps = (node for node in thread.nodes.values() if not node.traits.ends_thread)
    return sorted(steps, key=lambda node: (len(node.name) - len(step_label(node.name)), node.name))


def _kind(step: NodePlan) -> tuple[object, ...]:
    node = step.node
    return step_label(step.name), step.kind, node.compensates, node.run_child_wf.detached
