# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Compares the loops of two versions of a workflow."""

from collections.abc import Iterator
from typing import Final

from konik.statemachine.moves.analysis import misreadings
from konik.statemachine.moves.analysis.rounds import permits, step_pairs, steps
from konik.statemachine.moves.analysis.rounds.budget import VISITS_MAX, TooComplex, VisitBudget
from konik.statemachine.moves.analysis.rounds.carry import Carry, LoopComparison, LoopVerdict, Override, Remark
from konik.statemachine.moves.analysis.rounds.compensations import Compensations
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, Version, heading
from konik.statemachine.moves.analysis.rounds.matching import LoopMatching, compiled_heading
from konik.statemachine.moves.analysis.rounds.overrides import overrides
from konik.statemachine.moves.analysis.rounds.paired_edits import PairedEdits
from konik.statemachine.moves.analysis.rounds.transfer import HeapTransfer
from konik.statemachine.moves.analysis.rounds.variables import Variables
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.rejection import Rejection

_INSTEAD: Final = "Let these runs finish, or move them with `--migrate`"
TOO_COMPLEX: Final = LoopComparison(
    {}, (Remark(f"the workflow is too complex for its loops to be compared. {_INSTEAD}"),), (), VISITS_MAX
)
_BUDGET_SHARE: Final = 5


def compare(old: Plan, new: Plan) -> LoopComparison:
    """It can take seconds. The server calls it through `moves/switch/plans.py`."""
    return SwitchPlanner(VisitBudget(_BUDGET_SHARE)).result(old, new)


class SwitchPlanner:
    """`released/rounds/` overrides the rules that have changed, and alone passes `pinned` and `head`."""

    _variables = Variables

    def __init__(self, budget: VisitBudget, pinned: frozenset[str] = frozenset(), head: str = "") -> None:
        self._budget, self._pinned, self._head = budget, pinned, head

    def result(self, old: Plan, new: Plan) -> LoopComparison:
        try:
            return self._compare(old, new)
        except TooComplex, Rejection, InvalidProgram:
            return TOO_COMPLEX

    def _compare(self, old_plan: Plan, new_plan: Plan) -> LoopComparison:
        if not (old_plan.spec.module and new_plan.spec.module):
            return LoopComparison(
                {}, (Remark("only runs of a @workflow function can switch. Use a migration plan"),), (), 0
            )
        budget, pinned = self._budget, self._pinned
        old, new = Version(old_plan, pinned, budget), Version(new_plan, pinned, budget)
        matching = self._match(old.loops, new.loops)
        loops = {
            loop.head.node.name: self._verdict(loop, matching)
            for loop in old.loops
            if self._head in ("", loop.head.node.name)
        }
        reasons = tuple(
            dict.fromkeys((*(x for each in loops.values() for x in each.obstacles), *_concurrent_loops(old)))
        )
        if any(each.carry for each in loops.values()):
            return LoopComparison(loops, (), reasons, budget.spent)
        no_loop = Remark(f"the old code has no loop with a step, so its runs have no next round. {_INSTEAD}")
        return LoopComparison(loops, reasons or (no_loop,), (), budget.spent, has_no_loop=not reasons)

    def _verdict(self, old: Loop, matching: LoopMatching) -> LoopVerdict:
        pairs = matching.pairs
        if (new := pairs.get(old)) is None:
            return _refusal(old, _unmatched(old, matching.ties.get(old, []), pairs))
        for loop in (old, new):
            if all(each.node.node.shielded or each.node.node.HasField("shielded_if") for each in loop.steps):
                text = f"`{loop.source}` is clean-up, in `finally` or after a cancellation, where no run switches"
                return _refusal(old, Remark(f"{text}. {_INSTEAD}", loop.place))
        old.version.budget.spend(60 * (len(old.variables) + len(new.variables)))
        names, owed = self._variables(old, new, pairs), Compensations(old, new)
        obstacles = [*_split_rounds(old, pairs, names)] or [
            *names.obstacles,
            *owed.obstacles,
            *_lost_constants(old, new),
        ]
        obstacles += permits.obstacles(old, new)
        if obstacles:
            return _refusal(old, *obstacles)
        remarks = [*names.remarks, *owed.notes, *_alternatives(new, pairs), *_misread_events(old, new)]
        remarks += [*steps.abandoned_events(old, new), *permits.consents(old, new)]
        for loop in (old, *(each for each in old.enclosing if each in pairs)):
            remarks += self._check_pair(loop, pairs[loop], matching)
            remarks += [*steps.crossings(loop, pairs[loop], {}, {}), *steps.moves(loop, pairs[loop])]
        transfer = HeapTransfer(names, owed.statements)
        paired, if_set = self._paired_edits(names, pairs, transfer)
        remarks = paired + remarks
        new.version.plan.programs.module.statements(transfer.setup.program)  # It may exceed the limits of a program.
        carry = Carry(
            target=new.head.node.name,
            place=new.place,
            source=new.source,
            variables=names.report,
            unbound=transfer.unbound,
            renamed=transfer.renamed,
            inputs=_retyped_inputs(old.version, new.version),
            setup=transfer.setup,
            notes=tuple(dict.fromkeys(each for each in remarks if not each.consent)),
            consents=tuple({each.consent: each for each in remarks if each.consent}.values()),
            starting=tuple(names.starting),
            waits=steps.first_waits(old, new),
            overrides=if_set,
        )
        return LoopVerdict(old.place, old.source, carry)

    def _match(self, olds: list[Loop], news: list[Loop]) -> LoopMatching:
        return LoopMatching(olds, news, compiled_heading)

    def _check_pair(self, old: Loop, new: Loop, matching: LoopMatching) -> Iterator[Remark]:
        if not matching.is_certain(old):
            text = f"a run in `{old.source}` would continue in this loop. Check that it repeats and misses no round"
            yield Remark(text, new.place, "again:loop")
        yield from step_pairs.broken(old, new)

    def _paired_edits(
        self, names: Variables, pairs: dict[Loop, Loop], transfer: HeapTransfer
    ) -> tuple[list[Remark], dict[str, Override]]:
        """Returns their remarks, and `Carry.overrides`."""
        edits = PairedEdits(names, pairs)
        return list(edits.remarks()), dict(overrides(names, edits, transfer))


def _refusal(loop: Loop, *obstacles: Remark) -> LoopVerdict:
    return LoopVerdict(loop.place, loop.source, None, tuple(dict.fromkeys(obstacles)))


def _unmatched(loop: Loop, candidates: list[Loop], pairs: dict[Loop, Loop]) -> Remark:
    if candidates:
        places = " or ".join(dict.fromkeys(each.place for each in candidates))
        text = f"several loops are alike, so it is not clear whether `{loop.source}` has become the one at {places}"
        return Remark(f"{text}. Keep the number of these loops, or let the new one call another task", loop.place)
    outer = [each for each in loop.enclosing if each in pairs]
    advice = f"A run in it waits for the next round of `{outer[-1].source}`" if outer else "Keep the loop in its place"
    return Remark(f"the new code has no loop that continues `{loop.source}`. {advice}", loop.place)


def _concurrent_loops(version: Version) -> Iterator[Remark]:
    """A loop in a branch of a round needs no remark, because the run switches after that round."""
    groups = [x for x in version.graph.points if x.branches and not any(x in loop.body for loop in version.loops)]
    for point in with_branches(groups):
        if point.kind == "head" and heading(point).startswith(("while ", "for ")):
            text = f"`{heading(point)}` is in a concurrent branch, and a run switches only while it has no branches"
            yield Remark(f"{text}. {_INSTEAD}. A loop in a child workflow can switch", point.place)


def _split_rounds(inner: Loop, pairs: dict[Loop, Loop], names: Variables) -> Iterator[Remark]:
    """A switch in an inner loop must not give the rest of the outer round half old and half new code.

    An inner loop that only an exception ends is exempt, because the next outer round may never come.
    """

    def rest(outer: Loop, first: FirstValues) -> list[Point]:
        sequence = first.latest(first.loop.iterator) if first.loop.iterator else None
        return [x for x in outer.body if x not in first.loop.body and x is not sequence and not x.is_idle]

    escapes = {edge.sink_node_name for edge in inner.head.node.node.failure_edges}
    ahead = inner.version.graph.reach(
        [inner.head], lambda point: (*point.following, *(x for x in point.failing if x.node.name not in escapes))
    )
    for outer in inner.enclosing:
        if outer in pairs and outer.head in ahead:
            before, after = rest(outer, names.before), rest(pairs[outer], names.after)
            old, new = outer.version, pairs[outer].version
            is_same = (*map(old.shape, before), old.edges(before)) == (*map(new.shape, after), new.edges(after))
            if not is_same or any(each.reads & names.changed for each in before):
                text = f"the code around `{inner.source}` has changed too"
                yield Remark(f"{text}, so a run in it first finishes its round of `{outer.source}`", inner.place)
                return


def _misread_events(old: Loop, new: Loop) -> Iterator[Remark]:
    for name in sorted(misreadings.of_events(old.version.plan, new.version.plan)):
        yield Remark(f"the new code would misread `{name}` in an event that is already queued", "", f"value:{name}")


def _alternatives(new: Loop, pairs: dict[Loop, Loop]) -> Iterator[Remark]:
    for other in new.version.loops:
        # A new loop that is neither before nor after this one lies in another branch of a condition.
        if other not in pairs.values() and other.head not in new.past and other.head not in new.future:
            text = f"a live run continues in the loop at {new.place}, even if the new code would have chosen this one"
            yield Remark(text, other.place)


def _lost_constants(old: Loop, new: Loop) -> Iterator[Remark]:
    """A run keeps an object of the module under a digest of its first value, so an edit would reset it."""
    before, after = old.version.objects, new.version.objects
    keys = after.tagged("shared", after.tags)
    for point in with_branches([*old.future, *old.version.handlers]) if any(before.constants.values()) else ():
        named = frozenset(before.constants[point])
        if before.inside(named) & old.version.anywhere.objects and not before.tagged("shared", named) <= keys:
            text = "a run can have changed the object of the module that this line uses, and would lose that change"
            yield Remark(f"{text}. Keep the object's first value, and the code that changes it", point.place)


def _retyped_inputs(old: Version, new: Version) -> tuple[str, ...]:
    return tuple(name for name in sorted(old.inputs & new.inputs) if old.input_type(name) != new.input_type(name))
