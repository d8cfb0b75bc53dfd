"""The HTTP port, where anybody may ask: the slow, and crowds, do not keep a probe from its answer."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
import pytest_asyncio

from konik.cluster.config.address import Address
from konik.cluster.replica.metrics import Measurements
from konik.server.http import connections, endpoints
from konik.server.http.server import Http
from konik.server.telemetry.metrics import NodeCollector, registry

pytestmark = pytest.mark.asyncio

NOTHING = NodeCollector("n1", Measurements({}, {}))

SECONDS_MAX = 10.0
LONG = 50 << 20
"""Bytes that no connection takes at once."""


@pytest_asyncio.fixture
async def address(tmp_path: Path, unused_tcp_port: int) -> AsyncIterator[Address]:
    config = SimpleNamespace(node="n1", data_dir=tmp_path)
    node: Any = SimpleNamespace(config=config, troubles=AsyncMock(return_value=[]))
    address = Address("127.0.0.1", unused_tcp_port)
    served = Http(
        address,
        endpoints.application(endpoints.node_pages(node, AsyncMock(return_value=registry(NOTHING)))),
        endpoints.WHAT,
        connections_max=10,
    )
    await served.start()
    yield address
    await served.stop()


async def answer(address: Address, request: bytes) -> bytes:
    """All that comes until the connection ends."""
    reader, writer = await asyncio.open_connection(*address)
    writer.write(request)
    found = b""
    async with asyncio.timeout(SECONDS_MAX):
        with contextlib.suppress(ConnectionError):
            while part := await reader.read(1 << 20):
                found += part
    writer.close()
    return found


async def test_who_does_not_finish_a_request_is_cut_off(address: Address, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "HEAD_SECONDS_MAX", 0.05)
    assert (await answer(address, b"GET /healthz HTTP/1.1\r\n")).startswith(b"HTTP/1.1 408 ")


async def test_who_does_not_read_the_answer_is_cut_off(address: Address, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "ANSWER_SECONDS_MAX", 0.05)
    monkeypatch.setattr(connections, "BYTES_PER_SECOND_MIN", 100 * LONG)
    monkeypatch.setattr(endpoints, "generate_latest", lambda metrics: bytes(LONG))
    reader, writer = await asyncio.open_connection(*address, limit=1)
    writer.write(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
    async with asyncio.timeout(SECONDS_MAX):
        while not writer.is_closing():  # as it is once the other side has reset the connection
            with contextlib.suppress(ConnectionError):
                writer.write(b".")
                await writer.drain()
            await asyncio.sleep(0.01)


async def test_a_probe_is_answered_while_a_crowd_says_nothing(address: Address) -> None:
    crowd = [asyncio.create_task(answer(address, b"")) for _ in range(50)]
    async with asyncio.timeout(SECONDS_MAX):
        while sum(each.done() for each in crowd) < 40:
            await asyncio.sleep(0)
    assert b"OK!" in await answer(address, b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    for each in crowd:
        each.cancel()
