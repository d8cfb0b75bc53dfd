"""Keeps what checkpointed parts change in the task's objects out of the inputs of later parts.

A retry skips the stored parts, so a client that counts its requests has another count there than in the first attempt.
Both attempts agree on the attributes as they would be if no part had run.
"""

import copy
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Container, Iterable
from typing import Any, Final, NamedTuple

_DEPTH_MAX: Final = 3
"""Changes are noticed in this many levels of lists and dicts. A deeper one counts as the task's own."""
_CONTAINERS: Final = (list, set, dict, Counter, defaultdict, OrderedDict)
_MISSING: Final = object()


class _Change(NamedTuple):
    before: object
    """The attribute's value without the effects of any part."""
    after: object


type Changes = dict[int, tuple[object, dict[str, _Change]]]
"""The changed attributes of each object, by its id. The object is kept, so that no other one gets that id."""


class PartEffects:
    """Watches the objects among the inputs of one part. All parts of an attempt share the `changes`."""

    def __init__(self, changes: Changes) -> None:
        self._changes = changes
        self._watched: Changes = {}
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

    def record(self) -> bool:
        """Attributes the changes since `undone` to the part. Returns whether there are any."""
        has_changed = False
        for owner, known in self._watched.values():
            for name in {*known, *getattr(owner, "__dict__", ())}:
                before, at_start = known.get(name, (_MISSING, _MISSING))
                if not _is_same(value := _read(owner, name), at_start):
                    _, changes = self._changes.setdefault(id(owner), (owner, {}))
                    changes[name] = _Change(before, self._snapshot(value))
                    has_changed = True
        return has_changed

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


def _read(owner: object, name: str) -> object:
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
