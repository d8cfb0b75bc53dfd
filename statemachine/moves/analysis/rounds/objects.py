# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""A points-to analysis: which objects each name can hold, and which of them each statement can change.

One number stands for all objects that an expression makes. Scalars have none, so `total += price` shares nothing. A
function is followed separately for each call. The compiler reuses temporaries, so they are followed along the edges,
whereas a variable holds all that is ever assigned to it.
"""

import json
from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from copy import copy
from typing import Any, Final, TypeAlias

from konik.api.programs import tree
from konik.api.programs.serialization import parse_functions, stored
from konik.api.programs.walker import Code
from konik.statemachine.moves.analysis.rounds.budget import VisitBudget
from konik.statemachine.moves.analysis.rounds.code import plain_name, shape
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches

Referents: TypeAlias = frozenset[int]

MUTATORS: Final = frozenset(
    """
    add append appendleft clear difference_update discard extend extendleft insert intersection_update pop popitem
    popleft remove reverse rotate setdefault sort subtract symmetric_difference_update update
    """.split()
)
_PICKERS: Final = frozenset("get max min next pop popleft random.choice setdefault sum".split())
_ITERATORS: Final = frozenset("elements enumerate filter iter map reversed zip".split())
_NESTING: Final = frozenset(
    """
    copy.deepcopy dataclasses.asdict dataclasses.astuple enumerate items json.loads model_copy model_dump most_common
    popitem zip
    """.split()
)
"""Their results contain further new objects."""
_SCALARS: Final = frozenset(
    """
    abs all any ascii bin bool bytes calendar chr compare count datetime decimal divmod float format fstring hex index
    int isinstance join json.dumps konik len math oct ord pow random.randint random.random random.randrange
    random.uniform range repr round str time type uuid which zoneinfo
    """.split()
)
"""The forms, functions, methods and modules whose results hold no object that can change."""
_UNREPEATABLE: Final = {
    "datetime.datetime.now": "the clock",
    "time.time": "the clock",
    "uuid.uuid4": "a random value",
    "random": "a random value",
}
_REPEATED: Final = (tree.For, tree.ForClause, tree.While, tree.Comprehension, tree.LambdaExpression)
_ANY_KEY: Final = "*"
_NONE: Final[Referents] = frozenset()


class Objects:
    def __init__(self, module: Any, points: list[Point], budget: VisitBudget) -> None:
        self.mutated = defaultdict[Point, set[int]](set)
        self.touched = defaultdict[Point, set[int]](set)
        self.unrepeatable: dict[Point, str] = {}
        """What a point reads that has another value each time, such as "the clock"."""
        self.functions = defaultdict[Point, set[str]](set)
        """Digests of the functions that a point calls."""
        self.constants = defaultdict[Point, set[int]](set)
        """The objects of the user's module that a point names, if a run keeps them in its heap."""
        self.tags = defaultdict[int, set[tuple[str, str]]](set)
        """An object's "class", the name of a "table function", or the key of a "shared" constant."""
        self._budget, self._classes = budget, module.get("classes", {})
        self._functions = parse_functions(module)
        self._digests = {name: shape(each) for name, each in self._functions.items()}
        self._numbers: dict[Hashable, int] = {}
        self._contents = defaultdict[int, dict[Hashable, Referents]](dict)
        self._names: dict[Hashable, Referents] = {}
        self._arriving = defaultdict[Point, dict[Hashable, Referents]](dict)
        self._latest: dict[str, Referents] = {}
        """The temporaries that the current block has just assigned. Its statement may use them for other values too."""
        self._consumed: dict[Hashable, Referents] = {}
        """What changes when an iterator or a defaultdict is read."""
        self._immutable, self._reached = set[int](), dict[Referents, Referents]()
        self._calls: dict[str, int] = {}
        self._depth = 0
        self._evaluated = set[Point]()
        """The points whose code has read nothing that has grown since."""
        self._readers = defaultdict[Hashable, set[Point]](set)
        """The points that have read a key of `_names`, the parts of an object, or a temporary that arrives there."""
        for name, described in module.get("variables", {}).items():
            self._names[name] = self._typed(name, described)
        self._has_grown = True
        while self._has_grown:
            self._has_grown = False
            for point in with_branches(points):
                self._visit(point)
        for point in points:
            if point.branches or point in self.mutated:
                mutated = {x for each in with_branches([point]) for x in self.mutated[each]}
                self.mutated[point] = mutated - self._immutable

    def charging(self, budget: VisitBudget) -> Objects:
        """Returns a view whose costs do not depend on what other views have been asked."""
        view = copy(self)
        view._budget, view._reached = budget, {}
        return view

    def ever_of(self, name: str) -> Referents:
        """Returns the objects that can be reached from a name at any point."""
        return self.inside(self._names.get(name, _NONE))

    def of(self, name: str, point: Point) -> Referents:
        """Returns the objects that can be reached from a name on arrival at the point."""
        return self.inside((self._arriving[point] if _is_reused(name) else self._names).get(name, _NONE))

    def inside(self, objects: Referents) -> Referents:
        if objects not in self._reached:
            found = new = objects
            while new:
                found |= (new := self._lookup(new) - found)
            self._reached[objects] = found
        self._budget.spend(1 + len(self._reached[objects]) // 30)
        return self._reached[objects]

    def tagged(self, kind: str, objects: Iterable[int]) -> set[str]:
        return {name for each in objects for tag, name in self.tags.get(each, ()) if tag == kind}

    def _visit(self, point: Point) -> None:
        self._budget.spend(1)
        if point.code and point not in self._evaluated:
            self._evaluated.add(point)
            self._point, self._position = point, 0
            self._frame: Hashable = point
            self._value(point.code)
            self._latest.clear()
        if point.writes or self._arriving.get(point):
            self._pass_temporaries(point)

    def _pass_temporaries(self, point: Point) -> None:
        arriving = self._arriving[point]
        leaving = {name: referents for name, referents in arriving.items() if name not in point.certain}
        for each in with_branches([point]):
            self._budget.spend(2 + len(each.writes))
            for name in each.writes & point.writes:
                if referents := self._names.get((each, tree.Var, name)):
                    leaving[name] = leaving.get(name, _NONE) | referents
        others = [*point.failing, *(branch.points[0] for branch in point.branches)]
        for names, successors in ((leaving, point.following + others), (arriving, others)):
            for successor in successors:
                for key, referents in names.items():
                    self._add(self._arriving[successor], key, referents, (successor, key))

    def _add(self, table: dict[Hashable, Referents], key: Hashable, objects: Referents, entry: Hashable = None) -> None:
        """`entry` is the key in `_readers`, if that differs."""
        self._budget.spend(1 + len(objects) // 30)
        if not objects <= (referents := table.get(key, _NONE)):
            table[key], self._has_grown = referents | objects, True
            self._evaluated.difference_update(self._readers.pop(key if entry is None else entry, ()))

    def _read(self, key: Hashable) -> Referents:
        self._readers[key].add(self._point)
        return self._names.get(key, _NONE)

    def _object(self, site: Hashable, contents: Referents = _NONE) -> Referents:
        made = frozenset([self._numbers.setdefault(site, len(self._numbers))])
        self._put(made, _ANY_KEY, contents)
        return made

    def _symbol(self, kind: str, name: str) -> Referents:
        """A member of an enum or a function of a table. It cannot change, but a new version must know it."""
        made = self._object((kind, name))
        self.tags[min(made)].add((kind, name))
        self._immutable |= made
        return made

    def _typed(self, site: Hashable, described: Any, depth: int = 0) -> Referents:
        """Returns the objects of a value that is decoded as this type."""
        self._budget.spend(2 + len(text := json.dumps(described)) // 30, self._depth + depth)
        match described:
            case ["enum", name]:
                return self._symbol("class", name)
            case ["checked" | "literal", inner, _] | ["opaque", _, inner]:
                return self._typed(site, inner, depth + 1)
            case ["union", *members]:
                return _NONE.union(*[self._typed(site, each, depth + 1) for each in members])
            case str() if described != "any":
                return _NONE
        is_known = (key := (site, "type", text)) in self._numbers
        made = self._object(key)
        match None if is_known else described:
            case ["record", name, *_]:
                self.tags[min(made)].add(("class", name))
                for field in self._classes[name].get("fields", ()):
                    self._put(made, field["name"], self._typed(site, field.get("type", "any"), depth + 1))
            case ["typeddict", fields, _]:
                for name, each in fields.items():
                    self._put(made, name, self._typed(site, each, depth + 1))
            case [_, *parts]:
                self._put(made, _ANY_KEY, self._typed(site, ["union", *parts], depth + 1))
            case "any" | int():  # A number refers to an enclosing recursive type.
                self._put(made, _ANY_KEY, made)
        return made

    def _put(self, owners: Referents, key: Code, objects: Referents) -> None:
        for owner in owners - self._immutable if objects else ():
            self._add(self._contents[owner], key if type(key) is str else _ANY_KEY, objects, owner)

    def _lookup(self, owners: Referents, key: Code = None) -> Referents:
        found = set[int]()
        for owner in owners:
            for name, referents in self._contents[owner].items():
                self._budget.spend(1 + len(referents) // 30)
                if type(key) is not str or name in (key, _ANY_KEY):
                    found |= referents
        return frozenset(found)

    def _parts(self, owners: Referents, key: Code = None) -> Referents:
        if not owners:
            return _NONE
        self.mutated[self._point] |= self._consumed_with(owners)
        return self._lookup(owners, key)

    def _consumed_with(self, owners: Referents) -> Referents:
        for owner in owners:
            self._readers[owner].add(self._point)
        return _NONE.union(*(self._consumed.get(each, _NONE) for each in owners))

    def _mutate(self, owners: Referents, key: Code, objects: Referents) -> None:
        self.mutated[self._point] |= owners
        self._put(owners, key, objects)

    def _store(self, target: tree.Assignable | None, objects: Referents) -> None:
        match target:
            case tree.Var(name):
                self._add(self._names, name, objects)
                if _is_reused(name):
                    self._latest.pop(name, None)
                    self._add(self._names, (self._frame, type(target), name), objects)
            case tree.Local(name):
                self._add(self._names, (self._frame, type(target), name), objects)
            case tree.Unpack(targets):
                for each in targets:
                    self._store(each, self._parts(objects))
            case tree.StarTarget(inner):
                self._store(inner, self._object(self._site(), objects))
            case tree.Item(owner, tree.SliceIndex(start, stop, step)):
                self._mutate(self._value(owner), None, self._parts(objects) | self._value([start, stop, step]))
            case tree.Item(owner, key) | tree.Attribute(owner, key) | tree.OwnAttribute(owner, key):
                self._mutate(self._value(owner), key, objects | self._value(key))

    def _site(self) -> Hashable:
        """Every visit meets the forms of a point or a call in the same order, so a count identifies each."""
        self._position += 1
        return self._frame, self._position

    def _value(self, code: Code) -> Referents:
        if isinstance(code, tree.Pair | tree.ExceptClause | tree.ModelField):
            code = stored(code)
        if not isinstance(code, tree.Node):
            if not (parts := code.values() if isinstance(code, dict) else code if isinstance(code, list) else ()):
                return _NONE
            self._budget.spend(len(parts))
            found = _NONE.union(*map(self._value, parts))
            if self._latest and any(isinstance(each, tree.Assign) for each in parts):
                self._latest.clear()  # The block may be skipped, or left early.
            return found
        if isinstance(code, _REPEATED):
            self._latest.clear()  # This code can also run after later assignments.
        self._depth += 1
        self._budget.spend(4, self._depth)
        found = self._form(code, self._site())
        self._depth -= 1
        if found:
            self.touched[self._point] |= found
        return found

    def _form(self, code: tree.Node, site: Hashable) -> Referents:
        match code:
            case tree.Var(name) if not _is_reused(name):
                return self._read(name)
            case tree.Var(name) if name in self._latest:
                return self._latest[name]
            case tree.Var(name) | tree.Local(name):
                self._readers[self._point, name].add(self._point)
                before = self._arriving[self._point].get(name, _NONE) if name in self._point.reads else _NONE
                return before | self._read((self._frame, type(code), name))
            case tree.Assign(target, value) | tree.Let(target, value):
                self._store(target, found := self._value(value))
                if isinstance(code, tree.Assign) and isinstance(target, tree.Var) and not plain_name(target.name):
                    self._latest[target.name] = found
                return found
            case tree.For(target, value) | tree.ForClause(target, value) | tree.Advance(target, value):
                self._store(target, self._parts(self._value(value)))
                return self._value(_blocks_of(code))
            case tree.Try(_, handlers):
                for handler in handlers:
                    self._store(handler.target, self._caught(site))
            case tree.Delete(target):
                self._store(target, _NONE)
            case tree.Return(value):
                self._add(self._names, (self._frame, "return"), self._value([value]))
                return _NONE
            case tree.RaiseError(error, cause):
                self._add(self._names, (None, "raise"), self._value([error, *cause]))
                return _NONE
            case tree.Caught():
                self.unrepeatable[self._point] = "an exception"
                return self._caught(site)
            case tree.Choose(test, then, otherwise):
                self._value(test)
                return self._value([then, otherwise])
            case tree.Item(tree.TupleDisplay([*earlier, last]), -1):
                self._value(earlier)
                return self._value(last)
            case tree.Item(owner, tree.SliceIndex(start, stop, step)):
                return self._object(site, self._parts(self._value([owner, [start, stop, step]])))
            case tree.Item(owner, key) | tree.Attribute(owner, key):
                owners, _ = self._value(owner), self._value(key)
                return self._parts(owners, key) | self._call_members("properties", key, site, [owners], {})
            case tree.Star(inner):
                return self._parts(self._value(inner))
            case tree.InPlaceOp(symbol, left, right):
                owners, added = self._value(left), self._value(right)
                if symbol == "*" or type(right) not in (int, float):
                    self._mutate(owners, None, self._parts(added))
                return owners | added & self._immutable
            case tree.FunctionCall(name, arguments, keywords):
                return self._call(name, site, *self._arguments(arguments, keywords))
            case tree.BuiltInCall(name, arguments, keywords):
                if source := _UNREPEATABLE.get(name) or _UNREPEATABLE.get(name.partition(".")[0]):
                    self.unrepeatable[self._point] = source
                return self._built_in(name, site, *self._arguments(arguments, keywords))
            case tree.MethodCall(owner, name, arguments, keywords):
                given, named = self._arguments([owner, *arguments], keywords)
                found = self._call_members("methods", name, site, given, named)
                given[0] = frozenset(each for each in given[0] if not self._members("methods", name, [each]))
                self._parts(_NONE.union(*given[1:]))
                # A string has no object, but splitting one makes a list.
                return found | (self._built_in(name, site, given, named) if given[0] or "split" in name else _NONE)
        return self._construction(code, site)

    def _construction(self, code: tree.Node, site: Hashable) -> Referents:
        tag, *parts = stored(code)
        match code:
            case tree.StepOutput(described) | tree.EncodedConstant(_, described):
                return self._typed(site, described)
            case tree.Display() | tree.NewException() | tree.Keywords():
                return self._object(site, self._value(parts))
            case tree.DictDisplay(pairs):
                for pair in pairs:
                    self._put(self._object(site), pair.key, self._value(pair))
                return self._object(site)
            case tree.Comprehension(_, element, clauses):
                self._value(clauses)
                return self._object(site, self._value(element))
            case tree.BinaryOp() | tree.UnaryOp():
                found = self._value([code.left, code.right] if isinstance(code, tree.BinaryOp) else [code.operand])
                return found and self._object(site, self._parts(found)) | found & self._immutable
            case tree.New(name, fields) | tree.Restore(name, fields) | tree.Validate(name, fields):
                return self._record(name, site, fields)
            case tree.NewModel(name, keywords, defaults, extra):
                return self._record(name, site, {_ANY_KEY: [tree.Star(keywords), [defaults, extra]]})
            case tree.MemberByValue(name, value) | tree.MemberByName(name, value):
                self._value([value])
                return self._symbol("class", name)
            case tree.ClassObject(name) | tree.TableEntry(name):
                return self._symbol(tag, name)
            case tree.SharedConstant(key, value):
                self._add(self._names, ("shared", key), self._value(value))
                self.constants[self._point] |= (found := self._read(("shared", key)))
                for each in found:
                    self.tags[each].add(("shared", key))
                return found
        found = self._value(parts)
        self.mutated[self._point] |= self._consumed_with(found)
        return _NONE if tag in _SCALARS else found

    def _caught(self, site: Hashable) -> Referents:
        return self._typed(site, "any") | self._read((None, "raise"))

    def _record(self, name: str, site: Hashable, fields: Mapping[str, Code]) -> Referents:
        made = self._typed(site, ["record", name])
        for key, value in fields.items():
            self._put(made, key, self._value(value))
        for field in self._classes[name].get("fields", ()):
            if "factory" in field and field["name"] not in fields:
                self._put(made, field["name"], self._call(field["factory"], site, [], {}))
        return made

    def _arguments(
        self, arguments: Sequence[Code], keywords: Mapping[str, Code]
    ) -> tuple[list[Referents], dict[str, Referents]]:
        """A lambda gets the items of the other arguments, and stands for a collection of its results."""
        codes = [*arguments, *keywords.values()]
        found = list(map(self._value, codes))
        given = _NONE.union(*found)
        for number, code in enumerate(codes):
            match code:
                case tree.LambdaExpression(parameters):
                    for name in parameters:
                        self._store(tree.Local(name), given | self._parts(given))
                    found[number] = self._object(self._site(), found[number])
        return found[: len(arguments)], dict(zip(keywords, found[len(arguments) :], strict=True))

    def _built_in(self, name: str, site: Hashable, given: list[Referents], named: dict[str, Referents]) -> Referents:
        """The receiver of a method is its first argument."""
        first, others = _NONE.union(*given[:1]), _NONE.union(*given[1:], *named.values())
        items, other_items = self._parts(first), self._parts(others)
        if name in ("add", "append", "appendleft", "insert", "setdefault"):
            self._mutate(first, None, others)
        elif name in MUTATORS or name == "random.shuffle":
            of_pairs = self._parts(other_items).union(*named.values()) if name == "update" else _NONE
            self._mutate(first, None, other_items | of_pairs)
        if name in _SCALARS or name.partition(".")[0] in _SCALARS:
            return _NONE
        if name in _PICKERS:
            is_among_arguments = name in ("min", "max") and len(given) > 1
            # `sum(lists, [])` makes a new list that holds the items of all the others.
            joined = self._object(site, self._parts(items)) if name == "sum" and others else _NONE
            return (first if is_among_arguments else items) | others | joined
        made = self._object(site, items.union(other_items, *named.values()))
        if "dict" in name:  # It takes pairs, or one value for all keys.
            self._put(made, None, self._parts(items | other_items) | (others if name == "dict.fromkeys" else _NONE))
        is_tool = name.startswith("itertools.") and name != "itertools.repeat"
        if name in ("itertools.chain", "itertools.chain.from_iterable"):  # `chain(*parts)` has one more level too.
            self._put(made, None, self._parts(items))
        if name in _NESTING or is_tool:
            self._put(made, None, made)
        if name in _ITERATORS or is_tool or name == "collections.defaultdict":
            self._add(self._consumed, min(made), made | self._consumed_with(first | others))
        if name.endswith(("copy", "replace", "evolve")):
            classes = {("class", each) for each in self.tagged("class", first)}
            if not classes <= self.tags[min(made)]:
                self.tags[min(made)] |= classes
                self._has_grown = True
                self._evaluated.clear()
        return made

    def _members(self, kind: str, name: Code, owners: Iterable[int]) -> list[str]:
        tables = (self._classes.get(each, {}).get(kind, {}) for each in self.tagged("class", owners))
        return sorted({table[name] for table in tables if type(name) is str and name in table})

    def _call_members(
        self, kind: str, name: Code, site: Hashable, given: list[Referents], named: dict[str, Referents]
    ) -> Referents:
        self._budget.spend(len(given[0]))
        return _NONE.union(*[self._call(each, site, given, named) for each in self._members(kind, name, given[0])])

    def _call(self, name: str, site: Hashable, given: list[Referents], named: dict[str, Referents]) -> Referents:
        function = self._functions[name]
        self.functions[self._point].add(self._digests[name])
        outer, is_recursive = (self._frame, self._position), name in self._calls
        self._frame = frame = self._calls.setdefault(name, min(self._object((site, "call", name))))
        self._position = 0
        for parameter, objects in (*zip(function.parameters, given, strict=False), *named.items()):
            self._store(tree.Local(parameter), objects)
        if not is_recursive:
            defaults = (tree.Assign(tree.Local(each), value) for each, value in function.defaults.items())
            self._value([*defaults, *function.body])
            del self._calls[name]
        self._frame, self._position = outer
        return self._read((frame, "return"))


def _blocks_of(loop: tree.For | tree.ForClause | tree.Advance) -> Code:
    if isinstance(loop, tree.For):
        return [loop.body, loop.otherwise]
    return [loop.exhausted if isinstance(loop, tree.Advance) else loop.conditions]


def _is_reused(name: str) -> bool:
    return name.startswith("%") and not name.startswith("%undo-")
