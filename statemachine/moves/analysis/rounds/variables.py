# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Decides for each name at the head of the new loop whether it keeps an old value or is computed."""

from collections.abc import Iterator, Set
from typing import Literal

from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds import counterparts, event_keys, kept_values, masks, steps
from konik.statemachine.moves.analysis.rounds.carry import Carried, Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name, shape
from konik.statemachine.moves.analysis.rounds.dropped_values import unconsumed
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice, FirstValues, copied_name
from konik.statemachine.moves.analysis.rounds.graph import expressions_in
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.moves.analysis.rounds.meanings import Meanings


class Variables:
    """`pairs` has the new loop for each old one."""

    def __init__(self, old: Loop, new: Loop, pairs: dict[Loop, Loop]) -> None:
        self.old, self.new = old, new
        self.before, self.after = FirstValues(old), FirstValues(new)
        self.kept: dict[str, str] = {}
        """The old name for each new one that keeps a value."""
        self.computed: list[str] = []
        """From inputs and constants."""
        self.derived: list[str] = []
        """From the present values of other names, as the parameters of a new helper are."""
        self.changed = set[str]()
        """The old names of the constants that get another value."""
        self.obstacles: list[Remark] = []
        self.remarks: list[Remark] = []
        """Notes and consents."""
        self.starting: list[str] = []
        """See `Carry.starting`."""
        self._report: dict[str, Carried] = {}
        self.sources = counterparts.variables(self.before, self.after, renames_constants=bool(old.version.pinned))
        """The old name of each variable that both versions have."""
        self._borrowed = set[str]()
        self._keep_iterators(pairs)
        self._keep_deadlines()
        constants = [name for name in new.variables if name in self.sources and not self._keep_variable(name)]
        self._recompute(constants)
        self._check_meanings(constants, pairs)
        for name in new.variables:
            if name not in self.sources:
                self._add(name)
        self._keep_temporaries()
        self._find_resets()

    @property
    def report(self) -> tuple[Carried, ...]:
        names = set(map(plain_name, self.new.variables))
        dropped = (
            Carried("dropped", plain_name(name), name, self.before[name].place)
            for name in self.old.variables
            if name in self.old.live and name not in self.sources.values() and plain_name(name) not in names
        )
        return *(self._report[name] for name in self.new.variables if name in self._report), *dropped

    def _list(self, kind: Literal["kept", "recomputed", "new"], name: str) -> None:
        place, is_masked = self.after[name].place, masks.is_masked(self.new, name)
        source = "" if is_masked else self.new.version.lines.get(place, "")
        if not self.after.repeats_argument(name):
            self._report[name] = Carried(kind, plain_name(name), name, place, source)

    def _refuse(self, name: str, text: str) -> None:
        self.obstacles.append(Remark(text, self.after[name].place or self.new.place))

    def _note(self, name: str, text: str, consent: str = "") -> None:
        self.remarks.append(Remark(text, self.after[name].place or self.new.place, consent))

    def differs(self, name: str, source: str) -> bool:
        return self.before[source].signature != self.after[name].signature

    def _keep(self, name: str, source: str, subject: str) -> None:
        """A value that the new code cannot take is dropped, if that code never reads it."""
        problems = list(kept_values.problems(self.before, source, self.after, name, subject))
        if name in self.new.live or name in (self.new.version.stack, *self.new.version.inputs) or not problems:
            self.kept[name] = source
            self.obstacles += problems

    # The variables of both versions

    def _keep_variable(self, name: str) -> bool:
        """Returns False for a constant of both versions, unless that is just an input."""
        source, plain, old, new = self.sources[name], plain_name(name), self.old.version, self.new.version
        is_constant = self.before.is_constant(source) and self.after.is_constant(name)
        is_input = source == name and name in old.inputs & new.inputs
        if is_constant and (not is_input or self.before[source].points or self.after[name].points):
            return False
        self._keep(name, source, f"`{plain}`")
        if is_input:
            before, after = (each.plan.entrypoint.variables[name] for each in (old, new))
            if not (before.required or after.required) and before.var_def.default_value != after.var_def.default_value:
                self._note(name, f"the default of the input `{name}` has changed, but a live run keeps its input")
        if not is_constant and name in self.kept and (name in self.new.live or name in self.new.bound):
            self._list("kept", name)
        if plain != plain_name(source):
            self._note(name, f"`{plain_name(source)}` is now called `{plain}`, and keeps its value")
        return True

    def _recompute(self, constants: list[str]) -> None:
        """A constant whose code is unchanged stays in the heap, unless it shares an object with a computed one.

        It may be a total that an earlier version has left, or be part of a kept value. Besides, old releases have not
        stored the first value of an input that they have assigned.
        """
        old, new = self.old, self.new
        self.changed = {self.sources[name] for name in constants if self.differs(name, self.sources[name])}
        unchanged = list(filter(self._is_unchanged, constants))
        computed = (name for name in new.variables if name not in self.kept and name not in unchanged)
        made = {each for name in computed for each in new.version.objects.of(name, new.head)}
        referents = {each for source in self.kept.values() for each in old.version.objects.of(source, old.head)}
        for name in constants:
            source = self.sources[name]
            self._list("recomputed", name)
            is_shared = made & new.version.objects.of(name, new.head)
            if name in unchanged and (not is_shared or referents & old.version.objects.of(source, old.head)):
                self.kept[name] = source
            else:
                self._compute(name)

    def _check_meanings(self, constants: list[str], pairs: dict[Loop, Loop]) -> None:
        meanings = Meanings(self.before, self.after)
        for name in (each for each in self.new.variables if each in self.sources and each not in constants):
            if name in self.new.live:
                self.remarks += meanings.of_hoisting(self.sources[name], name)
                self.remarks += meanings.of_items(self.sources[name], name)
                self.remarks += meanings.of_choice(self.sources[name], name)
            self.remarks += steps.crossed_assignments(self.old, self.sources[name], self.new, name)
        self.remarks += event_keys.abandoned(self.before, self.after, self.kept)
        self.remarks += [*meanings.of_aliases(self.kept), *meanings.of_schedules(self.changed)]

    def _is_unchanged(self, name: str) -> bool:
        source = self.sources[name]
        # An earlier switch has not computed a name that nothing read, if that needed an input which the run lacked.
        has_value = source in self.old.live or name not in self.new.live
        if source in self.changed or not has_value or self.before[source].definitions != self.after[name].definitions:
            return False
        return not any(kept_values.problems(self.before, source, self.after, name, ""))

    def is_overwritten(self, name: str) -> bool:
        """Returns whether the old version can have assigned or mutated this input."""
        old = self.old.version
        return name in old.inputs and old.affects(old.anywhere, name, self.old.head)

    def missing_inputs(self, value: CodeSlice) -> list[str]:
        declared = self.new.version.plan.entrypoint.variables
        return [name for name in value.inputs if name not in self.old.version.inputs and declared[name].required]

    def _compute(self, name: str, derived: CodeSlice | None = None) -> None:
        if not (missing := self.missing_inputs(derived or self.after[name])):
            (self.derived if derived else self.computed).append(name)
            return
        self._report.pop(name, None)
        if name in self.new.live:
            text = f"live runs have no value for the new input `{missing[0]}`. Give it a default, or keep its old name"
            self.obstacles.append(Remark(text, self.new.place))

    # New variables

    def _add(self, name: str) -> None:
        value, plain = self.after[name], plain_name(name)
        alias = self._kept_alias(name)
        if (name.startswith("%") or (alias and copied_name(self.after.latest(name)))) and self._derive(name):
            self._list("new", name)
            return
        if value.dependency:
            problem = f"depends on {value.dependency}, and a run that switches is past that line"
            advice = f"Assign it inside the loop, or start with `{plain} = None` and fill it in there"
        elif alias:
            problem = f"shares an object with `{plain_name(alias)}`, which keeps its value"
            advice = "Assign it inside the loop"
        elif not (value.points or value.inputs):
            problem = "can be read before the round assigns it"
            advice = f"Give it a first value before the loop, such as `{plain} = None`"
        else:
            if name not in self.sources.values():
                self._list("new", name)
            self._compute(name)
            return
        if name in self.new.live:
            self._refuse(name, f"the new variable `{plain}` {problem}. {advice}")

    def _kept_alias(self, name: str) -> str:
        """Returns a kept variable whose first value shares an object with this one's, if that object can change."""
        objects, head, value = self.new.version.objects, self.new.head, self.after[name]
        changing = objects.of(name, head) & self.new.later.objects
        for other in filter(plain_name, self.kept) if changing else ():
            if changing & objects.of(other, head):
                inputs = sorted(set(value.inputs) & set(self.after[other].inputs))
                if value.points.keys() & self.after[other].points.keys() or any(map(self.is_overwritten, inputs)):
                    return other
        return ""

    @property
    def present(self) -> set[str]:
        return {name for name in (*self.kept, *self.computed) if plain_name(name)}

    def _derive(self, name: str) -> bool:
        value = CodeSlice(self.new, [name], self.present)
        borrowed = {self.kept[each] for names in value.borrowed.values() for each in names if each in self.kept}
        is_copy = all(map(copied_name, value.points))
        if value.dependency or not borrowed or (not is_copy and self._kept_alias(name)):
            return False
        self._borrowed |= borrowed if is_copy else set()
        self._compute(name, value)
        return True

    def _find_resets(self) -> None:
        """A total that disappears while another one starts may have been renamed."""
        old, new = self.old, self.new
        continued = self._continued()
        lost = [
            f"`{plain_name(name)}`"
            for name in old.variables
            if name in old.live - continued and (old.is_state(name) or self.before[name].dependency)
        ]
        if old.iterator and not new.iterator:
            lost.append(f"the position in `{old.source}`")
        starting = [
            (name, plain_name(name))
            for name in filter(new.is_state, new.variables)
            if name not in self.kept or not old.is_state(self.kept[name])
        ]
        for name, source in self.kept.items():
            if name in new.live or name == new.version.stack:
                lost += (f"`{each}`" for each in kept_values.own_parts(self.before, source, self.after, name))
                starting += ((name, each) for each in kept_values.own_parts(self.after, name, self.before, source))
        self._ask_about(starting, lost)
        self.starting = [part for name, part in starting if name not in self.sources or "." in part]
        for name in filter(old.is_state, sorted(set(old.variables) - continued)):
            if not (starting and lost[0] == f"`{plain_name(name)}`"):  # Otherwise a consent already names it.
                self.remarks += unconsumed(old, name, new)
        removed = [f"the input `{name}`" for name in sorted(old.version.inputs - set(self.sources.values()))]
        self._ask_about([(name, name) for name in sorted(new.version.inputs - self.sources.keys())], removed)

    def _continued(self) -> set[str]:
        """Returns the old names whose values the new code can read."""
        kept = (source for name, source in self.kept.items() if name in self.new.live)
        return self._borrowed.union(kept, filter(self.before.repeats_argument, self.old.variables))

    def losses_if_set(self, names: Set[str]) -> Iterator[Remark]:
        """Yields an obstacle for each of these old variables that the new code lacks."""
        for name in sorted(self.old.live & names - self._continued() - set(self.sources.values())):
            text = f"an operator has set `{plain_name(name)}`, and the new code has no such variable. Keep its name"
            yield Remark(text, self.new.place)

    def bypasses_if_set(self, source: str, heir: str, computed: list[str]) -> Iterator[Remark]:
        """First values are computed without what an operator has set, so a use that moves into one needs a consent."""
        if source not in self.old.live or self.old.changes_in_round(source):
            return
        for name in filter(self.new.live.__contains__, computed):
            earlier = self.before[self.sources[name]].points if name in self.sources else {}
            if any(heir in x.reads for x in self.after[name].points) and all(source not in x.reads for x in earlier):
                plain, place = plain_name(source), self.after[name].place or self.new.place
                text = f"an operator has set `{plain}`, and this line would read its first value instead"
                yield Remark(f"{text}. Read it inside the loop", place, f"overwrite:{plain}")

    def _ask_about(self, starting: list[tuple[str, str]], lost: list[str]) -> None:
        """`starting` has variables, each with the name of the part of it that may continue a lost value."""
        for name, part in starting if lost else ():
            text = f"`{part}` would start at its first value, while {lost[0]} is dropped"
            self._note(name, f"{text}. If it continues that value, keep the old name", f"reset:{part}")

    # The compiler's temporaries

    def _keep_iterators(self, pairs: dict[Loop, Loop]) -> None:
        olds = {pairs[each]: each for each in (*self.old.enclosing, self.old) if each in pairs}
        for new in filter(lambda each: each.is_users, (*self.new.enclosing, self.new)):
            old = olds.get(new)
            if old and old.iterator and new.iterator:
                self._keep_sequence(old, new)
            elif new.iterator:
                text = f"a live run has no position in the new loop `{new.source}`"
                self.obstacles.append(Remark(f"{text}. Write a `while` loop, and count in a variable", new.place))
            elif old and old.iterator:
                targets = names_in(old.target)
                for name in sorted(each for each in new.live - old.live if self.sources.get(each) in targets):
                    text = f"`{plain_name(name)}` is the previous item of `{old.source}`, so `{new.source}`"
                    self._refuse(name, f"{text} would repeat a round. Keep the `for` loop, and leave it with `break`")
                self.remarks.append(Remark(f"a run that switches drops the rest of `{old.source}`", new.place))

    def _keep_sequence(self, old: Loop, new: Loop) -> None:
        self._keep(new.iterator, old.iterator, f"the sequence of `{new.source}`")
        if CodeSlice(old, [old.iterator]).signature == CodeSlice(new, [new.iterator]).signature:
            return
        text = f"the sequence of `{new.source}` has changed, but a live run finishes its old sequence"
        names = list(zip(names_in(old.target), names_in(new.target), strict=False))
        types = [(kept_values.type_of(self.before, a), kept_values.type_of(self.after, b)) for a, b in names]
        is_alike = shape(old.target, bool) == shape(new.target, bool) and all(kept_values.fits(*x) for x in types)
        if is_alike and (consents := self._check_items(old, new, names)) is not None:
            self.remarks += [Remark(text, new.place), *consents]
        else:
            advice = f"Keep `{old.source}`, and compute the rest inside the loop"
            self.obstacles.append(Remark(f"{text}, whose items the new loop would misread. {advice}", new.place))

    def _check_items(self, old: Loop, new: Loop, names: list[tuple[str, str]]) -> list[Remark] | None:
        """Returns a consent for each target that is renamed with its sequence. None would refuse the old items."""
        plain = ((plain_name(source), plain_name(name)) for source, name in names)
        return [
            Remark(f"`{name}` would get the items of the old sequence for `{source}`", new.place, f"value:{name}")
            for source, name in plain
            if source != name and "_" not in (source, name)
        ]

    def _had_whole_deadline(self) -> bool:
        """Konik 0.2.0 has not recorded which time limit is the workflow's. An unchanged outermost one is."""
        if "locals" in self.old.version.module:
            return self.old.version.plan.entrypoint.spec.HasField("deadline")
        return not all(map(self.differs, self.new.deadlines[:1], self.old.deadlines, strict=False))

    def _keep_deadlines(self) -> None:
        olds, news = self.old.deadlines, self.new.deadlines
        whole = names_in(expressions_in(self.new.version.plan.entrypoint.spec.deadline))
        had_whole = self._had_whole_deadline()
        if whole and not had_whole:
            text = "the workflow's `deadline=` is new, and live runs have not started it"
            self._refuse(whole[0], f"{text}. Deploy it without `--from-now-on`, after the other changes")
        elif len(news) > len(olds):
            text = "the time limit around the loop is new, and live runs have not started it"
            self._refuse(news[-1], f"{text}. Put it inside the loop, or test the time there")
        elif len(news) < len(olds) and any(map(self.differs, news, olds, strict=False)):
            text = "a live run has merged this time limit with an outer one that the new code lacks"
            self._refuse(news[-1], f"{text}. Keep both, or remove both")
        for name, source in zip(news, olds, strict=False):
            # A deadline that depends on the time at which its block began cannot be computed again, so the run keeps
            # it.
            if name not in whole and not (self.before[source].dependency or self.after[name].dependency):
                self._compute(name)
                continue
            self.kept[name] = source
            if self.differs(name, source):
                self._note(name, "the time limit around the loop has changed, but a live run keeps its deadline")

    def _keep_temporaries(self) -> None:
        old, new = self.old, self.new
        if old.version.stack in old.version.names:
            self._keep(new.version.stack, old.version.stack, "an owed compensation")
        sources = counterparts.temporaries(self.before, _operands(old), self.after, _operands(new))
        permits = names_in(expressions_in(*(block for each in new.body for block in each.node.node.blocks)))
        iterators = [each.iterator for each in new.enclosing]
        for name in _operands(new):
            source = sources.get(name)
            # If the key or the cost of a permit has changed, the old value would ask for the wrong permit.
            if source is not None and not (name in permits and self.differs(name, source)):
                self._keep(name, source, "the statement around the loop")
            elif name in new.bound and not self._derive(name):
                if self.after.is_constant(name) and name not in iterators:
                    self._compute(name)
                else:
                    text = "this line is new or has changed, and a run in the loop lacks a value that it computes"
                    self._refuse(name, f"{text}. Keep the line as it was, and make the change inside or after the loop")


def _operands(loop: Loop) -> list[str]:
    """Returns the live temporaries that are neither a deadline nor the iterator of a `for` statement.

    Those of the compiler's write guards are left out too. A guard works without them until it next notes a read.
    """
    known = {*loop.deadlines, *(each.iterator for each in (loop, *loop.enclosing) if each.is_users and each.iterator)}
    return sorted(name for name in loop.live - known if not plain_name(name) and not name.startswith("%read-"))
