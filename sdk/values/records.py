"""One view of classes with named fields: dataclasses, named tuples, attrs, msgspec and pydantic.

None of these libraries has to be installed. A class can belong to one only if the program has imported it.
"""

import dataclasses
import enum
import inspect
import sys
import types
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any, Literal
from weakref import WeakKeyDictionary

lazy import attr
lazy import msgspec

from konik.sdk.values.annotations import replaced, substituted, type_bindings, unportable_constraints
from konik.sdk.values.narrowing import class_of, is_subclass

MISSING = dataclasses.MISSING

PYDANTIC_VALIDATION = "pydantic's validation"
"""The `Record.validator` of a pydantic dataclass."""

type JsonPath = tuple[str | int, ...]
"""The keys and indexes that lead to a part of a JSON document."""


@dataclasses.dataclass(frozen=True)
class Field:
    """One field of a record."""

    name: str
    argument: str
    """The keyword by which the constructor takes it."""
    written: str
    """Its key in JSON."""
    type: Any
    default: object = MISSING
    factory: Callable[[], object] | None = None
    """Makes the default, if each instance gets its own."""
    is_given: bool = True
    """Whether the constructor takes it. Otherwise the class computes it."""
    is_shown: bool = True
    """Whether `repr` includes it."""
    is_compared: bool = True
    aliases: tuple[JsonPath, ...] = ()
    """The paths in JSON at which pydantic looks for it, in order, unless that is only its key."""

    @property
    def is_required(self) -> bool:
        """Whether an instance cannot be made without it."""
        return self.is_given and self.default is MISSING and self.factory is None


@dataclasses.dataclass(frozen=True)
class Record:
    """The fields and options of a class."""

    fields: Mapping[str, Field]
    is_changeable: bool
    """Whether a field can be assigned, and the assignment does nothing else."""
    validator: str | None = None
    """Names a validator, constraint or hook of the constructor that programs cannot run, such as `__post_init__`."""
    is_frozen: bool = False
    has_eq: bool = True
    has_order: bool = False


def library_of(kind: type[object]) -> str | None:
    """The class's library: `dataclasses`, `namedtuple`, `attrs`, `msgspec` or `pydantic`. None if it is no record.

    `BaseModel` itself is none, because it lacks the attributes that pydantic gives its subclasses.
    """
    if hasattr(kind, "__attrs_attrs__"):
        return "attrs"
    if dataclasses.is_dataclass(kind):
        return "dataclasses"
    if is_subclass(kind, tuple) and hasattr(kind, "_fields"):
        return "namedtuple"
    for library, base in (("pydantic", "BaseModel"), ("msgspec", "Struct")):
        if library in sys.modules and issubclass(kind, getattr(sys.modules[library], base)):
            return None if kind is getattr(sys.modules.get("pydantic"), "BaseModel", None) else library
    return None


def is_record(kind: object) -> bool:
    """Whether this is a class with fields."""
    return isinstance(kind, type) and library_of(kind) is not None


STRUCTS = WeakKeyDictionary[type, str]()
"""The name of each class that `@struct` has made a StructDef."""

ADDED_SUBCLASSES = set[type]()
"""Subclasses that the SDK has given to a released class. Their documents have further keys, and no class's name.

They would change every type that has the base class, so only a workflow that uses one knows it. Others read the base.
"""

RECORDS = WeakKeyDictionary[type, Record]()
"""The cache of `record_of`."""


class UnreadableAnnotation(NameError):
    """An annotation of the class `kind` cannot be evaluated, usually because of an import under TYPE_CHECKING."""

    def __init__(self, kind: type, cause: Exception) -> None:
        super().__init__(str(cause))
        self.kind = kind


def record_of(kind: type) -> Record:
    """The fields of a class, in their order. Raises NameError for an annotation that cannot be resolved."""
    if kind not in RECORDS:
        library = library_of(kind)
        assert library is not None, f"{kind} has no fields"
        found = READERS[library](kind)
        RECORDS[kind] = _in_camel_case(found) if kind in STRUCTS else found
    return RECORDS[kind]


def field_types(annotation: Any) -> dict[str, Any]:
    """The type of each field of a record class, with the arguments of a generic class such as `Page[int]` applied."""
    kind = typing.get_origin(annotation) or annotation
    fields = record_of(kind).fields
    if library_of(kind) == "pydantic":  # It applies them itself.
        return {name: field.type for name, field in fields.items()}
    owners = {name: base for base in reversed(kind.__mro__) for name in inspect.get_annotations(base)}
    return {
        name: substituted(field.type, type_bindings(annotation, owners.get(name, kind)))
        for name, field in fields.items()
    }


def hints_of(kind: type) -> dict[str, Any]:
    """The annotations of a class and its ancestors. A class defined inside a function may refer to itself."""
    try:
        with suppress(NameError):
            return typing.get_type_hints(kind, include_extras=True)
        parameters = [each for base in kind.__mro__ for each in getattr(base, "__type_params__", ())]
        names = {**vars(kind), **{each.__name__: each for each in (*parameters, kind)}}
        return typing.get_type_hints(kind, localns=names, include_extras=True)
    except (NameError, ImportError, AttributeError, TypeError, SyntaxError) as error:
        raise UnreadableAnnotation(kind, error) from error


def _in_camel_case(record: Record) -> Record:
    """The record with the keys that a StructDef requires."""
    fields = {name: dataclasses.replace(field, written=_camel(name)) for name, field in record.fields.items()}
    return dataclasses.replace(record, fields=fields)


def _camel(name: str) -> str:
    first, *others = name.strip("_").split("_")
    return first + "".join(each.capitalize() for each in others)


def _dataclass(kind: Any) -> Record:
    hints, options = hints_of(kind), kind.__dataclass_params__

    def field(of: dataclasses.Field[Any]) -> Field:
        factory = None if of.default_factory is MISSING else of.default_factory
        return Field(of.name, of.name, of.name, hints[of.name], of.default, factory, of.init, of.repr, of.compare)

    fields = list(map(field, dataclasses.fields(kind)))
    hook = _hook(kind, "__post_init__") or _own_constructor(kind)
    if hasattr(kind, "__pydantic_validator__"):
        hook = PYDANTIC_VALIDATION
        fields = [_with_aliases(x, kind.__pydantic_fields__[x.name], kind.__pydantic_config__) for x in fields]
    is_changeable = kind.__setattr__ is object.__setattr__
    return Record(_by_name(fields), is_changeable, hook, options.frozen, options.eq, options.order)


def _namedtuple(kind: Any) -> Record:
    hints, defaults = hints_of(kind), kind._field_defaults
    fields = [Field(name, name, name, hints.get(name, Any), defaults.get(name, MISSING)) for name in kind._fields]
    hook = "__new__" if "__new__" in vars(kind) and "_fields" not in vars(kind) else None
    return Record(_by_name(fields), False, hook, is_frozen=True, has_order=True)


def _attrs(kind: Any) -> Record:
    hints = hints_of(kind)

    def field(of: Any) -> Field:
        makes = isinstance(of.default, attr.Factory)  # type: ignore[arg-type]
        factory = of.default.factory if makes else None
        default = MISSING if makes or of.default is attr.NOTHING else of.default
        annotation = hints.get(of.name, of.type or object)
        argument = of.alias or of.name
        return Field(of.name, argument, of.name, annotation, default, factory, of.init, bool(of.repr), of.eq)

    attributes = attr.fields(kind)
    fields = list(map(field, attributes))
    checked = (f"the validator or converter of {each.name}" for each in attributes if each.validator or each.converter)
    hook = next(checked, None) or _hook(kind, "__attrs_post_init__", "__attrs_pre_init__") or _own_constructor(kind)
    return Record(
        _by_name(fields),
        is_changeable=hook in (None, "__attrs_post_init__") and kind.__setattr__ is object.__setattr__,
        validator=hook,
        is_frozen=kind.__setattr__.__name__ == "_frozen_setattrs",
        has_eq=kind.__eq__ is not object.__eq__,
        has_order=kind.__lt__ is not object.__lt__,  # type: ignore[operator]
    )


def _msgspec(kind: Any) -> Record:
    hints, options = hints_of(kind), kind.__struct_config__

    def field(of: Any) -> Field:
        default = MISSING if of.default is msgspec.NODEFAULT else of.default
        factory = None if of.default_factory is msgspec.NODEFAULT else of.default_factory
        return Field(of.name, of.name, of.encode_name, hints[of.name], default, factory)

    fields = _by_name(map(field, msgspec.structs.fields(kind)))
    hook = _hook(kind, "__post_init__")
    return Record(fields, not options.frozen, hook, options.frozen, options.eq, options.order)


def _pydantic(kind: Any) -> Record:
    if not kind.__pydantic_complete__:
        kind.model_rebuild()  # Raises a NameError if a forward reference is still undefined.
    options = kind.model_config
    fields = _by_name(_pydantic_field(name, of, options) for name, of in kind.model_fields.items())
    is_frozen = bool(options.get("frozen"))
    is_guarded = options.get("validate_assignment") or any(each.frozen for each in kind.model_fields.values())
    return Record(fields, not (is_frozen or is_guarded), next(_validators(kind, fields), None), is_frozen)


def _pydantic_field(name: str, of: Any, options: Mapping[str, Any]) -> Field:
    default = MISSING if of.is_required() or of.default_factory is not None else of.default
    annotation = replaced(of.annotation, _enum_values) if options.get("use_enum_values") else of.annotation
    annotation = Annotated[annotation, *of.metadata] if of.metadata else annotation
    is_aliased = isinstance(of.validation_alias, str) and options.get("validate_by_alias", True)
    argument = of.validation_alias if is_aliased else name
    written = of.serialization_alias or of.alias or name
    field = Field(name, argument, written, annotation, default, of.default_factory, is_shown=of.repr)
    return _with_aliases(field, of, options)


def _with_aliases(field: Field, of: Any, options: Mapping[str, Any]) -> Field:
    if of.validation_alias in (None, field.written) or not options.get("validate_by_alias", True):
        return field
    return dataclasses.replace(field, aliases=tuple(map(tuple, alias_paths(of.validation_alias))))


def read_at(kind: type[object], field: Field) -> JsonPath:
    """Returns a path in JSON at which the class's library finds the field. That is its key, if the library takes it."""
    if field.aliases:
        return (field.written,) if (field.written,) in field.aliases else field.aliases[0]
    return (field.argument if library_of(kind) == "pydantic" else field.written,)


def alias_paths(alias: Any) -> list[list[str | int]]:
    """The places in JSON that a string, an `AliasPath` or `AliasChoices` names."""
    if isinstance(alias, str):
        return [[alias]]
    return [alias.path] if hasattr(alias, "path") else [path for each in alias.choices for path in alias_paths(each)]


def part_at(document: Any, path: JsonPath) -> Any:
    """Returns MISSING if the document has nothing at the path."""
    for step in path:
        is_item = type(document) is list and type(step) is int and -len(document) <= step < len(document)
        if not is_item and not (type(document) is dict and step in document):
            return MISSING
        document = document[step]
    return document


def notes_in(annotation: Any) -> Iterator[object]:
    """Yields the metadata of an annotation and of its arguments."""
    yield from getattr(annotation, "__metadata__", ())
    for argument in getattr(annotation, "__args__", ()):
        yield from notes_in(argument)


def _enum_values(annotation: Any) -> Any:
    if is_subclass(class_of(annotation), enum.EnumType) and not is_subclass(annotation, enum.Flag):
        return Literal[*(member.value for member in annotation)]
    return annotation


def _validators(model: Any, fields: Mapping[str, Field]) -> Iterator[str]:
    """The parts of a pydantic model's validation that programs cannot run."""
    for group in ("validators", "field_validators", "root_validators", "model_validators"):
        yield from (f"the validator {name}" for name in getattr(model.__pydantic_decorators__, group))
    for field in fields.values():
        yield from (f"the constraint {name} of {field.name}" for name in unportable_constraints(field.type))
    yield from validating_settings(model.model_config)
    if model.__pydantic_custom_init__:
        yield "__init__"
    if model.__pydantic_post_init__:
        yield "private attributes" if model.__private_attributes__ else "model_post_init"


def validating_settings(options: Mapping[str, Any]) -> Iterator[str]:
    for option, value in options.items():
        changes_values = option.startswith("str_") or option in ("coerce_numbers_to_str", "validate_default")
        if (changes_values and value) or (option == "allow_inf_nan" and not value):
            yield f"the setting {option}"


@dataclasses.dataclass(frozen=True)
class Validation:
    """What the constructor of a pydantic dataclass does. Its `Record` has only what `dataclasses` knows of it."""

    fields: Mapping[str, Field]
    """With pydantic's constraints and defaults."""
    is_strict: bool
    field_validators: Mapping[str, str]
    """For each field that has one, a validator, constraint or setting that programs cannot run."""
    validator: str | None
    """One of those, or one of the whole class."""
    runs_afterwards: bool
    """Whether all of them are methods that get what pydantic has already converted and checked."""


def validation_of(kind: Any) -> Validation | None:
    """None unless the class is a pydantic dataclass whose constructor takes exactly its fields, by their names."""
    if library_of(kind) != "dataclasses" or "__pydantic_fields__" not in vars(kind):
        return None
    options, decorators = getattr(kind, "__pydantic_config__", {}), kind.__pydantic_decorators__
    fields = _by_name(_pydantic_field(name, of, options) for name, of in kind.__pydantic_fields__.items())
    if not inspect.signature(kind).parameters.keys() == fields.keys() == record_of(kind).fields.keys():
        return None

    def validators(field: Field) -> Iterator[str]:
        for name, each in (decorators.validators | decorators.field_validators).items():
            if {field.name, "*"} & set(each.info.fields):
                yield f"the validator {name}"
        yield from settings(field)

    def settings(field: Field) -> Iterator[str]:
        yield from (f"the constraint {name} of {field.name}" for name in unportable_constraints(field.type))
        yield from validating_settings(options)
        declared = kind.__pydantic_fields__[field.name]
        if declared.validate_default:
            yield f"validate_default of {field.name}"
        if options.get("use_enum_values") and replaced(declared.annotation, _enum_values) != declared.annotation:
            yield "the setting use_enum_values"

    by_field = {name: found for name, field in fields.items() if (found := next(validators(field), None))}
    of_class = [f"the validator {name}" for name in decorators.root_validators | decorators.model_validators]
    validator = next(iter([*by_field.values(), *of_class]), _hook(kind, "__post_init__"))
    methods = [*decorators.field_validators.values(), *decorators.model_validators.values()]
    others = [decorators.validators, decorators.root_validators, _hook(kind, "__post_init__"), kind in STRUCTS]
    others += [each for field in fields.values() for each in settings(field)]
    runs_afterwards = all(each.info.mode == "after" for each in methods) and not any(others)
    return Validation(fields, bool(options.get("strict")), by_field, validator, runs_afterwards)


def _hook(kind: type, *names: str) -> str | None:
    return next((name for name in names if hasattr(kind, name)), None)


def _own_constructor(kind: Any) -> str | None:
    """Returns "__init__" if that method was written in a source file, and not generated."""
    is_written = isinstance(kind.__init__, types.FunctionType) and kind.__init__.__code__.co_filename.endswith(".py")
    return "__init__" if is_written else None


def _by_name(fields: Iterable[Field]) -> Mapping[str, Field]:
    return {each.name: each for each in fields}


READERS: dict[str, Callable[[Any], Record]] = {
    "dataclasses": _dataclass,
    "namedtuple": _namedtuple,
    "attrs": _attrs,
    "msgspec": _msgspec,
    "pydantic": _pydantic,
}
