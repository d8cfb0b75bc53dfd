"""Finds the steps that cross a wait in a period that spans several runs, because of child workflows or `restart`.

No rule can hold back a restart or a new child. So a rule that lacks such a consent is refused.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from konik.statemachine.moves.analysis.rounds import steps
from konik.statemachine.moves.analysis.rounds.budget import TooComplex, VisitBudget
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison, Remark
from konik.statemachine.moves.analysis.rounds.loops import Version
from konik.statemachine.plan.compiled import Plan


class Family(NamedTuple):
    """A version, and by name those of the workflows that it starts, also indirectly."""

    plan: Plan
    children: Mapping[str, Plan]


def crossings(old: Family, new: Family, compared: LoopComparison) -> list[Remark]:
    """Returns the consents that no switch waits for. `compared` is for the two parents."""
    has_children = compared.loops and (old.children or new.children)
    if not (new.plan.spec.module and (has_children or old.plan.restarts or compared.has_no_loop)):
        return []
    try:
        return list({each.consent: each for each in _crossings(old, new, compared)}.values())
    except TooComplex:
        text = "the workflow and its children are too complex to check whether a step has crossed a wait"
        return [Remark(text, "", "unchecked")]


def _crossings(old: Family, new: Family, compared: LoopComparison) -> Iterator[Remark]:
    budget = VisitBudget()
    before, after = (Version(each.plan, frozenset(), budget) for each in (old, new))
    if old.plan.restarts or compared.has_no_loop:
        condition = "" if old.plan.restarts else "if one run follows another: "
        for each in steps.crossings(steps.whole(before), steps.whole(after), old.children, new.children):
            yield each._replace(text=condition + each.text)
    targets = {each.head.node.name: each for each in after.loops}
    for loop in before.loops if compared.loops else ():
        if carry := compared.loops[loop.head.node.name].carry:
            awaited = {each.consent for each in carry.consents}
            found = steps.crossings(loop, targets[carry.target], old.children, new.children)
            yield from (each for each in found if each.consent not in awaited)
