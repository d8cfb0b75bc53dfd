"""Serves RunWfs: many starts in one call.

A transaction writes in one home, so a batch is no command. Each start is an ordinary RunWf, whose request id is derived
from the call's. It therefore runs once, however often and at whichever node the call is repeated.
"""

import asyncio
from typing import Final, override

from konik.api.pb import starts_pb2
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.starts_pb2 import RunWfsRequest, RunWfsResponse
from konik.cluster.callers.proposer import UNKNOWN_OUTCOME
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import Listener, caller
from konik.server.grpc.methods import Rpc
from konik.server.grpc.unary import Unary
from konik.server.responses import RpcContext, observed, shortened
from konik.statemachine.entry import ClientId, Result, ok
from konik.statemachine.limits import admission
from konik.statemachine.registry import MethodKind
from konik.statemachine.rejection import Code

RPC: Final = Rpc(
    starts_pb2.DESCRIPTOR.services_by_name["Starts"].full_name, "RunWfs", RunWfsRequest, MethodKind.COMMAND
)

_START: Final = "RunWf"

MESSAGE_BYTES_MAX: Final = 1_000
"""With this limit for each refusal, the answer fits into the 4 MiB that gRPC's clients accept."""

HOLD_SHARE, WAIT_SHARE = 0.7, 0.9
"""The shares of the caller's time for which a start waits for a leader, and for its result.

The answer must arrive before the deadline. Otherwise one partition that is down would make all outcomes unknown.
"""


class StartBatches(Unary):
    """Answers the calls of RunWfs."""

    def __init__(self, serving: Router, listener: Listener) -> None:
        super().__init__(RPC, serving, listener)

    @override
    async def _run(self, request: bytes, context: RpcContext) -> Result:
        by = await caller(context, self._listener)
        call = Call(_START, by.tenant, by.principal, by.client_id)
        if (refusal := await self._serving.admit(call)) is not None:
            return refusal
        batch = admission.read(RunWfsRequest, request)
        return ok((await run_batch(self._serving, call, batch, context.time_remaining())).SerializeToString())


async def run_batch(serving: Router, call: Call, batch: RunWfsRequest, deadline_s: float | None) -> RunWfsResponse:
    """Runs the starts concurrently, so that they share log entries."""
    hold_s, wait_s = (None, None) if deadline_s is None else (deadline_s * HOLD_SHARE, deadline_s * WAIT_SHARE)

    async def run(start: RunWfsRequest.Start) -> Result:
        id = call.client_id and ClientId(f"{call.client_id.text}-{start.number}", call.client_id.created_ms)
        own = Call(_START, call.tenant, call.principal, id)
        return await serving.command(own, admission.canonical(RunWfRequest, start.request), hold_s)

    tasks = [asyncio.create_task(observed(_START, run(start))) for start in batch.starts]
    try:
        if tasks:
            await asyncio.wait(tasks, timeout=wait_s)
        response = RunWfsResponse()
        for task in tasks:
            set_outcome(response.outcomes.add(), task.result() if task.done() else UNKNOWN_OUTCOME)
        return response
    finally:
        for task in tasks:
            task.cancel()


def set_outcome(outcome: RunWfsResponse.Outcome, result: Result) -> None:
    if result.code is Code.OK:
        outcome.wf_run = result.body
    else:
        outcome.code, outcome.retry_ms = result.code, result.retry_ms
        outcome.message = shortened(result.message, MESSAGE_BYTES_MAX)
