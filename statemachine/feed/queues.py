"""The queue of one subscription in one partition.

A row holds the changes of one log entry, so the cost of storing a change falls as the load rises. Positions start with
the Raft term. A partition that is restored or recovered continues many terms later, so a reader's old cursor hides none
of its new changes.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from konik.api.pb.changes_pb2 import ChangeKind, FeedCursor
from konik.api.pb.feed_pb2 import FeedQueue, FeedRow, FeedTrim
from konik.statemachine import limits, messages, meta
from konik.statemachine.context import Context, Reader
from konik.statemachine.entry import KeyChanged
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.storage.tables import SUBSCRIPTIONS, subscriptions_key
from konik.statemachine.topology import routing, slots
from konik.statemachine.values import work

_TERM_SHIFT: Final = 32
_POSITION_BYTES: Final = len(keys.long(0))


@dataclass(slots=True)
class Recorded:
    """One change: its kind, its serialised object, the name of its workflow, and the status if it is a WfRun."""

    kind: ChangeKind
    raw: bytes
    workflow: str
    status: int | None = None


class Queue:
    """A subscription's stored changes. `state` is written by the methods that change it."""

    def __init__(self, reader: Reader, id: str) -> None:
        self.key = keys.FEED + keys.text(reader.tenant) + keys.text(id)
        """The key of the state, for which readers wait. A row's key continues it with the row's last position."""
        self._txn = reader.txn
        self.state = FeedQueue.FromString(self._txn.get(self.key) or b"")

    def rows(self, after: int) -> Iterator[tuple[int, bytes]]:
        """Yields the rows that have a change after that position, each with its last position."""
        start = self.key + keys.long(max(after, self.state.removed) + 1)
        for key, raw in self._txn.scan(start, keys.after(self.key)):
            yield int.from_bytes(key[-_POSITION_BYTES:], "big"), raw

    @property
    def has_gap(self) -> bool:
        """Whether changes were dropped, and no reader has acknowledged that."""
        return self.state.dropped > self.state.acknowledged

    def changes_after(self, position: int) -> tuple[int, FeedRow | None]:
        """Returns the number of stored changes after the position, and the row of the first one."""
        if (found := next(self.rows(position), None)) is None:
            return 0, None
        last, row = found[0], FeedRow.FromString(found[1])
        in_later_rows = self.state.appended - row.appended - len(row.kinds)
        return in_later_rows + min(len(row.kinds), last - position), row

    def waiting_share(self, slot_count: int) -> float:
        """Returns the number of unacknowledged changes, for a partition with so many slots.

        Both halves of a split inherit its rows, and only reading all would show whose each change is. Such a change
        counts in proportion to the slots instead, so that the halves add up to one.
        """
        share, position = 0.0, self.state.acknowledged
        left, row = self.changes_after(position)
        while row is not None and row.slots > slot_count:
            position = self._next_split(position, row.slots)
            later, next_row = self.changes_after(position)
            share += (left - later) * slot_count / row.slots
            left, row = later, next_row
        return share + left

    def _next_split(self, start: int, slot_count: int) -> int:
        """Returns the last position that was written with so many slots. A partition never gains slots."""

        def is_past(position: int) -> bool:
            _, row = self.changes_after(position)
            return row is None or row.slots < slot_count

        return start + bisect_left(range(start, self.state.last), True, key=is_past)

    def append(self, row: FeedRow, max_bytes: int) -> None:
        """Stores the row, and drops the oldest ones if the queue would exceed `max_bytes`."""
        state = self.state
        row.appended = state.appended
        raw = canonical(row)
        size = self._size(raw)
        if state.size_bytes + size > max_bytes:
            # After `max_bytes` was lowered, the queue shrinks gradually, so that no entry pays for all of it.
            self._drop_until(max(max_bytes - size, state.size_bytes - 2 * size))
        state.last = max(state.last, meta.term(self._txn) << _TERM_SHIFT) + len(row.kinds)
        state.appended += len(row.kinds)
        state.size_bytes += size
        self._txn.put(self.key + keys.long(state.last), raw)
        self.save()

    def trim(self) -> bool:
        """Deletes a portion of the acknowledged rows. Returns whether more are left."""
        size_bytes_min = self.state.size_bytes - limits.FEED_PAGE_BYTES_MAX
        for count, (position, raw) in enumerate(self.rows(0)):
            if position > self.state.acknowledged:
                break
            if count == limits.DELETED_PER_TRANSACTION_MAX or self.state.size_bytes < size_bytes_min:
                return True
            self._remove(position, raw)
        return False

    def save(self) -> None:
        self._txn.put(self.key, canonical(self.state))

    def _drop_until(self, size_bytes: int) -> None:
        state = self.state
        for position, raw in self.rows(0):
            self._remove(position, raw)
            if position > state.acknowledged:
                state.dropped, state.dropped_ms = position, FeedRow.FromString(raw).time_ms
            if state.size_bytes <= size_bytes:
                return

    def _remove(self, position: int, raw: bytes) -> None:
        self._txn.delete(self.key + keys.long(position))
        self.state.size_bytes -= self._size(raw)
        self.state.removed = position

    def _size(self, row: bytes) -> int:
        return len(self.key) + _POSITION_BYTES + len(row)


def own_slots(reader: Reader) -> range:
    """Returns the slots of this partition. They are one range, of which a split takes the upper half."""
    table = reader.routing
    if table is routing.SINGLE:
        return range(slots.COUNT)
    ranges, own = table.table.ranges, routing.own_number(reader.txn)
    ends = [*(each.first_slot for each in ranges[1:]), slots.COUNT]
    [found] = (range(each.first_slot, end) for each, end in zip(ranges, ends, strict=True) if each.partition == own)
    return found


def require_covered(reader: Reader, cursor: FeedCursor) -> range:
    """Returns this partition's slots. Raises a Rejection unless the cursor is valid for all of them."""
    if not cursor.first_slot < cursor.end_slot <= slots.COUNT:
        raise invalid(f"a cursor's slots are a range within 0 to {slots.COUNT}")
    own = own_slots(reader)
    if cursor.first_slot > own.start or cursor.end_slot < own.stop:
        raise failed_precondition(
            f"the cursor lacks some of the slots {own.start} to {own.stop}, which are one partition. If the cluster "
            "was restored from before a split, start again with a cursor for all slots"
        )
    return own


def append(context: Context, id: str, max_bytes: int, changes: Sequence[Recorded]) -> None:
    """Stores the changes of the current entry, and wakes the readers."""
    queue, origin, slot_count = Queue(context, id), routing.own_number(context.txn), len(own_slots(context))
    for portion in _portions(changes):
        row = FeedRow(origin=origin, slots=slot_count, time_ms=context.now_ms)
        row.kinds.extend([each.kind for each in portion])
        row.objects.extend([each.raw for each in portion])
        if any(workflows := [each.workflow for each in portion]):
            row.workflows.extend(workflows)
        queue.append(row, max_bytes)
    context.effects.append(KeyChanged(queue.key))


def _portions(changes: Sequence[Recorded]) -> Iterator[Sequence[Recorded]]:
    """Divides the changes into rows. A change that exceeds a row's size is a row of its own."""
    start = size = 0
    for end, change in enumerate(changes):
        size += len(change.raw)
        if size > limits.FEED_ROW_BYTES_MAX and end > start:
            yield changes[start:end]
            start, size = end, len(change.raw)
    yield changes[start:]


def acknowledge(context: Context, id: str, position: int) -> None:
    """Moves the acknowledged position forward. A position from a log's lost end acknowledges no later change."""
    queue = Queue(context, id)
    if (position := min(position, queue.state.last)) > queue.state.acknowledged:
        queue.state.acknowledged = position
        _trim(context, queue, id)


def discard(context: Context, id: str) -> None:
    """Deletes the queue of a subscription that this transaction deletes, and wakes its readers."""
    queue = Queue(context, id)
    queue.state.acknowledged = queue.state.last
    queue.save()
    context.effects.append(KeyChanged(queue.key))
    context.send(_on_trim, FeedTrim(id=id))


def _trim(context: Context, queue: Queue, id: str) -> None:
    size_bytes = queue.state.size_bytes
    if queue.trim():
        context.send(_on_trim, FeedTrim(id=id))
    queue.save()
    context.spend(work.PER_OBJECT + (size_bytes - queue.state.size_bytes) // work.STORED_BYTES_PER_UNIT)


@messages.on("TrimFeed", FeedTrim)
def _on_trim(context: Context, trim: FeedTrim) -> None:
    queue = Queue(context, trim.id)
    _trim(context, queue, trim.id)
    stored = context.definition(SUBSCRIPTIONS, subscriptions_key(context.tenant))
    # The state of a deleted subscription's queue goes only once its rows are gone, because trimming needs it.
    if not queue.state.size_bytes and (stored is None or all(each.id != trim.id for each in stored.subscriptions)):
        context.txn.delete(queue.key)


def wake_readers(context: Context) -> None:
    """Wakes the readers of all tenants, because a split has moved some of the slots that they wait for."""
    for key, raw in context.txn.scan(keys.SUBSCRIPTIONS, keys.after(keys.SUBSCRIPTIONS)):
        for each in SUBSCRIPTIONS.parse(raw).subscriptions:
            context.effects.append(KeyChanged(keys.FEED + key.removeprefix(keys.SUBSCRIPTIONS) + keys.text(each.id)))
