"""A client learns other nodes, and stays in the cluster that its configured address leads to."""

import asyncio

import grpc
import pytest
import pytest_asyncio
from google.protobuf.empty_pb2 import Empty

from konik.sdk import Client, Unavailable, Worker, task
from konik.sdk.transport.failover import DISTRUST_S
from konik.sdk.worker import poller
from tests.polling import until

pytestmark = pytest.mark.asyncio


@task
async def echo() -> None:
    pass


def refusing(code):
    return lambda request, context: context.abort(code, "refused")


DOWN = refusing(grpc.StatusCode.UNAVAILABLE)


def found(nodes, id):
    for node in nodes:
        node.cluster = " ".join([id, *(each.address for each in nodes if each is not node)])


@pytest_asyncio.fixture
async def call(nodes, clock):
    """Makes a call with a client that has only the first address, and returns the nodes that it has reached."""

    async def call():
        for node in nodes:
            node.calls.clear()
        await client.call("Whoami", Empty(), Empty, timeout_s=5)
        return [number for number, node in enumerate(nodes) if node.named("Whoami")]

    found(nodes, "own")
    nodes[0].leader = nodes[1].address
    async with Client(nodes[0].address, token="secret", clock=clock) as client:
        assert await call() == await call() == [0]
        yield call
        assert client.servers.addresses == (nodes[0].address,)


async def test_other_nodes_are_a_last_resort(nodes, call, clock):
    nodes[0].answers["Whoami"] = DOWN
    assert await call() == [0, 1] and await call() == [1]
    nodes[1].answers["Whoami"] = DOWN
    assert await call() == [1, 2]
    nodes[0].answers.clear()
    clock.now += DISTRUST_S
    assert await call() == [0]


@pytest.mark.parametrize("other", ["foreign", None])
async def test_another_cluster_gets_neither_the_call_nor_the_token(nodes, call, clock, other):
    nodes[0].answers["Whoami"] = DOWN
    assert await call() == [0, 1]
    nodes[1].cluster = other
    clock.now += 1
    assert await call() == [2]
    assert nodes[1].calls and not any("authorization" in headers for *_, headers in nodes[1].calls)


async def test_the_client_never_returns_to_the_cluster_from_before_a_restore(nodes, call):
    nodes[0].cluster = f"restored {nodes[1].address}"
    assert await call() == [0]
    nodes[0].answers["Whoami"] = DOWN
    with pytest.raises(Unavailable):
        await call()
    assert not nodes[1].named("Whoami") and not nodes[2].calls


async def test_the_id_outlasts_a_node_that_is_starting_but_not_a_cluster_without_one(nodes, call, clock):
    nodes[0].cluster = None
    await call()
    nodes[0].answers["Whoami"] = DOWN
    assert await call() == [0, 1]
    nodes[0].answers.clear()
    clock.now += 60
    await call()
    nodes[0].answers["Whoami"] = DOWN
    with pytest.raises(Unavailable):
        await call()


async def test_a_spare_that_refuses_the_caller_does_not_end_the_call(nodes, call):
    nodes[0].answers["Whoami"] = DOWN
    nodes[1].answers["Whoami"] = refusing(grpc.StatusCode.UNAUTHENTICATED)
    assert await call() == [0, 1, 2]


async def test_a_worker_polls_only_the_cluster_of_its_configured_address(nodes, serve, monkeypatch, caplog):
    monkeypatch.setattr(poller, "HEARTBEAT_S", 0.05)
    streams, _ = serve(nodes, nodes[1:])
    found(nodes[:2], "own")
    found(nodes[2:], "foreign")
    nodes[0].leader = nodes[1].address
    async with Client(nodes[0].address) as client, Worker(client, [echo]), asyncio.timeout(10):
        await streams[1].polled.wait()
        await until(lambda: f"{nodes[2].address} does not lead to the cluster" in caplog.text)
        found(nodes[:1], "restored")
        await streams[1].ended.wait()
        await streams[0].polled.wait()
    assert not streams[2].opened.is_set()
