"""The fields and records that a library writes and reads itself.

The output of a serializer need not give the value back: it may be 1999 for 19.99. The document has that output, which
other languages expect, and the tag `value` has the value itself.
"""

import sys
import typing
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property, partial
from types import GenericAlias
from typing import Annotated, Any, Final, Literal, override

from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.annotations import is_union
from konik.sdk.values.codec import set_fields
from konik.sdk.values.codec.classes import FINAL_KEY, RecordShape
from konik.sdk.values.codec.shape import Describer, Dialect, Document, Shape, TypeJson, opaque, readable_parts, walk
from konik.sdk.values.codec.tags import KEEPS_CLASSES, Tagged, join, split, untagged
from konik.sdk.values.codec.trust import MARKS_MODELS, TRUST, Trust
from konik.sdk.values.codec.wrappers import Converted, Foreign, Unsupported
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import MISSING, library_of, record_of

VALUE: Final = "value"
"""The tag's detail is a document in the dialect JSON with its tags, or None if that equals the tagged document."""

_REQUIRED_PATHS: Final[list[Any]] = [
    *PATHS,
    *(GenericAlias(list, kind) for kind in PATHS),
    *(GenericAlias(dict, (str, kind)) for kind in PATHS),
]
OF_PATHS: Final = [*_REQUIRED_PATHS, *(required | None for required in _REQUIRED_PATHS)]
"""The annotations of `DelegatedPaths`."""


def with_value(document: Document, own: Document) -> Tagged:
    """Tags a serializer's output with the document of the value itself."""
    return Tagged(document, VALUE, None if repr(own) == repr(document) else list(split(own)))


def value_in(document: Document) -> Document:
    """Returns the document in the tag of `with_value`, or MISSING. Raises ValueConversionError."""
    while isinstance(document, Tagged) and document.name != VALUE:
        document = document.document
    match document:
        case Tagged(inner, _, None):
            return inner
        case Tagged(_, _, [own, tags]):
            return join(own, tags)
        case Tagged():
            raise ValueConversionError("the tags of the value are malformed")
        case _:
            return MISSING


def own_document(shape: Shape, value: object) -> Document:
    with setting(MARKS_MODELS, False):
        return shape.write(value)


def read_own(shape: Shape, own: Document) -> Any:
    """Any sender can write a tag, so a mark inside it counts only if the whole value is trusted."""
    if TRUST.get() is not Trust.ALL and FINAL_KEY in repr(own):
        raise ValueConversionError(f"a tag of {shape.name} has the key {FINAL_KEY}")
    return shape.read(own, exact=False)


def parts_outside_models(shape: Shape) -> Iterable[Shape]:
    return () if isinstance(shape, RecordShape) and library_of(shape.kind) == "pydantic" else shape.parts()


def declared_parts(shape: Shape) -> Iterable[Shape]:
    """Like `parts`, but it also enters the fields that pydantic writes."""
    return [shape.declared] if isinstance(shape, Delegated) else readable_parts(shape)


class Delegated(Shape):
    """A field that pydantic writes and reads itself, because of its type or its serializer."""

    is_decoded = False

    def __init__(
        self,
        name: str,
        annotation: Any,
        declared: Shape,
        problem: str | None = None,
        *,
        is_transformed: bool = False,
        is_sendable: bool = True,
        is_lossy: bool = False,
    ) -> None:
        super().__init__(declared.kind, declared.dialect, declared.compile)
        self._name = name
        self._annotation = annotation
        self._problem = problem
        self.declared = declared
        self.is_transformed = is_transformed
        """Whether pydantic may write something else than the plain JSON of the value."""
        self.is_sendable = is_sendable
        self.is_lossy = is_lossy
        self.is_masked = any(shape.is_masked for shape in walk(declared, parts_outside_models))

    @cached_property
    def own(self) -> Shape | None:
        """Writes the value without the field's serializers. None if no shape can, or a tag would show a secret."""
        shape = self.compile(self._annotation, Dialect.JSON)
        if shape.holds_envelope or (not self.is_masked and any(part.is_masked for part in walk(shape))):
            return None
        if not any(isinstance(part, Unsupported) for part in walk(shape, parts_outside_models)):
            return shape
        pydantic = sys.modules["pydantic"]
        with suppress(pydantic.PydanticUserError):
            return _Adapted(self, pydantic.TypeAdapter(_without_notes(self._annotation)))
        return None

    def tagged(self, serialized: Document, value: object) -> Document:
        """Returns the document of a value, given pydantic's output for it."""
        document = self.dump(serialized)
        is_null = value is None and document is None
        if self.is_transformed and self.own is not None and KEEPS_CLASSES.get() and not is_null:
            with suppress(ValueConversionError):  # The value has another class than the declared one.
                return with_value(document, own_document(self.own, value))
        return document

    def has_value(self, item: Document) -> bool:
        """Whether `value_of` can do without pydantic's validation."""
        return self.own is not None and (not self.is_transformed or item is None or value_in(item) is not MISSING)

    def value_of(self, item: Document) -> Any:
        """Reads the value itself. Raises ValueConversionError."""
        if self.own is None or not self.has_value(item):
            raise ValueConversionError(f"only the validation of its model can read {self.name}")
        own = value_in(item)
        return read_own(self.own, item if own is MISSING else own)

    def contradicts(self, item: Document, value: object) -> bool:
        """Whether the item's tag has another value."""
        if self.own is None or (own := value_in(item)) is MISSING:
            return False
        with suppress(ValueConversionError):
            return bool(untagged(own_document(self.own, value)) != untagged(own))
        return True

    @override
    def dump(self, value: Any) -> Document:
        return self.compile(Any, self.dialect).write(value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        return self.compile(Any, self.dialect).read(document, exact)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return opaque(self)

    @property
    @override
    def name(self) -> str:
        return self._name

    @override
    def problem(self) -> str | None:
        return self._problem


class DelegatedPaths(Delegated):
    """A field of paths without a serializer. pydantic writes each path as its string, so programs can open it."""

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return describer(self.declared)


class LibraryWritten(Foreign):
    """A record that only its library can write. The library would ignore `Stored` and `Sealed` on its fields."""

    @cached_property
    def _marked_field(self) -> str | None:
        fields = record_of(self.kind).fields.values()
        return next((each.name for each in fields if self.compile(each.type, Dialect.JSON).holds_envelope), None)

    @override
    def dump(self, value: Any) -> Document:
        if self._marked_field is not None:
            raise ValueConversionError(self.problem())
        return super().dump(value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        return set_fields.restored(partial(super().read, exact=exact), document)

    @override
    def problem(self) -> str | None:
        if self._marked_field is None:
            return super().problem()
        return (
            f"{self.name} is serialized by its library, which would send its Stored or Sealed field "
            f"{self._marked_field} as plain data; mark the whole {self.name} instead"
        )


class _Adapted(Converted):
    """A type that only pydantic knows, such as `list[HttpUrl]`, without the validators and serializers of its field."""

    def __init__(self, field: Delegated, adapter: Any) -> None:
        write = partial(adapter.dump_python, mode="json", by_alias=True, round_trip=True, warnings=False)
        read = partial(adapter.validate_python, strict=False)
        super().__init__(field.kind, field.compile(Any, Dialect.JSON), write, read)

    @override
    def write(self, value: object) -> Document:
        try:
            return self.dump(value)
        except ValueError:
            raise ValueConversionError(f"pydantic cannot write this value as {self.name}") from None


def _without_notes(annotation: Any) -> Any:
    origin: Any = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)
    if origin is Annotated:
        return _without_notes(arguments[0])
    if origin is Literal or (plain := tuple(map(_without_notes, arguments))) == arguments:
        return annotation
    return typing.Union[plain] if is_union(annotation) else origin[plain]  # noqa: UP007
