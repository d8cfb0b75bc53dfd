"""Finds what the old code has left in a run, where an edit suggests that the new code expects something else."""

from collections.abc import Collection, Iterable, Iterator, Set

from konik.api.programs import tree
from konik.api.programs.walker import contains, names_in, walk
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.analysis.rounds.dropped_values import changers_of
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice, FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, steps_in
from konik.statemachine.moves.analysis.rounds.paired_edits import callee_of
from konik.statemachine.plan.labels import label
from konik.statemachine.version.released.untyped.lists import as_lists


class Leftovers:
    """`changed` has the old names of the constants that get another value."""

    def __init__(self, before: FirstValues, after: FirstValues, changed: Set[str]) -> None:
        self._before, self._after, self._changed = before, after, changed
        self._old, self._new = before.loop, after.loop
        self._functions_differ = self._old.version.module.get("functions") != self._new.version.module.get("functions")

    def in_variable(self, source: str, name: str) -> Iterator[Remark]:
        """Yields a note if the code that can have given a kept variable its value has changed."""
        before, after, plain = self._before[source], self._after[name], plain_name(name)
        olds, news = _class_constants(self._old, before), _class_constants(self._new, after)
        if before.signature != after.signature or any(news.get(key, value) != value for key, value in olds.items()):
            text = f"the first value of `{plain}` has changed, but a live run keeps its present value"
            yield Remark(text, after.place or self._new.place)
        elif point := self._edited(_assignments(self._before, source), _assignments(self._after, name)):
            text = f"this assignment to `{plain}` has changed, but a live run keeps the value that the old one gave it"
            yield Remark(text, point.place)
        # A variable that only an operator has set counts as state, although the old code has not changed it either.
        elif self._after.is_constant(name) and self._old.is_state(source) and source not in self._old.version.pinned:
            text = f"the code no longer changes `{plain}`, but a live run keeps its present value and not the first one"
            yield Remark(text, after.place or self._new.place)

    def in_calls(self) -> Iterator[Remark]:
        """Yields a note for each changed call before the loop, such as that for a deposit which is refunded later."""
        olds, news = _earlier_calls(self._old), _earlier_calls(self._new)
        for name, points in news.items():
            if point := self._edited(olds.get(name, []), points):
                text = f"{name} has other arguments before the loop, but a live run has passed it with the old ones"
                yield Remark(f"{text}. Check that no later code relies on the new ones", point.place)

    def in_past_rounds(self) -> Iterator[Remark]:
        """Yields a note if a constant changes both the rounds and later code, such as `refund(4 * price)`."""
        old, new = self._old, self._new
        old.version.budget.spend((len(old.future) + len(new.future)) // 4)
        plain = set(map(plain_name, self._changed))
        names = {name for name in new.live if plain_name(name) in plain}

        def changed(olds: Iterable[Point], news: Collection[Point]) -> list[Point]:
            readers = [x for x in news if x.reads & names and names.intersection(names_in(x.code))]
            return readers or [points[0] for points in _recompiled(old, olds, new, news)]

        olds, news = _later_code(old), _later_code(new)
        if (later := changed(olds, news)) and changed(with_branches(old.body), list(with_branches(new.body))):
            text = "this line after the loop reads the new value of a constant, but past rounds have had the old one"
            yield Remark(f"{text}. If it accounts for those rounds, check it for live runs", later[0].place)

    def in_guards(self) -> Iterator[Remark]:
        """Yields a note for a new or changed condition that keeps a run from reaching the loop."""
        olds, news = _guards(self._old), _guards(self._new)
        known = {self._old.version.shape(x, _anonymous) for x in olds if self._changed.isdisjoint(x.reads)}
        for point in news:
            if self._new.version.shape(point, _anonymous) not in known:
                text = "this condition before the loop is new or has changed, but a run that switches is past it"
                yield Remark(f"{text}. To stop live runs too, test it inside the loop", point.place)

    def in_positions(self) -> Iterator[Remark]:
        """Yields a note if the loop counts its way through a list that gets other items."""
        forms = []
        for point in with_branches(self._old.body) if self._changed else ():
            self._old.version.budget.spend(point.size // 4)
            forms += list(walk(point.code))
        counters = {name for form in forms if isinstance(form, tree.InPlaceOp) for name in names_in(form.left)}
        for form in forms:
            match form:
                case tree.Item(tree.Var(items), tree.Var(index)) if items in self._changed and index in counters:
                    text = f"`{plain_name(items)}` has changed, but a live run keeps its position `{plain_name(index)}`"
                    yield Remark(f"{text}, so it repeats or misses an item if earlier ones have moved", self._new.place)

    def in_sequences(self, source: str, name: str) -> Iterator[Remark]:
        """Yields a consent if a constant follows the number of a loop's rounds, as an instalment's size does."""
        for loop in (*self._old.enclosing, self._old):
            if loop.iterator and source in self._changed and name in self._new.live:
                sequence = CodeSlice(loop, [loop.iterator]).points
                if any(sequence.get(point, set()) & self._changed for point in self._before[source].points):
                    plain = plain_name(name)
                    text = f"`{plain}` would be computed for the new sequence of `{loop.source}`"
                    text += ", while a live run finishes the old one"
                    yield Remark(text, self._after[name].place, f"reset:{plain}")
            elif source in self._changed and name in self._new.live:
                bounds = {each for test in _condition(loop) for each in test.reads if each in self._changed} - {source}
                if any(bounds & point.reads for point in self._before[source].points):
                    plain = plain_name(name)
                    text = f"`{plain}` changes with the end of `{loop.source}`, but past rounds have had the old value"
                    yield Remark(text, self._after[name].place, f"reset:{plain}")

    def in_module_constants(self, old: Loop, new: Loop) -> Iterator[Remark]:
        """Like `in_sequences`, for a loop whose sequence or condition comes from a constant of the module.

        The compiler has put in the values, so any other line that changes under the same text may depend on it.
        """
        if old.iterator and new.iterator:
            before, after = CodeSlice(old, [old.iterator]), CodeSlice(new, [new.iterator])
            if before.signature == after.signature or not _recompiled(old, before.points, new, after.points):
                return
            text = f"this line changes with the sequence of `{new.source}`, while a live run finishes the old sequence"
        elif _recompiled(old, _condition(old), new, _condition(new)):
            text = f"this line changes with the end of `{new.source}`, but past rounds have had the old value"
        else:
            return
        olds, news = (
            [*loop.body, *(x for name in sorted(loop.live) if first.is_constant(name) for x in first[name].points)]
            for loop, first in ((old, self._before), (new, self._after))
        )
        for points in _recompiled(old, olds, new, news):
            names = [label(each.node.node).name for each in steps_in(points)]
            names += (plain_name(name) for each in points for name in sorted(each.writes))
            name = next(filter(None, [*names, *map(plain_name, names_in(new.target))]), new.source.split()[0])
            if new.iterator or points[0].place != new.place:
                yield Remark(text, points[0].place, f"reset:{name}")

    def _edited(self, olds: list[Point], news: list[Point]) -> Point | None:
        """Returns a new point that replaces an old one and computes something else. Names do not count."""
        is_equal = as_lists([x.code for x in olds]) == as_lists([x.code for x in news])  # Here 1 equals 1.0.
        if is_equal and not (self._changed or self._functions_differ):
            return None
        before = [(self._old.version.shape(each, _anonymous), each) for each in olds]
        after = {self._new.version.shape(each, _anonymous): each for each in news}
        known = dict(before)
        added = next((point for key, point in after.items() if key not in known), None)
        for key, point in before:
            is_edited = key not in after or not self._changed.isdisjoint(names_in(point.code))
            if is_edited and (found := after.get(key, added)):
                return found
        return None


def _later_code(loop: Loop) -> list[Point]:
    """Returns the points after the loop, without compensations and further calls of the same helpers."""
    places = {"", *(each.place for each in loop.past)}
    return list(with_branches(x for x in loop.future if x.place not in places and not x.node.node.compensates))


def _condition(loop: Loop) -> list[Point]:
    """Returns the test of a `while` loop, if it has one."""
    return [x for x in loop.head.following if x.kind == "test" and x.place == loop.place and not loop.iterator]


def _guards(loop: Loop) -> list[Point]:
    """Returns the conditions before the outermost loop that have a side from which no way leads to it."""
    outermost = (*loop.enclosing, loop)[0]
    loop.version.budget.spend(len(outermost.approach) // 10)
    return [
        point
        for point in outermost.approach
        if point.kind == "test"
        and any(each not in outermost.past for each in point.following)
        and loop.version.lines.get(point.place, "").startswith(("if ", "elif ", "assert ", "case "))
    ]


def _recompiled(old: Loop, olds: Iterable[Point], new: Loop, news: Iterable[Point]) -> list[list[Point]]:
    """Returns the new points of each line that has the same text in both versions, but computes something else."""
    before, after = _by_line(old, olds), _by_line(new, news)
    return [list(after[x].values()) for x in after if x in before and before[x].keys() != after[x].keys()]


def _by_line(loop: Loop, points: Iterable[Point]) -> dict[str, dict[str, Point]]:
    """Returns the points by the text of their line, and then by their shape."""
    found = dict[str, dict[str, Point]]()
    for point in (each for each in points if not each.is_idle):
        found.setdefault(loop.version.lines.get(point.place, ""), {})[loop.version.shape(point)] = point
    return found


def _anonymous(name: str) -> None:
    return None


def _class_constants(loop: Loop, value: CodeSlice) -> dict[tuple[str, str], object]:
    """Returns the defaults of fields and the values of enum members, which code can use without containing them."""
    version, found = loop.version, dict[tuple[str, str], object]()
    touched = frozenset(each for point in value.points for each in version.objects.touched[point])
    for class_id in sorted(version.objects.tagged("class", version.objects.inside(touched))):
        entry = version.module["classes"][class_id]
        defaults = {each["name"]: each["default"] for each in entry.get("fields", ()) if "default" in each}
        found |= {(class_id, name): each for name, each in (defaults | entry.get("members", {})).items()}
    version.budget.spend(len(found))
    return found


def _assignments(first: FirstValues, name: str) -> list[Point]:
    """Omits those of the first value, and those by which rounds and handlers add to a total, whose past was right."""
    loop, version, found = first.loop, first.loop.version, []
    changers, rounds = changers_of(loop, name), (*loop.enclosing, loop)[0].body
    recurring = set(with_branches([*filter(rounds.__contains__, changers), *version.handlers]))
    for point in with_branches(changers):
        if isinstance(point.code, tree.Assign) and version.affects(version.changes([point]), name, loop.head):
            is_update = contains(point.code.value, tree.InPlaceOp) or name in names_in(point.code.value)
            if point not in first[name].points and not (is_update and point in recurring):
                found.append(point)
    return found


def _earlier_calls(loop: Loop) -> dict[str, list[Point]]:
    """Returns each call and `undo` before the outermost loop by name, with the statements for its arguments."""
    found, approach = dict[str, list[Point]](), (*loop.enclosing, loop)[0].approach
    loop.version.budget.spend(len(approach))
    temporaries: dict[str, Point] = {}
    for point in with_branches(approach):
        if isinstance(point.code, tree.Assign):
            temporaries |= {name: point for name in point.writes if not plain_name(name)}
        elif callee := callee_of(point):
            operands = (temporaries[name] for name in names_in(point.code) if name in temporaries)
            found.setdefault(callee, []).extend([point, *operands])
    return found
