"""What the collector notes in the object store, as empty objects whose names hold the facts.

    TENANT/collector/subscription-ID       the subscription through which this location is collected
    TENANT/collector/gap-HOUR              changes were lost in this hour
    TENANT/holds/OWNER…/HOUR-run-ROOT      a root run has received objects of a schedule or a keyed event
    TENANT/holds/OWNER…/HOUR-free-OBJECT   the owner has stopped giving an object to runs

Every method blocks.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from konik.sdk.errors import ValueConversionError
from konik.sdk.values.object_names import HOUR_S, ObjectName, Owner, hour_start_s, hour_text, segment, text_of
from konik.sdk.values.object_stores import ObjectStore

_NOTE: Final = re.compile(r".*/(?P<hour>\d{10})-(?P<kind>run|free)-(?P<subject>[^/.]+)")


class Note(NamedTuple):
    """A hold, or the release of an object."""

    path: str
    hour_s: float
    root: str | None
    """The run of a hold. It is empty if the id is too long to be noted, and such a hold stays for ever."""
    released: str | None
    """The last part of the released object's path."""


def any_key(tenant: str, event: str) -> Owner:
    """Stands for all keys of an event, in the holds of runs whose event the collector could not look into."""
    return Owner(tenant, "any-key", (event,))


def note_at(path: str) -> Note | None:
    """Returns None for any other object."""
    if found := _NOTE.fullmatch(path):
        with suppress(ValueError):
            hour_s, subject = hour_start_s(found["hour"]), found["subject"]
            is_hold = found["kind"] == "run"
            return Note(path, hour_s, text_of(subject) if is_hold else None, None if is_hold else subject)
    return None


class Records:
    """The notes about one tenant's objects."""

    def __init__(self, store: ObjectStore, tenant: str) -> None:
        self._store, self._tenant = store, segment(tenant)

    @property
    def own_folder(self) -> str:
        return f"{self._tenant}/collector"

    def subscription(self) -> str | None:
        return min(self._values("subscription"), default=None)

    def note_subscription(self, name: str) -> None:
        self._store.put(f"{self.own_folder}/subscription-{name}", b"")

    def last_gap_s(self) -> float:
        """A time after the last change that was lost, or 0."""
        return max((hour_start_s(each) + HOUR_S for each in self._values("gap")), default=0)

    def note_gap(self, time_s: float) -> None:
        earlier = [each for each in self._values("gap") if each < hour_text(time_s)]
        self._store.put(f"{self.own_folder}/gap-{hour_text(time_s)}", b"")
        for each in earlier:
            self._store.remove(f"{self.own_folder}/gap-{each}")

    def _values(self, kind: str) -> list[str]:
        found = (re.fullmatch(rf".*/{kind}-([a-z0-9-]+)", each) for each in self._store.paths(self.own_folder))
        return [each[1] for each in found if each]

    def note_hold(self, owner: Owner, time_s: float, root: str) -> None:
        try:
            name = segment(root)
        except ValueConversionError:
            name = segment("")
        self._store.put(f"{self._folder(owner)}/{hour_text(time_s)}-run-{name}", b"")

    def note_release(self, name: ObjectName, time_s: float) -> None:
        self._store.put(f"{self._folder(name.owner)}/{hour_text(time_s)}-free-{name.file}", b"")

    def notes(self, owner: Owner) -> list[Note]:
        return list(filter(None, map(note_at, self._store.paths(self._folder(owner)))))

    def all_holds(self) -> Iterator[Note]:
        return (each for each in map(note_at, self._store.paths(f"{self._tenant}/holds")) if each and each.root)

    def _folder(self, owner: Owner) -> str:
        return owner.folder.replace("/", "/holds/", 1)
