"""ReadStream: sends a run's streamed pieces to one reader."""

from contextlib import aclosing
from functools import partial
from typing import Final

from konik.api.auth.callers import Listener, caller
from konik.api.pb.streams_pb2 import DESCRIPTOR, ReadStreamRequest
from konik.api.responses import RpcContext, abort, observed, write
from konik.cluster.gateway import streams
from konik.cluster.gateway.router import Router
from konik.statemachine.entry import Result, ok
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code

METHOD: Final = "ReadStream"
PATH: Final = f"/{DESCRIPTOR.services_by_name['Streams'].full_name}/{METHOD}"


class ReadHandler:
    """Serves the readers of one listener."""

    def __init__(self, serving: Router, listener: Listener) -> None:
        self._serving, self._listener = serving, listener

    async def serve(self, request: bytes, context: RpcContext) -> None:
        result = await observed(METHOD, self._send(request, context))
        if result.code is not Code.OK:
            await abort(context, result)

    async def _send(self, raw: bytes, context: RpcContext) -> Result:
        by = await caller(context, self._listener)
        request, recheck = admission.read(ReadStreamRequest, raw), partial(self._listener.identify, context)
        async with aclosing(streams.read(self._serving, by.tenant, by.principal, request, recheck)) as messages:
            async for message in messages:
                await write(context, message)
        return ok()
