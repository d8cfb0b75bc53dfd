"""RunWfs: each start reaches the node as a RunWf of its own, and gets its own outcome."""

import asyncio

import grpc
import pytest

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.starts_pb2 import RunWfsRequest, RunWfsResponse
from konik.cluster.callers.proposer import QUEUE_FULL
from konik.server.grpc import start_batches
from konik.statemachine.entry import ClientId, ok, refused
from konik.statemachine.rejection import Code

pytestmark = pytest.mark.asyncio

ALLOWED, FORBIDDEN = (RunWfRequest(wf_spec_name=name).SerializeToString() for name in ("allowed", "forbidden"))
IDENTITY = (("konik-request-id", "batch"), ("konik-request-time", "1000"))


def batch(*requests):
    starts = [{"number": 10 + index, "request": each} for index, each in enumerate(requests)]
    return RunWfsRequest(starts=starts).SerializeToString()


async def outcomes(client, request, **options):
    body, _ = await client.call(start_batches.RPC.path, request, metadata=IDENTITY, **options)
    return [(Code(each.code), each.wf_run, each.retry_ms) for each in RunWfsResponse.FromString(body).outcomes]


async def test_each_start_is_checked_and_authorised_by_itself(serving, client):
    serving.forbidden, serving.answer = [FORBIDDEN], iter([ok(b"run"), QUEUE_FULL]).__next__
    assert await outcomes(client, batch(ALLOWED, FORBIDDEN, b"\xff", ALLOWED)) == [
        (Code.OK, b"run", 0),
        (Code.PERMISSION_DENIED, b"", 0),
        (Code.INVALID_ARGUMENT, b"", 0),
        (Code.RESOURCE_EXHAUSTED, b"", 500),
    ]
    assert [(call.method, call.client_id) for _, call, _, _ in serving.calls] == [
        ("RunWf", ClientId("batch-10", 1000)),
        ("RunWf", ClientId("batch-13", 1000)),
    ]


async def test_a_start_without_a_result_does_not_hide_the_others(serving, client, monkeypatch):
    monkeypatch.setattr(start_batches, "WAIT_SHARE", 0.001)
    serving.answer = iter([asyncio.Event().wait(), ok(b"run")]).__next__
    found = await outcomes(client, batch(ALLOWED, ALLOWED), timeout=30)
    assert found == [(Code.DEADLINE_EXCEEDED, b"", 0), (Code.OK, b"run", 0)]


async def test_the_longest_refusals_fit_into_one_answer(serving, client):
    serving.answer = lambda: refused(Code.INVALID_ARGUMENT, "x" * 5_000)
    assert len(await outcomes(client, batch(*[ALLOWED] * 1_000))) == 1_000


async def test_a_batch_above_the_limit_starts_nothing(serving, client):
    error = await client.refusal(start_batches.RPC.path, batch(*[ALLOWED] * 1_001))
    assert (error.code(), serving.calls) == (grpc.StatusCode.INVALID_ARGUMENT, [])
    assert await outcomes(client, batch()) == []
