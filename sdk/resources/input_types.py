"""Checks an input, or a value for a variable, against the Python type that a `@workflow` function declares for it.

A TypeDefinition says only JSON_OBJ for a dataclass, and DOUBLE for a timedelta. The Python types are in
`WfSpec.module`, or in a task's signature. The cluster decides whether a run can read an input. It keeps unknown fields
for the sake of newer workers, so it cannot report a misspelt one.

`read` converts what a person has typed, and names the part that it cannot convert. `problems` also sees the classes of
Python values, which the wire format loses. Both leave pydantic's constraints and validators, and the keys of dicts, to
the cluster.
"""

import difflib
import json
import math
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, NamedTuple, cast, override
from uuid import UUID

from konik.api.inputs.numbers import WrittenFloat
from konik.api.inputs.quantities import parse_seconds
from konik.api.inputs.times import parse_duration_or_time
from konik.sdk.resources import spellings
from konik.sdk.resources.masked_values import MASK
from konik.sdk.resources.modules import LOCALS
from konik.sdk.values.conversion import from_value, within_json
from konik.sdk.values.markers import Marking
from konik.sdk.values.narrowing import class_of, is_dict, is_list
from konik.sdk.values.records import is_record, record_of
from konik.sdk.values.type_json import ModuleTypes
from konik.sdk.values.type_tree import (
    UTF8_BYTES,
    ArrayOf,
    Back,
    Checked,
    Classes,
    Described,
    DictOf,
    EnumOf,
    LiteralOf,
    Marked,
    OneOf,
    Record,
    RecordRef,
    Recursive,
    TupleOf,
    Type,
    TypedDictOf,
    UnionOf,
    parts_of,
    type_text,
    walk,
    without_none,
)
lazy from konik.api.programs.notes import VARIABLE, Asking, Notes

_SCALARS: dict[str, tuple[str, tuple[type, ...]]] = {
    "none": ("null", (type(None),)),
    "bool": ("true or false", (bool,)),
    "int": ("an integer", (int,)),
    "float": ("a number", (int, float)),
    "str": ("a string", (str,)),
    "bytes": ("a string", (str,)),
    UTF8_BYTES: ("a string", (str,)),
    "decimal": ("a decimal number", (str, int, float)),
    "uuid": ("a UUID", (str,)),
    "date": ("a date such as 2026-12-31", (str,)),
    "time": ("a time such as 18:00", (str,)),
    "datetime": ("a time such as 2026-12-31T18:00Z", (str,)),
    "timedelta": ("a duration such as 1h30m", (str, int, float)),
    "run_id": ("a run id", (str, int, float)),
}
"""For each scalar type, its description in messages and the JSON types that can represent it."""

_SPELLINGS: dict[str, Callable[[str], str]] = {
    "decimal": spellings.of_decimal,
    "uuid": spellings.of_uuid,
    "date": spellings.of_date,
    "time": spellings.of_time,
}
_ESCAPES = {
    "int": {"$int"},
    "float": {"$int", "$float"},
    "decimal": {"$int"},
    "bytes": {"$bytes"},
    "timedelta": {"$duration"},
}
"""A value that JSON cannot represent is an object with one of these keys."""

_CLASSES: dict[str, type] = {
    "bytes": bytes,
    "decimal": Decimal,
    "uuid": UUID,
    "datetime": datetime,
    "date": date,
    "time": time,
    "timedelta": timedelta,
}
"""The scalar types that JSON writes as a plain string or number. A subclass comes before its base class."""


class Enclosed(NamedTuple):
    """What a WfSpec says about a `Stored` or `Sealed` type."""

    marking: Marking
    content: str
    """The name of the type inside."""


@dataclass(frozen=True)
class LocalFile:
    """Stands for the `File` that an argument names as `@PATH`, until it is read."""

    place: str
    """The part of the argument, as in `claim.photos[2]`."""
    path: str


class InputType:
    """The Python type of one input of a workflow."""

    def __init__(self, described: Described, *, allows_unknown_fields: bool = False, asking: str = "") -> None:
        """`asking` is the `Asking` of the input, if a node can get the verdict of its class."""
        self._type, self._classes = described.type, described.classes
        self.asking = asking
        self._allows_unknown_fields = allows_unknown_fields

    @property
    def is_duration(self) -> bool:
        """Whether the input is a timedelta, which may be optional or constrained."""
        return _is_duration(self._type)

    @property
    def is_optional(self) -> bool:
        """Whether None is one of its values."""
        return isinstance(self._type, UnionOf) and "none" in self._type.members

    @property
    def enclosed(self) -> Enclosed | None:
        """None unless the input is `Stored` or `Sealed` as a whole. It may be optional."""
        marked = without_none(self._type)
        return Enclosed(marked.marking, type_text(marked.content)) if isinstance(marked, Marked) else None

    def part(self, fields: Sequence[str]) -> InputType:
        """Returns the type at a path of field names and keys. It is `any` where that is not known."""
        return InputType(Described(_part(self._type, fields, self._classes), self._classes))

    def read(self, name: str, document: object) -> tuple[Any, list[str]]:
        """Returns the document as the cluster reads it, such as "1h30m" in seconds, and a message for each mismatch."""
        reader = _Reader(self._classes, self._allows_unknown_fields)
        return reader.read(name, document, self._type), reader.problems

    def read_argument(self, name: str, document: object) -> tuple[Any, list[str]]:
        """Like `read`, but "@PATH" in the place of a `File` becomes a LocalFile.

        If a node can ask the value's class, a part that does not fit stays as it is, and is no problem.
        """
        reader = _ArgumentReader(self._classes, self._allows_unknown_fields)
        read = reader.read(name, document, self._type)
        if not self._is_left_to_class:
            return read, reader.problems
        if self.asking == Asking.ALWAYS:
            return read, []
        # Such a class reads no other keys, and would silently ignore a misspelt field.
        return read, [problem for problem in reader.problems if problem in reader.wrong_keys]

    @property
    def _is_left_to_class(self) -> bool:
        """A part that was meant to be `Stored` or `Sealed` must not reach the cluster in a value that does not fit."""
        parts = Described.within(self._type, self._classes)
        types = [self._type, *(field.type for record in parts.classes.values() for field in record.fields)]
        return bool(self.asking) and not any(isinstance(part, Marked) for type in types for part in walk(type))

    @property
    def has_files(self) -> bool:
        """Whether the type is a `File`, or has one in any part."""
        return any(map(_is_file, Described.within(self._type, self._classes).classes.values()))

    @property
    def is_plain_json(self) -> bool:
        """Whether the type names no class that a value could be read as."""
        return all(map(_is_plain_json, walk(self._type)))

    @property
    def has_aliases(self) -> bool:
        """Whether one of the classes that are described with the type has a field with a validation alias."""
        return any(each.has_aliases for each in self._classes.values())

    def problems(self, name: str, value: object, declared: Any) -> list[str]:
        """Returns a message for each mismatch of a Python value that is sent as the type `declared`."""
        reader = _ValueReader(self._classes, self._allows_unknown_fields)
        reader.read(name, _with_scalars(from_value(within_json(value, declared)), value), self._type)
        return reader.problems


def input_types(module: str) -> dict[str, InputType]:
    """Returns the types of a WfSpec's inputs by name. A WfSpec without a module has none."""
    return _types_under("variables", "input", module)


def variable_types(module: str) -> dict[str, InputType]:
    """Like `input_types`, with the other variables whose types the compiler knows."""
    return _types_under(LOCALS, VARIABLE, module) | input_types(module)


def asking_in(notes: Notes, kind: str, name: str) -> str:
    """Returns the `asking` of an InputType."""
    check = notes.on_value(kind, name).class_check
    return str(check["asking"]) if is_dict(check) else ""


def _types_under(key: str, kind: str, module: str) -> dict[str, InputType]:
    parts = json.loads(module or "{}")
    types = ModuleTypes(parts.get("classes", {}))
    notes = Notes.of(parts)
    return {
        name: InputType(Described(types.parse(type), types.classes), asking=asking_in(notes, kind, name))
        for name, type in parts.get(key, {}).items()
    }


def _part(type: Type, fields: Sequence[str], classes: Classes) -> Type:
    if not fields:
        return type
    match type:
        case Checked(inner) | Recursive(_, inner) | UnionOf((inner, "none")) | UnionOf(("none", inner)):
            return _part(inner, fields, classes)
        case DictOf(_, item):
            return _part(item, fields[1:], classes)
        case TypedDictOf(types):
            return _part(types.get(fields[0], "any"), fields[1:], classes)
        case RecordRef(id, applied):
            types = {**{each.python_name: each.type for each in classes[id].fields}, **applied}
            return _part(types.get(fields[0], "any"), fields[1:], classes)
        case _:
            return "any"


def _is_duration(type: Type) -> bool:
    if isinstance(type, Checked | UnionOf):
        return all(each == "none" or _is_duration(each) for each in parts_of(type))
    return type == "timedelta"


def _is_file(record: Record) -> bool:
    """A stored type does not name the module of a class, so its fields must tell."""
    names = [field.name for field in record.fields]
    return names == ["name", "media_type", "size", "content"] and isinstance(record.fields[-1].type, Marked)


def _unchecked(type: Type) -> Type:
    return _unchecked(type.inner) if isinstance(type, Checked) else type


def _is_plain_json(type: Type) -> bool:
    match type:
        case "any" | "none" | "str" | ArrayOf("list") | DictOf() | UnionOf():
            return True
        case _:
            return False


class _Reader:
    """Walks a document and its type together. `path` names the current part, as in `order.items[2].qty`."""

    def __init__(self, classes: Classes, allows_unknown_fields: bool) -> None:
        self._classes, self._allows_unknown_fields = classes, allows_unknown_fields
        self._recursive: dict[int | None, Type] = {}
        self._records: tuple[Record, ...] = ()
        """The classes of the records that enclose the current part."""
        self.problems: list[str] = []
        self.wrong_keys: list[str] = []
        """The problems about an unknown or a missing field, for any member of a union that was tried."""

    def read(self, path: str, document: Any, type: Type) -> Any:
        if self._records and document == MASK.str:
            return document  # The cluster decides whether the asterisks keep a masked field's value.
        match type:
            case str() if type in _SCALARS:
                return self._scalar(path, document, type)
            case ArrayOf(_, item):
                return self._items(path, document, [item] * len(document) if is_list(document) else [])
            case TupleOf(items):
                return self._items(path, document, items)
            case DictOf(_, item) if is_dict(document):
                return {key: self.read(f"{path}.{key}", each, item) for key, each in document.items()}
            case DictOf():
                self._mismatch(path, document, "a JSON object")
            case TypedDictOf(fields, required):
                return self._fields(path, document, fields, required)
            case RecordRef(id):
                outer, self._records = self._records, (*self._records, self._classes[id])
                document = self._record(path, document, type)
                self._records = outer
            case UnionOf(members):
                return self._union(path, document, members)
            case LiteralOf("str" | "int" | "bool" | EnumOf(), values) | OneOf(values=values, is_open=False):
                self._choice(path, document, values)
            case EnumOf(is_flag=False, has_hook=False):  # Any other enum has more values than members.
                self._choice(path, document, list(type.values.values()))
            case Checked(inner):
                return self.read(path, document, inner)
            case Recursive(number, inner):
                enclosing, self._recursive = self._recursive, {**self._recursive, number: inner}
                document, self._recursive = self.read(path, document, inner), enclosing
            case Back(enclosing_number):
                return self.read(path, document, self._recursive.get(enclosing_number, "any"))
            case Marked():
                return self._content(path, document, type)
            case _:  # Includes "any", opaque types, and types that a newer SDK has added.
                pass
        return document

    def _content(self, path: str, document: Any, marked: Marked) -> Any:
        """Marks the content of an envelope as the command line does, unless it is marked or is an envelope."""
        key = marked.marking.key
        if is_dict(document) and list(document) == [key]:
            return document
        if type_text(marked.content) == "bytes" and isinstance(document, str):
            document = document.encode()
        return {key: {"value": document}}

    def _mismatch(self, path: str, document: object, expected: str) -> None:
        self.problems.append(f"{path}: expected {expected}, got {json.dumps(document, ensure_ascii=False)}")

    def _scalar(self, path: str, document: Any, name: str) -> Any:
        expected, json_types = _SCALARS[name]
        if is_dict(document) and len(document) == 1 and document.keys() & _ESCAPES.get(name, ()):
            return document
        if name == "int" and isinstance(document, float) and document.is_integer() and abs(document) < 2**53:
            return int(document)
        if (float if isinstance(document, WrittenFloat) else type(document)) in json_types:
            with suppress(ValueError, ArithmeticError):
                return self._text(document, name) if isinstance(document, str) else self._number(document, name)
        self._mismatch(path, document, expected)
        return document

    def _text(self, text: str, name: str) -> object:
        if name == "timedelta" and not text.lstrip("+-").startswith("P"):  # The cluster reads ISO 8601.
            return parse_seconds(text)
        if name == "datetime":
            is_in_model = any(each.library in ("pydantic", "msgspec") for each in self._records)
            return spellings.of_datetime(text, may_be_naive=is_in_model)
        return _SPELLINGS.get(name, str)(text)

    def _number(self, number: object, name: str) -> object:
        """A Decimal becomes a string if a float would change its digits, and in a struct, whose field is a STR."""
        if not isinstance(number, WrittenFloat):
            is_in_struct = any(each.is_struct for each in self._records)
            return str(number) if name == "decimal" and is_in_struct else number
        if name != "decimal" and not math.isfinite(number):
            raise OverflowError
        return number.text if name == "decimal" else float(number)

    def _choice(self, path: str, document: object, values: Sequence[object]) -> None:
        if document not in values and str(document) not in map(str, values):
            self._mismatch(path, document, f"one of {', '.join(map(str, values))}")

    def _items(self, path: str, document: Any, types: Sequence[Type]) -> Any:
        if not is_list(document) or len(document) != len(types):
            self._mismatch(path, document, f"a JSON array of {len(types)} items" if types else "a JSON array")
            return document
        return [self.read(f"{path}[{index}]", each, types[index]) for index, each in enumerate(document)]

    def _union(self, path: str, document: Any, members: Sequence[Type]) -> Any:
        """Reads the document as the member that fits it best, and reports the problems of that member."""
        if document is None and "none" in members:
            return None
        outcomes: list[tuple[Any, list[str]]] = []
        for member in [each for each in members if each != "none"] or members:
            reader = copy(self)
            reader.problems = []
            outcomes.append((reader.read(path, document, member), reader.problems))
        # A member that takes the document unchanged wins: "5m" stays a string for `timedelta | str`.
        best, problems = min(outcomes, key=lambda outcome: (len(outcome[1]), outcome[0] != document))
        plain = [_unchecked(member) for member in members]
        is_converted = isinstance(document, str) and best != document and not problems
        if is_converted and any(map(_is_duration, members)) and "datetime" in plain:
            return self._duration_or_time(path, cast(str, document), best)
        self.problems += problems
        has_string = "str" in plain or UTF8_BYTES in plain
        is_mistakable = isinstance(document, WrittenFloat) and isinstance(best, str) and has_string
        return document if is_mistakable else best  # A Decimal in quotes could arrive as the union's string.

    def _duration_or_time(self, path: str, text: str, best: object) -> object:
        """A bare number can fit both, and the order of a union's members must not decide."""
        if not text.strip().replace(".", "", 1).isdecimal():
            return best
        try:
            found = parse_duration_or_time(text)
        except ValueError as error:
            self.problems.append(f"{path}: {error}")
            return text
        return self._text(text, "timedelta" if isinstance(found, timedelta) else "datetime")

    def _record(self, path: str, document: Any, reference: RecordRef) -> Any:
        record = self._classes[reference.id]
        given: dict[str, Any] = document if is_dict(document) else {}
        types: dict[str, Type] = {}
        required: list[str] = []
        for field in record.fields:
            # The cluster accepts a field's name beside its alias.
            key = field.python_name if field.name not in given and field.python_name in given else field.name
            types[key] = reference.field_types.get(field.python_name, field.type)
            if not field.has_default:
                required.append(key)
        if record.form == "root":
            return self.read(path, document, *types.values())
        if record.form == "array" and is_list(document):
            return self._items(path, document, list(types.values())[: max(len(document), len(required))])
        if "$class" in given:
            if str(given["$class"]) not in reference.subclasses:
                self._mismatch(f"{path}.$class", given["$class"], f"a subclass of {record.name or reference.id}")
                return document
            rest = {key: each for key, each in given.items() if key != "$class"}
            return given | self._record(path, rest, RecordRef(reference.subclasses[given["$class"]]))
        for key, tag in record.tag.items():
            self._choice(f"{path}.{key}", given.get(key, tag), [tag])
        if record.has_aliases:  # The cluster applies them, and then finds the missing and the unknown keys.
            return self._fields(path, document, types, [], given)
        ignored = given if record.keeps_extra else ["$final", *record.tag, *record.computed]
        return self._fields(path, document, types, required, ignored)

    def _fields(
        self,
        path: str,
        document: Any,
        types: Mapping[str, Type],
        required: Sequence[str],
        ignored: Collection[str] = (),
    ) -> Any:
        if not is_dict(document):
            self._mismatch(path, document, "a JSON object")
            return document
        known = len(self.problems)
        for key in document:
            if key not in types and key not in ignored and not self._allows_unknown_fields:
                similar = difflib.get_close_matches(str(key), types, n=1)
                hint = f"did you mean {similar[0]!r}?" if similar else f"it has {', '.join(types)}"
                self.problems.append(f"{path} has no field {key!r}; {hint}")
        self.problems += [f"{path} lacks the field {key!r}" for key in required if key not in document]
        self.wrong_keys += self.problems[known:]
        return {key: self.read(f"{path}.{key}", each, types.get(key, "any")) for key, each in document.items()}


class _ArgumentReader(_Reader):
    """Reads a value that a command sends."""

    @override
    def _record(self, path: str, document: Any, reference: RecordRef) -> Any:
        if not (isinstance(document, str) and _is_file(self._classes[reference.id])):
            return super()._record(path, document, reference)
        if document.startswith("@"):
            return LocalFile(path, document[1:])
        self._mismatch(path, document, "a file as @PATH")
        return document


class _ValueReader(_Reader):
    """Reads the result of `_with_scalars`. Its messages show no value, because the variable may be masked."""

    @override
    def _content(self, path: str, document: Any, marked: Marked) -> Any:
        self.problems.append(f"{path} is {marked.marking.title}, and this value would be sent as plain data")
        return document

    @override
    def _mismatch(self, path: str, document: object, expected: str) -> None:
        self.problems.append(f"the {type(document).__name__} for {path} is not {expected}")

    @override
    def _scalar(self, path: str, document: Any, name: str) -> Any:
        if _scalar_name(document) == name:
            return document
        if name != "datetime":
            return super()._scalar(path, document, name)
        if not _is_aware_time(document):  # The cluster would make a naive datetime, which no task can be given.
            self._mismatch(path, document, "a datetime with a time zone")
        return document


def _scalar_name(value: object) -> str | None:
    return next((name for name, kind in _CLASSES.items() if isinstance(value, kind)), None)


def _is_aware_time(document: object) -> bool:
    try:
        return isinstance(document, str) and datetime.fromisoformat(document.partition("[")[0]).tzinfo is not None
    except ValueError:
        return False


def _with_scalars(document: Any, value: Any) -> Any:
    """Returns the value's JSON document, with the original in place of each scalar that has lost its class."""
    if _scalar_name(value) is not None:
        return value
    if is_list(document) and isinstance(value, list | tuple):
        return list(map(_with_scalars, document, cast(Collection[Any], value), strict=False))
    if is_dict(document) and is_dict(value):
        parts = dict(zip(document, value.values(), strict=False))
    elif is_dict(document) and is_record(kind := class_of(value)):
        parts = {each.written: getattr(value, each.name, None) for each in record_of(kind).fields.values()}
    else:
        return document
    return {key: _with_scalars(each, parts.get(key)) for key, each in document.items()}
