"""A client's TLS files. gRPC reports every mistake in them as a connection failure, so they are checked here."""

from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import grpc
lazy from cryptography import x509
lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.x509 import Certificate

from konik.api.inputs.pem import (
    PORTABLE_KEYS,
    PemError,
    key_type,
    parse_certificates,
    parse_key,
    read_certificates,
    read_key,
)
from konik.sdk.errors import SettingError


class TlsFiles:
    """The contents of a client's PEM files at one time."""

    def __init__(self, ca: str | None, certificate: str | None, key: str | None) -> None:
        """`certificate` and `key` are both given, or neither.

        Raises:
            SettingError: gRPC could not use a file.
            OSError: a file cannot be read.
        """
        self._ca, self._certificate = ca, certificate
        self._chain = private_key = None
        try:
            self._roots = None if ca is None else read_certificates(Path(ca).expanduser())
            if certificate is not None and key is not None:
                self._chain = read_certificates(Path(certificate).expanduser())
                private_key = read_key(Path(key).expanduser())
                _check_pair(certificate, self._chain, key, private_key)
        except PemError as error:
            raise SettingError(str(error)) from None
        self.contents = self._roots, private_key, self._chain
        self.credentials = grpc.ssl_channel_credentials(*self.contents)

    def require_renewal_of(self, previous: TlsFiles) -> None:
        """Raises SettingError if a file is half-written, or if the client would become another principal."""
        for file, content in (self._ca, self._roots), (self._certificate, self._chain):
            if content and content.count(b"CERTIFICATE-----") % 2:
                raise SettingError(f"{file} ends in the middle of a certificate")
        if (name := _principal(self._chain)) != (before := _principal(previous._chain)):
            raise SettingError(f"{self._certificate} names {name!r} instead of {before!r}; restart to use that name")

    def own_problem(self) -> str | None:
        """Names the first certificate of the client's chain that is not valid now."""
        why = next(filter(None, validity_problems(self._chain)), None)
        return why and f"this client's certificate in {self._certificate} {why}"

    def ca_problem(self) -> str | None:
        """Names the CA if none is valid now. A bundle often holds expired ones that nothing needs."""
        why = None
        for why in validity_problems(self._roots):
            if why is None:
                break
        return why and f"the CA's certificate in {self._ca} {why}"


def validity_problems(pem: bytes | None) -> Iterator[str | None]:
    """Yields for each certificate the end of a sentence that says why it is not valid now, or None if it is."""
    now = datetime.now(UTC)
    for each in _certificates(pem):
        start, end = each.not_valid_before_utc, each.not_valid_after_utc
        if start <= now <= end:
            yield None
        elif now > end:
            yield f"({each.subject.rfc4514_string()!r}) expired at {end:%Y-%m-%d %H:%M:%S} UTC; renew it"
        else:
            yield f"is not valid before {start:%Y-%m-%d %H:%M:%S} UTC; check the clocks"


def _certificates(pem: bytes | None) -> list[Certificate]:
    """Returns none unless all can be parsed. gRPC's parser is more lenient, and may still accept them."""
    with suppress(PemError, ValueError):
        found = parse_certificates(pem, "it") if pem else []
        _ = [certificate.subject for certificate in found]  # A subject is parsed on first use.
        return found
    return []


def _principal(chain: bytes | None) -> str | bytes | None:
    """Returns the first common name, DNS name or email address, by which a node knows the caller."""
    if not (certificates := _certificates(chain)):
        return None

    certificate = certificates[0]
    names = [each.value for each in certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)]
    with suppress(x509.ExtensionNotFound, x509.DuplicateExtension, x509.UnsupportedGeneralNameType, ValueError):
        others = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names += [*others.get_values_for_type(x509.DNSName), *others.get_values_for_type(x509.RFC822Name)]
    return next(filter(None, names), None)


def _check_pair(certificate: str, chain: bytes, key: str, private_key: bytes) -> None:
    public_key = parse_key(private_key, Path(key)).public_key()
    if (kind := key_type(public_key)) not in PORTABLE_KEYS:
        raise SettingError(f"{key} is a key of type {kind}, which gRPC cannot use; use an RSA, P-256 or P-384 key")
    try:
        certified = parse_certificates(chain, certificate)[0].public_key()
    except PemError, UnsupportedAlgorithm, ValueError:
        return  # gRPC's parser is more lenient
    if certified != public_key:
        raise SettingError(f"{key} is not the key of the first certificate in {certificate}")
