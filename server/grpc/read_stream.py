"""ReadStream: sends a run's streamed pieces to one reader."""

from contextlib import aclosing
from functools import partial
from typing import Final

from konik.api.pb.streams_pb2 import DESCRIPTOR, ReadStreamRequest
from konik.cluster.gateway import streams
from konik.cluster.gateway.router import Router
from konik.server.auth.callers import Listener, caller
from konik.server.responses import RpcContext, write
from konik.statemachine.entry import Result, ok
from konik.statemachine.limits import admission

METHOD: Final = "ReadStream"
PATH: Final = f"/{DESCRIPTOR.services_by_name['Streams'].full_name}/{METHOD}"


async def send(serving: Router, listener: Listener, raw: bytes, context: RpcContext) -> Result:
    """Serves one reader until the run has finished."""
    by = await caller(context, listener)
    request, recheck = admission.read(ReadStreamRequest, raw), partial(listener.identify, context)
    async with aclosing(streams.read(serving, by.tenant, by.principal, request, recheck)) as messages:
        async for message in messages:
            await write(context, message)
    return ok()
