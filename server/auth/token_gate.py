"""Refuses callers without a valid token before their request is read.

gRPC buffers a request until it is complete, however long that takes. Without this check, an unauthenticated caller
could fill a node's memory with requests that lack their last byte.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from time import perf_counter
from types import SimpleNamespace
from typing import Any, Final, cast, override

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest

from konik.server.auth.callers import Identify
from konik.server.responses import RpcContext, abort, caught
from konik.server.telemetry.metrics import CALLS
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Code

HEALTH_CHECK: Final = "/grpc.health.v1.Health/Check"
HEALTH_WATCH: Final = "/grpc.health.v1.Health/Watch"


async def authentication_error(identify: Identify, path: str, context: RpcContext) -> Result | None:
    """Returns the refusal for an unauthenticated caller and counts it for `path`. None if it is authenticated."""

    async def identified() -> Result:
        await identify(context)
        return ok()

    method, started = path.rpartition("/")[2], perf_counter()
    result = await caught(method, identified())
    if result.code is Code.OK:
        return None
    CALLS.observe(method, result.code.name, perf_counter() - started)
    return result


class TokenInterceptor(grpc.aio.ServerInterceptor):  # type: ignore[type-arg]  # generic in the stubs alone
    """Checks the token before every method of a listener that uses OAuth."""

    def __init__(self, identify: Identify) -> None:
        self._identify = identify

    @override
    async def intercept_service(
        self, continuation: Callable[[Any], Awaitable[Any]], handler_call_details: grpc.HandlerCallDetails
    ) -> Any:
        """Returns the method's handler, or a refusing one. That one is streaming, so gRPC buffers no request."""
        call, handler = handler_call_details, await continuation(handler_call_details)
        if handler is None:
            return None
        if call.method == HEALTH_CHECK:
            check = partial(_check_whole_server, handler.unary_unary)
            return grpc.stream_unary_rpc_method_handler(check, response_serializer=handler.response_serializer)
        if call.method == HEALTH_WATCH and handler.request_streaming:  # A pulse, whose handler checks its secret.
            return handler
        context = cast(RpcContext, SimpleNamespace(invocation_metadata=lambda: call.invocation_metadata))
        refusal = await authentication_error(self._identify, call.method, context)
        return handler if refusal is None else grpc.stream_unary_rpc_method_handler(partial(_refuse, refusal))


async def _check_whole_server(check: Callable[..., Awaitable[object]], unread: object, context: RpcContext) -> object:
    """Answers load balancers, which have no token. All services are equally healthy, so the request is unread."""
    return await check(HealthCheckRequest(), context)


async def _refuse(refusal: Result, unread: object, context: RpcContext) -> None:
    await abort(context, refusal)
