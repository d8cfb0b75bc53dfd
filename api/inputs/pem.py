"""Reads the certificates and keys of clients and nodes from PEM files, with errors that name the file and the cause.

`cryptography` is slow to import, so it is imported only when something is parsed.
"""

from pathlib import Path
from typing import Final

lazy from cryptography import x509
lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePublicKey
lazy from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes, PublicKeyTypes
lazy from cryptography.hazmat.primitives.serialization import load_pem_private_key
lazy from cryptography.x509 import Certificate

from konik.api.inputs.documents import read_text

PORTABLE_KEYS: Final = ("RSA", "P-256", "P-384")
"""The key types that clients built on BoringSSL, such as grpcio and Chrome, accept in a handshake."""

_CURVE_NAMES: Final = {"secp256r1": "P-256", "secp384r1": "P-384", "secp521r1": "P-521"}


class PemError(OSError):
    """A certificate or key file can be read, but not used."""


def read_certificates(file: Path) -> bytes:
    """Returns the PEM of a chain or a CA bundle. Raises OSError.

    It is not parsed here, because `cryptography` objects to some CAs in the bundles of operating systems.
    """
    return _read(file, "certificate")


def read_key(file: Path) -> bytes:
    """Returns the PEM of an unencrypted private key. Raises OSError."""
    parse_key(pem := _read(file, "private key"), file)
    return pem


def parse_certificates(pem: bytes, source: object) -> list[Certificate]:
    """Returns at least one certificate. Raises PemError, which names the source.

    This parser is stricter than TLS libraries, so its failure must not keep a client or a node from starting.
    """
    try:
        return x509.load_pem_x509_certificates(pem)
    except (ValueError, x509.InvalidVersion) as error:
        raise PemError(f"{source} holds a certificate that cannot be parsed: {error}") from None


def certificates_in(file: Path) -> list[Certificate]:
    """Like `parse_certificates`, for a file. Raises OSError."""
    return parse_certificates(read_certificates(file), file)


def parse_key(pem: bytes, file: Path) -> PrivateKeyTypes:
    """Raises PemError, which names the file."""
    try:
        # The self-test of an RSA key is slow, and only the TLS library computes with such a key.
        return load_pem_private_key(pem, None, unsafe_skip_rsa_key_validation=True)
    except TypeError:
        raise PemError(
            f"{file} is encrypted; remove its passphrase with `openssl pkey -in {file} -out NEW.key`"
        ) from None
    except (UnsupportedAlgorithm, ValueError) as error:
        raise PemError(f"{file} holds a private key that cannot be read: {error}") from None


def key_type(key: PublicKeyTypes) -> str:
    """Returns a name such as RSA, P-256 or Ed25519."""
    if isinstance(key, EllipticCurvePublicKey):
        return _CURVE_NAMES.get(key.curve.name, key.curve.name)
    return type(key).__name__.removesuffix("PublicKey")


def _read(file: Path, what: str) -> bytes:
    # PEM is ASCII. This drops only parts of comments, and the byte order marks of files that were concatenated.
    pem = read_text(file, errors="replace").encode("ascii", errors="ignore")
    if f"{what.upper()}-----".encode() not in pem:
        raise PemError(
            f"{file} holds no {what} in PEM format; check that it is the right file. If it is DER or PKCS #12, convert "
            "it with openssl"
        )
    return pem
