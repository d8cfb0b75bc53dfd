"""Reads type annotations: aliases, NewTypes, type variables, optional types and Konik's own `Var`."""

import dataclasses
import sys
import types
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Literal, NewType, TypeVar, Union

from konik.sdk.values.narrowing import class_of

_QUALIFIERS = frozenset({"Final", "Required", "NotRequired", "ReadOnly"})


@dataclass(frozen=True)
class Var:
    """Options for a parameter, result or field, given in its annotation: `Annotated[str, Var(masked=True)]`.

    `name` is the parameter's name in the TaskDef. Readers see asterisks instead of a `masked` value; workers get it.
    """

    name: str | None = None
    masked: bool = False


_T = TypeVar("_T")

Masked = Annotated[_T, Var(masked=True)]
"""Hides a value from readers, wherever its type appears: `iban: Masked[str]`. Workflows and tasks get the value.

`Var(masked=True)` and pydantic's secrets are the same mask. A workflow shows such data only with `reveal`.
"""


def is_union(annotation: Any) -> bool:
    """Whether the annotation is `A | B`, in either spelling."""
    return typing.get_origin(annotation) is Union


def is_alias(annotation: Any) -> bool:
    """Whether the annotation was made by a `type` statement or its backport, with or without arguments."""
    return type(typing.get_origin(annotation) or annotation).__name__ == "TypeAliasType"


def resolved(annotation: Any) -> Any:
    """The type that an alias, a NewType, a type variable or a qualifier such as `Final` stands for."""
    origin = typing.get_origin(annotation)
    if is_alias(annotation):
        return resolved(_alias_value(origin or annotation, typing.get_args(annotation)))
    if isinstance(annotation, NewType):
        return resolved(annotation.__supertype__)
    if isinstance(annotation, TypeVar):
        choices = annotation.__constraints__
        return resolved(Union[*choices] if choices else annotation.__bound__ or Any)
    if getattr(origin, "_name", None) in _QUALIFIERS:
        return resolved(typing.get_args(annotation)[0])
    if annotation is typing.LiteralString:
        return str
    return types.NoneType if annotation is None else annotation


def _alias_value(alias: Any, arguments: tuple[Any, ...]) -> Any:
    # `get_type_hints` evaluates the forward references that a recursive `TypeAliasType` has.
    holder = type("Holder", (), {"__annotations__": {"value": alias.__value__}, "__module__": alias.__module__})
    value = typing.get_type_hints(holder, localns={alias.__name__: alias}, include_extras=True)["value"]
    return substituted(value, dict(zip(alias.__type_params__, arguments, strict=False)))


def substituted(annotation: Any, bindings: Mapping[Any, Any]) -> Any:
    """The annotation with its type variables replaced."""
    if not bindings:
        return annotation
    return replaced(annotation, lambda leaf: bindings.get(leaf, leaf) if isinstance(leaf, TypeVar) else leaf)


def replaced(annotation: Any, replace: Callable[[Any], Any]) -> Any:
    """The annotation with `replace` applied to each part that has no arguments."""
    origin: Any = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)
    if not arguments or origin is Literal:
        return replace(annotation)
    if origin is Annotated:
        return Annotated[replaced(arguments[0], replace), *arguments[1:]]
    new = tuple(replaced(each, replace) for each in arguments)
    if new == arguments:
        return annotation
    return _subscripted(origin, new)


def _subscripted(generic: Any, arguments: tuple[Any, ...]) -> Any:
    return generic[arguments[0] if len(arguments) == 1 else arguments]


def type_bindings(annotation: Any, owner: type) -> dict[Any, Any]:
    """The values of the type variables of `owner`, which is the annotation's class or one of its ancestors."""
    kind = typing.get_origin(annotation) or annotation
    own = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(annotation), strict=False))
    if kind is not owner:
        for base in _declared_bases(kind):
            parent = typing.get_origin(base) or base
            if owner in getattr(parent, "__mro__", ()):
                return type_bindings(substituted(base, own), owner)
    return own


def _declared_bases(kind: type) -> tuple[Any, ...]:
    """The bases as the class statement lists them, with their type arguments."""
    return tuple(vars(kind).get("__orig_bases__", kind.__bases__))


def remarks(annotation: Any) -> Var:
    """What the outermost `Var`s of an annotation say together."""
    notes = getattr(resolved(annotation), "__metadata__", ())
    found = [note for note in notes if isinstance(note, Var)]
    return Var(next((each.name for each in found if each.name is not None), None), any(each.masked for each in found))


def declares_mask(annotation: Any) -> bool:
    """Whether the outermost part of an annotation is a mask, in any of its spellings."""
    annotation = resolved(annotation)
    kind = annotation.__origin__ if typing.get_origin(annotation) is Annotated else annotation
    return remarks(annotation).masked or is_secret_class(typing.get_origin(kind) or kind)


def is_secret_class(kind: object) -> bool:
    """Whether this is one of pydantic's secrets, such as SecretStr."""
    pydantic = sys.modules.get("pydantic")
    secrets = tuple(filter(None, (getattr(pydantic, name, None) for name in ("SecretStr", "SecretBytes", "Secret"))))
    return isinstance(kind, type) and issubclass(kind, secrets)


def without_masks(annotation: Any) -> Any:
    """The annotation without the masks that it spells itself. Those of its classes remain."""
    origin: Any = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)
    if origin is Annotated:
        notes = [note for note in arguments[1:] if not isinstance(note, Var)]
        return Annotated[without_masks(arguments[0]), *notes] if notes else without_masks(arguments[0])
    if origin is Literal or (new := tuple(map(without_masks, arguments))) == arguments:
        return annotation
    return _subscripted(origin, new)


def bare(kind: Any) -> Any:
    """The type without remarks and `| None`: `list[int]` for `Annotated[list[int] | None, …]`, `str` for a Literal."""
    if kind is None:
        return None
    kind = resolved(kind)
    origin: Any = typing.get_origin(kind)
    if origin is Annotated:
        return bare(typing.get_args(kind)[0])
    if is_union(kind):
        return bare(next(each for each in typing.get_args(kind) if each is not types.NoneType))
    if origin is Literal:
        return next((class_of(value) for value in typing.get_args(kind) if value is not None), types.NoneType)
    return kind


def may_be_none(kind: Any) -> bool:
    """Whether the annotation lists None among its values."""
    kind = resolved(kind)
    origin: Any = typing.get_origin(kind)
    if origin is Annotated:
        return may_be_none(typing.get_args(kind)[0])
    if origin is Literal:
        return None in typing.get_args(kind)
    return kind is types.NoneType or (is_union(kind) and any(map(may_be_none, typing.get_args(kind))))


PORTABLE = ("gt", "ge", "lt", "le", "min_length", "max_length", "strict")
"""The constraints that programs check."""

_INERT = frozenset({"Discriminator", "Tag", "SerializeAsAny", "WithJsonSchema", "Examples", "Doc", "Unit"})
_SERIALIZERS = frozenset({"PlainSerializer", "WrapSerializer"})


def constraints_of(metadata: Iterable[Any]) -> dict[str, Any]:
    """The constraints in the metadata of an annotation, by pydantic's keyword. A validator appears under its class."""
    found: dict[str, Any] = {}
    for note in metadata:
        name, library = type(note).__name__, type(note).__module__.partition(".")[0]
        if name in _INERT or name in _SERIALIZERS:
            continue
        if name == "FieldInfo":
            found |= constraints_of(note.metadata)
        elif hasattr(note, "__get_pydantic_core_schema__"):
            found[name] = note
        elif name == "Timezone" and library == "annotated_types":  # Its None demands a naive value.
            found[name] = note
        elif hasattr(note, "__is_annotated_types_grouped_metadata__") and library not in (
            "annotated_types",
            "pydantic",
        ):
            found |= constraints_of(note)
        elif library in ("annotated_types", "pydantic"):
            given = dataclasses.asdict(note) if dataclasses.is_dataclass(class_of(note)) else note.__dict__
            found |= {key: value for key, value in given.items() if value is not None}
    return found


def unportable_constraints(annotation: Any, aliases: tuple[Any, ...] = ()) -> Iterator[str]:
    """The names of the validators and constraints in an annotation that only pydantic can check."""
    if is_alias(annotation) and (alias := typing.get_origin(annotation) or annotation) not in aliases:
        yield from unportable_constraints(alias.__value__, (*aliases, alias))
    arguments = typing.get_args(annotation)
    if typing.get_origin(annotation) is Annotated:
        yield from (name for name in constraints_of(arguments[1:]) if name not in PORTABLE)
        arguments = arguments[:1]
    elif _is_validating_class(annotation):
        yield annotation.__name__
    for argument in arguments:
        yield from unportable_constraints(argument, aliases)


def _is_validating_class(annotation: Any) -> bool:
    """Whether this is a class like EmailStr, which stands for a built-in class and a validator."""
    return (
        isinstance(annotation, type)
        and hasattr(annotation, "__get_pydantic_core_schema__")
        and not issubclass(annotation, sys.modules["pydantic"].BaseModel)
        and not annotation.__name__.startswith("Secret")
    )
