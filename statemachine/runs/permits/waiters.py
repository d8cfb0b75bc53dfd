"""The waiters of one key, sorted by priority, fair tag and arrival.

A waiter's tag is its cost divided by its weight, plus the later of two tags: that of the last grant with its priority,
and that of its share's last waiter. This is self-clocked fair queueing. A share with many waiters has used up the tags
far ahead, so a new share goes before all but one of them.

The rows of a key are its prefix in PERMIT, followed by one of the bytes below. LIMIT_BACKLOG has, for each limit, the
number of waiters in each slot and a row for each waiter by its arrival. Its keys end in the slot, so that a split can
divide them.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from konik.api.pb.permits_pb2 import LimitId, Permit
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.runs.permits import joint
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import limit_home
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import slots

HOLDERS: Final = b"\1"
"""The granted permits, by id."""
QUEUE: Final = b"\2"
"""The waiting permits, by their place: priority, tag and arrival. The lanes follow (`joint.py`)."""
_PLACES: Final = b"\3"
"""The place of each waiter, by its id."""
_SHARES: Final = b"\4"
"""A row for each waiter, by priority and share, with the greatest tag first."""
_CLOCKS: Final = b"\5"
"""The tag of the last grant, for each priority that has waiters."""

_COUNTS, _ARRIVALS = b"\1", b"\2"

_PRIORITY_BYTES, _TAG_BYTES = 4, 16
_TAG_UNIT: Final = 720_720
"""It is divisible by all weights up to 16."""
_TAG_MAX: Final[int] = 256**_TAG_BYTES - 1
_OVERDUE: Final = bytes(_TAG_BYTES)
"""The tag of overdue waiters, which sorts first."""
_BORROWERS: Final = bytes(_PRIORITY_BYTES + 2 * _TAG_BYTES)
"""The start of a borrower's place, which sorts before all others, because they may wait for its attempt to end."""
_BORROWING_CALLS: Final = _BORROWERS[:-1] + b"\1"
"""The same for a call that borrows from a workflow's block. It follows the blocks of attempts, which occupy workers."""
_LANES: Final = b"\xff" * (_PRIORITY_BYTES + _TAG_BYTES)
"""The start of each place in a lane, which sorts after every priority and tag."""


def rows(tenant: str, id: LimitId) -> bytes:
    return keys.PERMIT + limit_home(tenant, id)


def is_borrowing_call(permit: Permit) -> bool:
    """Returns whether a call has borrowed the permit from a block of its workflow."""
    return permit.is_borrowed and not permit.block


def add(context: Context, permit: Permit) -> None:
    txn, prefix = context.txn, rows(context.tenant, permit.limit)
    if permit.is_borrowed:
        start = _BORROWING_CALLS if is_borrowing_call(permit) else _BORROWERS
        _put(context, prefix, start + _priority(permit.priority) + context.next_arrival(), permit)
        return
    if joint.is_overdue(permit):
        place = _priority(permit.joint.priority) + _OVERDUE + permit.joint.ticket + permit.id.encode()
        _put(context, prefix, place, permit)
        return
    priority, is_new = _priority(permit.priority), not _has_had_turn(permit)
    share, tag = _share(prefix, priority, permit), counts.number(txn.get(prefix + _CLOCKS + priority))
    if is_new and (last := txn.first(share, keys.after(share))) is not None:
        tag = max(tag, int.from_bytes(last[1], "big"))
    # A cost of 0 still advances the tag, because the tags of one share's waiters must differ.
    tag += max(permit.cost, 1) * _TAG_UNIT // permit.weight
    place = priority + tag.to_bytes(_TAG_BYTES, "big") + context.next_arrival()
    _put(context, prefix, place, permit)
    if is_new:
        txn.put(_share_row(prefix, place, permit), _tag(place))


def add_to_lane(context: Context, prefix: bytes, permit: Permit, order: bytes) -> None:
    _put(context, prefix, _LANES + permit.lane + order + permit.id.encode(), permit)


def _put(context: Context, prefix: bytes, place: bytes, permit: Permit) -> None:
    context.txn.put(prefix + QUEUE + place, permit.SerializeToString(deterministic=True))
    context.txn.put(prefix + _PLACES + permit.id.encode(), place)
    _count(context, permit, 1)


def _has_had_turn(permit: Permit) -> bool:
    """A waiter that has had its turn does not queue behind its share again, and has no row in `_SHARES`."""
    return bool(permit.lane or permit.joint.lost_turns or permit.is_borrowed)


def is_in_lane(place: bytes) -> bool:
    return place.startswith(_LANES)


def place_of(state: View, prefix: bytes, id: str) -> bytes | None:
    return state.get(prefix + _PLACES + id.encode())


def at(state: View, prefix: bytes, place: bytes) -> Permit:
    return Permit.FromString(state.get(prefix + QUEUE + place) or b"")


def first(state: View, prefix: bytes, lane: bytes = b"") -> tuple[bytes, Permit] | None:
    """Returns the next waiter of the queue, or the first entry of a lane, with its place."""
    aside = prefix + QUEUE + _LANES + lane
    found = state.first(aside, keys.after(aside)) if lane else state.first(prefix + QUEUE, aside)
    return None if found is None else (found[0][len(prefix + QUEUE) :], Permit.FromString(found[1]))


def remove(context: Context, prefix: bytes, place: bytes, *, is_granted: bool) -> Permit:
    txn, queue, priority = context.txn, prefix + QUEUE, place[:_PRIORITY_BYTES]
    permit = at(txn, prefix, place)
    txn.delete(queue + place)
    txn.delete(prefix + _PLACES + permit.id.encode())
    if not _has_had_turn(permit):
        txn.delete(_share_row(prefix, place, permit))
    if txn.first(queue + priority, queue + priority + _LANES[_PRIORITY_BYTES:]) is None:
        txn.delete(prefix + _CLOCKS + priority)
    # An overdue waiter has the tag 0, which would turn the clock back.
    elif is_granted and _tag(place) != _OVERDUE:
        txn.put(prefix + _CLOCKS + priority, _tag(place))
    _count(context, permit, -1)
    return permit


def ahead_of(state: View, prefix: bytes, place: bytes) -> int:
    return sum(1 for _ in islice(state.scan(prefix + QUEUE, prefix + QUEUE + place), limits.WAITERS_COUNTED_MAX))


def listed(state: View, prefix: bytes) -> Iterator[Permit]:
    """Yields the holders or the waiters, depending on the end of `prefix`."""
    return (Permit.FromString(raw) for _, raw in state.scan(prefix, keys.after(prefix)))


def backlog(state: View, tenant: str, name: str) -> tuple[int, int | None]:
    """Returns the number of a limit's waiters in this partition, and when the oldest one arrived."""
    prefix = _backlog(tenant, name)
    oldest = state.first(prefix + _ARRIVALS, keys.after(prefix + _ARRIVALS))
    if oldest is None:
        return 0, None
    total = sum(counts.number(raw) for _, raw in state.scan(prefix + _COUNTS, prefix + _ARRIVALS))
    return total, counts.number(oldest[1])


def _priority(priority: int) -> bytes:
    return keys.descending(priority + 2**31)


def _tag(place: bytes) -> bytes:
    return place[_PRIORITY_BYTES : _PRIORITY_BYTES + _TAG_BYTES]


def _share(prefix: bytes, priority: bytes, permit: Permit) -> bytes:
    return prefix + _SHARES + priority + keys.rare_text(permit.share)


def _share_row(prefix: bytes, place: bytes, permit: Permit) -> bytes:
    """The tags of one share's waiters differ, so they identify the rows."""
    reversed_tag = _TAG_MAX - int.from_bytes(_tag(place), "big")
    return _share(prefix, place[:_PRIORITY_BYTES], permit) + reversed_tag.to_bytes(_TAG_BYTES, "big")


def _backlog(tenant: str, name: str) -> bytes:
    return keys.LIMIT_BACKLOG + keys.text(tenant) + keys.text(name)


def _count(context: Context, permit: Permit, by: int) -> None:
    # A placeholder is not a waiting call, so it is no part of the backlog.
    if permit.is_placeholder:
        return
    prefix, slot = (
        _backlog(context.tenant, permit.limit.name),
        keys.number(slots.of_limit(context.tenant, permit.limit)),
    )
    since, count = keys.long(milliseconds(permit.since)), counts.number(context.txn.get(prefix + _COUNTS + slot)) + by
    context.txn.write(
        {
            prefix + _COUNTS + slot: keys.long(count) if count else None,
            prefix + _ARRIVALS + since + permit.id.encode() + slot: since if by > 0 else None,
        }
    )
