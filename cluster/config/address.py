"""The address at which a node listens or is reached, written as HOST:PORT with an IPv6 host in brackets.

All of the server's addresses are parsed and formatted here.
"""

import ipaddress
import re
import socket
from typing import NamedTuple, override

PORT_MAX = 65_535

_NAME = re.compile(r"[-\w]{1,63}(\.[-\w]{1,63})*\.?", re.ASCII)
_WRITTEN = re.compile(r"(?:\[(?P<ipv6>[^]]+)\]|(?P<name>[^:]+)):(?P<port>[0-9]{1,5})")


class Address(NamedTuple):
    """A host and a port. The host has no brackets, as sockets expect."""

    host: str
    port: int

    @classmethod
    def parse(cls, text: str) -> Address:
        """Parses HOST:PORT.

        Raises:
            ValueError: the string is not an address. The message says what to write.
        """
        written = _WRITTEN.fullmatch(text)
        if written is None or not _is_host(written["ipv6"], written["name"]):
            raise ValueError(f"{text!r} is not an address: write HOST:PORT, such as konik-1:2023 or [2001:db8::1]:2023")
        if not 1 <= int(written["port"]) <= PORT_MAX:
            raise ValueError(f"{text!r} is not an address: a port is a number from 1 to {PORT_MAX}")
        return cls(written["ipv6"] or written["name"], int(written["port"]))

    @override
    def __str__(self) -> str:
        return f"{self.written_host}:{self.port}"

    @property
    def written_host(self) -> str:
        """The host as it appears in HOST:PORT, with brackets if it is an IPv6 address."""
        return f"[{self.host}]" if ":" in self.host else self.host

    @property
    def is_loopback(self) -> bool:
        """Whether only this machine can reach it."""
        ip = self._ip
        return self.host == "localhost" if ip is None else ip.is_loopback

    @property
    def is_wildcard(self) -> bool:
        """Whether it means all addresses of a machine. A node can listen on it, but nothing can connect to it."""
        ip = self._ip
        return ip is not None and ip.is_unspecified

    @property
    def interface(self) -> str | None:
        """The host for asyncio to listen on. None means all IPv4 and IPv6 addresses.

        gRPC treats both wildcards that way, whereas asyncio would take 0.0.0.0 as IPv4 only and :: as IPv6 only.
        """
        return None if self.is_wildcard else self.host

    @property
    def trouble(self) -> str | None:
        """The reason why this address cannot be bound now, or None if it can."""
        try:
            for family, _, _, _, place in socket.getaddrinfo(*self, type=socket.SOCK_STREAM):
                with socket.socket(family) as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(place)
        except OSError as error:
            return error.strerror
        return None

    def require_free(self, purpose: str) -> None:
        """Raises OSError with a message for the operator if this address cannot be bound now."""
        if (trouble := self.trouble) is not None:
            raise OSError(f"{self}, the address for {purpose}, cannot be used: {trouble}")

    @property
    def _ip(self) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
        """The host as an IP address, in any notation, or None if it is a name."""
        try:
            ip = ipaddress.ip_address(socket.getaddrinfo(self.host, None, flags=socket.AI_NUMERICHOST)[0][4][0])
        except OSError:
            return None
        return getattr(ip, "ipv4_mapped", None) or ip


def _is_host(ipv6: str | None, name: str | None) -> bool:
    if ipv6 is None:
        return name is not None and _NAME.fullmatch(name) is not None
    try:
        ipaddress.IPv6Address(ipv6)
    except ValueError:
        return False
    return True
