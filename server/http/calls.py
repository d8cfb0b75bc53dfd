"""What Connect and the plain JSON routes share: the context of a request, and its refusal."""

import asyncio
from collections.abc import Awaitable, Mapping
from http import HTTPStatus
from typing import Final, NoReturn

import grpc
from starlette.requests import ClientDisconnect, Request

from konik.server.http.connections import CERTIFICATE

IDENTITY, GZIP = "identity", "gzip"
TIMEOUT: Final = "connect-timeout-ms"
HEADERS: Final = {"cache-control": "no-store", "x-content-type-options": "nosniff"}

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
    """The call has ended with a status. `status` is an HTTP status that says more than that of the code."""

    def __init__(
        self,
        code: grpc.StatusCode,
        message: str,
        trailers: Trailers = (),
        *,
        status: HTTPStatus | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(code, message)
        self.code, self.message, self.trailers = code, message, trailers
        self.status = status
        self.headers = dict(headers or {})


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

    def wait_by_default(self, seconds: float) -> None:
        """Gives the handler a deadline unless the caller has set one."""
        if self._ends_at is None:
            self._ends_at = asyncio.get_running_loop().time() + seconds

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
