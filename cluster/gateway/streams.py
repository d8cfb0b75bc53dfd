"""Authorises the reader of a stream, and ends its call when the run has finished."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing
from typing import Final

from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.wf_run_pb2 import WfRun
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import DRAINING, Call
from konik.cluster.streams.exchange import RETRY_SECONDS, Wanted
from konik.statemachine.entry import Result
from konik.statemachine.queries.shared.stream_cursors import StreamPosition
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs.wf_runs import TERMINAL, refuse_erased
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds

RECHECK_SECONDS: Final = 30.0
"""How long a reader continues after it has lost its permission, or its credentials have expired."""

_PASSING: Final = frozenset((Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED))


async def read(
    router: Router, tenant: str, principal: str, request: ReadStreamRequest, recheck: Callable[[], Awaitable[object]]
) -> AsyncGenerator[StreamPieces]:
    """Yields the messages of ReadStream. Raises Rejection, also that of `recheck`, which is awaited periodically."""
    id = request.wf_run_id.SerializeToString(deterministic=True)
    wf_run = WfRun.FromString(body_of(await router.query(Call("GetWfRun", tenant, principal), id, None)))
    refuse_erased(wf_run)  # The buffers keep its pieces for some minutes.
    topic = tenant, keys.wf_run_text(wf_run.id)
    wanted = Wanted(topic, request.name, milliseconds(wf_run.start_time), StreamPosition(request.after, request.name))

    async def until_finished() -> None:
        """Without a leader it keeps asking, because the pieces need none."""
        while wf_run.status not in TERMINAL:
            result = await router.query(Call("AwaitWfRun", tenant, principal), id, RECHECK_SECONDS)
            if result.code is Code.OK:
                return
            if router.draining:
                body_of(DRAINING)
            if result.code in _PASSING:
                await asyncio.sleep(RETRY_SECONDS)
            elif result.code is not Code.DEADLINE_EXCEEDED:
                body_of(result)
            await recheck()

    ending = asyncio.create_task(until_finished())
    try:
        async with aclosing(router.streams.read(wanted, ending)) as messages:
            async for message in messages:
                yield message
    finally:
        # `cancel()` returns False for a task that has ended. asyncio would log its exception unless it is retrieved.
        if not ending.cancel() and not ending.cancelled():
            ending.exception()  # The reader has left before it could be told.


def body_of(result: Result) -> bytes:
    """Raises a refusal as a Rejection."""
    if result.code is not Code.OK:
        raise Rejection(result.code, result.message, retry_ms=result.retry_ms)
    return result.body
