"""The client for a listener's identity provider: its signing keys, token introspection, and the console's tokens.

Requests are cached and limited in number. After a failure they pause briefly, and callers get that failure at once.
"""

import asyncio
import json
import ssl
from base64 import b64encode
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path
from time import monotonic
from typing import Any, Final, NamedTuple
from urllib.parse import quote_plus, urlsplit
from urllib.request import getproxies, proxy_bypass

import aiohttp
import structlog
from jwt import PyJWK, PyJWTError

from konik.api.inputs.documents import read_text
from konik.api.inputs.urls import as_written
from konik.cluster.config import OAuth
from konik.cluster.config.address import Address
from konik.cluster.peers.pem import require_peer_certificate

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
ERROR_CHARACTERS_MAX: Final = 500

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
    except (PyJWTError, ValueError):
        return None
    if key.key_type == "RSA" and not entry.get("alg"):  # PyJWT would allow only RS256
        return SigningKey(key.key, RSA_ALGORITHMS)
    return SigningKey(key.key, (key.algorithm_name,)) if key.algorithm_name in ALGORITHMS else None


class ProviderFailed(Exception):
    """The provider is unreachable, or its response is invalid."""


class RequestRefused(ProviderFailed):
    """The provider works, but refuses one request. This starts no pause, because any caller can cause it."""

    def __init__(self, message: str, is_about_client: bool, code: object = None) -> None:
        super().__init__(message)
        self.is_about_client, self.code = is_about_client, code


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
        self._prefers_plain_secret = False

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
        plain = self._settings.client_id, self._read_secret(self._settings.client_secret_file)
        # RFC 6749 requires form-encoded credentials, but some providers do not decode them.
        encoded = quote_plus(plain[0]), quote_plus(plain[1])
        attempts = list(dict.fromkeys((plain, encoded) if self._prefers_plain_secret else (encoded, plain)))
        while True:
            credentials = attempts.pop(0)
            headers = {"Authorization": f"Basic {b64encode(':'.join(credentials).encode()).decode()}"}
            try:
                description = await self._request(endpoint, headers=headers, data={"token": token})
            except RequestRefused as refusal:
                if not refusal.is_about_client:
                    raise
                if not attempts:
                    raise self._failed(f"it rejects client_id or the client secret: {refusal}") from None
            else:
                self._prefers_plain_secret = credentials != encoded
                return description

    async def exchange(self, client: str, code: str, verifier: str, address: str) -> dict[str, Any]:
        """Redeems a public client's authorization code, which was sent to `address`. Raises ProviderFailed."""
        form = {"grant_type": "authorization_code", "client_id": client, "code": code, "redirect_uri": address}
        return await self._request(await self.endpoint("token_endpoint"), data=form | {"code_verifier": verifier})

    async def refresh(self, client: str, refresh_token: str) -> dict[str, Any]:
        """Redeems a public client's refresh token. Raises RequestRefused if the login is over, or ProviderFailed."""
        form = {"grant_type": "refresh_token", "client_id": client, "refresh_token": refresh_token}
        endpoint = await self.endpoint("token_endpoint")
        try:
            return await self._request(endpoint, data=form)
        except RequestRefused as refusal:
            if refusal.code != "invalid_request":
                raise
            # Entra ID needs the scope. Other providers refuse one that they have not granted.
            return await self._request(endpoint, data=form | {"scope": self._settings.login_scope})

    async def revoke(self, client: str, refresh_token: str) -> None:
        """Revokes a public client's refresh token, if the provider can (RFC 7009). Raises ProviderFailed."""
        if not self._metadata:
            await self._discover()
        if "revocation_endpoint" in self._metadata:
            form = {"client_id": client, "token": refresh_token, "token_type_hint": "refresh_token"}
            await self._request(self._endpoint("revocation_endpoint"), data=form, needs_answer=False)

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
            return await self._request(url, headers=headers)
        except RequestRefused as refusal:
            raise self._failed(str(refusal)) from None

    def _read_secret(self, file: Path) -> str:
        """Reads the file for each request, because secrets are rotated while the node runs."""
        try:
            return read_text(file).strip()
        except (OSError, ValueError) as error:
            raise self._failed(f"{file} cannot be read: {error}") from None

    async def _request(
        self,
        url: str,
        headers: Mapping[str, str] | None = None,
        data: Mapping[str, str] | None = None,
        *,
        needs_answer: bool = True,
    ) -> dict[str, Any]:
        """Sends a GET request, or a POST request if there is `data`, and returns the JSON object in the response."""
        method = "GET" if data is None else "POST"
        try:
            async with self._request_slot(), asyncio.timeout(ANSWER_SECONDS_MAX), aiohttp.ClientSession() as session:
                async with session.request(
                    method, as_written(url), headers=headers, data=data, proxy=_proxy_for(url), ssl=self._tls()
                ) as response:
                    body = await response.read()
        except TimeoutError:
            raise self._failed(f"no answer within {ANSWER_SECONDS_MAX:.0f} s") from None
        except aiohttp.ClientHttpProxyError as error:  # its text has the proxy's URL, and so its password
            raise self._failed(f"the proxy answers {error.status} {error.message}") from None
        except (aiohttp.ClientError, OSError, ValueError) as error:
            raise self._failed(str(error)) from None
        answer = _json_object(body)
        if not response.ok:
            reason = f"{url} answers {response.status} {_error_text(answer, body) or response.reason}"
            if response.status not in REFUSALS:
                raise self._failed(reason)
            error_code = (answer or {}).get("error")
            is_about_client = response.status != HTTPStatus.BAD_REQUEST or error_code == "invalid_client"
            raise RequestRefused(reason, is_about_client, error_code)
        if answer is None and needs_answer:
            raise self._failed(f"{url} does not answer with a JSON object")
        return answer or {}

    def _tls(self) -> ssl.SSLContext | bool:
        """The `ssl` argument for aiohttp. True selects the system's CAs."""
        if self._settings.ca is None:
            return True
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        require_peer_certificate(context, self._settings.ca)
        return context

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


def _proxy_for(url: str) -> str | None:
    """The proxy that `https_proxy` and `no_proxy` select. aiohttp's `trust_env` would also send ~/.netrc passwords."""
    parts = urlsplit(url)
    proxy = getproxies().get(parts.scheme)
    # A proxy cannot reach this machine's loopback address.
    if proxy is None or Address(parts.hostname or "", 0).is_loopback or proxy_bypass(parts.netloc):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def _json_object(body: bytes) -> dict[str, Any] | None:
    try:
        parsed = json.loads(body)
    except ValueError:
        return None
    return parsed if isinstance(parsed, dict) else None


def _error_text(answer: Mapping[str, Any] | None, body: bytes) -> str:
    """The provider's explanation of an error response, as one short line."""
    fields = [str(answer[name]) for name in ("error", "error_description") if answer and name in answer]
    text = ": ".join(fields) or body.decode(errors="replace")
    return " ".join(text.split())[:ERROR_CHARACTERS_MAX]
