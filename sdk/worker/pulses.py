"""Shows a node that the worker is alive, if a proxy answers the pings in its place. See `server/grpc/pulses.py`."""

import _socket
import ipaddress
import json
import os
from contextlib import suppress
from urllib.parse import unquote

import grpc.aio

from konik.sdk.transport.connection import Connection, own_channel

PEER = "konik-peer"
"""The response header of a Work stream that has the address of the node's peer, such as `ipv4:10.0.0.7:51234`."""

_HEALTH_CHECKING: dict[str, object] = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "healthCheckConfig": {"serviceName": ""},
}
_OPTIONS = (
    ("grpc.service_config", json.dumps(_HEALTH_CHECKING)),
    ("grpc.service_config_disable_resolution", 1),
    ("grpc.client_idle_timeout_ms", 2**31 - 1),  # Never. Health checks do not count as use of the channel.
)


class Pulses:
    """A channel on which gRPC's native threads send pulses. A blocked event loop or a held GIL does not stop them."""

    def __init__(self, client: Connection, address: str) -> None:
        self._client, self._address = client, address
        self._channel: grpc.aio.Channel | None = None
        self.mailbox = ""
        """That of the latest stream whose node has asked for pulses."""

    async def start(self, mailbox: str) -> None:
        await self.stop()
        agent = "grpc.primary_user_agent", f"konik-pulse/{mailbox}"
        self.mailbox, self._channel = mailbox, own_channel(self._client, self._address, (*_OPTIONS, agent))
        self._channel.get_state(try_to_connect=True)

    async def stop(self) -> None:
        if self._channel is not None:
            channel, self._channel = self._channel, None
            await channel.close(None)


def is_own_socket(peer: str) -> bool:
    """Whether a node's peer is known to be a socket of this process, so that no proxy is between them."""
    if _socket.getdefaulttimeout() is not None:  # Wrapping a descriptor would then make it non-blocking.
        return False
    host, _, port = unquote(peer).partition(":")[2].rpartition(":")
    for name in os.listdir("/dev/fd") if os.path.isdir("/dev/fd") else ():
        with suppress(OSError, ValueError):
            borrowed = _socket.socket(fileno=int(name))  # Unlike `socket`, gevent does not replace this class.
            try:
                own = borrowed.getsockname() if borrowed.family in (_socket.AF_INET, _socket.AF_INET6) else None
            finally:
                borrowed.detach()
            if own is not None and own[1] == int(port) and _ip(own[0]) == _ip(host):
                return True
    return False


def _ip(host: str) -> object:
    address = ipaddress.ip_address(host.strip("[]"))
    return getattr(address, "ipv4_mapped", None) or address
