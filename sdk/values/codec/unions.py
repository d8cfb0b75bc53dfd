"""The shape of a union, and whether two of its members can write the same document for different values."""

import enum
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import combinations
from types import NoneType
from typing import Any, Literal, NamedTuple, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.containers import Array, Dictionary, OpenArray, TypedDictionary, Untyped
from konik.sdk.values.codec.models import RootModelShape
from konik.sdk.values.codec.scalars import has_escape
from konik.sdk.values.codec.shape import (
    Compiler,
    Describer,
    Dialect,
    Document,
    Renderer,
    Shape,
    TypeJson,
    type_name,
    walk,
)
from konik.sdk.values.codec.tags import UNSET, Tagged, tagged_class
from konik.sdk.values.codec.wrappers import Converted, unwrapped
from konik.sdk.values.narrowing import is_plain_dict

_UNTAGGED = "the command line and other languages"


class Alternatives(Shape):
    """A value is read by the first member that could have written it. If that may be another one, it gets a tag.

    If there is no such member, the value comes from another client or another version of a class. The first member
    that accepts it reads it then, and records are tried in the order of how well their fields match.
    """

    form = "union"

    def __init__(self, members: Sequence[Shape], dialect: Dialect, compile: Compiler) -> None:
        super().__init__(None, dialect, compile)
        self._declared = members
        self._shadowed: dict[Shape, bool] = {}
        others = [each for each in members if each.verbatim != (NoneType,)]
        self._optional = others[0] if (len(members), len(others)) == (2, 1) else None
        """The `T` of `T | None`, which never needs a tag."""
        if self._optional is not None:
            self.verbatim = (*self._optional.verbatim, NoneType)

    @cached_property
    @override
    def renderer(self) -> Renderer | None:
        return None if self._optional is None else self._optional.renderer

    @cached_property
    def members(self) -> list[Shape]:
        """The members, with those of nested unions in their place."""
        nested = walk(self, lambda shape: unwrapped(shape).parts() if unwrapped(shape).form == "union" else ())
        return [shape for shape in nested if unwrapped(shape).form != "union"]

    @cached_property
    def _not_none(self) -> list[Shape]:
        return [member for member in self.members if unwrapped(member).kind is not NoneType]

    @override
    def write(self, value: Any) -> Document:
        if value is None:
            return None
        found = self._not_none
        if len(found) > 1:
            classes = [unwrapped(member).kind for member in found]
            nearest = next((base for base in type(value).__mro__ if base in classes), None)
            found = [member for member, kind in zip(found, classes, strict=True) if kind is nearest]
            if not found and type(value) in OpenArray.OTHERS:
                found = [member for member in self._not_none if isinstance(unwrapped(member), OpenArray)]
        if len(found) > 1:
            found = _fitting(found, value)
        if not found:
            return super().write(value)
        document = found[0].write(value)
        if found[0] is not self._not_none[0] and (self._is_shadowed(found[0]) or self._is_taken(found[0], document)):
            return Tagged(document, "member", self._labels[found[0]])
        return document

    @override
    def is_sealed_by(self, other: Shape) -> bool:
        return any(each.holds_sealed and each.is_sealed_by(other) for each in map(unwrapped, self._not_none))

    @cached_property
    def _labels(self) -> dict[Shape, list[Any]]:
        """The name of each member's class, and the number of earlier members with that name."""
        shapes = map(unwrapped, self._not_none)
        names = [shape.name if shape.is_envelope else type_name(shape.kind) for shape in shapes]
        return {self._not_none[index]: [name, names[:index].count(name)] for index, name in enumerate(names)}

    def _labelled(self, label: object) -> Shape | None:
        for member, own in self._labels.items():
            if own == label:
                return member
        records = (shape for shape in map(unwrapped, self._not_none) if isinstance(shape, RecordShape))
        return next(filter(None, (record.labelled_subclass(label) for record in records)), None)

    def _is_shadowed(self, member: Shape) -> bool:
        """Whether an earlier member could read one of this member's documents as another value."""
        if member not in self._shadowed:
            comparison, earlier = _Comparison(is_cautious=True), self._not_none[: self._not_none.index(member)]
            self._shadowed[member] = any(comparison.overlap(each, member) is Overlap.AMBIGUOUS for each in earlier)
        return self._shadowed[member]

    def _is_taken(self, member: Shape, document: Document) -> bool:
        """Whether an earlier member takes an escape, such as `{"$float": "nan"}`, for a dict. Forms do not show it."""
        for earlier in self._not_none[: self._not_none.index(member)] if has_escape(document) else ():
            with suppress(ValueConversionError):
                earlier.read(document, exact=True)
                return True
        return False

    @override
    def fits(self, value: Any) -> bool:
        return any(member.fits(value) for member in self.members)

    @override
    def dump(self, value: Any) -> Document:
        return self.write(value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if isinstance(document, Tagged) and document.name in ("key", UNSET):
            return self.read_other(document, exact)
        if document is None and len(self._not_none) < len(self.members):
            return None
        if len(self._not_none) == 1:
            return self._not_none[0].read(document, exact)
        if isinstance(document, Tagged) and document.name == "member":
            # A class that was renamed is found by its fields, as without a tag.
            return (self._labelled(document.detail) or self).read(document.document, exact)
        kind = tagged_class(document)
        attempts = [(member, False) for member in self._not_none if kind and unwrapped(member).kind is kind]
        attempts += [(member, True) for member in self._not_none]
        if not exact:
            attempts += [(member, False) for member in sorted(self._not_none, key=lambda each: _rank(each, document))]
        refusals: dict[Shape, str] = {}
        for member, exactly in attempts:
            try:
                return member.read(document, exactly)
            except ValueConversionError as refusal:
                refusals[member] = str(refusal)
        raise ValueConversionError("; ".join(refusals.values()))

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return ["union", *map(describer, self.members)]

    @override
    def parts(self) -> Sequence[Shape]:
        return self._declared

    @override
    def problem(self) -> str | None:
        for one, other in combinations(map(unwrapped, self.members), 2):
            if is_ambiguous(one, other):
                advice = "choose one of them, or put each into a class with a field name of its own"
                if isinstance(one, RecordShape) and isinstance(other, RecordShape):
                    advice = f'give each a field such as `kind: Literal["{one.kind.__name__.lower()}"]`'
                return (
                    f"{one.name} and {other.name} have the same JSON, so {_UNTAGGED} cannot tell them apart; {advice}"
                )
        return None

    @property
    @override
    def name(self) -> str:
        return " | ".join(member.name for member in self._declared).replace("NoneType", "None")


def _fitting(members: list[Shape], value: object) -> list[Shape]:
    """The members that can write a value. If its sender may have meant one with a `Sealed` part, that comes first."""
    found = [member for member in members if member.fits(value)]
    if not any(member.holds_sealed for member in members):
        return found
    sealing = [member for member in found if _seals(member, value)]
    if not sealing and found and any(isinstance(each, Untyped) for each in walk(found[0])):  # That fits anything.
        sealing = [member for member in members if member.holds_sealed]
    return sealing or found


def _seals(member: Shape, value: object) -> bool:
    shape = unwrapped(member)
    return shape.holds_sealed and (not shape.is_envelope or all(content.fits(value) for content in shape.parts()))


def _rank(member: Shape, document: Document) -> tuple[int, int]:
    shape = unwrapped(member)
    if is_plain_dict(document) and isinstance(shape, RecordShape) and shape.form == "object":
        return shape.distance(document)
    return 0, 0


_STRING_FORMS = frozenset({"text", "decimal", "uuid", "datetime", "date", "time", "duration"})
_JSON_CLASSES = (NoneType, bool, int, float, str, list, dict)


class Overlap(enum.IntEnum):
    NONE = 0
    """The shapes have no document in common."""
    HARMLESS = 1
    """They read their common documents as the same values."""
    AMBIGUOUS = 2


class Keys(NamedTuple):
    """The keys of the objects that a shape writes."""

    known: Mapping[str, Shape]
    required: frozenset[str]
    others: Shape | None
    """The shape under any other key, if there can be one."""


def is_ambiguous(one: Shape, other: Shape) -> bool:
    return _Comparison().overlap(one, other) is Overlap.AMBIGUOUS


def _all_of(parts: Iterable[Overlap]) -> Overlap:
    """The overlap of documents that have all these parts."""
    found = list(parts)
    return Overlap.NONE if Overlap.NONE in found else max(found, default=Overlap.HARMLESS)


class _Comparison:
    def __init__(self, *, is_cautious: bool = False) -> None:
        self._is_cautious = is_cautious
        """Whether to doubt that a converted class refuses other documents. Programs cannot run its code."""
        self._known: dict[tuple[Shape, Shape], Overlap] = {}

    def overlap(self, one: Shape, other: Shape) -> Overlap:
        pair = unwrapped(one), unwrapped(other)
        if pair not in self._known:
            self._known[pair] = Overlap.HARMLESS  # This stands for identical shapes, and ends recursion.
            if pair[0] is not pair[1]:
                self._known[pair] = self._compare(*pair)
        return self._known[pair]

    def _compare(self, one: Shape, other: Shape) -> Overlap:
        for first, second in ((one, other), (other, one)):
            if first.form == "union" and not isinstance(first, Converted):
                return max(self.overlap(member, second) for member in first.parts())
        for first, second in ((one, other), (other, one)):
            if first.form == "choice":
                return max((_sample(first, value, second) for value in first.values), default=Overlap.NONE)
            if isinstance(first, Untyped):
                is_plain = all(_is_json(shape) for shape in walk(second))
                return Overlap.HARMLESS if is_plain else Overlap.AMBIGUOUS
        if self._is_cautious and isinstance(one, Converted) and not one.is_envelope and one.form == other.form:
            return Overlap.AMBIGUOUS
        if all(isinstance(shape, Converted) and shape.is_selective for shape in (one, other)):
            return Overlap.NONE
        for first, second in ((one, other), (other, one)):
            if isinstance(first, Converted) and second.form == "null":
                return Overlap.NONE
            if isinstance(first, Converted | RootModelShape):
                carrier = first.carrier if isinstance(first, Converted) else first.root
                return Overlap.AMBIGUOUS if self.overlap(carrier, second) else Overlap.NONE
        found = self._documents(one, other)
        return Overlap.AMBIGUOUS if found and one.kind is not other.kind else found

    def _documents(self, one: Shape, other: Shape) -> Overlap:
        forms = {one.form, other.form}
        if forms == {"array"}:
            return self._arrays(one, other)
        if forms == {"object"}:
            return self._objects(one, other)
        is_shared = len(forms) == 1 or "any" in forms or ("text" in forms and forms <= _STRING_FORMS)
        return Overlap.HARMLESS if is_shared else Overlap.NONE

    def _arrays(self, one: Shape, other: Shape) -> Overlap:
        if isinstance(one, Array) and isinstance(other, Array):
            return max(Overlap.HARMLESS, self.overlap(one.item, other.item))  # Both can be empty.
        for first, second in ((one, other), (other, one)):
            if isinstance(first, Array):
                return _all_of(self.overlap(first.item, item) for item in second.parts())
        items = list(one.parts()), list(other.parts())
        return _all_of(map(self.overlap, *items, strict=True)) if len(items[0]) == len(items[1]) else Overlap.NONE

    def _objects(self, one: Shape, other: Shape) -> Overlap:
        if isinstance(one, Dictionary) and isinstance(other, Dictionary):
            keys = self.overlap(one.key, other.key)
            if "text" in (unwrapped(one.key).form, unwrapped(other.key).form) and not keys:
                keys = Overlap.AMBIGUOUS  # Every key is a string in JSON.
            return max(Overlap.HARMLESS, _all_of([keys, self.overlap(one.item, other.item)]))
        first, second = _keys(one), _keys(other)
        parts: list[Overlap] = []
        known = {**first.known, **second.known}
        # A tag usually decides. Comparing the other fields first takes minutes for a large recursive union.
        for key in sorted(known, key=lambda key: unwrapped(known[key]).form != "choice"):
            shapes = first.known.get(key, first.others), second.known.get(key, second.others)
            found = self.overlap(shapes[0], shapes[1]) if shapes[0] and shapes[1] else Overlap.NONE
            parts.append(found if key in first.required | second.required else max(found, Overlap.HARMLESS))
            if parts[-1] is Overlap.NONE:
                break
        return _all_of(parts)


def _sample(choice: Shape, value: object, other: Shape) -> Overlap:
    try:
        read = other.read(choice.dump(value), exact=True)
    except ValueConversionError:
        return Overlap.NONE
    return Overlap.HARMLESS if type(read) is type(value) and read == value else Overlap.AMBIGUOUS


def _is_json(shape: Shape) -> bool:
    return shape.form in ("union", "wrapper") or isinstance(shape, Untyped) or shape.kind in _JSON_CLASSES


def _keys(shape: Shape) -> Keys:
    if isinstance(shape, Dictionary):
        return Keys({}, frozenset(), shape.item)
    if isinstance(shape, TypedDictionary):
        return Keys(shape.fields, frozenset(shape.required), None)
    assert isinstance(shape, RecordShape)
    known = {key: slot.shape for key, slot in shape.slots.items()}
    known |= {key: shape.compile(Literal[value], shape.field_dialect) for key, value in shape.tag.items()}
    return Keys(known, frozenset(known), shape.compile(Any, shape.field_dialect) if shape.keeps_extra else None)
