"""The ordered map that the state machine reads and writes.

It has three layers, and a key in an upper layer hides the same key below:

1. The live overlay takes all writes.
2. The frozen overlay exists while a checkpoint writes it to disk.
3. The image is the last checkpoint, on disk.

The store is used only on the event loop, and never writes to disk itself.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from heapq import merge
from operator import itemgetter

from konik.cluster.store.checkpoint_record import HEAD, Checkpoint
from konik.cluster.store.errors import damaged_at
from konik.cluster.store.fronts import Fronts
from konik.cluster.store.image import TABLES, Image
from konik.cluster.store.overlay import Overlay, Pair, overlaid
from konik.cluster.store.progress import Copies
from konik.cluster.store.state_checksum import MODULUS, Fold, StateChecksum, pair_hash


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
        self.is_compacting = False
        """Whether a compaction is running or cleaning up. Only one may."""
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
        self._hash = StateChecksum(checkpoint.hash, image.pairs)
        """The checksum of all three layers."""
        self._lower = [self._image_layer()]
        """The layers under the live overlay, from the top."""
        self.scrubbed = b"\0"
        """The key at which `scrub` continues."""

    def _image_layer(self) -> tuple[Overlay | Image, Fronts]:
        def is_hidden(key: bytes) -> bool:
            return key in self.live.pairs or (self.frozen is not None and key in self.frozen.pairs)

        return self.image, Fronts(lambda start, _: self.image.first_key(start), is_hidden)

    # Reading and writing

    def get(self, key: bytes) -> bytes | None:
        """The value under `key`, or None. Raises CorruptState if the stored one is damaged."""
        pairs = self.live.pairs
        if key in pairs:
            return pairs[key]
        if self.frozen is not None and key in (pairs := self.frozen.pairs):
            return pairs[key]
        if key in (pairs := self.image.cached):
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
        if self._hash.is_recording:
            self._hash.record(changes, vanished)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The pairs with start <= key < stop, ascending. Both bounds must be in one table.

        The caller must finish before it yields to the event loop, because a scan cannot outlive the end of a
        checkpoint. Writes during a scan are safe, but the scan may or may not see them.
        """
        _check_range(start, stop)
        head, pairs = self.live.first_key(start, stop), self.live.scan(start, stop)
        for layer, fronts in self._lower:
            if (front := fronts.find(start, head)) < stop:
                head, pairs = min(head, front), overlaid(pairs, layer.scan(front, stop))
        if head < stop:
            yield from self._undeleted(pairs)

    def scan_back(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Like `scan`, but descending. It steps over every key that was deleted since the last checkpoint."""
        _check_range(start, stop)
        layers = (self.live, self.frozen, self.image)  # where two have a key, the upper one counts
        changes = [layer.scan_back(start, stop) for layer in layers if layer is not None]
        last = None
        for key, value in self._undeleted(merge(*changes, key=itemgetter(0), reverse=True)):
            if key != last:
                yield key, value
            last = key

    def _undeleted(self, pairs: Iterable[Pair]) -> Iterator[Pair]:
        live, frozen = self.live.pairs, {} if self.frozen is None else self.frozen.pairs
        for key, stored in pairs:
            if (value := live[key] if key in live else frozen.get(key, stored)) is not None:
                yield key, value

    def first(self, start: bytes, stop: bytes) -> tuple[bytes, bytes] | None:
        """The first pair that `scan` would yield, or None."""
        _check_range(start, stop)
        key = self.live.tables[start[0]].first(start, stop)
        for _, fronts in self._lower:
            if (front := fronts.find(start, key)) < key:
                key = front
        if key == stop:
            return None
        if (value := self.get(key)) is None:
            raise damaged_at(key, "keys are out of order")
        return key, value

    def _holds_below(self, key: bytes) -> bool:
        """Whether `key` would still be there without the live overlay."""
        if self.frozen is not None and key in self.frozen.pairs:
            return self.frozen.pairs[key] is not None
        return self.image.holds(key)

    # Checking

    def begin_checksum(self) -> Fold:
        """Start computing the checksum of the current state. Iterate the fold to its end, then read its `sum`."""
        return self._hash.begin_checksum(self.live.pairs)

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
        self._lower.insert(0, (frozen, Fronts(frozen.first_key, self.live.pairs.__contains__)))

        def lookup(keys: list[bytes]) -> list[Pair]:
            if self.frozen is not frozen:  # The image has its changes by now.
                return image.pairs(keys)
            changed = [(key, value) for key in keys if (value := frozen.pairs.get(key)) is not None]
            return changed + image.pairs([key for key in keys if key not in frozen.pairs])

        return self._hash.freeze(frozen.pairs, lookup)

    def settle(self, checkpoint: Checkpoint) -> None:
        """Drop the frozen overlay, which is now durable as `checkpoint`."""
        assert self.frozen is not None, "a checkpoint can only be settled after freeze"
        assert checkpoint.index >= self.checkpoint.index, "a checkpoint must not be older than the last one"
        assert self._hash.counted_to_freeze(), "the checksum must be computed before old values are dropped"
        self.image.renew()
        self.frozen, self.checkpoint, self._lower = None, checkpoint, [self._image_layer()]

    # Lifecycle

    def reopen(self) -> None:
        """Reopen the image after a snapshot has replaced its file. All changes in memory are dropped."""
        self._hash.abandon()
        self.image.close()
        self._begin(Image(self.image.path, self.image.map_bytes, self.image.cache.bytes_max))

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
