"""The API over HTTP: unary and server-streaming calls of the Connect protocol, and server-sent events.

`POST /littlehorse.LittleHorse/GetWfRun` takes a message as JSON or as protobuf bytes. Metadata are headers, and gRPC's
trailers are headers that start with `trailer-`. With `Accept: text/event-stream`, the messages of a stream and the
changing results of a query are sent as events. Calls use the gRPC handlers, so authentication, permissions and errors
are the same. See https://connectrpc.com/docs/protocol.
"""

import asyncio
import base64
import json
import struct
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from contextlib import ExitStack, aclosing
from functools import partial
from typing import Any, Final, cast

import grpc
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from google.rpc.error_details_pb2 import BadRequest
from google.rpc.status_pb2 import Status
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Route
from starlette.types import Receive, Scope, Send

from konik.api.programs.http_routes import WAIT_SECONDS
from konik.cluster.replica.frontend import DRAINING
from konik.server.auth.callers import Identify, as_anonymous, tenant_of
from konik.server.auth.token_gate import authentication_error
from konik.server.grpc.methods import SERVICES
from konik.server.grpc.reflection import ADDITIONS, OWN_PACKAGE, wire_path
from konik.server.http import bodies
from konik.server.http.calls import (
    HEADERS,
    HTTP_STATUS,
    CallRefused,
    HttpContext,
    Trailers,
    content_type,
    until_disconnect,
)
from konik.server.http.capacity import UNLIMITED, PortCapacity
from konik.server.http.json_messages import InvalidJson, from_json, to_json
from konik.server.http.origins import SAME_ORIGIN, Origins
from konik.server.responses import DETAILS, STATUS_CODES, RpcContext
from konik.statemachine.entry import Result
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code

JSON, BINARY = "application/json", "application/proto"
JSON_STREAM = "application/connect+json"
STREAMED = JSON_STREAM, "application/connect+proto"

ENVELOPE: Final = struct.Struct(">BI")
"""The flags and the length that precede each message of a Connect stream."""
COMPRESSED, END_OF_STREAM = 1, 2

INLINE_BYTES_MAX: Final = 32 << 10
"""Larger messages are converted in a thread, so that the event loop keeps running."""

EVENTS: Final = "text/event-stream"
FOLLOWERS_MAX: Final = 50
"""The limit for live queries on one port, each of which is evaluated again after a change."""
KEEPALIVE_SECONDS = 15.0

PROTOCOL_VERSION: Final = "connect-protocol-version"
"""Connect clients send this header with every call."""

Serve = Callable[[bytes, RpcContext], Awaitable[bytes]]
"""Answers one method, from bytes to bytes."""

Stream = Callable[[bytes, RpcContext], Awaitable[None]]
"""Writes the answers of one method to the context."""

Follow = Callable[[bytes, RpcContext], AsyncGenerator[Result]]
"""Yields a query's result and every update of it, until the first refusal."""

SERVED: Final = SERVICES | {
    each.full_name: each for file in ADDITIONS if file.package == OWN_PACKAGE for each in file.services_by_name.values()
}
"""Every service that reflection lists, except gRPC's own."""
_METHODS: Final = {f"/{name}/{each.name}": each for name, service in SERVED.items() for each in service.methods}
_WAITING: Final = frozenset(
    path for path, method in _METHODS.items() if method.name.startswith(("Await", "GetOutcome"))
)
"""The methods that wait for a change of the state."""


class Connect:
    """Serves the RPCs of one listener over HTTP."""

    def __init__(
        self,
        served: Mapping[str, Any],
        followed: Mapping[str, Follow],
        identify: Identify = as_anonymous,
        origins: Origins = SAME_ORIGIN,
        capacity: PortCapacity = UNLIMITED,
    ) -> None:
        """`served` maps paths to gRPC handlers, and `followed` to live queries.

        `identify` runs before the body is read.
        """
        self._served: dict[str, Serve] = {
            path: handler.unary_unary for path, handler in served.items() if handler.unary_unary is not None
        }
        self._streams: dict[str, Stream] = {
            path: handler.unary_stream for path, handler in served.items() if handler.unary_stream is not None
        }
        self._followed, self._followers = followed, 0
        self._identify, self._origins = identify, origins
        self._capacity = capacity

    @property
    def route(self) -> Route:
        """One Starlette route for all methods."""
        return Route("/{service}/{method}", self, methods=["POST"])

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        with ExitStack() as held:
            response = await self._answer(Request(scope, receive), held)
            await response(scope, receive, send)

    async def _answer(self, request: Request, held: ExitStack) -> Response:
        """`held` keeps the call's capacity until the end of its response, which can be a stream."""
        try:
            if refusal := self._origins.refusal(request.headers):
                raise CallRefused(grpc.StatusCode.PERMISSION_DENIED, refusal)
            held.enter_context(self._capacity.request())
            return await self._call(request, held)
        except CallRefused as refused:
            if (kind := content_type(request)) in STREAMED:  # A Connect stream always has the HTTP status 200.
                return Response(_end_of_stream(refused), headers=_headers(()) | refused.headers, media_type=kind)
            return _refusal(refused)
        except ClientDisconnect:
            return Response(status_code=HTTP_STATUS[grpc.StatusCode.CANCELLED])  # the client never receives it

    async def _call(self, request: Request, held: ExitStack) -> Response:
        path = wire_path(request.scope["path"])
        method, serve, stream = _METHODS.get(path), self._served.get(path), self._streams.get(path)
        if method is None or (serve is None and stream is None):
            why = "no such method" if method is None else "a stream of requests, for which gRPC is needed"
            raise CallRefused(grpc.StatusCode.UNIMPLEMENTED, f"{path} is {why}")
        kind, wants_events = content_type(request), EVENTS in request.headers.get("accept", "")
        is_enveloped = stream is not None and kind in STREAMED
        if stream is not None and not wants_events and not is_enveloped:
            advice = f"send Accept: {EVENTS}, or use a Connect client"
            raise CallRefused(grpc.StatusCode.UNIMPLEMENTED, f"{path} answers with a stream; {advice}")
        if kind not in (JSON, BINARY) and not is_enveloped:
            return _unsupported_media_type(kind)
        context = HttpContext(request)
        if refusal := await authentication_error(self._identify, path, cast(RpcContext, context)):
            raise CallRefused(STATUS_CODES[int(refusal.code)], refusal.message)
        body = await _message(request, GetMessageClass(method.input_type))
        output = GetMessageClass(method.output_type)
        if is_enveloped or wants_events or path in _WAITING:
            held.enter_context(self._capacity.wait(tenant_of(cast(RpcContext, context))))
        if is_enveloped:
            return self._envelopes(path, body, context, kind, output)
        if wants_events:
            return await (self._follow if stream is None else self._stream)(path, body, context, output)
        assert serve is not None
        seconds = context.time_remaining()
        if path in _WAITING:
            context.wait_by_default(WAIT_SECONDS)
        answer = await until_disconnect(request, serve(body, cast(RpcContext, context)), seconds)
        if kind == JSON:
            answer = await _convert(answer, to_json, output)
        return Response(answer, headers=_headers(context.trailers), media_type=kind)

    def _envelopes(
        self, path: str, body: bytes, context: HttpContext, media_type: str, kind: type[Message]
    ) -> Response:
        """A Connect stream: one envelope for each message, and a last one with the error if there is one."""

        async def envelopes() -> AsyncIterator[bytes]:
            answers = _written(self._streams[path](body, cast(RpcContext, context)), context.written)
            try:
                async with aclosing(answers):
                    async for answer in answers:
                        yield _envelope(await _convert(answer, to_json, kind) if media_type == JSON_STREAM else answer)
            except CallRefused as refused:
                yield _end_of_stream(refused)
            else:
                yield _end_of_stream(None)

        return StreamingResponse(envelopes(), headers=_headers(()), media_type=media_type)

    async def _stream(self, path: str, body: bytes, context: HttpContext, kind: type[Message]) -> Response:
        """Sends each message as an event. A refusal before the first message becomes the HTTP response."""
        answers = _written(self._streams[path](body, cast(RpcContext, context)), context.written)
        first = await anext(answers, None)

        async def events() -> AsyncIterator[bytes]:
            async with aclosing(answers):
                if first is None:
                    return
                yield _event(await _convert(first, to_json, kind))
                try:
                    async for answer in answers:
                        yield _event(await _convert(answer, to_json, kind))
                except CallRefused as refused:
                    yield _event(_refusal(refused).body, "error")

        return StreamingResponse(events(), headers=_headers(()), media_type=EVENTS)

    async def _follow(self, path: str, body: bytes, context: HttpContext, kind: type[Message]) -> Response:
        """Sends the current result and each change as events. An initial refusal becomes the HTTP response."""
        follow = self._followed.get(path)
        if follow is None:
            raise CallRefused(grpc.StatusCode.UNIMPLEMENTED, f"{path} cannot be followed: only queries can")
        if self._followers >= FOLLOWERS_MAX:
            raise CallRefused(grpc.StatusCode.RESOURCE_EXHAUSTED, f"this port already has {FOLLOWERS_MAX} live queries")
        results = follow(body, cast(RpcContext, context))
        first = await anext(results, None)
        if first is None:
            raise CallRefused(grpc.StatusCode.UNAVAILABLE, DRAINING.message)
        if first.code is not Code.OK:
            await results.aclose()
            raise CallRefused(STATUS_CODES[int(first.code)], first.message)

        async def events() -> AsyncIterator[bytes]:
            self._followers += 1
            try:
                async with aclosing(_events(first, results, kind)) as found:
                    async for event in found:
                        yield event
            finally:
                self._followers -= 1

        return StreamingResponse(events(), headers=_headers(()), media_type=EVENTS)


async def _written(work: Awaitable[None], answers: asyncio.Queue[bytes]) -> AsyncGenerator[bytes]:
    """Yields the messages that `work` writes, and raises its error. Closing the generator cancels it."""
    working = asyncio.ensure_future(work)
    try:
        while not working.done():
            taking = asyncio.ensure_future(answers.get())
            await asyncio.wait((taking, working), return_when=asyncio.FIRST_COMPLETED)
            if taking.done():
                yield taking.result()
            else:
                taking.cancel()
        while not answers.empty():
            yield answers.get_nowait()
        await working
    finally:
        working.cancel()


async def _events(first: Result, results: AsyncIterator[Result], kind: type[Message]) -> AsyncGenerator[bytes]:
    """Yields an event for each changed result, and periodic comments that detect a lost connection."""
    last = first.body
    yield _event(await _convert(first.body, to_json, kind))
    following = asyncio.ensure_future(anext(results, None))
    try:
        while True:
            if not (await asyncio.wait((following,), timeout=KEEPALIVE_SECONDS))[0]:
                yield b":\n\n"
                continue
            result = following.result()
            if result is None:
                return
            if result.code is not Code.OK:
                yield _event(_refusal(CallRefused(STATUS_CODES[int(result.code)], result.message)).body, "error")
                return
            following = asyncio.ensure_future(anext(results, None))
            if result.body != last:
                last = result.body
                yield _event(await _convert(result.body, to_json, kind))
    finally:
        following.cancel()


def _event(data: bytes | memoryview, name: str = "") -> bytes:
    """Encodes one event. Clients call an unnamed event `message`."""
    return (f"event: {name}\n".encode() if name else b"") + b"data: " + bytes(data) + b"\n\n"


async def _message(request: Request, kind: type[Message]) -> bytes:
    """The request's message, serialised. Raises CallRefused."""
    media_type = content_type(request)
    bytes_max = bodies.LARGE_BODY_BYTES_MAX if admission.takes_large_values(kind) else bodies.BODY_BYTES_MAX
    body = await bodies.read(request, bytes_max)
    if media_type in STREAMED:
        may_be_compressed = bodies.is_gzip(request, "connect-content-encoding")
        flags, size = ENVELOPE.unpack_from(body) if len(body) >= ENVELOPE.size else (0, -1)
        if size != len(body) - ENVELOPE.size or flags not in (0, COMPRESSED if may_be_compressed else 0):
            raise CallRefused(grpc.StatusCode.INVALID_ARGUMENT, "the request is not exactly one Connect envelope")
        body = body[ENVELOPE.size :]
        if flags == COMPRESSED:
            body = await bodies.decompressed(body, bytes_max)
    if media_type not in (JSON, JSON_STREAM):
        return body
    # A generated client may be newer than this node. In a handwritten request, an unknown field is more likely a typo.
    convert = partial(from_json, ignore_unknown=PROTOCOL_VERSION in request.headers)
    try:
        return await _convert(body, convert, kind)
    except InvalidJson as error:
        raise CallRefused(grpc.StatusCode.INVALID_ARGUMENT, str(error)) from None


def _envelope(message: bytes, flags: int = 0) -> bytes:
    return ENVELOPE.pack(flags, len(message)) + message


def _end_of_stream(refused: CallRefused | None) -> bytes:
    return _envelope(json.dumps({} if refused is None else {"error": _error(refused)}).encode(), END_OF_STREAM)


async def _convert(given: bytes, convert: Callable[[bytes, type[Message]], bytes], kind: type[Message]) -> bytes:
    if len(given) <= INLINE_BYTES_MAX:
        return convert(given, kind)
    return await asyncio.to_thread(convert, given, kind)


def _headers(trailers: Trailers) -> dict[str, str]:
    kept = {f"trailer-{key}": value for key, value in trailers if isinstance(value, str)}
    return kept | HEADERS


def _refusal(refused: CallRefused) -> Response:
    """Connect clients take the code from the body, so the status can be more exact than the protocol's."""
    status = refused.status or HTTP_STATUS[refused.code]
    return JSONResponse(_error(refused), status, _headers(refused.trailers) | refused.headers)


def _unsupported_media_type(kind: str) -> Response:
    problem = f"the content type {kind} is not supported here" if kind else "the request has no content type"
    refused = CallRefused(grpc.StatusCode.INVALID_ARGUMENT, f"{problem}; send Content-Type: {JSON} or {BINARY}")
    return JSONResponse(_error(refused), 415, _headers(()) | {"accept-post": f"{JSON}, {BINARY}"})


def _error(refused: CallRefused) -> dict[str, object]:
    name = "canceled" if refused.code is grpc.StatusCode.CANCELLED else refused.code.name.lower()
    content: dict[str, object] = {"code": name, "message": refused.message}
    for key, value in refused.trailers:
        if key == DETAILS and isinstance(value, bytes):
            details, wrong = Status.FromString(value).details, BadRequest()
            if any(each.Unpack(wrong) for each in details):
                content["fields"] = [
                    {"path": field.field, "reason" if field.reason else "expected": field.description}
                    for field in wrong.field_violations
                ]
            content["details"] = [
                {"type": each.TypeName(), "value": base64.b64encode(each.value).decode().rstrip("=")}
                for each in details
            ]
    return content
