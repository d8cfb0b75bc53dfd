"""What the collector notes in the object store, as empty objects whose names hold the facts.

    TENANT/collector/subscription-NAME     the subscription through which this location is collected
    TENANT/collector/confirmed-NAME        its cluster has shown that the objects are its own
    TENANT/collector/gap-HOUR              changes were lost in this hour
    TENANT/collector/upgrade-HOUR          until this hour, nobody noted which objects workflows had sent
    TENANT/collector/sent-HOUR-EVENT       since this hour, workflows can send objects with this event
    TENANT/holds/OWNER…/HOUR-run-ROOT      a run has received objects of this owner
    TENANT/holds/OWNER…/HOUR-key-KEY       an event with such objects waits at a key
    TENANT/holds/OWNER…/HOUR-gone-LATER    such a holder was found gone in the hour LATER
    TENANT/holds/OWNER…/HOUR-erased-TIME   such a holder was erased at this time, in milliseconds
    TENANT/holds/OWNER…/HOUR-free-OBJECT   the owner has stopped giving an object to runs

Every method blocks.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from math import inf
from typing import Final, Literal, NamedTuple

from konik.objectstore.names import HOUR_S, OWNER_KINDS, ObjectName, Owner, hour_start_s, hour_text, segment, text_of
from konik.objectstore.stores import ObjectStore
from konik.sdk.errors import ValueConversionError

_NOTE: Final = re.compile(r".*/(?P<hour>\d{10})-(?P<kind>run|key|gone|erased|free)-(?P<subject>[^/.]+)")


class Holder(NamedTuple):
    """A run with its descendants, or a key, that has objects of another owner."""

    kind: Literal["run", "key"]
    id: str
    """A key is written as EVENT/KEY."""


class Note(NamedTuple):
    """A hold, the end of a hold, or the release of an object."""

    path: str
    hour_s: float
    kind: str
    subject: str
    """It is empty if a holder's id is too long to be noted, and such a hold stays for ever."""

    @property
    def is_hold(self) -> bool:
        return self.kind in ("run", "key")


def any_key(tenant: str, event: str) -> Owner:
    """Stands for all keys of an event, in the holds of runs whose event the collector could not look into."""
    return Owner(tenant, "any-key", (event,))


def any_owner(tenant: str) -> Owner:
    """Like `any_key`, if a workflow may have sent that event, with an object of any owner."""
    return Owner(tenant, "any-owner", ())


def note_at(path: str) -> Note | None:
    """Returns None for any other object."""
    if found := _NOTE.fullmatch(path):
        with suppress(ValueError):
            return Note(path, hour_start_s(found["hour"]), found["kind"], text_of(found["subject"]))
    return None


def owner_of(note: Note) -> Owner | None:
    """Returns None for `any_key` and `any_owner`."""
    tenant, _, kind, *names, _ = note.path.split("/")
    return Owner(text_of(tenant), kind, tuple(map(text_of, names))) if kind in OWNER_KINDS else None


def erasure_ms(note: Note) -> float:
    """Returns the time in the note of an erasure. A note of release 0.8.0 has none."""
    return int(note.subject) if note.subject.isdigit() else inf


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
        self._replace("subscription", name, self._values("subscription"))

    def is_confirmed(self, subscription: str) -> bool:
        return subscription in self._values("confirmed")

    def last_s(self, kind: Literal["gap", "upgrade"]) -> float:
        """A time after the last such incident, or 0."""
        return max((hour_start_s(each) + HOUR_S for each in self._values(kind)), default=0)

    def note_last(self, kind: Literal["gap", "upgrade"], time_s: float) -> None:
        self._replace(kind, hour_text(time_s), [each for each in self._values(kind) if each < hour_text(time_s)])

    def sent_events(self) -> dict[str, float]:
        """The events with which workflows can send objects, each with the time since when."""
        found = (each.partition("-") for each in sorted(self._values("sent"), reverse=True))
        return {text_of(name): hour_start_s(hour) for hour, _, name in found}

    def note_sent_event(self, event: str, time_s: float) -> None:
        self._replace("sent", f"{hour_text(time_s)}-{_subject(event)}", [])

    def _values(self, kind: str) -> list[str]:
        found = (re.fullmatch(rf".*/{kind}-([a-z0-9_=-]+)", each) for each in self._store.paths(self.own_folder))
        return [each[1] for each in found if each]

    def _replace(self, kind: str, value: str, earlier: list[str]) -> None:
        self._store.put(f"{self.own_folder}/{kind}-{value}", b"")
        for each in earlier:
            self._store.remove(f"{self.own_folder}/{kind}-{each}")

    def note_hold(self, owner: Owner, time_s: float, holder: Holder) -> None:
        self._store.put(f"{self._folder(owner)}/{hour_text(time_s)}-{holder.kind}-{_subject(holder.id)}", b"")

    def note_gone(self, hold: Note, time_s: float) -> None:
        self._store.put(f"{hold.path.rpartition('/')[0]}/{hour_text(hold.hour_s)}-gone-{hour_text(time_s)}", b"")

    def note_erasure(self, hold: Note, time_ms: int) -> Note:
        path = f"{hold.path.rpartition('/')[0]}/{hour_text(hold.hour_s)}-erased-{time_ms}"
        self._store.put(path, b"")
        return Note(path, hold.hour_s, "erased", str(time_ms))

    def note_release(self, name: ObjectName, time_s: float) -> None:
        self._store.put(f"{self._folder(name.owner)}/{hour_text(time_s)}-free-{name.file}", b"")

    def notes(self, owner: Owner) -> list[Note]:
        return list(filter(None, map(note_at, self._store.paths(self._folder(owner)))))

    def all_holds(self) -> Iterator[Note]:
        """Includes those that have ended, and leaves out those that stay for ever."""
        notes = map(note_at, self._store.paths(f"{self._tenant}/holds"))
        return (each for each in notes if each and each.kind != "free" and each.subject)

    def _folder(self, owner: Owner) -> str:
        return owner.folder.replace("/", "/holds/", 1)


def _subject(text: str) -> str:
    try:
        return segment(text)
    except ValueConversionError:
        return segment("")
