"""Reads the body of a request, for every route. It decodes the body, and refuses one that is too slow or too large.

Each function raises CallRefused. The connection then discards the rest of the body.
"""

import asyncio
import zlib
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from http import HTTPStatus
from typing import Final

import grpc
from starlette.requests import Request

from konik.server.http.calls import GZIP, IDENTITY, CallRefused
from konik.server.http.connections import BYTES_PER_SECOND_MIN

BODY_BYTES_MAX: Final = 2 << 20
"""Parsing JSON of this size takes tens of milliseconds, during which the node does nothing else."""
LARGE_BODY_BYTES_MAX: Final = 12 << 20
"""For a request that can have a large value, which may be in Base64."""

LAG_SECONDS_MAX = 10.0
"""How far a body may fall behind BYTES_PER_SECOND_MIN. It allows for lost packets."""
PAUSE_SECONDS_MAX = 60.0
"""The longest pause that a body can earn by arriving faster."""

_PIECE_BYTES_MAX: Final = 256 << 10
_STEP_BYTES: Final = 16 << 10
"""The input of one step of decompression. With the limit of its output, a step takes about a millisecond."""
_GZIP_FORMAT: Final = 16 + zlib.MAX_WBITS
_OVERHEAD_BYTES_MAX: Final = 1 << 20
"""How much longer than twice its content gzip data may be. Without a limit, it could continue forever with none."""


def declared_size(request: Request) -> int:
    """Returns the size of the decoded body if the headers tell it, and otherwise 0."""
    return 0 if is_gzip(request) else int(request.headers.get("content-length", 0))


def is_gzip(request: Request, header: str = "content-encoding") -> bool:
    """Whether the header names gzip. Refuses any other coding."""
    named = ",".join(request.headers.getlist(header)).lower()
    codings = [coding for part in named.split(",") if (coding := part.strip()) not in ("", IDENTITY)]
    if codings not in ([], [GZIP], ["x-gzip"]):  # RFC 9110 makes these two the same.
        message = f"{header} {named[:100]} is not supported; use {GZIP} or {IDENTITY}"
        status = HTTPStatus.UNSUPPORTED_MEDIA_TYPE
        raise CallRefused(grpc.StatusCode.UNIMPLEMENTED, message, status=status, headers={"accept-encoding": GZIP})
    return bool(codings)


async def chunks(request: Request) -> AsyncGenerator[bytes]:
    """Yields the decoded body in pieces that are not empty. The caller must limit their total size."""
    arriving = _arriving(request)
    async with aclosing(_inflated(arriving) if is_gzip(request) else arriving) as pieces:
        async for piece in pieces:
            yield piece


def limited(request: Request, bytes_max: int) -> AsyncGenerator[bytes]:
    """Like `chunks`, with a limit on their total size."""
    _check_size(declared_size(request), bytes_max)
    return _within(chunks(request), bytes_max)


async def read(request: Request, bytes_max: int = BODY_BYTES_MAX) -> bytes:
    """Returns the whole decoded body."""
    return await _joined(limited(request, bytes_max))


async def decompressed(message: bytes, bytes_max: int = BODY_BYTES_MAX) -> bytes:
    """Decodes a message that is compressed inside its body."""

    async def whole() -> AsyncIterator[bytes]:
        yield message

    return await _joined(_within(_inflated(whole()), bytes_max))


async def _joined(pieces: AsyncGenerator[bytes]) -> bytes:
    body = bytearray()
    async for piece in pieces:
        body += piece
    return bytes(body)


async def _within(pieces: AsyncGenerator[bytes], bytes_max: int) -> AsyncGenerator[bytes]:
    size = 0
    async with aclosing(pieces):
        async for piece in pieces:
            size += len(piece)
            _check_size(size, bytes_max)
            yield piece


def _check_size(size: int, bytes_max: int) -> None:
    if size > bytes_max:
        message = f"a request has {bytes_max} bytes at most"
        raise CallRefused(grpc.StatusCode.RESOURCE_EXHAUSTED, message, status=HTTPStatus.REQUEST_ENTITY_TOO_LARGE)


async def _arriving(request: Request) -> AsyncGenerator[bytes]:
    """Yields the body as it was sent. Each byte earns time, and only waiting for the client uses time up."""
    loop = asyncio.get_running_loop()
    seconds_left = LAG_SECONDS_MAX
    async with aclosing(request.stream()) as stream:
        while True:
            deadline = loop.time() + seconds_left
            try:
                async with asyncio.timeout_at(deadline):
                    chunk = await anext(stream, b"")
            except TimeoutError:
                message = f"the body arrived too slowly; send at least {BYTES_PER_SECOND_MIN // 1000} kB/s"
                status = HTTPStatus.REQUEST_TIMEOUT
                raise CallRefused(grpc.StatusCode.DEADLINE_EXCEEDED, message, status=status) from None
            if not chunk:
                return
            seconds_left = min(deadline - loop.time() + len(chunk) / BYTES_PER_SECOND_MIN, PAUSE_SECONDS_MAX)
            yield chunk


async def _inflated(compressed: AsyncIterator[bytes]) -> AsyncGenerator[bytes]:
    """Decodes any number of gzip members, in steps between which the event loop runs."""
    member = None
    overhead = 0
    async for chunk in compressed:
        for start in range(0, len(chunk), _STEP_BYTES):
            rest = chunk[start : start + _STEP_BYTES]
            overhead += len(rest)
            while rest:
                member = zlib.decompressobj(_GZIP_FORMAT) if member is None or member.eof else member
                try:
                    piece = member.decompress(rest, _PIECE_BYTES_MAX)
                except zlib.error:
                    raise _invalid_gzip() from None
                rest = member.unused_data if member.eof else member.unconsumed_tail
                overhead -= 2 * len(piece)
                if piece:
                    yield piece
                await asyncio.sleep(0)
            if overhead > _OVERHEAD_BYTES_MAX:
                raise _invalid_gzip()
    if member is not None and not member.eof:
        raise _invalid_gzip()


def _invalid_gzip() -> CallRefused:
    return CallRefused(grpc.StatusCode.INVALID_ARGUMENT, "the request is not valid gzip data")
