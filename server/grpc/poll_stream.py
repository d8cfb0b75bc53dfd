"""PollTask: the stream of LittleHorse's task workers. Each request asks for one task, and each response carries one."""

import asyncio
from collections.abc import AsyncIterator
from typing import Final, override

import grpc

from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster.gateway.router import Router
from konik.cluster.tickets.standby import PollingWorker
from konik.server.auth.callers import Listener, caller, headers_of
from konik.server.grpc.streams import WorkerStream
from konik.server.grpc.unary import admit
from konik.server.responses import RpcContext, abort, observed
from konik.statemachine.commands.workers import check_poll
from konik.statemachine.entry import Result
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code

METHOD: Final = "PollTask"

CLOSED: Final = "the worker has closed its side of the stream"
"""The message of the CANCELLED status that ends a half-closed stream.

LittleHorse's server never ends such a stream, and its workers log an error if one ends with OK. They expect CANCELLED.
"""

CANCEL_WAIT_S: Final = 1.0
"""How long to wait for gRPC to cancel a half-closed stream before sending its status.

The stream of a dead worker first looks half-closed. Sending it a status would be a quarter of the cost of ending the
stream, and thousands of streams can end together.
"""

JAVA: Final = "grpc-java"
"""In the user agent of LittleHorse's Java client, which sends results only to the address of its heartbeats."""


class PollHandler:
    """Serves the PollTask streams of one node."""

    def __init__(self, serving: Router, listener: Listener) -> None:
        self._serving, self._listener = serving, listener

    async def serve(self, requests: AsyncIterator[bytes], context: RpcContext) -> None:
        """Serves one stream until it ends."""
        result = await observed(METHOD, self._admitted(requests, context))
        if result.code is Code.OK:
            await context.abort(grpc.StatusCode.CANCELLED, CLOSED)
        await abort(context, result)

    async def _admitted(self, requests: AsyncIterator[bytes], context: RpcContext) -> Result:
        by = await caller(context, self._listener)
        refusal = await admit(self._serving, METHOD, by)
        if refusal is not None:
            return refusal
        result = await _Polls(self._serving, by, context).hold(requests)
        if result.code is Code.OK:
            await asyncio.sleep(CANCEL_WAIT_S)
        return result


class _Polls(WorkerStream):
    _task_def: str | None = None
    """The TaskDef that the worker was last authorised for."""
    _first: PollTaskRequest | None = None
    _worker: PollingWorker | None = None
    """Set while all polls equal the first, as those of LittleHorse's workers do. No other stream is put on standby."""
    _held = 0
    """The number of polls that are held back, because the worker is on standby."""

    @property
    @override
    def owed(self) -> int:
        return self.polls.outstanding + self._held

    @override
    async def hold(self, requests: AsyncIterator[bytes]) -> Result:
        try:
            return await super().hold(requests)
        finally:
            self._leave()

    @override
    async def on_message(self, raw: bytes) -> None:
        request = admission.read(PollTaskRequest, raw)
        check_poll(request)
        if request.task_def_id.name != self._task_def:
            await self.require(METHOD, request.SerializeToString())
            self._task_def = request.task_def_id.name
        if self._first is None:
            self._first, is_java = request, JAVA in headers_of(self._context).get("user-agent", "")
            standby = self._serving.tasks.standby
            self._worker = standby.join(self._by.tenant, request, self.wake_writer, has_one_address=is_java)
        elif request != self._first:
            self._leave()
            self._ask_held()
        if self._worker is None or self._worker.may_poll:
            self.polls.ask(request)
        else:
            self._held += 1

    @override
    async def write_all(self) -> None:
        while not (self._worker and self._worker.is_cut_off) and (delivery := self.polls.take()) is not None:
            if self._worker is not None and not self._worker.has_reported:
                self._serving.tasks.standby.on_delivery(self._worker, delivery.task_run_id, delivery.attempt_number)
            await self.write(delivery.response(), (delivery,))
        if self.is_half_closed:
            return
        if self._worker is None or self._worker.may_poll:
            self._ask_held()
        else:
            self._hold_back()

    def _hold_back(self) -> None:
        self._held += self.polls.outstanding
        unwritten = list(iter(self.polls.take, None))
        self.polls.withdraw()
        for delivery in unwritten:
            self.polls.give_back(delivery)

    def _ask_held(self) -> None:
        while self._held:
            assert self._first is not None
            self._held -= 1
            self.polls.ask(self._first)

    def _leave(self) -> None:
        if self._worker is not None:
            self._serving.tasks.standby.leave(self._worker, self.wake_writer)
            self._worker = None
