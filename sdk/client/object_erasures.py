"""Tells the collector which objects an erased run has had.

An id or a key can be used again right after an erasure, and an outbox writes the new objects long before their run
starts. An object's name has only its hour, so the store is asked for the time of one that is close to the erasure.
"""

from konik.objectstore.names import CLOCK_SKEW_S_MAX, HOUR_S, ObjectName, Owner
from konik.objectstore.stores import ObjectStore


class Erasures:
    """The erasures that one sweep has met."""

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        self._by_owner: dict[Owner, dict[float, float]] = {}
        """The last hour of the owner's objects that an erased run may have had, by the erasure's time in ms."""

    def clear(self) -> None:
        self._by_owner.clear()

    def add(self, owner: Owner, time_ms: float, last_hour_s: float) -> None:
        hours = self._by_owner.setdefault(owner, {})
        hours[time_ms] = max(hours.get(time_ms, 0), last_hour_s)

    def concern(self, owner: Owner) -> bool:
        return owner in self._by_owner

    def include(self, name: ObjectName) -> bool:
        """Returns whether the object existed when a run that may have had it was erased. It blocks."""
        times_ms = [time_ms for time_ms, hour_s in self._by_owner.get(name.owner, {}).items() if name.hour_s <= hour_s]
        if not times_ms:
            return False
        if (name.hour_s + HOUR_S + CLOCK_SKEW_S_MAX) * 1000 <= max(times_ms):
            return True
        written_s = self._store.written_s(name.path)
        return written_s is not None and round(written_s * 1000) <= max(times_ms)
