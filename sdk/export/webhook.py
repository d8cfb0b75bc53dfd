"""Posts changes to an HTTP endpoint, signed and retried as the Standard Webhooks specification says."""

import asyncio
import base64
import random
from collections.abc import AsyncGenerator, Collection, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import partial
from http import HTTPStatus
from typing import Final, NamedTuple
from urllib.parse import urlsplit

import aiohttp
from standardwebhooks.webhooks import Webhook as Signer

from konik.api.inputs.urls import as_written
from konik.sdk.client.changes import Change
from konik.sdk.clock import Clock, SystemClock
from konik.sdk.errors import SettingError
from konik.sdk.export.proxies import proxy_for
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
    with suppress(ValueError):
        parts = urlsplit(url)
        # Reading `port` raises ValueError for one that is no number or is out of range.
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and as_written(url).host:
            return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
    raise SettingError("the webhook's URL is not of the form https://HOST[:PORT]/PATH")


def retry_after_s(header: str | None) -> float | None:
    """Reads a Retry-After header, which has seconds or a date. None if it is missing or malformed."""
    if header is None:
        return None
    try:
        if header.isdecimal():
            delay_s = float(header)
        else:
            date = parsedate_to_datetime(header)
            delay_s = (date.replace(tzinfo=date.tzinfo or UTC) - datetime.now(UTC)).total_seconds()
    except (ValueError, OverflowError):
        return None
    return min(max(delay_s, 0.0), RETRY_AFTER_MAX_S)


class _Failure(NamedTuple):
    cause: str
    is_overloaded: bool = False
    """Whether all requests must pause, and not only this one."""
    retry_after_s: float = 0.0


class Webhook:
    """A `Destination` that confirms a change when the endpoint has answered it with a 2xx status."""

    def __init__(self, session: aiohttp.ClientSession, endpoint: Endpoint, tenant: str, clock: Clock) -> None:
        self._session, self._endpoint, self._tenant, self._clock = session, endpoint, tenant, clock
        self._origin, self._url = origin_of(endpoint.url), as_written(endpoint.url)
        self._proxy = proxy_for(self._url)
        self._slots = asyncio.Semaphore(endpoint.concurrency)
        self._latest: dict[str, asyncio.Task[None]] = {}
        """The last unfinished delivery of each key."""
        self._paused_until = clock.monotonic()
        self._gone: ExportError | None = None

    def __str__(self) -> str:
        return self._origin

    def send(self, change: Change) -> "asyncio.Future[None] | None":
        if self._endpoint.types is not None and type_of(change) not in self._endpoint.types:
            return None
        key = key_of(change)
        self._latest[key] = delivery = asyncio.create_task(self._deliver(change, self._latest.get(key)))
        delivery.add_done_callback(partial(self._on_done, key))
        return delivery

    def _on_done(self, key: str, delivery: "asyncio.Task[None]") -> None:
        if self._latest.get(key) is delivery:
            del self._latest[key]

    async def _deliver(self, change: Change, previous: "asyncio.Task[None] | None") -> None:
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
            async with self._session.post(
                self._url, data=body.encode(), headers=headers, proxy=self._proxy, allow_redirects=False
            ) as response:
                with suppress(aiohttp.ClientError, TimeoutError):  # The status decides. Reading keeps the connection.
                    await response.content.read(RESPONSE_BYTES_MAX)
        except TimeoutError:
            return _Failure(f"has not answered within {self._endpoint.timeout_s:g} s")
        except (aiohttp.InvalidURL, UnicodeError):
            raise ExportError(f"the URL at {self} is invalid; check its host name") from None
        except aiohttp.ClientConnectorError as error:
            return _Failure(f"cannot be reached ({error})")
        except aiohttp.ClientHttpProxyError as error:  # Its text has the proxy's password.
            return _Failure(f"cannot be reached (the proxy has answered {error.status})")
        except aiohttp.ClientError as error:  # Its text may have the whole URL.
            return _Failure(f"has sent no valid response ({type(error).__name__})")
        if 200 <= response.status < 300:
            return None
        if response.status == HTTPStatus.GONE:
            self._gone = ExportError(
                f"{self} has answered 410 Gone, so it wants no more webhooks; export to another URL, "
                "or delete the subscription with `konik subscription delete`"
            )
            raise self._gone
        delay_s = retry_after_s(response.headers.get("Retry-After"))
        hint = ", and redirects are not followed" if 300 <= response.status < 400 else ""
        is_overloaded = delay_s is not None or response.status in OVERLOADED
        return _Failure(f"has answered {response.status}{hint}", is_overloaded, delay_s or 0.0)


@asynccontextmanager
async def connect(endpoint: Endpoint, tenant: str, clock: Clock | None = None) -> AsyncGenerator[Webhook]:
    """Opens the pool of connections. It uses the proxy and the CAs that the environment names."""
    async with aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(limit=0),  # Waiting for a connection would count towards the timeout.
        timeout=aiohttp.ClientTimeout(total=endpoint.timeout_s),
        headers={"user-agent": "konik-export"},
        cookie_jar=aiohttp.DummyCookieJar(),
        auto_decompress=False,
    ) as session:
        yield Webhook(session, endpoint, tenant, clock or SystemClock())
