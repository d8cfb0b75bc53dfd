"""AwaitWfRuns: each wait reaches the node as an AwaitWfRun of its own, and is answered when it ends."""

import asyncio

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.starts_pb2 import AwaitWfRunsRequest, AwaitWfRunsResponse
from konik.server.grpc import wait_batches
from konik.statemachine.entry import ok
from konik.statemachine.rejection import Code

pytestmark = pytest.mark.asyncio


def wait_for(client, ids):
    request = AwaitWfRunsRequest(ids=[{"id": id} for id in ids]).SerializeToString()
    return client.channel.unary_stream(wait_batches.PATH, None, AwaitWfRunsResponse.FromString)(request)


def outcomes(response):
    return {index: (Code(each.code), each.wf_run) for index, each in response.outcomes.items()}


async def test_each_wait_is_authorised_by_itself_and_large_runs_get_their_own_messages(serving, client, monkeypatch):
    monkeypatch.setattr(wait_batches, "RESPONSE_BYTES_MAX", 3)
    serving.forbidden, serving.answer = [WfRunId(id="c").SerializeToString()], lambda: ok(b"run")
    assert [outcomes(each) async for each in wait_for(client, "abc")] == [
        {0: (Code.OK, b"run")},
        {1: (Code.OK, b"run")},
        {2: (Code.PERMISSION_DENIED, b"")},
    ]


async def test_a_running_run_delays_no_other_and_its_wait_ends_with_the_call(serving, client):
    ended = asyncio.Event()

    async def running():
        try:
            await asyncio.Event().wait()
        finally:
            ended.set()

    serving.answer = iter([running(), ok(b"run")]).__next__
    call = wait_for(client, "ab")
    assert outcomes(await call.read()) == {1: (Code.OK, b"run")}
    call.cancel()
    await asyncio.wait_for(ended.wait(), 15)
