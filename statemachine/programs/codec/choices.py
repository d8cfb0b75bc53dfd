"""The types of enums, Literals and unions."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from itertools import count
from typing import Final, override

from konik.statemachine import version
from konik.statemachine.programs.codec.messages import Document, compact, parse
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType
from konik.statemachine.programs.codec.scalars import NullType
from konik.statemachine.programs.codec.tags import Tagged, bare, class_name, is_unset, tagged
from konik.statemachine.programs.codec.untyped import OpaqueType
from konik.statemachine.programs.codec.wire_type import (
    EXACT,
    JSON,
    LAX,
    LIBRARY,
    UNCHECKED,
    Dialect,
    Tolerance,
    WireType,
    all_fit,
    attempt,
)
from konik.statemachine.programs.errors import Raised, type_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values.classes import EnumClass, EnumMember
from konik.statemachine.programs.values.kinds import Opaque
from konik.statemachine.programs.values.packed import Packable, Packed

_DIGITS: Final = re.compile(r"[0-9]{1,77}")


class EnumType(WireType):
    """A member is written as its value. Outside pydantic and msgspec classes that is usually the value's `str`."""

    def __init__(self, untyped: WireType, cls: EnumClass, has_missing_hook: bool) -> None:
        super().__init__(untyped)
        self.cls, self.name = cls, cls.name
        self.has_missing_hook = has_missing_hook
        """Whether Python code decides what an unknown value means. Such a value stays opaque."""
        self._by_text = {str(member.value): member for member in cls.members.values()}

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(8)
        document = bare(document)
        raw = self.untyped.read(document, meter, dialect, tolerance)
        if raw is not None and type(raw) not in (str, int, float, bool):
            raise self.misfit(document, meter)
        member = self._by_text.get(str(raw))
        if member is None:
            # A combination of flags can travel as the text of its number, and has no entry in `_by_text`.
            is_digits = self.cls.flag and type(raw) is str and _DIGITS.fullmatch(raw)
            member = self.cls.find(int(raw) if is_digits else raw)
        if member is None:
            if self.has_missing_hook and tolerance != EXACT:
                return Opaque(meter, self.name, compact(document, meter))
            raise self.malformed(meter)
        # The types are compared too, because 1, 1.0 and True are equal but are different documents.
        if tolerance == EXACT and (
            type(written := self.dump(member, meter, dialect)) is not type(document) or written != document
        ):
            raise self.misfit(document, meter)
        return member

    @override
    def owns(self, value: Value) -> bool:
        return (type(value) is EnumMember and value.cls is self.cls) or (
            type(value) is Opaque and value.name == self.name
        )

    @override
    def dump(self, value: EnumMember | Opaque, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(6)
        if isinstance(value, Opaque):
            raw = self.untyped.read(parse(loaded(value.text), meter), meter, JSON, LAX)
        else:
            raw = value.value
        # pydantic and msgspec write a member's raw value, and so does `json` for an enum that is a str or an int.
        is_raw = dialect in LIBRARY or (dialect == JSON and self.cls.mixin is not None)
        return self.untyped.write(raw if is_raw or not _is_scalar(raw) else str(raw), meter, dialect)


def _is_scalar(value: Value) -> bool:
    return value is None or type(value) in (str, int, float, bool)


class LiteralType(WireType):
    """Some values of the type `base`, given as their JSON documents."""

    name = "Literal"

    def __init__(self, untyped: WireType, base: WireType, documents: list[Document]) -> None:
        super().__init__(untyped)
        self.base, self.documents = base, documents
        self._texts = frozenset(json.dumps(each, separators=(",", ":"), ensure_ascii=False) for each in documents)

    def has(self, value: Value, meter: Meter) -> bool:
        """Tells whether a value of the base type is among the listed ones."""
        return compact(self.base.write(value, meter, JSON), meter) in self._texts

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.enter()
        value = self.base.read(document, meter, dialect, tolerance)
        if not self.has(value, meter):
            raise self.malformed(meter)
        meter.leave()
        return value

    @override
    def owns(self, value: Value) -> bool:
        return self.base.owns(value)

    @property
    @override
    def class_name(self) -> str:
        return self.base.class_name

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return self.base.fits(value, meter) and self.has(value, meter)

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        return self.base.write(value, meter, dialect)


class UnionType(WireType):
    """A value is read by the first member that could have written it. If that is another one, it gets a tag.

    If there is no such member, the first one that accepts the document reads it. Records are then tried in the order of
    how well their fields match.
    """

    name = "union"

    def __init__(self, untyped: WireType, members: list[WireType]) -> None:
        super().__init__(untyped)
        self.members = [member for member in members if not isinstance(member, NullType)]
        self.is_optional = len(self.members) < len(members)

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(3)
        if meter.has_tags and is_unset(document, meter):  # A model is read as a dict.
            document = document.document
        if document is None and self.is_optional:
            return None
        if len(self.members) == 1:
            meter.enter(1)
            value = self.members[0].read(document, meter, dialect, tolerance)
            meter.leave(1)
            return value
        if type(document) is Tagged and document.name == "member":
            return self._read_member(document, meter, dialect, tolerance)
        if type(document) is Tagged and (name := class_name(document, meter)):
            meter.spend(len(self.members))
            if len(named := [member for member in self.members if member.name.lower() == name.lower()]) == 1:
                return named[0].read_other(document, meter, dialect, tolerance)
        meter.enter(1)
        for level in (EXACT,) if tolerance == EXACT else (EXACT, LAX):
            for member in self.members if level == EXACT else self._ranked(document, meter):
                value = attempt(meter, member.read, document, meter, dialect, level)
                if not isinstance(value, Raised):
                    meter.leave(1)
                    return value
        if tolerance > LAX and (values := self._tolerated(document, meter, dialect, tolerance)):
            if len(values) > 1:
                raise type_error("a field or item does not fit its type, so the value could be of several classes")
            meter.leave(1)
            return values[0]
        raise type_error(f"the value fits none of {', '.join([member.name for member in self.members[:10]])}")

    @cached_property
    def _labels(self) -> list[list[object]]:
        """The name of each member's class, and the number of earlier members with that name."""
        counts = defaultdict[str, Iterator[int]](count)
        return [[member.class_name, next(counts[member.class_name])] for member in self.members]

    def _read_member(self, tag: Tagged, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(len(self.members))
        if tag.detail not in self._labels:
            records = (each for each in self.members if isinstance(each, RecordType))
            base = next((each for each in records if each.labelled_subclass(tag.detail, meter)), None)
            # A class that was renamed is found by its fields, as without a tag.
            return (base or self).read_other(tag, meter, dialect, tolerance)
        member = self.members[self._labels.index(tag.detail)]
        # An opaque value keeps the tag, because nothing else tells `deque[Charge]` from `deque[Refund]`.
        is_kept = isinstance(member, OpaqueType) and tag.detail[1] != 0
        meter.enter(2)
        value = member.read(tag if is_kept else tag.document, meter, dialect, tolerance)
        meter.leave(2)
        return value

    def _tolerated(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> list[Value]:
        """Returns the values of the best matching members that read the document with this tolerance."""
        tolerance = min(tolerance, UNCHECKED)  # An opaque field may be the one that names another class.
        by_distance: dict[tuple[int, int], list[Value]] = {}
        for member in self.members:
            if not isinstance(value := attempt(meter, member.read, document, meter, dialect, tolerance), Raised):
                by_distance.setdefault(_distance(member, document, meter), []).append(value)
        return by_distance[min(by_distance)] if by_distance else []

    @override
    def source_of(self, value: Packable, dialect: Dialect) -> Packed | None:
        return self.members[0].source_of(value, dialect) if len(self.members) == 1 else None

    def _ranked(self, document: Document, meter: Meter) -> list[WireType]:
        meter.spend(8 * len(self.members))
        if type(document) is not dict:
            return self.members
        return sorted(self.members, key=lambda of: _distance(of, document, meter))

    @override
    def owns(self, value: Value) -> bool:
        return True

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(3 * len(self.members) + 3)
        if value is None and self.is_optional:
            return None
        meter.enter(2)
        found = self.members if len(self.members) == 1 else self._nearest_records(value)
        may_tag = len(self.members) > 1 and version.TAGGED_VALUES.is_in(meter.language)
        if may_tag and len(found) != 1:
            found = [member for member in found or self.members if all_fit([(member, value)], meter)][:1]
        if len(found) == 1:
            document = found[0].write(value, meter, dialect)
            document = self._labelled(document, found[0], meter, dialect) if may_tag else document
        else:
            document = self.write_undeclared(value, meter, dialect)
            self.read_whole(document, meter, dialect)  # Raises if it fits no member.
        meter.leave(2)
        return document

    def _labelled(self, document: Document, member: WireType, meter: Meter, dialect: Dialect) -> Document:
        """Adds the member's tag if an earlier member would read the document."""
        if isinstance(member, OpaqueType) and type(document) is Tagged and document.name == "member":
            return document
        are_records = all(isinstance(each, RecordType) for each in self.members)
        if are_records and type(document) is dict and CLASS_KEY in document:
            return document  # It already names its class.
        index = self.members.index(member)
        for earlier in self.members[:index]:
            if not isinstance(attempt(meter, earlier.read, document, meter, dialect, EXACT), Raised):
                return tagged(document, "member", self._labels[index], meter)
        return document

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return (value is None and self.is_optional) or any(all_fit([(each, value)], meter) for each in self.members)

    def _nearest_records(self, value: Value) -> list[WireType]:
        """Returns the members that have the value's class or else its nearest ancestor."""
        owners = [member for member in self.members if isinstance(member, RecordType) and member.owns(value)]
        depth = max([len(member.cls.bases) for member in owners], default=0)
        return [member for member in owners if len(member.cls.bases) == depth]


def _distance(of: WireType, document: Document, meter: Meter) -> tuple[int, int]:
    return of.distance(document, meter) if isinstance(of, RecordType) and type(document) is dict else (0, 0)


class BackReference(WireType):
    """Stands for an enclosing type, inside a recursive one."""

    name = "recursive type"
    target: WireType

    @property
    @override
    def class_name(self) -> str:
        return self.target.name

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return all_fit([(self.target, value)], meter)

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(2)
        meter.enter(1)
        value = self.target.read(document, meter, dialect, tolerance)
        meter.leave(1)
        return value

    @override
    def owns(self, value: Value) -> bool:
        return True

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(2)
        meter.enter(2)
        document = self.target.write(value, meter, dialect)
        meter.leave(2)
        return document
