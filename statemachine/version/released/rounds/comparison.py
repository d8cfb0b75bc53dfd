"""Compares two versions inside `apply`. The cost of a comparison is fuel, so it must not change either."""

from collections.abc import Iterator
from functools import partial
from typing import Final, TypeAlias, override
from weakref import WeakKeyDictionary

from konik.api.pb.internal_pb2 import SwitchOrigin
from konik.api.programs import tree
from konik.api.programs.walker import find
from konik.statemachine.moves.analysis.rounds import step_pairs, steps
from konik.statemachine.moves.analysis.rounds.budget import VisitBudget
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison, Override, Remark
from konik.statemachine.moves.analysis.rounds.comparison import SwitchPlanner
from konik.statemachine.moves.analysis.rounds.graph import Point
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.moves.analysis.rounds.matching import LoopMatching
from konik.statemachine.moves.analysis.rounds.transfer import HeapTransfer
from konik.statemachine.moves.analysis.rounds.variables import Variables
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.version.released.rounds.variables import ReleasedVariables

_Question: TypeAlias = tuple[frozenset[str], str]

_CACHED_PER_PAIR_MAX: Final = 16
_CACHE: Final = WeakKeyDictionary[Plan, WeakKeyDictionary[Plan, dict[_Question, LoopComparison]]]()


def compare(old: Plan, new: Plan, pinned: frozenset[str] = frozenset(), head: str = "") -> LoopComparison:
    """`pinned` has the variables that an operator has set in one run. With `head`, only that loop gets a verdict.

    The result is cached with the Plans.
    """
    cached = _CACHE.setdefault(old, WeakKeyDictionary()).setdefault(new, {})
    if (found := cached.pop((pinned, head), None)) is None:
        if len(cached) >= _CACHED_PER_PAIR_MAX:
            del cached[next(iter(cached))]  # The least recently used.
        found = _ReleasedPlanner(VisitBudget(), pinned, head).result(old, new)
    cached[pinned, head] = found
    return found


def of_run(origin: SwitchOrigin, old: Plan, new: Plan) -> LoopComparison:
    return compare(old, new, frozenset(origin.pinned), origin.head) if origin.pinned else compare(old, new)


class _ReleasedPlanner(SwitchPlanner):
    _variables = ReleasedVariables

    @override
    def _match(self, olds: list[Loop], news: list[Loop]) -> LoopMatching:
        return LoopMatching(olds, news, lambda loop: (loop.source, loop.source.partition(" in ")[0]))

    @override
    def _check_pair(self, old: Loop, new: Loop, matching: LoopMatching) -> Iterator[Remark]:
        return step_pairs.broken(old, new, partial(_may_settle, new), _later_rounds)

    @override
    def _paired_edits(
        self, names: Variables, pairs: dict[Loop, Loop], transfer: HeapTransfer
    ) -> tuple[list[Remark], dict[str, Override]]:
        return [], {}


def _may_settle(loop: Loop, first: str, second: str) -> bool:
    """Returns whether the second step is clean-up, or both take an amount. Two mails do not depend on each other."""
    zones = steps.zones(loop).items()
    before = [step for key, found in zones if key.name == first for step in found[0]]
    after = [step for key, found in zones if key.name == second for step in found[-1]]
    # An `undo` has no step there.
    is_cleanup = not after or any(x.node.node.shielded or x.node.node.HasField("shielded_if") for x in after)
    return first != second and (is_cleanup or (_has_amount(before) and _has_amount(after)))


def _has_amount(calls: list[Point]) -> bool:
    forms = find([each.code for each in calls], tree.Encode)
    return any(form.described in ("int", "float", "decimal") for form in forms)


def _later_rounds(loop: Loop, name: str) -> list[list[str]]:
    """Returns for each such step after the loop the first lines of the loops around it."""
    later = [step for key, zones in steps.zones(loop).items() if key.name == name for step in zones[-1]]
    loop.version.budget.spend(len(later) * len(loop.version.loops))
    return [[each.source for each in loop.version.loops if step in each.body] for step in later]
