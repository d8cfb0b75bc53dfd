"""Verifies the signatures of Standard Webhooks, Stripe and GitHub. Each is an HMAC-SHA256 over the raw body."""

import hmac
import re
from base64 import b64encode
from collections.abc import AsyncIterable, AsyncIterator, Mapping, Sequence
from typing import Final

from konik.server.http.plain.responses import Problem
from konik.statemachine.rejection import Code

TOLERANCE_SECONDS: Final = 300
"""That of the providers' libraries. A retry is signed again, with a new timestamp."""


def challenge_response(key: bytes, challenge: str) -> str:
    """Answers Standard Webhooks' endpoint verification. Its key is derived, so the answer can sign no delivery."""
    verification_key = hmac.digest(key, b"wev-v1", "sha256")
    return "v1," + b64encode(hmac.digest(verification_key, challenge.encode("latin-1"), "sha256")).decode()


class SignatureCheck:
    """The signatures of one request."""

    def __init__(self, scheme: str, keys: Sequence[bytes], headers: Mapping[str, str], now_s: float) -> None:
        self._scheme = scheme
        self._now_s = now_s
        self._timestamp: str | None = None
        self.id = b""
        """The delivery's id, if the signature covers one. GitHub signs neither its id nor a time."""
        signed = b""
        if scheme == "standard":
            prefix = "webhook" if "webhook-signature" in headers else "svix"  # Svix differs only in these names.
            self.id = headers.get(f"{prefix}-id", "").encode("latin-1")
            self._timestamp = headers.get(f"{prefix}-timestamp", "")
            signed = self.id + b"." + self._timestamp.encode("latin-1") + b"."
            self._given = re.findall(r"(?:^| )v1,(\S+)", headers.get(f"{prefix}-signature", "")) if self.id else []
        elif scheme == "stripe":
            items = [item.strip().partition("=") for item in headers.get("stripe-signature", "").split(",")]
            self._timestamp = next((value for name, _, value in items if name == "t"), "")
            signed = self._timestamp.encode("latin-1") + b"."
            self._given = [value for name, _, value in items if name == "v1"]
        else:
            self._given = re.findall(r"^sha256=(.+)", headers.get("x-hub-signature-256", ""))
        self._hashes = [hmac.new(key, signed, "sha256") for key in keys]

    async def hashing(self, body: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
        """Passes the body on, and hashes it as it arrives."""
        async for chunk in body:
            for running in self._hashes:
                running.update(chunk)
            yield chunk

    def verify(self) -> None:
        """Raises Problem unless one signature fits one key. Call it after the whole body."""
        if not self._given:
            raise Problem.of(Code.UNAUTHENTICATED, f"the request has no {self._scheme} signature")
        digests = [running.digest() for running in self._hashes]
        expected = [b64encode(digest) if self._scheme == "standard" else digest.hex().encode() for digest in digests]
        if not any(hmac.compare_digest(right, text.encode("latin-1")) for right in expected for text in self._given):
            raise Problem.of(
                Code.UNAUTHENTICATED, "the signature is wrong. Compare the sender's secret with the node's"
            )
        if self._timestamp is not None and not (
            re.fullmatch("[0-9]{1,12}", self._timestamp)
            and abs(self._now_s - int(self._timestamp)) <= TOLERANCE_SECONDS
        ):
            raise Problem.of(Code.UNAUTHENTICATED, "the timestamp is more than 5 minutes from the node's clock")
