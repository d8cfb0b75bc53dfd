"""Certificates that no tool would make: with whatever subject, names, uses and times somebody wants."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from warnings import catch_warnings

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, generate_private_key
from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPrivateKeyTypes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

HOUR = timedelta(hours=1)
SERVES, CALLS = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH


class Certificate:
    """A certificate with its key. It can sign others, also if it must not."""

    def __init__(
        self,
        *common_names: str,
        by: "Certificate | None" = None,
        dns: Sequence[str] = (),
        uses: Sequence[x509.ObjectIdentifier] = (SERVES, CALLS),
        from_hours: int = -1,
        to_hours: int = 6,  # Some are made when the tests are collected, and must outlast the whole run.
        is_authority: bool = False,
        alternative_names: Sequence[x509.GeneralName] = (),
        key: CertificateIssuerPrivateKeyTypes | None = None,
    ) -> None:
        """Without `by` it is signed by itself."""
        self.key = key or generate_private_key(SECP256R1())
        with catch_warnings(action="ignore"):  # that a name is too long
            names = [x509.NameAttribute(NameOID.COMMON_NAME, name, _validate=False) for name in common_names]
        self.subject = x509.Name(names)
        now = datetime.now(UTC)
        builder = (
            x509.CertificateBuilder()
            .subject_name(self.subject)
            .issuer_name(self.subject if by is None else by.subject)
            .public_key(self.key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now + from_hours * HOUR)
            .not_valid_after(now + to_hours * HOUR)
            .add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
        )
        if uses and not is_authority:
            builder = builder.add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        if dns or alternative_names:
            names_of_hosts = x509.SubjectAlternativeName([*alternative_names, *map(x509.DNSName, dns)])
            builder = builder.add_extension(names_of_hosts, critical=False)
        signs = self.key if by is None else by.key
        self.chain = builder.sign(signs, SHA256()).public_bytes(Encoding.PEM)
        """With those of the signers, but for the authority itself."""
        if by is not None and by.subject != by.issuer:
            self.chain += by.chain
        self.issuer = self.subject if by is None else by.subject

    @property
    def key_pem(self) -> bytes:
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())

    def write(self, directory: Path, name: str) -> tuple[Path, Path]:
        """As files: the chain, and the key."""
        certificate, key = directory / f"{name}.pem", directory / f"{name}.key"
        certificate.write_bytes(self.chain)
        key.write_bytes(self.key_pem)
        return certificate, key
