"""Verifies the signatures of Standard Webhooks, Stripe and GitHub. Each is an HMAC-SHA256 over the raw body."""

import hmac
import re
from base64 import b64encode
from collections.abc import Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Final

from konik.api.programs.webhook_routes import at
from konik.server.http.plain.responses import Problem
from konik.statemachine.rejection import Code
from konik.statemachine.values.text import json_text

TOLERANCE_SECONDS: Final = 300
"""That of the providers' libraries. A retry is signed again, with a new timestamp."""


def verified_id(scheme: str, keys: Sequence[bytes], headers: Mapping[str, str], body: bytes, now_s: float) -> str:
    """Returns a digest of what a delivery's repetitions share. Raises Problem unless one signature fits one key."""
    id = body  # GitHub signs neither its id nor a time.
    timestamp = None
    if scheme == "standard":
        id = headers.get("webhook-id", "").encode("latin-1")
        timestamp = headers.get("webhook-timestamp", "")
        signed = b".".join((id, timestamp.encode("latin-1"), body))
        given = re.findall(r"(?:^| )v1,(\S+)", headers.get("webhook-signature", "")) if id else []
    elif scheme == "stripe":
        items = [item.strip().partition("=") for item in headers.get("stripe-signature", "").split(",")]
        timestamp = next((value for name, _, value in items if name == "t"), "")
        signed = timestamp.encode("latin-1") + b"." + body
        given = [value for name, _, value in items if name == "v1"]
    else:
        signed = body
        given = re.findall(r"^sha256=(.+)", headers.get("x-hub-signature-256", ""))
    if not given:
        raise Problem.of(Code.UNAUTHENTICATED, f"the request has no {scheme} signature")
    digests = [hmac.digest(key, signed, "sha256") for key in keys]
    expected = [b64encode(digest) if scheme == "standard" else digest.hex().encode() for digest in digests]
    if not any(hmac.compare_digest(right, text.encode("latin-1")) for right in expected for text in given):
        raise Problem.of(Code.UNAUTHENTICATED, "the signature is wrong. Compare the sender's secret with the node's")
    if timestamp is not None and not (
        re.fullmatch("[0-9]{1,12}", timestamp) and abs(now_s - int(timestamp)) <= TOLERANCE_SECONDS
    ):
        raise Problem.of(Code.UNAUTHENTICATED, "the timestamp is more than 5 minutes from the node's clock")
    return sha256(_stripe_id(body) if scheme == "stripe" else id).hexdigest()


def _stripe_id(body: bytes) -> bytes:
    """The bodies of an event's retries can differ."""
    with suppress(ValueError):
        if isinstance(id := at(json_text.parse(body.decode()), "id"), str):
            return id.encode()
    return body
