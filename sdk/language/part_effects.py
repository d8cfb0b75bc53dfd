"""Tracks what checkpointed parts change in the task's objects, because a retry skips the stored parts.

A retry restores the numbers that a skipped part has changed, such as an offset or a total, also in an attribute's list
or dict. No other value is stored, because it may be a secret or a connection. An object that lacks such a change is
*stale*.

The changes are no inputs of later parts: all attempts agree on the attributes as they would be if no part had run.
"""

import copy
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Container, Iterable
from dataclasses import dataclass, field
from decimal import Decimal
from types import NoneType
from typing import Any, Final, NamedTuple, TypedDict

from konik.sdk.values.narrowing import is_dict, is_list

_DEPTH_MAX: Final = 3
"""Changes are noticed in this many levels of lists and dicts. A deeper one counts as the task's own."""
_STORED_CHANGES_MAX: Final = 200
"""Keeps a checkpoint's label small. After more changes and items, all objects of the part are stale."""
_CONTAINERS: Final = (list, set, dict, Counter, defaultdict, OrderedDict)
_NUMBERS: Final = (int, float, bool, Decimal, NoneType)
_MISSING: Final = object()


class _Change(NamedTuple):
    before: object
    """The attribute's value without the effects of any part."""
    after: object


type _Changes = dict[int, tuple[object, dict[str, _Change]]]
"""The changed attributes of each object, by its id. The object is kept, so that no other one gets that id."""


class StoredChanges(TypedDict):
    """What a checkpoint holds of its part's changes. It names an object by its position among the part's inputs."""

    numbers: list[tuple[int, str, object]]
    """The object, the attribute and the value of each changed number or collection. A Decimal is a string."""
    stale: list[int] | None
    """The objects with other changes. None stands for all."""


@dataclass(slots=True)
class AttemptEffects:
    """What the parts of one attempt share."""

    changes: _Changes = field(default_factory=dict[int, tuple[object, dict[str, _Change]]])
    stale: dict[int, object] = field(default_factory=dict[int, object])
    """The stale objects, by their ids."""


class PartEffects:
    """Watches the objects among the inputs of one part."""

    def __init__(self, attempt: AttemptEffects) -> None:
        self._changes = attempt.changes
        self._stale = attempt.stale
        self._watched: _Changes = {}
        self._shared: Container[int] = ()

    def undone(self, owner: object, names: Iterable[str], shared: Container[int]) -> dict[str, Any]:
        """Returns the attributes without the earlier parts' changes. The objects with `shared` ids count by name."""
        self._shared = shared
        _, earlier = self._changes.get(id(owner), (owner, {}))
        found: dict[str, _Change] = {}
        for name in names:
            value = self._snapshot(_read(owner, name))
            is_by_part = name in earlier and _is_same(value, earlier[name].after)
            found[name] = _Change(earlier[name].before if is_by_part else value, value)
        self._watched[id(owner)] = owner, found
        return {name: change.before for name, change in found.items() if change.before is not _MISSING}

    def record(self) -> StoredChanges | None:
        """Attributes the changes since `undone` to the part. Returns them, or None if there are none."""
        numbers: list[tuple[int, str, object]] = []
        stale, size = set[int](), 0
        for position, (owner, known) in enumerate(self._watched.values()):
            for name in sorted({*known, *getattr(owner, "__dict__", ())}):
                before, at_start = known.get(name, (_MISSING, _MISSING))
                if _is_same(value := _read(owner, name), at_start):
                    continue
                _, changes = self._changes.setdefault(id(owner), (owner, {}))
                changes[name] = _Change(before, self._snapshot(value))
                if type(value) in _NUMBERS:
                    numbers.append((position, name, _to_json(value)))
                elif _holds_numbers(value, like=at_start):
                    size += len(value)
                    numbers.append((position, name, _to_json(value)))
                else:
                    stale.add(position)
        if len(numbers) + len(stale) + size > _STORED_CHANGES_MAX:
            return StoredChanges(numbers=[], stale=None)
        return StoredChanges(numbers=numbers, stale=sorted(stale)) if numbers or stale else None

    def restore(self, stored: StoredChanges) -> None:
        """Repeats the changes of a skipped part. Its inputs must equal those of the attempt that has stored them."""
        owners = [owner for owner, _ in self._watched.values()]
        for position, name, value in stored["numbers"]:
            _assign(owners[position], name, value)
        self.record()
        stale = owners if stored["stale"] is None else [owners[position] for position in stored["stale"]]
        self._stale.update((id(owner), owner) for owner in stale)

    def stale_class(self) -> type | None:
        """Returns the class of a stale object among the part's inputs, if there is one."""
        return next((type(owner) for owner, _ in self._watched.values() if id(owner) in self._stale), None)

    def _snapshot(self, value: Any, depth: int = 0) -> Any:
        if depth == _DEPTH_MAX or id(value) in self._shared or type(value) not in _CONTAINERS:
            return value
        copied = copy.copy(value)
        if isinstance(value, list):
            copied[:] = [self._snapshot(item, depth + 1) for item in value]
        elif isinstance(value, dict):
            for key, item in list(value.items()):
                copied[key] = self._snapshot(item, depth + 1)
        return copied


def _holds_numbers(value: Any, like: object) -> bool:
    """Whether this is a list of numbers, or a dict from strings to numbers, and has the class of `like`."""
    if type(value) is not type(like) or type(value) not in _CONTAINERS:
        return False
    if is_dict(value):
        return all(type(key) is str and type(item) in _NUMBERS for key, item in value.items())
    return is_list(value) and all(type(item) in _NUMBERS for item in value)


def _to_json(value: Any) -> object:
    if type(value) in _NUMBERS:
        return str(value) if type(value) is Decimal else value
    return list(map(_to_json, value)) if type(value) is list else {key: _to_json(item) for key, item in value.items()}


def _number(stored: object) -> object:
    return Decimal(stored) if isinstance(stored, str) else stored


def _assign(owner: object, name: str, stored: Any) -> None:
    """Changes a collection in place, so that it keeps its class and its aliases. A stale object may lack it."""
    current = _read(owner, name)
    if type(stored) not in (list, dict):
        object.__setattr__(owner, name, _number(stored))
    elif type(stored) is list and type(current) is list:
        current[:] = map(_number, stored)
    elif type(stored) is dict and isinstance(current, dict):
        current.clear()
        for key, item in stored.items():
            current[key] = _number(item)


def _read(owner: object, name: str) -> Any:
    """A property could run any code, so it prefers the object's dict."""
    own = getattr(owner, "__dict__", {})
    return own[name] if name in own else getattr(owner, name, _MISSING)


def _is_same(one: Any, other: Any, depth: int = 0) -> bool:
    """Compares other objects than containers by identity, because `==` could run any code."""
    if one is other:
        return True
    if depth == _DEPTH_MAX or type(one) is not type(other) or type(one) not in _CONTAINERS:
        return False
    if isinstance(one, set):
        return bool(one == other)
    ones, others = ([*it, *it.values()] if isinstance(it, dict) else it for it in (one, other))
    return len(ones) == len(others) and all(_is_same(*pair, depth + 1) for pair in zip(ones, others, strict=True))
