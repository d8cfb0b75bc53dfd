"""Describes annotations and classes to the cluster's programs, and checks that their values arrive unchanged.

`statemachine/programs/codec/linker.py` gives the grammar of the descriptions.
"""

import enum
import types
import warnings
from collections.abc import Callable, Container, Generator, Iterable, Iterator
from contextlib import contextmanager, suppress
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any
from uuid import UUID

from konik.sdk.errors import TaskSignatureError, ValueConversionError
from konik.sdk.released_bytecode import uses_only_constants
from konik.sdk.values import late_constraints, transfers
from konik.sdk.values.codec.choices import Enumeration, has_missing_hook, is_portable
from konik.sdk.values.codec.classes import RecordShape, Slot
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import FixedTuple
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.enveloped import Enveloped
from konik.sdk.values.codec.secrecy import declares_sealed
from konik.sdk.values.codec.shape import Dialect, Shape, TypeJson, type_name, walk
from konik.sdk.values.codec.tags import UNSET, split
from konik.sdk.values.codec.unions import Alternatives
from konik.sdk.values.codec.wrappers import Converted, Wrapper
from konik.sdk.values.markers import Marking
from konik.sdk.values.records import MISSING, STRUCTS, Field, is_record, library_of, record_of

ClassId = Callable[[type], str]
"""Gives the id of a class in the module's class table, and adds the class to the table."""


class UnresolvedAnnotation(TaskSignatureError):
    """An annotation names something that is not defined, or not yet."""


def require_sendable(annotation: Any) -> None:
    """Raises TaskSignatureError, with the reason, if no value of this type can be sent, or one would arrive changed.

    `round_trip_problem` also finds the lesser faults, with which a value from the SDK arrives unchanged or raises.
    """
    with _reading(annotation):
        root = shape_of(annotation, Dialect.VARIABLE)
        list(walk(root))  # Resolves every annotation.
        problem = _first_problem(root, _required_parts, lambda shape: not shape.is_sendable)
        problem = problem or _first_problem(root, lambda shape: shape.parts(), lambda shape: shape.is_lossy)
    if problem is not None:
        raise TaskSignatureError(problem)


def _required_parts(shape: Shape) -> Iterable[Shape]:
    """The parts that every value has. A collection can be empty, and a union has other members."""
    return shape.parts() if isinstance(shape, RecordShape | FixedTuple | Wrapper) else ()


def round_trip_problem(annotation: Any) -> str | None:
    """The reason why a value of this type could arrive as another value, or not at all. None if there is none."""
    with _reading(annotation):
        return _first_problem(shape_of(annotation, Dialect.VARIABLE), lambda shape: shape.parts(), lambda shape: True)


def union_problem(annotation: Any) -> str | None:
    """Names two members of a union that have the same JSON. Only the SDK writes the content of an envelope."""
    with _reading(annotation):
        root = shape_of(annotation, Dialect.VARIABLE)
        return _first_problem(root, _parts_outside_envelopes, lambda shape: isinstance(shape, Alternatives))


def _parts_outside_envelopes(shape: Shape) -> Iterable[Shape]:
    return () if isinstance(shape, Converted) and shape.is_envelope else shape.parts()


def warn_of_problem(annotation: Any, subject: str, file: str, line: int) -> None:
    """Issues a warning at the user's line if the type has a `round_trip_problem`."""
    if (problem := round_trip_problem(annotation)) is not None:
        warnings.warn_explicit(f"{subject}: {problem}", UserWarning, file, line)


def _first_problem(
    root: Shape, enter: Callable[[Shape], Iterable[Shape]], counts: Callable[[Shape], bool]
) -> str | None:
    holders: dict[Shape, str] = {}
    for shape in walk(root, enter):
        place = holders.get(shape, "")
        if counts(shape) and (problem := shape.problem()) is not None:
            return place + problem
        holders |= dict.fromkeys(shape.parts(), place)
        if isinstance(shape, RecordShape):
            holders |= {slot.shape: f"{shape.name}.{slot.field.name}: " for slot in shape.slots.values()}
    return None


def is_masked(annotation: Any) -> bool:
    """Whether the type, or any type inside it, is masked. pydantic's secrets are."""
    with _reading(annotation):
        return has_mask(shape_of(annotation, Dialect.VARIABLE))


def holds_envelope(annotation: Any) -> bool:
    """Whether the type, or any type inside it, is `Stored` or `Sealed`."""
    with _reading(annotation):
        return shape_of(annotation, Dialect.VARIABLE).holds_envelope


def has_content(value: object, annotation: Any) -> bool:
    """Whether a constant of this type has a part that is `Stored` or `Sealed`. A definition would show that part."""
    with suppress(TaskSignatureError):
        if holds_envelope(annotation):
            try:
                with transfers.defining():
                    shape_of(annotation, Dialect.VARIABLE).write(value)
            except ValueConversionError:
                return True
    return False


def has_sealed_default(field: Field) -> bool:
    """Whether the field's default, or what its factory makes, has a `Sealed` part. Compiled code would show it."""
    if (field.factory is None and field.default is MISSING) or not declares_sealed(field.type):
        return False
    try:
        default = field.default if field.factory is None else field.factory()
    except Exception:  # It may need arguments, or a setting that only workers have.
        return True
    return has_content(default, field.type)


def holds_stored(annotation: Any) -> bool:
    """Whether the type, any type inside it or any subclass of those is `Stored`."""
    return _holds(annotation, Marking.STORED)


def holds_sealed(annotation: Any) -> bool:
    """Like `holds_stored`, for `Sealed`."""
    return _holds(annotation, Marking.SEALED)


def _holds(annotation: Any, marking: Marking) -> bool:
    with _reading(annotation):
        shapes = walk(shape_of(annotation, Dialect.VARIABLE), _parts_and_subclasses)
        return any(isinstance(shape, Enveloped) and marking in shape.marking for shape in shapes)


def has_varying_default(annotation: Any) -> bool:
    """Whether a record in the type has a default that can differ each time, such as the time or a random id."""
    with _reading(annotation):
        shapes = walk(shape_of(annotation, Dialect.VARIABLE), _parts_and_subclasses)
        fields = (slot.field for shape in shapes if isinstance(shape, RecordShape) for slot in shape.slots.values())
        return any(field.factory is not None and not has_constant_default(field) for field in fields)


def has_mask(root: Shape) -> bool:
    return any(shape.is_masked for shape in walk(root, _parts_and_subclasses))


def has_mask_outside_records(annotation: Any) -> bool:
    """Whether the type has a mask that is not on the field of a record."""
    with _reading(annotation):
        root = shape_of(annotation, Dialect.VARIABLE)
        return any(each.is_masked for each in walk(root, lambda it: () if isinstance(it, RecordShape) else it.parts()))


def has_mask_outside_envelopes(root: Shape) -> bool:
    """Whether the value itself has masked data. Of a `Stored` or `Sealed` part, it has only the envelope."""

    def is_enveloped(shape: Shape) -> bool:
        outermost = walk(shape, lambda each: each.parts() if isinstance(each, Wrapper) or each.form == "union" else ())
        return any(isinstance(each, Enveloped) for each in outermost)

    shapes = walk(root, lambda each: () if isinstance(each, Enveloped) else _parts_and_subclasses(each))
    return any(each.is_masked and not is_enveloped(each) for each in shapes)


def _parts_and_subclasses(shape: Shape) -> Iterator[Shape]:
    yield from shape.parts()
    for subclass in shape.subclasses().values() if isinstance(shape, RecordShape) else ():
        with suppress(NameError):  # A class that cannot be read cannot be sent either.
            found = shape_of(subclass, shape.dialect)
            found.parts()
            yield found


def describe(annotation: Any, class_id: ClassId, added: Iterable[type] = ()) -> TypeJson:
    """The type JSON of an annotation. A type that programs cannot open is described as opaque.

    It refuses only annotations that cannot be read, with TaskSignatureError. Call `require_sendable` for the types of
    values that enter or leave a run.
    """
    with _reading(annotation):
        return _Describer(class_id, added)(shape_of(annotation, Dialect.VARIABLE))


def describe_validated(annotation: Any, is_strict: bool, class_id: ClassId) -> TypeJson:
    """Like `describe`, for a field that pydantic validates. The result includes its constraints."""
    with _reading(annotation):
        described = _Describer(class_id, ())(shape_of(annotation, Dialect.PYDANTIC))
    return ["checked", described, {"strict": ["bool", True]}] if is_strict else described


def is_describable(kind: type) -> bool:
    """Whether programs can open the instances of a class, so that `describe_class` accepts it."""
    with _reading(kind):
        shape = shape_of(kind, Dialect.JSON)
        return isinstance(shape, RecordShape) or (isinstance(shape, Enumeration) and is_portable(kind))


def describe_class(kind: type, class_id: ClassId, added: Iterable[type] = ()) -> dict[str, Any]:
    """The class table's entry for a record class or an enum, without its methods and properties.

    Raises TaskSignatureError for other classes.
    """
    if not is_describable(kind):
        raise TaskSignatureError(f"a workflow can pass a {kind.__name__} on, but cannot look inside it or make one")
    bases = [class_id(base) for base in kind.__mro__[1:] if is_own_class(base)]
    with _reading(kind):
        describer = _Describer(class_id, added)
        details = _enum(kind) if issubclass(kind, enum.Enum) else _record(kind, describer)
    return {"name": kind.__name__, "bases": bases, **details}


def is_own_class(kind: type) -> bool:
    """Whether this ancestor belongs in the class table. The base classes of the libraries do not."""
    is_library_class = kind.__module__.partition(".")[0] in ("enum", "pydantic", "msgspec")
    return not is_library_class and (is_record(kind) or issubclass(kind, enum.Enum)) and is_describable(kind)


def _enum(kind: type[enum.Enum]) -> dict[str, Any]:
    return {
        "kind": "enum",
        "mixin": next((base.__name__ for base in (str, int) if issubclass(kind, base)), None),
        "plain_str": issubclass(kind, enum.ReprEnum),
        "flag": issubclass(kind, enum.Flag),
        "members": {name: member.value for name, member in kind.__members__.items()},
        **({"missing_hook": True} if has_missing_hook(kind) else {}),
    }


def _record(kind: Any, describer: _Describer) -> dict[str, Any]:
    record, library, shape = record_of(kind), library_of(kind), shape_of(kind, Dialect.JSON)
    assert isinstance(shape, RecordShape)
    options = {
        "guarded": not record.is_frozen and not record.is_changeable,
        "validator": record.validator,
        "struct": STRUCTS.get(kind),
        "tag": shape.tag,
        "computed": sorted(shape.computed),
        "root": shape.form == "root",
        "keeps_extra": shape.keeps_extra,
        "dump_hook": library == "pydantic" and _has_dump_hook(kind, shape),
        "strict": library == "pydantic" and kind.model_config.get("strict"),
    }
    return {
        "kind": "record",
        "library": "dataclass" if library == "dataclasses" else library,
        "frozen": record.is_frozen,
        "eq": record.has_eq,
        "order": record.has_order,
        "fields": [_field(kind, slot, describer) for slot in shape.slots.values()],
        **{name: value for name, value in options.items() if value},
    }


def _has_dump_hook(model: Any, shape: RecordShape) -> bool:
    """Whether `model_dump` does more than copy the fields. It also drops those that a nested subclass adds."""
    fields = model.model_fields.values()
    is_excluding = any(each.exclude or getattr(each, "exclude_if", None) for each in fields)
    inside = (each for slot in shape.slots.values() for each in walk(slot.shape))
    is_slicing = any(isinstance(each, RecordShape) and each.subclasses() for each in inside)
    has_serializer = any(isinstance(slot.shape, Delegated) for slot in shape.slots.values())
    is_renaming = model.model_config.get("serialize_by_alias")
    return bool(is_excluding or is_slicing or has_serializer or is_renaming or shape.computed)


def _without_checks(described: TypeJson, names: Container[str]) -> TypeJson:
    match described:
        case ["checked", inner, checks]:
            kept = {name: check for name, check in checks.items() if name not in names}
            return ["checked", _without_checks(inner, names), kept] if kept else _without_checks(inner, names)
        case [*parts]:
            return [_without_checks(part, names) for part in parts]
        case _:
            return described


def as_in_programs(described: TypeJson, kind: type, field: Field) -> TypeJson:
    """Drops the constraints of a field's type that only pydantic can apply."""
    late = late_constraints.of_field(kind, field.name)
    return _without_checks(described, late) if late else described


def _field(kind: type, slot: Slot, describer: _Describer) -> dict[str, Any]:
    field, shape = slot
    described = as_in_programs(describer(shape), kind, field)
    entry = {"name": field.name, "type": described, "repr": field.is_shown, "compare": field.is_compared}
    if field.written != field.name:
        entry["key"] = field.written
    if field.aliases:
        entry["aliases"] = [list(path) for path in field.aliases]
    default = constant_default(field)
    # Everybody who may read the WfSpec can read a default.
    is_public = default is None or default in ("", [], {}) or not has_mask(shape)
    if default is not MISSING and is_public:
        with suppress(ValueConversionError):
            with transfers.defining():
                entry["default"], tags = split(shape.write_constant(default))
            tags = [tag for tag in split(shape.write(default))[1] if tag[1] == UNSET] + tags
            entry |= {"default_tags": tags} if tags else {}
    return entry


_DESCRIBED_SHAPES_MAX = 100_000
"""More than a module can hold. A description grows factorially with the TypedDicts that contain each other."""


class _Describer:
    """Describes one annotation. A shape that contains itself gets a number, by which its inside refers to it."""

    def __init__(self, class_id: ClassId, added: Iterable[type]) -> None:
        self._class_id, self.added = class_id, added
        self._open: list[Shape] = []
        self._referenced = set[Shape]()
        self._count = 0

    def class_id(self, kind: type) -> str:
        return self._class_id(kind)

    def __call__(self, shape: Shape) -> TypeJson:
        self._count += 1
        if self._count > _DESCRIBED_SHAPES_MAX:
            raise TaskSignatureError("the type is too large for a workflow; use a plain dict, or dataclasses")
        if shape in self._open:
            self._referenced.add(shape)
            return ["back", self._open.index(shape)]
        self._open.append(shape)
        description = shape.describe(self)
        self._open.pop()
        if shape not in self._referenced:
            return description
        self._referenced.remove(shape)
        return ["recursive", len(self._open), description]


@contextmanager
def _reading(annotation: Any) -> Generator[None]:
    try:
        yield
    except NameError as error:
        raise UnresolvedAnnotation(
            f"an annotation in {type_name(annotation)} cannot be read: {str(error).splitlines()[0]}; import or define "
            "it at the top level of the module, and not below `if TYPE_CHECKING`"
        ) from None
    except RecursionError:
        raise TaskSignatureError(f"{type_name(annotation)} expands without end; simplify the type") from None


_SCALARS = (str, bytes, int, float, bool, Decimal, UUID, date, datetime, time, timedelta, timezone)
_COLLECTIONS = (list, dict, set, frozenset, tuple)


def constant_default(field: Field) -> object:
    """The default of a field, or MISSING if it has none or its factory may give another value each time."""
    if field.factory is None:
        return field.default
    return field.factory() if has_constant_default(field) else MISSING


def has_constant_default(field: Field) -> bool:
    """Whether the field's factory gives an equal value each time."""
    return _is_constant(field.factory, ())


def has_constant_private_defaults(model: Any) -> bool:
    """Whether each new instance of a pydantic model gets equal private attributes."""
    factories = (attribute.default_factory for attribute in model.__private_attributes__.values())
    return all(factory is None or _is_constant(factory, ()) for factory in factories)


def _is_constant(factory: Any, enclosing: tuple[Any, ...]) -> bool:
    """Whether equal arguments give equal results. That holds for `lambda: Decimal(0)`, but not for `date.today`."""
    if not callable(factory) or factory in enclosing:
        return False
    if factory in (*_SCALARS, *_COLLECTIONS):
        return True
    if isinstance(factory, types.GenericAlias):
        return _is_constant(factory.__origin__, enclosing)
    if isinstance(factory, type) and is_record(factory):
        record = record_of(factory)
        factories = [field.factory for field in record.fields.values() if field.factory is not None]
        return record.validator is None and all(_is_constant(each, (*enclosing, factory)) for each in factories)
    if not isinstance(factory, types.FunctionType):
        return False
    return uses_only_constants(
        factory, lambda used: type(used) in _SCALARS or _is_constant(used, (*enclosing, factory))
    )
