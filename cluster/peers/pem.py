"""Loads PEM files into TLS contexts, with errors that name the file and the cause.

The peer transport, the client listeners and `konik check` all use this module, so they accept the same files.
"""

import errno
import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread

from konik.api.inputs.pem import PemError, read_certificates, read_key


def load_identity(context: ssl.SSLContext, certificate: Path, key: Path) -> None:
    """Sets the certificate chain that the context presents. Raises OSError."""
    with _piped(read_certificates(certificate)) as chain_path, _piped(read_key(key)) as key_path:
        try:
            context.load_cert_chain(chain_path, key_path, password="")  # Without a password OpenSSL may prompt for one.
        except OSError as error:
            # OpenSSL tries to seek in the key's pipe, and `ssl` reports that errno instead of a later mismatch.
            if not isinstance(error, ssl.SSLError) and error.errno != errno.ESPIPE:
                raise
            if (reason := getattr(error, "reason", None)) in ("EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL", "CA_MD_TOO_WEAK"):
                raise PemError(
                    f"{certificate} is too weak ({reason}); use RSA keys of at least 2048 bits, and SHA-256"
                ) from None
            raise PemError(
                f"{certificate} and {key} are no certificate with its key; check that they are complete and belong "
                "together, and that the key's certificate comes first in the chain"
            ) from None


def require_peer_certificate(context: ssl.SSLContext, ca: Path) -> None:
    """Makes the context demand a certificate that a CA in the file has signed. Raises OSError."""
    try:
        with _piped(read_certificates(ca)) as path:
            context.load_verify_locations(path)
    except ssl.SSLError as error:
        raise PemError(f"{ca} holds a damaged certificate ({error.reason or error}); copy the file again") from None
    context.verify_mode = ssl.CERT_REQUIRED
    # Trust an intermediate CA without its root, as gRPC does. Adding the root would admit all its other intermediates.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN


def client_context(ca: Path) -> ssl.SSLContext:
    """Returns a context that verifies a server's host name and chain, and trusts only the file's CAs. Raises OSError.

    Unlike Python's default context, it does not set VERIFY_X509_STRICT. That flag refuses a CA without a key usage
    extension, which many Kubernetes clusters have and kubectl accepts.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    require_peer_certificate(context, ca)
    return context


@contextmanager
def _piped(pem: bytes) -> Iterator[str]:
    """Yields a path from which the PEM can be read once. `ssl` takes only paths, and a key must not reach a disk."""
    reading, writing = os.pipe()

    def write() -> None:
        with suppress(BrokenPipeError), open(writing, "wb") as pipe:
            pipe.write(pem)

    with open(reading, "rb"):
        Thread(target=write, name="konik pem", daemon=True).start()
        yield f"/dev/fd/{reading}"
