"""Notices a silent worker behind a proxy, which answers the pings of HTTP/2 in the worker's place.

Such a worker shows that it is alive in two ways. Its event loop writes to its Work stream. And gRPC's native threads,
which need neither that loop nor the GIL, send *pulses*: with client-side health checking, they repeat the call
`Health.Watch` whenever a node ends it. A pulse can reach any node, so its user agent names the stream's mailbox.
"""

import asyncio
import re
from collections.abc import Callable
from functools import partial
from typing import Any, Final, Protocol, override

import grpc
from grpc_health.v1.health_pb2 import HealthCheckResponse

from konik.api.pb.worker_pb2 import HeldAttempts
from konik.cluster.gateway import mailboxes
from konik.cluster.links.partitions import ClusterPartitions
from konik.server.auth.token_gate import HEALTH_WATCH
from konik.server.responses import RpcContext

PULSE_SECONDS = 2.0
"""The interval of pulses and of checks. Silence is counted in checks, so that a stall of the node costs only one."""
SILENT_CHECKS: Final = 5
FORGOTTEN_CHECKS: Final = 60

_AGENT: Final = re.compile(r"konik-pulse/([!-~]{1,300})")
_SERVING: Final = HealthCheckResponse(status=HealthCheckResponse.SERVING).SerializeToString()


class PulseHandler(grpc.GenericRpcHandler):  # type: ignore[type-arg]  # generic in the stubs alone
    """Serves pulses. They cannot carry a token, so the secret address authorises them, and no request is read."""

    def __init__(self, partitions: ClusterPartitions) -> None:
        self._partitions = partitions

    @override
    def service(self, call: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any] | None:
        agent = _AGENT.match(str(dict(call.invocation_metadata).get("user-agent")))
        if call.method != HEALTH_WATCH or agent is None:
            return None
        return grpc.stream_stream_rpc_method_handler(partial(self._on_pulse, agent[1]))

    async def _on_pulse(self, address: str, unread: object, context: RpcContext) -> None:
        """The client repeats an answered call at once, and an unanswered one with exponential backoff."""
        if await mailboxes.post(self._partitions, address):
            await context.write(_SERVING)
            await asyncio.sleep(PULSE_SECONDS)


class ProxiedStream(Protocol):
    def send_keepalive(self, mailbox: str) -> None:
        """With a `mailbox`, it asks the worker for pulses."""

    def on_silence(self) -> None:
        """Ends the stream."""

    def on_replaced(self, held: HeldAttempts) -> None:
        """The worker has opened its next stream, at any node."""

    def keep_connected(self) -> Callable[[], None]:
        """Keeps the worker connected without the stream, until the returned function is called."""


class PulseWatch:
    """Watches the worker of one stream. It outlasts the stream, which a blocked worker cannot replace."""

    def __init__(self, partitions: ClusterPartitions, stream: ProxiedStream) -> None:
        self._partitions, self._stream = partitions, stream
        self._mailbox = mailboxes.Mailbox(partitions, partitions.config.node, self._on_mail)
        self._silent_checks = self._checks_until_asking = 0
        self._has_pulsed = self._has_ended = False
        self._disconnect: Callable[[], None] | None = None
        self._check()

    def on_message(self) -> None:
        self._silent_checks = 0

    def on_stream_end(self) -> None:
        self._has_ended = True

    def _on_mail(self, message: bytes) -> None:
        if message:
            return self._stream.on_replaced(HeldAttempts.FromString(message))
        self._has_pulsed, self._silent_checks, self._checks_until_asking = True, 0, SILENT_CHECKS
        if self._has_ended and self._disconnect is None:
            self._disconnect = self._stream.keep_connected()

    def _check(self) -> None:
        if self._has_ended and self._silent_checks >= FORGOTTEN_CHECKS:
            return self._mailbox.close()
        asyncio.get_running_loop().call_later(PULSE_SECONDS, self._check)
        self._mailbox.keep_open()
        self._silent_checks += 1
        # If the proxy passes no pulses on, a silent worker may only be busy.
        if self._has_pulsed and self._silent_checks >= SILENT_CHECKS:
            self._release()
            if not self._has_ended:
                self._stream.on_silence()
        elif not self._has_ended:
            self._send_keepalive()

    def _send_keepalive(self) -> None:
        asks = self._checks_until_asking <= 0
        self._checks_until_asking = SILENT_CHECKS if asks else self._checks_until_asking - 1
        self._stream.send_keepalive(self._mailbox.address if asks else "")

    def _release(self) -> None:
        if self._disconnect is not None:
            self._disconnect()
            self._disconnect = None
