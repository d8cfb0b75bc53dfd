"""A block: neighbouring pairs of one table, compressed together and stored as one record under their last key.

    seal(last key, zstd(msgpack((keys, values))))

Neighbours repeat their run's id and its values, which is what makes a block small. There is no trained dictionary,
because it would keep users' data after their deletion.

LMDB gives a record of more than half a page whole pages of its own. Blocks are therefore cut by their compressed size,
so that they fill those pages.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from compression import zstd
from functools import partial
from itertools import accumulate, repeat
from operator import add
from typing import Final, NamedTuple

import msgspec

from konik.cluster.store.pages import HEADER
from konik.cluster.store.seals import Record, seal, unseal
from konik.statemachine.indexing import indexes
from konik.statemachine.storage import keys

PACKED_TABLES: Final = (keys.WF_RUN, keys.INDEX, keys.TIMER, keys.FEED, keys.METRIC_WINDOW, keys.CLIENT_RESULT_BY_AGE)
"""The tables that grow with the history. The others are small, or have short-lived keys at random places."""

COMPRESSION_LEVEL: Final = 3

CONTENT_BYTES_MAX = 96 << 10
"""The most that a block holds before compression, which bounds the cost of one key. A larger pair stays alone."""

PAGE_BYTES: Final = 4096
"""The usual page size. Larger pages hold several blocks."""

_FRAMING_BYTES: Final = 20
"""At least what msgpack adds to a pair, and to the block."""
_MARGIN: Final = 1.15
"""A block whose estimated size exceeds its limit by less is compressed, to see whether it fits."""
_AIM: Final = 0.97
_FULL: Final = 0.9
_ATTEMPTS_MAX: Final = 3
"""A cut aims at the first share of its limit. It accepts the second, or the best of this many attempts."""


class OpenedBlock(NamedTuple):
    """An opened block. Its keys ascend, and there is at least one."""

    keys: tuple[bytes, ...]
    values: tuple[bytes, ...]

    def get(self, key: bytes) -> bytes | None:
        """`key` must not lie after the block's last key."""
        position = bisect_left(self.keys, key)
        return self.values[position] if self.keys[position] == key else None


class Sizes(NamedTuple):
    """The compressed sizes of blocks, in bytes."""

    least: int
    """A changed block that is smaller is merged with the next one."""
    cut: int
    """The size of the pieces that are cut off a block which is too large."""
    most: int


USUAL = Sizes(3 * PAGE_BYTES // 4, PAGE_BYTES - HEADER.size, 2 * PAGE_BYTES - HEADER.size)
SCATTERED = Sizes(300, 600, 1000)
"""For entries that arrive one by one at random places. Each costs a rewrite of its block, and they compress little."""

_encode: Final = msgspec.msgpack.encode
_decode: Final = msgspec.msgpack.Decoder(OpenedBlock).decode


def _sizes_at(key: bytes) -> Sizes:
    return SCATTERED if indexes.is_ordered_by_value(key) else USUAL


def content_bytes(record: bytes) -> int:
    """Returns the size of a verified block before compression."""
    size = zstd.get_frame_info(record).decompressed_size
    assert size is not None, "a block is compressed in one call, so its header has the size"
    return size


class BlockCodec:
    """Opens and makes blocks. Only one thread may use it."""

    def __init__(self) -> None:
        self._compress = partial(zstd.ZstdCompressor(COMPRESSION_LEVEL).compress, mode=zstd.ZstdCompressor.FLUSH_FRAME)
        self._ratio = 4.0
        """The compression ratio of the latest block, which predicts that of its neighbours."""

    def open(self, key: bytes, record: bytes) -> OpenedBlock:
        """Raises CorruptState if the record is damaged."""
        content = zstd.decompress(unseal(key, record))
        self._ratio = len(content) / len(record)
        return _decode(content)

    def is_small(self, keys: Sequence[bytes], values: Sequence[bytes]) -> bool:
        """Estimates whether these pairs are too few for a block."""
        return len(_encode((keys, values))) < min(self._ratio * _sizes_at(keys[0]).least, CONTENT_BYTES_MAX / 4)

    def cut(self, keys: Sequence[bytes], values: Sequence[bytes]) -> Iterator[Record]:
        """Yields the records of blocks that together hold these pairs, whose keys ascend."""
        pair_bytes = map(add, map(len, keys), map(len, values), strict=True)
        offsets = list(accumulate(map(add, pair_bytes, repeat(_FRAMING_BYTES)), initial=0))

        def make(start: int, stop: int) -> bytes:
            record = seal(keys[stop - 1], self._compress(_encode((keys[start:stop], values[start:stop]))))
            self._ratio = (offsets[stop] - offsets[start]) / len(record)
            return record

        start = 0
        while start < len(keys):
            sizes, rest = _sizes_at(keys[start]), offsets[-1] - offsets[start]
            may_fit = rest <= min(self._ratio * sizes.most * _MARGIN, CONTENT_BYTES_MAX)
            if may_fit and len(record := make(start, len(keys))) <= sizes.most:
                start = len(keys)
            else:
                start, record = self._cut_piece(make, offsets, start, sizes.cut)
            yield keys[start - 1], record

    def _cut_piece(
        self, make: Callable[[int, int], bytes], offsets: list[int], start: int, limit: int
    ) -> tuple[int, bytes]:
        """Returns the end and the record of a block that begins at `start`, and nearly has the size `limit`.

        It has at least one pair. If that exceeds the limit, the following pairs may fill its last page.
        """
        furthest = max(bisect_right(offsets, offsets[start] + CONTENT_BYTES_MAX) - 1, start + 1)
        fitting, exceeding, record, attempts = start, furthest + 1, b"", 0
        while fitting + 1 < exceeding and len(record) < _FULL * limit and not (record and attempts >= _ATTEMPTS_MAX):
            aim = bisect_right(offsets, offsets[start] + _AIM * self._ratio * limit) - 1
            stop = min(max(aim, fitting + 1), exceeding - 1)
            attempt, attempts = make(start, stop), attempts + 1
            if len(attempt) <= limit:
                fitting, record = stop, attempt
            elif stop > start + 1:
                exceeding = stop
            else:
                limit = len(attempt) + -(len(attempt) + HEADER.size) % PAGE_BYTES
                fitting, exceeding, record, attempts = stop, furthest + 1, attempt, 0
        return fitting, record
