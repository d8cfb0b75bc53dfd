"""Converts Python values to VariableValues and back. docs/reference/values.md specifies the format."""

from contextlib import suppress
from dataclasses import replace
from enum import Enum
from typing import Any, overload

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import transfers
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.delegated import with_value
from konik.sdk.values.codec.enclosure import adopted
from konik.sdk.values.codec.messages import compacted, document_of, message_of, parts_of, rendered
from konik.sdk.values.codec.shape import IS_PROBING, Dialect, Document
from konik.sdk.values.codec.tags import KEEPS_CLASSES, Tagged
from konik.sdk.values.codec.trust import TRUST, Trust
from konik.sdk.values.narrowing import class_of, is_plain_dict
from konik.sdk.values.records import is_record
lazy from konik.api.programs.notes import VALIDATED


def to_value(value: object, declared: Any = ...) -> VariableValue:
    """The VariableValue of a Python value. That of None is empty.

    With the `declared` type, which may be `Any`, tags keep the classes that JSON does not show.

    Raises ValueConversionError for a value that has no VariableValue.
    """
    if isinstance(value, VariableValue):
        return adopted(value, transfers.task_inputs())
    if declared is ...:
        with setting(KEEPS_CLASSES, False):
            return compacted(_encode(value, object, Dialect.VARIABLE))
    return compacted(_encode(value, declared, Dialect.VARIABLE))


def for_unknown_type(value: object) -> VariableValue:
    """Like `to_value`, if the receiver's type is unknown. That of an enum's member is usually its class, a STR."""
    return to_value(value) if isinstance(value, Enum) and isinstance(value, int) else to_value(value, Any)


def with_classes(value: object) -> VariableValue:
    """Like `for_unknown_type`. The type may be a union or a base class, so records get a tag."""
    message = for_unknown_type(value)
    if message is value or message.WhichOneof("value") not in ("json_obj", "json_arr"):
        return message
    return message_of(_labelled(value, document_of(message, with_tags=True)), is_in_struct=False)


def _labelled(value: Any, document: Document) -> Document:
    """The fields of a record need no tags, because their types are declared."""
    if isinstance(document, Tagged):
        return replace(document, document=_labelled(value, document.document))
    if is_record(kind := class_of(value)):
        return Tagged(document, "member", [kind.__name__, 0])
    if kind is dict and is_plain_dict(document):
        return dict(zip(document, map(_labelled, value.values(), document.values(), strict=False), strict=True))
    return list(map(_labelled, value, document, strict=False)) if kind in (list, tuple) else document


def within_struct(value: object) -> VariableValue:
    """The VariableValue of a StructDef's field. A list is an ARRAY there, and a dict is a MAP.

    It has no tags, so that an unchanged class keeps the StructDef that an earlier release has registered.
    """
    parts = [_encode(value, object, Dialect.STRUCT)]
    for part in parts:
        part.ClearField("tags")
        part.ClearField("unset")
        parts += parts_of(part)
    return parts[0]


def within_json(value: object, declared: Any) -> VariableValue:
    """The VariableValue of a part of a JSON document. A struct is a JSON object there."""
    return _encode(value, declared, Dialect.JSON)


def as_own_value(field: VariableValue) -> VariableValue:
    """Says that a model's field, which is sent by itself, has not passed its serializer."""
    document = document_of(field, with_tags=True)
    return message_of(with_value(document, document), is_in_struct=False)


def require_readable(value: object, declared: Any) -> None:
    """Raises ValueConversionError unless a receiver can read the value. Nothing is uploaded or sealed.

    Writing accepts any value that has a wire format. Reading it back is what compares it with its type.
    """
    # The conversion itself explains the suppressed errors.
    with setting(IS_PROBING, True), setting(TRUST, Trust.NONE), suppress(RecursionError, NameError):
        shape = shape_of(declared, Dialect.VARIABLE)
        if shape.holds_envelope and not isinstance(value, VariableValue):
            shape.read(shape.write(value), exact=False)  # JSON cannot hold the bytes that a probe leaves in a record.
        else:
            from_value(to_value(value, declared), declared)


def _encode(value: object, declared: Any, dialect: Dialect) -> VariableValue:
    try:
        shape, is_in_struct = shape_of(declared, dialect), dialect is Dialect.STRUCT
        if transfers.is_defining():
            message = message_of(shape.write_constant(value), is_in_struct=is_in_struct)
        elif not is_in_struct and (whole := rendered(shape, value)) is not None:
            message = whole
        else:
            message = message_of(shape.write(value), is_in_struct=is_in_struct)
        return adopted(message, transfers.task_inputs())
    except RecursionError:
        raise ValueConversionError("the value contains itself, or is nested too deeply for JSON") from None
    except UnicodeEncodeError:
        raise ValueConversionError("the string has half of a surrogate pair, which UTF-8 cannot hold") from None
    except NameError as error:
        raise ValueConversionError(f"an annotation cannot be read: {error}") from error


@overload
def from_value(value: VariableValue) -> Any: ...
@overload
def from_value[T](value: VariableValue, wanted: type[T]) -> T: ...
@overload
def from_value(value: VariableValue, wanted: Any) -> Any: ...
def from_value(value: VariableValue, wanted: Any = object) -> Any:
    """The Python value of a VariableValue, as the `wanted` type: a dataclass, `list[int]`, `str | None` and so on.

    Without `wanted`, JSON gives dicts and lists, or the enums and built-in classes that its tags name.
    Raises ValueConversionError if the value does not fit.
    """
    try:
        return shape_of(wanted, Dialect.VARIABLE).read(document_of(value, with_tags=True), exact=False)
    except RecursionError:
        raise ValueConversionError("the value is nested too deeply") from None
    except NameError as error:
        raise ValueConversionError(f"an annotation cannot be read: {error}") from error


def revalidated(value: VariableValue, wanted: Any) -> Any:
    """Like `from_value`, but the validators of a model can refuse it even if it is marked as final."""
    with setting(TRUST, Trust.NONE):
        return from_value(value, wanted)


def as_argument(value: VariableValue, wanted: Any) -> Any:
    """Like `from_value`, for a task. If the value has passed the validators of its models, they do not run again."""
    with setting(TRUST, Trust.ALL if value.claim == VALIDATED else Trust.MARKED):
        return from_value(value, wanted)


def as_plain(value: VariableValue) -> Any:
    """Like `from_value`, but it ignores the tags, as a reader of plain JSON does."""
    return shape_of(Any, Dialect.VARIABLE).read(document_of(value), exact=False)
