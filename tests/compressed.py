"""Searches stored bytes for what compression hides."""

import re
from compression import zstd
from contextlib import suppress

from konik.cluster.store.copy_file import FRAME_MAGIC


def frames_in(content):
    """Yields the content of every Zstandard frame, such as a block in a free page of the state."""
    for frame in re.finditer(re.escape(FRAME_MAGIC), content):
        with suppress(zstd.ZstdError):
            yield zstd.ZstdDecompressor().decompress(content[frame.start() : frame.end() + 2**18])
