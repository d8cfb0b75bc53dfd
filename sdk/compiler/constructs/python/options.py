"""Follows the options of the classes in the class table, or refuses the operations that they change.

A class gets only what the workflow's operations can reach. An option that a workflow never meets therefore changes
neither its programs nor its fingerprint.
"""

import ast
import enum
import inspect
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any

from konik.api.programs import tree, walker
from konik.api.programs.tree import Expression
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks import class_options
from konik.sdk.compiler.checks.class_options import COPYING, DUMPING, Difference, owner_of
from konik.sdk.compiler.ir import Variable
from konik.sdk.compiler.translation.module import NotData, is_same
from konik.sdk.compiler.translation.operands import Known
from konik.sdk.compiler.translation.translator import NeedsInlining, Translator
from konik.sdk.compiler.translation.uses import COMPARISON, Operation, Reach, Use
from konik.sdk.compiler.types import is_exception_class
from konik.sdk.errors import ValueConversionError, WorkflowError
from konik.sdk.released_bytecode import assigns_attribute
from konik.sdk.values import schema
from konik.sdk.values.codec.classes import RecordShape, Slot
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import MISSING, Field, is_record, library_of, record_of
from konik.sdk.values.schema import has_sealed_default

_GUARDS = {
    Operation.TEXT: ("__repr__", "__str__"),
    Operation.EQUALITY: ("__eq__",),
    Operation.ORDER: ("__lt__",),
    Operation.HASH: ("__hash__",),
    Operation.REPLACEMENT: ("__init__",),
    Operation.ASSIGNMENT: ("__setattr__",),
    Operation.COPY: ("__copy__",),
    Operation.DEEP_COPY: ("__deepcopy__",),
    Operation.DUMP: ("dump_hook",),
    Operation.JSON_DUMP: ("dump_hook",),
}
"""The marks in the class table with which an operation raises Unsupported in a run."""

_ACTIONS = {
    Operation.TEXT: "print",
    COMPARISON: "compare, sort or hash",
    Operation.REPLACEMENT: "replace fields of",
    Operation.ASSIGNMENT: "assign to",
    COPYING: "copy",
    DUMPING: "dump",
}


class Options:
    def __init__(self, to: Translator) -> None:
        self._to = to
        self._declared = to.uses[: to.own_uses]
        self._implemented = set[tuple[type, Operation]]()
        self._failures: dict[type, list[Difference]] = {}

    def _classes(self) -> list[type]:
        return [kind for kind in self._to.module.class_ids if not is_exception_class(kind)]

    def implement(self) -> bool:
        """Adds functions to the classes that need them. Returns whether it did, because those name further members."""
        functions = len(self._to.module.functions)
        for kind in self._classes():
            for operation, implement in _IMPLEMENTATIONS.items():
                uses = (use for use in self._to.uses if use.operation is operation)
                if (kind, operation) not in self._implemented and any(use.reach(kind) for use in uses):
                    self._implemented.add((kind, operation))
                    self._failures.setdefault(kind, []).extend(implement(kind, self._to))
        return len(self._to.module.functions) > functions

    def check(self) -> None:
        """Refuses an operation on a class that the annotations name. If they leave it open, the run decides."""
        for use in self._declared:
            if use.operation is Operation.TEXT and defaultdict in use.certain_classes():
                raise use.source.error(use.node, "a run cannot print a defaultdict. Write dict(…) around it")
        for kind in self._classes():
            entry = self._to.module.entry(kind)
            # A run refuses these already.
            guarded = {*entry.get("unsupported", ()), *(["dump_hook"] if entry.get("dump_hook") else [])}
            found = [*self._failures.get(kind, ()), *self._differences(kind)]
            for use in (use for use in self._to.uses if not use.is_logged):
                marks = _GUARDS.get(use.operation, ())
                causes = [each.cause for each in found if use.operation in each.operations]
                if use.operation is Operation.REPLACEMENT and is_record(kind):
                    causes += _wrong_keywords(kind, use)
                    causes += [f"the constructor of {kind.__name__}"] if "__init__" in guarded else []
                if not marks or not causes or not (reach := use.reach(kind)):
                    continue
                is_guarded = marks[0] in guarded
                if use.operation is Operation.TEXT and "__str__" in entry.get("methods", ()):
                    marks = ("__repr__",)
                    if kind not in self._to.module.plain_classes or not use.needs_repr(kind):
                        reach = Reach.POSSIBLE  # Only a run knows which of the two is called.
                if reach is Reach.DECLARED and any(use is each for each in self._declared):
                    action = next(text for operations, text in _ACTIONS.items() if use.operation in operations)
                    message = f"a workflow cannot {action} a {kind.__name__}, because workflows do not support "
                    message += f"{causes[0]}. Use the fields directly, or {self._alternative(kind, use)}"
                    if not is_guarded or kind in use.certain_classes():
                        raise use.source.error(use.node, message)
                if is_guarded:
                    continue
                if marks == ("dump_hook",):
                    entry["dump_hook"] = True
                else:
                    entry["unsupported"] = sorted({*entry.get("unsupported", ()), *marks})
            if is_record(kind):
                self._check_unset_fields(kind)

    def _alternative(self, kind: type, use: Use) -> str:
        if kind not in self._to.module.plain_classes:
            return "move this into a @task"
        return "define __repr__" if use.operation is Operation.TEXT else "write a method that does this"

    def _differences(self, kind: type) -> Iterator[Difference]:
        if kind in self._to.module.plain_classes:
            yield from class_options.plain_differences(kind)
        if not is_record(kind):
            return
        yield from class_options.differences(kind)
        if any(other is not kind and _generic_model(other) is _generic_model(kind) for other in self._classes()):
            yield Difference(COMPARISON, f"pydantic's rule of ignoring the type arguments of {kind.__name__}")

    def _check_unset_fields(self, kind: type) -> None:
        """A run has None in a field that the constructor leaves out, and Python has no attribute."""
        if not any(use.operation is Operation.CONSTRUCTION and kind in use.types for use in self._declared):
            return
        for name, field in record_of(kind).fields.items():
            if field.is_given or field.default is not MISSING or field.factory or is_assigned_by(kind, name):
                continue
            named = [use for use in self._to.members if use.name == name]
            if any(isinstance(getattr(use.node, "ctx", None), ast.Store) for use in named):
                continue
            readers = [use for use in self._declared if use.operation in COMPARISON | Operation.TEXT]
            places = [(use.source, use.node) for use in named if use.owner is kind]
            places += [(x.source, x.node) for x in readers if not x.is_logged and x.reach(kind) is Reach.DECLARED]
            for source, node in places:
                raise source.error(node, f"nothing assigns {kind.__name__}.{name}. Give the field a default")


def is_assigned_by(kind: type, name: str) -> bool:
    """Whether a method of the class assigns to an attribute of this name."""
    members = (inspect.unwrap(getattr(member, "__func__", member)) for _, member in own_members(kind))
    return any(inspect.isfunction(each) and assigns_attribute(each.__code__, name) for each in members)


def _generic_model(kind: type) -> type:
    return getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind


def _wrong_keywords(kind: type, use: Use) -> list[str]:
    """A run takes each keyword of `replace` as the name of a field, and Python passes it to the constructor."""
    fields = record_of(kind).fields.values() if library_of(kind) in ("dataclasses", "attrs") else ()
    named = [each for each in fields if {each.name, each.argument} & set(use.keywords)]
    return [
        f"the option `{'alias' if each.is_given else 'init'}` of {kind.__name__}.{each.name}"
        for each in named
        if not each.is_given or each.argument != each.name
    ]


def _step_free[C: walker.Code](translate: Callable[[], C], to: Translator) -> C | None:
    """Translates code that the workflow does not spell out. None if programs cannot run it."""
    uses = len(to.members)
    with suppress(WorkflowError, NeedsInlining, NotData), to.within(thread=None):
        return translate()
    del to.members[uses:]
    return None


def _call(function: object, to: Translator, *arguments: Variable) -> Expression:
    return to.call(function, to.context.calls[0].tree, *arguments).code


# Text


def _add_texts(kind: Any, to: Translator) -> Iterator[Difference]:
    instance = Variable("self", None, kind)
    methods = _enum_texts(kind, instance) if issubclass(kind, enum.Enum) else _record_texts(kind, instance, to)
    for name, text in methods:
        if isinstance(text, Difference):
            yield text
        elif name not in dict(own_members(kind)) and name not in to.module.entry(kind).get("unsupported", ()):
            id = to.module.add_function(f"{kind.__name__}.{name}", ["self"], tree.Return(text))
            to.module.entry(kind).setdefault("methods", {})[name] = id


def _enum_texts(kind: type[enum.Enum], instance: Variable) -> Iterator[tuple[str, Expression | Difference]]:
    """An enum can borrow its text, as in `__str__ = str.__str__`. It has few members, so a table can hold theirs."""
    members = {name: each for name, each in own_members(kind) if inspect.isfunction(each)}
    is_plain = issubclass(kind, enum.ReprEnum)
    expected: dict[str, Callable[[enum.Enum], str]] = {
        "__str__": lambda each: str(each.value) if is_plain else f"{kind.__name__}.{each.name}",
        "__repr__": lambda each: f"<{kind.__name__}.{each.name}: {each.value!r}>",
    }
    for name, text in expected.items():
        texts = {} if name in members else {each.name: getattr(each, name)() for each in kind}
        if any(texts[each.name] != text(each) for each in kind if texts):
            pairs = [tree.Pair(*each) for each in texts.items()]
            table = tree.Item(tree.DictDisplay(pairs), tree.Attribute(instance, "name"))
            # A Flag also has values that combine members, which no table can list.
            is_open = issubclass(kind, enum.Flag)
            yield name, Difference(Operation.TEXT, f"the {name} of {kind.__name__}") if is_open else table
    if "__format__" not in members and not is_plain and kind.__format__ is not enum.Enum.__format__:
        yield "__format__", Difference(Operation.TEXT, f"the __format__ of {kind.__name__}")


def _record_texts(kind: Any, instance: Variable, to: Translator) -> Iterator[tuple[str, Expression | Difference]]:
    """The methods for a class whose text is not its name and its fields, each by its `repr`."""
    library, owner = library_of(kind), owner_of(kind, "__repr__")
    name = kind.__name__
    shown: dict[str, Any] = {}
    if library == "pydantic":
        shown = {each: info.wrapped_property for each, info in kind.model_computed_fields.items() if info.repr}
    elif library not in ("dataclasses", "attrs") or "__repr__" in dict(own_members(kind)):
        return
    elif not is_record(owner) or (library_of(owner) == "attrs" and not _prints_qualified_name(owner)):
        yield "__repr__", Difference(Operation.TEXT, f"the option `repr` of {kind.__name__}")
        return
    elif library_of(owner) == "attrs":
        name = kind.__qualname__.rpartition(">.")[2]
        shown = {each.name: each.repr for each in owner.__attrs_attrs__ if callable(each.repr)}  # type: ignore[attr-defined]
    else:
        name = kind.__qualname__
    fields = _shown_fields(kind if library == "pydantic" else owner)
    if name == kind.__name__ and not shown and fields == _shown_fields(kind):
        return
    parts: list[list[str | tree.FormatField]] = []
    for each in dict.fromkeys([*fields, *shown]):
        text = _field_text(kind, each, shown.get(each), instance, to)
        if text is None or to.module.entry(kind).get("keeps_extra"):
            yield "__repr__", Difference(Operation.TEXT, f"the code that prints {kind.__name__}.{each}")
            return
        parts.append([f"{each}=", text])

    def joined(separator: str) -> list[str | tree.FormatField]:
        return [piece for part in parts for piece in (separator, *part)][1:]

    yield "__repr__", tree.FString([f"{name}(", *joined(", "), ")"])
    if library == "pydantic":
        yield "__str__", tree.FString(joined(" "))


def _prints_qualified_name(kind: Any) -> bool:
    """attrs does not record its option `repr_ns`. An object without a class shows which name the method asks for."""
    try:
        kind.__repr__(type("Classless", (), {"__class__": None})())
    except AttributeError as error:
        return error.name == "__qualname__"
    return False


def _shown_fields(kind: type) -> list[str]:
    return [name for name, field in record_of(kind).fields.items() if field.is_shown]


def _field_text(kind: type, name: str, custom: Any, instance: Variable, to: Translator) -> tree.FormatField | None:
    """`custom` is the property of a computed field, or the function that attrs prints a field with."""
    if custom is None:
        return tree.FormatField(tree.Attribute(instance, name), "r")
    if library_of(kind) == "pydantic":
        if not isinstance(custom, property):
            return None
        return _step_free(lambda: tree.FormatField(_call(custom.fget, to, instance), "r"), to)
    value = to.local(record_of(kind).fields[name].type)
    read = tree.Let(value, tree.Attribute(instance, name))
    return _step_free(lambda: tree.FormatField(ir.last_of(read, _call(custom, to, value))), to)


# Defaults


def _add_resets(kind: Any, to: Translator) -> Iterator[Difference]:
    """`replace` calls the constructor, which gives the fields that it does not take their defaults."""
    for entry in to.module.entry(kind).get("fields", ()):
        field = record_of(kind).fields[entry["name"]]
        # `replace` keeps a field that the constructor takes. One without a default has nothing to be reset to.
        if field.is_given or (field.default is MISSING and field.factory is None):
            continue
        if not add_default(kind, field, entry, "reset", to):
            yield Difference(Operation.REPLACEMENT, f"the default of {kind.__name__}.{field.name}")


def add_default(kind: type, field: Field, entry: dict[str, Any], key: str, to: Translator) -> bool:
    """Names a function that gives the field's default in its entry. False if programs cannot compute that."""
    if has_sealed_default(field):
        return False
    code = _step_free(lambda: tree.Return(default_of(kind, field, to.context.calls[0].tree, to)), to)
    if code is not None:
        entry[key] = to.module.add_function(f"{kind.__name__}.{field.name}", [], code)
    return code is not None


def default_of(kind: type, field: Field, node: ast.AST, to: Translator) -> Expression:
    if field.factory is not None:
        return to.call(field.factory, node).code
    code = to.code(Known(field.default), node)
    return ir.fresh(code) if hasattr(kind, "__pydantic_validator__") and not _is_hashable(field.default) else code


def _is_hashable(value: object) -> bool:
    """pydantic copies any other default for each instance."""
    try:
        hash(value)
    except TypeError:
        return False
    return True


def _add_validation(kind: Any, to: Translator) -> list[Difference]:
    """What pydantic does when it builds the class, also as a part of another."""
    uses = (use for use in to.uses if use.operation is Operation.CONSTRUCTION)
    built, entry = [use.types for use in uses if use.reach(kind) is Reach.DECLARED], to.module.entry(kind)
    is_nested = any(kind not in types for types in built)
    if is_nested and (setting := class_options.config_of(kind).get("revalidate_instances", "never")) != "never":
        entry["revalidate"] = setting
    for name, info in class_options.pydantic_fields(kind).items() if is_nested else ():
        is_refused = record_of(kind).fields[name].written != name and "revalidate" not in entry  # for its other key
        if info.validation_alias not in (None, name) and not is_refused:
            entry["validation_alias"] = True
    if built and library_of(kind) == "pydantic":
        shape = shape_of(kind, Dialect.JSON)
        assert isinstance(shape, RecordShape)
        for slot, described in zip(shape.slots.values(), entry["fields"], strict=True):
            if "default" in described and "factory" not in described and not _survives(slot, described["default"], to):
                add_default(kind, slot.field, described, "factory", to)
    return []


def _survives(slot: Slot, document: Any, to: Translator) -> bool:
    """Whether the codec can give the field its default. It converts that to the field's type, and pydantic does not."""
    default = schema.constant_default(slot.field)
    if is_record(type(default)) and _is_named(default, to):  # The workflow can compare it with the module's object.
        return False
    with suppress(ValueConversionError):
        return not slot.shape.is_decoded or is_same(slot.shape.read(document, exact=False), default)
    return False


def _is_named(value: object, to: Translator) -> bool:
    return any(each.value is value for each in walker.find(to.bodies(), ir.Constant))


_IMPLEMENTATIONS: dict[Operation, Callable[[Any, Translator], Iterable[Difference]]] = {
    Operation.TEXT: _add_texts,
    Operation.REPLACEMENT: _add_resets,
    Operation.CONSTRUCTION: _add_validation,
}
