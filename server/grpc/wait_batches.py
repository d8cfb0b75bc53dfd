"""Serves AwaitWfRuns: many waits for results in one call. Each is an ordinary AwaitWfRun."""

import asyncio
from typing import Final

from konik.api.pb.starts_pb2 import AwaitWfRunsRequest, AwaitWfRunsResponse
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Listener, caller
from konik.server.grpc import start_batches
from konik.server.responses import RpcContext, observed, write
from konik.statemachine.entry import Result, ok
from konik.statemachine.limits import admission

METHOD: Final = "AwaitWfRuns"
PATH: Final = f"/{start_batches.RPC.service}/{METHOD}"

_WAIT: Final = "AwaitWfRun"

RESPONSE_BYTES_MAX: Final = 1 << 20
"""A message that has reached this size takes no further run."""


async def send(serving: Router, listener: Listener, request: bytes, context: RpcContext) -> Result:
    """Answers one call with the outcome of each run, as the runs finish."""
    by = await caller(context, listener)
    call, deadline_s = Call(_WAIT, by.tenant, by.principal, stale=by.stale), context.time_remaining()
    if (refusal := await serving.admit(call)) is not None:
        return refusal
    finished = asyncio.Queue[tuple[int, Result]]()

    async def wait(index: int, id: bytes) -> None:
        finished.put_nowait((index, await observed(_WAIT, serving.query(call, id, deadline_s))))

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
