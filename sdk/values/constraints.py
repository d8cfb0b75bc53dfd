"""The constraints and validators of one `Annotated` type, and who applies each.

`api/programs/constraints.py` has those that the cluster checks. Any other is left to the library that declares it.
"""

import typing
from collections.abc import Iterable, Iterator, Sequence, Sized
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from importlib.util import find_spec
from types import NoneType
from typing import Annotated, Any, Final, Union

import msgspec
lazy import pydantic
lazy import pydantic_core

from konik.api.programs.constraints import DIGIT_RELATIONS, NUMBERS, RELATIONS, are_comparable, has_digits, is_within
from konik.sdk.values import late_constraints
from konik.sdk.values.annotations import bare, constraints_of, is_union, resolved
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.narrowing import class_of

_ORDERED: Final = (*NUMBERS, date, datetime, time, timedelta)
_SIZED: Final = (str, bytes, list, tuple, set, frozenset, dict)
_CHECKED: Final[dict[str, tuple[type, ...]]] = {
    **dict.fromkeys(("gt", "ge", "lt", "le"), _ORDERED),
    **dict.fromkeys(("min_length", "max_length"), _SIZED),
    **dict.fromkeys(DIGIT_RELATIONS, (int, Decimal)),
}
"""The constraints that the cluster checks, each with the classes that it applies to."""

_OF_MSGSPEC: Final = ("gt", "ge", "lt", "le", "multiple_of", "pattern", "min_length", "max_length", "tz")


class Constraints:
    """What the metadata of `Annotated[inner, *metadata]` demands of a value."""

    def __init__(self, inner: Any, metadata: Sequence[Any]) -> None:
        self._inner = inner
        self._metadata = metadata
        self._kind = shape_of(bare(inner), Dialect.PYDANTIC).kind
        self.declared = _declared(metadata)
        """The bounds by pydantic's keyword, and the validators by their classes' names."""
        self.late = late_constraints.AFTER_STRIPPING if late_constraints.is_stripped(self._annotation) else ()
        self.checked = self._checked()
        """The bounds that the cluster checks."""
        self.unchecked = [name for name in self.declared if not self._is_decided_by_cluster(name)]
        """The names of those that need Python. The cluster may know one of them, but not for every value."""

    @property
    def _annotation(self) -> Any:
        return Annotated[self._inner, *self._metadata] if self._metadata else self._inner

    def _checked(self) -> dict[str, Any]:
        checked = {
            name: bound
            for name, bound in self.declared.items()
            if class_of(bound) in _ORDERED and self._kind in _CHECKED.get(name, ()) and name not in self.late
        }
        if (digits := self._whole_digits) is not None and self._kind is Decimal:
            limit = Decimal(f"1{'0' * digits}")
            checked["gt"] = max(checked.get("gt", limit.copy_negate()), limit.copy_negate())
            checked["lt"] = min(checked.get("lt", limit), limit)
        return checked

    @property
    def _whole_digits(self) -> int | None:
        """Together, `max_digits` and `decimal_places` also limit the digits before the decimal point."""
        if "max_digits" not in self.declared or "decimal_places" not in self.declared:
            return None
        return max(0, int(self.declared["max_digits"]) - int(self.declared["decimal_places"]))

    def _is_decided_by_cluster(self, name: str) -> bool:
        if name == "strict":
            return not self.declared[name]
        if name not in self.checked or len(_members(self._inner)) > 1:
            return False
        if name in ("gt", "ge", "lt", "le") and self._kind not in NUMBERS:
            # The cluster cannot compare a naive timestamp with an aware one.
            return self._kind in (date, timedelta) and class_of(self.declared[name]) is self._kind
        return name != "max_digits" or self._whole_digits != 0  # pydantic then refuses `0`, and accepts `0.0`.

    def broken_bounds(self, value: Any) -> Iterator[str]:
        """Yields each bound that the value breaks, as `gt=0`, unless only a library can judge it."""
        for name, bound in (self.declared | self.checked).items():
            if name in _CHECKED and name not in self.late and not self._holds(value, name, bound):
                yield f"{name}={bound}"

    def _holds(self, value: Any, name: str, bound: Any) -> bool:
        """A constraint that does not apply to the value's class holds."""
        if name.endswith("_length"):
            return not isinstance(value, Sized) or is_within(len(value), name, bound)
        value = next((number(value) for number in NUMBERS if isinstance(value, number)), value)
        if not are_comparable(value, bound):
            return True
        if name in RELATIONS:
            return is_within(value, name, bound)
        # Each library has its own tolerance for the multiples of a float.
        is_left_to_library = type(value) is float and (self._metas or self._adapter is not None)
        if is_left_to_library or type(value) not in NUMBERS:
            return True
        return has_digits(Decimal(str(value)), name, Decimal(str(bound)))

    def refusal(self, value: object) -> str:
        """Returns the reason for which msgspec or pydantic refuses the value, or an empty string."""
        if not self.unchecked:
            return ""
        return self._refusal_of_msgspec(value) or refusal_of(self._adapter, value)

    @cached_property
    def _metas(self) -> list[msgspec.Meta]:
        return [note for note in self._metadata if is_of_msgspec(note)]

    def _refusal_of_msgspec(self, value: object) -> str:
        """Only these classes have a constraint of msgspec that the cluster lacks."""
        for kind in float, str, datetime, time:
            for meta in self._metas if isinstance(value, kind) else ():
                try:
                    with suppress(TypeError):  # The constraint is meant for another member of a union.
                        msgspec.convert(value, Annotated[kind, meta])
                except msgspec.ValidationError as error:
                    return str(error)
        return ""

    @cached_property
    def _adapter(self) -> Any:
        """None if pydantic has nothing to check, or is not installed, which `annotated_types` does not need."""
        if not constraints_of(self._metadata) or find_spec("pydantic") is None:
            return None
        return adapter_for(_outermost(self._annotation))


def is_of_msgspec(note: object) -> bool:
    """Whether the note is a `Meta` with a constraint."""
    return isinstance(note, msgspec.Meta) and bool(_declared([note]))


def _declared(metadata: Iterable[Any]) -> dict[str, Any]:
    metas = [note for note in metadata if isinstance(note, msgspec.Meta)]
    found = {name: bound for meta in metas for name in _OF_MSGSPEC if (bound := getattr(meta, name)) is not None}
    return constraints_of(metadata) | found


def _members(annotation: Any) -> list[Any]:
    """The members of a union, apart from None."""
    annotation = resolved(annotation)
    if typing.get_origin(annotation) is Annotated:
        return _members(typing.get_args(annotation)[0])
    if is_union(annotation):
        return [member for argument in typing.get_args(annotation) for member in _members(argument)]
    return [] if annotation is NoneType else [annotation]


def _outermost(annotation: Any) -> Any:
    """The type without its items and records, which pydantic may not know, and whose own code has run already."""
    annotation = resolved(annotation)
    arguments = typing.get_args(annotation)
    if typing.get_origin(annotation) is Annotated:
        # A discriminator needs the records.
        notes = [part for note in arguments[1:] for part in getattr(note, "metadata", [note]) if constraints_of([part])]
        return Annotated[_outermost(arguments[0]), *notes] if notes else _outermost(arguments[0])
    if is_union(annotation):
        return Union[*map(_outermost, arguments)]
    kind = typing.get_origin(annotation) or annotation
    is_known = kind in (NoneType, bool, *_ORDERED, *_SIZED) or getattr(kind, "__module__", "") in ("uuid", "pathlib")
    return kind if is_known else Any


def adapter_for(annotation: Any) -> Any:
    """Returns pydantic's validator, or None if pydantic does not take the annotation, such as `gt=0.5` for an `int`."""
    for engine in "rust-regex", "python-re":  # Only the second has look-arounds.
        with suppress(pydantic_core.SchemaError):
            return pydantic.TypeAdapter(annotation, config={"regex_engine": engine})
    return None


def refusal_of(adapter: Any, value: object) -> str:
    """Returns pydantic's first reason against the value, or an empty string. It drops what pydantic has built."""
    if adapter is None:
        return ""
    try:
        adapter.validate_python(value)
    except pydantic.ValidationError as error:
        return str(error.errors(include_input=False)[0]["msg"])
    except TypeError as error:
        if not str(error).startswith("Unable to apply constraint"):  # That message would quote the value.
            raise
    return ""
