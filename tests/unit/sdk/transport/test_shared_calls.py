"""Concurrent starts or waits share a call, and each still has the outcome and the retries of a call of its own."""

import asyncio
from contextvars import ContextVar

import grpc
import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.starts_pb2 import AwaitWfRunsResponse, RunWfsRequest, RunWfsResponse
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import AlreadyExists, Client, NotFound
from konik.sdk.errors import ClientClosed
from konik.sdk.transport import shared_calls
from konik.server.responses import shortened
from konik.statemachine.rejection import Code

pytestmark = pytest.mark.asyncio


async def run_wf(request, _):
    return WfRun(id={"id": RunWfRequest.FromString(request).id}).SerializeToString()


async def serve(client, nodes, before=None, **refusals):
    """RunWfs awaits `before`, and refuses the runs with these ids. RunWf starts every run."""

    async def run_wfs(request, context):
        if before is not None:
            await before(context)
        outcomes = [
            refusals.get(RunWfRequest.FromString(each.request).id, {"wf_run": await run_wf(each.request, context)})
            for each in RunWfsRequest.FromString(request).starts
        ]
        return RunWfsResponse(outcomes=outcomes).SerializeToString()

    for node in nodes:
        node.answers |= {"RunWf": run_wf, "RunWfs": run_wfs}
    await client.get_wf_run("the-client-learns-the-time")


async def start(client, id, workflow="w"):
    return (await client.call("RunWf", RunWfRequest(wf_spec_name=workflow, id=id), WfRun)).id.id


async def start_all(client, ids):
    return await asyncio.gather(*(start(client, id) for id in ids), return_exceptions=True)


def batches(node):
    sent = (RunWfsRequest.FromString(request).starts for _, request, _ in node.named("RunWfs"))
    return sorted("".join(RunWfRequest.FromString(each.request).id for each in starts) for starts in sent)


def alone(node):
    return "".join(sorted(RunWfRequest.FromString(request).id for _, request, _ in node.named("RunWf")))


def commands(nodes):
    """Returns the different commands that a cluster would have seen."""
    return {
        (request, headers["konik-request-id"] + suffix, headers["konik-request-time"])
        for node in nodes
        for name, raw, headers in node.named("RunWf") + node.named("RunWfs")
        for request, suffix in (
            [(raw, "")]
            if name == "RunWf"
            else [(x.request, f"-{x.number}") for x in RunWfsRequest.FromString(raw).starts]
        )
    }


async def test_concurrent_starts_share_calls_of_limited_size(client, nodes, monkeypatch):
    monkeypatch.setattr(shared_calls, "CALLERS_MAX", 5)
    await serve(client, nodes)
    assert await start_all(client, "abcdefghijkl") == [*"abcdefghijkl"]
    assert (batches(nodes[0]), alone(nodes[0])) == (["abcde", "fghij", "kl"], "")


async def test_a_large_start_and_a_single_one_are_ordinary_calls(client, nodes):
    await serve(client, nodes)
    await asyncio.gather(start(client, "a"), start(client, "b", "w" * shared_calls.REQUEST_BYTES_MAX))
    assert (batches(nodes[0]), alone(nodes[0])) == ([], "ab")


async def test_each_start_continues_by_its_own_outcome(client, nodes):
    await serve(
        client,
        nodes,
        b={"code": Code.ALREADY_EXISTS, "message": "b exists"},
        c={"code": Code.RESOURCE_EXHAUSTED, "retry_ms": 700},
        d={"code": Code.DEADLINE_EXCEEDED},
        e={"code": Code.INVALID_ARGUMENT, "message": shortened("x" * 100, 50)},
    )
    a, b, *others = await start_all(client, "abcde")
    assert isinstance(b, AlreadyExists) and b.request == "RunWf" and "b exists" in str(b)
    assert [a, *others] == [*"acde"]
    assert (alone(nodes[0]), alone(nodes[1]), client.clock.slept) == ("ce", "d", [0.7])
    assert len(commands(nodes)) == 5


async def test_the_starts_of_a_lost_call_keep_their_ids_at_the_next_node(client, nodes):
    await serve(client, nodes, lambda context: context.abort(grpc.StatusCode.UNAVAILABLE, "lost"))
    assert await start_all(client, "abc") == [*"abc"]
    assert (alone(nodes[0]), alone(nodes[1]), len(commands(nodes))) == ("", "abc", 3)


@pytest.mark.parametrize("code", [grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED])
async def test_a_server_that_refuses_batches_gets_none_for_a_while(client, nodes, code):
    await serve(client, nodes, lambda context: context.abort(code, "no"))
    assert await start_all(client, "ab") + await start_all(client, "cd") == [*"abcd"]
    client.clock.now += shared_calls.UNSHARED_S
    await client.get_wf_run("a")
    assert await start_all(client, "ef") == [*"ef"]
    assert (batches(nodes[0]), len(commands(nodes))) == (["ab", "ef"], 6)


@pytest.mark.parametrize(("serving", "shared"), [("1/2", []), ("2/2", ["ab"])], ids=["is down", "has just failed"])
async def test_a_failed_partition_does_not_hold_the_starts_of_others(client, nodes, monkeypatch, serving, shared):
    async def name_partitions(_, context):
        context.set_trailing_metadata((("konik-time", "1"), ("konik-partitions", serving)))
        return b""

    monkeypatch.setattr(shared_calls, "STALL_S", 0.05)
    nodes[0].answers["GetWfRun"] = name_partitions
    await serve(client, nodes, lambda _: asyncio.Event().wait())
    assert await start_all(client, "ab") == [*"ab"]
    assert batches(nodes[0]) in ([], shared)  # A stalled call may be cancelled before it arrives.
    assert (alone(nodes[0]), len(commands(nodes))) == ("ab", 2)


async def test_callers_with_different_tokens_share_no_call(nodes):
    user = ContextVar("user", default="nobody")

    async def token():
        return user.get()

    async def start_as(name, id):
        user.set(name)
        await start(client, id)

    async with Client(nodes[0].address, token=token) as client:
        await serve(client, nodes)
        await asyncio.gather(*map(start_as, ["ada", "bob"] * 2, "abcd", strict=False))
    assert batches(nodes[0]) == ["ac", "bd"]


async def test_a_caller_that_leaves_does_not_disturb_the_others(client, nodes):
    async def cancel_b(_):
        b.cancel()

    await serve(client, nodes, cancel_b)
    a, b, c = (asyncio.create_task(start(client, id)) for id in "abc")
    await asyncio.sleep(0)
    a.cancel()
    assert (await c, batches(nodes[0])) == ("c", ["bc"])


async def test_the_call_ends_when_all_callers_have_left(client, nodes):
    ended = asyncio.Event()

    async def hold(context):
        context.add_done_callback(lambda _: ended.set())
        starting.cancel()
        await ended.wait()

    await serve(client, nodes, hold)
    starting = asyncio.create_task(start_all(client, "ab"))
    await asyncio.wait_for(ended.wait(), 15)


@pytest.mark.parametrize("iterations", [1, 2, 3])
async def test_closing_the_client_fails_its_starts(client, nodes, iterations):
    await serve(client, nodes)
    starts = [asyncio.create_task(start(client, id)) for id in "ab"]
    for _ in range(iterations):
        await asyncio.sleep(0)
    await client.close()
    assert [type(each) for each in await asyncio.gather(*starts, return_exceptions=True)] == [ClientClosed] * 2


def wait_for(client, ids):
    return [asyncio.create_task(client.call("AwaitWfRun", WfRunId(id=id), WfRun)) for id in ids]


def outcomes(by_index):
    return AwaitWfRunsResponse(outcomes=by_index).SerializeToString()


FINISHED = WfRun(id={"id": "finished"})


async def test_no_wait_is_held_up_by_a_slower_run(client, nodes):
    async def await_wf_runs(_, context):
        await context.write(outcomes({1: {"wf_run": FINISHED.SerializeToString()}}))
        await fast
        await context.write(outcomes({0: {"code": Code.NOT_FOUND}}))

    nodes[0].streams["AwaitWfRuns"] = await_wf_runs
    slow, fast = wait_for(client, "ab")
    with pytest.raises(NotFound):
        await slow
    assert (await fast, nodes[0].calls) == (FINISHED, [])


@pytest.mark.parametrize(("code", "next"), [(grpc.StatusCode.UNIMPLEMENTED, 0), (grpc.StatusCode.UNAVAILABLE, 1)])
async def test_the_waits_that_a_stream_leaves_unanswered_continue_alone(client, nodes, code, next):
    async def await_wf_runs(_, context):
        await context.write(outcomes({0: {"wf_run": FINISHED.SerializeToString()}}))
        await a
        await context.abort(code, "no")

    nodes[0].streams["AwaitWfRuns"] = await_wf_runs
    a, b = wait_for(client, "ab")
    assert [await a, await b] == [FINISHED, WfRun()]
    assert [WfRunId.FromString(request).id for _, request, _ in nodes[next].named("AwaitWfRun")] == ["b"]
