"""The parts of the wire format that need pydantic or msgspec.

The libraries validate, and they write the types and fields that only they know. They cannot write a whole model for
Konik, because their output is meant for presentation: it hides secrets, drops excluded fields and time zones, and uses
aliases that validation does not accept.
"""

import sys
import typing
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from copy import copy as copy_of
from copy import deepcopy
from datetime import date, datetime
from functools import cached_property, partial
from types import GenericAlias
from typing import Annotated, Any, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values import transfers
from konik.sdk.values.annotations import substituted
from konik.sdk.values.codec import set_fields
from konik.sdk.values.codec.classes import RecordShape, Slot
from konik.sdk.values.codec.secrecy import (
    IS_ENCRYPTED,
    annotations_of,
    declares_sealed,
    require_unsealed,
    result_of,
    sealed_class_in,
    writable,
)
from konik.sdk.values.codec.shape import (
    IS_PROBING,
    Compiler,
    Describer,
    Dialect,
    Document,
    Shape,
    TypeJson,
    opaque,
    walk,
)
from konik.sdk.values.codec.tags import UNSET, Tagged, as_set, is_unset, untagged
from konik.sdk.values.codec.wrappers import Converted, Foreign, Unsupported
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import Field, alias_paths, record_of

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

_FORMAT_SETTINGS = {"ser_json_bytes": "bytes", "ser_json_timedelta": "timedelta", "ser_json_temporal": "date"}


def library_shape(annotation: Any, dialect: Dialect, compile: Compiler) -> Shape | None:
    """The shape of a class that pydantic or msgspec treats specially. None for any other class."""
    kind = typing.get_origin(annotation) or annotation
    pydantic, msgspec = sys.modules.get("pydantic"), sys.modules.get("msgspec")
    if msgspec is not None and issubclass(kind, msgspec.Struct) and _needs_msgspec(kind):
        carrier = compile(list if kind.__struct_config__.array_like else dict, dialect)
        return LibraryWritten(
            annotation, carrier, msgspec.to_builtins, partial(msgspec_convert, annotation=kind), "the encoder"
        )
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
    if kind.__pydantic_decorators__.model_serializers:
        return LibraryWritten(kind, compile(Any, dialect), _dump_model, partial(_validate, kind), "the serializer")
    return (RootModelShape if issubclass(kind, pydantic.RootModel) else ModelShape)(kind, dialect, compile)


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


def _writes_unset() -> bool:
    """The tags would change the definitions that earlier releases have registered."""
    return not (transfers.is_defining() or IS_PROBING.get())


def _dump_model(model: Any, *, has_models: bool = True, **options: Any) -> Any:
    """pydantic's warning about a value of another type would quote it."""
    dump = partial(model.model_dump, mode="json", by_alias=True, round_trip=True, **options)
    whole = dump(warnings=not IS_ENCRYPTED.get())
    if has_models and _writes_unset():
        with suppress(ValueError):  # A serializer may require every field.
            return set_fields.marked(whole, dump(warnings=False, exclude_unset=True))
    return whole


def _validate(model: Any, data: object, *, strict: bool | None = None) -> Any:
    """Names each error by its place. pydantic's own message would show the value."""
    try:
        return model.model_validate(data, strict=strict)
    except sys.modules["pydantic"].ValidationError as error:
        wrong = error.errors(include_input=False, include_context=False, include_url=False)
        places = "; ".join(f"{'.'.join(map(str, x['loc']))}: {x['msg']}" if x["loc"] else x["msg"] for x in wrong)
        raise ValueConversionError(f"{model.__name__} refuses its fields: {places}") from None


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


class Delegated(Shape):
    """A field that pydantic writes and reads itself, because of its type or its serializer."""

    is_decoded = False

    def __init__(
        self, name: str, declared: Shape, problem: str | None, *, is_sendable: bool = True, is_lossy: bool = False
    ) -> None:
        super().__init__(declared.kind, declared.dialect, declared.compile)
        self._name, self._problem, self.is_sendable = name, problem, is_sendable
        self.is_lossy = is_lossy
        self.declared = declared
        self.is_masked = any(shape.is_masked for shape in walk(declared, _parts_outside_models))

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


_REQUIRED_PATHS: list[Any] = [
    *PATHS,
    *(GenericAlias(list, kind) for kind in PATHS),
    *(GenericAlias(dict, (str, kind)) for kind in PATHS),
]
_OF_PATHS = [*_REQUIRED_PATHS, *(required | None for required in _REQUIRED_PATHS)]


def _parts_outside_models(shape: Shape) -> Iterable[Shape]:
    return () if isinstance(shape, ModelShape) else shape.parts()


class ModelShape(RecordShape):
    """A pydantic model. Its fields are decoded first, and then validated like the arguments of its constructor."""

    def __init__(self, annotation: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(annotation, dialect, compile)
        self._computed = {name: info.alias or name for name, info in self.kind.model_computed_fields.items()}
        self.computed = frozenset(self._computed.values())
        self.keeps_extra = self.kind.model_config.get("extra") == "allow"

    @override
    def _field_shape(self, field: Field, annotation: Any) -> Shape:
        declared = super()._field_shape(field, annotation)
        inside = list(walk(declared, _parts_outside_models))
        # pydantic would write the content.
        if any(shape.is_envelope for shape in inside) or declares_sealed(annotation):
            return declared
        if self._has_serializer(field, inside):
            if any(declares_sealed(result_of(each.info, each.func, self.kind)) for each in self._serializers(field)):
                return declared
            return Delegated(f"{self.name}.{field.name}", declared, None)
        foreign = next((shape for shape in inside if isinstance(shape, Unsupported)), None)
        if foreign is None:
            return declared
        if any(isinstance(shape, Converted) and shape.is_masked for shape in inside):
            problem = f"pydantic would hide the secret beside {foreign.name}; give the secret a field of its own"
            return Delegated(declared.name, declared, problem, is_lossy=True)
        if annotation in _OF_PATHS:
            return DelegatedPaths(declared.name, declared, None)
        if _has_json_form(annotation):
            return Delegated(declared.name, declared, None)
        return Delegated(declared.name, declared, foreign.problem(), is_sendable=foreign is not declared)

    def _serializers(self, field: Field) -> list[Any]:
        serializers = self.kind.__pydantic_decorators__.field_serializers.values()
        return [each for each in serializers if {field.name, "*"} & set(each.info.fields)]

    def _has_serializer(self, field: Field, inside: list[Shape]) -> bool:
        if self.kind.model_fields[field.name].exclude or any(isinstance(each, Converted) for each in inside):
            return False
        if self._serializers(field):
            return True
        settings, forms = (
            self.kind.model_config,
            {shape.kind.__name__ for shape in inside if isinstance(shape.kind, type)},
        )
        if forms & {"datetime", "time", "timedelta"}:
            forms.add("date")
        is_set = (setting in settings and form in forms for setting, form in _FORMAT_SETTINGS.items())
        return any(is_set) or any(shape.kind in list(settings.get("json_encoders") or ()) for shape in inside)

    @cached_property
    def _delegated(self) -> set[str]:
        return {slot.field.name for slot in self.slots.values() if isinstance(slot.shape, Delegated)}

    @cached_property
    def _delegates_models(self) -> bool:
        declared = (shape.declared for _, shape in self.slots.values() if isinstance(shape, Delegated))
        return any(isinstance(each, ModelShape | LibraryWritten) for shape in declared for each in walk(shape))

    @cached_property
    def _extra(self) -> Shape:
        """The shape of the extra fields together. Their annotation counts only if it has a `Sealed` part."""
        declared = writable(annotations_of(self.kind).get("__pydantic_extra__")) if self.keeps_extra else None
        if arguments := self.kind.__pydantic_generic_metadata__["args"]:
            parameters = self.kind.__pydantic_generic_metadata__["origin"].__pydantic_generic_metadata__["parameters"]
            declared = substituted(declared, dict(zip(parameters, arguments, strict=False)))
        return self.compile(declared if declares_sealed(declared) else dict, Dialect.PYDANTIC)

    @override
    def parts(self) -> Iterable[Shape]:
        is_declared = self._extra is not self.compile(dict, Dialect.PYDANTIC)
        return [*super().parts(), *([self._extra] if is_declared else [])]

    @override
    def _dump_fields(self, value: Any) -> Document:
        untyped = self.compile(Any, Dialect.PYDANTIC)
        own = self._serialized(value) if self._delegated or self._computed else {}
        document: dict[str, Document] = {}
        given = value.model_fields_set if _writes_unset() else value.__dict__
        for key, (field, shape) in self.slots.items():
            if field.name in value.__dict__:
                is_own = field.name in self._delegated and key in own
                document[key] = untyped.write(own[key]) if is_own else shape.write(value.__dict__[field.name])
                if field.name not in given:
                    document[key] = Tagged(as_set(document[key]), UNSET, None)
        if extra := value.model_extra:
            # Input under a second name of a field becomes an extra field.
            document |= self._extra.write({key: item for key, item in extra.items() if key not in self._sealed_keys})
        return document | {key: untyped.write(own[key]) for key in self._computed.values() if key in own}

    @cached_property
    def _sealed_keys(self) -> set[str | int]:
        sealed = (field for field, _ in self.slots.values() if declares_sealed(field.type))
        return {
            key for each in sealed for key in (each.name, each.written, *(path[0] for path in self._paths[each.name]))
        }

    def _serialized(self, model: Any) -> dict[str, Any]:
        """The delegated and the computed fields, as pydantic writes them. Their code can read the whole model."""
        for name in self._delegated:
            require_unsealed(model.__dict__.get(name), f"pydantic's serializer of {self.name}.{name}")
        dump = partial(_dump_model, include=self._delegated, has_models=self._delegates_models)
        if IS_ENCRYPTED.get() or not (self.holds_sealed or sealed_class_in(model)):
            computed: dict[str, Any] = model.model_dump(
                mode="json", by_alias=True, include=set(self._computed), warnings=not IS_ENCRYPTED.get()
            )
            return computed | dump(model)  # type: ignore[no-any-return]
        if not self._delegated:  # The receiver computes the computed fields again.
            return {}
        try:
            return dump(self._without_sealed(model))  # type: ignore[no-any-return]
        except ValueError as error:  # pydantic wraps what a serializer raises.
            raise ValueConversionError(
                f"a serializer of {self.name} has failed. It cannot read a Sealed part, or a private attribute that "
                f"a new model without those parts would lack, because its result is sent as plain data: {error}"
            ) from None

    def _without_sealed(self, model: Any) -> Any:
        """A copy without the fields that have a `Sealed` part, and without what may be derived from them."""
        copy = copy_of(model)
        for name, item in model.__dict__.items():
            if name not in self.kind.model_fields or name in self._sealed_keys or sealed_class_in(item):
                del copy.__dict__[name]
        if copy.model_extra and (self._extra.holds_sealed or sealed_class_in(copy.model_extra)):
            copy.model_extra.clear()
        object.__setattr__(copy, "__pydantic_private__", {})
        if private := model.__pydantic_private__:
            declared = annotations_of(self.kind)
            for name, initial in _initial_attributes(copy).items():
                is_sealed = declares_sealed(declared.get(name)) or sealed_class_in(initial)
                if not is_sealed and name in private and _is_alike(initial, private[name]):
                    copy.__pydantic_private__[name] = initial
        return copy

    @override
    def distance(self, document: Mapping[str, Document]) -> tuple[int, int]:
        unknown, missing = super().distance(document)
        return 0 if self.keeps_extra else unknown, missing

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if self._delegates_models:
            return set_fields.restored(partial(super().read, exact=exact), document)
        return super().read(document, exact)

    @override
    def _build(self, document: Mapping[str, Document], exact: bool) -> Any:
        unset = {slot.field.name for key, slot in self.slots.items() if is_unset(document.get(key))}
        given = [each for each in self._given(document) if not (each[0].field.name in unset and _is_default(*each))]
        made = self._build_from(given, document, exact)
        if unset and isinstance(made, self.kind):  # A validator can return any object.
            made.model_fields_set.difference_update(slot.field.name for slot, _ in given if slot.field.name in unset)
        return made

    def _build_from(self, given: list[tuple[Slot, Document]], document: Mapping[str, Document], exact: bool) -> Any:
        decoded: dict[str, Any] = {}
        for slot, item in given:
            try:
                decoded[slot.field.name] = self._read_field(slot, item, exact)
            except ValueConversionError:
                if exact:
                    raise
                decoded[slot.field.name] = untagged(item)  # pydantic converts it, or reports it with other errors.
        try:
            return self._validated(decoded, document)
        except ValueConversionError, TypeError, AttributeError:
            # A validator that runs before pydantic's own may expect JSON data.
            if record_of(self.kind).validator is not None:
                with suppress(ValueConversionError):
                    items = {slot.field.name: item for slot, item in given}
                    return set_fields.restored(lambda each: self._validated(untagged(each), document), items)
            raise

    def _validated(self, values: Mapping[str, Any], document: Mapping[str, Document]) -> Any:
        # Keys that the model does not write may be other aliases, or be meant for a validator.
        is_closed = self.kind.model_config.get("extra") == "forbid"
        unknown = document.keys() - self.slots.keys() - self.computed - values.keys()
        others = {
            key: item for key, item in document.items() if key in unknown and (not is_closed or key in self._aliases)
        }
        try:
            data = self._extra.read(others, exact=False)
        except ValueConversionError:  # An earlier release has not sealed them.
            data = self.compile(dict, Dialect.PYDANTIC).read(others, exact=False)
        for name, value in values.items():
            _put(data, self._paths[name][0], value)
        return _validate(self.kind, data, strict=False if self._delegated else None)

    @cached_property
    def _paths(self) -> dict[str, list[list[str | int]]]:
        """The places at which validation looks for each field."""
        by_alias = self.kind.model_config.get("validate_by_alias", True)
        return {
            name: alias_paths(info.validation_alias if by_alias and info.validation_alias else name)
            for name, info in self.kind.model_fields.items()
        }

    @cached_property
    def _aliases(self) -> set[str | int]:
        return {path[0] for paths in self._paths.values() for path in paths}

    @override
    def problem(self) -> str | None:
        if len(self.slots) < len(self.kind.model_fields):
            return f"two fields of {self.name} have the same key in JSON; rename one"
        return None


def _is_default(slot: Slot, document: Document) -> bool:
    """Whether validation can leave an unset field out. A factory, or another release, may give another default."""
    factory = slot.field.factory
    default = factory() if factory is list or factory is dict else slot.field.default
    is_plain = type(document) in (bool, int, float, str) or document in (None, [], {})
    return is_plain and type(document) is type(default) and bool(document == default)


def _initial_attributes(model: Any) -> dict[str, Any]:
    """The private attributes that pydantic and `model_post_init` give to a new model with only these fields."""
    new = model
    with suppress(Exception):  # The user's code stops at the first field that is left out.
        object.__setattr__(new := deepcopy(model), "__pydantic_private__", None)
        new.model_post_init(None)
    return dict(new.__pydantic_private__ or {})


def _is_alike(one: object, other: object) -> bool:
    """Also compares the objects of a class without `__eq__`."""
    with suppress(Exception):  # `==` is the user's code.
        return bool(one == other or (type(one) is type(other) and one.__reduce_ex__(2) == other.__reduce_ex__(2)))
    return False


def _has_json_form(annotation: Any) -> bool:
    pydantic = sys.modules["pydantic"]
    try:
        pydantic.TypeAdapter(annotation).json_schema()
    except pydantic.PydanticUserError:
        return False
    return True


def _put(data: dict[Any, Any], path: list[str | int], value: Any) -> None:
    """Stores a value at an `AliasPath`. pydantic looks up an index in a dict as it does in a list."""
    for step in path[:-1]:
        if not is_plain_dict(found := data.get(step)):
            data[step] = dict(enumerate(found)) if is_plain_list(found) else {}
        data = data[step]
    data[path[-1]] = value


class RootModelShape(ModelShape):
    """A `RootModel`, which is written as its only field."""

    form = "root"

    @property
    def root(self) -> Shape:
        return self.slots["root"].shape

    @override
    def subclasses(self) -> dict[str, type]:
        return {}

    @override
    def _dump_fields(self, value: Any) -> Document:
        if self._delegated:
            require_unsealed(value.root, f"pydantic's serializer of {self.name}")
        return self.root.write(_dump_model(value) if self._delegated else value.root)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        read = partial(self._read_root, exact=exact)
        return set_fields.restored(read, document) if self._delegates_models else read(document)

    def _read_root(self, document: Document, exact: bool) -> Any:
        try:
            decoded = self.root.read(document, exact)
        except ValueConversionError:
            if exact:
                raise
            decoded = untagged(document)
        return _validate(self.kind, decoded, strict=False if self._delegated else None)
