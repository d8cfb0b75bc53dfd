"""Multiplies the finished orders in a stopped node's state, far faster than the node could run them.

A clone gets other random ids, and keeps the times and names of its original. The state keeps its format, so a release
that stores plain records can still open it.
"""

import re
import uuid
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from itertools import batched, starmap
from pathlib import Path

import msgpack

from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.statemachine.indexing import index_keys, samples
from konik.statemachine.storage import counts, keys

ORDERS_PER_CHECKPOINT = 1_000

_NODE_RUN_COUNTS = counts.node_runs("default")
_UUID = re.compile(rb"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
_RUN_ID = re.compile(b"order-" + _UUID.pattern)


class Originals:
    """The orders that a node has really run, the oldest first."""

    def __init__(self, state: Path) -> None:
        self._state = state
        by_id = defaultdict[bytes, list[tuple[bytes, bytes]]](list)
        with closing(Image(state, MAP_BYTES)) as image:
            self._node_runs = dict(image.scan(_NODE_RUN_COUNTS, keys.after(_NODE_RUN_COUNTS)))
            for table in keys.TIMER, keys.WF_RUN, keys.INDEX:  # The timers of the retention give the order.
                for key, value in image.scan(table, keys.after(table)):
                    # Whether a run is in the index of samples depends on its id.
                    is_sample = table == keys.INDEX and index_keys.letter(key) == samples.LETTER
                    if not is_sample and (id := _RUN_ID.search(key)):
                        by_id[id[0]].append((key, value))
        self._orders: list[bytes] = [msgpack.packb(pairs) for pairs in by_id.values()]

    def add_clones(self, copies: int) -> Iterator[float]:
        """Adds that many clones of each order, and yields the share that is done."""
        clones = (clone for order in self._orders for clone in _clones(order, copies))
        with closing(Image(self._state, MAP_BYTES)) as image:
            for number, orders in enumerate(batched(clones, ORDERS_PER_CHECKPOINT, strict=False)):
                _write(image, {key: value for pairs in orders for key, value in pairs})
                yield number * ORDERS_PER_CHECKPOINT / (len(self._orders) * copies)
            for key, count in self._node_runs.items():
                _write(image, {key: keys.long(counts.number(image.get(key)) + copies * counts.number(count))})


def _clones(order: bytes, copies: int) -> Iterator[list[tuple[bytes, bytes]]]:
    ids = set(_UUID.findall(order))
    for _ in range(copies):
        clone = order
        for id in ids:
            clone = clone.replace(id, str(uuid.uuid4()).encode())
        yield msgpack.unpackb(clone)


def _write(image: Image, changes: dict[bytes, bytes]) -> None:
    checkpoint = image.checkpoint()
    assert checkpoint is not None
    added = sum(starmap(pair_hash, changes.items())) - sum(starmap(pair_hash, image.pairs(list(changes))))
    image.reserve_and_write(replace(checkpoint, hash=(checkpoint.hash + added) % MODULUS), changes)
    image.renew()
