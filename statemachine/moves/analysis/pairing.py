"""Finds the step and the branches of a new version that correspond to those of an old one, without a migration plan."""

from typing import NamedTuple

from konik.statemachine.plan import counterparts
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import step_label
from konik.statemachine.plan.structure import Structure
from konik.statemachine.rejection import failed_precondition


def counterpart(old: Plan, source: str, new: Plan) -> NodePlan:
    """Returns the step of the new entrypoint thread that stands for the old one. Raises FAILED_PRECONDITION."""
    olds, news = counterparts.candidates(old.entrypoint, source, new.entrypoint)
    name = step_label(source).removeprefix("-").rpartition("-")[0]
    if not news:
        raise failed_precondition(f"the new code no longer has the current step, {name}")
    if len(olds) > 1 or len(news) > 1:
        raise failed_precondition(f"the current step, {name}, cannot be told from another one of that name")
    return news[0]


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
