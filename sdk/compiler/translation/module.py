"""The classes, helper functions and constants that a workflow's programs use."""

import ast
import enum
import json
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Container, Hashable, Iterable, Sequence
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from types import MappingProxyType, ModuleType
from typing import Any, cast
from uuid import UUID
from zoneinfo import ZoneInfo

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import tree
from konik.sdk.compiler import catalog
from konik.sdk.compiler.ir import DISPLAYS, Constant, as_json, call
from konik.sdk.compiler.types import IMMUTABLE, Annotation
from konik.sdk.errors import TaskSignatureError, ValueConversionError
from konik.sdk.language.class_paths import RAISED_BY_CLUSTER, STANDARD, class_path
from konik.sdk.language.primitives import Failure
from konik.sdk.names import dashed
from konik.sdk.resources import time_zones
from konik.sdk.values import schema, transfers
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.messages import without_unset
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.codec.tags import UNSET
from konik.sdk.values.conversion import to_value
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import (
    STRUCTS,
    UnreadableAnnotation,
    hints_of,
    is_record,
    library_of,
    record_of,
    validation_of,
)


class NotData(Exception):
    """The object exists only at compile time, like a task or a module. A run cannot hold it."""


def has_private_class(value: object) -> bool:
    """Whether the name of its class, such as `_localized_month`, would mean nothing to the user."""
    return type(value).__name__.startswith("_")


class Module:
    """What becomes `WfSpec.module`."""

    def __init__(
        self,
        qualified: Container[str] = (),
        added: Iterable[type] = (),
        built: Iterable[type] = (),
        function_variables: Container[tuple[object, str]] = (),
        traced: Collection[type] = (),
    ) -> None:
        self.added = added
        """Those of `ADDED_SUBCLASSES` that the workflow uses."""
        self.qualified = qualified
        """The paths of the exception classes that cannot have their plain names."""
        self.exception_names: dict[str, str] = {}
        """The name of each exception class in programs and failure edges, by the class's path."""
        self.class_ids: dict[type, str] = {}
        self.classes: dict[str, dict[str, Any]] = {}
        self.function_ids: dict[Hashable, tuple[str | None, object]] = {}
        """By function and the `id` of each compile-time argument. None for a function that has steps, and is therefore
        inlined. The arguments follow, so that no other object can get their ids."""
        self.functions: dict[str, tree.FunctionDefinition] = {}
        self.mutated: dict[str, set[str]] = {}
        """For each function, the parameters whose objects it changes."""
        self.literal_defaults: dict[str, set[str]] = {}
        """For the function of each method, the parameters whose defaults are written as literals."""
        self.result_types: dict[str, Annotation] = {}
        """For each function, the plain class of its results, if they have one."""
        self.dropped_logs: set[str] = set()
        """The places of the log calls for which the programs write no line."""
        self.function_names: dict[Hashable, tuple[str, object]] = {}
        """By its identity, each function that a run can hold, after the name by which it does."""
        self.tables: dict[frozenset[str], type] = {}
        """By their names, the type of the functions of one table."""
        self.function_variables = function_variables
        """The names whose function depends on the run, each after the function that has the name."""
        self.reading_loops = defaultdict[Hashable, set[ast.stmt]](set)
        """For each variable or attribute that holds functions, the loops that read it."""
        self.initializers: dict[object, type] = {}
        """The exception class of each `__init__` that the workflow runs."""
        self.unsendable_classes: set[type] = set()
        """The dataclasses that the workflow builds with an `__init__` which does not take their fields."""
        self.plain_classes: set[type] = set()
        """The classes of the table that no record library has made."""
        self.built_classes = dict.fromkeys(built)
        """The plain classes that the workflow builds, in a stable order. The others need no members."""
        self.traced = traced
        """The classes that an earlier translation has traced to an operation on a value of unknown type."""
        self.special_methods = {kind: {name for name, _ in own_members(kind)} for kind in traced}
        """For each class, the special methods for which an operation tests a value of unknown type."""
        self.candidates: dict[type, list[type]] = {}
        """For a plain class, the built classes that the first call of a method on it has reckoned with."""
        self.attribute_hints: dict[tuple[type, str], Annotation] = {}
        """The annotations that methods of a plain class write, as in `self.jobs: list[Job] = []`."""
        self.attribute_types = defaultdict[tuple[type, str], list[Annotation]](list)
        """The types of the values that the code assigns to each attribute of a plain class."""
        self.read_parts: dict[int, set[Hashable]] = {}
        """By the `id` of an object of the user's module, the keys, indexes or fields that the programs have of it.

        An object that the workflow can read as a whole has no entry.
        """
        self.without_defaults: set[type] = set()
        """The classes that no run builds or decodes. Their entries have no defaults."""

    def describe(self, annotation: Annotation) -> Any:
        """The type as the codec reads it. Raises TaskSignatureError if values of it cannot be stored."""
        return "any" if annotation is None else schema.describe(annotation, self.class_id, self.added)

    def class_id(self, kind: type[object]) -> str:
        """Adds a record, enum or exception class to the class table. Raises TaskSignatureError."""
        if kind not in self.class_ids:
            self.class_ids[kind] = id = unique(kind.__name__, self.class_ids.values())
            try:
                if issubclass(kind, BaseException):
                    self.classes[id] = self._exception(kind)
                else:
                    self.classes[id] = schema.describe_class(kind, self.class_id, self.added)
            except TaskSignatureError, UnreadableAnnotation:
                del self.class_ids[kind]
                raise
        return self.class_ids[kind]

    def add_plain_class(self, kind: type, bases: Sequence[type]) -> str:
        """Adds a plain class and its ancestors to the class table, as yet without fields."""
        if kind not in self.class_ids:
            ids = [self.add_plain_class(base, [each for each in base.__mro__[1:] if each in bases]) for base in bases]
            self.class_ids[kind] = id = unique(kind.__name__, self.class_ids.values())
            options = {"library": "plain", "frozen": False, "eq": False, "order": False}
            self.classes[id] = {"name": kind.__name__, "bases": ids, "kind": "record", **options, "fields": []}
            self.plain_classes.add(kind)
        return self.class_ids[kind]

    def has_missed_candidate(self) -> bool:
        """Whether the code builds a subclass after a call that did not reckon with it, as it can in a loop."""
        calls = self.candidates.items()
        return any(kind in each.__mro__ and each not in known for kind, known in calls for each in self.built_classes)

    def entry(self, kind: type) -> dict[str, Any]:
        return self.classes[self.class_ids[kind]]

    def add_function(self, name: str, parameters: list[str], *body: tree.Statement) -> str:
        self.functions[id := unique(name, self.functions)] = tree.FunctionDefinition(parameters, list(body))
        return id

    def exception_name(self, kind: type[BaseException]) -> str:
        path = class_path(kind)
        return self.exception_names.setdefault(path, path if path in self.qualified else kind.__name__)

    def ambiguous_exceptions(self) -> frozenset[str]:
        """The paths of the classes that share their name with another class of the workflow, or of the cluster."""
        taken = Counter(self.exception_names.values())
        validates = any(library_of(each) == "pydantic" or validation_of(each) for each in self.class_ids)
        for package, names in RAISED_BY_CLUSTER.items():
            # The cluster raises pydantic's errors only for a workflow that has a class to validate.
            taken.update(names if validates or package != "pydantic_core" else ())
        found = self.exception_names.items()
        return frozenset(path for path, name in found if taken[name] > 1 and path != STANDARD + name)

    def _exception(self, kind: type) -> dict[str, Any]:
        is_failure = issubclass(kind, Failure)
        return {
            "kind": "exception",
            "name": kind.__name__,
            "mro": [self.exception_name(each) for each in kind.__mro__[:-1]],
            "failure": dashed(kind.__name__) if is_failure else None,
            "content": self.describe(content_type(kind)) if is_failure else None,
        }

    def constant(self, value: Any) -> tree.Expression:
        """An expression that gives an equal value. Raises NotData."""
        code = self._built(value)
        return code if isinstance(value, IMMUTABLE) else Constant(code, value)

    def _built(self, value: Any) -> tree.Expression:
        kind = type(cast(object, value))
        if kind is int and value.bit_length() >= catalog.INT_BITS_MAX:
            raise NotData(f"an integer of more than {catalog.INT_BITS_MAX - 1} bits")
        if value is None or kind in (bool, int, str):
            return cast(tree.Literal, value)
        # JSON has no literal for infinity or NaN.
        if kind is float:
            return value if math.isfinite(value) else tree.Float(repr(value))
        if kind in (list, tuple):
            return DISPLAYS[kind.__name__](list(map(self.constant, value)))
        if kind in (set, frozenset):
            items = sorted(map(self.constant, value), key=_item_order)
            return call(kind.__name__, tree.ListDisplay(items))
        if kind in (dict, MappingProxyType, Counter, frozendict):
            entries = tree.DictDisplay([tree.Pair(*map(self.constant, each)) for each in value.items()])
            if kind is frozendict:
                return call("frozendict", entries)
            return call("collections.Counter", entries) if kind is Counter else entries
        if kind is defaultdict:
            raise NotData("a defaultdict of the module")
        if callable(value) or isinstance(value, ModuleType) or kind.__module__.startswith("konik.sdk"):
            raise NotData(f"the {kind.__name__} {getattr(value, '__name__', 'object')}")
        try:
            return self._instance(value)
        except UnreadableAnnotation:
            raise NotData(f"this {kind.__name__}") from None
        except (TaskSignatureError, NotData) as error:
            return self._encoded(value, str(error))

    def _encoded(self, value: object, problem: str) -> tree.Expression:
        """A value that programs cannot build, such as one of a `convert` class, is stored as it would travel."""
        try:
            if schema.round_trip_problem(type(value)) is not None:
                raise NotData(problem)
            encoded = self.message(value).SerializeToString(deterministic=True)
            return tree.EncodedConstant(encoded.hex(), self.describe(type(value)))
        except TaskSignatureError, ValueConversionError:
            raise NotData(problem) from None

    def message(self, value: object, declared: Annotation = object) -> VariableValue:
        """Encodes a constant. Raises ValueConversionError, also for a `Stored` or `Sealed` part."""
        with transfers.defining():
            defined = to_value(value, declared)
        sent = to_value(value, declared)
        return sent if sent != without_unset(sent) else defined

    def with_unset(self, fields: dict[str, tree.Expression], given: Container[str]) -> dict[str, tree.Expression]:
        """Returns the fields for a new pydantic model, in which only those that are `given` count as set."""
        unset = " ".join(name for name in fields if name not in given)
        return {**fields, tree.UNSET_KEY: unset} if unset else fields

    def _instance(self, value: object) -> tree.Expression:
        kind = type(value)
        if isinstance(value, enum.Flag):
            return tree.MemberByValue(self.class_id(kind), value.value)
        if isinstance(value, enum.Enum):
            return tree.MemberByName(self.class_id(kind), value.name)
        if is_record(kind):
            return self._record(value)
        if type(value) is bytes:
            return tree.Bytes(value.hex())
        if type(value) is ZoneInfo and value.key in time_zones.names():
            return call("zoneinfo.ZoneInfo", value.key)
        zone = value.tzinfo if isinstance(value, datetime | time) else None
        keywords = {"fold": 1} if isinstance(value, datetime | time) and value.fold else {}
        is_named = isinstance(zone, ZoneInfo) and zone.key in time_zones.names()
        if type(value) is time and is_named:
            fields = [*_clock_fields(value)[:-1], call("zoneinfo.ZoneInfo", str(zone))]
            return tree.BuiltInCall("datetime.time", fields, keywords)
        if kind not in _CONSTRUCTORS or isinstance(zone, ZoneInfo):  # It is stored as it travels, with its fold.
            raise NotData(f"this {kind.__name__}")
        name = kind.__name__ if kind is range else f"{kind.__module__}.{kind.__name__}"
        return tree.BuiltInCall(name, list(map(self.constant, _CONSTRUCTORS[kind](value))), keywords)

    def _record(self, value: object) -> tree.Expression:
        """Its constructor has run, and neither a run nor a worker may change it by running that again."""
        kind = type(value)
        record, shape = record_of(kind), shape_of(kind, Dialect.JSON)
        for name, field in record.fields.items():
            if schema.has_content(getattr(value, name, None), field.type):
                raise NotData(f"a constant {kind.__name__}, because its field {name} is Stored or Sealed")
        fields = {name: self.constant(getattr(value, name)) for name in record.fields}
        id, is_model = self.class_id(kind), library_of(kind) == "pydantic"
        assert isinstance(shape, RecordShape), "only such a class has an id"
        if is_model and (getattr(value, "model_extra", None) or not all(each.is_decoded for each in shape.parts())):
            raise NotData(f"this {kind.__name__}, which only pydantic can write")
        if is_model:
            fields = self.with_unset(fields, cast(Any, value).model_fields_set)
        has_place_for_mark = shape.form == "object" and kind not in STRUCTS
        is_final = record.validator is not None and has_place_for_mark and shape.would_change(value)
        # `new` validates a model, which could change or refuse the fields that this object already has.
        if is_final or (is_model and (record.validator is not None or not _is_valid(value))):
            return tree.Restore(id, fields, is_final)
        return tree.New(id, fields)

    def is_data(self, value: object) -> bool:
        """Whether a run can hold the value."""
        try:
            self.constant(value)
        except NotData:
            return False
        return True


def digested_json(code: object, lowered: Callable[[tree.Node], object]) -> bytes:
    """Serializes code and class entries without their unset fields, which the digests of release 0.4.0 lack."""

    def released(entry: dict[str, Any]) -> dict[str, Any]:
        entry.pop(tree.UNSET_KEY, None)
        if entry.keys() >= {"type", "compare", "default_tags"}:  # A field of the class table.
            entry["default_tags"] = [tag for tag in entry["default_tags"] if tag[1] != UNSET]
            if not entry["default_tags"]:
                del entry["default_tags"]
        return entry

    return json.dumps(json.loads(json.dumps(code, default=lowered), object_hook=released)).encode()


def _item_order(item: tree.Expression) -> str:
    """A set's own order changes with the hash seed. Fingerprints depend on this one."""
    return repr(json.loads(json.dumps(item, default=as_json)))


def _is_valid(model: Any) -> bool:
    """Whether validation leaves the fields as they are. pydantic does not apply it to defaults and assignments."""
    kind = class_of(model)
    try:
        again = kind(**{field.argument: getattr(model, name) for name, field in record_of(kind).fields.items()})
    except ValueError:
        return False
    return is_same(again, model)


def is_same(one: Any, other: Any) -> bool:
    """Whether two values are equal, and have the same classes at any depth."""
    kind = class_of(one)
    if kind is not class_of(other):
        return False
    if is_record(kind):
        return all(is_same(getattr(one, name, None), getattr(other, name, None)) for name in record_of(kind).fields)
    if kind in (set, frozenset):
        one, other = sorted(one, key=repr), sorted(other, key=repr)
    elif kind is dict:
        one, other = list(one.items()), list(other.items())
    elif kind not in (list, tuple):
        return one is other or bool(one == other)
    return len(one) == len(other) and all(map(is_same, one, other, strict=True))


def _clock_fields(value: time | datetime) -> tuple[Any, ...]:
    return value.hour, value.minute, value.second, value.microsecond, value.tzinfo


_CONSTRUCTORS: dict[type, Callable[[Any], tuple[Any, ...]]] = {
    Decimal: lambda value: (str(value),),
    UUID: lambda value: (str(value),),
    range: lambda value: (value.start, value.stop, value.step),
    date: lambda value: (value.year, value.month, value.day),
    time: _clock_fields,
    datetime: lambda value: (value.year, value.month, value.day, *_clock_fields(value)),
    timedelta: lambda value: (value.days, value.seconds, value.microseconds),
    timezone: lambda value: value.__getinitargs__(),
}
"""For each class, the arguments that build an equal value."""


def content_type(failure: type) -> Annotation:
    """The annotation of a Failure's `content`, if its class declares one."""
    declared = hints_of(failure).get("content")
    return None if declared in (Any, object) else declared


def unique(name: str, taken: Any) -> str:
    """The name, with a number added if it is taken."""
    candidates = (name if number == 1 else f"{name}-{number}" for number in range(1, len(taken) + 2))
    return next(each for each in candidates if each not in taken)
