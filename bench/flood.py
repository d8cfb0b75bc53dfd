"""A process that plays thousands of clients until it is killed, so that they end by losing their connections.

    python -m konik.bench.flood KIND CALLERS TENANT WORKFLOW HOST:PORT…
    python -m konik.bench.flood idle WORKERS HOST:PORT…

In a flood, each caller calls again as soon as it has an answer. A refused caller waits for the retry delay in the
refusal, as LittleHorse's clients do. Idle workers only hold their PollTask streams open.
"""

import asyncio
import itertools
import sys
from collections.abc import Awaitable, Callable, Sequence
from enum import StrEnum
from typing import Any

import grpc.aio
import uvloop

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.bench.load import RawClient
from konik.bench.programs import burn
from konik.bench.workers import WORKER
from konik.sdk.transport.connection import SERVICE, by_key, retry_after_s

CALLERS_PER_CONNECTION = 100
PAUSE_S = 0.1
"""The pause after a refusal that has no retry delay."""
STAY_S = 1.0
"""How long a worker's stream is open."""
COMPUTING_CALLERS_MAX = 8
"""The callers that start programs. More would only lengthen the tenant's backlog, which outlasts the flood."""

OPENED_AT_ONCE = 100


class Kind(StrEnum):
    """What the tenant floods the cluster with."""

    CALLS = "calls"
    SEARCHES = "searches"
    STREAMS = "streams"
    PROGRAMS = "programs"
    """Runs that only compute."""


async def _run(wire: RawClient, node: str, workflow: str) -> None:
    request = RunWfRequest(wf_spec_name=workflow, variables={"key": VariableValue(str="flood")})
    await wire.call(node, "RunWf", request.SerializeToString())


async def _search(wire: RawClient, node: str, workflow: str) -> None:
    await wire.call(node, "SearchWfRun", SearchWfRunRequest(wf_spec_name=workflow).SerializeToString())


async def _poll(wire: RawClient, node: str, _: str) -> None:
    """Simulates a worker that connects, polls once and soon disconnects."""
    stream = wire.stream(node, SERVICE + "PollTask")
    await stream.write(WORKER.SerializeToString())  # Or the timeout could cancel a stream that no node has seen.
    try:
        async with asyncio.timeout(STAY_S):
            await stream.read()
    except TimeoutError:
        stream.cancel()


async def _compute(wire: RawClient, node: str, _: str) -> None:
    """Starts a run that only computes, and waits for its end."""
    request = burn.request("flood")
    run = WfRun.FromString(await wire.call(node, "RunWf", request.SerializeToString()))
    while run.status == LHStatus.RUNNING:
        await asyncio.sleep(PAUSE_S)
        run = WfRun.FromString(await wire.call(node, "GetWfRun", run.id.SerializeToString()))


ONCE: dict[Kind, Callable[[RawClient, str, str], Awaitable[None]]] = {
    Kind.CALLS: _run,
    Kind.SEARCHES: _search,
    Kind.STREAMS: _poll,
    Kind.PROGRAMS: _compute,
}


async def _call(kind: Kind, wire: RawClient, node: str, workflow: str) -> float:
    """Calls once. Returns the pause before the next call, in seconds."""
    try:
        await ONCE[kind](wire, node, workflow)
    except grpc.aio.AioRpcError as error:
        return retry_after_s(by_key(error.trailing_metadata())) or PAUSE_S
    return 0.0


async def flood(kind: Kind, callers: int, tenant: str, workflow: str, nodes: Sequence[str]) -> None:
    """Calls all nodes evenly, forever. Prints a line once every caller has had an answer."""
    if kind is Kind.PROGRAMS:
        callers = min(callers, COMPUTING_CALLERS_MAX)
    unanswered = callers

    async def caller(wire: RawClient, node: str) -> None:
        nonlocal unanswered
        pause_s = await _call(kind, wire, node, workflow)
        unanswered -= 1
        if not unanswered:
            print("all have had an answer", flush=True)
        while True:
            await asyncio.sleep(pause_s)
            pause_s = await _call(kind, wire, node, workflow)

    wires = [RawClient(tenant) for _ in range(-(-callers // CALLERS_PER_CONNECTION))]
    callers_at = zip(range(callers), itertools.cycle(wires), itertools.cycle(nodes), strict=False)
    await asyncio.gather(*(caller(wire, node) for _, wire, node in callers_at))


async def hold(streams: int, addresses: Sequence[str]) -> None:
    """Opens the streams round-robin and polls once on each. Then prints "ready" and waits forever."""
    wire, request, opened = RawClient(), WORKER.SerializeToString(), list[Any]()
    nodes = itertools.cycle(addresses)
    while len(opened) < streams:
        at_once = min(OPENED_AT_ONCE, streams - len(opened))
        calls = [wire.stream(next(nodes), SERVICE + "PollTask") for _ in range(at_once)]
        await asyncio.gather(*(call.write(request) for call in calls))
        opened += calls
    print("ready", flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    if sys.argv[1] == "idle":
        uvloop.run(hold(int(sys.argv[2]), sys.argv[3:]))
    else:
        uvloop.run(flood(Kind(sys.argv[1]), int(sys.argv[2]), sys.argv[3], sys.argv[4], sys.argv[5:]))
