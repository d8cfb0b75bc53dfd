"""The gRPC server of one listener: every RPC of the contract, health checks and reflection.

Responses pass through as bytes. Only RegisterTaskWorker's is parsed, to rewrite its addresses.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import override

import grpc
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

from konik.cluster.config.address import Address
from konik.cluster.gateway.router import Router
from konik.server.auth.callers import Listener
from konik.server.auth.token_gate import TokenInterceptor
from konik.server.grpc import poll_stream, read_stream, start_batches, unary, wait_batches, work_stream
from konik.server.grpc.acceptor import eager_server
from konik.server.grpc.admin import AdminService
from konik.server.grpc.announcements import Trailers
from konik.server.grpc.methods import RPCS, WIRE_SERVICE, Rpc
from konik.server.grpc.poll_stream import PollHandler
from konik.server.grpc.pulses import PulseHandler
from konik.server.grpc.reflection import enable_reflection, wire_path
from konik.server.grpc.unary import Registration, Report, Unary
from konik.server.grpc.work_stream import WorkHandler
from konik.server.responses import RpcContext, handler
from konik.server.runtime import CONNECTIONS_MAX
from konik.statemachine.registry import MethodKind

RECEIVE_BYTES_MAX = 12 << 20

METADATA_BYTES_MAX = 64 << 10
"""The limit for the headers of a call. A token that lists 200 groups has about 11 KiB."""

OPTIONS: list[tuple[str, int]] = [
    ("grpc.max_receive_message_length", RECEIVE_BYTES_MAX),
    # gRPC rejects calls at random between its soft and its hard limit, so both are the same.
    ("grpc.max_metadata_size", METADATA_BYTES_MAX),
    ("grpc.absolute_max_metadata_size", METADATA_BYTES_MAX),
    # LittleHorse's workers ping idle streams. With gRPC's defaults the server disconnects them after four pings.
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.min_recv_ping_interval_without_data_ms", 10_000),
    ("grpc.http2.max_ping_strikes", 0),
    # Detects a client that vanished, so that its tickets are withdrawn. The keepalive timeout alone is not enough: its
    # ping is subject to the general ping timeout, which is a minute by default.
    ("grpc.keepalive_time_ms", 5_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
    # Disconnects clients that do not finish the TLS and HTTP/2 handshakes. The default is two minutes.
    ("grpc.server_handshake_timeout_ms", 10_000),
    # Disables compression (bit 0 is identity), because gRPC decompresses a message before it checks its size.
    ("grpc.compression_enabled_algorithms_bitset", 1),
    # Two nodes on one address must fail instead of sharing the port.
    ("grpc.so_reuseport", 0),
]

QUIET_SECONDS, QUIET_CHECKS_MAX = 0.05, 6
"""A stopping node closes its port after QUIET_SECONDS without a call, or after this many checks."""


Handlers = dict[str, "grpc.RpcMethodHandler[bytes, bytes]"]


class HandlerTable(grpc.GenericRpcHandler):  # type: ignore[type-arg]  # generic in the stubs alone
    """Finds a method's handler by its path. gRPC answers unknown methods with UNIMPLEMENTED."""

    def __init__(self, handlers: Handlers) -> None:
        self._handlers = handlers
        self.calls = 0
        """The number of calls received."""

    @override
    def service(self, call: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[bytes, bytes] | None:
        self.calls += 1
        return self._handlers.get(call.method) or self._handlers.get(wire_path(call.method))


def handlers(serving: Router, admin: AdminService, listener: Listener) -> Handlers:
    """Builds one listener's handlers for every RPC of the contract and the admin service."""

    def answers(rpc: Rpc) -> Unary:
        if rpc.name == unary.REPORT:
            return Report(rpc, serving, listener)
        return (Registration if rpc.name == unary.REGISTRATION else Unary)(rpc, serving, listener)

    found: Handlers = {
        path: grpc.unary_unary_rpc_method_handler(answers(rpc).serve)
        for path, rpc in RPCS.items()
        if rpc.kind is not MethodKind.STREAM
    }
    found[f"/{WIRE_SERVICE}/{poll_stream.METHOD}"] = grpc.stream_stream_rpc_method_handler(
        PollHandler(serving, listener).serve
    )
    found[work_stream.PATH] = grpc.stream_stream_rpc_method_handler(
        handler(work_stream.METHOD, WorkHandler(serving, listener).serve)
    )
    found[start_batches.RPC.path] = grpc.unary_unary_rpc_method_handler(
        start_batches.StartBatches(serving, listener).serve
    )
    for path, method in admin.methods.items():
        found[path] = grpc.unary_unary_rpc_method_handler(method)
    streams = {
        read_stream.PATH: handler(read_stream.METHOD, partial(read_stream.send, serving, listener)),
        wait_batches.PATH: handler(wait_batches.METHOD, partial(wait_batches.send, serving, listener)),
    }
    for path, stream in (streams | admin.streams).items():
        found[path] = grpc.unary_stream_rpc_method_handler(stream)
    return found


class _Health(health.aio.HealthServicer):  # type: ignore[name-defined, misc]  # missing in the stubs
    """gRPC's health service, whose answers also name the cluster."""

    def __init__(self, announcement: Callable[[], Trailers]) -> None:
        super().__init__()
        self._announcement = announcement

    async def Check(self, request: health_pb2.HealthCheckRequest, context: RpcContext) -> object:
        context.set_trailing_metadata(self._announcement())
        return await super().Check(request, context)


class Port:
    """One gRPC listener. Each has its own server, because gRPC does not tell a handler which port a call came to."""

    def __init__(
        self,
        address: Address,
        credentials: grpc.ServerCredentials | None,
        served: Handlers,
        connections_max: int = CONNECTIONS_MAX,
        interceptors: Sequence[TokenInterceptor] = (),
        announcement: Callable[[], Trailers] = tuple,
        pulses: PulseHandler | None = None,
    ) -> None:
        self.address, self._credentials = address, credentials
        self._server = eager_server(
            [*OPTIONS, ("grpc.max_allowed_incoming_connections", connections_max)], interceptors
        )
        self._table = HandlerTable(served)
        self._server.add_generic_rpc_handlers((self._table,) if pulses is None else (self._table, pulses))
        self._health = _Health(announcement)
        health_pb2_grpc.add_HealthServicer_to_server(self._health, self._server)
        enable_reflection(self._server)

    async def start(self) -> None:
        """Starts listening. The caller must check that the address is free, because gRPC does not report the cause."""
        if self._credentials is None:
            self._server.add_insecure_port(str(self.address))
        else:
            self._server.add_secure_port(str(self.address), self._credentials)
        await self._server.start()
        await self._set_health(health_pb2.HealthCheckResponse.SERVING)

    async def stop(self, grace_s: float) -> None:
        """Stops accepting calls, and gives running ones `grace_s` to finish."""
        await self._set_health(health_pb2.HealthCheckResponse.NOT_SERVING)
        await self._wait_until_quiet()
        await self._server.stop(grace_s)

    async def _wait_until_quiet(self) -> None:
        """Waits until no more calls arrive. gRPC would cancel calls that it has accepted but not yet dispatched."""
        for _ in range(QUIET_CHECKS_MAX):
            before = self._table.calls
            await asyncio.sleep(QUIET_SECONDS)
            if self._table.calls == before:
                return

    async def _set_health(self, status: health_pb2.HealthCheckResponse.ServingStatus.ValueType) -> None:
        for service in ("", WIRE_SERVICE):
            await self._health.set(service, status)
