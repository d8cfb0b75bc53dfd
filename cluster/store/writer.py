"""Writes changes of the state to the records of its file, in one LMDB transaction.

A block's record has the block's last key, so the first record from a key on is the only one that can hold it. A change
rewrites that block. Afterwards no block has the deleted key or value.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping
from heapq import merge
from itertools import batched
from typing import Final

import lmdb

from konik.cluster.store import blocks, checkpoint_record
from konik.cluster.store.checkpoint_record import HEAD, Checkpoint, Layout
from konik.cluster.store.errors import damaged_at
from konik.cluster.store.seals import seal, unseal
from konik.statemachine import version

Changes = Mapping[bytes, bytes | None]
"""The new value of each key, or None if it is deleted."""

SLICE_KEYS = 250
"""How many keys are written or verified between two pauses."""

MERGE_SLICE_KEYS: Final = 2_000
SLICE_CONTENT_BYTES: Final = 256 << 10
"""The same for sorting keys, and for rewriting blocks."""


class _Draft:
    """The pairs of neighbouring blocks while they are changed. The keys ascend."""

    def __init__(self) -> None:
        self.keys: list[bytes] = []
        self.values: list[bytes] = []
        self.replaced: set[bytes] = set()
        """The keys of the blocks' records."""

    def change(self, changed: list[bytes], changes: Changes) -> None:
        """The changed keys ascend too, so an insertion moves at most one block's pairs."""
        keys, values, position = self.keys, self.values, 0
        for key in changed:
            position = bisect_left(keys, key, position)
            if position < len(keys) and keys[position] == key:
                del keys[position], values[position]
            if (value := changes[key]) is not None:
                keys.insert(position, key)
                values.insert(position, value)


class StateWriter:
    """One write transaction. Its methods raise lmdb.Error, and CorruptState if they meet a damaged record."""

    def __init__(self, transaction: lmdb.Transaction[bytes], pause: Callable[[], None]) -> None:
        self._transaction, self._cursor, self._pause = transaction, transaction.cursor(), pause
        head = self.get(HEAD)
        self.checkpoint: Checkpoint | None = None
        self.layout = Layout()
        if head is not None:
            self.checkpoint, self.layout = checkpoint_record.decode(head)
        self.touched: list[bytes] = []
        """The keys of the records that were put or deleted."""
        self._codec = blocks.BlockCodec()
        self._unpaused_bytes = 0

    def get(self, key: bytes) -> bytes | None:
        """Returns a value of a table that stays plain."""
        record = self._transaction.get(key)
        return None if record is None else unseal(key, record)

    def write(self, checkpoint: Checkpoint, changes: Changes) -> None:
        """Keys are sorted in slices, because sorting 100,000 at once would hold the GIL for 100 ms."""
        self.checkpoint = checkpoint
        self._begin_packing_if_allowed(changes)
        frontiers, slices = self.layout.frontiers, []
        for unsorted in batched(changes, SLICE_KEYS, strict=False):
            in_blocks: list[bytes] = []
            for key in sorted(unsorted):
                if key < frontiers[key[0]]:
                    in_blocks.append(key)
                else:
                    self._write_plain(key, changes[key])
            slices.append(in_blocks)
            self._pause()
        keys: list[bytes] = []
        for merged in batched(merge(*slices), MERGE_SLICE_KEYS, strict=False):
            keys += merged
            self._pause()
        self._write_blocks(keys, changes)

    def pack(self, records_max: int, bytes_max: int) -> None:
        """Moves the next plain records into blocks."""
        self._begin_packing_if_allowed({})
        if (start := self.layout.next_to_pack) is None:
            return
        table, pairs = start[0], dict[bytes, bytes]()
        while len(pairs) < records_max and bytes_max > 0 and (key := self._seek(start))[0] == table:
            pairs[key] = unseal(key, self._cursor.value())
            bytes_max -= len(pairs[key])
            self._delete(key)
            if len(pairs) % SLICE_KEYS == 0:
                self._pause()
        self._advance(table)
        self._write_blocks(list(pairs), pairs)

    def finish(self) -> None:
        """Writes the checkpoint record."""
        assert self.checkpoint is not None, "the first write of a file must bring a checkpoint"
        for table, frontier in enumerate(self.layout.frontiers):
            if frontier:
                self._advance(table)
        self._transaction.put(HEAD, seal(HEAD, checkpoint_record.encode(self.checkpoint, self.layout)))

    def _begin_packing_if_allowed(self, changes: Changes) -> None:
        """Blocks are committed together with the version that allows them, which only later releases can run."""
        if self.layout.has_blocks:
            return
        stored = changes[version.KEY] if version.KEY in changes else self.get(version.KEY)
        if stored is not None and version.PACKED_STATE.is_active({version.KEY: stored}):
            for table in blocks.PACKED_TABLES:
                self.layout.frontiers[table[0]] = table
                self._advance(table[0])

    def _advance(self, table: int) -> None:
        """Moves the frontier to the table's first plain key, or to its end."""
        self.layout.frontiers[table] = min(self._seek(self.layout.frontiers[table]), bytes([table + 1]))

    def _write_plain(self, key: bytes, value: bytes | None) -> None:
        if value is None:
            self._delete(key)
        else:
            self._put(key, seal(key, value))

    def _write_blocks(self, changed: list[bytes], changes: Changes) -> None:
        """`changed` has the keys of `changes` that lie before their frontiers, in order."""
        position = 0
        while position < len(changed):
            first, draft = changed[position], _Draft()
            end = self._take_block_for(first, draft)
            while True:
                stop = bisect_left(changed, end, position)
                draft.change(changed[position:stop], changes)
                position = stop
                if not (draft.keys and self._codec.is_small(draft.keys, draft.values)):
                    break
                if not self._is_shared_block(following := self._seek(end), first[0]):
                    break
                end = self._take_block(following, draft)
            self._put_blocks(draft)

    def _take_block_for(self, key: bytes, draft: _Draft) -> bytes:
        """Takes the block in which `key` belongs, if there is one. Returns the end of the keys that belong in it.

        A key after a table's last block joins that block. So does a key before a large value, which stays alone.
        """
        following = self._seek(key)
        if following == key or self._is_shared_block(following, key[0]):
            return self._take_block(following, draft)
        if self._cursor.prev() and self._is_shared_block(previous := self._cursor.key(), key[0]):
            self._take_block(previous, draft)
        return min(following, self.layout.frontiers[key[0]])

    def _is_shared_block(self, key: bytes, table: int) -> bool:
        """Whether the cursor's record, under `key`, is a block of the table that can take further keys."""
        if key[0] != table or key >= self.layout.frontiers[table]:
            return False
        return blocks.content_bytes(unseal(key, self._cursor.value())) <= blocks.CONTENT_BYTES_MAX

    def _take_block(self, key: bytes, draft: _Draft) -> bytes:
        """Adds the pairs of the cursor's block to the draft's end. Returns the first key after them."""
        block = self._codec.open(key, self._cursor.value())
        draft.keys += block.keys
        draft.values += block.values
        draft.replaced.add(key)
        self.layout.inner_keys -= len(block.keys) - 1
        return key + b"\0"

    def _put_blocks(self, draft: _Draft) -> None:
        """A record that keeps its key is overwritten. Deleting it first would make LMDB rebalance its leaf."""
        self.layout.inner_keys += len(draft.keys)
        for key, record in self._codec.cut(draft.keys, draft.values):
            self._put(key, record)
            draft.replaced.discard(key)
            self.layout.inner_keys -= 1
            self._unpaused_bytes += blocks.content_bytes(record)
            if self._unpaused_bytes >= SLICE_CONTENT_BYTES:
                self._unpaused_bytes = 0
                self._pause()
        for key in sorted(draft.replaced):
            self._delete(key)

    def _seek(self, start: bytes) -> bytes:
        """Moves the cursor to the first record from `start` on, and returns its key, or HEAD."""
        key: bytes = self._cursor.key() if self._cursor.set_range(start) else HEAD
        if key < start:
            raise damaged_at(start, "keys are out of order")
        return key

    def _put(self, key: bytes, record: bytes) -> None:
        self._transaction.put(key, record)
        self.touched.append(key)

    def _delete(self, key: bytes) -> None:
        self._transaction.delete(key)
        self.touched.append(key)
