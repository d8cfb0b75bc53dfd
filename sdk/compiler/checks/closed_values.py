"""Finds operations on values that a run can only pass on, such as a URL, and those that need a class's operators."""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import PurePath
from typing import Annotated, Any, NamedTuple

from konik.api.programs import tree, walker
from konik.api.programs.special_methods import UNRELATED_TO_ITEMS
from konik.sdk.compiler import catalog, effects, ir
from konik.sdk.compiler.checks.bindings import BoundValues
from konik.sdk.compiler.checks.class_options import OPERATORS
from konik.sdk.compiler.translation.translator import NeedsSpecialMethods, Translator
from konik.sdk.compiler.translation.uses import Operation, Use
from konik.sdk.compiler.types import Annotation, class_of, element_of
from konik.sdk.errors import TaskSignatureError
from konik.sdk.values import schema
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.models import ModelShape
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.paths import PATHS, opaque_name
from konik.sdk.values.records import library_of
from konik.sdk.values.type_tree import Marked, Opaque, Type, walk

_ANY = OPERATORS - {"__format__", "__setattr__"}
"""A class that has one of these gets no arithmetic."""
_ITEMS = _ANY - UNRELATED_TO_ITEMS
"""A named tuple that has one of these gets no items and no iteration. For other classes, `_ANY` applies there too."""
_ASSIGNMENT = frozenset({"__setattr__"})
_DEEP = Operation.TEXT | Operation.HASH | Operation.DUMP
_INSTEAD = "Call a named method, or annotate the variable if it has no annotation"
_NONE = frozenset[str]()
_ORDER, _EQUALITY = frozenset({"__lt__", "__le__", "__gt__", "__ge__"}), frozenset({"__eq__", "__ne__"})
_TRUTH = frozenset({"__bool__", "__len__"})
_OF_FUNCTIONS = {
    **dict.fromkeys(("abs", "int", "float", "round"), _ANY),
    **dict.fromkeys("len list tuple set enumerate reversed iter any all dict frozenset".split(), _ITEMS),
    **dict.fromkeys(("str", "repr", "format", "json.dumps"), _NONE),
    "bool": _TRUTH,
}
_ALWAYS_OPEN = {name.rpartition(".")[2] for name in catalog.TYPES} - {"deque", "Path", "PurePath"}
_OF_AGGREGATES = {"sum": _ANY, "sorted": _ORDER, "min": _ORDER, "max": _ORDER}


class _SerializedField(NamedTuple):
    model: type
    name: str


class ClosedValues:
    def __init__(self, values: BoundValues, to: Translator) -> None:
        self._values, self._module = values, to.module
        self._fallbacks = to.fallbacks
        types = [field.type for record in values.types.classes.values() for field in record.fields]
        for annotation in filter(None, to.arrivals):
            with suppress(TaskSignatureError):
                types.append(values.types.parse(schema.describe(annotation, lambda kind: kind.__name__)))
        types += (values.types.parse(each.described) for each in walker.find(to.bodies(), tree.EncodedConstant))
        self._opaque = _opaque_names(types)
        self._serialized = set(_serialized_fields(to))
        if any(each.name == "collections.deque" for each in walker.find(to.bodies(), tree.BuiltInCall)):
            self._opaque.discard("deque")  # One that the run has made is open.

    def problems(self, node: tree.Node) -> Iterator[str]:
        yield from self._of_paths(node)
        if self._serialized:
            yield from self._of_serialized_fields(node)
        for annotation, methods in self._operands(node, self._values.type_of):
            if (kind := class_of(annotation)) is None:
                continue
            needed = _ANY if methods is _ITEMS and not issubclass(kind, tuple) else methods
            if self._is_opaque(kind):
                yield _only_passed_on(kind)
            elif id(node) in self._fallbacks:
                continue
            elif lacking := sorted(needed.intersection(self._entry(kind).get("unsupported", ()))):
                if methods in (_ANY, _ITEMS, _TRUTH) and kind not in self._module.traced:
                    raise NeedsSpecialMethods(kind)
                advice = "Assign the field in a @task" if methods is _ASSIGNMENT else _INSTEAD
                yield f"a run cannot call the {' or '.join(lacking)} of {self._entry(kind)['name']}. {advice}"
        if isinstance(node, tree.MethodCall) and node.name in ("model_dump", "model_dump_json"):
            if node.name == "model_dump_json" or node.keywords.get("mode") == "json":
                class_id = self._module.class_ids.get(class_of(self._values.type_of(node.receiver)), "")
                record = self._values.types.classes.get(class_id)
                for name in _opaque_names([each.type for each in record.fields] if record else []):
                    yield f"a run cannot write the {name} in this model as JSON. Pass the model to a @task"

    def problems_inside(self, use: Use) -> Iterator[str]:
        """Printing, hashing or dumping a value also looks into its fields and items."""
        if use.operation & _DEEP:
            kinds = (each for each in use.certain_classes() if each not in self._values.uncertain)
            yield from map(_only_passed_on, filter(self._is_opaque, kinds))

    def _of_paths(self, node: tree.Node) -> Iterator[str]:
        """Finds what a run can do with other values, but not with a path."""
        match node:
            case tree.MethodCall(value, name) if name not in catalog.PATH_METHODS:
                problem = f"call .{name}() of a path. Move this into a @task"
            case tree.Attribute(value, name) if name not in catalog.PATH_ATTRIBUTES:
                problem = f"read .{name} of a path. Move this into a @task"
            case tree.BuiltInCall("type", [value]):
                problem = "tell the class of a path. Use isinstance()"
            case _:
                return
        if class_of(self._values.type_of(value)) in PATHS:
            yield f"a run cannot {problem}"

    def _of_serialized_fields(self, node: tree.Node) -> Iterator[str]:
        """A run has only the JSON of such a field, whatever its declared type is."""
        for annotation, _ in self._operands(node, self._type_with_field):
            for note in getattr(annotation, "__metadata__", ()):
                if isinstance(note, _SerializedField):
                    problem = f"pydantic serializes {note.model.__name__}.{note.name} itself, so a run can only pass"
                    yield f"{problem} it on, or test it with `is None`. Use it in a @task"

    def _type_with_field(self, code: walker.Code) -> Annotation:
        field = self._values.field_of(code)
        return Annotated[object, _SerializedField(*field)] if field and field in self._serialized else None

    def _is_opaque(self, kind: type) -> bool:
        return kind not in PATHS and (opaque_name(kind.__name__, kind) in self._opaque or issubclass(kind, PurePath))

    def _entry(self, kind: Any) -> dict[str, Any]:
        return self._module.classes.get(self._module.class_ids.get(kind, ""), {})

    def _operands(
        self, node: tree.Node, type_of: Callable[[walker.Code], Annotation]
    ) -> list[tuple[Annotation, frozenset[str]]]:
        """Returns the type of each value that the node looks into, with the special methods that Python could call."""
        match node:
            case tree.BinaryOp("%", str(), value) | tree.FormatField(value) | tree.Attribute(value):
                is_tested = isinstance(node, tree.Attribute) and node.name == "__class__"
                return [] if is_tested else [(type_of(value), _NONE)]
            case tree.Assign(tree.Attribute(owner)):
                return [(type_of(owner), _ASSIGNMENT)]
            case tree.BinaryOp(_, left, right) | tree.InPlaceOp(_, left, right):
                return [(type_of(left), _ANY), (type_of(right), _ANY)]
            case tree.Compare("in" | "not in", item, value):
                is_compared = class_of(type_of(item)) is class_of(element_of(type_of(value)))
                return [(type_of(item), _EQUALITY if is_compared else _NONE), (type_of(value), _ITEMS)]
            case ir.If(value) | ir.While(value) | tree.Choose(value) | tree.UnaryOp("not", value):
                return [(type_of(value), _TRUTH)]
            case tree.AndOp([*tested, _]) | tree.OrOp([*tested, _]):
                return [(type_of(each), _TRUTH) for each in tested]
            case tree.UnaryOp(_, value):
                return [(type_of(value), _ANY)]
            case tree.IsInstance(value, classes) if list(classes) != ["NoneType"]:
                return [(type_of(value), _NONE)]
            case tree.MethodCall(value):
                return [(type_of(value), _NONE)]
            case ir.For(_, value) | tree.ForClause(_, value) | tree.Item(value) | tree.Star(value):
                return [(type_of(value), _ITEMS)]
            case tree.Compare("==" | "!=" | "<" | "<=" | ">" | ">=" as symbol, left, right) if right is not None:
                return [(type_of(each), _EQUALITY if symbol in ("==", "!=") else _ORDER) for each in (left, right)]
            case tree.BuiltInCall(name, [value]) if name in _OF_FUNCTIONS:
                return [(type_of(value), _OF_FUNCTIONS[name])]
            case tree.BuiltInCall(name, [first, *others], keywords) if name in _OF_AGGREGATES and "key" not in keywords:
                is_pair = others and name != "sum"
                item = type_of(first) if is_pair else element_of(type_of(first))
                starts = [(type_of(start), _ANY) for start in (*others, *keywords.values()) if name == "sum"]
                return [(type_of(first), _NONE), (item, _OF_AGGREGATES[name]), *starts]
            case tree.BuiltInCall("zip", given):
                return [(type_of(each), _ITEMS) for each in given]
            case _:
                return []


def _serialized_fields(to: Translator) -> Iterator[_SerializedField]:
    """Leaves out the fields that the workflow may replace, because the value that it puts there is open."""
    replaced = {keyword for use in to.uses if use.operation is Operation.REPLACEMENT for keyword in use.keywords}
    for node in walker.walk(to.bodies()):
        replaced.update(mutation.member for mutation in effects.mutations_of(node))
        if isinstance(node, tree.MethodCall) and node.name == "model_copy":
            replaced.update(pair.key for pair in walker.find(node, tree.Pair) if isinstance(pair.key, str))
    for kind in to.module.class_ids:
        shape = shape_of(kind, Dialect.JSON) if library_of(kind) == "pydantic" else None
        if isinstance(shape, ModelShape):
            for field, inner in shape.slots.values():
                if type(inner) is Delegated and field.name not in replaced:
                    yield _SerializedField(kind, field.name)


def _only_passed_on(kind: type) -> str:
    plain = next((each.__name__ for each in (dict, list, set) if issubclass(kind, each)), None)
    advice = f"copy it into a plain {plain} outside the workflow" if plain else "declare a plain type"
    if hasattr(kind, "is_working_day"):  # The copy of an object of `holidays` would be empty.
        advice = "pass it to a Calendar outside the workflow"
    return f"a run can only pass a {kind.__name__} on, or test it with `is None`. Use it in a @task, or {advice}"


def _opaque_names(types: list[Type]) -> set[str]:
    """Leaves out what is inside an envelope, and the built-in classes. Other values of those classes are open."""
    found = Counter(each.name for each in walk(*types) if isinstance(each, Opaque))
    envelopes = (each for each in walk(*types) if isinstance(each, Marked))
    found -= Counter(each.name for each in walk(*envelopes) if isinstance(each, Opaque))
    return found.keys() - _ALWAYS_OPEN
