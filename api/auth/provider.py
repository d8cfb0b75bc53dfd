"""The identity provider of a listener: the keys with which it signs tokens, and what it says of a token.

It is asked as seldom as can be, by few at a time, and after a failure not at all for a moment. Whoever needs its answer
meanwhile is told so at once.
"""

import asyncio
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from http import HTTPStatus
from time import monotonic
from typing import Any, Final

import aiohttp
import structlog
from jwt import PyJWK, PyJWKSet
from jwt.exceptions import PyJWTError

from konik.cluster.config import OAuth

DISCOVERY: Final = "/.well-known/openid-configuration"

ANSWER_SECONDS_MAX: Final = 5.0
QUESTIONS_MAX: Final = 20
"""How many may wait for the provider at once; others wait for them, no longer than for an answer."""

PAUSE_SECONDS: Final = 2.0
"""How long a provider that has failed is left alone."""

KEYS_SECONDS_MIN: Final = 1.0
"""A key that is not known makes the keys be fetched again, but no more often than this: anybody can invent one."""

KEYS_SECONDS_MAX: Final = 600.0
"""Older keys are fetched again before they are used, since the provider may have given one up."""

log = structlog.get_logger()


class ProviderFailed(Exception):
    """The provider cannot be reached, or does not say what it should."""


class Provider:
    """Asks one identity provider."""

    def __init__(self, settings: OAuth) -> None:
        self._settings = settings
        self._metadata: dict[str, Any] = {}
        self._keys: dict[str | None, PyJWK] = {}
        self._fetched_at = -KEYS_SECONDS_MAX
        self._fetching = asyncio.Lock()
        self._questions = asyncio.Semaphore(QUESTIONS_MAX)
        self._failure, self._failed_at = "", -PAUSE_SECONDS

    async def key(self, id: str | None) -> PyJWK | None:
        """The key of that name; None if the provider has no such key. Without a name, its only one.

        Raises:
            ProviderFailed: the key is not known, and the provider cannot say whether it has one.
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
            found = await self._ask(self._endpoint("jwks_uri"))
            keys = PyJWKSet.from_dict(found).keys
        except PyJWTError as error:
            raise self._failed(f"its keys cannot be read: {error}") from error
        except ProviderFailed:
            if needed:
                raise
            return  # the earlier keys hold
        self._keys = {key.key_id: key for key in keys}
        if len(keys) == 1:
            self._keys[None] = keys[0]
        self._fetched_at = monotonic()

    async def introspect(self, token: str) -> dict[str, Any]:
        """What the provider says of a token (RFC 7662). Raises ProviderFailed."""
        assert self._settings.client_id is not None and self._settings.client_secret_file is not None
        endpoint = await self.endpoint("introspection_endpoint")
        try:
            secret = self._settings.client_secret_file.read_text().strip()
        except OSError as error:
            raise self._failed(f"the secret for it cannot be read: {error}") from None
        who = b64encode(f"{self._settings.client_id}:{secret}".encode()).decode()
        return await self._ask(endpoint, headers={"Authorization": f"Basic {who}"}, data={"token": token})

    async def exchange(self, client: str, code: str, verifier: str, address: str) -> dict[str, Any]:
        """What the provider gives a public client for a code that it has sent to `address`. Raises ProviderFailed."""
        form = {"grant_type": "authorization_code", "client_id": client, "code": code, "redirect_uri": address}
        return await self._ask(await self.endpoint("token_endpoint"), data=form | {"code_verifier": verifier})

    async def endpoint(self, name: str) -> str:
        """The URL that the provider gives under that name. Raises ProviderFailed."""
        if not self._metadata:
            await self._discover()
        return self._endpoint(name)

    async def _discover(self) -> None:
        issuer = self._settings.issuer
        found = await self._ask(issuer.removesuffix("/") + DISCOVERY)
        if found.get("issuer") != issuer:
            raise self._failed(f"it calls itself {found.get('issuer')}, and `issuer` must say the same")
        self._metadata = found

    def _endpoint(self, name: str) -> str:
        found = self._metadata.get(name)
        if not isinstance(found, str):
            raise self._failed(f"it does not say its {name}")
        return found

    async def _ask(self, url: str, **form: Any) -> dict[str, Any]:
        """The object that it answers with; a form is posted."""
        try:
            async with self._turn(), asyncio.timeout(ANSWER_SECONDS_MAX), aiohttp.ClientSession() as session:
                async with session.request("POST" if form else "GET", url, **form) as response:
                    response.raise_for_status()
                    answer = await response.json(content_type=None)
        except TimeoutError:
            raise self._failed(f"no answer within {ANSWER_SECONDS_MAX:.0f} s") from None
        except aiohttp.ClientResponseError as error:
            if error.status == HTTPStatus.BAD_REQUEST:  # it is well, and anybody may send it something wrong
                raise ProviderFailed(f"the identity provider refuses this: {error.message}") from None
            raise self._failed(f"{url} answers {error.status} {error.message}") from None
        except (aiohttp.ClientError, ValueError) as error:
            raise self._failed(str(error)) from None
        if not isinstance(answer, dict):
            raise self._failed(f"{url} does not answer with a JSON object")
        return answer

    @asynccontextmanager
    async def _turn(self) -> AsyncIterator[None]:
        """Within this it may be asked. A long line is no failure of its own: anybody can invent tokens."""
        self._respect_pause()
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await self._questions.acquire()
        except TimeoutError:
            raise ProviderFailed(f"too many questions wait for the identity provider {self._settings.issuer}") from None
        try:
            self._respect_pause()
            yield
        finally:
            self._questions.release()

    def _respect_pause(self) -> None:
        if monotonic() - self._failed_at < PAUSE_SECONDS:
            raise ProviderFailed(self._failure)

    def _failed(self, reason: str) -> ProviderFailed:
        """Leaves the provider alone for a moment."""
        self._failure, self._failed_at = f"the identity provider {self._settings.issuer}: {reason}", monotonic()
        log.warning("identity provider has failed", issuer=self._settings.issuer, reason=reason)
        return ProviderFailed(self._failure)
