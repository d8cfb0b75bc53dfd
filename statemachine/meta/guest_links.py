"""Writes and verifies a guest's link: a `GuestGrant` with its signature, in the fragment of a URL.

The state and the log have only grants. A link is computed when a worker gets a notification or a reminder.
"""

from base64 import b32decode, b32encode
from hmac import compare_digest
from typing import Final

from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import GuestGrant
from konik.statemachine import limits
from konik.statemachine.meta import signatures

PAGE_PATH: Final = "/guest/"

BLANK: Final = "*****"
"""A task's stored `Assignment` has this mask in place of the link."""

_PURPOSE: Final = b"guest link"
_ADDRESS_DIGEST_BYTES: Final = 8


def address_digest(secret: bytes, address: str) -> bytes:
    return signatures.sign(secret, b"guest address", address.encode())[:_ADDRESS_DIGEST_BYTES]


def key_from(secret: bytes) -> bytes:
    """Returns the key of links. A public listener gets only this, and not the cluster's secret."""
    return signatures.sign(secret, b"guest links", b"")


def expiry_ms(call: TaskRun) -> int:
    """A link's time starts with the first attempt, so a pause does not use it up, and a retry gets the same link."""
    started = next(attempt.start_time for attempt in call.attempts if attempt.HasField("start_time"))
    return started.ToMilliseconds() + limits.GUEST_LINK_MS


def with_link(assignment: str, secret: bytes, public_url: str, grant: GuestGrant) -> str:
    """Fills in the `url` of an `Assignment` in JSON. Base32 has no punctuation that a mail program could cut off."""
    content = grant.SerializeToString(deterministic=True)
    token = b32encode(signatures.sign(key_from(secret), _PURPOSE, content) + content).decode().rstrip("=").lower()
    return assignment.replace(f'"url":"{BLANK}"', f'"url":"{public_url}{PAGE_PATH}#{token}"')


def verified(key: bytes, token: str) -> GuestGrant | None:
    """Returns the grant in a link's fragment, or None unless the cluster has signed it. It may have expired."""
    try:
        signed = b32decode(token + "=" * (-len(token) % 8), casefold=True)
    except ValueError:
        return None
    content = signed[signatures.BYTES :]
    if not compare_digest(signed[: signatures.BYTES], signatures.sign(key, _PURPOSE, content)):
        return None
    return GuestGrant.FromString(content)
