"""The rules for a call or a block that needs several permits at once. `claims.py` and `limit_keys.py` apply them.

1. When one of its requests has to wait, it gives the other permits back, so a backlog holds nothing. After its turn it
   asks for them again.
2. If it had waited for a permit that it gives back, it has *lost a turn*, and leaves a *placeholder* at that key. Later
   calls that need the same two keys would only follow it to the other queue. They step aside into the placeholder's
   *lane* instead, and return one by one when it is gone. A backlog therefore does not travel between two busy keys.
3. Its keys may never be free together. After a few lost turns at a key it is *overdue* there, and goes to the front.
   While it is the first waiter of that key, and the key is open, it keeps the permits that come earlier in its claim.

No cycle of waits can form: a lane waits only for an earlier ticket, and permits are kept only in the order that all
claims share. All keys sort overdue requests alike, so the first of them collects its permits, and none starves.
"""

from collections.abc import Sequence
from hashlib import blake2b
from typing import Final

from konik.api.pb.permits_pb2 import JointRequest, Permit
from konik.statemachine.context import Context

LANE_BYTES: Final = 16

_LOST_TURNS_MAX: Final = 2
"""One lost turn is normal when two keys are busy. Only a call that was overtaken meanwhile loses a second one."""


def begin(context: Context, permits: Sequence[Permit]) -> None:
    request = JointRequest(
        ticket=context.next_arrival() + bytes.fromhex(context.new_id()),
        terms=map(_terms, permits),
        priority=max(each.priority for each in permits),
    )
    for permit in permits:
        permit.joint.CopyFrom(request)


def is_overdue(permit: Permit) -> bool:
    return permit.joint.lost_turns >= _LOST_TURNS_MAX


def lane(permit: Permit, awaited: Permit) -> bytes:
    """Returns the lane at the key of `permit` for the calls that also need `awaited`."""
    return _terms(permit) + _terms(awaited)


def lanes(permit: Permit) -> list[bytes]:
    own = _terms(permit)
    return [own + other for other in permit.joint.terms if other != own]


def _terms(permit: Permit) -> bytes:
    """A call with another priority or share could pass the placeholder's owner, so it must not wait for it.

    Neither must a borrower, because that owner may wait for the slot of the borrower's block.
    """
    text = f"{permit.limit.name} {permit.priority} {len(permit.share)} {permit.share}{permit.limit.key}"
    if permit.is_borrowed:
        text = f"borrowed {text}"
    return blake2b(text.encode(), digest_size=LANE_BYTES // 2).digest()
