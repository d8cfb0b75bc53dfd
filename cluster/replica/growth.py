"""Measures how fast a replica's state grows, and derives when its node's disk will be full.

The free space itself predicts badly, because copies and the log's tail take space and give it back. The samples cover a
day, so that a nightly batch counts once. They are kept in memory, and begin again after a restart.
"""

import asyncio
from collections import deque
from collections.abc import Sequence
from typing import Final

from konik.api.pb.cluster_pb2 import NodeStatus, StateGrowth
from konik.cluster.clock import Clock
from konik.cluster.store.store import Store
from konik.statemachine import meta

DAY_SECONDS: Final = 86_400
SAMPLE_SECONDS: Final = 15


class GrowthMeter:
    """The sizes of one replica's state."""

    def __init__(self, store: Store, clock: Clock) -> None:
        self._store, self._clock = store, clock
        self._image, self._file_bytes = store.image, 0
        self._samples: deque[tuple[float, int]] = deque(maxlen=DAY_SECONDS // SAMPLE_SECONDS)
        """Monotonic times, each with the bytes of the pages that held records."""

    async def run(self) -> None:
        while True:
            await asyncio.sleep(SAMPLE_SECONDS)
            self.sample()

    def sample(self) -> None:
        """Dates the size by its last entry, so that a replica which catches up does not seem to grow quickly."""
        self._forget_replaced_file()
        if entry_ms := meta.now_ms(self._store):
            age_s = min(max(0.0, self._clock.wall() - entry_ms / 1000), DAY_SECONDS)
            self._samples.append((self._clock.monotonic() - age_s, self._image.occupied_bytes))

    def read(self) -> StateGrowth:
        self._forget_replaced_file()
        growth = StateGrowth(occupied_bytes=self._image.occupied_bytes)
        growth.reusable_bytes = max(0, self._file_bytes - growth.occupied_bytes)
        if self._samples and (seconds := self._clock.monotonic() - self._samples[0][0]) >= SAMPLE_SECONDS:
            growth.observed_s = seconds
            growth.bytes_per_day = round((growth.occupied_bytes - self._samples[0][1]) * DAY_SECONDS / seconds)
        return growth

    def _forget_replaced_file(self) -> None:
        """A snapshot or a compaction changes the size, although no run was added or deleted."""
        image = self._store.image
        file_bytes = image.usage().used_bytes
        if image is not self._image or file_bytes < self._file_bytes:
            self._samples.clear()
        self._image, self._file_bytes = image, file_bytes


def of_node(replicas: Sequence[NodeStatus]) -> StateGrowth:
    """Adds up the replicas that share a disk, and predicts when only its reserve is left."""
    parts = [each.growth for each in replicas]
    total = StateGrowth(
        occupied_bytes=sum(each.occupied_bytes for each in parts),
        reusable_bytes=sum(each.reusable_bytes for each in parts),
        bytes_per_day=sum(each.bytes_per_day for each in parts),
        observed_s=min(each.observed_s for each in parts),
    )
    # A state that shrinks keeps its file, so it gives the others no space.
    if growing := [each for each in parts if each.bytes_per_day > 0]:
        space = (
            replicas[0].disk_free_bytes - replicas[0].disk_reserve_bytes + sum(each.reusable_bytes for each in growing)
        )
        total.days_until_full = max(0, space) / sum(each.bytes_per_day for each in growing)
    return total
