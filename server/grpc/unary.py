"""Serves a unary call: converts its bytes to a command or query, and the result to a response.

The API server authenticates the caller, and the partition that serves the call authorises it.

Every call gets a status. A caller never sees a traceback, and a request that cannot be parsed or exceeds a
limit never reaches the log.
"""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Final, override

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest, RegisterTaskWorkerResponse
from konik.cluster.gateway import starts
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.server.auth.callers import (
    LEADER,
    PARTITIONS,
    RANDOM_RUN_IDS,
    RUN_ID,
    TIME,
    TIMING,
    Caller,
    Listener,
    caller,
    tenant_of,
)
from konik.server.grpc.announcements import announcement
from konik.server.grpc.methods import Rpc
from konik.server.responses import RpcContext, abort, timed
from konik.statemachine import meta
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.limits import admission
from konik.statemachine.registry import MethodKind
from konik.statemachine.rejection import Code, Rejection

REGISTRATION: Final = "RegisterTaskWorker"
REPORT: Final = "ReportTask"
SERVER_VERSION: Final = "GetServerVersion"


class Unary:
    """Answers the calls of one RPC."""

    def __init__(self, rpc: Rpc, serving: Router, listener: Listener) -> None:
        self._rpc, self._serving, self._listener = rpc, serving, listener

    async def serve(self, request: bytes, context: RpcContext) -> bytes:
        """The response, or the call is aborted with a status."""
        result, seconds = await timed(self._rpc.name, self._run(request, context))
        trailers = self._trailers(seconds)
        if result.code is not Code.OK:
            await abort(context, result, trailers + announcement(self._serving.partitions))
        trailers += announcement(self._serving.partitions, self._listener)
        if self._rpc.name == SERVER_VERSION and starts.is_degraded(partitions := self._serving.partitions):
            trailers = (*trailers, (RUN_ID, starts.serving_run_id(partitions, tenant_of(context))))
        context.set_trailing_metadata(trailers)
        return result.body

    def _trailers(self, seconds: float) -> tuple[tuple[str, str], ...]:
        """Returns the cluster's time, the leader's address, how many partitions serve, and a query's duration.

        A command has no duration here, because it spends most of its time on other nodes.
        """
        now_ms, leader = self._serving.now_ms, self._serving.leader_elsewhere
        if leader is not None:
            leader = self._listener.address_of(leader)
        time = ((TIME, str(now_ms)),) if now_ms else ()  # a node that has just joined does not know it yet
        trailers = time if leader is None else (*time, (LEADER, leader))
        if self._serving.direct is None and (count := len(self._serving.partitions.routing.partitions)) > 1:
            trailers = (*trailers, (PARTITIONS, f"{len(self._serving.partitions.serving)}/{count}"))
        if self._serving.partitions.config.random_run_ids:  # A client generates the id of a run with objects.
            trailers = (*trailers, (RANDOM_RUN_IDS, "true"))
        if self._rpc.kind is MethodKind.QUERY:
            trailers = (*trailers, (TIMING, f"total;dur={seconds * 1000:.3f}"))
        return trailers

    async def follow(self, request: bytes, context: RpcContext) -> AsyncGenerator[Result]:
        """Yields a query's result and every update of it, until the first refusal."""
        try:
            call, checked = await self._read(request, context)
            async with aclosing(self._serving.follow(call, checked)) as results:
                async for result in results:
                    await self._listener.identify(context)  # the token may have expired
                    yield result
        except Rejection as rejection:
            yield refused(rejection.code, rejection.message)

    async def _run(self, request: bytes, context: RpcContext) -> Result:
        call, checked = await self._read(request, context)
        deadline_s = context.time_remaining()
        if self._rpc.kind is MethodKind.COMMAND:
            return await self._serving.command(call, checked, deadline_s)
        return await self._serving.query(call, checked, deadline_s)

    async def _read(self, request: bytes, context: RpcContext) -> tuple[Call, bytes]:
        """Returns the call and its canonical request. Raises Rejection.

        A caller without the permission is told that, and not what is wrong with its request.
        """
        by = await caller(context, self._listener)
        call = Call(self._rpc.name, by.tenant, by.principal, by.client_id, by.stale, by.last_first)
        try:
            return call, admission.canonical(self._rpc.request, request)
        except Rejection:
            if (refusal := await self._serving.admit(call)) is not None:
                raise Rejection(refusal.code, refusal.message, retry_ms=refusal.retry_ms) from None
            raise


async def admit(serving: Router, method: str, by: Caller) -> Result | None:
    """Returns a refusal, or None if the caller may open a stream. The permission for any one object suffices."""
    return await serving.admit(Call(method, by.tenant, by.principal))


class Report(Unary):
    """ReportTask, which also shows that its worker can reach this node with results."""

    @override
    async def _run(self, request: bytes, context: RpcContext) -> Result:
        call, checked = await self._read(request, context)
        result = await self._serving.command(call, checked, context.time_remaining())
        if result.code is Code.OK:
            self._serving.tasks.standby.on_report(call.tenant, checked)
        return result


class Registration(Unary):
    """RegisterTaskWorker. On a listener that the member list does not name, it returns addresses on that listener."""

    @override
    async def _run(self, request: bytes, context: RpcContext) -> Result:
        result = await self._register(*await self._read(request, context), context.time_remaining())
        if result.code is not Code.OK or (own := self._listener.address) is None:
            return result
        response = RegisterTaskWorkerResponse.FromString(result.body)
        if own.is_loopback:
            del response.your_hosts[:]
            response.your_hosts.add(host=own.written_host)
        for host in response.your_hosts:
            host.port = own.port
        return result._replace(body=response.SerializeToString())

    async def _register(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """A node that is current answers `only_hosts` itself, so that an idle worker causes no log entries."""
        serving = self._serving
        if RegisterTaskWorkerRequest.FromString(request).only_hosts and not serving.tasks.is_lagging:
            if not serving.draining and announcement(serving.partitions):  # A restored cluster has none at first.
                hosts = meta.hosts_of(ConfigureCluster.FromString(serving.partitions.records.members))
                response = RegisterTaskWorkerResponse(your_hosts=hosts, is_cluster_healthy=True)
                return await serving.admit(call, request) or ok(response.SerializeToString())
        return await serving.command(call, request, deadline_s)
