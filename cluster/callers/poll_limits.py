"""The limits on workers' streams and polls. The process that holds the streams enforces them."""

from math import ceil

from konik.cluster.callers.fairness import Budget, Capacity
from konik.cluster.clock import Clock
from konik.statemachine.rejection import Code, Rejection

TICKETS_PER_COMMAND_MAX = 100
"""Keeps each transaction short. This many tickets fit in one frame, even with the longest names."""

STREAMS_MAX = 30_000
"""How many streams may be open at one node. Each takes memory, even if its worker is idle."""

POLLS_MAX = 30_000
"""How many polls may wait at one node. Every replica stores their tickets, and receives them again in each term."""

SHORT_SECONDS = 10.0
"""A stream that closes sooner than this without a task is charged to its tenant's budget.

Long-lived workers are never charged, however many there are. A worker that connects for a single task is not charged
either, because each task needs a command, and quotas limit those.
"""


class PollLimits:
    """One node's capacity for streams and polls, and its tenants' budgets for short streams."""

    def __init__(self, clock: Clock, short_streams: Budget) -> None:
        self.clock, self.short_streams = clock, short_streams
        self.streams, self.polls = Capacity(STREAMS_MAX), Capacity(POLLS_MAX)

    def open(self, tenant: str) -> Allowance:
        """Counts a new stream. Raises Rejection (RESOURCE_EXHAUSTED) if the tenant has reached its limit."""
        if not self.streams.has(tenant):
            raise Rejection(Code.RESOURCE_EXHAUSTED, "too many workers are connected to this node; try another one")
        self.streams.take(tenant)
        return Allowance(self, tenant)


class Allowance:
    """The capacity that one stream holds."""

    __slots__ = ("_has_polled", "_is_open", "_limits", "_opened_at", "_polls", "_tenant", "has_worked")

    def __init__(self, limits: PollLimits, tenant: str) -> None:
        self._limits, self._tenant, self._opened_at = limits, tenant, limits.clock.monotonic()
        self._polls, self._has_polled, self._is_open = 0, False, True
        self.has_worked = False
        """Whether the worker was given a task on this stream."""

    def add_poll(self) -> None:
        """Counts a waiting poll.

        Raises:
            Rejection: RESOURCE_EXHAUSTED if the tenant has reached its limit of waiting polls, or if this is the first
                poll and the tenant has had too many short streams. The latter is not checked in `open`, because a
                Python gRPC client would then see only a failed write, without the reason.
        """
        limits, tenant = self._limits, self._tenant
        if not self._has_polled and limits.short_streams.held_until(tenant) is not None:
            retry_ms = ceil(limits.short_streams.reserve_retry(tenant) * 1000)
            message = f"workers of the tenant reconnect too often; keep streams open, and retry after {retry_ms}ms"
            raise Rejection(Code.RESOURCE_EXHAUSTED, message, retry_ms=retry_ms)
        if not limits.polls.has(tenant):
            raise Rejection(
                Code.RESOURCE_EXHAUSTED, "too many polls are waiting at this node; ask for fewer tasks at once"
            )
        limits.polls.take(tenant)
        self._polls += 1
        self._has_polled = True

    def remove_poll(self) -> None:
        """Releases a poll that has its task."""
        self._polls -= 1
        self._limits.polls.give_back(self._tenant)

    def close(self) -> None:
        """Releases everything that the stream holds, and charges it if it was short. It may be called again."""
        limits, tenant = self._limits, self._tenant
        if self._is_open:
            self._is_open = False
            limits.streams.give_back(tenant)
            if self._has_polled and limits.clock.monotonic() - self._opened_at < SHORT_SECONDS:
                for_its_polls = self._polls // TICKETS_PER_COMMAND_MAX
                limits.short_streams.spend(tenant, for_its_polls + (0 if self.has_worked else 1))
        limits.polls.give_back(tenant, self._polls)
        self._polls = 0
