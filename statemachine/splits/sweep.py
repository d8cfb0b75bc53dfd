"""Deletes the other half's keys after a fork, one batch at a time.

Keys are deleted as they are, without their objects' clean-up: the objects live on in the other half, and the fork has
already corrected the counts.
"""

from itertools import islice
from typing import Final

from konik.api.pb.forks_pb2 import SplitState
from konik.statemachine import limits
from konik.statemachine.splits.belonging import DIVIDED, Half
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View

START: Final = DIVIDED[0]


def run_batch(stored: View, split: SplitState) -> None:
    """Deletes the foreign keys among the next ones, and moves the cursor. It is empty after the last batch."""
    half, left = Half(split), limits.SPLIT_KEYS_PER_BATCH
    while split.cursor and left:
        table = split.cursor[:1]
        batch = list(islice(stored.scan(split.cursor, keys.after(table)), left))
        stored.write({key: None for key, value in batch if half.is_foreign(key, value)})
        split.keys_read += len(batch)
        left -= len(batch)
        split.cursor = _table_after(table) if left else batch[-1][0] + b"\0"


def _table_after(table: bytes) -> bytes:
    return b"" if table == DIVIDED[-1] else DIVIDED[DIVIDED.index(table) + 1]
