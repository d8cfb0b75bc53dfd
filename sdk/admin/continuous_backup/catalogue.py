"""The files of a continuous backup. Their names are its only index, so no file is ever changed.

A base is named after its time, and a segment after the times of the two cuts between which it lies. A segment
continues a state from any time in that span, so overlapping segments are harmless. The segment that starts a log is
empty, and has one time twice.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple, Self

from konik.sdk.errors import KonikError

_TIME: Final = r"(\d{8}T\d{6}\.\d{3}Z)"
BASES: Final = re.compile(rf"base-{_TIME}\.backup")
SEGMENTS: Final = re.compile(rf"log-{_TIME}-{_TIME}\.segment")
NAMES: Final = re.compile(f"{BASES.pattern}|{SEGMENTS.pattern}")

CUTS_APART_MS_MAX: Final = 60_000
"""A longer segment spans an outage, and the times within it do not count as restorable."""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)


class NotRestorable(KonikError):
    """A continuous backup cannot restore the requested time. The message names one that it can."""


def milliseconds(time: datetime) -> int:
    return (time - _EPOCH) // _MILLISECOND


def shown(time_ms: int) -> str:
    """Formats a time so that `konik restore --to` reads it exactly."""
    return (_EPOCH + time_ms * _MILLISECOND).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _in_name(time_ms: int) -> str:
    return shown(time_ms).replace("-", "").replace(":", "")


def base_name(time_ms: int) -> str:
    return f"base-{_in_name(time_ms)}.backup"


def times_in(names: Iterable[str]) -> Iterator[list[int]]:
    """Yields one time for each base and two for each segment. Other names are skipped."""
    for match in filter(None, map(NAMES.fullmatch, names)):
        yield [milliseconds(datetime.fromisoformat(each)) for each in match.groups() if each]


class Span(NamedTuple):
    """The time between two cuts."""

    start_ms: int
    end_ms: int

    @property
    def name(self) -> str:
        """The name of the segment with this span."""
        return f"log-{_in_name(self.start_ms)}-{_in_name(self.end_ms)}.segment"


class Chain(NamedTuple):
    """A base, and segments that continue it without a gap."""

    base_ms: int
    segments: list[Span]

    @property
    def end_ms(self) -> int:
        return self.segments[-1].end_ms if self.segments else self.base_ms


@dataclass(frozen=True, slots=True)
class Catalogue:
    """The times of the bases in ascending order, and the segments in the order of their ends."""

    bases: list[int]
    segments: list[Span]

    @classmethod
    def of(cls, names: Iterable[str]) -> Self:
        bases, segments = list[int](), list[Span]()
        for times in times_in(names):
            if len(times) == 1:
                bases += times
            else:
                segments.append(Span(*times))
        return cls(sorted(bases), sorted(segments, key=lambda each: (each.end_ms, each.start_ms)))

    @property
    def end_ms(self) -> int:
        """The time of the latest file, or 0."""
        return max([0, *self.bases[-1:], *(each.end_ms for each in self.segments[-1:])])

    def chain(self, until_ms: int) -> Chain | None:
        """Returns the chain that comes closest to a time without passing it, or None if no base is that old."""
        base_ms = max((each for each in self.bases if each <= until_ms), default=None)
        if base_ms is None:
            return None
        chain = Chain(base_ms, [])
        for each in self.segments:
            # A segment that ends in the base's millisecond may have entries that the base lacks.
            if each.start_ms <= chain.end_ms <= each.end_ms <= until_ms:
                chain.segments.append(each)
        return chain if chain.end_ms > base_ms else Chain(base_ms, [])

    def gap_after(self, time_ms: int) -> Span | None:
        """Returns what is missing between that time and the next file, or None if a segment continues it."""
        starts = [each.start_ms for each in self.segments if each.end_ms > time_ms]
        following = min([*starts, *(each for each in self.bases if each > time_ms)], default=time_ms)
        return Span(time_ms, following) if following > time_ms else None

    def periods(self) -> list[Span]:
        """Returns the periods whose times can be restored, oldest first."""
        found: list[Span] = []
        reached_ms = 0
        bases = [(each, 0) for each in self.bases]  # A base needs nothing that is older.
        for end_ms, needed_ms in sorted([*bases, *((each.end_ms, each.start_ms) for each in self.segments)]):
            if needed_ms > reached_ms:
                continue
            has_log = needed_ms > 0 or self.gap_after(reached_ms) is None
            if found and has_log and end_ms - reached_ms <= CUTS_APART_MS_MAX:
                found[-1] = Span(found[-1].start_ms, end_ms)
            else:
                found.append(Span(end_ms, end_ms))
            reached_ms = end_ms
        return found

    def before(self, time_ms: int) -> Catalogue:
        """Returns the files that end before a time."""
        bases = [each for each in self.bases if each < time_ms]
        return Catalogue(bases, [each for each in self.segments if each.end_ms < time_ms])
