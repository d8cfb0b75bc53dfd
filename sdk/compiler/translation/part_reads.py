"""Finds the parts of the module's collections and records that a workflow's code can read.

The analysis follows each container from the expression that builds it, through variables, arguments, results and other
containers, to the items and fields that are taken from it. It follows literals too, because they may be keys. It
ignores the order of statements, and does not tell the calls of one function apart.

A container *escapes* at any operation that this module does not know, such as a step, a comparison or a change of a
constant. All its parts then count as read. An error therefore keeps a value that no run reads, and never loses one that
a run needs.
"""

import enum
import re
from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, cast

from konik.api.programs import tree, walker
from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.values.records import library_of

_UNKNOWN: Final = object()
"""As a value, one that is not followed. As the key of a part, a key that only a run knows."""

_TUPLE: Final = "tuple"
"""The role of a container that is a tuple."""

_COLLECTIONS: Final[dict[type, type]] = {tree.DictDisplay: dict, tree.ListDisplay: list, tree.TupleDisplay: list}
_READS_NO_PART: Final = frozenset({"bool", "len", "type", "konik.has_own"})
_KEEPS_ITEMS: Final = frozenset({"iter", "list", "reversed", "tuple"})
_ONLY_STR_FIELDS: Final = re.compile(r"(?:[^%]|%[-+ #\d.]*[%sdif])*")
"""A format for `%` that calls no `repr`."""

_Values = set[Hashable]
"""What an expression can give: containers, literals, members of enums, and `_UNKNOWN`."""


@dataclass(eq=False)
class Container:
    """One object of the module, or all those that one expression builds."""

    kind: type
    """`list` for a list or a tuple, `dict`, or the class of a record."""
    length: int | None = None
    parts: defaultdict[Hashable, _Values] = field(default_factory=lambda: defaultdict(set))
    read: set[Hashable] = field(default_factory=set)
    has_escaped: bool = False
    is_constant: bool = False
    is_tuple: bool = False
    """Whether it is certainly a tuple that the code has built."""


def constant_parts(constant: ir.Constant) -> dict[Hashable, tree.Expression]:
    """The code of each item or field of a constant, by its key, index or name. It is empty for a set."""
    match constant.code:
        case tree.DictDisplay(pairs):
            return {key: pair.value for key, pair in zip(cast(Iterable[Hashable], constant.value), pairs, strict=True)}
        case tree.ListDisplay(items) | tree.TupleDisplay(items):
            return dict(enumerate(items))
        case tree.New(_, fields) | tree.Restore(_, fields):
            return {name: code for name, code in fields.items() if name != tree.UNSET_KEY}
        case _:
            return {}


def with_field_classes(kinds: Iterable[type], to: Translator) -> set[type]:
    """Returns those that the class table has, with the classes that their entries name."""
    classes = {id: kind for kind, id in to.module.class_ids.items()}

    def named_by(kind: type) -> list[type]:
        return [classes[name] for name in walker.scalars_in(to.module.entry(kind)) if name in classes]

    return set(walker.closure((kind for kind in kinds if kind in to.module.class_ids), named_by))


class PartReads:
    """The result of the analysis for one translated workflow."""

    def __init__(self, to: Translator, exposed: Iterable[type]) -> None:
        """`exposed` are the classes whose instances can come from elsewhere than a constant."""
        self.constants: dict[int, Container] = {}
        """By the `id` of the module's object."""
        self.exposed = with_field_classes(exposed, to)
        """Grows by the classes of the records that escape."""
        self._to = to
        self._classes = {id: kind for kind, id in to.module.class_ids.items()}
        self._built: dict[tuple[int, str], Container] = {}
        self._held = defaultdict[Hashable, _Values](set)
        """By variable, by a function's id and the name of a local, and by a function's id for its result."""
        self._function: str | None = None
        self._has_grown = True
        self._assigned: set[Hashable] = set()
        self._solve()
        # The cluster gives the other variables their values, such as the parameter of a lambda.
        for name in (*(self._held.keys() - self._assigned), *to.inputs):
            self._add(self._held[name], {_UNKNOWN})
        self._solve()

    def _solve(self) -> None:
        while self._has_grown:
            self._has_grown = False
            self._function = None
            for thread in self._to.threads:
                self._run(thread.body)
                self._consume([thread.awaited, thread.result and thread.result[0]])
            for id, function in self._to.module.functions.items():
                self._function = id
                for name, default in function.defaults.items():
                    self._assign((id, name), self._values(default))
                self._run(function.body)
            for kind in self._to.module.class_ids:
                self._follow_implicit_calls(kind)

    def _follow_implicit_calls(self, kind: type) -> None:
        """The evaluator itself calls special methods, and the factories and properties of an exposed class."""
        entry = self._to.module.entry(kind)
        called = [id for name, id in entry.get("methods", {}).items() if name.startswith("__")]
        if kind in self.exposed:
            called += entry.get("properties", {}).values()
            called += (each[key] for each in entry.get("fields", ()) for key in ("factory", "reset") if key in each)
        for id in called:
            self._escape(self._call(id, None, {}))

    def _add(self, target: _Values, values: _Values) -> None:
        if not values <= target:
            target |= values
            self._has_grown = True

    # Containers

    def _escape(self, values: Iterable[Hashable]) -> None:
        for container in values:
            if isinstance(container, Container) and not container.has_escaped:
                container.has_escaped = self._has_grown = True
                if container.kind not in self.exposed and container.kind in self._to.module.class_ids:
                    self.exposed |= with_field_classes([container.kind], self._to)
                for part in container.parts.values():
                    self._escape(part)

    def _consume(self, code: walker.Code) -> _Values:
        """Follows an operation that can read all of its operands."""
        for operand in walker.children(code):
            self._escape(self._values(operand))
        return {_UNKNOWN}

    def _constant(self, constant: ir.Constant) -> _Values:
        if id(constant.value) not in self.constants:
            if not (parts := constant_parts(constant)):
                self._consume(constant.code)
            kind = _COLLECTIONS.get(type(constant.code), type(constant.value))
            container = self.constants[id(constant.value)] = Container(kind, len(parts), is_constant=True)
            container.parts.update((key, self._values(code)) for key, code in parts.items())
            if isinstance(constant.code, tree.DictDisplay):
                self._consume([pair.key for pair in constant.code.pairs])
            if not parts:
                self._escape([container])
        return {self.constants[id(constant.value)]}

    def _build(self, node: tree.Node, kind: type, parts: Iterable[tuple[Hashable, _Values]], role: str = "") -> _Values:
        """The container that a node builds. `role` tells several of one node apart."""
        container = self._built.setdefault((id(node), role), Container(kind, is_tuple=role == _TUPLE))
        for key, values in parts:
            self._add(container.parts[key], values)
            self._escape(values if container.has_escaped else ())
        if kind is list and _UNKNOWN not in container.parts:
            container.length = len(container.parts)
        return {container}

    def _only(self, values: _Values, *kinds: type) -> tuple[list[Container], _Values]:
        """Returns the containers of these kinds, and `_UNKNOWN` if there are other values. Those escape."""
        wanted = [each for each in values if isinstance(each, Container) and each.kind in kinds]
        self._escape(others := values.difference(wanted))
        return wanted, {_UNKNOWN} if others else set()

    def _read(self, container: Container, keys: _Values) -> _Values:
        if _UNKNOWN in keys:
            matching = list(container.parts)
        else:
            length = container.length if container.kind is list else None
            wanted = [key % length if length and isinstance(key, int) else key for key in keys]
            matching = [key for key in (*wanted, _UNKNOWN) if key in container.parts]
        container.read.update(matching)
        found = {value for key in matching for value in container.parts[key]}
        return found | {_UNKNOWN} if container.has_escaped else found

    def _keys(self, code: tree.Expression) -> _Values:
        self._escape(keys := self._values(code))
        return {_UNKNOWN if isinstance(key, Container) else key for key in keys}

    def _item(self, owners: _Values, keys: _Values) -> _Values:
        containers, others = self._only(owners, list, dict)
        return others.union(*(self._read(container, keys) for container in containers))

    def _elements(self, iterables: _Values, positions: _Values | None = None) -> _Values:
        """What a loop or an unpacking gets. For a dict, that is its keys."""
        containers, found = self._only(iterables, list, dict)
        for container in containers:
            found |= {_UNKNOWN} if container.kind is dict else self._read(container, positions or {_UNKNOWN})
        return found

    def _copied_dict(self, code: tree.Expression) -> _Values:
        """A copy stands for the original, so that only the entries that are read from it count."""
        containers, others = self._only(self._values(code), dict)
        return others.union(containers)

    def _insert(self, owners: _Values, keys: _Values, values: _Values) -> None:
        """Follows values into the lists and dicts that the code has built."""
        built = [each for each in owners if isinstance(each, Container) and each.kind in (list, dict)]
        built = [container for container in built if not container.is_constant and not container.has_escaped]
        if others := owners.difference(built):
            self._escape([*others, *values])
        for container in built:
            if container.kind is dict:
                for key in keys:
                    self._add(container.parts[key], values)
            else:  # A negative index now counts from another end.
                self._add(container.parts[_UNKNOWN], values.union(*container.parts.values()))

    def _print(self, values: _Values, is_repr: bool, seen: set[tuple[Container, bool]] | None = None) -> _Values:
        """Follows `str` or `repr`, which read only what the class shows. Each container is followed once."""
        seen = set() if seen is None else seen
        for container in [each for each in values if isinstance(each, Container)]:
            if (container, is_repr) in seen:
                continue
            seen.add((container, is_repr))
            entry = self._to.module.entry(container.kind) if container.kind in self._to.module.class_ids else {}
            methods = entry.get("methods", {})
            # A model's `str` lists its fields without calling its `repr`.
            uses_repr = is_repr or ("__str__" not in methods and entry.get("library") != "pydantic")
            shown = {each["name"] for each in entry.get("fields", ()) if each.get("repr", True)}
            if (own := methods.get("__repr__" if uses_repr else "__str__")) is not None:
                self._escape(self._call(own, [{container}], {}))
            elif container.kind in (list, dict):
                self._print(self._read(container, {_UNKNOWN}), True, seen)
            elif shown and shown <= container.parts.keys():
                self._print(self._read(container, shown), True, seen)
            else:
                self._escape([container])
        return {_UNKNOWN}

    def _interpolate(self, templates: _Values, operands: _Values) -> _Values:
        """Follows `%`, with which a log line is formatted too."""
        if not all(isinstance(text, str) and _ONLY_STR_FIELDS.fullmatch(text) for text in templates):
            self._escape(templates | operands)
            return {_UNKNOWN}
        for operand in (each for each in operands if isinstance(each, Container)):
            if operand.is_tuple:
                self._print(self._read(operand, {_UNKNOWN}), is_repr=False)
            elif operand.kind is list or issubclass(operand.kind, tuple):  # It may or may not be unpacked.
                self._escape([operand])
            else:
                self._print({operand}, is_repr=False)
        return {_UNKNOWN}

    # Statements

    def _run(self, block: Iterable[tree.Node]) -> None:
        for statement in block:
            match statement:
                case tree.Assign(target, value):
                    self._store(target, self._values(value))
                case tree.Delete(target):
                    self._store(target, set())
                case ir.For(target=target, iterable=iterable):
                    self._store(target, self._elements(self._values(iterable)))
                case tree.Return(value):
                    self._assign(self._function, self._values(value))
                case tree.Do(value) | ir.If(test=value) | ir.While(test=value):
                    self._values(value)
                case ir.Compound():
                    self._consume(ir.expressions_of(statement))
                case _:
                    self._consume(statement)
            for nested in ir.blocks_of(cast(tree.Statement, statement)):
                self._run(nested)

    def _name(self, variable: ir.Variable) -> Hashable:
        return (self._function, variable.name) if variable.thread is None else variable

    def _assign(self, name: Hashable, values: _Values) -> None:
        self._assigned.add(name)
        self._add(self._held[name], values)

    def _store(self, target: tree.Assignable, values: _Values) -> None:
        match target:
            case ir.Variable():
                self._assign(self._name(target), values)
            case tree.Unpack(targets):
                has_star = any(isinstance(each, tree.StarTarget) for each in targets)
                for position, inner in enumerate(targets):
                    self._store(inner, self._elements(values, None if has_star else {position}))
            case tree.StarTarget(inner):
                self._store(inner, self._build(target, list, [(_UNKNOWN, values)]))
            case tree.Item(owner, index) if not isinstance(index, tree.SliceIndex):
                self._insert(self._values(owner), self._keys(index), values)
            case _:
                self._consume(target)
                self._escape(values)

    # Expressions

    def _values(self, code: tree.Node | tree.Literal) -> _Values:
        match code:
            case ir.Constant():
                return self._constant(code)
            case ir.Wrapper(inner):
                return self._values(inner)
            case ir.Variable():
                return set(self._held[self._name(code)])
            case tree.MemberByName(class_id, name):
                return {cast(type[enum.Enum], self._classes[class_id])[name]}
            case tree.Let(target, value):
                self._store(target, values := self._values(value))
                return values
            case tree.Choose(test, then, otherwise):
                self._values(test)
                return self._values(then) | self._values(otherwise)
            case tree.AndOp(operands) | tree.OrOp(operands):
                return {value for operand in operands for value in self._values(operand)}
            case tree.Item(owner, tree.SliceIndex() as bounds):
                self._consume(bounds)
                containers, others = self._only(self._values(owner), list)
                for container in containers:
                    role = _TUPLE if container.is_tuple else ""
                    others |= self._build(code, list, [(_UNKNOWN, self._elements({container}))], role)
                return others
            case tree.Item(owner, index):
                return self._item(self._values(owner), self._keys(index))
            case tree.Attribute(owner, name):
                return self._attribute(self._values(owner), name)
            case tree.FunctionCall(id, arguments, keywords) if id in self._to.module.functions:
                return self._call(id, *self._arguments(arguments, keywords))
            case tree.MethodCall():
                return self._method(code)
            case tree.Compare("in" | "not in", key, owner):
                self._keys(key)
                self._copied_dict(owner)
                return {_UNKNOWN}
            case tree.Compare("is" | "is not") | tree.UnaryOp("not") | tree.IsInstance() | tree.RequireMethod():
                return self._ignore_parts(code)
            case tree.BuiltInCall(name) if name in _READS_NO_PART:
                return self._ignore_parts(code)
            case tree.BuiltInCall("str", [str(text)], keywords) if not keywords:
                return {text}
            case tree.FormatField(value, conversion, None):
                return self._print(self._values(value), is_repr=conversion in ("r", "a"))
            case tree.BuiltInCall("str" | "repr" as name, [value], keywords) if not keywords:
                return self._print(self._values(value), is_repr=name == "repr")
            case tree.BinaryOp("%", template, operand):
                return self._interpolate(self._values(template), self._values(operand))
            case tree.Statement():
                self._run([code])
                return set()
            case tree.Node():
                return self._new_container(code)
            case _:
                return {code}

    def _ignore_parts(self, code: tree.Node) -> _Values:
        for operand in walker.children(code):
            self._values(operand)
        return {_UNKNOWN}

    def _new_container(self, code: tree.Node) -> _Values:
        match code:
            case tree.ListDisplay(items) | tree.TupleDisplay(items):
                has_star = any(isinstance(item, tree.Star) for item in items)
                parts = [(_UNKNOWN if has_star else at, self._displayed(item)) for at, item in enumerate(items)]
                return self._build(code, list, parts, _TUPLE if isinstance(code, tree.TupleDisplay) else "")
            case tree.DictDisplay(pairs):
                found = self._build(code, dict, [])
                for pair in pairs:
                    if isinstance(pair.key, tree.Star):
                        found |= self._copied_dict(pair.key.value)
                    else:
                        values = self._values(pair.value)
                        self._build(code, dict, [(key, values) for key in self._keys(pair.key)])
                return found
            case tree.BinaryOp("|", left, right):
                return self._copied_dict(left) | self._copied_dict(right)
            case tree.BuiltInCall("dict", [source], keywords) if not keywords:
                return self._copied_dict(source)
            case tree.BuiltInCall(name, [source], keywords) if name in _KEEPS_ITEMS and not keywords:
                return self._build(code, list, [(_UNKNOWN, self._elements(self._values(source)))])
            case tree.BuiltInCall(
                "sorted" | "min" | "max" as name, [source], {"key": tree.LambdaExpression([parameter], body), **others}
            ) if "default" not in others:
                self._assign((self._function, parameter), elements := self._elements(self._values(source)))
                self._consume([body, others])
                return self._build(code, list, [(_UNKNOWN, elements)]) if name == "sorted" else elements
            case tree.BuiltInCall("enumerate", [source, *start], keywords):
                self._consume([start, keywords])
                return self._pairs(code, self._elements(self._values(source)))
            case tree.Comprehension(kind, element, clauses):
                for clause in clauses:
                    self._store(clause.target, self._elements(self._values(clause.iterable)))
                    for condition in clause.conditions:
                        self._values(condition)
                if kind in ("list", "generator"):
                    return self._build(code, list, [(_UNKNOWN, self._displayed(element))])
                return self._consume([element])
            # A model's validation reads its fields.
            case tree.New(class_id, fields) if library_of(self._classes[class_id]) != "pydantic":
                parts = [(name, self._values(value)) for name, value in fields.items()]
                return self._build(code, self._classes[class_id], parts)
            case _:
                return self._consume(code)

    def _displayed(self, item: tree.Node | tree.Literal) -> _Values:
        return self._elements(self._values(item.value)) if isinstance(item, tree.Star) else self._values(item)

    def _pairs(self, node: tree.Node, values: _Values) -> _Values:
        """The result of `enumerate` or `items`."""
        return self._build(node, list, [(_UNKNOWN, self._build(node, list, enumerate([{_UNKNOWN}, values]), "pair"))])

    # Members and calls

    def _arguments(
        self, arguments: Sequence[tree.Expression], keywords: Mapping[str, tree.Expression]
    ) -> tuple[list[_Values] | None, dict[str, _Values]]:
        """The positional ones are None if a `*` hides their positions."""
        named = {name: self._values(value) for name, value in keywords.items()}
        if any(isinstance(each, tree.Star) for each in arguments):
            self._consume(arguments)
            return None, named
        return list(map(self._values, arguments)), named

    def _call(self, id: str, positional: Sequence[_Values] | None, keywords: Mapping[str, _Values]) -> _Values:
        parameters = self._to.module.functions[id].parameters
        given = [{_UNKNOWN}] * len(parameters) if positional is None else positional
        for name, values in (*zip(parameters, given, strict=False), *keywords.items()):
            self._assign((id, name), values)
        return set(self._held[id])

    def _members(self, owners: _Values, table: str, name: str) -> tuple[dict[str, _Values], _Values]:
        """Returns the owners for each of the user's methods or properties, and those that may have no such member."""
        entries: dict[type, Any] = {kind: self._to.module.entry(kind) for kind in self._to.module.class_ids}
        functions = {kind: entry[table][name] for kind, entry in entries.items() if name in entry.get(table, ())}
        called, others = defaultdict[str, _Values](set), set[Hashable]()
        for owner in owners:
            if isinstance(owner, Container) and owner.kind in functions:
                called[functions[owner.kind]].add(owner)
            else:
                others.add(owner)
        if any(not isinstance(owner, Container) for owner in others):
            for id in functions.values():
                called[id].add(_UNKNOWN)
        return called, others

    def _attribute(self, owners: _Values, name: str) -> _Values:
        called, others = self._members(owners, "properties", name)
        found = {value for id, selves in called.items() for value in self._call(id, [selves], {})}
        for owner in others:
            if isinstance(owner, Container) and owner.kind not in (list, dict) and name in owner.parts:
                found |= self._read(owner, {name})
            else:
                self._escape([] if name == "__class__" else [owner])
                found.add(_UNKNOWN)
        return found

    def _method(self, call: tree.MethodCall) -> _Values:
        called, others = self._members(self._values(call.receiver), "methods", call.name)
        positional, keywords = self._arguments(call.arguments, call.keywords)
        found: _Values = set()
        for id, selves in called.items():
            self._escape(selves if positional is None else ())
            found |= self._call(id, None if positional is None else [selves, *positional], keywords)
        if call.name == "append" and not called and positional is not None and len(positional) == 1:
            self._insert(others, {_UNKNOWN}, positional[0])
            return {None}
        dicts, unknown = self._only(others, dict)
        match call.name, positional:
            case "get", [_, *defaults]:
                found |= unknown.union(self._item(set(dicts), self._keys(call.arguments[0])), *defaults or [{None}])
            case "values", []:
                found |= unknown | self._build(call, list, [(_UNKNOWN, self._item(set(dicts), {_UNKNOWN}))])
            case "items", []:
                found |= unknown | self._pairs(call, self._item(set(dicts), {_UNKNOWN}))
            case "copy", []:
                found |= unknown.union(dicts)
            case "keys", []:
                found.add(_UNKNOWN)
            case _ if others and (call.name in catalog.METHODS or not called):
                self._escape(dicts)
                found |= self._consume([call.arguments, call.keywords])
            case _:
                pass
        return found
