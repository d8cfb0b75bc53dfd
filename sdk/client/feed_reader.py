"""Reads a subscription from all partitions, with one long poll for each.

The reader has a position for each range of slots, and starts with one range of all slots. A partition answers for its
own part of a range. The rest keeps its position and gets a poll of its own, so a split needs no other handling.
"""

import asyncio
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing, suppress
from functools import partial
from typing import Final

from konik.api.pb import changes_pb2 as pb
from konik.sdk.client.changes import Change, require_feed
from konik.sdk.client.feed_acks import OUTAGES, Acknowledger, Slots
from konik.sdk.errors import ClientClosed, DeadlineExceeded, FailedPrecondition, NotFound, RequestError
from konik.sdk.logs import logger
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

ALL_SLOTS: Final = Slots(0, 4096)

POLL_INTERVAL_S: Final = 0.1
"""The shortest time between two answers of a partition that has nothing more. It makes a busy feed's batches large."""
ACK_INTERVAL_S: Final = 1.0
"""How long acknowledgements are collected within one batch."""
OUTAGE_PAUSE_S: Final = 1.0


class Readers:
    """The readers of one client."""

    def __init__(self, client: ApiClient) -> None:
        self._client = client
        self._open: set[Acknowledger] = set()
        self.poll_interval_s = POLL_INTERVAL_S

    async def changes(self, name: str, follow: bool) -> AsyncGenerator[Change]:
        """Implements `Client.changes`."""
        await self.flush()
        first = await _first_batch(self._client, name)
        reader = _Reader(self._client, name, first.id, follow, self.poll_interval_s)
        self._open.add(reader.acks)
        try:
            async with aclosing(reader.batches(first)) as batches:
                async for slots, batch in batches:
                    for change in reader.changes(slots, batch):
                        yield change
        finally:
            reader.is_closed = True
            await _flush_quietly(reader.acks)
            self._open.discard(reader.acks)

    async def flush(self) -> None:
        """Sends all collected acknowledgements. A loop that was left with `break` has not closed its iterator yet."""
        for acks in self._open.copy():
            await _flush_quietly(acks)

    async def close(self) -> None:
        """Like `flush`, but gives up what it cannot send, so that no iterator calls through a closed client later."""
        await self.flush()
        for acks in self._open.copy():
            acks.unsent.clear()


async def _flush_quietly(acks: Acknowledger) -> None:
    with suppress(RequestError):  # The changes are delivered again.
        await acks.flush(is_last=True)


async def _first_batch(client: ApiClient, name: str) -> pb.ChangeBatch:
    """Creates the subscription if it is missing. Reading an existing one needs no permission to write."""
    await require_feed(client)
    request = pb.AwaitChangesRequest(name=name, after=ALL_SLOTS.at(0))
    with suppress(NotFound):
        return await client.call("AwaitChanges", request, pb.ChangeBatch)
    await client.call("PutSubscription", pb.PutSubscriptionRequest(name=name, unless_known=True), pb.Subscription)
    return await client.call("AwaitChanges", request, pb.ChangeBatch)


class _Reader:
    """One iteration over a subscription."""

    def __init__(self, client: ApiClient, name: str, id: str, follow: bool, poll_interval_s: float) -> None:
        self._client, self._name, self._id = client, name, id
        self._follow, self._poll_interval_s = follow, poll_interval_s
        self.acks = Acknowledger(client, name, id)
        self.is_closed = False
        self._is_within_batch = False
        """Whether the latest batch has changes that are not yielded yet."""
        self._positions: dict[Slots, int] = {ALL_SLOTS: 0}
        """The position after the latest batch of each range. The ranges cover all slots."""
        self._due = {ALL_SLOTS: 0.0}
        """The ranges that are still being read, each with the earliest time of its next poll."""
        self._yielded = self._acknowledged = 0
        """How many changes were yielded, and how many of those are acknowledged."""

    def changes(self, asked: Slots, batch: pb.ChangeBatch) -> Iterator[Change]:
        """Yields the changes of the answer for a range, and moves that range's position."""
        slots = self._divide(asked, batch.cursor.end_slot)
        self.acks.on_stored(slots, batch.acknowledged)
        if batch.has_more or self._follow:
            self._due[slots] = 0.0 if batch.has_more else self._client.clock.monotonic() + self._poll_interval_s
        else:
            del self._due[slots]
        before, messages = dict(self._positions), batch.changes[:]
        self._positions[slots] = batch.cursor.position
        if not messages and self._acknowledged == self._yielded:
            self.acks.add(self._positions.items())  # After a split, the partition has skipped the other half's changes.
        for number, message in enumerate(messages, 1):
            self._yielded += 1
            self._is_within_batch = number < len(messages)
            yield Change(message, partial(self._ack, self._yielded, before, slots, message.position), self._client)

    def _divide(self, asked: Slots, end: int) -> Slots:
        """Returns the part of the range that has answered. The rest stays at its position, and is polled at once."""
        answered, rest = Slots(asked.first, end), Slots(end, asked.end)
        if answered != asked:
            self._positions[answered] = self._positions[rest] = self._positions.pop(asked)
            self._due[answered] = self._due[rest] = self._due.pop(asked)
        return answered

    async def _ack(self, number: int, before: dict[Slots, int], slots: Slots, position: int) -> None:
        """Acknowledges the first `number` changes. `before` has the positions at the start of the last one's batch."""
        self._acknowledged = max(self._acknowledged, number)
        is_latest = number == self._yielded and not self._is_within_batch
        self.acks.add((self._positions if is_latest else before | {slots: position}).items())
        is_another_coming = self._is_within_batch and not self.is_closed
        if not is_another_coming or self._client.clock.monotonic() - self.acks.flushed_at >= ACK_INTERVAL_S:
            await self.acks.flush()

    async def batches(self, first: pb.ChangeBatch) -> AsyncGenerator[tuple[Slots, pb.ChangeBatch]]:
        """Yields each answer with the range that it was asked for. Pass it to `changes` before taking the next."""
        yield ALL_SLOTS, first
        while self._due:
            try:
                async with aclosing(self._answers()) as answers:
                    async for answer in answers:
                        yield answer
            except FailedPrecondition:
                if ALL_SLOTS in self._positions:
                    raise
                self._positions, self._due = {ALL_SLOTS: 0}, {ALL_SLOTS: 0.0}  # A restore has undone a split.

    async def _answers(self) -> AsyncGenerator[tuple[Slots, pb.ChangeBatch]]:
        polls: dict[Slots, asyncio.Task[pb.ChangeBatch | None]] = {}
        try:
            while self._due:
                await self.acks.flush()
                if ALL_SLOTS in self._due:  # No task, because the test kit's SyncClient has a new loop for each call.
                    if (batch := await self._poll(ALL_SLOTS)) is not None:
                        yield ALL_SLOTS, batch
                    continue
                polls |= {slots: asyncio.create_task(self._poll(slots)) for slots in self._due if slots not in polls}
                await asyncio.wait(polls.values(), return_when=asyncio.FIRST_COMPLETED)
                for slots in [slots for slots, poll in polls.items() if poll.done()]:
                    if (batch := polls.pop(slots).result()) is not None:
                        yield slots, batch
        finally:
            for poll in polls.values():
                poll.cancel()
            await asyncio.gather(*polls.values(), return_exceptions=True)

    async def _poll(self, slots: Slots) -> pb.ChangeBatch | None:
        """Returns the next batch of a range, or None if the call must be repeated."""
        client, after = self._client, slots.at(self._positions[slots])
        request = pb.AwaitChangesRequest(name=self._name, id=self._id, after=after, no_wait=not self._follow)
        if not self._follow:
            return await client.call("AwaitChanges", request, pb.ChangeBatch)
        if (pause_s := self._due[slots] - client.clock.monotonic()) > 0:
            await client.clock.sleep(pause_s)
        wait_s = client._long_poll_s  # pyright: ignore[reportPrivateUsage]  # A public attribute would stay for ever.
        try:
            return await client.call("AwaitChanges", request, pb.ChangeBatch, timeout_s=wait_s)
        except ClientClosed:
            raise
        except DeadlineExceeded:
            return None
        except OUTAGES as error:
            log.warning("The subscription %s cannot be read, and is tried again: %s", self._name, error)
            self._due[slots] = client.clock.monotonic() + OUTAGE_PAUSE_S
            return None
