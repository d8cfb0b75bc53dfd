"""Notes which certificates callers present, for the health check (`cluster/operations/health/callers.py`)."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from cryptography import x509

from konik.api.pb.health_pb2 import CertificateUse
from konik.cluster.operations.health.rules import CERTIFICATE_SECONDS_MIN

LIFETIME_SHARE_MIN: Final = 0.25
"""A short-lived certificate is due only when less than this is left. cert-manager renews when a third is left."""

NOTE_EVERY_SECONDS: Final = 10.0
NOTED_MAX: Final = 4_096
ANNOUNCE_EVERY_SECONDS: Final = 1.0


class CertificateUses:
    """The certificates of one gateway's callers. A call only looks its certificate up, and `run` parses it later."""

    def __init__(self, announce: Callable[[list[CertificateUse]], Awaitable[None]]) -> None:
        self._announce = announce
        self._noted: set[bytes] = set()
        self._unannounced: dict[bytes, str] = {}
        self._has_news = asyncio.Event()

    def on_use(self, principal: str, pem: bytes) -> None:
        if pem not in self._noted and len(self._noted) < NOTED_MAX:
            self._noted.add(pem)
            asyncio.get_running_loop().call_later(NOTE_EVERY_SECONDS, self._noted.discard, pem)
            self._unannounced[pem] = principal
            self._has_news.set()

    async def run(self) -> None:
        """Announces the noted certificates until it is cancelled."""
        while await self._has_news.wait():
            self._has_news.clear()
            noted, self._unannounced, uses = self._unannounced, {}, []
            for pem, principal in noted.items():
                with suppress(ValueError, x509.InvalidVersion):  # The parsers of TLS libraries are more lenient.
                    uses.append(_use(principal, x509.load_pem_x509_certificate(pem)))
            if uses:
                await self._announce(uses)
            await asyncio.sleep(ANNOUNCE_EVERY_SECONDS)


def _use(principal: str, certificate: x509.Certificate) -> CertificateUse:
    start, end = certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp()
    now = time.time()
    is_due = end - now < min(CERTIFICATE_SECONDS_MIN, LIFETIME_SHARE_MIN * (end - start))
    return CertificateUse(principal=principal, expires_ms=int(end * 1000), used_ms=int(now * 1000), is_due=is_due)
