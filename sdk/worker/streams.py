"""A Work stream, which polls one node for attempts of one task and carries their reports.

Polls and reports that accumulate during a write are batched into the next message, so a busy worker sends few messages.
A broken stream reconnects with exponential backoff. Closing is a half-close: attempts that the node has already
assigned still arrive, and reports are still acknowledged.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

import grpc
import grpc.aio

from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun, ScheduledTask
from konik.api.pb.worker_pb2 import DESCRIPTOR, HeldAttempt, HeldAttempts, WorkRequest, WorkResponse
from konik.sdk.client.async_client import Client
from konik.sdk.logs import logger
from konik.sdk.transport.connection import is_cancelled
from konik.sdk.transport.failover import backoffs
from konik.sdk.transport.statuses import from_status
from konik.sdk.worker.outages import PATIENCE_S, Outages
from konik.sdk.worker.outputs import Output

log = logger(__name__)

WORK = f"/{DESCRIPTOR.services_by_name['Worker'].full_name}/Work"

# A message takes no further report or output once it has reached one of these limits.
REPORTS_BYTES_MAX = 1 << 20
REPORTS_MAX = 500

# How long a node may take to end a half-closed stream before the worker cancels it.
HALF_CLOSE_MAX_S = 2.0

Handle = Callable[[ScheduledTask, float, "WorkStream"], None]
"""Receives a delivered attempt, its timeout in seconds, and the stream that delivered it."""


class WorkStream:
    """Requests one attempt from `address` for each call of `poll`, and passes each to `handle`.

    `cancel` receives the attempts that their workflows have cancelled, including those that another node delivered.
    `changed` is called whenever the stream opens or breaks. A broken stream loses its polls. On opening, the stream
    sends `held()`, the attempts that the worker has, so that the node can detect lost deliveries. A persistent failure
    is reported to `outages` only while `is_needed()`.
    """

    def __init__(
        self,
        client: Client,
        address: str,
        worker: PollTaskRequest,
        *,
        handle: Handle,
        cancel: Callable[[Sequence[HeldAttempt]], None],
        changed: Callable[[], None],
        held: Callable[[], HeldAttempts],
        is_needed: Callable[[], bool],
        outages: Outages,
    ) -> None:
        self.address = address
        self.is_open = self.is_broken = False
        self.polls = self.polls_ever = 0
        """The number of unanswered polls, and the number of all polls so far."""
        self.attempts = 0
        """The number of running attempts that this stream delivered. The poller maintains it."""
        self._client, self._worker, self._handle, self._changed, self._held = client, worker, handle, changed, held
        self._outages, self._name = outages, f"the stream to {address}"
        self._is_needed, self._cancel = is_needed, cancel
        self._closing = False
        self._wakeup = asyncio.Event()
        self._unsent_polls = 0
        self._unsent: deque[tuple[ReportTaskRun, asyncio.Future[bool]] | Output] = deque()
        """One queue, so that the last pieces of an attempt arrive before its report."""
        self._sent: dict[int, asyncio.Future[bool]] = {}
        self._backoffs = backoffs(client.chance)
        self._task = asyncio.create_task(self._run(), name=f"work on {worker.task_def_id.name} at {address}")

    @property
    def load(self) -> int:
        """The number of the worker's slots that this stream uses."""
        return self.polls + self.attempts

    def poll(self) -> None:
        """Requests one more attempt. The stream must be open."""
        assert self.is_open, "a stream was asked for an attempt while it was not open"
        self.polls += 1
        self.polls_ever += 1
        self._unsent_polls += 1
        self._wakeup.set()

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

    def send(self, output: Output) -> None:
        """Queues the pieces that will be unsent when their turn comes. The stream must be writable."""
        self._unsent.append(output)
        self._wakeup.set()

    async def close(self) -> None:
        """Withdraws the polls. Returns when the node has ended the stream, or after HALF_CLOSE_MAX_S."""
        self._closing, self._unsent_polls = True, 0
        self._wakeup.set()
        if not self.is_open:
            self.cancel()
        await asyncio.wait([self._task], timeout=HALF_CLOSE_MAX_S)
        self.cancel()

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
        if self._is_needed():
            log.info("work stream to %s for %s broke: %r", self.address, self._worker.task_def_id.name, error)
            await self._outages.failed(self._name, [self.address], error)
        else:
            self._outages.forget(self._name)

    async def _session(self) -> None:
        """Opens the stream, and reads it until it ends."""
        method: Any = self._client.channel(self.address).stream_stream(
            WORK, WorkRequest.SerializeToString, WorkResponse.FromString
        )
        call = method(metadata=await self._client.metadata())
        while_open: list[asyncio.Task[None] | asyncio.TimerHandle] = []
        try:
            await call.initial_metadata()  # The node has accepted the stream.
            if not call.done():
                self.is_open, self.is_broken = True, False
                lasts = asyncio.get_running_loop().call_later(PATIENCE_S, self._outages.worked, self._name)
                while_open = [asyncio.create_task(self._write(call)), lasts]
                self._changed()
            while isinstance(answer := await call.read(), WorkResponse):  # Anything else is EOF.
                self._backoffs = backoffs(self._client.chance)
                self._on_response(answer)
                self._outages.worked(self._name)
        finally:
            for each in while_open:
                each.cancel()
            call.cancel()
            self._on_disconnect()

    def _on_disconnect(self) -> None:
        self.is_open, self.is_broken = False, True
        self.polls = self._unsent_polls = 0
        self._wakeup.clear()
        unanswered = [*self._sent.values(), *(each[1] for each in self._unsent if isinstance(each, tuple))]
        self._sent.clear()
        self._unsent.clear()
        for stored in unanswered:
            _settle(stored, False)
        self._changed()

    async def _write(self, call: Any) -> None:
        """Writes batches of polls and reports until the stream closes or breaks."""
        number, request = 0, WorkRequest(worker=self._worker, held=self._held())
        try:
            while True:
                request.polls, self._unsent_polls, size = self._unsent_polls, 0, 0
                while self._unsent and len(request.reports) + len(request.chunks) < REPORTS_MAX:
                    if size >= REPORTS_BYTES_MAX:
                        break
                    if isinstance(unsent := self._unsent.popleft(), Output):
                        request.chunks.extend(chunks := unsent.take())
                        size += sum(chunk.ByteSize() for chunk in chunks)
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
        except (grpc.aio.AioRpcError, asyncio.InvalidStateError):
            pass  # The reader gets the same error.

    def _on_response(self, answer: WorkResponse) -> None:
        for number in answer.accepted:
            _settle(self._sent.pop(number), True)
        for refused in answer.refused:
            log.info("report refused at %s: %s", self.address, refused.message)
            _settle(self._sent.pop(refused.number), False)
        for scheduled, timeout_s in zip(answer.tasks, answer.timeouts_s, strict=True):
            self.polls -= 1
            self._handle(scheduled, timeout_s, self)
        if answer.cancelled:
            self._cancel(answer.cancelled)


def _settle(stored: asyncio.Future[bool], outcome: bool) -> None:
    if not stored.done():  # The poller may have cancelled it.
        stored.set_result(outcome)
