"""Records since when objects are unused, as empty objects. A backup from before that time may still need them.

    TENANT/unused/PATH-HOUR    in this hour, the collector first found the object TENANT/PATH unused

Every method blocks.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from konik.objectstore.names import ObjectName, Owner, hour_start_s, hour_text, parse, segment
from konik.objectstore.stores import ObjectStore
from konik.sdk.errors import ValueConversionError

_MARK: Final = re.compile(r"(?P<tenant>[^/]+)/unused/(?P<rest>.+)-(?P<hour>\d{10})")


class Mark(NamedTuple):
    """Says that an object has been unused since some time in an hour."""

    path: str
    name: ObjectName
    hour_s: float


def object_at(path: str) -> ObjectName | None:
    """Like `parse`, but also for the file with a suffix that a crashed writer has left."""
    name = parse(path.partition(".")[0])
    return name and name._replace(path=path)


class Marks:
    """The marks on one tenant's objects."""

    def __init__(self, store: ObjectStore, tenant: str) -> None:
        self._store = store
        self._tenant = segment(tenant)

    def add(self, name: ObjectName, time_s: float) -> None:
        self._store.put(f"{_below_unused(name.path)}-{hour_text(time_s)}", b"")

    def all(self) -> Iterator[Mark]:
        return self._within([f"{self._tenant}/unused"])

    def beside(self, names: Iterable[ObjectName]) -> list[Mark]:
        """Returns the marks on these objects, and on the others in their folders."""
        return list(self._within({_below_unused(name.path).rpartition("/")[0] for name in names}))

    def clear(self, owner: Owner) -> None:
        with suppress(ValueConversionError):  # No object can have this owner.
            for mark in list(self._within(map(_below_unused, (owner.folder, owner.folder_of_files)))):
                self._store.remove(mark.path)

    def _within(self, folders: Iterable[str]) -> Iterator[Mark]:
        return filter(None, (_mark_at(path) for folder in folders for path in self._store.paths(folder)))


def _below_unused(path: str) -> str:
    return path.replace("/", "/unused/", 1)


def _mark_at(path: str) -> Mark | None:
    if (found := _MARK.fullmatch(path)) and (name := object_at(f"{found['tenant']}/{found['rest']}")):
        with suppress(ValueError):
            return Mark(path, name, hour_start_s(found["hour"]))
    return None
