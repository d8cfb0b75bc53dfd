"""Why a server gives no answer is found out, whatever keeps it from one."""

import asyncio
import socket
from collections.abc import AsyncIterator, Iterator
from typing import Any

import grpc
import pytest
import pytest_asyncio
import trustme

from konik.sdk.transport import diagnosis
from konik.sdk.transport.diagnosis import no_answer
from tests.unit.sdk.conftest import GRPC

pytestmark = pytest.mark.asyncio


@pytest.fixture
def closed() -> Iterator[str]:
    """A port that nobody listens on, nor will."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        yield f"localhost:{taken.getsockname()[1]}"


@pytest_asyncio.fixture
async def with_tls() -> AsyncIterator[str]:
    """A server for clients that speak TLS."""
    issued = trustme.CA().issue_cert("localhost")
    pair = issued.private_key_pem.bytes(), issued.cert_chain_pems[0].bytes()
    server = GRPC.aio.server()
    port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([pair]))
    await server.start()
    yield f"localhost:{port}"
    await server.stop(None)


async def test_the_name(closed: str) -> None:
    found = await no_answer(["konik-1.invalid:2023"], encrypted=False)
    assert found == "no answer from konik-1.invalid:2023 (the host name does not resolve; check the spelling)"


async def test_the_port(closed: str) -> None:
    assert f"{closed} (nothing listens on this port" in await no_answer([closed], encrypted=False)


async def test_tls_on_one_side_alone(nodes: Any, with_tls: str) -> None:
    plain = nodes[0].address
    assert f"{with_tls} (it speaks TLS, and this client was given no" in await no_answer([with_tls], encrypted=False)
    assert f"{plain} (it does not speak TLS, and this client was given" in await no_answer([plain], encrypted=True)


async def test_tls_with_certificates_that_do_not_fit(with_tls: str) -> None:
    assert "check the certificates" in await no_answer([with_tls], encrypted=True)


async def test_something_else_behind_the_port(nodes: Any) -> None:
    assert "did not answer as a Konik node" in await no_answer([nodes[0].address], encrypted=False)


@pytest.mark.parametrize("encrypted", [False, True])
async def test_a_frozen_node_is_not_taken_for_another_protocol(
    monkeypatch: pytest.MonkeyPatch, encrypted: bool
) -> None:
    monkeypatch.setattr(diagnosis, "STEP_MAX_S", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        found = await no_answer([f"127.0.0.1:{frozen.getsockname()[1]}"], encrypted=encrypted)
    assert "accepts connections but says nothing" in found and "TLS" not in found


async def test_a_load_balancer_without_a_node_is_not_taken_for_a_port_without_tls() -> None:
    async with await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0) as balancer:
        found = await no_answer([f"127.0.0.1:{balancer.sockets[0].getsockname()[1]}"], encrypted=True)
    assert "closes connections without an answer" in found


async def test_a_proxy(monkeypatch: pytest.MonkeyPatch, closed: str) -> None:
    monkeypatch.setenv("http_proxy", "http://user:secret@proxy:3128")
    found = await no_answer(["konik-1.invalid:2023", closed], encrypted=False)
    assert "konik-1.invalid:2023 (the proxy in http_proxy cannot reach it" in found and "secret" not in found
    assert f"{closed} (nothing listens" in found, "no proxy is on the way to this machine"


async def test_servers_with_the_same_trouble_are_told_together(closed: str) -> None:
    found = await no_answer([closed, "konik-1.invalid:2023", "konik-2.invalid:2023"], encrypted=False)
    assert "konik-1.invalid:2023, konik-2.invalid:2023 (the host name does not resolve" in found
