"""Diagnoses why a server does not respond: DNS, the port, TLS, or a proxy.

gRPC reports most of these as "Socket closed" or "Deadline Exceeded". After a request has failed, this module therefore
tests each layer of the connection in turn.
"""

import asyncio
import socket
import ssl
from collections.abc import Sequence

from konik.sdk.transport.channels import host_and_port, proxy_to
from konik.sdk.transport.pem import validity_problems

STEP_MAX_S = 2.0


async def no_answer(addresses: Sequence[str], *, encrypted: bool, expired: str | None = None) -> str:
    """Returns a message that says why each server does not respond.

    `encrypted` is whether the client uses TLS, and `expired` is its `certificate_problem`.
    """
    found = await asyncio.gather(*(asyncio.to_thread(_cause, address, encrypted, expired) for address in addresses))
    silent: dict[str, list[str]] = {}
    for address, cause in zip(addresses, found, strict=True):
        silent.setdefault(cause, []).append(address)
    return "no answer from " + ", ".join(f"{', '.join(those)} ({cause})" for cause, those in silent.items())


def _cause(address: str, encrypted: bool, expired: str | None) -> str:
    host, port = host_and_port(address)
    if (proxy := proxy_to(address)) is not None:
        return f"the proxy in {proxy} cannot reach it; to connect directly, add the host to no_proxy"
    try:
        connection = socket.create_connection((host, port), STEP_MAX_S)
    except ConnectionRefusedError:
        return "nothing listens on this port; is the cluster running? `konik dev` starts one on this machine"
    except socket.gaierror, UnicodeError:
        return "the host name does not resolve; check the spelling"
    except OSError as error:
        return f"the host cannot be reached: {error.strerror or 'timed out'}; check the host and any firewall"
    try:
        with connection:
            speaks_tls, certificate = _handshake(connection)
    except TimeoutError:
        return "it accepts connections but says nothing; the node may be frozen or overloaded"
    except OSError:
        return "it closes connections without an answer; check the port, and that a node runs behind any load balancer"
    if encrypted and speaks_tls:
        causes = [expired, *(f"its certificate {why}" for why in validity_problems(certificate) if why)]
        named = ", and ".join(filter(None, causes))
        advice = "unless the node has just restarted, check the certificates and the CA that signed them"
        return f"the TLS handshake fails; {named or advice}"
    if encrypted:
        return "it does not speak TLS, and this client was given certificates"
    if speaks_tls:
        return "it speaks TLS, and this client was given no certificates"
    return "it did not answer as a Konik node; check that this is the client port and that the node is running"


def _handshake(connection: socket.socket) -> tuple[bool, bytes | None]:
    """Returns whether the server speaks TLS, and its certificate as PEM. Raises OSError if it sends nothing."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    try:
        with context.wrap_socket(connection) as secured:
            shown = secured.getpeercert(binary_form=True)
    except ssl.SSLEOFError, ssl.SSLZeroReturnError:
        raise
    except ssl.SSLError as error:
        return "ALERT" in (error.reason or ""), None  # Only TLS can refuse a handshake with an alert.
    return True, shown and ssl.DER_cert_to_PEM_cert(shown).encode()
