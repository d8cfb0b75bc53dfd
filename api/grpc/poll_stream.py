"""PollTask: the stream of LittleHorse's task workers. Each request asks for one task, and each response carries one."""

import asyncio
from collections.abc import AsyncIterator
from typing import Final

import grpc

from konik.api.auth.callers import Listener, caller
from konik.api.grpc.streams import WorkerStream
from konik.api.grpc.unary import admit
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.responses import RpcContext, abort, observed
from konik.cluster.gateway.router import Router
from konik.statemachine import admission
from konik.statemachine.commands.workers import check_poll
from konik.statemachine.entry import Result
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

    async def on_message(self, raw: bytes) -> None:
        request = admission.read(PollTaskRequest, raw)
        check_poll(request)
        if request.task_def_id.name != self._task_def:
            await self.require(METHOD, request.SerializeToString())
            self._task_def = request.task_def_id.name
        self.polls.ask(request)

    async def write_all(self) -> None:
        while (delivery := self.polls.take()) is not None:
            await self.write(delivery.response(), (delivery,))
