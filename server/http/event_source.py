"""Serves one stream to a browser's EventSource, at the address that GetStreamAddress has signed.

The address is the only credential, so pages of any origin may read it. An EventSource reconnects when a response ends,
and gives up at any status but 200. A passing problem is therefore an empty response, and a lasting one is 403.
"""

import json
import re
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, suppress
from functools import partial
from hmac import compare_digest
from typing import Final

from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response, StreamingResponse
from starlette.routing import Route

from konik.api.pb.streams_pb2 import (
    GetStreamAddressRequest,
    ReadStreamRequest,
    StreamAddress,
    StreamGrant,
    StreamPieces,
)
from konik.cluster.clock import SystemClock
from konik.cluster.gateway import streams
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.statemachine.limits import admission
from konik.statemachine.queries.shared.stream_cursors import StreamPosition
from konik.statemachine.queries.streams import PATH, claimed_by
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds

EVENTS: Final = "text/event-stream"
HEADERS: Final = {
    "access-control-allow-origin": "*",
    "access-control-allow-headers": "last-event-id",
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    "x-accel-buffering": "no",  # Otherwise nginx holds the events back.
}
RETRY: Final = "retry: 1000\n\n"
PATH_CHARACTERS_MAX: Final = 8_192

_PASSING: Final = frozenset((Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.DEADLINE_EXCEEDED))
_LINE_END: Final = re.compile(r"[\r\n]")


class EventSources:
    """The browsers that read streams at one port."""

    def __init__(self, serving: Router, readers_max: int) -> None:
        """`readers_max` keeps some of the port's connections free for other calls."""
        self._serving, self._readers_max, self._readers = serving, readers_max, 0

    @property
    def route(self) -> Route:
        return Route(PATH + "{address}", self._answer, methods=["GET", "OPTIONS"])

    async def _answer(self, request: Request) -> Response:
        if request.method != "GET":
            return Response(headers=HEADERS)
        after = request.headers.get("last-event-id") or request.query_params.get("after", "")
        try:
            StreamPosition(after)
        except Rejection as rejection:
            return PlainTextResponse(rejection.message, 400, HEADERS)
        try:
            grant = await self._verified(PATH + request.path_params["address"])
        except Rejection as rejection:
            if rejection.code in _PASSING:
                return Response(RETRY, headers=HEADERS, media_type=EVENTS)
            # One answer for every cause, because the caller is unknown.
            return PlainTextResponse("this address is invalid or has expired; ask for a new one", 403, HEADERS)
        return StreamingResponse(self._events(grant, after), headers=HEADERS, media_type=EVENTS)

    async def _verified(self, path: str) -> StreamGrant:
        """Raises Rejection."""
        if len(path) > PATH_CHARACTERS_MAX or (grant := claimed_by(path)) is None:
            raise Rejection(Code.PERMISSION_DENIED, "the address is malformed")
        await self._require_unexpired(grant)
        call = Call("GetStreamAddress", grant.tenant, grant.principal)
        request = admission.canonical(GetStreamAddressRequest, grant.request.SerializeToString())
        signed = StreamAddress.FromString(streams.body_of(await self._serving.query(call, request, None)))
        if not compare_digest(signed.path.encode(), path.encode()):
            raise Rejection(Code.PERMISSION_DENIED, "the signature is wrong")
        return grant

    async def _require_unexpired(self, grant: StreamGrant) -> None:
        """Cluster time lags by design, and the node's clock may be wrong. The later of the two decides."""
        if not (now_ms := self._serving.now_ms):
            raise Rejection(Code.UNAVAILABLE, "this node does not know the time yet")
        if max(now_ms, SystemClock().wall() * 1000) >= milliseconds(grant.request.expires_at):
            raise Rejection(Code.PERMISSION_DENIED, "the address has expired")

    async def _events(self, grant: StreamGrant, after: str) -> AsyncIterator[str]:
        """A refusal only ends the response. The browser reconnects, and is then told."""
        yield RETRY
        if self._readers >= self._readers_max:
            return
        request = ReadStreamRequest(wf_run_id=grant.request.wf_run_id, name=grant.request.name, after=after)
        recheck = partial(self._require_unexpired, grant)
        self._readers += 1
        try:
            with suppress(Rejection):
                messages = streams.read(self._serving, grant.tenant, grant.principal, request, recheck)
                async with aclosing(messages), aclosing(_encoded(request, messages)) as events:
                    async for event in events:
                        await recheck()
                        yield event
        finally:
            self._readers -= 1


async def _encoded(request: ReadStreamRequest, messages: AsyncIterator[StreamPieces]) -> AsyncGenerator[str]:
    run, writer = keys.wf_run_text(request.wf_run_id), None
    async for message in messages:
        events = []
        for item in message.items:
            task = json.dumps(f"{run}/{item.task_guid}")
            if item.task_guid != writer:
                writer = item.task_guid
                events.append(f"event: task\ndata: {task}\n\n")
            if item.is_reset:
                events.append(f"event: reset\ndata: {task}\nid: {item.cursor}\n\n")
            elif item.has_failed:
                events.append(f"event: failed\ndata: {task}\nid: {item.cursor}\n\n")
            elif item.missed:
                events.append(f"event: gap\ndata: {item.missed}\nid: {item.cursor}\n\n")
            else:  # Valid JSON means the same without line ends, and anything else must not add fields.
                events.append(f"data: {_LINE_END.sub(' ', item.json)}\nid: {item.cursor}\n\n")
        yield "".join(events) + ("event: end\ndata: null\n\n" if message.is_last else "") or ":\n\n"
