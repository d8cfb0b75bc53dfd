"""Converts results to gRPC responses: a status, a message, and a retry delay if retrying can help."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from time import perf_counter
from typing import Any, Final, NoReturn

import grpc
import structlog
from google.protobuf.any_pb2 import Any as AnyMessage
from google.protobuf.message import Message
from google.rpc.error_details_pb2 import BadRequest, RetryInfo
from google.rpc.status_pb2 import Status

from konik.server.telemetry.metrics import CALLS, CANCELLED
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code, Reason, Rejection, fields_of

INTERNAL: Final = "An unexpected internal error occurred; the log of the server has the details."

STATUS_CODES = {code.value[0]: code for code in grpc.StatusCode}
DETAILS = "grpc-status-details-bin"
REFUSED_BY_CLASS: Final = "REFUSED_BY_CLASS"
"""The `reason` of a field violation whose description is a class's reason, and not what is expected."""

MESSAGE_BYTES_MAX: Final = 7_000
"""The limit for an error message after gRPC's percent-encoding. Clients reject trailers over 8 KiB at random."""

RETRY_MESSAGE_BYTES_MAX: Final = 2_800
"""The same limit for an error with retry details, which repeat the message in base64."""

FIELDS_MESSAGE_BYTES_MAX: Final = 1_000
FIELDS_BYTES_MAX: Final = 3_400
"""How an error with wrong fields shares the same space."""

OMISSION: Final = " [...] "

RpcContext = grpc.aio.ServicerContext[Any, Any]

log = structlog.get_logger()


def handler[R](
    method: str, run: Callable[[R, RpcContext], Awaitable[Result]]
) -> Callable[[R, RpcContext], Awaitable[bytes]]:
    """Returns a gRPC handler that observes `run`, and ends the call with its refusal or returns its result's body."""

    async def serve(request: R, context: RpcContext) -> bytes:
        result = await observed(method, run(request, context))
        if result.code is not Code.OK:
            await abort(context, result)
        return result.body

    return serve


async def observed(method: str, work: Awaitable[Result]) -> Result:
    """Runs a call and records its metrics. An unexpected exception becomes INTERNAL, without its traceback."""
    result, _ = await timed(method, work)
    return result


async def timed(method: str, work: Awaitable[Result]) -> tuple[Result, float]:
    """Like `observed`, and also returns the duration in seconds."""
    started = perf_counter()
    status = CANCELLED
    try:
        result = await caught(method, work)
        status = result.code.name
    finally:
        seconds = perf_counter() - started
        CALLS.observe(method, status, seconds)
    return result, seconds


async def caught(method: str, work: Awaitable[Result]) -> Result:
    """The result of a call's work. A Rejection becomes a refusal, and any other exception INTERNAL."""
    try:
        return await work
    except Rejection as rejection:
        return refused(rejection.code, rejection.message, retry_ms=rejection.retry_ms)
    except Exception as error:
        log.error("unexpected error in a call", method=method, exc_info=error)
        return refused(Code.INTERNAL, INTERNAL)


DISCONNECTS = (grpc.RpcError, grpc.aio.InternalError, asyncio.InvalidStateError)
"""What a write raises if the caller has left, depending on when gRPC has noticed that."""


async def write(context: RpcContext, part: Message) -> None:
    """Writes one message of a stream, waiting for flow control."""
    try:
        await context.write(part.SerializeToString())
    except DISCONNECTS as error:
        raise asyncio.CancelledError from error  # the caller has disconnected


async def abort(context: RpcContext, result: Result, trailers: tuple[tuple[str, str | bytes], ...] = ()) -> NoReturn:
    """Ends the call with the status and message of a refusal."""
    message = shortened(result.message, RETRY_MESSAGE_BYTES_MAX if result.retry_ms else MESSAGE_BYTES_MAX)
    if result.retry_ms:
        trailers = (*trailers, (DETAILS, _status(result, message, _retry_info(result))))
    elif fields := fields_of(result.code, result.body):
        message = shortened(message, FIELDS_MESSAGE_BYTES_MAX)
        trailers = (*trailers, (DETAILS, _status(result, message, _bad_request(fields))))
    try:
        await context.abort(STATUS_CODES[int(result.code)], message, trailers)
    except grpc.aio.AbortError as error:
        _forget_traceback(error)
        raise
    raise AssertionError("abort returns")


def shortened(message: str, bytes_max: int) -> str:
    """Cuts the middle out of a message that is too long. Messages often quote a value and name the cause after it."""
    if len(message) <= bytes_max and _fitting(message, bytes_max) == len(message):
        return message
    half = (bytes_max - len(OMISSION)) // 2
    return message[: _fitting(message, half)] + OMISSION + message[-_fitting(reversed(message), half) :]


def _fitting(characters: Iterable[str], bytes_max: int) -> int:
    """Counts the leading characters that fit into `bytes_max` bytes of the grpc-message header."""
    count = 0
    for character in characters:
        bytes_max -= 1 if " " <= character <= "~" and character != "%" else 3 * len(character.encode())
        if bytes_max < 0:
            break
        count += 1
    return count


def _forget_traceback(error: Exception) -> None:
    """Clears the error's traceback once the call has ended.

    gRPC keeps the error with the call, and the traceback refers to the call and its request. Each refusal would leave a
    reference cycle, and collecting those pauses the whole node.
    """
    call = asyncio.current_task()
    assert call is not None
    call.add_done_callback(lambda _: error.with_traceback(None))


def _retry_info(result: Result) -> RetryInfo:
    """Builds the RetryInfo that makes LittleHorse's clients retry by themselves. Only for transient errors."""
    retry = RetryInfo()
    retry.retry_delay.FromMilliseconds(result.retry_ms)
    return retry


def _bad_request(fields: Mapping[str, str]) -> BadRequest:
    """Has as many of the fields as fit into a trailer."""
    detail = BadRequest()
    for path, expected in fields.items():
        reason = REFUSED_BY_CLASS if isinstance(expected, Reason) else ""
        detail.field_violations.add(field=path, description=expected, reason=reason)
    while detail.ByteSize() > FIELDS_BYTES_MAX:
        del detail.field_violations[-1]
    return detail


def _status(result: Result, message: str, detail: Message) -> bytes:
    packed = AnyMessage()
    packed.Pack(detail)
    status = Status(code=int(result.code), message=message, details=[packed])
    return bytes(status.SerializeToString())
