"""The base of workers' streams: concurrent reading and writing, and how a stream ends.

A stream ends with OK only after the worker has half-closed it, because LittleHorse's workers stop polling after an OK.
After a half-close, tasks that are already assigned are written, and the remaining polls are withdrawn.
"""

import asyncio
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from typing import Final

from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.cluster.tickets.sources import AssignedTask
from konik.server.auth.callers import Caller
from konik.server.responses import DISCONNECTS, RpcContext
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.rejection import Code, Rejection

REQUESTS_PER_STREAM_MAX: Final = 1_000
"""The limit for unanswered requests on one stream. Reading pauses at the limit."""

RECHECK_SECONDS: Final = 1.0
"""How long a check of the worker's permission counts for deliveries, and how long a delivery waits for the next one."""

SHUTTING_DOWN: Final = "Server is shutting down, no new requests are being accepted"


class WorkerStream(ABC):
    """One open stream of a task worker.

    The call's asyncio task reads. A writer task exists only while there is something to write, because thousands of
    workers can be idle and then disconnect together.
    """

    def __init__(self, serving: Router, by: Caller, context: RpcContext) -> None:
        """Must be called by the asyncio task that will call `hold`."""
        self._serving, self._by, self._context = serving, by, context
        holder = asyncio.current_task()
        assert holder is not None
        self._holder = holder
        self._writer: asyncio.Task[None] | None = None
        self._wrote = asyncio.Event()
        self._outcome: Result | Exception | None = None
        """The reason for which the server ends the stream, if it does."""
        self._required = deque[tuple[Call, bytes]](maxlen=REQUESTS_PER_STREAM_MAX)
        """The calls that the worker was allowed to make."""
        self._recheck_at = asyncio.get_running_loop().time() + RECHECK_SECONDS
        self.polls = serving.tasks.open(by.tenant, self.wake_writer)
        self.is_half_closed = False
        """Whether the worker has half-closed the stream, and its last tasks are still being written."""

    @abstractmethod
    async def on_message(self, raw: bytes) -> None:
        """Handles a message from the worker. Raises Rejection for an invalid one, which ends the stream."""

    async def require(self, method: str, request: bytes) -> None:
        """Raises Rejection if the worker may not make that call."""
        call = Call(method, self._by.tenant, self._by.principal)
        if (refusal := await self._serving.admit(call, request)) is not None:
            raise Rejection(refusal.code, refusal.message)
        self._required.append((call, request))

    async def _recheck(self) -> None:
        """Raises Rejection if the worker has lost a permission. It checks one task in turn, so its cost is constant.

        An outage ends no stream, and a stalled partition does not hold the tasks of the others back for long.
        """
        refusal = None
        self._required.rotate()
        with suppress(TimeoutError):
            async with asyncio.timeout(RECHECK_SECONDS):
                refusal = await self._serving.admit(*self._required[0])
        self._recheck_at = asyncio.get_running_loop().time() + RECHECK_SECONDS
        if refusal is not None and refusal.code is Code.PERMISSION_DENIED:
            raise Rejection(refusal.code, refusal.message)

    @abstractmethod
    async def write_all(self) -> None:
        """Writes everything that is pending for the worker, including what arrives meanwhile."""

    def on_writing(self, deliveries: Sequence[AssignedTask]) -> None:
        """The write of these tasks starts, so they can no longer go to another worker as the same attempts."""
        return

    @property
    def owed(self) -> int:
        """How many answers the worker waits for; beyond REQUESTS_PER_STREAM_MAX nothing more is read."""
        return self.polls.outstanding

    @property
    def is_settled(self) -> bool:
        """Whether a half-closed stream may end."""
        return True

    async def hold(self, requests: AsyncIterator[bytes]) -> Result:
        """Serves the stream and returns its final status: OK after a half-close, once everything is written."""
        try:
            async for raw in requests:
                await self.on_message(raw)
                while self.owed >= REQUESTS_PER_STREAM_MAX:
                    await self._next_writing()
            self.is_half_closed = True
            while self._writer is not None:
                await self._next_writing()
            self.polls.close()
            while self._writer is not None or not self.is_settled:
                await self._next_writing()
            return ok()
        except asyncio.CancelledError:
            if self._outcome is None:
                raise  # the worker is gone
            self._holder.uncancel()
            if isinstance(self._outcome, Exception):
                raise self._outcome from None
            return self._outcome
        finally:
            self.is_half_closed = False
            self.polls.close()
            if self._writer is not None:
                self._writer.cancel()

    async def _next_writing(self) -> None:
        self._wrote.clear()
        await self._wrote.wait()

    def wake_writer(self) -> None:
        """Starts the writer task, because there is something to write or the node is stopping."""
        if self._writer is None:
            self._writer = asyncio.create_task(self._write(), name="answers to a worker")

    async def _write(self) -> None:
        try:
            await self.write_all()
            if (unanswered := self.polls.close_if_superseded()) is not None:
                self.reopen(unanswered)
                await self.write_all()
            if self.polls.ended:
                self._end(refused(Code.UNAVAILABLE, SHUTTING_DOWN))
        except Exception as error:
            self._end(error)
        finally:
            self._writer = None
            self._wrote.set()

    def reopen(self, unanswered: list[PollTaskRequest]) -> None:
        """Continues with the polls at all partitions, after the first split of a cluster."""
        self.polls = self._serving.tasks.open(self._by.tenant, self.wake_writer)
        for request in unanswered:
            self.polls.ask(request)

    def _end(self, outcome: Result | Exception) -> None:
        self._outcome = outcome
        self._holder.cancel()

    async def write(self, message: bytes, deliveries: Sequence[AssignedTask]) -> None:
        """Writes a message that carries `deliveries`.

        A failed write may have reached the worker, so its tasks count as delivered. They are returned to the queue only
        if the write never started.
        """
        try:
            if deliveries and self._required and asyncio.get_running_loop().time() >= self._recheck_at:
                await self._recheck()
            if self._context.cancelled() or self._context.done():
                raise asyncio.CancelledError
        except BaseException:
            for delivery in deliveries:
                self.polls.give_back(delivery)
            raise
        self.on_writing(deliveries)
        try:
            await self._context.write(message)
        except DISCONNECTS as error:
            raise asyncio.CancelledError from error
        finally:
            for delivery in deliveries:
                self.polls.written(delivery)
