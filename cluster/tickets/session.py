"""A gateway's channel to one partition, and the tasks that arrive on it."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from konik.cluster.callers.polls import BATCH_SECONDS
from konik.cluster.clock import Clock, Scheduler
from konik.cluster.tickets import protocol
from konik.cluster.tickets.pool import Demand
from konik.cluster.tickets.protocol import Connect, Message


class TicketSession:
    """One channel, from its opening until it closes. Tickets and unconfirmed tasks do not outlive it."""

    def __init__(
        self,
        partition: int,
        connect: Connect,
        clock: Clock,
        scheduler: Scheduler,
        on_message: Callable[[TicketSession, Message], None],
        on_close: Callable[[TicketSession], None],
    ) -> None:
        self.partition, self._clock, self._scheduler = partition, clock, scheduler
        self._on_close = on_close
        self._channel = connect(partition, partial(on_message, self), partial(on_close, self))
        self.send = self._channel.send
        self.heard_at: float | None = None
        """The time of the last heartbeat."""
        self._has_retired = False
        self.unconfirmed = 0
        """How many of its tasks have arrived, and are neither written nor returned yet."""
        self._demands: set[int] = set()
        """The demands that the partition knows."""
        self._written: list[int] = []
        """Confirmations that wait for the next ticket, because a frame of their own would wake the partition."""
        self._is_flush_scheduled = False

    @property
    def is_outdated(self) -> bool:
        return self._channel.is_outdated

    def offer(self, demand: Demand, ticket: int) -> None:
        if demand.id not in self._demands:
            self._demands.add(demand.id)
            if demand.is_shared:
                self.send((protocol.OPEN_SHARED, demand.id, demand.pool.key[0], demand.request))
            else:
                self.send((protocol.OPEN, demand.id, demand.pool.id, demand.request))
        self.flush()
        self.send((protocol.OFFER, demand.id, ticket))

    def withdraw_all(self, demand: Demand) -> None:
        if demand.id in self._demands:
            self._demands.remove(demand.id)
            self.send((protocol.CLOSE, demand.id))

    def on_unwritten(self, ticket: int) -> None:
        self.unconfirmed -= 1
        self.send((protocol.UNWRITTEN, ticket))
        self._flush_soon()

    def on_written(self, ticket: int) -> None:
        self.unconfirmed -= 1
        self._written.append(ticket)
        self._flush_soon()

    def _flush_soon(self) -> None:
        if not self._is_flush_scheduled:
            self._is_flush_scheduled = True
            self._scheduler.call_at(self._clock.monotonic() + BATCH_SECONDS, self._on_timer)

    def flush(self) -> None:
        """Sends the pending confirmations."""
        if self._written:
            self.send((protocol.WRITTEN, tuple(self._written)))
            self._written.clear()

    def retire(self) -> None:
        """Closes the channel once all its tasks are confirmed. Closing it at once would replace their attempts."""
        self.send((protocol.RETIRE,))

    def on_retired(self) -> None:
        self._has_retired = True
        self._flush_soon()

    def close(self) -> None:
        self._has_retired = False
        self.flush()
        self._channel.close()

    def _on_timer(self) -> None:
        self._is_flush_scheduled = False
        self.flush()
        if self._has_retired and not self.unconfirmed:
            self.close()
            self._on_close(self)


class RelayedTask(NamedTuple):
    """A task that a partition has assigned to a ticket of this gateway. See `AssignedTask`."""

    session: TicketSession
    demand: Demand
    ticket: int
    body: bytes
    task_run_id: bytes
    attempt_number: int
    timeout_s: int

    @property
    def excluded(self) -> bytes:
        return self.demand.excluded

    def response(self) -> bytes:
        return self.body
