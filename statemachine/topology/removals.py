"""Partition 0's record of the members that operators have removed.

The record is written before the member leaves, and is never revoked. A retired member that is absent from a committed
membership is therefore gone for ever, and a replica can say so however far it lags.
"""

from typing import Final

from konik.api.pb.routing_pb2 import RetiredMembers, RetireMember
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, Transaction

KEY: Final = keys.META + b"retired members"

RETIRED_MAX: Final = 256
"""A node whose record was dropped is treated like any other node that is not a member."""


def before_generation(generation: int) -> str:
    """Returns a placeholder for the unknown data directory of a node that a recovery of partition 0 has excluded."""
    return f"before generation {generation}"


def is_retired(state: Readable, node: str, directory: str) -> bool:
    """Returns whether the removal of the member with that name and data directory was announced."""
    return RetireMember(node=node, directory=directory) in _stored(state)


def has_retired(state: Readable, node: str) -> bool:
    """Like `is_retired`, for any data directory."""
    return any(each.node == node for each in _stored(state))


def retire(txn: Transaction, member: RetireMember) -> None:
    if member not in (stored := _stored(txn)):
        latest = RetiredMembers(members=[*stored, member][-RETIRED_MAX:])
        txn.put(KEY, latest.SerializeToString(deterministic=True))


def _stored(state: Readable) -> list[RetireMember]:
    return list(RetiredMembers.FromString(state.get(KEY) or b"").members)
