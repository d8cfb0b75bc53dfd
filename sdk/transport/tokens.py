"""Access tokens for programs: from an identity provider (OAuth 2 client credentials), or from a file."""

import asyncio
from collections.abc import Awaitable, Callable
from os import PathLike
from pathlib import Path
from threading import Lock
from time import monotonic

import grpc

from konik.api.inputs.documents import read_text
from konik.sdk.errors import TokenError
lazy from konik.sdk.transport.token_endpoint import TokenEndpoint

Token = str | Callable[[], Awaitable[str]]
"""A token, or an async function that returns a currently valid one."""

PAUSE_S = 1.0
"""The shortest wait after a failed token request. The provider's Retry-After header can extend it."""

EARLY_S = 30.0
"""A token is renewed this long before it expires, or at half its lifetime if that is later.

If the renewal fails, the token is used until it expires.
"""

FILE_REREAD_S = 10.0
"""How long the content of a token file is reused."""


class ClientCredentials:
    """Fetches, caches and renews the access token of one client. It can be called from any thread or event loop.

    `scope` is a space-separated list of scopes, which Okta and Entra ID require. Auth0 requires `audience`.
    """

    def __init__(
        self, url: str, client_id: str, client_secret: str, *, scope: str | None = None, audience: str | None = None
    ) -> None:
        # Authlib is slow to import, and few programs need it.
        self._endpoint = TokenEndpoint(url, client_id, client_secret, scope, audience)
        self._token = ""
        self._renew_at = self._expires_at = 0.0
        self._renewing = Lock()
        self._failure: TokenError | None = None
        self._retry_at = 0.0

    async def __call__(self) -> str:
        """Returns a valid token. Raises TokenError if none can be obtained."""
        now = monotonic()
        # While another caller renews a token that is still valid, this one uses it instead of waiting.
        is_being_renewed = self._renewing.locked() and now < self._expires_at
        if now >= self._renew_at and not is_being_renewed:
            await asyncio.to_thread(self._renew)
        return self._token

    def _renew(self) -> None:
        with self._renewing:
            now = monotonic()
            if now < self._renew_at:
                return  # Another thread has renewed it in the meantime.
            if self._failure is None or now >= self._retry_at:
                try:
                    self._token, lifetime_s = self._endpoint.fetch()
                    self._failure = None
                except TokenError as failure:
                    self._failure = failure
                    self._retry_at = monotonic() + max(PAUSE_S, self._endpoint.retry_after_s)
                else:
                    self._expires_at = now + lifetime_s
                    self._renew_at = self._expires_at - min(EARLY_S, lifetime_s / 2)
            # A failed renewal is no error while the previous token is valid.
            if self._failure is not None and now >= self._expires_at:
                raise self._failure.with_traceback(None)  # Otherwise the traceback grows with each raise.


class TokenFile:
    """Reads the access token from a file that another program renews, such as a Kubernetes projected volume."""

    def __init__(self, path: str | PathLike[str]) -> None:
        self._path = Path(path).expanduser()
        self._token, self._reread_at = "", float("-inf")

    async def __call__(self) -> str:
        """Raises TokenError if the file cannot be read, or holds no token."""
        if monotonic() >= self._reread_at:
            self._token, self._reread_at = self._read(), monotonic() + FILE_REREAD_S
        return self._token

    def _read(self) -> str:
        try:
            token = read_text(self._path).strip()
        except OSError as error:
            problem = f"cannot be read: {error.strerror}"
        except ValueError as error:
            problem = f"cannot be read: {error}"
        else:
            # The token goes into a gRPC header, which can carry only printable ASCII.
            if token and token.isascii() and token.isprintable():
                return token
            problem = "must hold one token on one line"
        # After the first token, the file is probably being replaced, so the call is retried.
        code = grpc.StatusCode.UNAVAILABLE if self._token else grpc.StatusCode.UNAUTHENTICATED
        raise TokenError(f"the token file {self._path} {problem}", code)
