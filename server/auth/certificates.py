"""A listener's certificates. They are reloaded when their files change, so renewal needs no restart."""

import ssl
from pathlib import Path
from typing import Any, Final

import grpc
import structlog
from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm

from konik.api.inputs.pem import PORTABLE_KEYS, PemError, certificates_in, key_type, read_certificates, read_key
from konik.cluster.config import ListenerConfig
from konik.cluster.peers.pem import load_identity, require_peer_certificate

GRPC_KEYS: Final = (*PORTABLE_KEYS, "P-521", "Ed25519")
"""The key types that a gRPC server can load. Clients with another TLS library can connect to all of them."""

KEY_ADVICE: Final = "issue a certificate with an RSA, P-256 or P-384 key"

log = structlog.get_logger()

Fingerprint = tuple[tuple[int, int, int], ...]


class Certificates:
    """The PEM files of one listener, checked for changes at each new connection."""

    def __init__(self, settings: ListenerConfig) -> None:
        """Raises OSError, which says what is wrong, if the files cannot be used."""
        self._settings = settings
        self._files = [file for file in (settings.certificate, settings.key, settings.client_ca) if file is not None]
        self._fingerprint = self._stat()
        self._first = self._read()

    def credentials(self) -> grpc.ServerCredentials:
        changed: Any = self._changed  # the stubs do not know that it may return None
        return grpc.dynamic_ssl_server_credentials(
            self._first, changed, require_client_authentication=self._settings.client_ca is not None
        )

    def context(self) -> ssl.SSLContext:
        """Returns an SSLContext for HTTP that reloads the files when they change."""
        first = latest = self._context()

        def renew(connection: ssl.SSLObject, name: str | None, context: ssl.SSLContext) -> None:
            nonlocal latest
            if self._changed() is not None:
                latest = self._context()
            connection.context = latest

        first.sni_callback = renew
        return first

    def _changed(self) -> grpc.ServerCertificateConfiguration | None:
        """Returns the new configuration if the files have changed, or None. gRPC calls this from its own threads.

        Files that do not match are usually in the middle of being replaced, so the previous ones stay in use.
        """
        try:
            fingerprint = self._stat()
            if fingerprint == self._fingerprint:
                return None
            self._fingerprint = fingerprint
            found = self._read()
        except OSError as error:
            log.warning("cannot reload the certificates; keeping the previous ones", reason=str(error))
            return None
        log.info("certificates reloaded", certificate=str(self._settings.certificate))
        return found

    def _stat(self) -> Fingerprint:
        """Returns the inode, modification time and size of each file."""
        found = [file.stat() for file in self._files]
        return tuple((each.st_ino, each.st_mtime_ns, each.st_size) for each in found)

    def _read(self) -> grpc.ServerCertificateConfiguration:
        self._context()  # gRPC would fail without naming the cause
        settings = self._settings
        chain = read_certificates(settings.certificate)
        client_ca = None if settings.client_ca is None else read_certificates(settings.client_ca)
        if settings.protocol == "grpc":
            _require_grpc_support(settings)
        return grpc.ssl_server_certificate_configuration([(read_key(settings.key), chain)], client_ca)

    def _context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        load_identity(context, self._settings.certificate, self._settings.key)
        if self._settings.client_ca is not None:
            require_peer_certificate(context, self._settings.client_ca)
        return context


def key_problem(settings: ListenerConfig) -> str | None:
    """Explains why common clients cannot connect to a listener whose key loads, or returns None."""
    kinds = _key_types(settings.certificate)
    if not kinds or kinds[0] in PORTABLE_KEYS:
        return None
    clients = "Python gRPC clients and the konik command" if settings.protocol == "grpc" else "common browsers"
    return f"{settings.certificate} has a key of type {kinds[0]}, which {clients} do not accept"


def _require_grpc_support(settings: ListenerConfig) -> None:
    """Raises PemError unless gRPC can use the listener's own key, and the key of at least one client CA."""
    found = [(settings.certificate, _key_types(settings.certificate)[:1])]
    if settings.client_ca is not None:
        found.append((settings.client_ca, _key_types(settings.client_ca)))
    for file, kinds in found:
        if kinds and set(kinds).isdisjoint(GRPC_KEYS):
            raise PemError(f"{file} has a key of type {kinds[0]}, which gRPC cannot use; {KEY_ADVICE}")


def _key_types(file: Path) -> list[str]:
    """The key type of each certificate in a file. Empty if it cannot be parsed."""
    try:
        return [_key_type(certificate) for certificate in certificates_in(file)]
    except PemError:
        return []


def _key_type(certificate: x509.Certificate) -> str:
    try:
        return key_type(certificate.public_key())
    except UnsupportedAlgorithm, ValueError:
        return certificate.public_key_algorithm_oid.dotted_string
