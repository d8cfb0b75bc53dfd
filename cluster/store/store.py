"""The ordered map that the state machine reads and writes.

It has three layers, and a key in an upper layer hides the same key below:

1. The live overlay takes all writes.
2. The frozen overlay exists while a checkpoint writes it to disk.
3. The image is the last checkpoint, on disk.

The store is used only on the event loop, and never writes to disk itself.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from heapq import merge
from operator import itemgetter

from konik.cluster.store.image import HEAD, TABLES, Checkpoint, Image
from konik.cluster.store.overlay import Change, Overlay, overlaid
from konik.cluster.store.progress import Copies
from konik.cluster.store.state_checksum import MODULUS, Fold, StateChecksum, pair_hash
from konik.statemachine.storage.gaps import Gaps

TOMBSTONES_WALKED_MAX = 4
"""A scan that skips this many tombstones before its first pair caches their range as empty. A cached range is extended
even by one tombstone, or the last few of a queue would be skipped again until the next checkpoint."""


@dataclass(frozen=True, slots=True)
class Occupancy:
    """How many keys and bytes each layer holds; for the image, see `Usage`."""

    live_keys: int
    live_bytes: int
    frozen_keys: int
    frozen_bytes: int
    map_bytes: int
    used_bytes: int


class Store:
    """The replicated state as an ordered map: the state machine's `View`. Created by `open_store`."""

    def __init__(self, image: Image) -> None:
        self.on_write: Callable[[Collection[bytes]], None] | None = None
        """An optional callback that receives the keys of each `write`."""
        self.on_settled: Callable[[Collection[bytes]], None] | None = None
        """An optional callback that receives the keys that each checkpoint has written to the image."""
        self.copies = Copies()
        self._begin(image)

    def _begin(self, image: Image) -> None:
        checkpoint = image.checkpoint()
        assert checkpoint is not None, "a store needs an image with a checkpoint"
        self.image = image
        """The bottom layer. Replaced only when a snapshot is installed (`reopen`)."""
        self.checkpoint = checkpoint
        """The last checkpoint that is durable. It always describes what reads of `image` see."""
        self.live = Overlay()
        """The top layer, with all changes since the last `freeze`."""
        self.frozen: Overlay | None = None
        """The middle layer, from `freeze` until `settle`: the changes that a checkpoint is writing. They are immutable,
        and stay visible here until the image has them."""
        self._hash = StateChecksum(checkpoint.hash, image.get)
        """The checksum of all three layers. Every write must be recorded in it."""
        self._gaps = Gaps()
        """Ranges that have no key in any layer. Every put must be reported to it."""
        self.scrubbed = b"\0"
        """The key at which `scrub` continues."""

    # Reading and writing

    def get(self, key: bytes) -> bytes | None:
        """The value under `key`, or None. Raises CorruptState if the stored one is damaged."""
        pairs = self.live.pairs
        if key in pairs:
            return pairs[key]
        if self.frozen is not None and key in (pairs := self.frozen.pairs):
            return pairs[key]
        return self.image.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        """Set the value under `key`."""
        self._change({key: value})

    def delete(self, key: bytes) -> None:
        """Delete `key`. Nothing happens if it does not exist."""
        self._change({key: None})

    def write(self, changes: Mapping[bytes, bytes | None]) -> None:
        """Put each key that has a value, and delete each that has None."""
        self._change(changes)
        if self.on_write is not None:
            self.on_write(changes.keys())

    def _change(self, changes: Mapping[bytes, bytes | None]) -> None:
        vanished = self.live.write(changes, self.image.holds if self.frozen is None else self._holds_below)
        self._hash.record(changes, vanished)
        if tables := self._gaps.tables:
            for key, value in changes.items():
                if value is not None and key[0] in tables:
                    self._gaps.fill(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The pairs with start <= key < stop, ascending. Both bounds must be in one table.

        The caller must finish before it yields to the event loop, because a scan cannot outlive the end of a
        checkpoint. Writes during a scan are safe, but the scan may or may not see them.
        """
        _check_range(start, stop)
        leapt = self._gaps.leap(start) if start[0] in self._gaps.tables else start
        if leapt >= stop:
            return
        pairs = self._layered(leapt, stop)
        tombstones, first = 0, next(pairs, None)
        while first is not None and first[1] is None:
            tombstones, first = tombstones + 1, next(pairs, None)
        if tombstones >= (TOMBSTONES_WALKED_MAX if leapt == start else 1):
            self._gaps.add(start, stop if first is None else first[0])
        if first is None or first[1] is None:
            return
        yield first[0], first[1]
        for key, value in pairs:
            if value is not None:
                yield key, value

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Like `scan`, but descending. It steps over every tombstone since the last checkpoint."""
        _check_range(start, stop)
        layers = (self.live, self.frozen, self.image)  # where two have a key, the upper one counts
        changes = [layer.scan_back(start, stop) for layer in layers if layer is not None]
        last = None
        for key, value in merge(*changes, key=itemgetter(0), reverse=True):
            if key != last and value is not None:
                yield key, value
            last = key

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """The first pair that `scan` would yield, or None.

        It is cheap if only the live overlay has keys in the range, as at the front of a queue.
        """
        _check_range(start, stop)
        leapt = self._gaps.leap(start) if start[0] in self._gaps.tables else start
        if leapt >= stop:
            return None
        if (self.frozen is None or not self.frozen.touches(start[0])) and not self.image.has_in(leapt, stop):
            return self.live.first(leapt, stop)
        return next(self.scan(start, stop), None)

    def _layered(self, start: bytes, stop: bytes) -> Iterator[Change]:
        pairs: Iterator[Change] = self.image.scan(start, stop)
        if self.frozen is not None and self.frozen.touches(start[0]):
            pairs = overlaid(self.frozen.scan(start, stop), pairs)
        if self.live.touches(start[0]):
            pairs = overlaid(self.live.scan(start, stop), pairs)
        return pairs

    def _holds_below(self, key: bytes) -> bool:
        """Whether `key` would still be there without the live overlay."""
        if self.frozen is not None and key in self.frozen.pairs:
            return self.frozen.pairs[key] is not None
        return self.image.holds(key)

    # Checking

    def begin_checksum(self) -> Fold:
        """Start computing the checksum of the current state. Iterate the fold to its end, then read its `sum`."""
        return self._hash.begin_checksum()

    def recount(self) -> int:
        """Compute the state checksum from scratch, by reading the whole state. For tests and tools."""
        pairs = (pair for table in TABLES for pair in self.scan(bytes([table]), bytes([table + 1])))
        return sum(pair_hash(key, value) for key, value in pairs) % MODULUS

    def scrub(self, records: int, bytes_max: int = 1 << 20) -> bool:
        """Verify the next records of the image. Returns True at the end, and then starts over.

        Runs on the state thread. Raises CorruptState.
        """
        last, _ = self.image.records(self.scrubbed, records, bytes_max, lambda: None)[-1]
        self.scrubbed = b"\0" if last == HEAD else last + b"\0"
        return last == HEAD

    # The steps of a checkpoint: freeze, then settle

    def freeze(self) -> Fold:
        """Freeze the live overlay for a checkpoint. Returns the fold that computes the checkpoint's checksum."""
        assert self.frozen is None, "a checkpoint must not begin before the last one is settled"
        frozen, image = self.live, self.image
        self.frozen, self.live = frozen, Overlay()

        def lookup(key: bytes) -> bytes | None:
            return frozen.pairs[key] if key in frozen.pairs else image.get(key)

        return self._hash.freeze(lookup)

    def settle(self, checkpoint: Checkpoint) -> Overlay:
        """Drop the frozen overlay, which is now durable as `checkpoint`. Returns it, to be freed in slices."""
        frozen = self.frozen
        assert frozen is not None, "a checkpoint can only be settled after freeze"
        assert checkpoint.index >= self.checkpoint.index, "a checkpoint must not be older than the last one"
        assert self._hash.counted_to_freeze(), "the checksum must be computed before old values are dropped"
        self.image.renew()
        self.frozen, self.checkpoint = None, checkpoint
        if self.on_settled is not None:
            self.on_settled(frozen.pairs.keys())
        return frozen

    # Lifecycle

    def reopen(self) -> None:
        """Reopen the image after a snapshot has replaced its file. All changes in memory are dropped."""
        self._hash.abandon()
        self.image.close()
        self._begin(Image(self.image.path, self.image.map_bytes))

    def occupancy(self) -> Occupancy:
        """How much each layer holds now."""
        frozen = self.frozen or Overlay()
        return Occupancy(len(self.live), self.live.bytes, len(frozen), frozen.bytes, *self.image.usage())

    def close(self) -> None:
        """Close the image. Changes that no checkpoint holds are dropped; the log has them. No job may be running."""
        self._hash.abandon()
        self.image.close()


def _check_range(start: bytes, stop: bytes) -> None:
    # The first byte of a key names its table. A range to the end of a table stops at the next table's byte.
    assert start and stop and (start[0] == stop[0] or stop == bytes([start[0] + 1])), (
        f"{start!r:.100} to {stop!r:.100} is not a range within one table"
    )
