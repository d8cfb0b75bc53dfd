"""Limits how many queries of one tenant run at once, and how much of the replica's time they take. The rest queue.

A query is cheap, but it needs several iterations of the event loop, and each iteration runs everything that is ready.
Thousands of concurrent queries would therefore delay heartbeats, and every other call at each of its steps. So would a
few concurrent queries that never leave the replica idle.
"""

from asyncio import CancelledError, Future, get_running_loop
from collections import Counter, deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.clock import Scheduler

RUNNING_MAX: Final = 32
"""Enough concurrent queries to keep a replica busy."""
CONTENDED_RUNNING_MAX: Final = 3
"""The limit under contention, so that a tenant that floods the replica leaves time for the others."""
TURN_SECONDS: Final = 0.00025
"""The fixed charge for the part of a query that cannot be timed: its way in and out through gRPC."""


class QueryScheduler:
    """The running and the queued queries of each tenant."""

    def __init__(self, contention: Contention, budget: Budget, scheduler: Scheduler) -> None:
        """`budget` is in seconds of the replica's time. The code that runs in a turn must charge its time to it."""
        self._contention, self._budget, self._scheduler = contention, budget, scheduler
        self._running = Counter[str]()
        """The number of running queries by tenant. No value is 0."""
        self._queues: dict[str, deque[Future[None]]] = {}
        """The queue of each tenant. No queue is empty."""
        self._throttled: set[str] = set()
        """Tenants that are over their budget. A timer resumes their queue."""

    @asynccontextmanager
    async def turn(self, tenant: str) -> AsyncIterator[None]:
        """Waits for the tenant's next turn, which lasts as long as the context."""
        await self._acquire(tenant)
        try:
            yield
        finally:
            self._release(tenant)

    async def _acquire(self, tenant: str) -> None:
        """Waits in the tenant's queue. The query counts as running when this returns."""
        call: Future[None] = get_running_loop().create_future()
        self._queues.setdefault(tenant, deque()).append(call)
        self._dispatch(tenant)
        try:
            await call
        except CancelledError:
            if not call.cancelled():  # The turn started just before the cancellation.
                self._release(tenant)
            raise

    def _release(self, tenant: str) -> None:
        self._running[tenant] -= 1
        if not self._running[tenant]:
            del self._running[tenant]
        self._dispatch(tenant)

    def _dispatch(self, tenant: str) -> None:
        """Starts as many of the tenant's queued queries as may run now."""
        queue = self._queues.get(tenant, deque())
        running_max = CONTENDED_RUNNING_MAX if self._contention.is_shared else RUNNING_MAX
        while queue and self._running[tenant] < running_max and tenant not in self._throttled:
            if (until := self._budget.held_until(tenant)) is not None:
                self._throttled.add(tenant)
                self._scheduler.call_at(until, partial(self._on_throttle_end, tenant))
                break
            call = queue.popleft()
            if not call.done():
                self._running[tenant] += 1
                self._budget.spend(tenant, TURN_SECONDS)
                call.set_result(None)
        if not queue:
            self._queues.pop(tenant, None)

    def _on_throttle_end(self, tenant: str) -> None:
        self._throttled.remove(tenant)
        self._dispatch(tenant)
