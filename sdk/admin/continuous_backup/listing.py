"""The follower's view of a folder. A week has 200,000 segments, so their times are sorted in a temporary file.

A backup whose destination cannot be listed for a minute counts as lagging.
"""

import sqlite3
import tempfile
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing, contextmanager
from itertools import islice, starmap
from pathlib import Path
from typing import Final

from konik.api.pb.continuous_backup_pb2 import Cut
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Span, base_name, times_in
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile

NEVER_MS: Final = 1 << 62

_SCHEMA: Final = """
CREATE TABLE bases (time INTEGER PRIMARY KEY);
CREATE TABLE segments (start INTEGER, stop INTEGER, PRIMARY KEY (stop, start)) WITHOUT ROWID;
"""


class Listing:
    """Like a `Catalogue`, but in constant memory."""

    def __init__(self, database: sqlite3.Connection, names: Iterable[str]) -> None:
        database.executescript(_SCHEMA)
        self._execute = database.execute
        for times in times_in(names):
            row = "bases VALUES (?)" if len(times) == 1 else "segments VALUES (?, ?)"
            self._execute(f"INSERT OR IGNORE INTO {row}", times)

    def bases(self, until_ms: int = NEVER_MS) -> Iterator[int]:
        """Yields the times of the bases up to a time, latest first."""
        return (time for (time,) in self._execute("SELECT time FROM bases WHERE time <= ? ORDER BY 1 DESC", [until_ms]))

    def segments(self, until_ms: int = NEVER_MS) -> Iterator[Span]:
        """Yields the segments that end up to a time, latest first."""
        return starmap(Span, self._execute("SELECT * FROM segments WHERE stop <= ? ORDER BY stop DESC", [until_ms]))

    @property
    def end_ms(self) -> int:
        """The time of the latest file, or 0."""
        return max(next(self.bases(), 0), next(self.segments(), Span(0, 0)).end_ms)

    def reach_ms(self, base_ms: int) -> int:
        """Returns the latest time to which segments continue a base without a gap."""
        reached_ms = base_ms
        for start_ms, end_ms in self._execute("SELECT * FROM segments WHERE stop > ? ORDER BY stop", [base_ms]):
            if start_ms <= reached_ms:
                reached_ms = end_ms
        return reached_ms

    def expired(self, oldest_ms: int, *, is_superseded: bool = False) -> Iterator[str]:
        """Yields the files that no time from `oldest_ms` on needs. Bases come first, so that none loses its log.

        The segment before a base stays, because its cut describes the cluster at the base's start. The last base goes
        only if the folder `is_superseded`: a later owner has a base for `oldest_ms`.
        """
        if is_superseded and self.end_ms < oldest_ms:
            needed_ms, spared = oldest_ms, 0
        else:
            needed_ms, spared = next(self.bases(oldest_ms), oldest_ms), 1
        yield from map(base_name, self.bases(needed_ms - 1))
        yield from (each.name for each in islice(self.segments(needed_ms - 1), spared, None))


@contextmanager
def listing(place: Place) -> Generator[Listing]:
    """Lists the files of a continuous backup. Raises NotStored."""
    try:
        with closing(sqlite3.connect("")) as database:  # It gets a file without a name once it outgrows its cache.
            yield Listing(database, place.scan(NAMES))
    except sqlite3.OperationalError as error:
        raise NotStored(f"the names of the backup's files cannot be sorted in TMPDIR: {error}") from error


def stored_cut(place: Place, span: Span) -> Cut | None:
    """Returns the cut at which a segment ends, or None if the segment is damaged."""
    with tempfile.TemporaryDirectory() as directory:
        file = SegmentFile(place.local(span.name, Path(directory)))
        return file.cut if file.is_intact(span.end_ms) else None
