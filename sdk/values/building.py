"""Builds a value from the JSON text that its sender wrote, and so gives its class's verdict.

pydantic and msgspec read the types that they own, in `library_calls.py`. This module reads the others, and accepts the
spellings that the plain JSON routes accept.
"""

import json
import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache, partial
from typing import Annotated, Any, Final

lazy import msgspec

from konik.api.programs import surrogates
from konik.api.programs.spellings import folded
from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import library_calls, reasons, rules, unread_keys
from konik.sdk.values.annotations import is_union, may_be_none, resolved
from konik.sdk.values.codec.classes import CLASS_KEY, RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Array, Dictionary, FixedTuple, TypedDictionary
from konik.sdk.values.codec.delegated import Delegated, LibraryWritten
from konik.sdk.values.codec.secrecy import IS_ENCRYPTED
from konik.sdk.values.codec.shape import IS_PROBING, Dialect, Shape, readable_parts, walk
from konik.sdk.values.codec.trust import TRUST, Trust
from konik.sdk.values.codec.validated import ValidatedShape
from konik.sdk.values.codec.wrappers import Converted, Foreign, unwrapped
from konik.sdk.values.markers import marking_in
from konik.sdk.values.reasons import Problem, Refusal
from konik.sdk.values.records import field_types, read_at, record_of

_CACHED_MAX: Final = 4096


class WrongFields(ValueConversionError):
    """The class has refused a sender's value."""

    def __init__(self, fields: dict[str, str]) -> None:
        super().__init__("; ".join(f"{path}: {reason}" if path else reason for path, reason in fields.items()))
        self.fields = fields
        """The reasons, by JSON Pointers into the sent JSON. They quote nothing that is masked or sealed."""


def built(text: str, annotation: Any) -> object:
    """Returns the value that a sender means by this JSON. An empty string is null.

    Raises WrongFields. A ValueAccessError for a `Stored` or `Sealed` part is no verdict, and a later try may succeed.
    """
    readable = surrogates.marked(text)
    try:
        value = _value(_checked_syntax(readable.strip() or "null"), annotation)
        if readable != text and _has_half(value, annotation):
            raise Refusal.of(surrogates.PROBLEM)
        if _has_moved_fields(shape_of(annotation, Dialect.JSON)):
            if unread := list(unread_keys.problems(value, json.loads(readable or "null"))):
                raise Refusal(unread)
        _require_arrival(value, annotation)
    except RecursionError:
        raise WrongFields({"": "the value is nested too deeply"}) from None
    except Refusal as refusal:
        raise WrongFields(reasons.by_pointer(refusal.problems, shape_of(annotation, Dialect.JSON))) from None
    return value


def _checked_syntax(text: str) -> str:
    try:
        msgspec.json.decode(text, type=msgspec.Raw)
    except msgspec.DecodeError as error:
        raise Refusal.of(str(error)) from None
    return text


def _has_half(value: object, annotation: Any) -> bool:
    with setting(IS_PROBING, True), setting(IS_ENCRYPTED, True):
        written = repr(shape_of(annotation, Dialect.JSON).write(value))
    return repr(surrogates.MARK)[1:-1] in written


@lru_cache(_CACHED_MAX)
def _has_moved_fields(root: Shape) -> bool:
    kinds = {shape.kind for shape in walk(root, readable_parts) if isinstance(shape, RecordShape)}
    return any(read_at(kind, field) != (field.written,) for kind in kinds for field in record_of(kind).fields.values())


def _require_arrival(value: object, annotation: Any) -> None:
    """Only a model can be put together without its constructor. Any other class may refuse the fields that it made."""
    shape = shape_of(annotation, Dialect.JSON)
    if not _runs_code_on_arrival(shape):
        return
    try:
        with setting(IS_PROBING, shape.holds_envelope), setting(TRUST, Trust.ALL):
            shape.read(shape.write(value), exact=False)
    except Exception:  # A hook may raise anything, and may quote a masked field.
        raise Refusal.of("the value could not be passed to a task, because its class cannot read it back") from None


@lru_cache(_CACHED_MAX)
def _runs_code_on_arrival(root: Shape) -> bool:
    for shape in walk(root, readable_parts):
        if isinstance(shape, LibraryWritten) or (isinstance(shape, Delegated) and shape.is_transformed):
            return True
        is_constructed = isinstance(shape, RecordShape) and not isinstance(shape, ValidatedShape)
        if is_constructed and record_of(shape.kind).validator is not None:
            return True
    return False


def _value(text: str, annotation: Any) -> Any:
    """`text` is valid JSON without spaces around it. Raises Refusal."""
    annotation = resolved(annotation)
    shape = unwrapped(shape_of(annotation, Dialect.JSON))
    if isinstance(shape, RecordShape) and CLASS_KEY in text and text.startswith("{"):
        if (subclass := _members(text).pop(CLASS_KEY, None)) is not None:
            return _of_subclass(text, shape, json.loads(subclass))
    if text == "null" and isinstance(shape, Array | Dictionary):  # Go writes an empty collection so.
        text = "[]" if isinstance(shape, Array) else "{}"
    if library_calls.is_owned(annotation):
        return library_calls.built(text, annotation, _value)
    if typing.get_origin(annotation) is Annotated:
        return _annotated(text, annotation)
    if is_union(annotation):
        return _alternative(text, annotation)
    if isinstance(shape, RecordShape):
        return _record(text, shape)
    if isinstance(shape, TypedDictionary):
        return _typed_dict(text, shape)
    if isinstance(shape, Array | FixedTuple | Dictionary):
        return _collection(text, shape, typing.get_args(annotation))
    if (
        isinstance(shape, Converted)
        and not isinstance(shape, Foreign)
        and isinstance(shape.carrier, Array | Dictionary)
    ):
        if arguments := typing.get_args(annotation):
            return shape.from_carrier(_collection(text, shape.carrier, arguments))
    return _obeying(_scalar(text, shape), annotation)


def _members(text: str) -> dict[str, str]:
    """The JSON text of each member of an object."""
    if not text.startswith("{"):
        raise Refusal.of("an object is expected")
    return {key: bytes(raw).decode() for key, raw in msgspec.json.decode(text, type=dict[str, msgspec.Raw]).items()}


def _items(text: str) -> list[str]:
    """The JSON text of each item of an array."""
    if not text.startswith("["):
        raise Refusal.of("a list is expected")
    return [bytes(raw).decode() for raw in msgspec.json.decode(text, type=list[msgspec.Raw])]


def _all[K: str | int](parts: Mapping[K, Callable[[], Any]]) -> dict[K, Any]:
    """Builds each part. A refusal names all wrong ones."""
    values: dict[K, Any] = {}
    problems: list[Problem] = []
    for step, build in parts.items():
        try:
            values[step] = build()
        except Refusal as refusal:
            problems += refusal.within(step).problems
    if problems:
        raise Refusal(problems)
    return values


def _refuse(reason: str) -> None:
    raise Refusal.of(reason)


def _obeying(value: object, annotation: Any) -> object:
    with reasons.refusing():
        problem = rules.first_problem(value, annotation)
    if problem:
        raise Refusal([Problem((), problem, problem.partition(": ")[0])])
    return value


def _annotated(text: str, annotation: Any) -> object:
    if marking_in(annotation.__metadata__):
        return _obeying(_scalar(text, shape_of(annotation, Dialect.JSON)), annotation)
    return _obeying(_value(text, annotation.__origin__), annotation)


def _scalar(text: str, shape: Shape) -> object:
    document = json.loads(text)
    if type(document) is float and shape.kind is Decimal:
        return Decimal(text)
    if type(document) is float and shape.kind is int and abs(document) < 2**63:
        exact = Decimal(text)
        document = int(exact) if exact == exact.to_integral_value() else document
    return library_calls.read_by_shape(document, shape)


def _of_subclass(text: str, base: RecordShape, name: object) -> object:
    if (subclass := base.subclasses().get(str(name))) is None:
        raise Refusal.of("no such class is known").within(CLASS_KEY)
    members = (f"{json.dumps(key)}:{member}" for key, member in _members(text).items() if key != CLASS_KEY)
    return _value(f"{{{','.join(members)}}}", subclass)


def _alternative(text: str, annotation: Any) -> object:
    """The first member that accepts the JSON builds it. As in the codec, the closest members come first."""
    if text == "null" and may_be_none(annotation):
        return None
    members = [member for member in typing.get_args(annotation) if member is not type(None)]
    if len(members) > 1:
        members.sort(key=partial(_distance, json.loads(text)))
    refusals: list[Refusal] = []
    for member in members:
        try:
            return _value(text, member)
        except Refusal as refusal:
            refusals.append(refusal)
    raise refusals[0]


def _distance(document: Any, annotation: Any) -> tuple[int, int]:
    """Orders the members of a union without running the code of a record's class."""
    shape = unwrapped(shape_of(annotation, Dialect.JSON))
    if isinstance(shape, RecordShape):
        return shape.distance(document) if type(document) is dict else (0, 1)
    with suppress(Exception):  # `_value` reports it.
        shape.read(document, exact=True)
        return 0, 0
    return 0, 1


def _record(text: str, shape: RecordShape) -> object:
    if shape.form == "array" and text.startswith("["):
        given = dict(zip(shape.slots, _items(text), strict=False))
    else:
        given = _members(text)
    for added in shape.added.values():
        if added.slots.keys() <= given.keys():
            return _record(text, added)
    types = field_types(shape.annotation)
    unknown = {folded(key): key for key in given if key not in shape.slots}
    parts: dict[str, Callable[[], Any]] = {}
    names: dict[str, str] = {}
    for key, (field, _) in shape.slots.items():
        step = field.name if key not in given and field.name in given and field.name not in shape.slots else key
        names[step] = field.name
        if step in given:
            parts[step] = partial(_field, given[step], types[field.name], field.default)
        elif (misspelt := unknown.get(folded(key))) is not None:
            parts[step] = partial(_refuse, f"the key {key} is expected, not {misspelt}")
        elif field.is_required:
            parts[step] = partial(_omitted, types[field.name])
    for key, tag in shape.tag.items():
        if key in given and json.loads(given[key]) != tag:
            parts[key] = partial(_refuse, f"{tag} is expected")
    values = {names[step]: value for step, value in _all(parts).items()}
    with reasons.refusing():
        return shape.construct(values)


def _field(text: str, annotation: Any, default: object) -> object:
    """A default need not meet the constraints of its field, nor have its type."""
    if type(default) in (type(None), bool, int, float, str) and text == json.dumps(default):
        return default
    return _value(text, annotation)


def _omitted(annotation: Any) -> None:
    """Java leaves out a field that is None."""
    if annotation is Any or not may_be_none(annotation):
        raise Refusal.of("a value is required")


def _typed_dict(text: str, shape: TypedDictionary) -> object:
    given = _members(text)
    parts = {key: partial(_omitted, shape.types[key]) for key in shape.required if key not in given}
    return _all({key: partial(_value, item, shape.types.get(key, Any)) for key, item in given.items()} | parts)


def _collection(text: str, shape: Array | FixedTuple | Dictionary, arguments: tuple[Any, ...]) -> object:
    if isinstance(shape, Dictionary):
        key_type, item_type = (*arguments, Any, Any)[:2]
        given = _members(text)
        entries = {key: partial(_entry, key, key_type, item, item_type) for key, item in given.items()}
        return dict(_all(entries).values())
    items = _items(text)
    types = arguments if isinstance(shape, FixedTuple) else (arguments[:1] or (Any,)) * len(items)
    if len(types) != len(items):
        raise Refusal.of(f"a list of {len(types)} items is expected")
    values = _all({index: partial(_value, item, types[index]) for index, item in enumerate(items)})
    with reasons.refusing():
        return shape.kind(values.values())


def _entry(key: str, key_type: Any, item: str, item_type: Any) -> tuple[object, object]:
    keys = shape_of(dict[key_type, None], Dialect.JSON)
    [read] = library_calls.read_by_shape({key: None}, keys)
    return _obeying(read, key_type), _value(item, item_type)
