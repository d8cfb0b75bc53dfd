"""Finds what an agent changes in its `deps` or `context`, which each attempt and turn gets from the task.

With `keep_changes=True`, the changed parts are stored, and a retry gets a copy of each one in dicts, collections,
records and the application's objects, or fails.

Without that option a context may have secrets, so a change has only the names of attributes and a hash, whose key never
leaves the process. The hash shows whether a later attempt has got the same, changed object. Otherwise that one fails.

It looks into dicts, lists, records and the user's classes, but not into a library's objects, such as a client.
LangGraph's `UntrackedValue` is stored only with `keep_changes=True`. The counters of LangChain's call limits are stored
unless the option is False.
"""

import secrets
from collections import deque
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import blake2b
from types import SimpleNamespace
from typing import Any, Final, NotRequired, TypedDict, cast

from konik.sdk.agents.exact_values import Inexact, attributes_of, decode, encode, is_record
from konik.sdk.errors import WorkerError
from konik.sdk.logs import logger
from konik.sdk.source_files import is_library

log = logger(__name__)

DEPTH_MAX: Final = 30

_HASH_KEY: Final = secrets.token_bytes(32)
_MISSING: Final = object()

Path = tuple[str, ...]


class Change(TypedDict):
    path: list[str]
    hash: str
    value: NotRequired[list[Any]]
    """The new value as the only item, or no item if it was removed. It is absent if it is not kept."""
    before: NotRequired[str]
    """The digest of the only value that `value` may replace. Releases before 0.8.0 have stored it."""
    is_assigned: NotRequired[bool]
    """Whether the path has got another object. Otherwise a container was changed in place."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Stored digests cover its `repr`, which therefore leaves out the ids."""

    text: str
    parts: dict[str, Snapshot] | None = None
    """By attribute or key, if they can be set one by one."""
    aliases: tuple[int, ...] = field(default=(), repr=False)
    """The ids of the objects in it whose content is in an earlier part of the whole snapshot."""
    identity: int = field(default=0, repr=False, compare=False)


def snapshot_of(value: Any, seen: set[int] | None = None, depth: int = 0) -> Snapshot:
    """Looks into data and the application's own objects. A library's object, such as a client, changes by itself."""
    seen, kind = set[int]() if seen is None else seen, value.__class__
    if value is None or isinstance(value, str | bytes | bytearray | int | float):
        return Snapshot(repr(value))
    if id(value) in seen or depth > DEPTH_MAX:
        return Snapshot(kind.__qualname__, None, (id(value),), id(value))
    seen.add(id(value))
    if (parts := _parts(value, is_root=depth <= 1)) is not None:
        named = {name: snapshot_of(each, seen, depth + 1) for name, each in parts.items()}
        return Snapshot(kind.__qualname__, named, _aliases(named.values()), id(value))
    if isinstance(value, dict | list | tuple | set | frozenset | deque):
        items = [snapshot_of(each, seen, depth + 2) for each in _items(value)]
        digests = sorted(map(_digest, items)) if isinstance(value, set | frozenset) else list(map(_digest, items))
        return Snapshot(_digest(digests), None, _aliases(items), id(cast(object, value)))
    seen.discard(id(value))
    with suppress(Inexact):
        return Snapshot(repr(encode(value)))
    return Snapshot(f"{kind.__qualname__} {id(value)}")


def outline_of(value: Any, seen: set[int] | None = None, depth: int = 0) -> str:
    """Describes what `snapshot_of` looks into. Unlike a snapshot, it is the same in every process."""
    seen, kind = set[int]() if seen is None else seen, type(value).__qualname__
    if value is None or isinstance(value, str | bytes | bytearray | int | float):
        return repr(value)
    if id(value) in seen or depth > DEPTH_MAX:
        return kind
    seen.add(id(value))
    if (parts := _parts(value, is_root=depth <= 1)) is not None:
        return f"{kind}({', '.join(f'{name}={outline_of(parts[name], seen, depth + 1)}' for name in sorted(parts))})"
    if isinstance(value, dict | list | tuple | set | frozenset | deque):
        texts = [outline_of(each, seen, depth + 2) for each in _items(value)]
        return f"[{', '.join(sorted(texts) if isinstance(value, set | frozenset) else texts)}]"
    seen.discard(id(value))
    with suppress(Inexact):
        return repr(encode(value))
    return kind


def _aliases(parts: Iterable[Snapshot]) -> tuple[int, ...]:
    return tuple(alias for each in parts for alias in each.aliases)


def _items(value: Any) -> list[Any]:
    if isinstance(value, dict):
        return [part for pair in list(cast(Any, value).items()) for part in pair]
    return list(value)


def _parts(value: Any, *, is_root: bool) -> dict[str, Any] | None:
    if isinstance(value, dict):
        items = cast(Any, value).copy()
        return items if all(type(key) is str for key in items) else None
    if callable(value) or isinstance(value, list | tuple | set | frozenset | deque):
        return None
    if isinstance(value, SimpleNamespace) or not is_library(type(value).__module__):
        return attributes_of(value)
    # Of a library's object, only the public attributes count, because its private state changes by itself.
    if is_record(value) or (is_root and hasattr(value, "__dict__") and not _is_foreign(value)):
        return {name: each for name, each in attributes_of(value).items() if not name.startswith("_")}
    return None


def _is_foreign(value: object) -> bool:
    """An installed application is among the libraries. A client or a pool, unlike its context, can be closed."""
    return hasattr(value, "close") or hasattr(value, "aclose") or type(value).__module__.startswith("unittest")


def _digest(value: object, key: bytes = b"") -> str:
    return blake2b(repr(value).encode(errors="backslashreplace"), digest_size=16, key=key).hexdigest()


def _part_at(snapshot: Snapshot | None, path: Path) -> Snapshot | None:
    for name in path:
        snapshot = (snapshot.parts or {}).get(name) if snapshot else None
    return snapshot


def without_values(changes: Iterable[Change]) -> list[Change]:
    return [Change(path=each["path"], hash=each["hash"]) for each in changes]


def _differences(before: Snapshot | None, after: Snapshot | None, path: Path = ()) -> list[Path]:
    if before == after:
        return []
    # Parts can be compared, and later set one by one, only if both values have them and are of one class.
    if before is None or after is None or before.parts is None or after.parts is None or before.text != after.text:
        return [path]
    names = before.parts | after.parts
    return [
        each for name in names for each in _differences(before.parts.get(name), after.parts.get(name), (*path, name))
    ]


class Watcher:
    """Watches the objects of one `run`, by the names of their options. `keep` is its `keep_changes`."""

    def __init__(self, objects: Mapping[str, object], keep: bool | None) -> None:
        self.keeps = bool(keep)
        self.ignores = keep is False
        self._objects = {name: each for name, each in objects.items() if each is not None and not self.ignores}
        self._start = self.snapshot()
        self._applied: list[Path] = []
        self._has_warned = False

    def snapshot(self) -> Snapshot:
        return snapshot_of(self._objects)

    def since(self, before: Snapshot) -> list[Change]:
        """Returns a tool's changes. If they are kept, no other tool has run at the same time."""
        return self._described(_differences(before, self.snapshot()), before)

    def total(self) -> list[Change]:
        """Returns all changes, including those of earlier attempts and turns."""
        return self._described([*self._applied, *_differences(self._start, self.snapshot())], self._start)

    def for_next_turn(self, *, is_paused: bool) -> dict[str, list[Change]]:
        """Returns a part of a turn's state. A new message needs no earlier change, unless that is to be kept."""
        return {"changes": changes} if (is_paused or self.keeps) and (changes := self.total()) else {}

    def _described(self, paths: Iterable[Path], before: Snapshot) -> list[Change]:
        changes, found = list[Change](), dict.fromkeys(paths if self.keeps else map(self._without_keys, paths))
        # A change of an object includes the changes inside it.
        for path in (each for each in found if not any(each[:end] in found for end in range(len(each)))):
            changes.append(change := Change(path=list(path), hash=self._hash_at(path)))
            if self.keeps:
                self._add_value(change, _part_at(before, path))
        if not self._has_warned and (unkept := [each["path"] for each in changes if "value" not in each]):
            self._has_warned = True
            log.warning(
                "The agent has changed %s. A retry or an approval may fail: %s", ".".join(unkept[0]), self._advice
            )
        return changes

    def _add_value(self, change: Change, old: Snapshot | None) -> None:
        value = self._at(tuple(change["path"]))
        with suppress(Inexact):
            change["value"] = [] if value is _MISSING else [encode(value, object)]
            if old is not None and old.identity not in (0, id(value)):
                change["is_assigned"] = True

    def _without_keys(self, path: Path) -> Path:
        """Ends the path at the first dict, whose keys are data."""
        return next((path[:end] for end in range(1, len(path)) if isinstance(self._at(path[:end]), dict)), path)

    @property
    def _advice(self) -> str:
        if self.keeps:
            return "keep_changes=True stores only data, so keep objects such as connections elsewhere"
        return "pass keep_changes=True to run() to store such changes, or False if the agent does not depend on them"

    def apply(self, changes: Iterable[Change], latest: Iterable[Change] = ()) -> None:
        """Repeats changes. `latest` has all stored ones in order. Raises WorkerError for one that is lost."""
        hashes = {tuple(each["path"]): each["hash"] for each in (*changes, *latest)}
        current = self.snapshot() if hashes else None
        for change in changes if self._objects else ():
            self._applied.append(path := tuple(change["path"]))
            # The task may share the object with other runs, or have loaded a newer value.
            is_unchanged = self.keeps or change.get("before") in (None, _digest(_part_at(current, path)))
            if "value" in change and is_unchanged and self._at(path[:-1]) is not _MISSING:
                self._set(path, decode(change["value"]), in_place="is_assigned" not in change)
            elif self._hash_at(path) != hashes[path]:
                raise lost(path, self._advice)

    def _hash_at(self, path: Path) -> str:
        return "" if (value := self._at(path)) is _MISSING else _digest(snapshot_of(value, depth=len(path)), _HASH_KEY)

    def _at(self, path: Path) -> Any:
        value: Any = self._objects
        for name in path:
            value = cast(Any, value).get(name, _MISSING) if isinstance(value, dict) else getattr(value, name, _MISSING)
        return value

    def _set(self, path: Path, values: list[Any], *, in_place: bool) -> None:
        owner, name, old = self._at(path[:-1]), path[-1], self._at(path)
        if in_place and values and type(old) is type(values[0]) and isinstance(old, list | set | dict | deque):
            container = cast(Any, old)  # The task may have another reference to it.
            container.clear()
            (container.update if isinstance(old, set | dict) else container.extend)(values[0])
        elif not values:
            if old is not _MISSING:
                cast(Any, owner).pop(name) if isinstance(owner, dict) else delattr(owner, name)
        elif isinstance(owner, dict):
            owner[name] = values[0]
        else:
            setattr(owner, name, values[0])


def lost(path: Iterable[str], advice: str) -> WorkerError:
    return WorkerError(
        f"the agent has changed {'.'.join(path)} in an earlier attempt or turn, and would continue without that; "
        f"{advice}. Then rewind the run to the step that got the message"
    )
