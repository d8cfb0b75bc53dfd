"""Notes which certificates callers present, for the health check (`cluster/operations/health/callers.py`)."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature

from konik.api.inputs.pem import certificates_in
from konik.api.pb.health_pb2 import CertificateUse
from konik.cluster.operations.health.rules import CERTIFICATE_SECONDS_MIN

LIFETIME_SHARE_MIN: Final = 0.25
"""A short-lived certificate is due only when less than this is left. cert-manager renews when a third is left."""

NOTE_EVERY_SECONDS: Final = 10.0
NOTED_MAX: Final = 4_096
ANNOUNCE_EVERY_SECONDS: Final = 1.0


class Authorities:
    """The client CAs of one listener: those in its file, and those that have left it since the node started."""

    def __init__(self, file: Path) -> None:
        self._file, self._seen = file, set(certificates_in(file))

    def have_dropped(self, certificate: x509.Certificate) -> bool:
        """Whether only a former CA has issued the certificate. That of an intermediate CA cannot be judged."""
        try:
            current = set(certificates_in(self._file))
        except OSError:  # The listener keeps its previous CAs.
            return False
        self._seen |= current
        return self._seen != current and _is_issued(certificate, self._seen) and not _is_issued(certificate, current)


def _is_issued(certificate: x509.Certificate, authorities: Iterable[x509.Certificate]) -> bool:
    for authority in authorities:
        with suppress(ValueError, TypeError, InvalidSignature):
            certificate.verify_directly_issued_by(authority)
            return True
    return False


class CertificateUses:
    """The certificates of one gateway's callers. A call only looks its certificate up, and `run` parses it later."""

    def __init__(self, announce: Callable[[list[CertificateUse]], Awaitable[None]]) -> None:
        self._announce = announce
        self._noted: set[bytes] = set()
        self._unannounced: dict[bytes, tuple[str, Authorities | None]] = {}
        self._has_news = asyncio.Event()

    def on_use(self, principal: str, pem: bytes, authorities: Authorities | None = None) -> None:
        if pem not in self._noted and len(self._noted) < NOTED_MAX:
            self._noted.add(pem)
            asyncio.get_running_loop().call_later(NOTE_EVERY_SECONDS, self._noted.discard, pem)
            self._unannounced[pem] = principal, authorities
            self._has_news.set()

    async def run(self) -> None:
        """Announces the noted certificates until it is cancelled."""
        while await self._has_news.wait():
            self._has_news.clear()
            noted, self._unannounced, uses = self._unannounced, {}, []
            for pem, (principal, authorities) in noted.items():
                with suppress(ValueError, x509.InvalidVersion):  # The parsers of TLS libraries are more lenient.
                    uses.append(_use(principal, x509.load_pem_x509_certificate(pem), authorities))
            if uses:
                await self._announce(uses)
            await asyncio.sleep(ANNOUNCE_EVERY_SECONDS)


def _use(principal: str, certificate: x509.Certificate, authorities: Authorities | None) -> CertificateUse:
    start, end = certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp()
    now = time.time()
    is_due = end - now < min(CERTIFICATE_SECONDS_MIN, LIFETIME_SHARE_MIN * (end - start))
    use = CertificateUse(principal=principal, expires_ms=int(end * 1000), used_ms=int(now * 1000))
    use.is_untrusted = authorities is not None and authorities.have_dropped(certificate)
    use.is_due = is_due or use.is_untrusted
    return use
