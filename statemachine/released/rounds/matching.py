"""Finds the loop of the new version that continues each loop of the old one."""

from collections.abc import Hashable, Set
from itertools import groupby, product
from typing import NamedTuple

from konik.statemachine.plan.labels import label
from konik.statemachine.plan.rounds.code import plain_name
from konik.statemachine.plan.rounds.first_values import FirstValues
from konik.statemachine.plan.rounds.loops import Loop
from konik.statemachine.plan.rounds.matching import keeps_order


class _Traits(NamedTuple):
    steps: Set[Hashable]
    heading: Set[Hashable]
    names: Set[Hashable]
    details: Set[Hashable]
    """Its statements and its helper's arguments, which tell two calls of one helper apart."""


def match(olds: list[Loop], news: list[Loop]) -> dict[Loop, list[Loop]]:
    """Returns one counterpart for each old loop, or none, or several that are equally like it."""
    if len(olds) == len(news) == 1:
        return {olds[0]: news}
    traits = {loop: _traits(loop) for loop in (*olds, *news)}
    scores = {(old, new): _score(old, new, traits) for old, new in product(olds, news)}
    if _keep_their_positions(olds, news, scores, traits):
        return {old: [new] for old, new in zip(olds, news, strict=True)}
    pairs, doubts = dict[Loop, Loop](), dict[Loop, list[Loop]]()
    related = [(a, b) for a, b in scores if traits[a].steps & traits[b].steps or a.source == b.source]
    for _, group in groupby(sorted(related, key=scores.__getitem__, reverse=True), scores.__getitem__):
        tied = list(group)
        for old in dict.fromkeys(old for old, _ in tied if old not in pairs and old not in doubts):
            old.version.budget.spend(len(tied) * (1 + len(pairs)))
            free = [(a, b) for a, b in tied if a not in pairs and keeps_order(a, b, pairs)]
            choices = [b for a, b in free if a is old]
            rivals = {a for a, b in free if b in choices}
            if choices and len(choices) == len(rivals):
                pairs[old] = choices[0]
            elif choices:
                doubts[old] = choices * len(rivals)
    return {old: [pairs[old]] if old in pairs else doubts.get(old, []) for old in olds}


def _traits(loop: Loop) -> _Traits:
    first = FirstValues(loop)
    arguments = {first[name].signature for name in sorted(loop.live) if name.startswith("%")}
    return _Traits(
        {label(each.node.node) for each in loop.steps},
        {loop.source, loop.source.partition(" in ")[0], bool(loop.iterator)},
        set(map(plain_name, loop.changes.names)),
        {loop.version.shape(each) for each in loop.body if each.kind != "join"} | arguments,
    )


def _score(old: Loop, new: Loop, traits: dict[Loop, _Traits]) -> tuple[int, int, bool]:
    old.version.budget.spend(10 + len(traits[old].details) // 5)
    shares = (100 * len(a & b) // max(1, len(a | b)) for a, b in zip(traits[old], traits[new], strict=True))
    steps, heading, names, details = shares
    return 3 * steps + 3 * heading + names, details, len(old.enclosing) == len(new.enclosing)


def _keep_their_positions(
    olds: list[Loop],
    news: list[Loop],
    scores: dict[tuple[Loop, Loop], tuple[int, int, bool]],
    traits: dict[Loop, _Traits],
) -> bool:
    """Returns whether the loops are nested alike, and none is more like another one of its depth than both partners."""
    if [len(each.enclosing) for each in olds] != [len(each.enclosing) for each in news]:
        return False
    pairs = list(zip(olds, news, strict=True))
    for (old, its_new), (its_old, new) in product(pairs, pairs):
        is_closer = scores[old, new][0] > max(scores[old, its_new][0], scores[its_old, new][0])
        is_swapped = traits[old] == traits[new] != traits[its_new] == traits[its_old]
        if is_swapped or (is_closer and len(old.enclosing) == len(new.enclosing)):
            return False
    return True
