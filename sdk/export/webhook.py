"""Posts changes to an HTTP endpoint, signed and retried as the Standard Webhooks specification says."""

import asyncio
import base64
import random
import re
import ssl
from collections.abc import AsyncGenerator, Collection, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from http import HTTPStatus
from http.cookiejar import CookieJar, DefaultCookiePolicy
from typing import Final, NamedTuple, override
from urllib.parse import quote, urlsplit

import httpx2
from standardwebhooks.webhooks import Webhook as Signer

from konik.httpclient.proxies import proxy_for
from konik.httpclient.responses import failure_text, retry_after_s
from konik.sdk.client.changes import Change
from konik.sdk.clock import Clock, SystemClock
from konik.sdk.errors import SettingError
from konik.sdk.export.relay import ExportError, key_of
from konik.sdk.export.webhook_messages import body_of, type_of
from konik.sdk.logs import logger

log = logger(__name__)

BACKOFF_FIRST_S: Final = 1.0
BACKOFF_MAX_S: Final = 300.0
RETRY_AFTER_MAX_S: Final = 3_600.0
RESPONSE_BYTES_MAX: Final = 16 << 10

SECRET_BYTES: Final = range(24, 65)
OVERLOADED: Final = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.BAD_GATEWAY, HTTPStatus.GATEWAY_TIMEOUT)

_LEGAL_IN_TARGET: Final = "!$&'()*+,/:;=?@[]%"
_LONE_PERCENT: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")


class Endpoint(NamedTuple):
    """Where webhooks go, and how."""

    url: str
    signers: Sequence[Signer]
    types: Collection[str] | None
    """None selects all."""
    concurrency: int
    timeout_s: float


def signers_of(secrets: str, source: str) -> list[Signer]:
    """Parses secrets that are separated by whitespace. Raises SettingError, which never quotes one."""
    signers: list[Signer] = []
    for number, secret in enumerate(secrets.split(), 1):
        encoded = secret.removeprefix("whsec_")
        try:
            key = base64.b64decode(encoded + "=" * (-len(encoded) % 4), validate=True)
        except ValueError:
            key = b""
        if len(key) not in SECRET_BYTES:
            raise SettingError(
                f"secret {number} in {source} is not whsec_ followed by 24 to 64 bytes in base64; "
                "make one with: echo whsec_$(openssl rand -base64 32)"
            )
        signers.append(Signer(key))
    if not signers:
        raise SettingError(f"{source} has no signing secret; make one with: echo whsec_$(openssl rand -base64 32)")
    return signers


def origin_of(url: str) -> str:
    """Returns the URL without the parts that may hold credentials. Raises SettingError."""
    with suppress(ValueError, httpx2.InvalidURL):
        parts = urlsplit(url)
        # Reading `port` raises ValueError for one that is no number or is out of range.
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and _server_of(url).host:
            return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
    raise SettingError("the webhook's URL is not of the form https://HOST[:PORT]/PATH")


def _server_of(url: str) -> httpx2.URL:
    """Returns the URL without its path and its query."""
    parts = urlsplit(url)
    return httpx2.URL(f"{parts.scheme}://{parts.netloc}")


def target_of(url: str) -> bytes:
    """Returns the path and the query as they are written. Only what a request cannot hold is escaped.

    A signature in a URL covers its spelling, which httpx2 would normalise.
    """
    parts = urlsplit(url)
    target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    return quote(_LONE_PERCENT.sub("%25", target), safe=_LEGAL_IN_TARGET, errors="surrogateescape").encode()


class _Failure(NamedTuple):
    cause: str
    is_overloaded: bool = False
    """Whether all requests must pause, and not only this one."""
    retry_after_s: float = 0.0


class Webhook:
    """A `Destination` that confirms a change when the endpoint has answered it with a 2xx status."""

    def __init__(self, session: httpx2.AsyncClient, endpoint: Endpoint, tenant: str, clock: Clock) -> None:
        self._session, self._endpoint, self._tenant, self._clock = session, endpoint, tenant, clock
        self._origin = origin_of(endpoint.url)
        self._target = target_of(endpoint.url)
        self._slots = asyncio.Semaphore(endpoint.concurrency)
        self._latest: dict[str, asyncio.Task[None]] = {}
        """The last unfinished delivery of each key."""
        self._paused_until = clock.monotonic()
        self._gone: ExportError | None = None

    @override
    def __str__(self) -> str:
        return self._origin

    def send(self, change: Change) -> asyncio.Future[None] | None:
        if self._endpoint.types is not None and type_of(change) not in self._endpoint.types:
            return None
        key = key_of(change)
        self._latest[key] = delivery = asyncio.create_task(self._deliver(change, self._latest.get(key)))
        delivery.add_done_callback(partial(self._on_done, key))
        return delivery

    def _on_done(self, key: str, delivery: asyncio.Task[None]) -> None:
        if self._latest.get(key) is delivery:
            del self._latest[key]

    async def _deliver(self, change: Change, previous: asyncio.Task[None] | None) -> None:
        if previous is not None:
            await previous
        # A delivery keeps its slot between attempts, so an endpoint that is down gets few requests.
        async with self._slots:
            body, backoff_s = body_of(change, self._tenant), BACKOFF_FIRST_S
            while (failure := await self._attempt(change.id, body)) is not None:
                delay_s = max(failure.retry_after_s, backoff_s * random.uniform(0.5, 1))
                backoff_s = min(2 * backoff_s, BACKOFF_MAX_S)
                about = f"{type_of(change)} {change.id}"
                log.warning("%s has failed: %s %s; next attempt in %.0f s", about, self, failure.cause, delay_s)
                if failure.is_overloaded:
                    self._paused_until = max(self._paused_until, self._clock.monotonic() + delay_s)
                await self._clock.sleep(delay_s)

    async def _attempt(self, id: str, body: str) -> _Failure | None:
        """Posts once, after any pause. Raises ExportError once the endpoint has answered 410 to any request."""
        while (pause_s := self._paused_until - self._clock.monotonic()) > 0:
            await self._clock.sleep(pause_s)
        if self._gone is not None:
            raise self._gone
        now = datetime.now(UTC)
        headers = {
            "content-type": "application/json",
            "webhook-id": id,
            "webhook-timestamp": str(int(now.timestamp())),
            "webhook-signature": " ".join(signer.sign(id, now, body) for signer in self._endpoint.signers),
        }
        try:
            response = await self._post(body, headers)
        except TimeoutError:
            return _Failure(f"has not answered within {self._endpoint.timeout_s:g} s")
        except UnicodeError:
            raise ExportError(f"the URL at {self} is invalid; check its host name") from None
        except (httpx2.ConnectError, httpx2.ProxyError) as error:
            return _Failure(f"cannot be reached ({failure_text(error)})")
        except httpx2.RequestError as error:
            return _Failure(f"has sent no valid response ({failure_text(error)})")
        if response.is_success:
            return None
        if response.status_code == HTTPStatus.GONE:
            self._gone = ExportError(
                f"{self} has answered 410 Gone, so it wants no more webhooks; export to another URL, "
                "or delete the subscription with `konik subscription delete`"
            )
            raise self._gone
        delay_s = retry_after_s(response.headers.get("Retry-After"), RETRY_AFTER_MAX_S)
        hint = ", and redirects are not followed" if response.is_redirect else ""
        is_overloaded = delay_s is not None or response.status_code in OVERLOADED
        return _Failure(f"has answered {response.status_code}{hint}", is_overloaded, delay_s or 0.0)

    async def _post(self, body: str, headers: dict[str, str]) -> httpx2.Response:
        """Returns the response without its body. httpx2 logs only the origin, because the target is passed apart."""
        request = self._session.build_request(
            "POST", self._origin, content=body, headers=headers, extensions={"target": self._target}
        )
        async with asyncio.timeout(self._endpoint.timeout_s) as limit:
            response = await self._session.send(request, stream=True)
        async with aclosing(response):
            with suppress(httpx2.RequestError, TimeoutError):  # The status decides. Reading keeps the connection.
                async with asyncio.timeout_at(limit.when()), aclosing(response.aiter_raw()) as chunks:
                    async for _ in chunks:
                        if response.num_bytes_downloaded > RESPONSE_BYTES_MAX:
                            break
        return response


@asynccontextmanager
async def connect(endpoint: Endpoint, tenant: str, clock: Clock | None = None) -> AsyncGenerator[Webhook]:
    """Opens the pool of connections. It uses the proxy and the CAs that the environment names. Raises SettingError."""
    server = _server_of(endpoint.url)
    try:
        proxy = proxy_for(server)
    except ValueError as error:
        raise SettingError(str(error)) from None
    async with httpx2.AsyncClient(
        auth=(server.username, server.password) if server.userinfo else None,
        headers={"user-agent": "konik-export"},
        cookies=CookieJar(DefaultCookiePolicy(allowed_domains=())),
        proxy=proxy,
        verify=ssl.create_default_context(),
        trust_env=False,
        timeout=None,
        limits=httpx2.Limits(),  # No limits, because waiting for a connection would count towards the timeout.
    ) as session:
        yield Webhook(session, endpoint, tenant, clock or SystemClock())
