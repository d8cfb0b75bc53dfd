"""The shapes of enums and Literals."""

import enum
import math
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from types import NoneType
from typing import Any, cast, override

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.shape import Compiler, Describer, Dialect, Document, Shape, TypeJson, opaque
from konik.sdk.values.codec.tags import untagged

MEMBER_VALUES = (str, int, float, bool, NoneType)
"""The classes of the enum values that programs can read."""

_TEXT_BYTES_MAX = 200


def has_plain_values(kind: type[enum.Enum]) -> bool:
    return all(type(member.value) in MEMBER_VALUES for member in kind.__members__.values())


def is_portable(kind: type[enum.Enum]) -> bool:
    """Whether programs can represent the members."""
    values = [member.value for member in kind.__members__.values()]
    return (
        has_plain_values(kind)
        and not issubclass(kind, float)
        and not (issubclass(kind, enum.Flag) and any(value < 0 for value in values))
        and all(len(value.encode()) <= _TEXT_BYTES_MAX for value in values if type(value) is str)
        and all(math.isfinite(value) for value in values if type(value) is float)
    )


def has_missing_hook(kind: type[enum.Enum]) -> bool:
    """Whether the class decides itself what an unknown value means."""
    return kind._missing_.__module__ != "enum"


class Enumeration(Shape):
    """A member is written as its value. Outside pydantic and msgspec classes that is usually the value's `str`."""

    def __init__(self, kind: type[enum.Enum], dialect: Dialect, compile: Compiler) -> None:
        super().__init__(kind, dialect, compile)
        self.is_raw = dialect.is_library or (dialect is Dialect.JSON and issubclass(kind, int | float | str))
        self.is_flag = issubclass(kind, enum.Flag)
        self.values = list(kind)
        self.form = "choice" if not self.is_flag else "int" if self.is_raw else "decimal"

    @cached_property
    def _by_text(self) -> dict[str, enum.Enum]:
        return {str(member.value): member for member in reversed(self.values)}  # The first of equal texts wins.

    @property
    @override
    def is_lossy(self) -> bool:  # type: ignore[override]
        return len(self._by_text) < len(self.values)

    @override
    def dump(self, value: enum.Enum) -> Document:
        return untagged(self.compile(Any, self.dialect).write(value.value)) if self.is_raw else str(value.value)

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if self.is_admitted_none(document, exact):
            return None
        raw = self.compile(Any, self.dialect).read(untagged(document), exact)
        if type(raw) not in MEMBER_VALUES:
            return self._written_as(untagged(document))
        member = self._by_text.get(str(raw))
        if member is None and (self.is_flag or not exact):
            with suppress(ValueError, TypeError):
                member = self.kind(self._typed(raw))  # This combines flags and calls `_missing_`.
        if member is None:
            raise self.malformed(document)
        if exact and not _identical(self.dump(member), untagged(document)):
            raise self.misfit(document)
        return member

    def _written_as(self, document: Document) -> enum.Enum:
        """Inside a msgspec struct, a tuple is written as a list."""
        if self.is_raw and not has_plain_values(self.kind):
            for member in self.values:
                if self.dump(member) == document:
                    return cast(enum.Enum, member)
        raise self.misfit(document)

    def _typed(self, raw: Any) -> Any:
        """Turns digits back into the number of an enum of numbers."""
        is_numbered = all(type(member.value) is int for member in self.values)
        return int(raw) if is_numbered and isinstance(raw, str) and raw.removeprefix("-").isdecimal() else raw

    @override
    def describe(self, describer: Describer) -> TypeJson:
        is_readable = is_portable(self.kind) and not self.is_lossy
        return ["enum", describer.class_id(self.kind)] if is_readable else opaque(self)

    @override
    def problem(self) -> str | None:
        if self.is_lossy:
            return f"two values of {self.name} have the same str(); give its members distinct values"
        if any(" at 0x" in text for text, member in self._by_text.items() if not isinstance(member.value, str)):
            return f"the values of {self.name} differ between processes; give its members strings or numbers"
        return None


def _identical(one: Any, other: Any) -> bool:
    return type(one) is type(other) and bool(one == other)


class Choice(Shape):
    """A Literal whose values all have one class."""

    form = "choice"

    def __init__(self, values: Sequence[Any], dialect: Dialect, compile: Compiler) -> None:
        super().__init__(type(values[0]), dialect, compile)
        self.values, self.base = values, compile(self.kind, dialect)

    @override
    def dump(self, value: Any) -> Document:
        return self.base.dump(value)

    @override
    def fits(self, value: Any) -> bool:
        return super().fits(value) and value in self.values

    @override
    def read(self, document: Document, exact: bool) -> Any:
        if self.is_admitted_none(document, exact):
            return None
        with suppress(ValueConversionError):
            if (value := self.base.read(document, exact)) in self.values:
                return value
        raise ValueConversionError(f"one of {', '.join(map(repr, self.values))} is expected")

    @override
    def describe(self, describer: Describer) -> TypeJson:
        in_json = self.compile(self.kind, Dialect.JSON)
        return ["literal", describer(self.base), [in_json.dump(value) for value in self.values]]

    @override
    def parts(self) -> Sequence[Shape]:
        return (self.base,)

    @property
    @override
    def name(self) -> str:
        return f"Literal[{', '.join(map(repr, self.values))}]"
