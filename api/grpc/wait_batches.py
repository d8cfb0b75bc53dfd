"""Serves AwaitWfRuns: many waits for results in one call. Each is an ordinary AwaitWfRun."""

import asyncio
from typing import Final

from konik.api.auth.callers import Listener, caller
from konik.api.grpc import start_batches
from konik.api.pb.starts_pb2 import AwaitWfRunsRequest, AwaitWfRunsResponse
from konik.api.responses import RpcContext, abort, observed, write
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result, ok
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code

METHOD: Final = "AwaitWfRuns"
PATH: Final = f"/{start_batches.RPC.service}/{METHOD}"

_WAIT: Final = "AwaitWfRun"

RESPONSE_BYTES_MAX: Final = 1 << 20
"""A message that has reached this size takes no further run."""


class WaitBatches:
    """Answers the calls of AwaitWfRuns."""

    def __init__(self, serving: Router, listener: Listener) -> None:
        self._serving, self._listener = serving, listener

    async def serve(self, request: bytes, context: RpcContext) -> None:
        result = await observed(METHOD, self._send(request, context))
        if result.code is not Code.OK:
            await abort(context, result)

    async def _send(self, request: bytes, context: RpcContext) -> Result:
        by = await caller(context, self._listener)
        call, deadline_s = Call(_WAIT, by.tenant, by.principal, stale=by.stale), context.time_remaining()
        if (refusal := await self._serving.admit(call)) is not None:
            return refusal
        finished = asyncio.Queue[tuple[int, Result]]()

        async def wait(index: int, id: bytes) -> None:
            finished.put_nowait((index, await observed(_WAIT, self._serving.query(call, id, deadline_s))))

        ids = admission.read(AwaitWfRunsRequest, request).ids
        tasks = [asyncio.create_task(wait(index, id.SerializeToString())) for index, id in enumerate(ids)]
        try:
            response, size = AwaitWfRunsResponse(), 0
            for _ in tasks:
                index, result = await finished.get()
                start_batches.set_outcome(response.outcomes[index], result)
                size += len(result.body)
                if finished.empty() or size >= RESPONSE_BYTES_MAX:
                    await write(context, response)
                    response, size = AwaitWfRunsResponse(), 0
            return ok()
        finally:
            for task in tasks:
                task.cancel()
