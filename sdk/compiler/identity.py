"""Makes each object of the user's module one object in a run, if the workflow can tell that from copies.

An `ir.Constant` builds a copy wherever the object is named. That is cheaper, because nothing is stored, and only `is`,
a class that compares by identity, or a change through another name can notice it. This pass looks for those, and then
lets the run keep one object for all mentions.

The analysis ignores the order of statements. If it errs, a run stores objects that it could have built again.
"""

import hashlib
import json
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable
from typing import Any

from konik.sdk.compiler import catalog, effects, ir
from konik.sdk.compiler.ir import Code, Constant, Variable
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translator import Translator
from konik.sdk.compiler.types import Annotation, is_immutable
from konik.sdk.compiler.uses import COMPARISON, Operation, Reach, Use, classes_in
from konik.sdk.values.narrowing import is_dict
from konik.sdk.values.records import is_record, library_of, record_of

Objects = set[int | str]
"""What an expression can give: objects of the module by their `id`, and the three groups below."""

_MADE = "an object that the run has made"
_ARRIVED = "an input, or the output of a step"
_CONTAINED = "anything that a collection, a record or an argument holds"

_PICKING_FUNCTIONS = frozenset({"min", "max", "next", "sum", "random.choice", "copy.copy", "dict.fromkeys"})
_PICKING_METHODS = frozenset({"get", "pop", "popleft", "setdefault"})


class Identities:
    """Follows the objects of the module through a translated workflow."""

    def __init__(self, to: Translator, inputs: Iterable[Variable]) -> None:
        self._to = to
        functions = to.module.functions
        self._nodes: dict[str | None, list[Any]] = {
            None: [node for thread in to.threads for node in effects.nodes_of(thread.body)],
            **{id: list(effects.nodes_of([*each["body"], each.get("defaults")])) for id, each in functions.items()},
        }
        self._constants = [node for nodes in self._nodes.values() for node in nodes if isinstance(node, Constant)]
        self._values = {id(each.value): each.value for each in self._constants}
        self._inside = {id(each.value): self._mentioned(list(each)) for each in self._constants}
        self._methods = _called_through_classes(to.module.classes.values())
        self._parameters = {name for each in functions.values() for name in each["parameters"]}
        self._held = defaultdict[Hashable, Objects](set, {each: {_ARRIVED} for each in inputs})
        """By variable, and by a tuple for a function's parameter or result."""
        self._contained: Objects = {each for inside in self._inside.values() for each in inside}
        for method in self._methods:
            self._contained |= self._mentioned(functions[method].get("defaults"))
            self._held.update({("parameter", name): {_CONTAINED} for name in functions[method]["parameters"]})
        self._inserted: Objects = set()
        """What a mutation can have put into an existing object."""
        self._placed: Objects = set()
        """What the run itself has put into a new collection or record."""
        size = -1
        while self._constants and size != (size := self._size()):
            for function, nodes in self._nodes.items():
                for node in nodes:
                    self._follow(node, function)

    def _size(self) -> int:
        return sum(map(len, (self._contained, self._inserted, *self._held.values())))

    def _mentioned(self, code: Code) -> Objects:
        found: Objects = {id(each.value) for each in effects.nodes_of([code]) if isinstance(each, Constant)}
        return found & self._values.keys()

    def _follow(self, node: Any, function: str | None) -> None:
        kept: list[Code] = []
        match node:
            case ["assign" | "let", target, value]:
                self._store(target, self._objects(value))
            case ir.For(target=target, iterable=iterable):
                self._store(target, self._parts(self._objects(iterable)))
            case ["comprehension", str(kind), element, [*clauses]]:
                kept = element if kind == "dict" else [element]
                for target, iterable, _ in clauses:
                    self._store(target, self._parts(self._objects(iterable)))
            case ["list" | "tuple" | "set", *items] | ["exception", str(), [*items]] | ["lambda", list(), *items]:
                kept = items
            case ["initialize exception", _, [*items]]:
                kept = items
            case ["dict", *entries] | ["keywords", str(), [*entries], _]:
                kept = [part for entry in entries for part in ir.parts_of(entry)]
            case ["new" | "restore" | "validate", str(), fields, *_] if is_dict(fields):
                kept = list(fields.values())
            case ["call", str(name), [*arguments], keywords] if is_dict(keywords):
                kept = [*(arguments if name in _PICKING_FUNCTIONS else ()), *keywords.values()]
            case ["method", receiver, str(name), [*arguments], keywords] if is_dict(keywords):
                kept = [*arguments, *keywords.values(), *([] if name in catalog.METHODS else [receiver])]
                for each in kept if name in effects.MUTATORS else ():
                    self._inserted |= (objects := self._objects(each)) | self._parts(objects)
            case ["function", str(), list(), keywords] if is_dict(keywords):
                for name, each in keywords.items():
                    self._held["parameter", name] |= self._objects(each)
            case ["return", value]:
                self._held["result", function] |= self._objects(value)
                kept = [value] if function in self._methods else []
            case _:
                pass
        for each in kept:
            self._contained |= (objects := self._objects(each))
            if not isinstance(node, Constant | ir.For) and node[0] not in ("call", "method"):
                self._placed |= objects

    def _store(self, target: Code, objects: Objects) -> None:
        match target:
            case Variable():
                self._held[target] |= objects
            case ["unpack", *targets]:
                for each in targets:
                    self._store(each, self._parts(objects))
            case ["star", inner]:
                self._store(inner, {_MADE})
            case _:
                self._contained |= objects
                self._inserted |= objects

    def _objects(self, code: Code) -> Objects:
        match code:
            case Constant():
                return {id(code.value)} if id(code.value) in self._values else {_MADE}
            case Variable() if code.thread is None and code.name in self._parameters:
                return self._held[code] | self._held["parameter", code.name]
            case Variable():
                # The compiler names the parameters of a callback, such as `key=`, `%0`, `%1` and so on. They receive
                # items.
                is_lambdas = ".%" in code.name
                return {_CONTAINED} if is_lambdas else set(self._held[code])
            case ["output", _]:
                return {_ARRIVED}
            case ir.Sensitivity(code=inner) | ["let", _, inner] | ["inplace", _, inner, _]:
                return self._objects(inner)
            # This is `ir.last_of`.
            case ["item", ["tuple", *_, last], -1]:
                return self._objects(last)
            case ["choose", _, *choices] | ["and" | "or", *choices]:
                return {each for choice in choices for each in self._objects(choice)}
            case ["item", _, ["slice", *_]]:
                return {_MADE}
            case ["item" | "attribute", owner, _]:
                return self._parts(self._objects(owner))
            case ["method", owner, str(name), [*arguments], _] if name in _PICKING_METHODS:
                return self._parts(self._objects(owner)) | self._objects(["or", *arguments[1:]])
            case ["method", _, str(name), _, _] if name not in catalog.METHODS:
                return {_CONTAINED}
            case ["call", str(name), _, _] if name in _PICKING_FUNCTIONS:
                return {_CONTAINED}
            case ["function", str(function), _, _]:
                return set(self._held["result", function])
            case _:
                return set() if ir.is_literal(code) else {_MADE}

    def _parts(self, owners: Objects) -> Objects:
        found = self._inserted | self._of_properties()
        for owner in owners:
            found |= self._inside[owner] if isinstance(owner, int) else {_ARRIVED if owner == _ARRIVED else _CONTAINED}
        return found

    def _of_properties(self) -> Objects:
        entries = self._to.module.classes.values()
        ids = [id for entry in entries for id in entry.get("properties", {}).values()]
        return {each for id in ids for each in self._held["result", id]}

    def _of_module(self, objects: Objects) -> set[int]:
        reached = objects | self._contained if _CONTAINED in objects else objects
        return {each for each in reached if isinstance(each, int)}

    # What the workflow can notice

    def changed(self, by_name: bool = False) -> dict[int, object]:
        """The objects of the module that the workflow may change, by their `id`.

        `by_name` leaves out those that it could reach only through a collection of the run.
        """
        found: dict[int, object] = {}
        nodes = (node for nodes in self._nodes.values() for node in nodes) if self._constants else ()
        for receiver, member in (mutation for node in nodes for mutation in effects.mutations_of(node)):
            if not (isinstance(receiver, Variable) and _is_scalar(receiver)):
                objects = self._objects(receiver) - ({_CONTAINED} if by_name else set())
                reached = (self._values[each] for each in self._of_module(objects))
                found |= {id(each): each for each in reached if _can_change(each, member)}
        return found

    def warn_of_changes(self, source: Source) -> None:
        """In Python, later calls would see such a change. A refusal would also hit runs that never make it."""
        for nodes in self._nodes.values():
            file, line = source.file, source.tree.lineno
            for node in reversed(nodes):  # In this order, a Place comes before its statement.
                if isinstance(node, ir.Place):
                    file, line = node.file, node.line
                for receiver, member in effects.mutations_of(node):
                    is_scalar = isinstance(receiver, Variable) and _is_scalar(receiver)
                    objects = Objects() if is_scalar else self._objects(receiver)
                    reached = objects | self._placed if _CONTAINED in objects else objects
                    if any(_can_change(self._values[each], member) for each in reached if isinstance(each, int)):
                        message = (
                            "this may change a global object. The change stays in this run, and other runs will not "
                            "see it. Copy the object first"
                        )
                        self._to.warnings.add((file, line, message))

    def is_noticed(self) -> bool:
        """Whether a comparison can tell an object of the module from a copy. Refuses one that no run can decide."""
        is_noticed = False
        for use in self._to.uses if self._constants else ():
            if use.operation is Operation.IDENTITY:
                left, right = (self._of_module(self._objects(each)) for each in use.operands)
                is_noticed |= bool(left & right)
            elif use.operation in COMPARISON:
                is_noticed |= any(use.reach(kind) for kind in self._compared_by_identity())
            for one, other in (use.operands, use.operands[::-1]) if use.operands else ():
                self._refuse_copies(use, one, other)
        return is_noticed

    def _compared_by_identity(self) -> set[type]:
        return {
            kind for kind in set(map(type, self._values.values())) if is_record(kind) and not record_of(kind).has_eq
        }

    def _refuse_copies(self, use: Use, constant: Code, other: Code) -> None:
        """A value that crosses a step is a copy, so whether the sender had the module's object is lost."""
        ids = {each for each in self._objects(constant) if isinstance(each, int)}
        if use.operation is Operation.IDENTITY:
            kinds = {kind for kind in (type(self._values[each]) for each in ids) if is_record(kind)}
        else:
            inside = ids.union(self._mentioned(constant), *(self._inside[each] for each in ids))
            kinds = {
                type(self._values[each]) for each in inside if isinstance(each, int)
            } & self._compared_by_identity()
        if not self._objects(other) & {_ARRIVED, _CONTAINED}:
            return
        for kind in sorted(kinds, key=lambda each: each.__name__):
            if use.reach(kind) is not Reach.NEVER and any(_has(each, kind) for each in self._to.arrivals):
                advice = "Compare with ==" if record_of(kind).has_eq else "Compare a field, or use an enum"
                raise use.source.error(
                    use.node,
                    f"a {kind.__name__} that arrives as an input or a result is a copy, so it is never the module's "
                    f"object. {advice}",
                )

    def share(self) -> None:
        """Rewrites the constants. An object that only one other holds, once, needs no name of its own."""
        first = {id(each.value): each for each in reversed(self._constants)}
        held = [part for each in self._constants for part in _held_by(each)]
        nested, counts = (
            set(map(id, held)),
            Counter(id(part.value) for each in first.values() for part in _held_by(each)),
        )
        named = {id(each.value) for each in self._constants if id(each) not in nested}
        keys, equals = dict[int, str](), Counter[str]()
        for value, constant in first.items():
            if value in named or counts[value] > 1:
                # A run that migrates keeps the object for as long as the module has an equal one.
                digest = hashlib.blake2b(json.dumps(constant).encode(), digest_size=8).hexdigest()
                equals[digest] += 1
                keys[value] = f"{digest}-{equals[digest]}"
        for constant in {id(each): each for each in self._constants}.values():
            if constant[0] == "new" and library_of(type(constant.value)) == "pydantic":
                constant[:] = ["restore", *constant[1:], False]  # Validation would copy its lists.
            if id(constant.value) in keys:
                constant[:] = ["shared", keys[id(constant.value)], list(constant)]


def _called_through_classes(entries: Iterable[dict[str, Any]]) -> set[str]:
    """The functions that no call names, so that their arguments and results cannot be followed."""
    found = set[str]()
    for entry in entries:
        for id in (*entry.get("methods", {}).values(), *entry.get("properties", {}).values()):
            found |= {id, id.removesuffix(" of an instance")}
        found.update(each[key] for each in entry.get("fields", ()) for key in ("factory", "reset") if key in each)
    return found


def _held_by(code: Code) -> list[Constant]:
    """The constants directly inside a constant."""
    return [each for part in ir.parts_of(code) for each in ([part] if isinstance(part, Constant) else _held_by(part))]


def _is_scalar(variable: Variable) -> bool:
    return all(map(is_immutable, variable.assigned_types or [variable.type]))


def _can_change(value: object, member: str) -> bool:
    if is_record(kind := type(value)):
        return member in record_of(kind).fields and not record_of(kind).is_frozen
    return issubclass(kind, list | dict | set) and hasattr(value, member)


def _has(annotation: Annotation, kind: type) -> bool:
    """Untyped values arrive as JSON data, so they hold no record."""
    return any(each is not object and each in kind.__mro__ for each in classes_in(annotation, Operation.DEEP_COPY))
