"""Development CAs that issue the certificates of a cluster's nodes and clients as files.

There are two, because the nodes' CA must sign nothing else: any certificate from it that names a node can act as that
node. The clients' CA signs client certificates, and the server certificates that nodes present to clients.
"""

import ipaddress
import os
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePrivateKey, generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from konik.api.inputs.pem import parse_certificates, parse_key, read_certificates, read_key
from konik.cluster.config import node_id

COMMON_NAME_BYTES_MAX = 64
"""The limit that X.509 sets."""

CA_YEARS, CERTIFICATE_YEARS = 10, 1
YEAR, CLOCK_SKEW = timedelta(days=365), timedelta(hours=1)

SERVER_AUTH, CLIENT_AUTH = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH

LOCAL_HOSTS = ("localhost", "127.0.0.1", "::1")
"""The hosts that operators use on a node's own machine."""


class CertificateAuthority:
    """Signs certificates. Its own certificate and key are files, which it creates if they are missing."""

    def __init__(self, directory: Path, name: str) -> None:
        """Raises OSError or ValueError if the files exist but are invalid."""
        certificate, key = directory / f"{name}.pem", directory / f"{name}.key"
        if not key.exists():
            new_key = generate_private_key(SECP256R1())
            subject = _named(f"Konik development {name}")
            signed = _certificate(subject, new_key, subject, new_key, CA_YEARS, _ca_extensions())
            _write(key, _pem(new_key))
            _write(certificate, signed.public_bytes(Encoding.PEM))
        read = parse_key(read_key(key), key)
        if not isinstance(read, EllipticCurvePrivateKey):
            raise ValueError(f"{key} is not a key that `konik certs` created")
        self._key = read
        self.pem = read_certificates(certificate)
        self._subject = parse_certificates(self.pem, certificate)[0].subject

    def issue(
        self,
        certificate: Path,
        name: str,
        hosts: Sequence[x509.GeneralName],
        uses: Sequence[x509.ObjectIdentifier],
    ) -> None:
        """Writes a certificate for that common name and these hosts, and its key in a `.key` file next to it."""
        new_key = generate_private_key(SECP256R1())
        extensions: list[tuple[x509.ExtensionType, bool]] = [
            (x509.BasicConstraints(ca=False, path_length=None), True),
            (x509.ExtendedKeyUsage(uses), False),
        ]
        if hosts:
            extensions.append((x509.SubjectAlternativeName(hosts), False))
        signed = _certificate(_named(name), new_key, self._subject, self._key, CERTIFICATE_YEARS, extensions)
        _write(certificate.with_suffix(".key"), _pem(new_key))
        _write(certificate, signed.public_bytes(Encoding.PEM))


def issue_for_node(directory: Path, node: str, hosts: Sequence[str]) -> Path:
    """Issues a node's certificates for the hosts that clients use, and returns their directory.

    Raises ValueError for an invalid node id or host.
    """
    return issue_for_nodes(directory, node, [node], hosts)


def issue_for_nodes(directory: Path, name: str, nodes: Sequence[str], hosts: Iterable[str]) -> Path:
    """Like `issue_for_node`, for nodes that share certificates, such as the pods of a StatefulSet."""
    for node in nodes:
        node_id(node)
    server_names = [_host(host) for host in dict.fromkeys((*hosts, *LOCAL_HOSTS))]
    for_nodes, for_clients = _authorities(directory)
    place = directory / "nodes" / name
    place.mkdir(parents=True, exist_ok=True)
    for_nodes.issue(place / "node.pem", name, [x509.DNSName(node) for node in nodes], [SERVER_AUTH, CLIENT_AUTH])
    for_clients.issue(place / "server.pem", name, server_names, [SERVER_AUTH])
    _write(place / "nodes-ca.pem", for_nodes.pem)
    _write(place / "clients-ca.pem", for_clients.pem)
    return place


def issue_for_client(directory: Path, principal: str) -> Path:
    """Issues a client certificate for the principal, and returns its directory.

    Raises ValueError if the name is not valid as a common name or as a directory name.
    """
    # The name also becomes a directory, which a slash or `..` would put outside `clients`.
    if not 0 < len(principal.encode()) <= COMMON_NAME_BYTES_MAX or "/" in principal or principal.startswith("."):
        raise ValueError(
            f"{principal!r} cannot be the name of a client here: write at most {COMMON_NAME_BYTES_MAX} bytes, "
            "without a slash or a leading dot"
        )
    _, clients = _authorities(directory)
    place = directory / "clients" / principal
    place.mkdir(parents=True, exist_ok=True)
    clients.issue(place / "certificate.pem", principal, [], [CLIENT_AUTH])
    (place / "certificate.key").replace(place / "key.pem")
    _write(place / "ca.pem", clients.pem)
    return place


def has_cas(directory: Path) -> bool:
    """Returns whether the directory holds CAs, so that issuing a certificate does not create new ones."""
    return any((directory / "authorities").glob("*.key"))


def _authorities(directory: Path) -> tuple[CertificateAuthority, CertificateAuthority]:
    """Returns the nodes' CA and the clients' CA."""
    place = directory / "authorities"
    place.mkdir(parents=True, exist_ok=True)
    return CertificateAuthority(place, "nodes-ca"), CertificateAuthority(place, "clients-ca")


def _certificate(
    subject: x509.Name,
    key: EllipticCurvePrivateKey,
    issuer: x509.Name,
    issuer_key: EllipticCurvePrivateKey,
    years: int,
    extensions: Sequence[tuple[x509.ExtensionType, bool]],
) -> x509.Certificate:
    now = datetime.now(UTC)
    builder = (
        x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(now + years * YEAR)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
    )
    for extension, critical in extensions:
        builder = builder.add_extension(extension, critical)
    return builder.sign(issuer_key, hashes.SHA256())


def _ca_extensions() -> list[tuple[x509.ExtensionType, bool]]:
    signs_certificates = x509.KeyUsage(
        digital_signature=False,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=True,
        crl_sign=True,
        encipher_only=False,
        decipher_only=False,
    )
    return [(x509.BasicConstraints(ca=True, path_length=0), True), (signs_certificates, True)]


def _named(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        pass
    try:
        return x509.DNSName(host)
    except ValueError:
        raise ValueError(f"{host!r} is not a host name or an IP address") from None


def _pem(key: EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _write(file: Path, content: bytes) -> None:
    """Writes atomically, because a node may be reading the file. Only the owner can read a key."""
    part = file.with_name(f"{file.name}.part")
    part.unlink(missing_ok=True)
    with open(
        os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600 if b"PRIVATE" in content else 0o644), "wb"
    ) as to:
        to.write(content)
    part.replace(file)
