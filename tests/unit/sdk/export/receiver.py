"""An endpoint on loopback that verifies webhooks with the specification's library."""

import asyncio
import base64
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from aiohttp import web
from standardwebhooks import Webhook

from konik.sdk.export import webhook
from konik.sdk.export.relay import Relay
from tests.unit.sdk.export.feeds import NAME

SECRET, OLD_SECRET = (f"whsec_{base64.b64encode(bytes([number]) * 32).decode()}" for number in (1, 2))


class Received(NamedTuple):
    id: str
    event: dict[str, Any]
    body: bytes
    headers: dict[str, str]
    path: str


class Receiver:
    """`answer` chooses the response to a verified request. None stands for 204."""

    def __init__(self, answer: Callable[[Received], Awaitable[web.Response | None]] | None) -> None:
        self.url = ""
        self.attempts: list[Received] = []
        self.accepted: list[Received] = []
        self._answer = answer

    async def on_request(self, request: web.BaseRequest) -> web.Response:
        body, headers = await request.read(), {name.lower(): value for name, value in request.headers.items()}
        assert (request.method, request.content_type) == ("POST", "application/json")
        received = Received(headers["webhook-id"], Webhook(SECRET).verify(body, headers), body, headers, request.path)
        self.attempts.append(received)
        if self._answer is not None and (response := await self._answer(received)) is not None:
            return response
        self.accepted.append(received)
        return web.Response(status=204)


@asynccontextmanager
async def receiving(answer: Any = None, port: int = 0, tls: ssl.SSLContext | None = None) -> AsyncIterator[Receiver]:
    receiver = Receiver(answer)
    runner = web.ServerRunner(web.Server(receiver.on_request, handler_cancellation=True, access_log=None))
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", port, ssl_context=tls).start()
        receiver.url = f"{'https' if tls else 'http'}://127.0.0.1:{runner.addresses[0][1]}/hooks"
        yield receiver
    finally:
        await runner.cleanup()


class SkippingClock:
    """Records each sleep, and skips it once `is_running` is set."""

    def __init__(self):
        self.now, self.sleeps, self.is_running = 0.0, [], asyncio.Event()
        self.is_running.set()

    def monotonic(self):
        return self.now

    async def sleep(self, seconds):
        self.sleeps.append(seconds)
        end = self.now + seconds
        await self.is_running.wait()
        self.now = max(self.now, end)


async def export(client, url, clock, secrets=SECRET, types=None, concurrency=8, timeout_s=30):
    endpoint = webhook.Endpoint(url, webhook.signers_of(secrets, "a test"), types, concurrency, timeout_s)
    async with asyncio.timeout(60), webhook.connect(endpoint, "default", clock) as destination:
        await Relay(destination).run(client.changes(NAME, follow=False))
