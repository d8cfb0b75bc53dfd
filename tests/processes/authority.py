"""Who vouches for the nodes of a cluster and for its clients: certificates for mutual TLS."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import grpc
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization


class Authority:
    """Gives nodes and clients the files that their configurations name."""

    def __init__(self, directory: Path, *, has_key_usage: bool = True) -> None:
        """The CAs of many Kubernetes clusters have no key usage extension."""
        directory.mkdir()
        self._directory = directory
        self._ca = trustme.CA() if has_key_usage else _without_key_usage(trustme.CA())
        self.root = directory / "ca.pem"
        self._ca.cert_pem.write_to_path(str(self.root))

    def issue(self, file: str, *names: str, common_name: str | None = None, expired: bool = False) -> tuple[Path, Path]:
        """A certificate for these names and its key, as files; one that has expired was good until a minute ago."""
        ends = datetime.now(UTC) - timedelta(minutes=1) if expired else None
        issued = self._ca.issue_cert(*names, common_name=common_name, not_after=ends)
        certificate, key = self._directory / f"{file}.pem", self._directory / f"{file}.key"
        certificate.write_bytes(b"".join(blob.bytes() for blob in issued.cert_chain_pems))
        issued.private_key_pem.write_to_path(str(key))
        return certificate, key

    def table(self, node: str, name: str | None = None) -> str:
        """Of the node's configuration, with a certificate for `name`, by default its own."""
        certificate, key = self.issue(node, name or node)
        return f'[tls]\nca = "{self.root}"\ncertificate = "{certificate}"\nkey = "{key}"\n'

    def credentials(self, common_name: str | None = None) -> grpc.ChannelCredentials:
        """What a client has that trusts this authority, and shows a certificate with that name if one is given."""
        if common_name is None:
            return grpc.ssl_channel_credentials(self.root.read_bytes())
        certificate, key = self.issue("client", "client", common_name=common_name or None)
        return grpc.ssl_channel_credentials(self.root.read_bytes(), key.read_bytes(), certificate.read_bytes())


def _without_key_usage(ca: trustme.CA) -> trustme.CA:
    full = x509.load_pem_x509_certificate(ca.cert_pem.bytes())
    builder = x509.CertificateBuilder(
        issuer_name=full.issuer,
        subject_name=full.subject,
        public_key=full.public_key(),
        serial_number=full.serial_number,
        not_valid_before=full.not_valid_before_utc,
        not_valid_after=full.not_valid_after_utc,
        extensions=[extension for extension in full.extensions if extension.oid != x509.KeyUsage.oid],
    )
    key = ca.private_key_pem.bytes()
    certificate = builder.sign(serialization.load_pem_private_key(key, None), hashes.SHA256())
    return trustme.CA.from_pem(certificate.public_bytes(serialization.Encoding.PEM), key)
