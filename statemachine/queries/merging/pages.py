"""Merges the pages of several partitions by sort key.

An object has the same sort key in any partition, so the merged bookmark is a key too. It is valid in every partition,
also in one that a later split creates, and the gateway keeps no state between pages.

A partition may end its page early. Nothing is known about its keys from its bookmark onwards, so the merged page ends
before the earliest of all bookmarks. Results after that are dropped, and the next page reads them again.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any

from konik.api.pb.shares_pb2 import Share
from konik.statemachine.limits import PAGE_BYTES_MAX
from konik.statemachine.queries.merging.merge import DifferentIndexes, Merge, Shares
from konik.statemachine.queries.shared.pagination import Results
from konik.statemachine.rejection import Code

Join = Callable[[Sequence[bytes]], bytes]
"""Makes one result of the rows that several partitions have under the same key."""

_first: Join = itemgetter(0)


def paged(page_type: type[Results], join: Join = _first, absent: Code | None = None) -> Merge:
    """Returns the Merge of a query that fills its response with `pagination.fill`."""
    return Merge(lambda shares: page_of(shares, page_type, join), absent=absent)


def page_of(shares: Shares, page_type: type[Results], join: Join = _first) -> Any:
    """Returns the merged page. Raises DifferentIndexes if the shares' keys cannot be compared."""
    _require_one_index(shares)
    page: Any = page_type()
    for share in shares.each:
        page.MergeFromString(share.response)
    rows, bookmark = next_rows(shares, join)
    for row in rows:
        page.results.add().ParseFromString(row)
    if bookmark is not None:
        page.bookmark = bookmark
    return page


def next_rows(shares: Shares, join: Join = _first) -> tuple[list[bytes], bytes | None]:
    """Returns the rows of the merged page, and its bookmark if there may be more."""
    bookmarks = [share.bookmark for share in shares.each if share.HasField("bookmark")]
    end = (max if shares.last_first else min)(bookmarks, default=None)
    limit = max(share.limit for share in shares.each)
    rows, size = list[bytes](), 0
    for key, same in groupby(_in_order(shares.each, shares.last_first), itemgetter(0)):
        if end is not None and (key <= end if shares.last_first else key >= end):
            break
        row = join([row for _, row in same])
        size += len(row)
        # The first row is always taken, however large, so that paging makes progress.
        if len(rows) == limit or (rows and size > PAGE_BYTES_MAX):
            return rows, key
        rows.append(row)
    return rows, end


def _in_order(shares: Sequence[Share], last_first: bool) -> Iterator[tuple[bytes, bytes]]:
    pairs = (zip(share.keys, share.rows, strict=True) for share in shares)
    return iter(heapq.merge(*pairs, key=itemgetter(0), reverse=last_first))


def _require_one_index(shares: Shares) -> None:
    """A search by several variables scans the index of the rarest value, which can differ between partitions."""
    chosen = Counter(share.prefix for share in shares.each if share.prefix)
    if len(chosen) > 1:
        [(prefix, _)] = chosen.most_common(1)
        other = next(number for number, share in enumerate(shares.each) if share.prefix not in (b"", prefix))
        # A version or a time follows the prefix, and neither starts with 0xff.
        raise DifferentIndexes(other, prefix + b"\xff" if shares.last_first else prefix)
