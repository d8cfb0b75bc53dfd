"""Pagination: splits every search and list into answers of bounded size.

A search scans a range of keys, and its bookmark is the key at which the next page starts. The server therefore keeps no
state for it. A bookmark without the search's prefix belongs to another search, and is rejected.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple, Protocol

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.shares_pb2 import Share
from konik.statemachine.context import Reader
from konik.statemachine.limits import PAGE_BYTES_MAX, PAGE_MISSES_MAX, PAGE_RESULTS_DEFAULT, PAGE_RESULTS_MAX
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import Table
from konik.statemachine.version import index_backfill


class ShareReader(Reader):
    """A Reader for which `pagination.fill` adds its results to `share`, with their sort keys."""

    def __init__(self, reader: Reader) -> None:
        vars(self).update(vars(reader))
        self.share = Share(now_ms=reader.now_ms)

    def add(self, key: bytes, row: bytes) -> None:
        self.share.keys.append(key)
        self.share.rows.append(row)


Pair = tuple[bytes, bytes]
Scan = Callable[[bytes, bytes], Iterator[Pair]]
Pick = Callable[[bytes], bytes | None]

UNCOUNTED: Final = 2**31 - 1
"""The default limit for lists whose clients do not follow bookmarks. Only the size in bytes bounds the page."""


class Results(Protocol):
    """A response with a list of results and a bookmark."""

    bookmark: bytes

    @property
    def results(self) -> Any: ...


class Range(NamedTuple):
    """The keys that a search scans: start <= key < stop. All of them, and its bookmarks, start with `prefix`."""

    prefix: bytes
    start: bytes
    stop: bytes


def everything(prefix: bytes) -> Range:
    """Returns the range of all keys that start with `prefix`."""
    return Range(prefix, prefix, keys.after(prefix))


def ids_of(table: Table[Any]) -> Pick:
    """Returns a Pick for the id of each stored object."""
    return lambda raw: table.parse(raw).id.SerializeToString()


def beginning_with(prefix: str, id_in: Callable[[bytes], Any]) -> Pick:
    """Returns a Pick for ids whose name starts with `prefix`. `id_in` extracts the id from a stored value.

    Keys hold only the start of a long name, so the range alone can include other names.
    """

    def pick(raw: bytes) -> bytes | None:
        id = id_in(raw)
        if not id.name.startswith(prefix):
            return None
        result: bytes = id.SerializeToString()
        return result

    return pick


def is_empty(reader: Reader, prefix: bytes) -> bool:
    """Returns whether no key starts with `prefix`. Raises UNAVAILABLE during the backfill of that index."""
    index_backfill.require_complete(reader, prefix)
    return reader.first(prefix, keys.after(prefix)) is None


def created(prefix: bytes, request: Any) -> Range:
    """Returns the range of index entries whose objects were created within the request's inclusive bounds."""
    earliest_ms = milliseconds(request.earliest_start) if request.HasField("earliest_start") else None
    latest_ms = milliseconds(request.latest_start) if request.HasField("latest_start") else None
    return between(prefix, earliest_ms, latest_ms)


def between(prefix: bytes, earliest_ms: int | None, latest_ms: int | None) -> Range:
    """Returns the range of keys in which `prefix` is followed by a time within the inclusive bounds."""
    start, stop = prefix, keys.after(prefix)
    if earliest_ms is not None:
        start = prefix + keys.long(_clamped(earliest_ms))
    if latest_ms is not None:
        stop = prefix + keys.long(_clamped(latest_ms + 1)) if latest_ms >= 0 else prefix
    return Range(prefix, start, stop)


def within(timestamp: Timestamp, request: Any) -> bool:
    """Returns whether the timestamp is within the request's bounds. For searches that are not ordered by time."""
    ms = milliseconds(timestamp)
    if request.HasField("earliest_start") and ms < milliseconds(request.earliest_start):
        return False
    return not request.HasField("latest_start") or ms <= milliseconds(request.latest_start)


def in_key(number: int | None) -> bool:
    """Returns whether a number from a request fits into a key. If it does not, no object can match."""
    return number is None or 0 <= number < 2**32


def limit_of(request: Any, default: int = PAGE_RESULTS_DEFAULT) -> int:
    """Returns the page size. A limit of 0 gives no results, and a bookmark if there may be some.

    Raises INVALID_ARGUMENT for a negative limit.
    """
    if request.limit < 0:
        raise invalid(f"limit must not be negative, but is {request.limit}")
    return min(request.limit, PAGE_RESULTS_MAX) if request.HasField("limit") else default


def fill[Page: "Results"](
    reader: Reader,
    request: Any,
    page: Page,
    wanted: Range,
    *,
    scan: Scan | None = None,
    pick: Pick | None = None,
    at_least: int = UNCOUNTED,
    limit_default: int = PAGE_RESULTS_DEFAULT,
    misses_max: int = PAGE_MISSES_MAX,
) -> Page:
    """Adds the results from the request's bookmark onwards to `page`, and sets a new bookmark if there may be more.

    `scan` yields the pairs in the order of the search, which is reversed if `reader.last_first`. By default it scans
    the state. `pick` turns a value into a serialised result, or None if it does not match. By default the value is the
    result. After `at_least` pairs, the page ends as soon as the reader is overdue.

    With a ShareReader, the results and the bookmark go into its share instead.

    Raises INVALID_ARGUMENT for a negative limit or another search's bookmark, and UNAVAILABLE during a backfill.
    """
    index_backfill.require_complete(reader, wanted.prefix)
    limit = limit_of(request, limit_default)
    scan = scan or (reader.scan_back if reader.last_first else reader.scan)
    start, stop = _remaining(request.bookmark, wanted, last_first=reader.last_first)
    size = found = misses = 0
    add = page.results.add
    sharing = reader if isinstance(reader, ShareReader) else None
    if sharing is not None:
        sharing.share.prefix, sharing.share.start, sharing.share.limit = wanted.prefix, wanted.start, limit
    loaded_before = reader.loaded_bytes
    for key, value in scan(start, stop) if start < stop else ():
        size += len(value)
        read = size + reader.loaded_bytes - loaded_before
        is_late = found + misses >= at_least and reader.is_overdue()
        # Misses and loaded bytes also end a page, so a search that matches little still has a bounded cost.
        is_full = read > PAGE_BYTES_MAX and found + misses > 0  # An object with a large value gets a page of its own.
        if found == limit or misses == misses_max or is_full or is_late:
            (page if sharing is None else sharing.share).bookmark = key
            break
        result = pick(value) if pick else value
        if result is None:
            misses += 1
            continue
        found += 1
        if sharing is None:
            add().ParseFromString(result)
        else:
            sharing.add(key, result)
    return page


def check_bookmark(bookmark: bytes, *prefixes: bytes) -> None:
    """Raises INVALID_ARGUMENT for a bookmark that has none of the search's prefixes."""
    if bookmark and not bookmark.startswith(prefixes):
        raise invalid(
            "this bookmark is not from an answer to the same search; leave it out to start from the beginning"
        )


def _remaining(bookmark: bytes, wanted: Range, *, last_first: bool) -> tuple[bytes, bytes]:
    """Returns the bounds of the part of the range that earlier pages have not covered, including the bookmark."""
    if not bookmark:
        return wanted.start, wanted.stop
    check_bookmark(bookmark, wanted.prefix)
    if last_first:
        return wanted.start, min(bookmark + b"\0", wanted.stop)
    return max(bookmark, wanted.start), wanted.stop


def _clamped(ms: int) -> int:
    return min(max(ms, 0), 2**64 - 1)
