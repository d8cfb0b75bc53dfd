"""The size and the pace of a split's batches. Every caller of the partition waits while one runs."""

from collections.abc import Iterable
from math import inf
from typing import NamedTuple

from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.timing import batches

Pair = tuple[bytes, bytes]


class BatchSize(NamedTuple):
    """What a batch may still read."""

    keys: int
    bytes: float = inf

    @property
    def is_spent(self) -> bool:
        return self.keys <= 0 or self.bytes <= 0

    def take(self, pairs: Iterable[Pair]) -> tuple[list[Pair], BatchSize]:
        """Returns the pairs up to the one that spends the allowance, and what is left of it."""
        batch, size = [], 0
        for pair in pairs:
            batch.append(pair)
            size += len(pair[1])
            if len(batch) >= self.keys or size >= self.bytes:
                break
        return batch, BatchSize(self.keys - len(batch), self.bytes - size)


def pause_ms(state: Readable) -> int:
    if not version.QUICKER_SPLITS.is_active(state):
        return limits.BACKGROUND_PAUSE_MS
    return limits.SPLIT_PAUSE_MS


def allowance(context: Context, *, is_sweep: bool) -> BatchSize:
    if not version.PACED_SPLITS.is_active(context.txn):
        return _legacy_allowance(context, is_sweep=is_sweep)
    count = _keys_for_load(context, limits.SWEPT_KEYS_WHILE_BUSY if is_sweep else limits.COUNTED_KEYS_WHILE_BUSY)
    return BatchSize(count, count * limits.SPLIT_BYTES_PER_KEY)


def _keys_for_load(context: Context, while_busy: int) -> int:
    most = limits.SPLIT_KEYS_PER_BATCH
    return min(while_busy, most) if batches.is_busy(context) else most


# Legacy: the behaviour and the data of earlier versions.


def _legacy_allowance(context: Context, *, is_sweep: bool) -> BatchSize:
    if is_sweep and version.PACED_SWEEPS.is_active(context.txn):
        return BatchSize(_keys_for_load(context, limits.SWEPT_KEYS_WHILE_BUSY))
    return BatchSize(limits.SPLIT_KEYS_PER_BATCH)
