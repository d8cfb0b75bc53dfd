"""A Work stream, which polls one node for attempts and carries their reports.

Polls and reports that accumulate during a write are batched into the next message, so a busy worker sends few messages.
A broken stream reconnects with exponential backoff. Closing is a half-close: attempts that the node has already
assigned still arrive, and reports are still acknowledged.
"""

import asyncio
from collections import deque
from functools import reduce
from typing import Any, Protocol

import grpc
import grpc.aio

from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.verdicts_pb2 import ValueVerdict
from konik.api.pb.worker_pb2 import DESCRIPTOR, WorkRequest, WorkResponse
from konik.sdk.client.async_client import Client
from konik.sdk.logs import logger
from konik.sdk.transport.connection import by_key, discovery_of, is_cancelled
from konik.sdk.transport.failover import SILENCE_MAX_S, backoffs
from konik.sdk.transport.statuses import from_status
from konik.sdk.worker.outages import PATIENCE_S, Outages
from konik.sdk.worker.outputs import Output
from konik.sdk.worker.pulses import PEER, Pulses, is_own_socket
from konik.sdk.worker.slots import Slots

log = logger(__name__)

WORK = f"/{DESCRIPTOR.services_by_name['Worker'].full_name}/Work"

# A message takes no further report or output once it has reached one of these limits.
REPORTS_BYTES_MAX = 1 << 20
REPORTS_MAX = 500

# How long a node may take to end a half-closed stream before the worker cancels it.
HALF_CLOSE_MAX_S = 2.0

FLUSH = ("konik-flush", "1")
"""Asks the node for an empty first response, which makes a proxy pass the response headers on."""

KEEPALIVE_S, SILENT_KEEPALIVES = 2.0, 5
"""Behind a proxy, a stream ends after this many keepalives without a response. A blocked event loop counts as one."""

POLLS_MAX = 1_000
"""A node takes no more unanswered polls on one stream."""


class StreamOwner(Protocol):
    """A poller, as its streams see it."""

    queues: int
    """The queues that the streams serve; see `slots.py`."""

    @property
    def needs_streams(self) -> bool:
        """Whether a persistent failure of a stream counts as an outage."""
        ...

    def first_message(self, address: str) -> WorkRequest: ...

    def on_stream_change(self) -> None:
        """A stream has opened or broken. A broken stream loses its polls."""

    def on_task(self, scheduled: ScheduledTask, timeout_s: float, stream: WorkStream) -> None: ...

    def on_response(self, answer: WorkResponse, stream: WorkStream) -> None:
        """Follows the calls of `on_task` for the response."""


class WorkStream:
    """Requests one attempt from `address` for each call of `poll`. Its unanswered polls are counted in `slots`."""

    def __init__(self, client: Client, address: str, owner: StreamOwner, slots: Slots, outages: Outages) -> None:
        self.address = address
        self.cluster = ""
        """The id of the client's cluster when the stream was last opened."""
        self.is_open = self.is_broken = self.is_lagging = False
        self.leader_rank = 0
        self.polls = self.polls_ever = 0
        """The number of unanswered polls, and the number of all polls so far."""
        self.attempts = 0
        """The number of running attempts that this stream delivered. The runners maintain it."""
        self._client, self._owner, self._slots = client, owner, slots
        self._outages, self._name = outages, f"the stream to {address}"
        self._closing = self._is_withdrawing = self._is_withdrawal_unsent = False
        self._wakeup = asyncio.Event()
        self._polls: dict[int, int] = {}
        """The number of unanswered polls for each set of queues."""
        self._unsent_polls: list[int] = []
        self._unsent: deque[tuple[ReportTaskRun, asyncio.Future[bool]] | Output | ValueVerdict] = deque()
        """One queue, so that the last pieces of an attempt arrive before its report."""
        self._sent: dict[int, asyncio.Future[bool]] = {}
        self._backoffs = backoffs(client.chance)
        self._pulses, self._silent_keepalives = Pulses(client, address), 0
        self._is_proxied = self._is_keepalive_due = False
        self._task = asyncio.create_task(self._run(), name=f"work at {address}")

    @property
    def load(self) -> int:
        """The number of the worker's slots that this stream uses."""
        return self.polls + self.attempts

    @property
    def polled(self) -> int:
        """The queues for which a poll is waiting."""
        return reduce(int.__or__, self._polls, 0)

    @property
    def can_poll(self) -> bool:
        return self.is_open and not self._is_withdrawing and self.polls < POLLS_MAX

    def poll(self, queues: int) -> None:
        """Requests one more attempt, from any of these queues."""
        assert self.can_poll, "a stream was asked for an attempt while it could not poll"
        self._count(queues, 1)
        self.polls_ever += 1
        self._unsent_polls.append(queues)
        self._wakeup.set()

    def withdraw(self) -> None:
        """Withdraws the polls. They can still be answered until the node has confirmed it."""
        if self.polls and not self._is_withdrawing:
            self._is_withdrawing = self._is_withdrawal_unsent = True
            self._wakeup.set()

    def _count(self, queues: int, change: int) -> None:
        self.polls += change
        self._slots.count(queues, polls=change)
        if left := self._polls.pop(queues, 0) + change:
            self._polls[queues] = left

    def _drop_polls(self) -> None:
        self._is_withdrawing = self._is_withdrawal_unsent = False
        self._unsent_polls.clear()
        for queues, polls in list(self._polls.items()):
            self._count(queues, -polls)

    def report(self, report: ReportTaskRun) -> asyncio.Future[bool]:
        """Queues a report. The future is False if it is not known to be stored, and must be sent another way."""
        stored = asyncio.Future[bool]()
        if self.is_writable:
            self._unsent.append((report, stored))
            self._wakeup.set()
        else:
            stored.set_result(False)
        return stored

    @property
    def is_writable(self) -> bool:
        return self.is_open and not self._closing

    def answer(self, verdict: ValueVerdict) -> None:
        """If the stream has ended, its node has asked another worker."""
        if self.is_writable:
            self._unsent.append(verdict)
            self._wakeup.set()

    def send(self, output: Output) -> None:
        """Queues the pieces that will be unsent when their turn comes. The stream must be writable."""
        self._unsent.append(output)
        self._wakeup.set()

    async def close(self) -> None:
        """Withdraws the polls. Returns when the node has ended the stream, or after HALF_CLOSE_MAX_S."""
        self._closing, self._unsent_polls = True, []
        self._wakeup.set()
        if not self.is_open:
            self.cancel()
        await asyncio.wait([self._task], timeout=HALF_CLOSE_MAX_S)
        self.cancel()
        self._drop_polls()

    def cancel(self) -> None:
        """Ends the stream immediately."""
        self._task.cancel()

    async def _run(self) -> None:
        while not self._closing:
            self._outages.tries(self._name)
            try:
                await self._session()
            except grpc.aio.AioRpcError as error:
                await self._on_error(from_status("Work", error.code(), error.details() or ""))
            # Reconnect after any error. A worker without a stream would look healthy and receive nothing.
            except Exception as error:
                await self._on_error(error)
            except asyncio.CancelledError:
                if is_cancelled():
                    raise
            if not self._closing:
                await self._client.clock.sleep(next(self._backoffs))

    async def _on_error(self, error: Exception) -> None:
        if self._owner.needs_streams:
            log.debug("work stream to %s broke: %r", self.address, error)
            await self._outages.failed(self._name, [self.address], error)
        else:
            self._outages.forget(self._name)

    async def _session(self) -> None:
        """Opens the stream, and reads it until it ends."""
        discovery = discovery_of(self._client)
        if (why := await discovery.objection(self.address, SILENCE_MAX_S)) is not None:
            self._on_disconnect()
            raise from_status("Work", grpc.StatusCode.UNAVAILABLE, why)
        self.cluster = discovery.cluster
        method: Any = self._client.channel(self.address).stream_stream(
            WORK, WorkRequest.SerializeToString, WorkResponse.FromString
        )
        call = method(metadata=(*await self._client.metadata(), FLUSH))
        while_open: list[asyncio.Task[None] | asyncio.TimerHandle] = [asyncio.create_task(self._keep_alive(call))]
        try:
            peer = by_key(await call.initial_metadata()).get(PEER)  # The node has accepted the stream.
            if not call.done():
                self._is_proxied = self._is_keepalive_due = peer is not None and not is_own_socket(str(peer))
                self.is_open, self.is_broken = True, False
                lasts = asyncio.get_running_loop().call_later(PATIENCE_S, self._outages.worked, self._name)
                while_open += [asyncio.create_task(self._write(call)), lasts]
                self._owner.on_stream_change()
            while isinstance(answer := await call.read(), WorkResponse):  # Anything else is EOF.
                self._silent_keepalives = 0
                if not answer.ListFields():  # The node may still refuse the first request.
                    continue
                self._backoffs = backoffs(self._client.chance)
                if answer.mailbox:
                    await self._pulses.start(answer.mailbox)
                self._on_response(answer)
                self._outages.worked(self._name)
        finally:
            for each in while_open:
                each.cancel()
            call.cancel()
            self._on_disconnect()
            await self._pulses.stop()

    async def _keep_alive(self, call: Any) -> None:
        """Replaces the pings that a proxy answers, also while the stream opens again."""
        self._silent_keepalives = 0
        while self._is_proxied or not self.is_open:
            await asyncio.sleep(KEEPALIVE_S)
            if self._is_proxied:
                self._is_keepalive_due = True
                self._wakeup.set()
                self._silent_keepalives += 1
                if self._silent_keepalives >= SILENT_KEEPALIVES:
                    call.cancel()

    def _on_disconnect(self) -> None:
        self.is_open, self.is_broken, self.is_lagging, self.leader_rank = False, True, False, 0
        self._drop_polls()
        self._wakeup.clear()
        unanswered = [*self._sent.values(), *(each[1] for each in self._unsent if isinstance(each, tuple))]
        self._sent.clear()
        self._unsent.clear()
        for stored in unanswered:
            _settle(stored, False)
        self._owner.on_stream_change()

    async def _write(self, call: Any) -> None:
        """Writes batches of polls and reports until the stream closes or breaks."""
        number, request = 0, self._owner.first_message(self.address)
        request.previous_mailbox = self._pulses.mailbox
        try:
            while True:
                self._add_polls(request)
                if self._is_keepalive_due:
                    request.keepalive, self._is_keepalive_due = True, False
                size = 0
                while self._unsent and len(request.reports) + len(request.chunks) + len(request.verdicts) < REPORTS_MAX:
                    if size >= REPORTS_BYTES_MAX:
                        break
                    if isinstance(unsent := self._unsent.popleft(), Output):
                        request.chunks.extend(chunks := unsent.take())
                        size += sum(chunk.ByteSize() for chunk in chunks)
                        continue
                    if isinstance(unsent, ValueVerdict):
                        request.verdicts.append(unsent)
                        size += unsent.ByteSize()
                        continue
                    report, stored = unsent
                    request.reports.append(report)
                    size += report.ByteSize()
                    number += 1
                    self._sent[number] = stored
                if request.ByteSize():
                    await call.write(request)
                    request = WorkRequest()
                elif self._closing:
                    await call.done_writing()
                    return
                else:
                    self._wakeup.clear()
                    await self._wakeup.wait()
        except grpc.aio.AioRpcError, asyncio.InvalidStateError:
            pass  # The reader gets the same error.

    def _add_polls(self, request: WorkRequest) -> None:
        for queues in self._unsent_polls:
            excluded = self._owner.queues & ~queues
            request.shared_polls.append(excluded.to_bytes((excluded.bit_length() + 7) // 8, "little"))
        request.withdraws, self._is_withdrawal_unsent = self._is_withdrawal_unsent, False
        self._unsent_polls.clear()

    def _on_response(self, answer: WorkResponse) -> None:
        for number in answer.accepted:
            _settle(self._sent.pop(number), True)
        for refused in answer.refused:
            log.debug("report refused at %s: %s", self.address, refused.message)
            _settle(self._sent.pop(refused.number), False)
        for scheduled, timeout_s, excluded in zip(answer.tasks, answer.timeouts_s, answer.shared_polls, strict=True):
            self._count(self._owner.queues & ~int.from_bytes(excluded, "little"), -1)
            self._owner.on_task(scheduled, timeout_s, self)
        self.leader_rank = answer.leader_rank or self.leader_rank
        if answer.HasField("is_lagging"):
            self.is_lagging = answer.is_lagging
        if answer.has_withdrawn:
            self._drop_polls()
        self._owner.on_response(answer, self)


def _settle(stored: asyncio.Future[bool], outcome: bool) -> None:
    if not stored.done():  # The worker may have cancelled it.
        stored.set_result(outcome)
