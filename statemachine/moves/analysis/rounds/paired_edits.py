# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds edits in two places, of which a run that switches would get only one. Each of these needs a consent:

* Both a statement that has written a kept variable and a use of that variable have changed.
* A loop's sequence or end has changed, and so has anything else that a run in the loop has yet to do.

Whether the two edits belong together cannot be decided. A single edit that a run is already past gets a note.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Set
from functools import cached_property

from konik.api.programs import tree
from konik.api.programs.walker import Code, names_in
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice
from konik.statemachine.moves.analysis.rounds.formulas import Formulas, Use
from konik.statemachine.moves.analysis.rounds.graph import Point
from konik.statemachine.moves.analysis.rounds.loops import Loop, steps_in
from konik.statemachine.moves.analysis.rounds.variables import Variables
from konik.statemachine.plan.labels import label


class _Code(Formulas):
    """The formulas of one version, by their roles. Variables have their old names."""

    @cached_property
    def ahead(self) -> list[Point]:
        """The effects that can follow the switch."""
        return self.effects_in([*self.loop.future, *self.loop.version.handlers])

    @cached_property
    def written(self) -> dict[Point, set[tuple[str, str]]]:
        """The kept variables that each effect changes, each with the field, or with "" if that is not known."""
        found = defaultdict[Point, set[tuple[str, str]]](set)
        for point in (each for each in self.effects if not each.branches):
            fields = {x.variable: x.field for x in self.of(_changed_part(point), point).uses}
            variables = (self.kept[name] for name in self.changed_by(point) if name in self.kept)
            found[point] = {(each, fields.get(each, "")) for each in variables}
        return found

    @cached_property
    def uses(self) -> dict[str, Counter[Use]]:
        """The uses of each variable that can follow the switch. An update such as `total += price` is none."""
        found = defaultdict[str, Counter[Use]](Counter)
        for point in self.ahead:
            for use in self.effects[point].uses:
                if point.kind != "statement" or (use.variable, use.field) not in self.written[point]:
                    found[use.variable][use] += 1
        return found

    @cached_property
    def writers(self) -> dict[str, dict[tuple[str, str], Point]]:
        """The statements that can have given each variable its value, by their fields and formulas."""
        found = defaultdict[str, dict[tuple[str, str], Point]](dict)
        for point in self.effects_in(self.loop.past):
            for variable, field in self.written[point]:
                parts = {name: self.of(code, point) for name, code in _assigned_fields(point).items()}
                for name, formula in (parts or {field: self.effects[point]}).items():
                    found[variable][name, formula.digest] = point
        return found

    def end_of(self, loop: Loop) -> list[Point]:
        """Returns the conditions on kept variables or the clock that leave the loop, or set a flag for leaving it."""
        graph, tests = loop.version.graph, [each for each in loop.body if each.kind == "test"]
        found = [test for test in tests if any(each not in loop.body for each in test.following)]
        flags = {name for test in found for name in test.reads if plain_name(name)}
        for writer in (each for each in loop.body if each.writes & flags and isinstance(each.code, tree.Assign)):
            if not self.is_update(writer):
                leading = graph.reach(
                    [writer], lambda point: (x for x in graph.predecessors[point] if x is not loop.head)
                )
                found += [writer, *(x for x in tests if len({each in leading for each in x.following}) > 1)]
        clock = loop.version.objects.unrepeatable
        return [x for x in found if x in self.effects and (x in clock or self.effects[x].variables & self._kept)]

    def is_update(self, point: Point) -> bool:
        return any(variable in self.effects[point].variables for variable, _ in self.written[point])

    def subject(self, point: Point, preferred: Set[str]) -> str:
        """Returns the name for a consent: a preferred variable that the effect uses, or else its step or variable."""
        used = self.effects[point].variables
        step = [label(point.node.node).name] if point.kind == "step" else []
        names = map(plain_name, (*sorted(used & preferred), *step, *sorted(point.writes), *sorted(used)))
        return next(filter(None, names), "loop")


class PairedEdits:
    """`pairs` has the new loop for each old one."""

    def __init__(self, names: Variables, pairs: dict[Loop, Loop]) -> None:
        self._names = names
        self._loops = {each: pairs[each] for each in (*names.old.enclosing, names.old) if each in pairs}
        kept, constants = dict[str, str](), dict[str, str]()
        for name, source in names.sources.items():
            if names.before.is_constant(source) and names.after.is_constant(name):
                constants[name] = source
            elif name in names.kept and (name in names.new.live or source in names.old.live):
                kept[name] = source
        self._other_start = {old for new, old in kept.items() if names.differs(new, old)}
        """The kept variables whose first values have changed."""
        self._items = set[str]()
        """The targets of the `for` loops, whose sequences a run keeps."""
        for old, new in self._loops.items():
            targets = dict(zip(names_in(new.target), names_in(old.target), strict=False))
            kept |= targets
            self._items.update(targets.values())
            self._other_start.update(targets.values() if _sequence(old) != _sequence(new) else ())
        self._old = _Code(names.before, {x: x for x in kept.values()}, {x: x for x in constants.values()})
        self._new = _Code(names.after, kept, constants)

    def remarks(self) -> Iterator[Remark]:
        for name, source in self._new.kept.items():
            if name in self._names.new.live or source in self._items:
                yield from self._of_variable(source, name)
        for old, new in self._loops.items():
            yield from self._of_end(old, new)
        yield from self._around_loop()

    def if_kept(self, source: str, name: str) -> Iterator[Remark]:
        """Yields the consent for a constant that a run keeps, because an operator has set it."""
        if source in self._names.changed:
            yield from self._misread(source, name, {""})

    def _of_variable(self, source: str, name: str) -> Iterator[Remark]:
        olds, news = self._old.writers[source], self._new.writers[source]
        fields = {field for field, _ in olds.keys() - news.keys()}
        plain, place = plain_name(name), self._names.after[name].place or self._names.new.place
        if source in self._other_start and not _assigned_fields(self._names.after.latest(name)):
            fields.add("")
        yield from self._misread(source, name, fields)
        if source in self._items:
            return
        if source in self._other_start or self._names.before[source].definitions != self._names.after[name].definitions:
            yield Remark(f"the first value of `{plain}` has changed, but a live run keeps its present value", place)
        elif fields and self._names.after.is_constant(name):
            text = f"the code no longer changes `{plain}`, but a live run keeps its present value and not the first one"
            yield Remark(text, place)
        elif fields:
            text = f"this assignment to `{plain}` has changed, but a live run keeps the value that the old one gave it"
            for point in (news[key] for key in news if key not in olds):
                if not (self._new.is_update(point) and point in self._new.ahead):  # The past of a total was right.
                    yield Remark(text, point.place)

    def _misread(self, source: str, name: str, fields: Set[str]) -> Iterator[Remark]:
        """`fields` are those whose writers have changed."""
        olds, news = self._old.uses[source], self._new.uses[source]
        edited = {use.field for use in olds - news}
        if any(_overlap(each, fields) and _overlap(each, {use.field for use in news}) for each in edited):
            plain, place = plain_name(name), self._names.after[name].place or self._names.new.place
            text = f"`{plain}` has its value from the old code, but the new code both writes and reads it differently"
            yield Remark(f"{text}. Check that the new code is right for the old value", place, f"value:{plain}")

    def _of_end(self, old: Loop, new: Loop) -> Iterator[Remark]:
        before, after = self._old.end_of(old), self._new.end_of(new)
        counters = {name for point in before for name in self._old.effects[point].variables}
        if _sequence(old) != _sequence(new):
            text = f"this line changes with the sequence of `{new.source}`, while a live run finishes the old sequence"
            counters.update(name for point in CodeSlice(old, [old.iterator]).points for name in point.reads)
        elif any(self._edited(before, after)) or counters & self._other_start:
            text = f"this line changes with the end of `{new.source}`, but past rounds have had the old value"
        else:
            return
        iterators = {each.iterator for each in (old, *old.enclosing)}
        olds = [each for each in self._old.ahead if each not in before and iterators.isdisjoint(names_in(each.code))]
        removed, added = self._edited(olds, self._new.ahead)
        outdated = self._other_start - counters - self._items
        removed += (each for each in olds if self._old.effects[each].variables & outdated)
        preferred = (self._names.changed | outdated) - counters
        places = {self._new.subject(each, preferred): each.place for each in reversed(added)}
        for name in (self._old.subject(each, preferred) for each in removed):
            yield Remark(text, places.get(name, new.place), f"reset:{name}")

    def _around_loop(self) -> Iterator[Remark]:
        """Yields notes."""
        old, new = self._names.old, self._names.new
        removed, added = self._edited(
            *([x for x in it.past if x not in it.future and x in it.approach] for it in (old, new))
        )
        callees = set(map(callee_of, removed))
        for point in added:
            if (name := callee_of(point)) and name in callees:
                text = f"{name} has other arguments before the loop, but a live run has passed it with the old ones"
                yield Remark(f"{text}. Check that no later code relies on the new ones", point.place)
            elif point.kind == "test" and any(each not in new.past for each in point.following):
                text = "this condition before the loop is new or has changed, but a run that switches is past it"
                yield Remark(f"{text}. To stop live runs too, test it inside the loop", point.place)
        removed, added = self._edited(*(steps_in(x for x in it.future if x not in it.past) for it in (old, new)))
        if removed and added and all(self._edited(old.body, new.body)):
            text = "this line after the loop has a new value, but past rounds have had the old one"
            yield Remark(f"{text}. If it accounts for those rounds, check it for live runs", added[0].place)

    def _edited(self, olds: Iterable[Point], news: Iterable[Point]) -> tuple[list[Point], list[Point]]:
        """Returns the effects of each side that the other side has less often."""
        before = {x: self._old.effects[x].digest for x in self._old.effects_in(olds)}
        after = {x: self._new.effects[x].digest for x in self._new.effects_in(news)}
        surplus = Counter(before.values())
        surplus.subtract(after.values())
        return [x for x in before if surplus[before[x]] > 0], [x for x in after if surplus[after[x]] < 0]


def _overlap(field: str, others: Set[str]) -> bool:
    """The whole value, which has the name "", overlaps every field."""
    return any(field == other or "" in (field, other) for other in others)


def _sequence(loop: Loop) -> str:
    return CodeSlice(loop, [loop.iterator]).signature if loop.iterator else ""


def _changed_part(point: Point) -> Code:
    """Returns `a.b` for `a.b = 1` and `a.b.append(1)`."""
    match point.code:
        case tree.Do(tree.MethodCall(part)) | tree.Assign(tree.Attribute() | tree.Item() as part):
            return part
    return None


def _assigned_fields(point: Point | None) -> Mapping[str, tree.Expression]:
    """Returns the fields of a new record that the statement assigns to a variable."""
    match point and point.code:
        case tree.Assign(tree.Var(), tree.New(_, fields)):
            return fields
    return {}


def callee_of(point: Point) -> str:
    match point.code:
        case tree.Do(tree.MethodCall(tree.Var(stack), "append", [tree.TupleDisplay([str(key), *_])])) if (
            "%undo-" in stack
        ):
            return f"the `undo` with {key}"
    return label(point.node.node).name if point.kind == "step" and point.node.traits.has_callee else ""
