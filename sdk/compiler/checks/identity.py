"""Makes each object of the user's module one object in a run, if the workflow can tell that from copies.

An `ir.Constant` builds a copy wherever the object is named. That is cheaper, because nothing is stored, and only `is`,
a class that compares by identity, or the check before a change can notice it. This pass looks for those, and then
lets the run keep one object for all mentions.

The analysis ignores the order of statements. If it errs, a run stores objects that it could have built again.
"""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any

from konik.api.programs import tree, walker
from konik.sdk.compiler import catalog, effects, ir
from konik.sdk.compiler.ir import Constant, Variable
from konik.sdk.compiler.translation.module import digested_json
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import COMPARISON, Operation, Reach, Use, classes_in
from konik.sdk.compiler.types import Annotation, is_immutable
from konik.sdk.values.records import is_record, library_of, record_of

Objects = set[int | str]
"""What an expression can give: objects of the module by their `id`, and the three groups below."""

_MADE = "an object that the run has made"
_ARRIVED = "an input, or the output of a step"
_CONTAINED = "anything that a collection, a record or an argument holds"

GUARD = "%unchanged"
"""Starts the id of each function of `module_changes.py`. It returns its argument."""

_PICKING_FUNCTIONS = frozenset({"min", "max", "next", "sum", "random.choice", "copy.copy", "dict.fromkeys"})
_PICKING_METHODS = frozenset({"get", "pop", "popleft", "setdefault"})


class Identities:
    """Follows the objects of the module through a translated workflow."""

    def __init__(self, to: Translator) -> None:
        self._to = to
        functions = to.module.functions
        bodies = [each.body for each in to.threads]
        self._nodes: dict[str | None, list[tree.Node]] = {None: list(walker.walk(bodies))}
        self._nodes.update({id: list(walker.walk(each)) for id, each in functions.items()})
        # The stored keys of equal objects are numbered in this order.
        self._constants = walker.find([*reversed(functions.values()), *reversed(bodies)], Constant)
        self._first = {id(each.value): each for each in self._constants}
        self._values = {id(each.value): each.value for each in self._constants}
        self._inside = {id(each.value): self._mentioned(each.code) for each in self._constants}
        kinds = set(map(type, self._values.values()))
        self._compared_by_id = {kind for kind in kinds if is_record(kind) and not record_of(kind).has_eq}
        self._methods = _called_through_classes(to.module.classes.values())
        self._parameters = {name for each in functions.values() for name in each.parameters}
        self._held = defaultdict[Hashable, Objects](set, {each: {_ARRIVED} for each in to.inputs})
        """By variable, and by a tuple for a function's parameter or result."""
        self._contained: Objects = {each for inside in self._inside.values() for each in inside}
        for method in self._methods:
            self._contained |= self._mentioned(functions[method].defaults)
            self._held.update({("parameter", name): {_CONTAINED} for name in functions[method].parameters})
        self._inserted: Objects = set()
        """What a mutation can have put into an existing object."""
        size = -1
        while self._constants and size != (size := self._size()):
            for function, nodes in self._nodes.items():
                for node in nodes:
                    self._follow(node, function)

    def _size(self) -> int:
        return sum(map(len, (self._contained, self._inserted, *self._held.values())))

    def _mentioned(self, code: walker.Code) -> Objects:
        found: Objects = {id(each.value) for each in walker.find(code, Constant)}
        return found & self._values.keys()

    def _follow(self, node: tree.Node, function: str | None) -> None:
        kept: Sequence[tree.Expression] = []
        match node:
            case tree.Assign(target, value) | tree.Let(target, value):
                self._store(target, self._objects(value))
            case ir.For(target=target, iterable=iterable):
                self._store(target, self._parts(self._objects(iterable)))
            case tree.Comprehension(_, element, clauses):
                kept = [element.key, element.value] if isinstance(element, tree.Pair) else [element]
                for clause in clauses:
                    self._store(clause.target, self._parts(self._objects(clause.iterable)))
            case tree.Display(items) | tree.NewException(_, items) | tree.InitializeException(_, items):
                kept = items
            case tree.LambdaExpression(_, body):
                kept = [body]
            case tree.DictDisplay(pairs) | tree.Keywords(_, pairs):
                kept = [part for pair in pairs for part in (pair.key, pair.value)]
            case tree.New(_, fields) | tree.Restore(_, fields) | tree.Validate(_, fields):
                kept = list(fields.values())
            case tree.BuiltInCall(name, arguments, keywords):
                kept = [*(arguments if name in _PICKING_FUNCTIONS else ()), *keywords.values()]
            case tree.MethodCall(receiver, name, arguments, keywords):
                kept = [*arguments, *keywords.values(), *([] if name in catalog.METHODS else [receiver])]
                for each in kept if name in effects.MUTATORS else ():
                    self._inserted |= (objects := self._objects(each)) | self._parts(objects)
            case tree.FunctionCall(_, _, keywords):
                for name, each in keywords.items():
                    self._held["parameter", name] |= self._objects(each)
            case tree.Return(value):
                self._held["result", function] |= self._objects(value)
                kept = [value] if function in self._methods else []
            case _:
                pass
        for each in kept:
            self._contained |= self._objects(each)

    def _store(self, target: tree.Assignable, objects: Objects) -> None:
        match target:
            case Variable():
                self._held[target] |= objects
            case tree.Unpack(targets):
                for each in targets:
                    self._store(each, self._parts(objects))
            case tree.StarTarget(inner):
                self._store(inner, {_MADE})
            case _:
                self._contained |= objects
                self._inserted |= objects

    def _objects(self, code: tree.Expression) -> Objects:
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
            case tree.StepOutput():
                return {_ARRIVED}
            case ir.Sensitivity(code=inner) | tree.Let(_, inner) | tree.InPlaceOp(_, inner):
                return self._objects(inner)
            # This is `ir.last_of`.
            case tree.Item(tree.TupleDisplay([*_, last]), -1):
                return self._objects(last)
            case tree.Choose(_, then, otherwise):
                return self._objects(then) | self._objects(otherwise)
            case tree.AndOp(choices) | tree.OrOp(choices):
                return {each for choice in choices for each in self._objects(choice)}
            case tree.Item(_, tree.SliceIndex()):
                return {_MADE}
            case tree.Item(owner) | tree.Attribute(owner):
                return self._parts(self._objects(owner))
            case tree.MethodCall(owner, name, arguments) if name in _PICKING_METHODS:
                return self._parts(self._objects(owner)) | self._objects(tree.OrOp(arguments[1:]))
            case tree.MethodCall(_, name) if name not in catalog.METHODS:
                return {_CONTAINED}
            case tree.BuiltInCall(name) if name in _PICKING_FUNCTIONS:
                return {_CONTAINED}
            case tree.FunctionCall(function, [inner]) if function.startswith(GUARD):
                return self._objects(inner)
            case tree.FunctionCall(function):
                return set(self._held["result", function])
            case _:
                return set() if ir.is_literal(code) else {_MADE}

    def _parts(self, owners: Objects) -> Objects:
        properties = (id for entry in self._to.module.classes.values() for id in entry.get("properties", {}).values())
        found = self._inserted.union(*(self._held["result", id] for id in properties))
        for owner in owners:
            found |= self._inside[owner] if isinstance(owner, int) else {_ARRIVED if owner == _ARRIVED else _CONTAINED}
        return found

    def _of_module(self, objects: Objects) -> set[int]:
        reached = objects | self._contained if _CONTAINED in objects else objects
        return {each for each in reached if isinstance(each, int)}

    # What the workflow can notice

    @property
    def has_constants(self) -> bool:
        return bool(self._constants)

    def changed_by(self, node: tree.Node) -> list[tuple[tree.Expression, list[Constant]]]:
        """Each receiver of the node's changes that may be an object of the module, with those objects."""
        found: list[tuple[tree.Expression, list[Constant]]] = []
        for receiver, member in _mutations_of(node):
            # A change makes its object count as read whole, so one that is read in part has none.
            reached = self._of_module(self._objects(receiver)) - self._to.module.read_parts.keys()
            first = (each for key, each in self._first.items() if key in reached) if reached else ()
            if constants := [each for each in first if can_change(each.value, member)]:
                found.append((receiver, constants))
        return found

    def is_noticed(self) -> bool:
        """Whether a comparison can tell an object of the module from a copy. Refuses one that no run can decide."""
        is_noticed = False
        for use in self._to.uses if self._constants else ():
            if use.operation is Operation.IDENTITY:
                left, right = (self._of_module(self._objects(each)) for each in use.operands)
                is_noticed |= bool(left & right)
            elif use.operation in COMPARISON:
                is_noticed |= any(use.reach(kind) for kind in self._compared_by_id)
            for one, other in (use.operands, use.operands[::-1]) if use.operands else ():
                self._refuse_copies(use, one, other)
        return is_noticed

    def _refuse_copies(self, use: Use, constant: tree.Expression, other: tree.Expression) -> None:
        """A value that crosses a step is a copy, so whether the sender had the module's object is lost."""
        ids = {each for each in self._objects(constant) if isinstance(each, int)}
        if use.operation is Operation.IDENTITY:
            kinds = {kind for kind in (type(self._values[each]) for each in ids) if is_record(kind)}
        else:
            inside = ids.union(self._mentioned(constant), *(self._inside[each] for each in ids))
            kinds = {type(self._values[each]) for each in inside if isinstance(each, int)} & self._compared_by_id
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
        nested = {id(part) for each in self._constants for part in _held_by(each)}
        counts = Counter(id(part.value) for each in self._first.values() for part in _held_by(each))
        named = {id(each.value) for each in self._constants if id(each) not in nested}
        keys, equals = dict[int, str](), Counter[str]()
        for value, constant in self._first.items():
            if value in named or counts[value] > 1:
                # A run that migrates keeps the object for as long as the module has an equal one.
                digest = hashlib.blake2b(digested_json(constant, ir.as_json), digest_size=8).hexdigest()
                equals[digest] += 1
                keys[value] = f"{digest}-{equals[digest]}"
        for constant in {id(each): each for each in self._constants}.values():
            if isinstance(new := constant.code, tree.New) and library_of(type(constant.value)) == "pydantic":
                constant.code = tree.Restore(new.class_id, new.fields, False)  # Validation would copy its lists.
            if id(constant.value) in keys:
                constant.code = tree.SharedConstant(keys[id(constant.value)], constant.code)


def _called_through_classes(entries: Iterable[dict[str, Any]]) -> set[str]:
    """The functions that no call names, so that their arguments and results cannot be followed."""
    found = set[str]()
    for entry in entries:
        for id in (*entry.get("methods", {}).values(), *entry.get("properties", {}).values()):
            found |= {id, id.removesuffix(" of an instance")}
        found.update(each[key] for each in entry.get("fields", ()) for key in ("factory", "reset") if key in each)
    return found


def _held_by(constant: Constant) -> list[Constant]:
    """The constants directly inside a constant."""
    nodes = walker.walk(constant.code, descend=lambda node: not isinstance(node, Constant))
    return [each for each in nodes if isinstance(each, Constant)]


def _mutations_of(node: tree.Node) -> Iterator[effects.Mutation]:
    """Leaves out `+=` and the like on a variable that only holds immutable values."""
    for each in effects.mutations_of(node):
        if not isinstance(it := each.receiver, Variable) or not all(map(is_immutable, it.assigned_types or [it.type])):
            yield each


def can_change(value: object, member: str) -> bool:
    if is_record(kind := type(value)):
        return member in record_of(kind).fields and not record_of(kind).is_frozen
    return issubclass(kind, list | dict | set) and hasattr(value, member)


def _has(annotation: Annotation, kind: type) -> bool:
    """An untyped value that has arrived holds no record."""
    return any(each is not object and each in kind.__mro__ for each in classes_in(annotation, Operation.DEEP_COPY))
