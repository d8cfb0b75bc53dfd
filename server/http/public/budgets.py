"""What the public listener's requests may use. Unverified ones have budgets of their own.

Only its verification tells a signed request from a flood, so every request is verified at once. The response to one
that stays unverified then waits for its turn. Its sender cannot use that connection meanwhile.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import Final

from konik.server.http.plain.responses import Problem
from konik.server.http.plain.spool import Spooled, UploadSpool
from konik.statemachine.rejection import Code

GUEST_PER_SECOND_MAX: Final = 10
WEBHOOK_PER_SECOND_MAX: Final = 200
BURST_SECONDS: Final = 5.0
WAIT_SECONDS_MAX: Final = 5.0
"""Providers wait 10 s or more for a response."""
REFUSAL_SECONDS_MAX: Final = 20.0
"""The longer a flood's connections are held, the fewer new ones it opens."""
ARRIVING_BYTES_MAX: Final = 16 << 20
SPOOLED_BYTES_MAX: Final = 256 << 20
SPOOLED_BODIES_MAX: Final = 32
"""Each has a descriptor, and a buffer of a megabyte."""


class Rate:
    """A token bucket for each key. Callers wait for their token in order."""

    def __init__(self, per_second: float, wait_seconds_max: float = WAIT_SECONDS_MAX) -> None:
        self._wait_seconds_max = wait_seconds_max
        self._interval = 1 / per_second
        self._last_turns: dict[str, float] = {}
        """By the event loop's clock, for the keys whose bucket is not full. The least recently used key is first."""

    async def turn(self, key: str = "") -> bool:
        """Waits for a token. Returns False at once if that would take too long."""
        now = asyncio.get_running_loop().time()
        full = now - BURST_SECONDS
        while self._last_turns and self._last_turns[oldest := next(iter(self._last_turns))] < full:
            del self._last_turns[oldest]
        turn = max(self._last_turns.get(key, full), full) + self._interval
        if turn > now + self._wait_seconds_max:
            return False
        self._last_turns.pop(key, None)
        self._last_turns[key] = turn
        if turn > now:
            await asyncio.sleep(turn - now)
        return True


class ArrivingBodies:
    """The bodies that cannot be verified until they are complete.

    Beyond a limit the oldest or the largest one is refused, so senders that stall cannot lock out one that does not.
    """

    def __init__(self, count_max: int) -> None:
        self._count_max = count_max
        self._bodies: dict[asyncio.Timeout, bytearray] = {}
        self._bytes = 0

    async def read(self, chunks: AsyncIterable[bytes], bytes_max: int = ARRIVING_BYTES_MAX) -> bytes:
        """Returns the whole body, or its start once that exceeds `bytes_max`. Raises Problem if it has to give way."""
        if len(self._bodies) >= self._count_max:
            self._evict(next(iter(self._bodies)))
        deadline = asyncio.timeout(None)
        body = self._bodies[deadline] = bytearray()
        try:
            async with deadline:
                async for chunk in chunks:
                    body += chunk
                    self._bytes += len(chunk) if deadline in self._bodies else 0
                    while self._bytes > ARRIVING_BYTES_MAX:
                        self._evict(max(self._bodies, key=lambda other: len(self._bodies[other])))
                    if len(body) > bytes_max:
                        break
        except TimeoutError:
            raise _crowded() from None
        finally:
            self._bytes -= len(self._bodies.pop(deadline, b""))
        return bytes(body)

    def _evict(self, deadline: asyncio.Timeout) -> None:
        self._bytes -= len(self._bodies.pop(deadline))
        deadline.reschedule(0)


@dataclass(eq=False)
class _Transfer:
    deadline: asyncio.Timeout | None
    """None once the body is complete."""
    started: float
    size: int = 0


class SpooledBodies:
    """The bodies that are too large for memory. Each counts until its temporary file is deleted.

    Beyond a limit the slowest one that is still arriving is refused. To lock a sender out, a flood therefore needs many
    times its bandwidth.
    """

    def __init__(self) -> None:
        self._transfers: set[_Transfer] = set()

    @asynccontextmanager
    async def received(self, chunks: AsyncIterable[bytes], spool: UploadSpool) -> AsyncGenerator[Spooled]:
        """Yields the whole body. Raises Problem if it has to give way."""
        deadline = asyncio.timeout(None)
        transfer = _Transfer(deadline, asyncio.get_running_loop().time())
        async with AsyncExitStack() as stack:
            self._transfers.add(transfer)
            stack.callback(self._transfers.discard, transfer)
            try:
                async with deadline:
                    body = await stack.enter_async_context(spool.received(self._counted(transfer, chunks)))
            except TimeoutError:
                raise _crowded() from None
            transfer.deadline = None
            yield body

    async def _counted(self, transfer: _Transfer, chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
        async for chunk in chunks:
            transfer.size += len(chunk)
            while transfer in self._transfers and self._is_overfull:
                self._evict_slowest()
            yield chunk

    @property
    def _is_overfull(self) -> bool:
        size = sum(transfer.size for transfer in self._transfers)
        return size > SPOOLED_BYTES_MAX or len(self._transfers) > SPOOLED_BODIES_MAX

    def _evict_slowest(self) -> None:
        now = asyncio.get_running_loop().time()
        arriving = {transfer: transfer.deadline for transfer in self._transfers if transfer.deadline is not None}
        slowest = max(arriving, key=lambda transfer: (now - transfer.started) / transfer.size)
        self._transfers.remove(slowest)
        arriving[slowest].reschedule(0)


def _crowded() -> Problem:
    return Problem.of(Code.UNAVAILABLE, "too many requests are arriving at this node. Try again")


async def _continued(start: bytes, rest: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    yield start
    del start
    async for chunk in rest:
        yield chunk


class Budgets:
    """The budgets of one port. Unverified requests can never hold all of its connections."""

    def __init__(self, connections_max: int) -> None:
        self.refusals = Rate(connections_max / 2 / REFUSAL_SECONDS_MAX, REFUSAL_SECONDS_MAX)
        self.pages = Rate(connections_max / 8 / WAIT_SECONDS_MAX)
        self._in_memory = ArrivingBodies(max(1, connections_max // 4))
        self._spooled = SpooledBodies()
        self.guests = Rate(GUEST_PER_SECOND_MAX)
        self.webhooks = Rate(WEBHOOK_PER_SECOND_MAX)

    @asynccontextmanager
    async def received(
        self, chunks: AsyncIterator[bytes], in_memory_max: int, spool: UploadSpool
    ) -> AsyncGenerator[bytes | Spooled]:
        """Yields an unverified body. One of more than `in_memory_max` bytes is in a temporary file. Raises Problem."""
        start = await self._in_memory.read(chunks, in_memory_max)
        if len(start) <= in_memory_max:
            yield start
            return
        whole = _continued(start, chunks)
        del start
        async with self._spooled.received(whole, spool) as body:
            yield body
