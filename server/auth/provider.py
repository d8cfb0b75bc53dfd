"""The client for a listener's identity provider: its signing keys, token introspection, and the console's tokens.

Requests are cached and limited in number. After a failure they pause briefly, and callers get that failure at once.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from functools import cache, partial
from http import HTTPStatus
from pathlib import Path
from time import monotonic
from types import SimpleNamespace
from typing import Any, Final, NamedTuple, override
from urllib.parse import urlencode

import httpx2
import structlog
from authlib.oauth2 import OAuth2Client, OAuth2Error
from jwt import PyJWK, PyJWTError

from konik.api.inputs.documents import read_text
from konik.cluster.config import OAuth
from konik.cluster.peers.pem import client_context
from konik.httpclient.client_secrets import ClientSecret, rejects_client
from konik.httpclient.proxies import proxy_for
from konik.httpclient.responses import error_text, failure_text, json_object

RSA_ALGORITHMS: Final = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")

ALGORITHMS: Final = (*RSA_ALGORITHMS, "ES256", "ES384", "ES512", "EdDSA")
"""Only asymmetric algorithms: anyone who can read a shared secret could issue tokens."""

DISCOVERY: Final = "/.well-known/openid-configuration"

ANSWER_SECONDS_MAX: Final = 5.0
REQUESTS_MAX: Final = 20
"""The limit for concurrent requests. Further ones wait up to ANSWER_SECONDS_MAX for a slot."""

PAUSE_SECONDS: Final = 2.0
"""How long requests pause after the provider has failed."""

KEYS_SECONDS_MIN: Final = 1.0
"""The shortest interval between fetches for an unknown key id, which any caller can invent."""

KEYS_SECONDS_MAX: Final = 600.0
"""Older keys are fetched again before use, because the provider may have retired one."""

REFUSALS: Final = (HTTPStatus.BAD_REQUEST, HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)

PUBLIC_CLIENT: Final = httpx2.Auth()
"""The console has no secret. It names itself in the form, and this adds nothing to its requests."""

log = structlog.get_logger()


class SigningKey(NamedTuple):
    """A public key, and the algorithms that a token may use with it."""

    public_key: Any
    algorithms: tuple[str, ...]


def signing_keys(key_set: Mapping[str, Any]) -> dict[str | None, SigningKey]:
    """Returns the usable keys by key id. If there is only one, it also serves tokens that name no key."""
    entries = key_set.get("keys")
    keys: dict[str | None, SigningKey] = {}
    for entry in entries if isinstance(entries, list) else ():
        if isinstance(entry, dict) and (key := _signing_key(entry)) is not None:
            keys[entry.get("kid")] = key
    if len(keys) == 1:
        [keys[None]] = keys.values()
    return keys


def _signing_key(entry: dict[str, Any]) -> SigningKey | None:
    if entry.get("use", "sig") != "sig":
        return None
    try:
        key = PyJWK(entry)
    except PyJWTError, ValueError:
        return None
    if key.key_type == "RSA" and not entry.get("alg"):  # PyJWT would allow only RS256
        return SigningKey(key.key, RSA_ALGORITHMS)
    return SigningKey(key.key, (key.algorithm_name,)) if key.algorithm_name in ALGORITHMS else None


class ProviderFailed(Exception):
    """The provider is unreachable, or its response is invalid."""


class RequestRefused(ProviderFailed):
    """The provider works, but refuses one request. This starts no pause, because any caller can cause it."""

    def __init__(self, message: str, code: object, is_about_client: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.is_about_client = is_about_client


class _AsyncOAuthClient(OAuth2Client):
    """Authlib's client over an async function that posts. Its requests are therefore awaitable."""

    def __init__(self, post: Callable[..., Awaitable[httpx2.Response]]) -> None:
        super().__init__(SimpleNamespace(post=post))

    @override
    async def parse_response_token(self, resp: Awaitable[httpx2.Response]) -> Any:  # type: ignore[override]
        return super().parse_response_token(await resp)


class Provider:
    """The client for one identity provider."""

    def __init__(self, settings: OAuth) -> None:
        self._settings = settings
        self._metadata: dict[str, Any] = {}
        self._keys: dict[str | None, SigningKey] = {}
        self._fetched_at = -KEYS_SECONDS_MAX
        self._fetching = asyncio.Lock()
        self._questions = asyncio.Semaphore(REQUESTS_MAX)
        self._failure, self._failed_at = "", -PAUSE_SECONDS
        self._secret = ClientSecret(settings.client_id or "", "")

    async def key(self, id: str | None) -> SigningKey | None:
        """Returns the key with that id, or None. Without an id, returns the provider's only key.

        Raises ProviderFailed if the key is not cached and the keys cannot be fetched.
        """
        if self._is_due(id):
            async with self._fetching:
                if self._is_due(id):
                    await self._fetch_keys(needed=id not in self._keys)
        return self._keys.get(id)

    def _is_due(self, id: str | None) -> bool:
        age = monotonic() - self._fetched_at
        return age >= (KEYS_SECONDS_MAX if id in self._keys else KEYS_SECONDS_MIN)

    async def _fetch_keys(self, needed: bool) -> None:
        try:
            await self._discover()
            keys = signing_keys(await self._get(self._endpoint("jwks_uri")))
        except ProviderFailed:
            if needed:
                raise
            return  # keep using the cached keys
        if not keys:
            raise self._failed("it publishes no public key for signatures")
        self._keys = keys
        self._fetched_at = monotonic()

    async def introspect(self, token: str) -> dict[str, Any]:
        """Returns the provider's description of a token (RFC 7662). Raises ProviderFailed."""
        assert self._settings.client_id is not None and self._settings.client_secret_file is not None
        endpoint = await self.endpoint("introspection_endpoint")
        self._secret.secret = self._read_secret(self._settings.client_secret_file)
        try:
            return self._object_in(await self._oauth().introspect_token(endpoint, token, auth=self._secret))
        except RequestRefused as refusal:
            if refusal.is_about_client:
                raise self._failed(f"it rejects client_id or the client secret: {refusal}") from None
            raise

    async def exchange(self, client: str, code: str, verifier: str, address: str) -> dict[str, Any]:
        """Redeems a public client's authorization code, which was sent to `address`. Raises ProviderFailed."""
        return await self._token(client, "authorization_code", code=code, code_verifier=verifier, redirect_uri=address)

    async def refresh(self, client: str, refresh_token: str) -> dict[str, Any]:
        """Redeems a public client's refresh token. Raises RequestRefused if the login is over, or ProviderFailed."""
        request = partial(self._token, client, "refresh_token", refresh_token=refresh_token)
        try:
            return await request()
        except RequestRefused as refusal:
            if refusal.code != "invalid_request":
                raise
            # Entra ID needs the scope. Other providers refuse one that they have not granted.
            return await request(scope=self._settings.login_scope)

    async def revoke(self, client: str, refresh_token: str) -> None:
        """Revokes a public client's refresh token, if the provider can (RFC 7009). Raises ProviderFailed."""
        if not self._metadata:
            await self._discover()
        if "revocation_endpoint" in self._metadata:
            endpoint = self._endpoint("revocation_endpoint")
            form = urlencode({"client_id": client})
            await self._oauth().revoke_token(endpoint, refresh_token, "refresh_token", form, auth=PUBLIC_CLIENT)

    async def _token(self, client: str, grant: str, **form: str) -> dict[str, Any]:
        endpoint = await self.endpoint("token_endpoint")
        form |= {"grant_type": grant, "client_id": client}
        try:
            return dict(await self._oauth().fetch_token(endpoint, auth=PUBLIC_CLIENT, **form))
        except OAuth2Error as error:  # Some providers report errors with status 200.
            raise RequestRefused(f"{endpoint} gives no token: {error}", error.error) from None
        except TypeError, ValueError:
            raise self._failed(f"{endpoint} does not answer with a token") from None

    def _oauth(self) -> Any:
        """A client keeps its last token, so each request gets a new one."""
        return _AsyncOAuthClient(partial(self._request, "POST"))

    async def check(self) -> None:
        """Makes the requests that validating a token needs. Raises ProviderFailed if one of them fails."""
        if self._settings.client_id is None:
            await self._fetch_keys(needed=True)
        else:
            await self.introspect("konik-check")

    @property
    def metadata(self) -> Mapping[str, Any]:
        """The provider's discovery document. It is empty until the first request."""
        return self._metadata

    async def endpoint(self, name: str) -> str:
        """Returns a URL from the discovery document. Raises ProviderFailed."""
        if not self._metadata:
            await self._discover()
        return self._endpoint(name)

    async def _discover(self) -> None:
        issuer = self._settings.issuer
        found = await self._get(issuer.removesuffix("/") + DISCOVERY)
        if found.get("issuer") != issuer:
            raise self._failed(f"it calls itself {found.get('issuer')}, and `issuer` must say the same")
        self._metadata = found

    def _endpoint(self, name: str) -> str:
        found = self._metadata.get(name)
        if not isinstance(found, str):
            raise self._failed(f"it does not say its {name}")
        return found

    async def _get(self, url: str) -> dict[str, Any]:
        """Fetches the discovery document or the keys."""
        file = self._settings.discovery_token_file
        headers = {} if file is None else {"Authorization": f"Bearer {self._read_secret(file)}"}
        try:
            return self._object_in(await self._request("GET", url, headers=headers))
        except RequestRefused as refusal:
            raise self._failed(str(refusal)) from None

    def _read_secret(self, file: Path) -> str:
        """Reads the file for each request, because secrets are rotated while the node runs."""
        try:
            secret = read_text(file).strip()
        except (OSError, ValueError) as error:
            raise self._failed(f"{file} cannot be read: {error}") from None
        if not secret or "\n" in secret:
            raise self._failed(f"{file} must hold one secret on one line")
        return secret

    async def _request(self, method: str, url: str, **options: Any) -> httpx2.Response:
        """Sends a request with httpx2's options. Raises ProviderFailed unless it succeeds."""
        try:
            async with self._request_slot(), asyncio.timeout(ANSWER_SECONDS_MAX):
                tls = await asyncio.to_thread(_tls, self._settings.ca)
                proxy = proxy_for(httpx2.URL(url))
                async with httpx2.AsyncClient(proxy=proxy, verify=tls, trust_env=False, timeout=None) as session:
                    response = await session.request(method, url, follow_redirects=True, **options)
        except TimeoutError:
            raise self._failed(f"no answer within {ANSWER_SECONDS_MAX:.0f} s") from None
        except httpx2.RequestError as error:
            raise self._failed(f"it cannot be reached: {failure_text(error)}") from None
        except (httpx2.InvalidURL, OSError, ValueError) as error:
            raise self._failed(str(error)) from None
        if response.is_success:
            return response
        reason = f"{url} answers {response.status_code} {error_text(response)}"
        if response.status_code not in REFUSALS:
            raise self._failed(reason)
        raise RequestRefused(reason, (json_object(response) or {}).get("error"), rejects_client(response))

    def _object_in(self, response: httpx2.Response) -> dict[str, Any]:
        if (found := json_object(response)) is None:
            raise self._failed(f"{response.url} does not answer with a JSON object")
        return found

    @asynccontextmanager
    async def _request_slot(self) -> AsyncIterator[None]:
        """Waits for a request slot. A full queue starts no pause, because any caller can fill it with fake tokens."""
        self._respect_pause()
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await self._questions.acquire()
        except TimeoutError:
            raise ProviderFailed(
                f"too many requests are waiting for the identity provider {self._settings.issuer}"
            ) from None
        try:
            self._respect_pause()
            yield
        finally:
            self._questions.release()

    def _respect_pause(self) -> None:
        if monotonic() - self._failed_at < PAUSE_SECONDS:
            raise ProviderFailed(self._failure)

    def _failed(self, reason: str) -> ProviderFailed:
        """Starts a pause, logs the failure, and returns the exception to raise."""
        self._failure, self._failed_at = f"the identity provider {self._settings.issuer}: {reason}", monotonic()
        log.warning("identity provider has failed", issuer=self._settings.issuer, reason=reason)
        return ProviderFailed(self._failure)


_system_tls = cache(ssl.create_default_context)


def _tls(ca: Path | None) -> ssl.SSLContext:
    """Trusts the CAs in the file, which may be renewed while the node runs, or else those of the system. It blocks."""
    return _system_tls() if ca is None else client_context(ca)
