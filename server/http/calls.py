"""What Connect and the plain JSON routes share: the context of a request, its body, and the HTTP statuses."""

import asyncio
import gzip
import io
import zlib
from collections.abc import Awaitable, Mapping
from typing import Final, NoReturn

import grpc
from starlette.requests import ClientDisconnect, Request

from konik.server.http.server import CERTIFICATE

IDENTITY, GZIP = "identity", "gzip"
TIMEOUT: Final = "connect-timeout-ms"
HEADERS: Final = {"cache-control": "no-store", "x-content-type-options": "nosniff"}

BODY_BYTES_MAX: Final = 2 << 20
"""Parsing JSON of this size takes tens of milliseconds, during which the node does nothing else."""

HTTP_STATUS: Final[Mapping[grpc.StatusCode, int]] = {
    grpc.StatusCode.CANCELLED: 499,
    grpc.StatusCode.UNKNOWN: 500,
    grpc.StatusCode.INVALID_ARGUMENT: 400,
    grpc.StatusCode.DEADLINE_EXCEEDED: 504,
    grpc.StatusCode.NOT_FOUND: 404,
    grpc.StatusCode.ALREADY_EXISTS: 409,
    grpc.StatusCode.PERMISSION_DENIED: 403,
    grpc.StatusCode.RESOURCE_EXHAUSTED: 429,
    grpc.StatusCode.FAILED_PRECONDITION: 400,
    grpc.StatusCode.ABORTED: 409,
    grpc.StatusCode.OUT_OF_RANGE: 400,
    grpc.StatusCode.UNIMPLEMENTED: 501,
    grpc.StatusCode.INTERNAL: 500,
    grpc.StatusCode.UNAVAILABLE: 503,
    grpc.StatusCode.DATA_LOSS: 500,
    grpc.StatusCode.UNAUTHENTICATED: 401,
}

Trailers = tuple[tuple[str, str | bytes], ...]


class CallRefused(Exception):
    """The call has ended with a status."""

    def __init__(self, code: grpc.StatusCode, message: str, trailers: Trailers = ()) -> None:
        super().__init__(code, message)
        self.code, self.message, self.trailers = code, message, trailers


class HttpContext:
    """The part of gRPC's ServicerContext that the handlers use, implemented for an HTTP request."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self._ends_at: float | None = None
        self.written = asyncio.Queue[bytes](maxsize=1)
        self.trailers: Trailers = ()
        if TIMEOUT in request.headers:
            given = request.headers[TIMEOUT]
            if not given.isdecimal() or len(given) > 10:
                raise CallRefused(grpc.StatusCode.INVALID_ARGUMENT, f"{TIMEOUT} is a number of milliseconds")
            self._ends_at = asyncio.get_running_loop().time() + int(given) / 1000

    def invocation_metadata(self) -> list[tuple[str, str]]:
        return self._request.headers.items()

    def auth_context(self) -> dict[str, list[bytes]]:
        """Describes the client's certificate as gRPC does."""
        shown: dict[str, list[bytes]] = self._request.scope["state"].get(CERTIFICATE, {})
        return shown

    def peer(self) -> str:
        client = self._request.client
        return "" if client is None else f"{'ipv6:[%s]' if ':' in client.host else 'ipv4:%s'}:%d" % tuple(client)

    def time_remaining(self) -> float | None:
        return None if self._ends_at is None else max(0.0, self._ends_at - asyncio.get_running_loop().time())

    async def write(self, answer: bytes) -> None:
        """Returns once the caller has read the previous message."""
        await self.written.put(answer)

    def set_trailing_metadata(self, trailers: Trailers) -> None:
        self.trailers = trailers

    async def abort(self, code: grpc.StatusCode, details: str = "", trailing_metadata: Trailers = ()) -> NoReturn:
        raise CallRefused(code, details, trailing_metadata)


def content_type(request: Request) -> str:
    return request.headers.get("content-type", "").partition(";")[0].strip().lower()


async def read_body(request: Request) -> bytes:
    body = bytearray()
    async for part in request.stream():
        body += part
        _check_size(body)
    return bytes(body)


def decompressed(body: bytes) -> bytes:
    """Decompresses no more than the limit for a request allows. Raises CallRefused."""
    try:
        plain = gzip.GzipFile(fileobj=io.BytesIO(body)).read(BODY_BYTES_MAX + 1)
    except (OSError, EOFError, zlib.error):
        raise CallRefused(grpc.StatusCode.INVALID_ARGUMENT, "the request is not valid gzip data") from None
    _check_size(plain)
    return plain


def _check_size(body: bytes | bytearray) -> None:
    if len(body) > BODY_BYTES_MAX:
        raise CallRefused(grpc.StatusCode.RESOURCE_EXHAUSTED, f"a request has {BODY_BYTES_MAX} bytes at most")


async def until_disconnect(request: Request, work: Awaitable[bytes], seconds: float | None) -> bytes:
    """Returns the result of `work`. Cancels it if the caller disconnects or the timeout expires."""
    working = asyncio.ensure_future(work)
    leaving = asyncio.ensure_future(_wait_for_disconnect(request))
    try:
        await asyncio.wait((working, leaving), timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        if working.done():
            return working.result()
        if leaving.done():
            raise ClientDisconnect
        raise CallRefused(grpc.StatusCode.DEADLINE_EXCEEDED, f"the call did not finish within its {TIMEOUT}")
    finally:
        working.cancel()
        leaving.cancel()


async def _wait_for_disconnect(request: Request) -> None:
    while (await request.receive())["type"] != "http.disconnect":
        pass
