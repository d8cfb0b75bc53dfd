"""Warns when code asks which fields of a received pydantic model were set. That does not travel, so all of them are.

pydantic has no hook for this, and its serializer calls no method of the set. But the set compares its items, so the
names of the fields that have defaults are strings that notice it. They follow the model into copies and other models.
"""

import sys
import warnings
from collections.abc import Iterator
from functools import lru_cache
from typing import Any


def watch(model: Any) -> None:
    kind: type = model.__class__
    if doubtful := _doubtful_names(kind):
        names = _Names(doubtful.get(name, name) for name in set[str](model.__pydantic_fields_set__))
        object.__setattr__(model, "__pydantic_fields_set__", names)


@lru_cache(maxsize=1_024)
def _doubtful_names(kind: Any) -> dict[str, str]:
    fields = getattr(kind, "model_fields", {})  # A validator can return any object.
    return {name: _Name(name) for name, info in fields.items() if not info.is_required()}


class _Name(str):
    __slots__ = ()
    __hash__ = str.__hash__

    def __eq__(self, other: object) -> bool:
        _warn_if_asked()
        return str.__eq__(self, other)

    def __reduce__(self) -> tuple[type, tuple[str]]:
        return str, (str(self),)


class _Names(set[str]):
    __slots__ = ()

    def __iter__(self) -> Iterator[str]:
        _warn_if_asked()
        return map(str, super().__iter__())

    def __copy__(self) -> "_Names":
        return _Names(self)

    def __reduce__(self) -> tuple[type, tuple[list[str]]]:
        return set, (list(self),)


def _warn_if_asked() -> None:
    """Assignments and copies use the set too, so the calling code decides."""
    frame, level = sys._getframe(2), 3  # pyright: ignore[reportPrivateUsage]
    is_asked = False
    while frame.f_back is not None and frame.f_globals.get("__package__") == "pydantic":
        is_asked |= bool(frame.f_locals.get("exclude_unset"))
        frame, level = frame.f_back, level + 1
    if is_asked or not {"model_fields_set", "__fields_set__"}.isdisjoint(frame.f_code.co_names):
        warnings.warn(
            "a pydantic model arrives with all its fields set, so exclude_unset and model_fields_set do not show what "
            "its sender has left out; send a dict for a partial update",
            stacklevel=level,
        )
