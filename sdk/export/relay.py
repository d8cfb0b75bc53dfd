"""Passes changes to a destination, and acknowledges them once it has confirmed them.

Many changes are in flight, and they finish in any order. An acknowledgement covers all earlier changes, so it stops
before the oldest one that is not confirmed. A killed exporter therefore repeats changes, and loses none.
"""

import asyncio
import time
from collections import deque
from collections.abc import AsyncGenerator, Collection
from contextlib import AbstractAsyncContextManager, aclosing
from typing import Final, NamedTuple, Protocol

from google.protobuf.message import Message

from konik.sdk.client.async_client import Client
from konik.sdk.client.changes import Change, status_names, status_numbers
from konik.sdk.errors import KonikError
from konik.sdk.logs import logger
from konik.sdk.resources.searches import Status

log = logger(__name__)

WINDOW_CHANGES_MAX: Final = 1_000
WINDOW_BYTES_MAX: Final = 64 << 20
"""How far reading may be ahead of the oldest change that is not confirmed."""

ACK_INTERVAL_S: Final = 0.5
PROGRESS_INTERVAL_S: Final = 10.0
GRACE_S: Final = 10.0
"""How long a stopping exporter waits for the changes in flight."""


class ExportError(KonikError):
    """An exporter cannot continue. The changes that it has not delivered stay in the subscription."""


class Destination(Protocol):
    """A system that receives changes. `str` of it names it in the log, without credentials."""

    def send(self, change: Change) -> asyncio.Future[None] | None:
        """Starts the delivery, after those of the earlier changes with this key. None if the change is not exported.

        The future retries until the change is confirmed. It raises ExportError if retries cannot help.
        """
        ...


def content_of(change: Change) -> Message | None:
    """Returns the object that has changed, or None for a gap."""
    for record in (change.record, change.definition):
        if record is not None:
            field = record.WhichOneof(record.DESCRIPTOR.oneofs[0].name)
            if field is None:
                raise ExportError(f"the change {change.id} has a kind that this release lacks; upgrade the exporter")
            content: Message = getattr(record, field)
            return content
    return change.action or change.deleted


def key_of(change: Change) -> str:
    """Returns the key within which changes are ordered: the root run's id, a correlation key, or an empty string."""
    if change.record is not None and change.kind == "correlated_event":
        return change.record.correlated_event.id.key
    return change.root_id or ""


async def export(
    client: Client,
    subscription: str,
    opening: AbstractAsyncContextManager[Destination],
    workflows: Collection[str] | None = None,
    statuses: Collection[Status] | None = None,
) -> None:
    """Exports a subscription until it is cancelled. Raises ExportError or RequestError.

    A missing subscription is created only after the destination has opened, so that wrong settings leave none behind.
    The filter is not put on an existing one, because changes that another reader needs would be lost.
    """
    async with opening as destination:
        found = next((each for each in await client.subscriptions() if each.name == subscription), None)
        if found is None:
            await client.subscribe(subscription, workflows=workflows, statuses=statuses)
        elif (workflows and set(workflows) != set(found.workflows)) or (
            statuses and status_names(status_numbers(statuses)) != found.statuses
        ):
            raise ExportError(
                f"the subscription {subscription} exists, and selects other workflows or statuses; "
                "change it with `konik subscription set`, or export another one"
            )
        backlog = "it is new, and has no earlier changes" if found is None else f"changes waiting: {found.waiting:,}"
        log.info("exporting the subscription %s to %s; %s", subscription, destination, backlog)
        await Relay(destination).run(client.changes(subscription))


class _Sent(NamedTuple):
    change: Change
    size: int
    delivery: asyncio.Future[None] | None


class Relay:
    """One pass over an iterator of changes."""

    def __init__(self, destination: Destination, grace_s: float = GRACE_S) -> None:
        self._destination, self._grace_s = destination, grace_s
        self._window: deque[_Sent] = deque()
        """The changes from the oldest unconfirmed one on, in the order of the feed."""
        self._window_bytes = 0
        self._has_moved = asyncio.Event()
        self._failure: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()
        self._unacknowledged: Change | None = None
        """The change before the window, until it is acknowledged."""
        self._delivered = self._logged = 0
        self._logged_at = time.monotonic()

    async def run(self, changes: AsyncGenerator[Change]) -> None:
        """Delivers the changes. If it is cancelled, those in flight get a grace period."""
        async with aclosing(changes):
            reading = asyncio.create_task(self._read(changes))
            try:
                await self._acknowledge_during(reading)
            except asyncio.CancelledError:
                reading.cancel()
                log.info("stopping; changes in flight: %s", f"{len(self._window):,}")
                draining = asyncio.create_task(self._drain())
                await asyncio.wait((draining, self._failure), timeout=self._grace_s, return_when="FIRST_COMPLETED")
                draining.cancel()
                raise
            finally:
                await self._finish(reading)

    async def _acknowledge_during(self, reading: asyncio.Task[None]) -> None:
        while not reading.done():
            await asyncio.wait((reading, self._failure), timeout=ACK_INTERVAL_S, return_when="FIRST_COMPLETED")
            if self._failure.done():
                raise self._failure.result()
            await self._acknowledge()
            self._log_progress()
        reading.result()

    async def _finish(self, reading: asyncio.Task[None]) -> None:
        unfinished = [reading, *(sent.delivery for sent in self._window if sent.delivery is not None)]
        for each in unfinished:
            each.cancel()
        await asyncio.gather(*unfinished, return_exceptions=True)
        await self._acknowledge()
        log.info("stopped; changes delivered: %s, unconfirmed: %s", f"{self._delivered:,}", f"{len(self._window):,}")

    async def _read(self, changes: AsyncGenerator[Change]) -> None:
        async for change in changes:
            if change.kind == "gap":
                log.error("gap: the subscription was full, and changes up to %s are lost", change.time.isoformat())
                await self._drain()  # A gap concerns every key, so nothing may pass it in either direction.
                self._send(change)
                await self._drain()
            else:
                self._send(change)
            while len(self._window) >= WINDOW_CHANGES_MAX or self._window_bytes >= WINDOW_BYTES_MAX:
                await self._movement()
        await self._drain()

    def _send(self, change: Change) -> None:
        content, delivery = content_of(change), self._destination.send(change)
        sent = _Sent(change, 0 if content is None else content.ByteSize(), delivery)
        self._window.append(sent)
        self._window_bytes += sent.size
        if delivery is None:
            self._advance()
        else:
            delivery.add_done_callback(self._on_done)

    def _on_done(self, delivery: asyncio.Future[None]) -> None:
        # `exception()` raises for a cancelled future. Only the first failure is kept.
        if not delivery.cancelled() and (error := delivery.exception()) is not None and not self._failure.done():
            self._failure.set_result(error)
        self._advance()

    def _advance(self) -> None:
        """Removes the confirmed changes from the start of the window."""
        while self._window and _is_confirmed(self._window[0].delivery):
            sent = self._window.popleft()
            self._window_bytes -= sent.size
            self._delivered += sent.delivery is not None
            self._unacknowledged = sent.change
            self._has_moved.set()

    async def _movement(self) -> None:
        self._has_moved.clear()
        await self._has_moved.wait()

    async def _drain(self) -> None:
        while self._window:
            await self._movement()

    async def _acknowledge(self) -> None:
        if (change := self._unacknowledged) is not None:
            await change.ack()
            if self._unacknowledged is change:
                self._unacknowledged = None

    def _log_progress(self) -> None:
        if time.monotonic() - self._logged_at < PROGRESS_INTERVAL_S:
            return
        if self._window:
            oldest = self._window[0].change.time.isoformat(timespec="seconds")
            counts = f"{self._delivered:,}", f"{len(self._window):,}"
            log.info("changes delivered: %s, in flight: %s, the oldest from %s", *counts, oldest)
        elif self._delivered > self._logged:
            log.info("changes delivered: %s, in flight: 0", f"{self._delivered:,}")
        self._logged, self._logged_at = self._delivered, time.monotonic()


def _is_confirmed(delivery: asyncio.Future[None] | None) -> bool:
    return delivery is None or (delivery.done() and not delivery.cancelled() and delivery.exception() is None)
