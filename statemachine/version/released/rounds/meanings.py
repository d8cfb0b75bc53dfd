"""Finds edits that change both how a value is written and how it is read.

A run that switches has the old writer's value and the new reader, and may then do what neither version would.
"""

from collections.abc import Iterable, Iterator, Set
from functools import cached_property
from typing import Final

from konik.api.programs import tree
from konik.api.programs.walker import Code, contains, names_in, walk
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name, shape
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop
from konik.statemachine.moves.analysis.rounds.meanings import Meanings

_MISREAD: Final = "has its value from the old code, but the new code reads it in another way"


class GuessedMeanings(Meanings):
    """Each method yields consents. `source` is a variable's old name, and `name` is its new one."""

    @cached_property
    def _removed(self) -> list[Point]:
        return _own_points(self._old, self._new)

    @cached_property
    def _added(self) -> list[Point]:
        return _own_points(self._new, self._old)

    def of_edited_value(self, source: str, name: str) -> Iterator[Remark]:
        """Checks a variable to which the new code would have given another value, as `range(1, 5)` for `range(4)`."""
        lacks_condition = _conditions(self._old, self._removed, source) - _conditions(self._new, self._added, name)
        # A condition on one part of a record says nothing about another. But one on an item may be a filter.
        is_whole = source in names_in(self._old.target) or not self._old.version.objects.of(source, self._old.head)
        if (lacks_condition and is_whole) or self._has_other_arithmetic(source, name):
            yield self._consent(name, _MISREAD)

    def of_equalities(self, source: str, name: str, changed: Set[str]) -> Iterator[Remark]:
        """Like `of_edited_value`, for `state == ACTIVE`, where only the value of the constant is edited."""
        known = set(map(_outline, _equalities(self._new, name)))
        if any(_outline(x) not in known or changed & {*names_in(x)} for x in _equalities(self._old, source)):
            yield self._consent(name, "has its value from the old code, but the new code compares it with another")

    def of_updates(self, source: str, name: str) -> Iterator[Remark]:
        """Checks a total whose first value is unchanged, such as 0 in euros and in cents."""
        if self._has_other_arithmetic(source, name):
            olds = {self._old.version.shape(each, bool) for each in self._removed if source in each.writes}
            news = {self._new.version.shape(each, bool) for each in self._added if name in each.writes}
            if olds - news and news - olds:
                yield self._consent(name, _MISREAD)

    def _has_other_arithmetic(self, source: str, name: str) -> bool:
        olds, news = _forms(self._old, self._removed, source), _forms(self._new, self._added, name)
        return _arithmetic(olds, source) != _arithmetic(news, name)

    def of_layout(self, source: str, name: str) -> Iterator[Remark]:
        """Checks the keys and positions inside a value, which its type does not show."""
        if not (olds := _stored(self._old, self._removed, source)):
            return
        news = _stored(self._new, self._added, name)
        self._old.version.budget.spend(50 * len(olds) * len(news))
        before = _sought(_forms(self._old, self._removed, source), source) & set(map(_outline, olds))
        after = _sought(_forms(self._new, self._added, name), name) & set(map(_outline, news))
        remaining = set(map(shape, news))
        is_rearranged = any(_is_rearranged(old, new) for old in olds if shape(old) not in remaining for new in news)
        # A key that is only added or only removed is harmless. One that replaces another leaves old items unmatched.
        if is_rearranged or (before - after and after - before):
            yield self._consent(name, "keeps its items, but the new code gives items other keys or positions")

    def of_exchanges(self, sources: dict[str, str]) -> Iterator[Remark]:
        """For variables that have exchanged their names. `sources` has the old name for each new one."""
        edited = {name for point in self._added for name in point.reads | point.writes} & self._new.live
        if len(names := [name for name in sources if name in edited]) < 2:
            return
        olds = {name: _uses(self._before, sources[name]) for name in names}
        news = {name: _uses(self._after, name) for name in names}
        self._new.version.budget.spend(len(names) * sum(map(len, news.values())))
        models = {}
        for name in names:
            likeness = {other: len(news[name] & olds[other]) for other in (name, *names)}  # It wins a tie itself.
            if (model := max(likeness, key=likeness.__getitem__)) != name:
                models[name] = model
        for name, model in models.items():
            is_constant = self._before.is_constant(sources[name]) and self._after.is_constant(name)
            if name in models.values() and not is_constant:
                yield self._consent(name, f"keeps its value, but is now used as `{plain_name(sources[model])}` was")


def _own_points(loop: Loop, other: Loop) -> list[Point]:
    """Returns the points from the head on whose lines the other version lacks."""
    version, known = loop.version, {"", *other.version.lines.values()}
    points = list(with_branches([*loop.future, *version.handlers]))
    version.budget.spend((len(points) + len(known)) // 4)
    return [each for each in points if version.lines.get(each.place, "") not in known]


def _uses(first: FirstValues, name: str) -> set[str]:
    """Returns digests of the variable's first value and of the code that uses it, which do not depend on any name."""
    version = first.loop.version
    points = list(with_branches([*first.loop.future, *version.handlers]))
    version.budget.spend(len(points) // 4)
    users = (x for x in points if (name in x.reads or name in x.writes) and name in names_in(x.code))
    return {first[name].signature, *(version.shape(each, name.__eq__) for each in users)}


def _forms(loop: Loop, points: list[Point], name: str) -> list[Code]:
    """Returns those of the points that read the variable, other than to update it."""
    readers = [each for each in points if name in each.reads and name not in each.writes]
    loop.version.budget.spend(len(points) // 10 + sum(each.size for each in readers))
    return list(walk([each.code for each in readers]))


def _arithmetic(forms: Iterable[Code], name: str) -> set[tuple[str, float]]:
    """Returns the offsets and factors that the code applies to the variable."""
    return {
        (form.operator, operand)
        for form in forms
        if isinstance(form, tree.BinaryOp) and tree.Var(name) in (form.left, form.right)
        for operand in (form.left, form.right)
        if type(operand) is int or type(operand) is float
    }


def _conditions(loop: Loop, points: list[Point], name: str) -> set[str]:
    """Returns the outlines of the comparisons with the variable, and of the other conditions that read it."""
    forms = _forms(loop, points, name)
    found: list[Code] = [each for each in forms if isinstance(each, tree.Compare) and name in names_in(each)]
    found += (each for each in forms if isinstance(each, tree.Choose) and each.test == tree.Var(name))
    tests = [each.code for each in points if each.kind == "test" and name in each.reads]
    for test in tests:  # The list grows, so that a further `and` is no change of the other conditions.
        match test:
            case tree.AndOp(parts) | tree.OrOp(parts) | tree.UnaryOp("not", tree.AndOp(parts) | tree.OrOp(parts)):
                tests.extend(parts)
            case _ if name in names_in(test) and not contains(test, tree.Compare):
                found.append(test)
    return set(map(_outline, found))


def _equalities(loop: Loop, name: str) -> list[Code]:
    forms = _forms(loop, list(with_branches([*loop.future, *loop.version.handlers])), name)
    tests = (x for x in forms if isinstance(x, tree.Compare) and x.operator in ("==", "!=", "is", "is not"))
    return [x for x in tests if tree.Var(name) in (x.left, x.right)]


def _outline(value: Code) -> str:
    return shape(value, bool)


def _sought(forms: Iterable[Code], name: str) -> set[str]:
    """Returns the outlines of the values that the code looks for in the variable."""
    tests = (x for x in forms if isinstance(x, tree.Compare) and x.operator in ("in", "not in"))
    return {_outline(x.left) for x in tests if x.right == tree.Var(name)}


def _stored(loop: Loop, points: list[Point], name: str) -> list[Code]:
    """Returns the values and keys that the points put into the variable."""
    version, found = loop.version, list[Code]()
    version.budget.spend(len(points) // 4)
    referents = version.objects.of(name, loop.head)
    for point in (
        x for x in points if name in x.writes or not referents.isdisjoint(version.objects.mutated.get(x, ()))
    ):
        version.budget.spend(3 * point.size)
        match point.code:
            case tree.Do(tree.MethodCall(_, "append" | "add", [item])) | tree.Assign(
                tree.Var() | tree.Attribute(), item
            ):
                found.append(item)
            case tree.Assign(tree.Item(_, key), item):
                found += key, item
    return found


def _is_rearranged(old: Code, new: Code) -> bool:
    match old, new:
        case tree.DictDisplay(olds), tree.DictDisplay(news):
            before, after = ({it.key for it in each if type(it.key) is str} for each in (olds, news))
            return bool(before - after and after - before)
        case tree.TupleDisplay(old_items), tree.TupleDisplay(new_items):
            return sorted(map(shape, old_items)) == sorted(map(shape, new_items))
    return False
