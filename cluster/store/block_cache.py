"""The opened blocks of one commit. A run's steps read the same few blocks again and again."""

from collections import OrderedDict
from typing import Final

from konik.cluster.store.blocks import BlockCodec, OpenedBlock, content_bytes

PAIR_OVERHEAD_BYTES: Final = 100
"""What Python adds to a key and its value."""


class BlockCache:
    """Drops the blocks in the order in which they were opened, so that a hit costs nothing. Used on the event loop."""

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max = bytes_max
        self.bytes = 0
        self.blocks: dict[bytes, OpenedBlock] = {}
        """By their last keys. Read-only outside this class."""
        self._sizes: OrderedDict[bytes, int] = OrderedDict()
        self._codec = BlockCodec()

    def open(self, key: bytes, record: bytes) -> OpenedBlock:
        """Opens a block that is not cached. Raises CorruptState."""
        block = self.blocks[key] = self._codec.open(key, record)
        self._sizes[key] = size = content_bytes(record) + PAIR_OVERHEAD_BYTES * len(block.keys)
        self.bytes += size
        while self.bytes > self.bytes_max:
            oldest, size = self._sizes.popitem(last=False)
            del self.blocks[oldest]
            self.bytes -= size
        return block

    def clear(self) -> None:
        self.blocks.clear()
        self._sizes.clear()
        self.bytes = 0
