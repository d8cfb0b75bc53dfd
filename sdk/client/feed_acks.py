"""Sends a reader's acknowledgements in batches, because each call is a log entry."""

import asyncio
import math
from collections.abc import Iterable
from typing import Final, NamedTuple

from konik.api.pb.changes_pb2 import AcknowledgeChangesRequest, FeedCursor
from konik.sdk.errors import ClientClosed, DeadlineExceeded, FailedPrecondition, ResourceExhausted, Unavailable
from konik.sdk.logs import logger
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

TIMEOUT_S: Final = 5.0
"""Long enough for a failover."""
RETRY_S: Final = 15.0
"""How long a partition that has not answered is left out, so that it does not slow the reading of the others."""

OUTAGES: Final = (Unavailable, DeadlineExceeded, ResourceExhausted)


class Slots(NamedTuple):
    """A range of slots that was one partition when the reader last asked."""

    first: int
    end: int

    def at(self, position: int) -> FeedCursor:
        return FeedCursor(first_slot=self.first, end_slot=self.end, position=position)


class Acknowledger:
    """The positions that a reader has acknowledged, and the cluster may not have stored yet."""

    def __init__(self, client: ApiClient, name: str, id: str) -> None:
        self._client, self._name, self._id = client, name, id
        self.unsent: dict[Slots, int] = {}
        self.flushed_at = client.clock.monotonic()
        self._stored: dict[Slots, int] = {}
        self._retry_at: dict[Slots, float] = {}

    def add(self, positions: Iterable[tuple[Slots, int]]) -> None:
        for slots, position in positions:
            if position > max(self._stored.get(slots, 0), self.unsent.get(slots, 0)):
                self.unsent[slots] = position

    def on_stored(self, slots: Slots, position: int) -> None:
        """Records a position that the cluster has, which may be another reader's."""
        self._stored[slots] = position
        if self.unsent.get(slots, math.inf) <= position:
            del self.unsent[slots]

    async def flush(self, *, is_last: bool = False) -> None:
        """Sends the unsent positions. Those that meet an outage stay unsent. Raises any other RequestError."""
        self.flushed_at = now = self._client.clock.monotonic()
        due = [each for each in self.unsent.items() if is_last or self._retry_at.get(each[0], -math.inf) <= now]
        if len(due) == 1:
            await self._send(*due[0])
        elif due:
            await asyncio.gather(*(self._send(*each) for each in due))

    async def _send(self, slots: Slots, position: int) -> None:
        """Calls each partition that now has some of the slots."""
        request = AcknowledgeChangesRequest(name=self._name, id=self._id, cursor=slots.at(position))
        try:
            while request.cursor.first_slot < slots.end:
                served = await self._client.call("AcknowledgeChanges", request, FeedCursor, timeout_s=TIMEOUT_S)
                request.cursor.first_slot = served.end_slot
        except ClientClosed:
            raise
        except OUTAGES as error:
            log.warning("An acknowledgement for the subscription %s is delayed: %s", self._name, error)
            self._retry_at[slots] = self._client.clock.monotonic() + RETRY_S
            return
        except FailedPrecondition:
            pass  # The cluster was restored from before a split, and delivers these changes again.
        self.on_stored(slots, position)
