"""The ReadStream call, which continues from its cursor at another node if one fails."""

import asyncio
from collections.abc import AsyncGenerator, Generator
from typing import Any, Final, Never

import grpc
import grpc.aio

from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.sdk.errors import TokenError
from konik.sdk.transport.connection import (
    OWN_PATHS,
    Connection,
    by_key,
    discovery_of,
    explained,
    is_cancelled,
    retry_after_s,
)
from konik.sdk.transport.failover import ELSEWHERE, SILENCE_MAX_S, FailedTry, Pause, Try, attempts
from konik.sdk.transport.statuses import client_closed

METHOD: Final = "ReadStream"


async def read(
    client: Connection, request: ReadStreamRequest, idle_s: float, outage_s: float
) -> AsyncGenerator[StreamPieces]:
    """Yields each message that has items or is the last one. Ends early if none comes for `idle_s`.

    Raises a RequestError, which is Unavailable if no node has answered for `outage_s`.
    """
    clock = client.clock

    def tries() -> Generator[Try | Pause, FailedTry | None, Never]:
        return attempts(METHOD, client.servers.order(), clock.monotonic(), outage_s, client.chance)

    idle_until, step = clock.monotonic() + idle_s, next(policy := tries())
    while True:
        if isinstance(step, Pause):
            await clock.sleep(step.seconds)
            step = next(policy)
            continue
        if isinstance(server := await discovery_of(client).route(step), FailedTry):
            step = policy.send(server)
            continue
        call: Any = None
        has_answered, wait_s = False, step.timeout_s
        try:
            method = client.channel(server).unary_stream(
                OWN_PATHS[METHOD], ReadStreamRequest.SerializeToString, StreamPieces.FromString
            )
            call = method(request, metadata=await client.metadata())
            while isinstance(batch := await _next(call, wait_s), StreamPieces):
                has_answered = True
                if batch.items or batch.is_last:
                    request.after = batch.items[-1].cursor if batch.items else request.after
                    yield batch
                    idle_until = clock.monotonic() + idle_s
                wait_s = min(SILENCE_MAX_S, idle_until - clock.monotonic())
            if has_answered and clock.monotonic() >= idle_until:
                return
            failure = FailedTry(grpc.StatusCode.UNAVAILABLE, f"{server} has stopped sending", clock.monotonic())
        except grpc.aio.AioRpcError as error:
            delay_s = retry_after_s(by_key(error.trailing_metadata()))
            failure = FailedTry(error.code(), error.details() or "", clock.monotonic(), delay_s)
        except TokenError as error:
            failure = FailedTry(error.code, str(error), clock.monotonic())
        except asyncio.CancelledError:
            if is_cancelled():
                raise
            raise client_closed(METHOD) from None
        finally:
            if call is not None:
                call.cancel()
        if has_answered:  # The outage starts now. A token that has expired meanwhile is fetched again.
            step = next(policy := tries())
        else:
            if call is not None and failure.code in ELSEWHERE:
                client.servers.failed(server, failure.at)
            step = policy.send(explained(client, failure))


async def _next(call: Any, seconds: float) -> object:
    """Returns the next message, or something else at the end of the call or after that time."""
    try:
        async with asyncio.timeout(seconds):
            return await call.read()
    except TimeoutError:
        return None
