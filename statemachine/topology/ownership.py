"""Which slots a partition serves, and its refusal of all others.

A gateway's routing table can be older or newer than a partition's, so the partition has the last word. Its refusal
names the slot, and the gateway sends the request again to that slot's owner.
"""

from typing import Final

from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import routing

_SLOT_BYTES: Final = 2


def owns(state: Readable, slot: int) -> bool:
    """Returns whether the homes of the slot are in this partition."""
    table = routing.current(state)
    return table is routing.SINGLE or table.owner(slot) == routing.own_number(state)


def require(state: Readable, slot: int) -> None:
    """Raises a Rejection that `refused_slot` recognises, unless this partition owns the slot."""
    if not owns(state, slot):
        message = f"partition {routing.own_number(state)} does not own slot {slot}, which may have moved; try again"
        raise Rejection(Code.UNAVAILABLE, message, body=slot.to_bytes(_SLOT_BYTES, "big"))


def refused_slot(result: Result) -> int | None:
    """Returns the slot of a request that reached the wrong partition and changed nothing. Otherwise returns None."""
    return int.from_bytes(result.body, "big") if result.code is Code.UNAVAILABLE and result.body else None
