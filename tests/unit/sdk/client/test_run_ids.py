"""A start without an id takes the one that a node offers while a partition does not serve, and then keeps it."""

from contextlib import nullcontext

import grpc
import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import tracing
from konik.sdk.transport.connection import PARTITIONS_MAX_AGE_S
from tests.unit.sdk.conftest import NOW_MS

pytestmark = pytest.mark.asyncio


def serve(nodes, partitions, failures=0):
    """Makes the nodes say how many partitions serve. Returns the starts that arrive, of which the first ones fail."""
    starts, offered = [], iter(range(100))
    trailers = (("konik-time", NOW_MS), ("konik-partitions", partitions))

    async def version(_, context):
        offer = (("konik-run-id", f"offered-{next(offered)}"),) if partitions == "1/2" else ()
        context.set_trailing_metadata(trailers + offer)
        return b""

    async def start(request, context):
        starts.append(RunWfRequest.FromString(request))
        context.set_trailing_metadata(trailers)
        if len(starts) <= failures:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "the response is lost")
        return b""

    for node in nodes:
        node.answers |= {"GetServerVersion": version, "RunWf": start}
    return starts


async def test_each_start_gets_its_own_id_and_keeps_it_through_retries(nodes, client):
    starts = serve(nodes, "1/2", failures=2)
    for id in (None, "chosen", None):
        await client.run_wf("w", id=id)
    assert [start.id for start in starts] == ["offered-0"] * 3 + ["chosen", "offered-1"]


async def test_a_trace_travels_beside_an_offered_id(nodes, client, monkeypatch):
    starts, context = serve(nodes, "1/2"), f"{1:032x}-{2:016x}-01"
    monkeypatch.setattr(tracing, "start_span", lambda workflow: nullcontext(context))
    await client.run_wf("w")
    assert (starts[0].id, starts[0].trace_parent) == ("offered-0", f"00-{context}")


async def test_a_healthy_cluster_is_asked_only_by_a_client_that_was_idle(nodes, client, clock):
    starts = serve(nodes, "2/2")
    for idle_s in (0, 0, 0, PARTITIONS_MAX_AGE_S):
        clock.now += idle_s
        await client.run_wf("w")
    assert sum(len(node.named("GetServerVersion")) for node in nodes) == 2
    assert len(starts) == 4
