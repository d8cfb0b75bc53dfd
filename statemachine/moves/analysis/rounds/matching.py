# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds the loop of the new version that continues each loop of the old one.

The most similar loop is only a proposal. It needs a consent unless the two have the same position among all loops,
among those with their code, or among those that take one of their steps.
"""

from collections.abc import Callable, Hashable, Set
from functools import cached_property
from itertools import groupby, product
from typing import NamedTuple

from konik.statemachine.moves.analysis.rounds.code import plain_name, shape
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice, FirstValues
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.plan.labels import label


class _Traits(NamedTuple):
    steps: Set[Hashable]
    heading: Set[Hashable]
    names: Set[Hashable]
    code: Set[Hashable]
    """Its statements and its helper's arguments, which tell two calls of one helper apart."""


def compiled_heading(loop: Loop) -> tuple[str, str]:
    """Returns digests of the loop's head, with and without its sequence."""
    head = shape(loop.target if loop.iterator else [each.code for each in loop.head.following if each.kind == "test"])
    return head + (CodeSlice(loop, [loop.iterator]).signature if loop.iterator else ""), head


class LoopMatching:
    def __init__(self, olds: list[Loop], news: list[Loop], heading_of: Callable[[Loop], tuple[str, str]]) -> None:
        self._olds, self._news = olds, news
        self._headings = {loop: heading_of(loop) for loop in (*olds, *news)}
        self.pairs: dict[Loop, Loop] = {}
        self.ties: dict[Loop, list[Loop]] = {}
        """The equally similar candidates of each old loop that therefore has no pair."""
        if len(olds) == len(news) == 1 or self._keep_their_positions():
            self.pairs.update(zip(olds, news, strict=True))
        else:
            self._pair_by_scores()

    def is_certain(self, old: Loop) -> bool:
        def groups(loop: Loop) -> set[Hashable]:
            """An outer loop also takes the steps of its inner ones, so each depth has a group too."""
            steps, code = self._traits[loop].steps, frozenset(self._traits[loop].code)
            return {"all", code, *steps, *((each, len(loop.enclosing)) for each in steps)}

        olds, news = ({loop: groups(loop) for loop in side} for side in (self._olds, self._news))
        return any(
            [self.pairs.get(x) for x in olds if group in olds[x]] == [x for x in news if group in news[x]]
            for group in olds[old]
        )

    @cached_property
    def _traits(self) -> dict[Loop, _Traits]:
        return {loop: _traits_of(loop, heading) for loop, heading in self._headings.items()}

    @cached_property
    def _scores(self) -> dict[tuple[Loop, Loop], tuple[int, int, bool]]:
        traits = self._traits
        return {(old, new): _score(old, new, traits) for old, new in product(self._olds, self._news)}

    def _keep_their_positions(self) -> bool:
        """Returns whether the loops are nested alike, and none is more like another of its depth than both partners."""
        scores, traits = self._scores, self._traits
        if [len(each.enclosing) for each in self._olds] != [len(each.enclosing) for each in self._news]:
            return False
        for (old, its_new), (its_old, new) in product(zip(self._olds, self._news, strict=True), repeat=2):
            is_closer = scores[old, new][0] > max(scores[old, its_new][0], scores[its_old, new][0])
            is_swapped = traits[old] == traits[new] != traits[its_new] == traits[its_old]
            if is_swapped or (is_closer and len(old.enclosing) == len(new.enclosing)):
                return False
        return True

    def _pair_by_scores(self) -> None:
        scores, traits, headings, pairs = self._scores, self._traits, self._headings, self.pairs
        related = [(a, b) for a, b in scores if traits[a].steps & traits[b].steps or headings[a] == headings[b]]
        for _, group in groupby(sorted(related, key=scores.__getitem__, reverse=True), scores.__getitem__):
            tied = list(group)
            for old in dict.fromkeys(old for old, _ in tied if old not in pairs and old not in self.ties):
                old.version.budget.spend(len(tied) * (1 + len(pairs)))
                free = [(a, b) for a, b in tied if a not in pairs and _keeps_order(a, b, pairs)]
                choices = [b for a, b in free if a is old]
                rivals = {a for a, b in free if b in choices}
                if choices and len(choices) == len(rivals):
                    pairs[old] = choices[0]
                elif choices:
                    self.ties[old] = choices


def _traits_of(loop: Loop, heading: tuple[str, str]) -> _Traits:
    first = FirstValues(loop)
    arguments = {first[name].signature for name in sorted(loop.live) if name.startswith("%")}
    return _Traits(
        {label(each.node.node) for each in loop.steps},
        {*heading, bool(loop.iterator)},
        set(map(plain_name, loop.changes.names)),
        {loop.version.shape(each) for each in loop.body if each.kind != "join"} | arguments,
    )


def _score(old: Loop, new: Loop, traits: dict[Loop, _Traits]) -> tuple[int, int, bool]:
    old.version.budget.spend(10 + len(traits[old].code) // 5)
    shares = (100 * len(a & b) // max(1, len(a | b)) for a, b in zip(traits[old], traits[new], strict=True))
    steps, heading, names, code = shares
    return 3 * steps + 3 * heading + names, code, len(old.enclosing) == len(new.enclosing)


def _keeps_order(old: Loop, new: Loop, pairs: dict[Loop, Loop]) -> bool:
    """Returns whether the new loop is free, and the pair reverses the order of no other."""
    return not any(
        b is new
        or (a.head in old.approach and new.head in b.approach)
        or (old.head in a.approach and b.head in new.approach)
        for a, b in pairs.items()
    )
