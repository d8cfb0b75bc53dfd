"""Encryption between nodes: mutual TLS, or plain TCP on loopback addresses only.

A node proves its id with a certificate that names it and is signed by the cluster's own CA. Addresses prove nothing, so
they are not compared with the certificate.
"""

import ssl
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic
from typing import Any, Final

from konik.cluster.config import Tls
from konik.cluster.config.address import Address
from konik.cluster.peers.pem import load_identity, require_peer_certificate

HANDSHAKES_PER_SECOND_MAX: Final = 20
"""The rate limit for incoming handshakes. Each takes about 4 ms of the event loop, even if the client has no
certificate. Refusing one takes a hundredth of that."""


class InsecureTransport(Exception):
    """Nodes would talk to each other over a network without TLS."""


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """The paths of the PEM files for TLS between nodes.

    They are read for each connection, so renewed files take effect without a restart.
    """

    certificate: str
    """This node's certificate, with any intermediate ones."""
    key: str
    ca: str
    """The CA that signs the members' certificates, and no others."""

    @classmethod
    def of(cls, settings: Tls | None) -> TlsFiles | None:
        """The files that the configuration names, or None without TLS settings."""
        if settings is None:
            return None
        return cls(str(settings.certificate), str(settings.key), str(settings.ca))

    def server_context(self) -> ssl.SSLContext:
        """The context for incoming connections."""
        handshakes = deque[float](maxlen=HANDSHAKES_PER_SECOND_MAX)

        def on_client_hello(connection: ssl.SSLObject, name: str | None, context: ssl.SSLContext) -> int | None:
            """Rate-limit the handshake, and reload the files. If they are inconsistent, use those from startup."""
            now = monotonic()
            if len(handshakes) == handshakes.maxlen and now - handshakes[0] < 1.0:
                return ssl.AlertDescription.ALERT_DESCRIPTION_INTERNAL_ERROR
            handshakes.append(now)
            with suppress(OSError):
                connection.context = self._context(ssl.PROTOCOL_TLS_SERVER)
            return None

        context = self._context(ssl.PROTOCOL_TLS_SERVER)
        context.sni_callback = on_client_hello
        return context

    def client_context(self) -> ssl.SSLContext:
        """The context for outgoing connections."""
        return self._context(ssl.PROTOCOL_TLS_CLIENT)

    def _context(self, protocol: int) -> ssl.SSLContext:
        context = ssl.SSLContext(protocol)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False
        load_identity(context, Path(self.certificate), Path(self.key))
        require_peer_certificate(context, Path(self.ca))
        return context


def certified_names(certificate: dict[str, Any]) -> frozenset[str]:
    """The DNS names in a verified certificate, which is in the form that `ssl` gives."""
    return frozenset(name for kind, name in certificate.get("subjectAltName", ()) if kind == "DNS")


def refuse_plain(addresses: Iterable[Address]) -> None:
    """Raise InsecureTransport if one of `addresses` can be reached from outside this machine."""
    for address in addresses:
        if not address.is_loopback:
            raise InsecureTransport(
                f"nodes must not talk to {address} without TLS: configure certificates, or use loopback addresses"
            )
