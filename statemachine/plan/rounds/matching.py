"""Finds the loop of the new version that continues each loop of the old one.

Loops are paired by position. If one is added, removed or moved, they are paired by their steps, heads or depths.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from typing import Final, NamedTuple

from konik.statemachine.plan.labels import label
from konik.statemachine.plan.rounds.code import digest, shape
from konik.statemachine.plan.rounds.first_values import CodeSlice
from konik.statemachine.plan.rounds.loops import Loop


class _LoopTraits(NamedTuple):
    steps: frozenset[Hashable]
    head: tuple[str, ...]
    """The code of its target or its condition."""
    depth: int
    code: str
    """Its statements and its helper's arguments."""


_RELATIONS: Final[tuple[Callable[[_LoopTraits, _LoopTraits], bool], ...]] = (
    lambda old, new: old.code == new.code,
    lambda old, new: old.steps == new.steps and old.head == new.head,
    lambda old, new: old.steps == new.steps,
    lambda old, new: old.head == new.head and not old.steps.isdisjoint(new.steps),
    lambda old, new: old.depth == new.depth and not old.steps.isdisjoint(new.steps),
)
"""The first that holds between an old loop and any new one decides."""


def match(olds: list[Loop], news: list[Loop]) -> dict[Loop, list[Loop]]:
    """Returns one counterpart for each old loop, or none, or several if that is ambiguous."""
    traits = {loop: _traits(loop) for loop in (*olds, *news)}
    if _keep_their_positions([traits[each] for each in olds], [traits[each] for each in news]):
        return {old: [new] for old, new in zip(olds, news, strict=True)}
    pairs, doubts = dict[Loop, Loop](), dict[Loop, list[Loop]]()
    for are_related in _RELATIONS:
        for old in (each for each in olds if each not in pairs and each not in doubts):
            old.version.budget.spend(len(olds) * len(news))
            choices = [new for new in news if are_related(traits[old], traits[new]) and keeps_order(old, new, pairs)]
            rivals = [x for x in olds if x not in pairs and any(are_related(traits[x], traits[new]) for new in choices)]
            if choices and len(choices) == len(rivals):
                pairs[old] = choices[0]
            elif choices:
                doubts[old] = choices * len(rivals)
    return {old: [pairs[old]] if old in pairs else doubts.get(old, []) for old in olds}


def _traits(loop: Loop) -> _LoopTraits:
    head = [loop.target] if loop.iterator else [each.code for each in loop.head.following if each.kind == "test"]
    arguments = sorted(CodeSlice(loop, [name]).signature for name in loop.live if name.startswith("%"))
    code = digest([loop.version.shape(each) for each in loop.body if not each.is_idle], arguments)
    steps = frozenset(label(each.node.node) for each in loop.steps)
    return _LoopTraits(steps, tuple(map(shape, head)), len(loop.enclosing), code)


def _keep_their_positions(olds: list[_LoopTraits], news: list[_LoopTraits]) -> bool:
    """Returns whether the loops are nested alike, and none has moved to the position of another."""
    if [each.depth for each in olds] != [each.depth for each in news]:
        return False
    if Counter(olds) == Counter(news):
        return olds == news
    changed = [(old, new) for old, new in zip(olds, news, strict=True) if not old.steps <= new.steps]
    return {(old.steps, old.depth) for old, _ in changed}.isdisjoint((new.steps, new.depth) for _, new in changed)


def keeps_order(old: Loop, new: Loop, pairs: dict[Loop, Loop]) -> bool:
    """Returns whether the new loop is free, and the pair reverses the order of no other."""
    return not any(
        b is new
        or (a.head in old.approach and new.head in b.approach)
        or (old.head in a.approach and b.head in new.approach)
        for a, b in pairs.items()
    )
