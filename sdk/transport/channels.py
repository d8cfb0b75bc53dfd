"""Reaches one server: parses its address, and opens a gRPC channel with keepalive, reconnect and proxy options.

gRPC sends every connection through the proxy that the environment names (`http_proxy`), even one to the local machine.
This module connects directly to the local machine under any of its names. For other hosts, `no_proxy` decides.
"""

import os
import re
import socket
from collections.abc import Iterable
from contextlib import suppress
from threading import Thread
from typing import Any
lazy from urllib.request import proxy_bypass

import grpc
import grpc.aio

from konik.sdk.errors import AddressError

PORT_MAX = 65_535

_WRITTEN = re.compile(r"(?P<host>\[[0-9A-Fa-f:.]+(%\w+)?\]|[-.\w]+):(?P<port>[0-9]{1,5})", re.ASCII)

# Ping only as often as every server permits, and redial at once after a restart: the library's default waits up to
# two minutes.
CHANNEL_OPTIONS = (
    ("grpc.keepalive_time_ms", 20_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),  # The default is one minute.
    ("grpc.keepalive_permit_without_calls", 1),
    # By default gRPC slows down to one ping a minute on a stream without data, such as that of an idle worker.
    ("grpc.http2.max_pings_without_data", 0),
    # A restarted pod has a new IP address. By default gRPC looks a name up at most every 30 s.
    ("grpc.dns_min_time_between_resolutions_ms", 500),
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.min_reconnect_backoff_ms", 1_000),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.max_receive_message_length", 64 * 1024 * 1024),
    # gRPC rejects metadata over 8 KiB at random, and older servers send error messages that long.
    ("grpc.max_metadata_size", 64 * 1024),
    ("grpc.absolute_max_metadata_size", 64 * 1024),
    ("grpc.use_local_subchannel_pool", 1),
)

# The variables in which gRPC looks for a proxy, in order of precedence.
PROXY_VARIABLES = ("grpc_proxy", "https_proxy", "http_proxy")

# The lookup blocks the caller's event loop, so it is limited. Names of the local machine resolve immediately.
LOOK_UP_S = 0.5


def listed(servers: str | Iterable[str]) -> list[str]:
    """Parses "host:port,host:port", or a list of addresses. Raises AddressError for an invalid one."""
    names = servers.split(",") if isinstance(servers, str) else servers
    addresses = [name.strip() for name in names if name.strip()]
    for address in addresses:
        host_and_port(address)
    return addresses


def host_and_port(address: str) -> tuple[str, int]:
    """Splits an address into its host, without brackets, and its port. Raises AddressError."""
    written = _WRITTEN.fullmatch(address)
    if written is None or not 1 <= int(written["port"]) <= PORT_MAX:
        raise AddressError(f"{address!r} is not an address: write HOST:PORT, such as localhost:2023 or [::1]:2023")
    return written["host"].strip("[]"), int(written["port"])


def address_of(host: str, port: int | str) -> str:
    """Joins a host, with or without brackets, and a port."""
    return f"[{host}]:{port}" if ":" in host and not host.startswith("[") else f"{host}:{port}"


def open_channel(
    address: str, credentials: grpc.ChannelCredentials | None = None, more: Iterable[tuple[str, object]] = ()
) -> grpc.aio.Channel:
    """Opens a channel to a server, with TLS if there are credentials, and with `more` options."""
    options = (*CHANNEL_OPTIONS, *more, ("grpc.enable_http_proxy", int(proxy_to(address) is not None)))
    if credentials is None:
        return grpc.aio.insecure_channel(address, options)
    return grpc.aio.secure_channel(address, credentials, options)


def proxy_to(address: str) -> str | None:
    """Returns the name of the variable that sets the proxy for a server, or None for a direct connection."""
    proxy = next((name for name in PROXY_VARIABLES if os.environ.get(name)), None)
    if proxy is None:
        return None

    host, _ = host_and_port(address)
    return None if proxy_bypass(host) or _is_local(host) else proxy


def _is_local(host: str) -> bool:
    """Whether the host resolves to an address of the local machine."""
    found: list[tuple[socket.AddressFamily, tuple[Any, ...]]] = []

    def look_up() -> None:
        with suppress(OSError, UnicodeError):  # The name does not resolve.
            found.extend((family, sockaddr) for family, _, _, _, sockaddr in socket.getaddrinfo(host, 0))

    lookup = Thread(target=look_up, daemon=True)
    lookup.start()
    lookup.join(LOOK_UP_S)
    return any(_is_local_address(family, sockaddr) for family, sockaddr in found)


def _is_local_address(family: socket.AddressFamily, sockaddr: tuple[Any, ...]) -> bool:
    """Only an address of this machine can be bound."""
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind(sockaddr)
        except OSError:
            return False
    return True
