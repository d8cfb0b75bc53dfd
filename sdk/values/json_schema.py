"""Describes the documents of annotations as JSON Schema 2020-12, for workers in other languages.

It is derived from shapes. The signatures that a cluster stores lack too much: which library writes a record, what a
recursive type refers to, and the subclasses. Constraints and validators are left to the receiver's own classes.
"""

import re
from collections.abc import Iterable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import NoneType
from typing import Any, Final
from uuid import UUID

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.programs.json_schema import Schema
from konik.sdk.values.codec.choices import Choice, Enumeration, has_missing_hook
from konik.sdk.values.codec.classes import CLASS_KEY, NamedTupleShape, RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, TypedDictionary
from konik.sdk.values.codec.models import RootModelShape
from konik.sdk.values.codec.scalars import INT64_MAX, INT64_MIN, Scalar
from konik.sdk.values.codec.shape import Dialect, Shape
from konik.sdk.values.codec.tags import untagged
from konik.sdk.values.codec.unions import Alternatives
from konik.sdk.values.codec.wrappers import Alias, Converted, Wrapper

_INT64: Final[Schema] = {"type": "integer", "minimum": INT64_MIN, "maximum": INT64_MAX}
_BASE64: Final[Schema] = {"type": "string", "contentEncoding": "base64"}
_CLOCK: Final = r"\d\d:\d\d:\d\d(\.\d+)?"
_OFFSET: Final = r"(Z|[+-][\d:.]+)"
_ZONE: Final = r"(\[.+\])?"

_SCALARS: Final[dict[type, Schema]] = {
    NoneType: {"type": "null"},
    bool: {"type": "boolean"},
    str: {"type": "string"},
    Decimal: {"type": "string", "pattern": r"^-?(\d+(\.\d+)?([Ee][+-]?\d+)?|Infinity|s?NaN\d*)$"},
    UUID: {"type": "string", "format": "uuid"},
    date: {"type": "string", "format": "date"},
    time: {"type": "string", "pattern": f"^{_CLOCK}{_OFFSET}?$"},  # The format `time` requires an offset.
    WfRunId: {"type": "string"},
}
"""The types that every dialect writes alike."""


class Schemas:
    """Describes annotations, and collects the `$defs` that they share."""

    def __init__(self) -> None:
        self.definitions: dict[str, Schema] = {}
        self._names: dict[Shape, str] = {}

    def of_variable(self, annotation: Any) -> Schema:
        """Describes a whole VariableValue. BYTES, a TIMESTAMP and a STRUCT are described as if they were JSON."""
        return self._of(shape_of(annotation, Dialect.VARIABLE))

    def _of(self, shape: Shape) -> Schema:
        match shape:
            case Scalar():
                return dict(_SCALARS.get(shape.kind) or self._scalar(shape))
            case Enumeration() | Choice():
                return self._choice(shape)
            case Alternatives():
                return {"anyOf": [self._of(each) for each in shape.parts()]}
            case Array():
                return {"type": "array", "items": self._of(shape.item)}
            case FixedTuple():
                return self._tuple(shape.items)
            case Dictionary():
                return {"type": "object", "additionalProperties": self._of(shape.item)}
            case RecordShape() if subclasses := shape.subclasses():
                return {"anyOf": [self._reference(shape), *(self._subclass(shape, *x) for x in subclasses.items())]}
            case RecordShape() | TypedDictionary() | Alias():  # These can contain themselves.
                return self._reference(shape)
            case Wrapper():
                return self._of(shape.inner)
            case Converted():
                return self._of(shape.carrier)
            case _:  # `Any`, or a field that pydantic writes in a form of its own.
                return {}

    def _scalar(self, shape: Scalar) -> Schema:
        dialect = shape.dialect
        if shape.kind is int:
            return _INT64 if dialect.is_native else self._or_escape("int", _INT64, {"pattern": r"^-?\d+$"})
        if shape.kind is float:
            number = {"type": "number"}
            return number if dialect.is_native else self._or_escape("float", number, {"enum": ["nan", "inf", "-inf"]})
        if shape.kind is bytes:
            return self._or_escape("bytes", {"type": "string"}, _BASE64) if dialect is Dialect.PYDANTIC else _BASE64
        if shape.kind is timedelta:
            text, seconds = {"type": "string", "pattern": "^-?P"}, {"type": "number", "description": "Seconds."}
            if dialect.is_library:
                return {**text, "description": "An ISO 8601 duration."}
            return seconds if dialect.is_native else self._or_escape("duration", seconds, text)
        assert shape.kind is datetime, "every scalar has a schema"
        # The format `date-time` allows neither a zone's name nor the naive datetimes of a library.
        pattern = rf"^\d{{4}}-\d\d-\d\dT{_CLOCK}{_OFFSET}{'?' if dialect.is_library else ''}{_ZONE}$"
        return {"type": "string", "pattern": pattern, "description": "ISO 8601, perhaps with a zone as in RFC 9557."}

    def _or_escape(self, name: str, usual: Schema, text: Schema) -> Schema:
        """Describes a scalar of which JSON cannot hold every value."""
        escape = _object({f"${name}": {"type": "string", **text}}, [f"${name}"]) | {"additionalProperties": False}
        self.definitions[f"konik.{name}"] = {"anyOf": [usual, escape]}
        return {"$ref": f"#/$defs/konik.{name}"}

    def _choice(self, shape: Enumeration | Choice) -> Schema:
        if isinstance(shape, Enumeration) and shape.is_flag:
            return self._of(shape.compile(int if shape.is_raw else str, shape.dialect))
        is_open = isinstance(shape, Enumeration) and has_missing_hook(shape.kind)
        writer = shape.compile(bytes, Dialect.JSON) if shape.kind is bytes and shape.dialect.is_native else shape
        documents = [untagged(writer.dump(each)) for each in shape.values]
        return {"examples" if is_open else "enum": documents}

    def _tuple(self, items: Iterable[Shape]) -> Schema:
        schemas = [self._of(each) for each in items]
        prefix = {"prefixItems": schemas} if schemas else {}  # The keyword takes no empty list.
        return {"type": "array", **prefix, "minItems": len(schemas), "maxItems": len(schemas)}

    def _subclass(self, base: RecordShape, name: str, kind: type) -> Schema:
        shape = base.compile(kind, base.dialect)
        fields = self._reference(shape) if isinstance(shape, RecordShape) else self._of(shape)
        return {**fields, **_object({CLASS_KEY: {"const": name}}, [CLASS_KEY])}

    def _reference(self, shape: RecordShape | TypedDictionary | Alias) -> Schema:
        key: Shape = shape
        if isinstance(shape, RecordShape) and shape.dialect is Dialect.VARIABLE and not shape.is_native:
            key = shape.compile(shape.annotation, Dialect.JSON)  # It is written alike as a whole and as a part.
        if key not in self._names:
            name = re.sub(r"\W+", "_", shape.name, flags=re.ASCII).strip("_")
            name = self._names[key] = f"{name}.{len(self._names)}" if name in self.definitions else name
            self.definitions[name] = {"title": shape.name}
            self.definitions[name] |= self._definition(shape)
        return {"$ref": f"#/$defs/{self._names[key]}"}

    def _definition(self, shape: RecordShape | TypedDictionary | Alias) -> Schema:
        match shape:
            case Alias():
                return self._of(shape.inner)
            case TypedDictionary():
                return _object({key: self._of(each) for key, each in shape.fields.items()}, shape.required)
            case RootModelShape():
                return self._of(shape.root)
            case NamedTupleShape():
                return self._tuple(shape.parts())
            case _:
                fields = {key: {"const": each} for key, each in shape.tag.items()}
                fields |= {key: self._of(slot.shape) for key, slot in shape.slots.items()}
                return _object(fields, [*shape.tag, *(key for key, x in shape.slots.items() if x.field.is_required)])


def _object(properties: dict[str, Schema], required: list[str]) -> Schema:
    return {"type": "object", "properties": properties, "required": required}
