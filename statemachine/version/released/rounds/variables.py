"""The variables of a switch, with the guesses about their meanings."""

from functools import cached_property
from typing import override

from konik.statemachine.moves.analysis.rounds import event_keys, steps
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.first_values import copied_name
from konik.statemachine.moves.analysis.rounds.graph import Point
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.moves.analysis.rounds.variables import Variables
from konik.statemachine.version.released.rounds.leftovers import Leftovers
from konik.statemachine.version.released.rounds.meanings import GuessedMeanings


class ReleasedVariables(Variables):
    @cached_property
    def _meanings(self) -> GuessedMeanings:
        return GuessedMeanings(self.before, self.after)

    @override
    def _check_meanings(self, constants: list[str], pairs: dict[Loop, Loop]) -> None:
        leftovers = Leftovers(self.before, self.after, self.changed)
        for name in filter(self.sources.__contains__, self.new.variables):
            source = self.sources[name]
            if name in constants:
                self.remarks += leftovers.in_sequences(source, name)
                continue
            if name in self.new.live:
                if notes := list(leftovers.in_variable(source, name)):
                    self.remarks += [*notes, *self._meanings.of_edited_value(source, name)]
                    self.remarks += self._meanings.of_equalities(source, name, self.changed)
                self.remarks += [*self._meanings.of_updates(source, name), *self._meanings.of_hoisting(source, name)]
                self.remarks += [*self._meanings.of_layout(source, name), *self._meanings.of_items(source, name)]
            self.remarks += steps.crossed_assignments(self.old, source, self.new, name, _is_update)
        self.remarks += [*leftovers.in_calls(), *leftovers.in_guards(), *leftovers.in_positions()]
        self.remarks += [*leftovers.in_past_rounds(), *event_keys.abandoned(self.before, self.after, self.kept)]
        self.remarks += self._meanings.of_exchanges(self.sources)
        self.remarks += [*self._meanings.of_aliases(self.kept), *self._meanings.of_schedules(self.changed)]
        for loop in filter(pairs.__contains__, (*self.old.enclosing, self.old)):
            self.remarks += leftovers.in_module_constants(loop, pairs[loop])

    @override
    def _find_resets(self) -> None:
        pinned = self.old.version.pinned
        self.obstacles += self.losses_if_set(pinned)
        super()._find_resets()
        for heir, source in self.kept.items():
            if source in pinned:
                self.remarks += self.bypasses_if_set(source, heir, self.computed)

    @override
    def _check_items(self, old: Loop, new: Loop, names: list[tuple[str, str]]) -> list[Remark] | None:
        has_same_names = all(plain_name(a) in (plain_name(b), "_") or plain_name(b) == "_" for a, b in names)
        has_same_code = (
            old.source.partition(" in ")[2].partition("(")[0] == new.source.partition(" in ")[2].partition("(")[0]
        )
        if has_same_names or (has_same_code and len(names) == 1):
            return [each for source, name in names for each in self._meanings.of_edited_value(source, name)]
        return None

    @override
    def _had_whole_deadline(self) -> bool:
        version, deadlines = self.old.version, self.old.deadlines
        line = version.lines.get(self.before[deadlines[0]].place, "") if deadlines else ""
        return version.plan.entrypoint.spec.HasField("deadline") or line.startswith(("def ", "async def "))


def _is_update(point: Point, writers: list[Point]) -> bool:
    return point in writers or (bool(copied_name(point)) and any(point.place == each.place for each in writers))
