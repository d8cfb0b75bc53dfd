"""The server as a whole: its health, and its ports."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import grpc
import pytest
import pytest_asyncio
from grpc_health.v1 import health_pb2, health_pb2_grpc

from konik.cluster.config import load
from konik.server.grpc.methods import WIRE_SERVICE
from konik.server.listeners import Server
from tests.unit.server.conftest import FakeServing, routed

pytestmark = pytest.mark.asyncio

SERVING = health_pb2.HealthCheckResponse.SERVING
CALL_SECONDS_MAX = 5.0
CALLERS = 20
BUSY_SECONDS = 0.3


@asynccontextmanager
async def serving(port: int) -> AsyncIterator[Server]:
    members = {"a": {"peer": "127.0.0.1:1", "client": f"localhost:{port}"}}
    server = Server(routed(FakeServing()), load(cluster_id="c", node="a", data_dir=Path("/nowhere"), members=members))
    await server.start()
    try:
        yield server
    finally:
        await server.stop(0)


async def health(channel: grpc.aio.Channel, service: str = "") -> int:
    check = health_pb2_grpc.HealthStub(channel).Check
    answer = await check(health_pb2.HealthCheckRequest(service=service), timeout=CALL_SECONDS_MAX)
    return int(answer.status)


@pytest_asyncio.fixture
async def free_port(unused_tcp_port_factory: Callable[[], int]) -> int:
    return unused_tcp_port_factory()


async def test_a_node_that_serves_says_so_for_itself_and_for_the_service(free_port: int) -> None:
    async with serving(free_port), grpc.aio.insecure_channel(f"localhost:{free_port}") as channel:
        assert [await health(channel, service) for service in ("", WIRE_SERVICE)] == [SERVING, SERVING]
        with pytest.raises(grpc.aio.AioRpcError) as unknown:
            await health(channel, "another.Service")
        assert unknown.value.code() is grpc.StatusCode.NOT_FOUND


async def test_a_node_that_stops_says_so_to_who_watches(free_port: int) -> None:
    async with serving(free_port) as server, grpc.aio.insecure_channel(f"localhost:{free_port}") as channel:
        watch = health_pb2_grpc.HealthStub(channel).Watch(health_pb2.HealthCheckRequest(), timeout=CALL_SECONDS_MAX)
        assert (await watch.read()).status == SERVING
        stopping = asyncio.create_task(server.stop(CALL_SECONDS_MAX))
        assert (await watch.read()).status == health_pb2.HealthCheckResponse.NOT_SERVING
        watch.cancel()
        await stopping


async def test_calls_that_came_while_the_node_was_busy_are_answered_before_it_stops(free_port: int) -> None:
    with grpc.insecure_channel(f"localhost:{free_port}") as channel:
        check = partial(health_pb2_grpc.HealthStub(channel).Check.future, health_pb2.HealthCheckRequest())
        async with serving(free_port) as server:
            await asyncio.to_thread(check(wait_for_ready=True).result)
            calls = [check() for _ in range(CALLERS)]
            time.sleep(BUSY_SECONDS)  # the loop does something else, and sees none of them
            await server.stop(CALL_SECONDS_MAX)
            for call in calls:
                await asyncio.to_thread(call.result)


async def test_an_address_that_is_taken_is_named(free_port: int) -> None:
    async with serving(free_port):
        with pytest.raises(OSError, match=f"localhost:{free_port}, the address for clients, cannot be used"):
            async with serving(free_port):
                pass
