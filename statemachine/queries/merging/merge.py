"""How one query is answered in shares, and the reasons why shares cannot be merged yet."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.shares_pb2 import Share
from konik.statemachine.queries.shared.pagination import ShareReader
from konik.statemachine.rejection import Code


class Shares(NamedTuple):
    """The input of a merge. `each` has one share for each partition, by its number."""

    request: Any
    each: Sequence[Share]
    last_first: bool

    @property
    def now_ms(self) -> int:
        """The latest time that any partition has reached."""
        return max(share.now_ms for share in self.each)


class Merge(NamedTuple):
    """The two halves of a query that needs all partitions."""

    combine: Callable[[Shares], Message]
    """Returns the response. It runs in the gateway."""
    collect: Callable[[ShareReader, Any], None] | None = None
    """Fills a partition's share. By default, the share is the response of the query's own handler."""
    absent: Code | None = None
    """The code with which the handler says that it lacks the object. Another partition may still have it."""


class Unsettled(Exception):
    """A partition's share does not fit the others. It will once that partition or the gateway has caught up."""

    def __init__(self, partition: int, reason: str) -> None:
        super().__init__(partition, reason)
        self.partition = partition
        self.reason = reason


class DifferentIndexes(Unsettled):
    """The partitions chose different indexes for a first page. `bookmark` makes all of them start in the same one."""

    def __init__(self, partition: int, bookmark: bytes) -> None:
        super().__init__(partition, "it has chosen another index than the other partitions")
        self.bookmark = bookmark
