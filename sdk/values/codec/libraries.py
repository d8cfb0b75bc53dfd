"""Chooses the shapes of the classes and annotations that pydantic or msgspec treats specially."""

import sys
import typing
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime
from functools import partial
from typing import Annotated, Any, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.delegated import (
    LibraryWritten,
)
from konik.sdk.values.codec.models import model_shape
from konik.sdk.values.codec.secrecy import (
    declares_sealed,
)
from konik.sdk.values.codec.shape import (
    Compiler,
    Dialect,
    Document,
    Shape,
)
from konik.sdk.values.codec.tags import KEEPS_CLASSES
from konik.sdk.values.codec.wrappers import Converted, Unsupported
from konik.sdk.values.records import record_of

_STAND_INS: dict[str, type] = {
    "EmailStr": str,
    "AwareDatetime": datetime,
    "NaiveDatetime": datetime,
    "PastDatetime": datetime,
    "FutureDatetime": datetime,
    "PastDate": date,
    "FutureDate": date,
}
"""pydantic's classes that exist only in annotations, with the class of their values."""

_VALIDATING_METADATA = frozenset(
    {"AfterValidator", "BeforeValidator", "WrapValidator", "PlainValidator", "SkipValidation", "InstanceOf"}
    | {"UuidVersion", "Discriminator", "Tag", "SerializeAsAny", "_AllowAnyJson"}
)
"""pydantic's metadata that leaves the JSON form of a type alone."""


def library_shape(annotation: Any, dialect: Dialect, compile: Compiler) -> Shape | None:
    """The shape of a class that pydantic or msgspec treats specially. None for any other class."""
    kind = typing.get_origin(annotation) or annotation
    pydantic, msgspec = sys.modules.get("pydantic"), sys.modules.get("msgspec")
    if msgspec is not None and issubclass(kind, msgspec.Struct) and _needs_msgspec(kind):
        return EncodedStruct(annotation, dialect, compile)
    if pydantic is None or not hasattr(kind, "__get_pydantic_core_schema__"):
        return None
    if kind.__module__.startswith("pydantic.") and kind.__name__ in _STAND_INS:
        return compile(_STAND_INS[kind.__name__], dialect)
    for secret, carried in ((pydantic.SecretStr, str), (pydantic.SecretBytes, bytes)):
        if issubclass(kind, secret):
            return Converted(kind, compile(carried, dialect), secret.get_secret_value, kind, is_masked=True)
    if not issubclass(kind, pydantic.BaseModel) or kind is pydantic.BaseModel:
        named = annotation if declares_sealed(annotation) else kind  # The name is part of stored definitions.
        return Unsupported(named, dialect, compile) if dialect is Dialect.PYDANTIC else None
    return model_shape(kind, dialect, compile)


def secret_shape(annotation: Any, dialect: Dialect, compile: Compiler) -> Shape | None:
    """The shape of pydantic's `Secret[T]` and its subclasses. None for any other annotation."""
    kind = typing.get_origin(annotation) or annotation
    secret = getattr(sys.modules.get("pydantic"), "Secret", None)
    if secret is None or not issubclass(kind, secret):
        return None
    declared = (typing.get_args(each) for each in (annotation, *getattr(kind, "__orig_bases__", ())))
    carried = next(filter(None, declared), (Any,))[0]
    return Converted(kind, compile(carried, dialect), secret.get_secret_value, kind, is_masked=True)


def changes_format(note: object) -> bool:
    """Whether this metadata of an annotation gives the type another JSON form in a pydantic model."""
    return hasattr(note, "__get_pydantic_core_schema__") and type(note).__name__ not in _VALIDATING_METADATA


def msgspec_check(annotation: Any) -> Callable[[Any], object] | None:
    """A function that checks the `msgspec.Meta` constraints of an `Annotated` type, if it has any."""
    notes = [note for note in annotation.__metadata__ if isinstance(note, sys.modules["msgspec"].Meta)]
    base = typing.get_origin(annotation.__origin__) or annotation.__origin__
    return (lambda value: msgspec_convert(value, Annotated[base, *notes])) if notes else None


def msgspec_convert(data: object, annotation: Any) -> Any:
    msgspec = sys.modules["msgspec"]
    try:
        return msgspec.convert(data, annotation)
    except msgspec.ValidationError as error:
        raise ValueConversionError(f"msgspec refuses the value: {error}") from None


def _needs_msgspec(kind: Any) -> bool:
    msgspec = sys.modules["msgspec"]
    members = [each for field in record_of(kind).fields.values() for each in (field.type, *typing.get_args(field.type))]
    return bool(kind.__struct_config__.array_like) or msgspec.UnsetType in members or msgspec.Raw in members


class EncodedStruct(LibraryWritten):
    """A struct that only msgspec can write. Its document has no place for a mark."""

    def __init__(self, annotation: Any, dialect: Dialect, compile: Compiler) -> None:
        kind = typing.get_origin(annotation) or annotation
        carrier = compile(list if kind.__struct_config__.array_like else dict, dialect)
        read = partial(msgspec_convert, annotation=kind)
        super().__init__(annotation, carrier, sys.modules["msgspec"].to_builtins, read, "the encoder")

    @override
    def dump(self, value: Any) -> Document:
        document = super().dump(value)
        if record_of(self.kind).validator is not None and KEEPS_CLASSES.get() and self._would_change(document):
            raise ValueConversionError(
                f"__post_init__ of {self.name} would change the value again on arrival; use a dataclass"
            )
        return document

    def _would_change(self, document: Document) -> bool:
        with suppress(Exception):  # The receiver reports a refusal.
            return bool(super().dump(self.read(document, exact=False)) != document)
        return False
