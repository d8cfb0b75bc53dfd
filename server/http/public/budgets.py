"""What the public listener's requests may use. Unverified ones have budgets of their own.

Only its verification tells a signed request from a flood, so every request is verified at once. The response to one
that stays unverified then waits for its turn. Its sender cannot use that connection meanwhile.
"""

import asyncio
from collections.abc import AsyncIterable
from typing import Final

from konik.server.http.plain.responses import Problem
from konik.statemachine.rejection import Code

GUEST_PER_SECOND_MAX: Final = 10
WEBHOOK_PER_SECOND_MAX: Final = 200
BURST_SECONDS: Final = 5.0
WAIT_SECONDS_MAX: Final = 5.0
"""Providers wait 10 s or more for a response."""
REFUSAL_SECONDS_MAX: Final = 20.0
"""The longer a flood's connections are held, the fewer new ones it opens."""
ARRIVING_BYTES_MAX: Final = 16 << 20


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

    async def read(self, chunks: AsyncIterable[bytes]) -> bytes:
        """Returns the whole body. Raises Problem if it has to give way."""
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
        except TimeoutError:
            raise Problem.of(Code.UNAVAILABLE, "too many requests are arriving at this node. Try again") from None
        finally:
            self._bytes -= len(self._bodies.pop(deadline, b""))
        return bytes(body)

    def _evict(self, deadline: asyncio.Timeout) -> None:
        self._bytes -= len(self._bodies.pop(deadline))
        deadline.reschedule(0)


class Budgets:
    """The budgets of one port. Unverified requests can never hold all of its connections."""

    def __init__(self, connections_max: int) -> None:
        self.refusals = Rate(connections_max / 2 / REFUSAL_SECONDS_MAX, REFUSAL_SECONDS_MAX)
        self.pages = Rate(connections_max / 8 / WAIT_SECONDS_MAX)
        self.bodies = ArrivingBodies(max(1, connections_max // 4))
        self.guests = Rate(GUEST_PER_SECOND_MAX)
        self.webhooks = Rate(WEBHOOK_PER_SECOND_MAX)
