"""The shapes of records: dataclasses, attrs classes, msgspec structs and named tuples."""

import dataclasses
import inspect
import sys
import typing
import warnings
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from contextvars import ContextVar
from functools import cached_property
from typing import Any, NamedTuple, Union, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.annotations import bare, may_be_none
from konik.sdk.values.codec import generated
from konik.sdk.values.codec.secrecy import declares_sealed
from konik.sdk.values.codec.shape import (
    IS_PROBING,
    Compiler,
    Describer,
    Dialect,
    Document,
    Reader,
    Renderer,
    Shape,
    TypeJson,
    type_name,
    walk,
)
from konik.sdk.values.codec.tags import Tagged, as_set
from konik.sdk.values.markers import Marking, marking_of
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list
from konik.sdk.values.records import (
    ADDED_SUBCLASSES,
    MISSING,
    STRUCTS,
    Field,
    field_types,
    is_record,
    library_of,
    record_of,
)

CLASS_KEY = "$class"
"""Names the class of an instance of a subclass, where the annotation names only its base class."""

FINAL_KEY = "$final"
"""Marks a value whose fields the constructor would change again, as one that hashes a password does. See `trust.py`."""

OMITTED_FIELDS = ContextVar[dict[int, Field] | None]("omitted_fields", default=None)
"""Collects the fields whose factories have run because a document lacked them, by their `id`."""


@dataclasses.dataclass(frozen=True)
class NativeStruct:
    """The document of a StructDef's value outside JSON."""

    name: str
    fields: Mapping[str, Document]


class Slot(NamedTuple):
    """A field with its shape."""

    field: Field
    shape: Shape


class RecordShape(Shape):
    """An object with one key per field. Missing fields take their defaults, and unknown keys are ignored."""

    form = "object"
    keeps_extra = False
    """Whether instances keep the values of unknown keys."""

    def __init__(self, annotation: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(typing.get_origin(annotation) or annotation, dialect, compile)
        self.annotation = annotation
        self.is_native = dialect.is_native and self.kind in STRUCTS
        own = {"pydantic": Dialect.PYDANTIC, "msgspec": Dialect.MSGSPEC}.get(library_of(self.kind) or "")
        inherited = Dialect.JSON if dialect.is_native else dialect
        self.field_dialect = Dialect.STRUCT if self.is_native else own or inherited
        options = getattr(self.kind, "__struct_config__", None)
        is_tagged = options is not None and options.tag is not None and not self.is_native
        self.tag: dict[str, Document] = {options.tag_field: options.tag} if options and is_tagged else {}
        """The key and value by which a msgspec struct names its class."""
        self.computed: frozenset[str] = frozenset()
        """The keys that are written but not read."""

    @cached_property
    def slots(self) -> dict[str, Slot]:
        """The fields by their keys."""
        types = field_types(self.annotation)
        slots: dict[str, Slot] = {}
        for name, field in record_of(self.kind).fields.items():
            annotation = types[name]
            if field.default is None and not may_be_none(annotation):  # As in `note: str = None`.
                annotation = Union[annotation, None]  # noqa: UP007
            slots[field.written] = Slot(field, self._field_shape(field, annotation))
        return slots

    def _field_shape(self, field: Field, annotation: Any) -> Shape:
        return self.compile(annotation, self.field_dialect)

    def subclasses(self) -> dict[str, type]:
        """The subclasses that this process has defined, by the names that `CLASS_KEY` gives them."""
        return {} if self.kind in STRUCTS else {each.__qualname__: each for each in _descendants(self.kind)}

    @cached_property
    def added(self) -> dict[type, RecordShape]:
        """The shapes of this class's `ADDED_SUBCLASSES`, with its type arguments."""
        arguments = typing.get_args(self.annotation)
        kinds: list[Any] = [each for each in ADDED_SUBCLASSES if each.__base__ is self.kind]
        shapes = {each: self.compile(each[arguments] if arguments else each, self.dialect) for each in kinds}
        return {kind: shape for kind, shape in shapes.items() if isinstance(shape, RecordShape)}

    @override
    def write(self, value: object) -> Document:
        if (kind := type(value)) in self.added:
            return self.added[kind].write(value)
        document = super().write(value)
        if kind is not self.kind and is_plain_dict(document) and kind in self.subclasses().values():
            subclass = self.compile(kind, self.dialect)
            # The signature names only the base class, so nothing has checked the subclass.
            if isinstance(subclass, RecordShape) and subclass.first_problem is not None:
                if loss := next((each.problem() for each in walk(subclass) if each.is_lossy), None):
                    raise ValueConversionError(f"{subclass.name} would not arrive as it is sent: {loss}")
                warnings.warn(f"{subclass.name} may not arrive as it is sent: {subclass.first_problem}", stacklevel=1)
            return {CLASS_KEY: kind.__qualname__, **document}
        return document

    @cached_property
    @override
    def renderer(self) -> Renderer | None:
        with suppress(NameError):  # `write` raises it, but only for a value of the class.
            if type(self) is RecordShape and not self.is_native and not self._has_validator:
                return generated.record_renderer(self, self.slots, self.tag)
        return None

    @cached_property
    @override
    def reader(self) -> Reader:
        with suppress(NameError):
            has_only_fields = not self.tag and {CLASS_KEY, FINAL_KEY}.isdisjoint(self.slots)
            if type(self) is RecordShape and has_only_fields and self._takes_all_fields:
                return generated.record_reader(self, self.slots, self._read_field, self._refusal)
        return self.read

    @override
    def is_sealed_by(self, other: Shape) -> bool:
        if not isinstance(other, RecordShape):
            return False
        own, others = field_types(self.annotation), field_types(other.annotation)
        sealing = (slot.field.name for slot in self.slots.values() if slot.shape.holds_sealed)
        return all(_seals_alike(own[name], others.get(name), self.compile) for name in sealing)

    @override
    def fits(self, value: Any) -> bool:
        """Only the fields of a generic class can tell two of its shapes apart."""
        slots = self.slots.values() if typing.get_args(self.annotation) else ()
        return isinstance(value, self.kind) and all(
            shape.fits(getattr(value, each.name, None)) for each, shape in slots
        )

    @property
    @override
    def is_sendable(self) -> bool:  # type: ignore[override]
        return len(self.slots) == len(record_of(self.kind).fields)

    @cached_property
    def first_problem(self) -> str | None:
        return next(filter(None, (shape.problem() for shape in walk(self))), None)

    @override
    def dump(self, value: Any) -> Document:
        document = self._dump_fields(value)
        if not self._has_validator or IS_PROBING.get() or not self.would_change(value):
            return document
        if self.form != "object" or self.is_native:
            hook = record_of(self.kind).validator
            raise ValueConversionError(
                f"{hook} of {self.name} would change the value again on arrival; use a dataclass"
            )
        return {**document, FINAL_KEY: True}

    @cached_property
    def _has_validator(self) -> bool:
        return record_of(self.kind).validator is not None

    @property
    def _in_json(self) -> Shape:
        return self.compile(self.annotation, Dialect.JSON) if self.is_native else self

    def would_change(self, value: Any) -> bool:
        """Whether making the value again from its own fields gives other fields."""
        shape = self._in_json
        probing = IS_PROBING.set(True)
        try:
            document = shape.dump(value)
            return bool(shape.dump(shape.read(document, exact=False)) != document)
        except Exception:
            # A constructor may reject its fields with any exception. The value is then sent unmarked, and the same
            # check fails at the receiver, which reports it.
            return False
        finally:
            IS_PROBING.reset(probing)

    def _dump_fields(self, value: Any) -> Document:
        document = dict(self.tag)
        for key, (field, shape) in self.slots.items():
            if (item := getattr(value, field.name, MISSING)) is not MISSING:
                document[key] = shape.write(item)
        return NativeStruct(STRUCTS[self.kind], document) if self.is_native else document

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if not is_plain_dict(document):
            return self.read_other(document, exact)
        if CLASS_KEY in document:
            document = dict(document)
            subclass = self.subclasses().get(str(document.pop(CLASS_KEY)))
            if subclass is None:
                raise ValueConversionError(f"this process has not imported the value's subclass of {self.name}")
            return self.compile(subclass, self.dialect).read(document, exact)
        for added in self.added.values():
            if added.slots.keys() <= document.keys():
                return added.read(document, exact)
        if FINAL_KEY in document:
            return self._read_final({key: item for key, item in document.items() if key != FINAL_KEY}, exact)
        return self._read_fields(document, exact)

    def _read_fields(self, document: Mapping[str, Document], exact: bool) -> Any:
        is_other_class = self.tag and any(as_set(document.get(key, value)) != value for key, value in self.tag.items())
        if is_other_class or (exact and self.distance(document) != (0, 0)):
            raise ValueConversionError(f"{self.name} is expected, and this dict has other fields")
        made = self._build(document, exact)
        if (omitted := OMITTED_FIELDS.get()) is not None:
            for key, (field, _) in self.slots.items():
                if field.factory is not None and key not in document and field.name not in document:
                    omitted[id(field)] = field
        return made

    @override
    def read_other(self, document: Document, exact: bool) -> Any:
        if isinstance(document, Tagged) and document.name == "member" and document.detail != [self.kind.__name__, 0]:
            return (self.labelled_subclass(document.detail) or self).read(document.document, exact)
        return super().read_other(document, exact)

    def labelled_subclass(self, label: object) -> Shape | None:
        """In a deque that a workflow has made, an instance of a subclass has a tag instead of `CLASS_KEY`."""
        found = (each for each in self.subclasses().values() if label == [each.__name__, 0])
        return next((self.compile(each, self.dialect) for each in found), None)

    def _read_final(self, document: dict[str, Document], exact: bool) -> Any:
        """Lets the constructor check the fields, and then puts back the values that it has changed."""
        made = self.read(document, exact)
        for slot, item in self._given(document):
            shape, name = slot.shape, slot.field.name
            # Two envelopes of one value differ, so they cannot be compared.
            if shape.holds_envelope or shape.write(getattr(made, name)) != item:
                _assign(made, name, self._read_field(slot, item, exact))
        return made

    def distance(self, document: Mapping[str, Document]) -> tuple[int, int]:
        """The numbers of unknown and of missing keys."""
        known = self.slots.keys() | self.tag.keys()
        return len(document.keys() - known - self.computed - {FINAL_KEY}), len(known - document.keys())

    def _given(self, document: Mapping[str, Document]) -> Iterator[tuple[Slot, Document]]:
        """The fields that the document has, under their keys or else under their names in Python."""
        for key, slot in self.slots.items():
            if key in document:
                yield slot, as_set(document[key])
            elif slot.field.name in document and slot.field.name not in self.slots:
                yield slot, document[slot.field.name]

    def _read_field(self, slot: Slot, document: Document, exact: bool) -> Any:
        try:
            return slot.shape.reader(document, exact)
        except ValueConversionError as error:
            raise ValueConversionError(f"{self.name}.{slot.field.name}: {error}") from None

    @cached_property
    def _takes_all_fields(self) -> bool:
        return self.is_sendable and all(slot.field.is_given for slot in self.slots.values())

    def _build(self, document: Mapping[str, Document], exact: bool) -> Any:
        if not self._takes_all_fields or not self.slots.keys() <= document.keys():
            return self._build_from_some(document, exact)
        arguments: dict[str, Any] = {}
        for key, slot in self.slots.items():
            item = document[key]
            is_verbatim = type(item) in slot.shape.verbatim
            arguments[slot.field.argument] = item if is_verbatim else self._read_field(slot, item, exact)
        return self._construct(arguments)

    def _build_from_some(self, document: Mapping[str, Document], exact: bool) -> Any:
        given = self._given(document)
        return self.construct({slot.field.name: self._read_field(slot, item, exact) for slot, item in given})

    def construct(self, values: Mapping[str, Any]) -> Any:
        """Calls the constructor with the values of the fields, by their names. Raises ValueConversionError."""
        fields = record_of(self.kind).fields
        if missing := [field.written for name, field in fields.items() if field.is_required and name not in values]:
            raise ValueConversionError(f"{self.name} cannot be made without {', '.join(map(repr, missing))}")
        made = self._construct({fields[name].argument: item for name, item in values.items() if fields[name].is_given})
        for name, item in values.items():
            if not fields[name].is_given:
                _assign(made, name, item)
        return made

    def _construct(self, arguments: Mapping[str, Any]) -> Any:
        try:
            return self.kind(**arguments)
        except (TypeError, ValueError) as error:
            raise self._refusal(error) from error

    def _refusal(self, error: Exception) -> ValueConversionError:
        return ValueConversionError(f"{self.name} refuses its fields: {error}")

    @override
    def describe(self, describer: Describer) -> TypeJson:
        options: dict[str, Any] = {}
        if typing.get_args(self.annotation):
            options["fields"] = {slot.field.name: describer(slot.shape) for slot in self.slots.values()}
        for name, subclass in sorted(self.subclasses().items()):
            with suppress(NameError):  # A class that cannot be read cannot be sent either.
                if isinstance(shape := self.compile(subclass, self.dialect), RecordShape):
                    _ = shape.slots  # Resolves the annotations, which may raise NameError.
                    options.setdefault("subclasses", {})[name] = describer.class_id(subclass)
        own = ["record", describer.class_id(self.kind), *([options] if options else [])]
        added = [describer(shape) for kind, shape in self.added.items() if kind in describer.added]
        return ["union", own, *added] if added else own

    @override
    def parts(self) -> Iterable[Shape]:
        return [slot.shape for slot in self.slots.values()]

    @override
    def problem(self) -> str | None:
        fields = record_of(self.kind).fields.values()
        if len(self.slots) < len(fields):
            return f"two fields of {self.name} have the same key in JSON; rename one"
        try:
            inspect.signature(self.kind).bind(**{field.argument: None for field in fields if field.is_given})
        except TypeError as error:
            return f"{self.name} cannot be made from its fields ({error}); give its other arguments defaults"
        return None

    @property
    @override
    def name(self) -> str:
        return type_name(self.annotation)


def _seals_alike(declared: Any, other: Any, compile: Compiler) -> bool:
    """Whether a field of another class has the declared type, a narrower one, or is sealed as a whole."""
    if declared == other or Marking.SEALED in marking_of(other):
        return True
    if Marking.SEALED in marking_of(declared) or not compile(other, Dialect.JSON).holds_sealed:
        return False
    kind, narrower = bare(declared), bare(other)
    if is_record(kind) and is_record(narrower) and kind in narrower.__mro__:
        return kind is narrower or compile(kind, Dialect.JSON).is_sealed_by(compile(narrower, Dialect.JSON))
    arguments = typing.get_args(kind), typing.get_args(narrower)
    return len(arguments[0]) == len(arguments[1]) > 0 and all(
        not declares_sealed(one) or _seals_alike(one, two, compile) for one, two in zip(*arguments, strict=True)
    )


def _assign(record: object, name: str, value: object) -> None:
    """Sets a field without running the class's code, even if the class is frozen."""
    if library_of(type(record)) == "msgspec":
        sys.modules["msgspec"].structs.force_setattr(record, name, value)
    else:
        object.__setattr__(record, name, value)


def _descendants(kind: type) -> Iterator[type]:
    subclasses: list[type] = type.__subclasses__(kind)
    for subclass in subclasses:
        is_parametrized = getattr(subclass, "__pydantic_generic_metadata__", {}).get("origin") is not None
        if not is_parametrized and subclass not in STRUCTS and subclass not in ADDED_SUBCLASSES:
            yield subclass
        yield from _descendants(subclass)


class NamedTupleShape(RecordShape):
    """An array of the fields in their order."""

    form = "array"

    @override
    def subclasses(self) -> dict[str, type]:
        return {}

    @override
    def _dump_fields(self, value: Any) -> Document:
        return [slot.shape.write(item) for slot, item in zip(self.slots.values(), value, strict=True)]

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if is_plain_dict(document) and not exact:
            return self._build(document, exact)
        if not is_plain_list(document) or (exact and len(document) != len(self.slots)):
            return self.read_other(document, exact)
        return self._build(dict(zip(self.slots, document, strict=False)), exact)
