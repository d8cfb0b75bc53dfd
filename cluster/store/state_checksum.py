"""The state checksum, which replicas compare to detect that their states have diverged.

It is the sum, modulo 2**128, of a hash of every pair. It can therefore be updated from the changes alone: subtract the
old pair's hash and add the new one's. It depends neither on the order of writes nor on when a replica takes
checkpoints. It detects bugs and damage, not forgery, so a fast hash is enough.

A `Fold` folds the changes up to one point in time into the sum, in slices, while the applier keeps writing. It must
therefore never read the current state. It takes the old hash of a key from its `Epoch`: the one that an earlier fold
added, or else that of the value at the last freeze.

The first fold of an epoch takes its changes from the store's overlay, and only later writes are recorded here. A busy
replica takes checkpoints more often than it compares checksums, so it records few of its writes.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice, starmap

from xxhash import xxh3_128_intdigest

MODULUS = 1 << 128
SLICE_KEYS = 300
"""How many changed keys one step of a fold counts: about 1 ms."""

Lookup = Callable[[list[bytes]], Iterable[tuple[bytes, bytes]]]
"""Returns those of the keys that existed at a fixed point in time, with their values at that time."""

Changes = dict[bytes, bytes | None]


def pair_hash(key: bytes, value: bytes) -> int:
    """The hash of one pair. The key's length is the seed, so that moving a byte from key to value changes the hash."""
    return xxh3_128_intdigest(key + value, len(key))


@dataclass(slots=True, eq=False)
class Epoch:
    """The old hashes for the changes between one freeze of the store and the next."""

    lookup: Lookup
    """Reads the state as it was when the epoch began."""
    counted: dict[bytes, int] = field(default_factory=dict)
    """The hash that the sum includes for each key that a fold of this epoch has counted. For any other key, the sum
    includes the hash of the value that `lookup` returns."""


class Fold:
    """An incremental computation of the checksum at one point in time. Iterate to the end, then read `sum`."""

    def __init__(self, owner: StateChecksum, epoch: Epoch, changes: Iterator[tuple[bytes, bytes | None]]) -> None:
        self.sum: int | None = None
        """The checksum. None while work is left, and permanently if a snapshot has replaced the state."""
        self.last = False
        """Whether this is the last fold of its epoch, so that its hashes need not be kept."""
        self.epoch = epoch
        self._owner, self._changes = owner, changes
        """`_changes` yields the changes since the previous fold that are not counted yet."""
        self._abandoned = False
        """Whether the state was replaced before the fold was finished."""

    def __iter__(self) -> Fold:
        return self

    def __next__(self) -> None:
        if self.sum is not None or self._abandoned:
            raise StopIteration
        self._owner.step()

    def step(self, total: int) -> int:
        """Count one more slice of changes, and return the new total."""
        counted, changes = self.epoch.counted, dict(islice(self._changes, SLICE_KEYS))
        total -= sum(starmap(pair_hash, self.epoch.lookup([key for key in changes if key not in counted])))
        if counted:
            total -= sum([counted.pop(key, 0) for key in changes])
        hashes = [0 if value is None else pair_hash(key, value) for key, value in changes.items()]
        total += sum(hashes)
        if not self.last:
            counted.update(zip(changes, hashes, strict=True))
        if len(changes) < SLICE_KEYS:
            self.sum = total % MODULUS
        return total % MODULUS

    def abandon(self) -> None:
        """End the fold without a result."""
        self._abandoned = True


class StateChecksum:
    """The checksum of a store, and the changes that it does not include yet."""

    def __init__(self, total: int, lookup: Lookup) -> None:
        """`total` is the checksum of the state that `lookup` reads."""
        assert 0 <= total < MODULUS
        self.is_recording = False
        """Whether this epoch has had a fold, so that every write must be passed to `record`."""
        self._changes: Changes = {}
        """The new value, or None, of each key changed since the last fold started."""
        self._total = total
        """The sum including all changes counted so far."""
        self._epoch = Epoch(lookup)
        self._folds: deque[Fold] = deque()
        """The unfinished folds, oldest first. Each continues from the previous one's total, so they finish in order."""

    def record(self, changes: Mapping[bytes, bytes | None], vanished: Iterable[bytes]) -> None:
        """Record a write. `vanished` has its deleted keys that did not exist at the last freeze.

        Such a deletion matters only if a fold counts the key.
        """
        noted = self._changes
        noted.update(changes)
        if not self._folds:
            for key in vanished:
                if key not in self._epoch.counted:
                    del noted[key]

    def begin_checksum(self, since_freeze: Changes) -> Fold:
        """Start computing the checksum of the current state. Later writes do not affect it."""
        fold = self._begin(_drained(self._changes if self.is_recording else since_freeze.copy()))
        self.is_recording = True
        return fold

    def freeze(self, since_freeze: Changes, lookup: Lookup) -> Fold:
        """Like `begin_checksum`, but also start a new epoch.

        `since_freeze` must not change until the fold has finished, and `lookup` must read the state as it is now.
        """
        fold = self._begin(_drained(self._changes) if self.is_recording else iter(since_freeze.items()))
        fold.last = True
        self._epoch, self.is_recording = Epoch(lookup), False
        return fold

    def _begin(self, changes: Iterator[tuple[bytes, bytes | None]]) -> Fold:
        self._changes = {}
        self._folds.append(fold := Fold(self, self._epoch, changes))
        return fold

    def counted_to_freeze(self) -> bool:
        """Whether all changes up to the last freeze are counted, so that older values are no longer needed."""
        return all(fold.epoch is self._epoch for fold in self._folds)

    def step(self) -> None:
        """Count one slice for the oldest unfinished fold."""
        fold = self._folds[0]
        self._total = fold.step(self._total)
        if fold.sum is not None:
            self._folds.popleft()

    def abandon(self) -> None:
        """End all folds without a result, since the state was replaced."""
        while self._folds:
            self._folds.popleft().abandon()


def _drained(changes: Changes) -> Iterator[tuple[bytes, bytes | None]]:
    """Yields the changes and removes them, so that their memory is freed in slices too."""
    while changes:
        yield changes.popitem()
