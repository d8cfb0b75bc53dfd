"""Expresses what each statement computes in terms of the kept variables, the inputs and the results of steps.

Every other name is replaced by its definition. So a formula does not change when a value moves into a variable or a
helper function, and it does change with every constant that it contains.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping
from typing import Final, NamedTuple, TypeAlias

from xxhash import xxh3_128_hexdigest

from konik.api.programs import tree
from konik.api.programs.serialization import stored
from konik.api.programs.walker import Code, contains, find
from konik.statemachine.moves.analysis.rounds.code import Accesses, plain_name, shape
from konik.statemachine.moves.analysis.rounds.first_values import FirstValues, copied_name
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.plan.dataflow import OUTCOME
from konik.statemachine.plan.labels import label

_CARRIERS: Final = ("", "and", "dict", "fstring", "list", "new", "or", "tuple")
"""These forms pass an operand on, so their other operands do not affect what it means. "" is a list of arguments."""


class Use(NamedTuple):
    variable: str
    """Its name in the old version."""
    field: str = ""
    """The attribute or constant key that is read, or "" for the whole value."""
    operations: str = ""
    """A digest of the operations that are applied to it."""


class Formula(NamedTuple):
    digest: str
    uses: frozenset[Use] = frozenset()

    @property
    def variables(self) -> set[str]:
        return {each.variable for each in self.uses}


_Definitions: TypeAlias = dict[str, tuple[Formula, ...]]


class Formulas:
    """`kept` and `constants` map this version's names to those of the old version."""

    def __init__(self, first: FirstValues, kept: Mapping[str, str], constants: Mapping[str, str]) -> None:
        self.first, self.loop, self.kept, self.constants = first, first.loop, kept, constants
        self._version = version = first.loop.version
        self.effects: dict[Point, Formula] = {}
        """Those of the steps, the conditions, and the statements that do more than define another name."""
        self.definitions = defaultdict[Point, _Definitions](dict)
        """The formulas that each name can have on arrival at a point."""
        self._parts = {each: _parts_of(each) for each in with_branches(version.points)}
        """A loop or `try` without steps is one point of the graph. Here each of its statements counts by itself."""
        self._whole = {part: point for point, parts in self._parts.items() for part in parts}
        self._executed: dict[Hashable, _Definitions] = {}
        self._kept = frozenset(kept.values())
        self._fixed = {old for name, old in {**kept, **constants}.items() if self.loop.is_fixed(name)}
        self._shared = {name for each in with_branches(version.points) if each.branches for name in each.writes}
        self._holders = defaultdict[int, list[str]](list)
        for name in filter(plain_name, {*version.inputs, *version.anywhere.names}):
            for referent in version.objects.ever_of(name):
                self._holders[referent].append(name)
        for _ in range(2):  # The second pass sees what one round leaves to the next.
            for point in with_branches(version.graph.points):
                self._visit(point)
        for point in with_branches(version.handlers):
            if point.number == 0:
                self._pass_on(self.definitions[self.loop.head], point)
            self._visit(point)

    def of(self, code: Code, point: Point) -> Formula:
        """Returns the formula of a part of the point's code."""
        self._version.budget.spend(5)
        match code:
            case tree.Var(name):
                return self._read(name, point)
            case tree.StepOutput():
                return self._read(OUTCOME, point)
            case tree.Local():
                return Formula("<local>")
            case tree.SharedConstant(_, value):
                return self.of(value, point)
            case tree.Attribute(owner, field) | tree.Item(owner, str(field)):
                whole = self.of(owner, point)
                if whole.uses == {Use(whole.digest)}:
                    return Formula(_digest(whole.digest, field), frozenset([Use(whole.digest, field)]))
                return self._combined(f".{field}", [whole])
            case tree.BinaryOp("+", left, right):
                return self._combined("+", [self.of(left, point), self.of(right, point)])
            case tree.LambdaExpression(_, body):
                return self._combined("lambda", [self.of(body, point)])
            case tree.FunctionCall() | tree.MethodCall():
                callee = [code.receiver, code.name] if isinstance(code, tree.MethodCall) else []
                parts: list[Code] = [*callee, code.arguments, code.keywords]
                called = _digest(sorted(self._version.objects.functions[self._whole[point]]))
                return self._combined(called, [self.of(each, point) for each in parts])
            case tree.Pair() | tree.ForClause() | tree.ExceptClause() | tree.ModelField():
                code = stored(code)
            case tree.Node():
                kind, *parts = stored(code)
                return self._combined(kind, [self.of(each, point) for each in parts])
        if type(code) is dict:
            return self._combined("", [self._combined(f"{key}=", [self.of(code[key], point)]) for key in code])
        if type(code) is list:
            return self._combined("", [self.of(x, point) for x in code])
        return Formula(_digest(code))

    def _combined(self, operation: str, operands: list[Formula]) -> Formula:
        """In a carrier, a use is told from the others by its position among the operands with a kept variable."""
        uses, position = set[Use](), 0
        for operand in (each for each in operands if each.uses):
            self._version.budget.spend(len(operand.uses) * (5 + len(operands)))
            for use in operand.uses:
                others = [None if use.variable in each.variables else each.digest for each in operands]
                # A fixed amount, such as a fee, means the same whatever price is added to it.
                is_carried = operation in _CARRIERS or (operation == "+" and use.variable in self._fixed)
                context = position if is_carried else others
                is_unchanged = operation in ("and", "or")  # A further condition leaves the others as they are.
                uses.add(use if is_unchanged else use._replace(operations=_digest(use.operations, operation, context)))
            position += not operand.variables.isdisjoint(self._kept)
        return Formula(_digest(operation, [each.digest for each in operands]), frozenset(uses))

    def _read(self, name: str, point: Point) -> Formula:
        if name in self.kept:
            return Formula(self.kept[name], frozenset([Use(self.kept[name])]))
        found = self.definitions[point].get(name) or (Formula(name if name in self._version.inputs else ""),)
        value = found[0] if len(found) == 1 else self._combined("or", list(found))
        if name not in self.constants:
            return value
        if self._needs_signature(name):
            value = value._replace(digest=self.first[name].signature)  # It also covers conditions and mutations.
        return value._replace(uses=value.uses | {Use(self.constants[name])})

    def _needs_signature(self, name: str) -> bool:
        return name in self.constants and any(not isinstance(x.code, tree.Assign) for x in self.first[name].points)

    def _without_kept_uses(self, made: _Definitions, point: Point) -> _Definitions:
        """A constant reads a kept variable's first value, which its signature covers, and not the kept value."""
        return made | {
            name: tuple(x._replace(uses=frozenset(it for it in x.uses if it.variable not in self._kept)) for x in found)
            for name, found in made.items()
            if self._needs_signature(name) and point in self.first[name].points
        }

    def _visit(self, point: Point) -> None:
        before = self.definitions[point]
        if (key := (point, *map(before.get, point.reads))) not in self._executed:
            made = self._execute(point) if point in self._whole else self._execute_parts(point)
            self._executed[key] = self._without_kept_uses(made, point)
        after = before | self._executed[key]
        for each in point.following:
            self._pass_on(after, each)
        for each in (*point.failing, *(branch.points[0] for branch in point.branches)):
            self._pass_on(before, each)

    def _execute_parts(self, point: Point) -> _Definitions:
        """Any part may be skipped, so a variable also keeps its earlier definitions."""
        made: _Definitions = {}
        for part in self._parts[point]:
            self.definitions[part] = before = self.definitions[point] | made
            for name, formulas in self._execute(part).items():
                made[name] = before.get(name, ()) + formulas if plain_name(name) else formulas
        return made

    def _execute(self, point: Point) -> _Definitions:
        """Records the point's effect, and returns the definitions that it makes."""
        node = point.node.node
        if point.is_idle or point.kind == "head" or isinstance(point.code, tree.WriteLog) or node.compensates:
            return {}
        if point.kind == "step":
            step = _digest(label(node), node.sleep.raw_seconds.literal_value.int)
            self.effects[point] = self._combined(step, [self.of(point.code, point)])
            return dict.fromkeys(point.writes, (Formula(_digest(label(node))),))
        if _is_write_guard(point):
            return {}
        match point.code:
            case tree.Assign(tree.Var(name), value) | tree.Advance(tree.Var(name), value):
                formula = self.of(value, point)
                if name not in self.kept and name not in self._shared and not self._mutated(point):
                    return {name: (formula,)}
            case tree.Assign(tree.Unpack() as target, value) | tree.Advance(tree.Unpack() as target, value) if (
                point.writes
            ):
                formula = self.of(value, point)
                if not point.writes.isdisjoint(self.kept):
                    self.effects[point] = formula
                return {name: (self._combined(shape(target, name.__eq__), [formula]),) for name in point.writes}
            case _:
                formula = self.of(point.code, point)
        self.effects[point] = formula
        temporaries = (x for x in point.reads if x != self._version.stack and not plain_name(x))
        changed = self.changed_by(point).union(temporaries if isinstance(point.code, tree.Do) else ())
        return dict.fromkeys(point.writes if isinstance(point.code, tree.Advance) else changed, (formula,))

    def changed_by(self, point: Point) -> set[str]:
        """Returns the names that a statement assigns, and those whose objects it can change."""
        return point.writes.union(*(self._holders[each] for each in self._mutated(point)))

    def _mutated(self, point: Point) -> set[int]:
        objects, whole = self._version.objects, self._whole[point]
        if point is whole:
            return objects.mutated[point]
        can_mutate = not point.writes or contains(point.code, tree.MethodCall, tree.FunctionCall, tree.InPlaceOp)
        return objects.mutated[whole] & {each for name in point.reads if can_mutate for each in objects.ever_of(name)}

    def effects_in(self, points: Iterable[Point]) -> list[Point]:
        parts = (part for point in with_branches(points) for part in self._parts.get(point, [point]))
        return [each for each in dict.fromkeys(parts) if each in self.effects]

    def _pass_on(self, definitions: _Definitions, point: Point) -> None:
        arriving, live = self.definitions[point], self._version.graph.live.get(point, definitions)
        self._version.budget.spend(len(definitions) // 8)
        for name, formulas in definitions.items():
            if name in live and name not in self.kept and arriving.setdefault(name, formulas) is not formulas:
                arriving[name] = tuple(dict.fromkeys(arriving[name] + formulas))


def _is_write_guard(point: Point) -> bool:
    """The compiler's checks for lost updates are no uses. They test, set and copy temporaries of their own."""
    own = {name for name in point.reads | point.writes if name.startswith(("%read-", "%write-"))}
    if isinstance(point.code, tree.Statement):
        return bool(point.writes) and (point.writes <= own or copied_name(point) in own)
    return bool(own)


def _parts_of(point: Point) -> list[Point]:
    if not isinstance(point.code, tree.For | tree.While | tree.Try):
        return [point]
    parts = []
    for statement in find(point.code, tree.Statement):
        code: Code = statement
        match statement:
            case tree.Try() | tree.SetPlace():
                continue
            case tree.For(target, iterable):
                code = tree.Advance(target, iterable, [])
            case tree.If(test) | tree.While(test):
                code = test
        names = Accesses(code)
        parts.append(Point("statement", point.node, point.place, code, reads=names.reads, writes=names.writes))
    return parts


def _digest(*parts: object) -> str:
    """Every operation needs one, and this is faster than `code.digest`."""
    return xxh3_128_hexdigest(repr(parts).encode())
