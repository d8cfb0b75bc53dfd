"""Authenticates callers by the tokens of an identity provider (OAuth 2, OpenID Connect).

A token is either verified with the provider's keys or introspected. The result is cached, so later calls cost a lookup.
"""

from collections.abc import Mapping
from hashlib import blake2b
from time import time
from typing import Any, Final, NamedTuple

import jwt

from konik.api.auth.claims import invalid_token, principal_name
from konik.api.auth.provider import Provider, ProviderFailed
from konik.api.responses import RpcContext
from konik.cluster.config import OAuth
from konik.statemachine.rejection import Code, Rejection

HEADER: Final = "authorization"
SCHEME: Final = "bearer"

CLOCK_SKEW_S: Final = 30
"""How much the provider's clock and this one may differ."""

CACHE_ENTRIES_MAX: Final = 10_000
CACHE_SECONDS_MAX: Final = 4 * 3600
"""How long a result is cached at most. A revoked token stays valid for that time."""

NO_EXPIRY_CACHE_SECONDS: Final = 60
"""How long an introspection result without `exp` is cached. RFC 7662 makes the claim optional."""


class _Cached(NamedTuple):
    principal: str
    until: float


class Tokens:
    """Authenticates the callers of one listener."""

    def __init__(self, settings: OAuth) -> None:
        self._settings, self._provider = settings, Provider(settings)
        self._known: dict[bytes, _Cached] = {}

    async def identify(self, context: RpcContext) -> str:
        """Returns the principal of the call's token.

        Raises Rejection: UNAUTHENTICATED for a missing or invalid token, and UNAVAILABLE if the provider has failed.
        """
        token = _token(context)
        digest = blake2b(token.encode(), digest_size=32).digest()
        known = self._known.get(digest)
        if known is None or known.until <= time():
            known = await self._check(token)
            self._known.pop(digest, None)
            if len(self._known) >= CACHE_ENTRIES_MAX:
                del self._known[next(iter(self._known))]  # the one that was checked first
            self._known[digest] = known
        return known.principal

    async def _check(self, token: str) -> _Cached:
        introspects = self._settings.client_id is not None
        try:
            claims = await (self._introspect(token) if introspects else self._verify(token))
        except ProviderFailed as failure:
            raise Rejection(Code.UNAVAILABLE, str(failure)) from None
        if introspects and "exp" not in claims:
            return _Cached(principal_name(claims, self._settings), time() + NO_EXPIRY_CACHE_SECONDS)
        expires = claims.get("exp")
        if not isinstance(expires, int | float) or not expires + CLOCK_SKEW_S > time():  # JSON may say NaN
            raise _unauthenticated("Token is not active")
        until = min(expires + CLOCK_SKEW_S, time() + CACHE_SECONDS_MAX)
        return _Cached(principal_name(claims, self._settings), until)

    async def _verify(self, token: str) -> Mapping[str, Any]:
        """Returns the claims of a token that the provider has signed for this cluster's audience."""
        try:
            id = jwt.get_unverified_header(token).get("kid")
            key = await self._provider.key(id)
            if key is None:
                raise invalid_token(f"{self._settings.issuer} has no key {id}")
            return jwt.decode(
                token,
                key.public_key,
                key.algorithms,
                audience=self._settings.audience,
                issuer=self._settings.issuer,
                leeway=CLOCK_SKEW_S,
            )
        except jwt.ExpiredSignatureError:
            raise _unauthenticated("Token is not active") from None
        except jwt.InvalidAudienceError:
            raise invalid_token(f"it is not for the audience {self._settings.audience}") from None
        except jwt.PyJWTError as error:
            raise invalid_token(f"{error}") from None

    async def _introspect(self, token: str) -> Mapping[str, Any]:
        """Returns the claims that the provider reports for an active token."""
        claims = await self._provider.introspect(token)
        if claims.get("active") is not True:
            raise _unauthenticated("Access token is not active")
        audience = claims.get("aud", self._settings.audience)  # not every provider names one
        if self._settings.audience not in (audience if isinstance(audience, list) else [audience]):
            raise invalid_token(f"it is not for the audience {self._settings.audience}")
        return claims


def _token(context: RpcContext) -> str:
    """Returns the call's token. `Bearer` is optional, because LittleHorse's Python client omits it."""
    given = ""
    for key, value in context.invocation_metadata() or ():
        if key == HEADER and isinstance(value, str):
            given = value.strip()
    scheme, _, rest = given.partition(" ")
    token = rest.strip() if scheme.lower() == SCHEME else given
    if not token:
        raise _unauthenticated("Token is empty")
    return token


def _unauthenticated(why: str) -> Rejection:
    return Rejection(Code.UNAUTHENTICATED, why)
