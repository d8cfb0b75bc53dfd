"""The shapes of pydantic's models.

pydantic validates, and it writes the types and fields that only it knows. It cannot write a whole model for Konik,
because its output is meant for presentation: it hides secrets, drops excluded fields and time zones, and uses aliases
that validation does not accept.
"""

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from copy import copy as copy_of
from copy import deepcopy
from enum import EnumType
from functools import cached_property, partial
from typing import Any, override

from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueAccessError, ValueConversionError
from konik.sdk.values import transfers
from konik.sdk.values.annotations import substituted
from konik.sdk.values.codec import set_fields
from konik.sdk.values.codec.classes import CLASS_KEY, FINAL_KEY, Slot
from konik.sdk.values.codec.delegated import (
    OF_PATHS,
    Delegated,
    DelegatedPaths,
    LibraryWritten,
    own_document,
    parts_outside_models,
    read_own,
    value_in,
    with_value,
)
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
    Dialect,
    Document,
    Shape,
    walk,
)
from konik.sdk.values.codec.tags import KEEPS_CLASSES, UNSET, Tagged, as_set, is_unset, join, split, untagged
from konik.sdk.values.codec.trust import TRUST, Trust
from konik.sdk.values.codec.validated import ValidatedShape
from konik.sdk.values.codec.wrappers import Converted, Unsupported
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list
from konik.sdk.values.records import MISSING, Field, alias_paths, part_at

EXTRA_KEY = "$extra"
"""Has the document and the tags of the extra fields that a run could not pass on under their own keys.

Such a key also belongs to a field, or its value has tags, which a run drops from unknown keys.
"""

_BY_NAME = {"by_alias": False, "by_name": True}

_FORMAT_SETTINGS = {"ser_json_bytes": "bytes", "ser_json_timedelta": "timedelta", "ser_json_temporal": "date"}


def model_shape(kind: Any, dialect: Dialect, compile: Compiler) -> Shape:
    return (SerializedModel if kind.__pydantic_decorators__.model_serializers else _of_fields)(kind, dialect, compile)


def _of_fields(kind: Any, dialect: Dialect, compile: Compiler) -> ModelShape:
    is_root = issubclass(kind, sys.modules["pydantic"].RootModel)
    return (RootModelShape if is_root else ModelShape)(kind, dialect, compile)


class ModelShape(ValidatedShape):
    """A pydantic model. Its fields are decoded first, and then validated like the arguments of its constructor."""

    def __init__(self, annotation: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(annotation, dialect, compile)
        self._computed = {name: info.alias or name for name, info in self.kind.model_computed_fields.items()}
        self.computed = frozenset(self._computed.values())
        self.keeps_extra = self.kind.model_config.get("extra") == "allow"

    @override
    def _field_shape(self, field: Field, annotation: Any) -> Shape:
        declared = super()._field_shape(field, annotation)
        inside = list(walk(declared, parts_outside_models))
        # pydantic would write the content.
        if any(shape.is_envelope for shape in inside) or declares_sealed(annotation):
            return declared
        if self._has_serializer(field, inside):
            if any(declares_sealed(result_of(each.info, each.func, self.kind)) for each in self._serializers(field)):
                return declared
            return Delegated(f"{self.name}.{field.name}", annotation, declared, is_transformed=True)
        foreign = next((shape for shape in inside if isinstance(shape, Unsupported)), None)
        if foreign is None:
            return declared
        if any(isinstance(shape, Converted) and shape.is_masked for shape in inside):
            problem = f"pydantic would hide the secret beside {foreign.name}; give the secret a field of its own"
            return Delegated(declared.name, annotation, declared, problem, is_lossy=True)
        if annotation in OF_PATHS:
            return DelegatedPaths(declared.name, annotation, declared)
        if _has_json_form(annotation):
            return Delegated(declared.name, annotation, declared, is_transformed=any(map(_is_transformed, inside)))
        return Delegated(declared.name, annotation, declared, foreign.problem(), is_sendable=foreign is not declared)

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
    @override
    def _may_arrive_changed(self) -> bool:
        is_transformed = any(isinstance(shape, Delegated) and shape.is_transformed for _, shape in self.slots.values())
        return self._has_validator or is_transformed or self._declared_extra is not None

    @override
    def _has_same_rest(self, sent: Any, received: Any) -> bool:
        names = (field.name for field, shape in self.slots.values() if isinstance(shape, Delegated) and not shape.own)
        return not any(_differ(sent.__dict__.get(name), received.__dict__.get(name)) for name in names)

    @cached_property
    def _extra(self) -> Shape:
        """The shape of the extra fields together. Their annotation counts only if it has a `Sealed` part."""
        return self.compile(self._declared_extra if declares_sealed(self._declared_extra) else dict, Dialect.PYDANTIC)

    @property
    def has_untyped_extra(self) -> bool:
        return self.keeps_extra and self._declared_extra is None

    @cached_property
    def _declared_extra(self) -> Any:
        """The annotation of the extra fields together, or None."""
        declared = writable(annotations_of(self.kind).get("__pydantic_extra__")) if self.keeps_extra else None
        if arguments := self.kind.__pydantic_generic_metadata__["args"]:
            parameters = self.kind.__pydantic_generic_metadata__["origin"].__pydantic_generic_metadata__["parameters"]
            declared = substituted(declared, dict(zip(parameters, arguments, strict=False)))
        return declared

    @override
    def parts(self) -> Iterable[Shape]:
        is_declared = self._extra is not self.compile(dict, Dialect.PYDANTIC)
        return [*super().parts(), *([self._extra] if is_declared else [])]

    @override
    def _dump_fields(self, value: Any) -> Document:
        untyped = self.compile(Any, Dialect.PYDANTIC)
        needs_pydantic = (self._delegated or self._computed) and not self._has_model_serializer
        serialized = self._serialized(value) if needs_pydantic else {}
        document: dict[str, Document] = {}
        given = value.model_fields_set if _writes_unset() else value.__dict__
        for key, (field, shape) in self.slots.items():
            if field.name in value.__dict__:
                document[key] = _field_document(shape, value.__dict__[field.name], serialized.get(key, MISSING))
                if field.name not in given:
                    document[key] = Tagged(as_set(document[key]), UNSET, None)
        if value.model_extra:
            document |= self._dump_extra(value.model_extra)
        return document | {key: untyped.write(serialized[key]) for key in self._computed.values() if key in serialized}

    @property
    def _has_model_serializer(self) -> bool:
        """Such a model has this shape only in the tag of a `SerializedModel`."""
        return bool(self.kind.__pydantic_decorators__.model_serializers)

    def _dump_extra(self, extra: Mapping[str, Any]) -> dict[str, Document]:
        # Input under a second name of a field becomes an extra field.
        written = self._extra.write({key: item for key, item in extra.items() if key not in self._sealed_keys})
        document = {key: item for key, item in written.items() if key not in self._taken_keys}
        has_classes = self.has_untyped_extra and KEEPS_CLASSES.get()
        apart = {
            key: item
            for key, item in written.items()
            if key not in self._masked_keys and (key not in document or (has_classes and split(item)[1]))
        }
        return document | {EXTRA_KEY: list(split(apart))} if apart else document

    def _extra_documents(self, document: Mapping[str, Document]) -> dict[str, Document]:
        """Reverses `_dump_extra`."""
        found = {key: item for key, item in document.items() if key not in self._taken_keys}
        match untagged(document.get(EXTRA_KEY)):
            case [dict() as apart, list() as tags] if is_plain_dict(joined := join(apart, tags)):
                return found | joined
            case _:
                return found

    @cached_property
    def _taken_keys(self) -> set[str | int]:
        """The keys under which a reader would not take a part for an extra field."""
        names = self.kind.model_fields
        return {*self.slots, *names, *self._aliases, *self.computed, CLASS_KEY, FINAL_KEY, EXTRA_KEY}

    @cached_property
    def _masked_keys(self) -> set[str | int]:
        return self._keys_of(field for field, shape in self.slots.values() if any(x.is_masked for x in walk(shape)))

    def _keys_of(self, fields: Iterable[Field]) -> set[str | int]:
        return {
            key for each in fields for key in (each.name, each.written, *(path[0] for path in self._paths[each.name]))
        }

    @cached_property
    def _sealed_keys(self) -> set[str | int]:
        return self._keys_of(field for field, _ in self.slots.values() if declares_sealed(field.type))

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
        """pydantic gets the output of a serializer. If that does not give the tagged value, it gets the value."""
        tagged = {
            field.name: (shape, item)
            for (field, shape), item in given
            if isinstance(shape, Delegated) and shape.is_transformed and item is not None and shape.has_value(item)
        }
        try:
            made = self._validated_fields(given, {}, document, exact)
        except ValueAccessError:
            raise
        except Exception:  # A validator may raise anything.
            if not tagged:
                raise
            wrong = list(tagged)
        else:
            wrong = [name for name, (shape, item) in tagged.items() if shape.contradicts(item, getattr(made, name))]
            if not wrong:
                return made
        values = {name: shape.value_of(item) for name, (shape, item) in tagged.items() if name in wrong}
        return self._validated_fields(given, values, document, exact)

    def _validated_fields(
        self, given: list[tuple[Slot, Document]], values: dict[str, Any], document: Mapping[str, Document], exact: bool
    ) -> Any:
        decoded: dict[str, Any] = {}
        for slot, item in given:
            try:
                decoded[slot.field.name] = self._read_field(slot, item, exact)
            except ValueConversionError:
                if exact:
                    raise
                decoded[slot.field.name] = untagged(item)  # pydantic converts it, or reports it with other errors.
        try:
            return self._validated(decoded | values, document)
        except ValueConversionError, TypeError, AttributeError:
            # A validator that runs before pydantic's own may expect JSON data.
            if self._has_validator and not values:
                with suppress(ValueConversionError):
                    items = {slot.field.name: item for slot, item in given}
                    return set_fields.restored(lambda each: self._validated(untagged(each), document), items)
            raise

    def _validated(self, values: Mapping[str, Any], document: Mapping[str, Document]) -> Any:
        # Keys that the model does not write may be other aliases, or be meant for a validator.
        is_closed = self.kind.model_config.get("extra") == "forbid"
        unknown = document.keys() - self.slots.keys() - self.computed - values.keys() - {EXTRA_KEY}
        others = {
            key: item for key, item in document.items() if key in unknown and (not is_closed or key in self._aliases)
        }
        data = self._read_extra(others, self._extra)
        strict = False if self._delegated else None
        if self._shares_places:
            made = _validate(self.kind, self._by_name(values, data, document), strict=strict, **_BY_NAME)
        else:
            for name, value in values.items():
                _put(data, self._paths[name][0], value)
            made = _validate(self.kind, data, strict=strict)
        if EXTRA_KEY in document and self.has_untyped_extra and isinstance(made, self.kind):
            self._set_extra(made, document)
        return made

    def _read_extra(self, documents: Mapping[str, Document], shape: Shape) -> Any:
        try:
            return shape.read(documents, exact=False)
        except ValueConversionError:  # An earlier release has not sealed them, or only pydantic can read them.
            return self.compile(dict, Dialect.PYDANTIC).read(documents, exact=False)

    def _set_extra(self, model: Any, document: Mapping[str, Document]) -> None:
        shape = self.compile(self._declared_extra or dict, Dialect.PYDANTIC)
        extra = self._read_extra(self._extra_documents(document), shape)
        object.__setattr__(model, "__pydantic_extra__", extra)
        model.model_fields_set.update(extra.keys() - self.kind.model_fields.keys())

    @cached_property
    def _shares_places(self) -> bool:
        """Whether a field's place in the input lies in that of another field, so that no input can have both values."""
        first = {name: paths[0] for name, paths in self._paths.items()}
        return any(one != other and first[one] == first[other][: len(first[one])] for one in first for other in first)

    def _by_name(self, values: Mapping[str, Any], others: dict[str, Any], document: Mapping[str, Document]) -> Any:
        """A sender without the SDK may have a field only at one of its aliases."""
        data = {key: item for key, item in others.items() if key not in self._aliases} | dict(values)
        for name in self._paths.keys() - values.keys():
            found = (part_at(untagged(document), tuple(path)) for path in self._paths[name])
            if (part := next((each for each in found if each is not MISSING), MISSING)) is not MISSING:
                data[name] = part
        return data

    @override
    def _is_complete(self, document: Mapping[str, Document]) -> bool:
        """Validation may set private attributes, and only it reads a serializer's output that has no tag."""
        if self.kind.__pydantic_post_init__ or self.kind.__pydantic_custom_init__ or self.distance(document) != (0, 0):
            return False
        return all(shape.has_value(item) for (_, shape), item in self._given(document) if isinstance(shape, Delegated))

    @override
    def _final_field(self, slot: Slot, item: Document, exact: bool) -> Any:
        if isinstance(slot.shape, Delegated):
            with setting(TRUST, Trust.ALL):
                return slot.shape.value_of(item)
        return super()._final_field(slot, item, exact)

    @override
    def _instance(self, values: dict[str, Any], document: Mapping[str, Document]) -> Any:
        made = object.__new__(self.kind)
        given = {slot.field.name for slot, _ in self._given(document) if not is_unset(document.get(slot.field.written))}
        object.__setattr__(made, "__dict__", dict(values))
        object.__setattr__(made, "__pydantic_fields_set__", given)
        if self.form == "object":
            object.__setattr__(made, "__pydantic_extra__", None)
            object.__setattr__(made, "__pydantic_private__", None)
        if self.keeps_extra:
            self._set_extra(made, document)
        return made

    @override
    def _restore(self, made: Any, document: Mapping[str, Document], exact: bool) -> None:
        super()._restore(made, document, exact)
        if self.keeps_extra:
            self._set_extra(made, document)

    @override
    def _needs_restoring(self, slot: Slot, item: Document, validated: object) -> bool:
        return isinstance(slot.shape, Delegated) or super()._needs_restoring(slot, item, validated)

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


def _field_document(shape: Shape, value: object, serialized: Document) -> Document:
    """`serialized` is pydantic's output for the field, or MISSING."""
    if not isinstance(shape, Delegated):
        return shape.write(value)
    if serialized is MISSING and shape.own is not None:
        own = own_document(shape.own, value)
        return with_value(own, own)
    return shape.write(value) if serialized is MISSING else shape.tagged(serialized, value)


def _is_transformed(shape: Shape) -> bool:
    """Whether it is an annotation with its own JSON form, or an enum whose values JSON does not keep."""
    return isinstance(shape, Unsupported) and (bool(shape.parts()) or isinstance(shape.kind, EnumType))


def _differ(one: object, other: object) -> bool:
    """False if their class cannot tell, as that of an array cannot."""
    with suppress(Exception):  # `==` is the user's code.
        return type(one) is not type(other) or (type(one).__eq__ is not object.__eq__ and (one == other) is False)
    return False


def _is_default(slot: Slot, document: Document) -> bool:
    """Whether validation can leave an unset field out. A factory, or another release, may give another default."""
    field, shape = slot
    default = field.factory() if field.factory is list or field.factory is dict else field.default
    if type(document) in (bool, int, float) or document in (None, [], {}):
        return type(document) is type(default) and bool(document == default)
    if isinstance(shape, Delegated) and value_in(document) is not MISSING:
        return default is not MISSING and not shape.contradicts(document, default)
    if type(document) is not str or default is MISSING or shape.holds_envelope:
        return False
    with suppress(ValueConversionError):
        return bool(shape.write(default) == document)
    return False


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
        serialized = MISSING
        if self._delegated and not self._has_model_serializer:
            require_unsealed(value.root, f"pydantic's serializer of {self.name}")
            serialized = _dump_model(value)
        return _field_document(self.root, value.root, serialized)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        read = partial(self._read_root, exact=exact)
        return set_fields.restored(read, document) if self._delegates_models else read(document)

    def _read_root(self, document: Document, exact: bool) -> Any:
        fields = {"root": document}
        return self._read_final(fields, exact) if self._is_final_without_mark() else self._read_fields(fields, exact)

    @override
    def _validated(self, values: Mapping[str, Any], document: Mapping[str, Document]) -> Any:
        return _validate(self.kind, values["root"], strict=False if self._delegated else None)


class SerializedModel(LibraryWritten):
    """A model with a `model_serializer`. If the output does not give the model back, a tag has the fields."""

    def __init__(self, kind: Any, dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, compile(Any, dialect), _dump_model, partial(_validate, kind), "the serializer")
        self._fields = _of_fields(kind, dialect, compile)

    @override
    def dump(self, value: Any) -> Document:
        document = super().dump(value)
        if not KEEPS_CLASSES.get():
            return document
        try:
            own = own_document(self._fields, value)
        except ValueConversionError:  # Only its serializer can write some field.
            return document
        if not IS_PROBING.get() and self._gives(document, own):
            return document
        # The type is not masked, so a tag must not have a secret that the serializer hides.
        if IS_PROBING.get() or not any(shape.is_masked for shape in walk(self._fields)):
            candidates = [document, *([document | {FINAL_KEY: True}] if is_plain_dict(document) else [])]
            for tagged in (with_value(candidate, own) for candidate in candidates):
                if IS_PROBING.get() or self._gives(tagged, own):
                    return tagged
        if self._gives(document, own) is None:  # The receiver reports the refusal.
            return document
        raise ValueConversionError(
            f"the serializer of {self.name} would change the value on its way; use a model that reads what it writes"
        )

    def _gives(self, document: Document, own: Document) -> bool | None:
        """Whether the receiver gets the fields `own`. None if it refuses the document."""
        try:
            with setting(TRUST, Trust.MARKED):
                received = self.read(document, exact=False)
            return bool(untagged(own_document(self._fields, received)) == untagged(own))
        except Exception:  # A validator may raise anything.
            return None

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if (own := value_in(document)) is MISSING:
            return super().read(document, exact)
        is_marked = is_plain_dict(plain := untagged(document)) and FINAL_KEY in plain
        with setting(TRUST, Trust.ALL if is_marked else TRUST.get()):
            return read_own(self._fields, own)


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


def _validate(model: Any, data: object, **options: bool | None) -> Any:
    """Names each error by its place. pydantic's own message would show the value."""
    try:
        return model.model_validate(data, **options)
    except sys.modules["pydantic"].ValidationError as error:
        wrong = error.errors(include_input=False, include_context=False, include_url=False)
        places = "; ".join(f"{'.'.join(map(str, x['loc']))}: {x['msg']}" if x["loc"] else x["msg"] for x in wrong)
        raise ValueConversionError(f"{model.__name__} refuses its fields: {places}") from None
