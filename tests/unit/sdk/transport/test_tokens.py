"""A program's token: asked for seldom, replaced in time, and without one everybody is told why."""

import asyncio
import json
import socket
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Client, DeadlineExceeded, TokenError, Unauthenticated
from konik.sdk.transport import tokens
from konik.sdk.transport.tokens import ClientCredentials
from tests.unit.sdk.conftest import Node

pytestmark = pytest.mark.asyncio

RUN = WfRun(id=WfRunId(id="r")).SerializeToString()


class Provider:
    """Answers with what `says` is, and writes down what it was asked."""

    def __init__(self) -> None:
        self.status, self.life_s = 200, 3600.0
        self.asked: list[tuple[str | None, str]] = []
        provider = self

        class Answering(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                form = self.rfile.read(int(self.headers["Content-Length"])).decode()
                provider.asked.append((self.headers["Authorization"], form))
                body = json.dumps(provider.says).encode()
                self.send_response(provider.status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Answering)
        self.url = f"http://127.0.0.1:{self.server.server_port}/token"

    @property
    def says(self) -> dict[str, object]:
        if self.status != 200:
            return {"error": "invalid_client", "error_description": "who is that?"}
        return {"access_token": f"token-{len(self.asked)}", "expires_in": self.life_s}


@pytest.fixture
def provider() -> Iterator[Provider]:
    provider = Provider()
    Thread(target=provider.server.serve_forever, args=(0.01,), daemon=True).start()
    yield provider
    provider.server.shutdown()
    provider.server.server_close()


class Time:
    def __init__(self) -> None:
        self.now = 1_000.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def time(monkeypatch: pytest.MonkeyPatch) -> Time:
    time = Time()
    monkeypatch.setattr(tokens, "monotonic", time)
    return time


@pytest.fixture
def token(provider: Provider, time: Time) -> ClientCredentials:
    return ClientCredentials(provider.url, "billing", "secret")


async def test_a_token_is_asked_for_once_and_replaced_shortly_before_its_end(
    provider: Provider, time: Time, token: ClientCredentials
) -> None:
    assert [await token(), await token()] == ["token-1"] * 2
    assert provider.asked == [("Basic YmlsbGluZzpzZWNyZXQ=", "grant_type=client_credentials")]
    time.now += 3_569
    assert await token() == "token-1"
    time.now += 1
    assert await token() == "token-2"


async def test_while_the_provider_fails_the_last_token_is_used_to_its_end(
    provider: Provider, time: Time, token: ClientCredentials
) -> None:
    await token()
    provider.status = 503
    time.now += 3_599
    assert await token() == "token-1"
    assert len(provider.asked) == 2
    time.now += 1
    with pytest.raises(TokenError, match="invalid_client: who is that?"):
        await token()
    provider.status = 200
    time.now += tokens.PAUSE_S
    assert await token() == "token-4"


async def test_a_provider_that_has_failed_is_left_alone_for_a_moment(
    provider: Provider, time: Time, token: ClientCredentials
) -> None:
    provider.status = 503
    for _ in range(10):
        with pytest.raises(TokenError):
            await token()
    assert len(provider.asked) == 1


async def test_a_call_without_a_token_is_not_made_and_says_why(
    provider: Provider, nodes: list[Node], token: ClientCredentials
) -> None:
    provider.status = 401
    async with Client(nodes[0].address, token=token) as client:
        with pytest.raises(Unauthenticated) as refused:
            await client.get_wf_run("r")
    assert refused.value.message == f"{provider.url} gives billing no token: 401 invalid_client: who is that?"
    assert len(provider.asked) == 1 and nodes[0].calls == []


async def test_a_call_waits_for_a_provider_that_is_away(
    provider: Provider, nodes: list[Node], clock: Any, time: Time, token: ClientCredentials
) -> None:
    async def answer(request: bytes, context: Any) -> bytes:
        return RUN

    async def sleep(seconds: float) -> None:
        provider.status = 200
        time.now += seconds + tokens.PAUSE_S

    provider.status, clock.sleep, nodes[0].answers["GetWfRun"] = 503, sleep, answer
    async with Client(nodes[0].address, token=token, clock=clock) as client:
        await client.get_wf_run("r")
    assert nodes[0].named("GetWfRun")[0][2]["authorization"] == "Bearer token-2"


async def test_a_token_that_does_not_come_ends_the_call_at_its_deadline(nodes: list[Node]) -> None:
    async def never() -> str:
        await asyncio.Event().wait()
        return "too late"

    async with Client(nodes[0].address, token=never, timeout_s=0.01) as client:
        with pytest.raises(DeadlineExceeded, match="no token was received within 0.01 s"):
            await client.get_wf_run("r")


async def test_a_provider_that_cannot_be_reached_is_named(time: Time) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/token"
        with pytest.raises(TokenError, match=f"{url} cannot be asked for a token: .*refused"):
            await ClientCredentials(url, "billing", "secret")()
