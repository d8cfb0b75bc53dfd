"""Limits how long a stream's address is valid.

The query that signs it cannot: it knows only the time of the last entry, which is days old in an idle cluster.
"""

from datetime import timedelta
from typing import Final

from konik.api.pb.streams_pb2 import GetStreamAddressRequest
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code

METHOD: Final = "GetStreamAddress"

LIFETIME_MAX: Final = timedelta(days=7)
CLOCK_SKEW_MAX: Final = timedelta(hours=1)
"""The caller computes the expiry with its own clock."""


def refusal(request: bytes, now_ms: int) -> Result | None:
    """Returns the refusal of a GetStreamAddress that expires too late. `now_ms` is 0 if the time is unknown."""
    if not now_ms:
        return refused(Code.UNAVAILABLE, "this node does not know the time yet; try again")
    left_s = GetStreamAddressRequest.FromString(request).expires_at.seconds - now_ms // 1000
    if left_s > (LIFETIME_MAX + CLOCK_SKEW_MAX).total_seconds():
        return refused(Code.INVALID_ARGUMENT, f"the address of a stream must expire within {LIFETIME_MAX.days} days")
    return None
