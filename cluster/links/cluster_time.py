"""The time of each partition, and the cluster time that clients get.

Request ids are dated with cluster time. A partition refuses an id that is dated after its own time, and one that is
more than ten minutes older. Each partition has its own time, and a leader with a wrong clock can move it far from the
others. That must not make the other partitions refuse ids.
"""

from collections.abc import Iterable
from statistics import median_low
from typing import Final, NamedTuple

from konik.cluster.clock import MARGIN_MS, Clock
from konik.cluster.partitions.interface import ReplicaStatus
from konik.statemachine.limits import CLIENT_ID_AGE_MS_MAX

LAG_MS_MAX: Final = CLIENT_ID_AGE_MS_MAX // 2
"""How old an id may be when it is new. The other half of its life is for retries."""


class _Reading(NamedTuple):
    time_ms: int
    at: float  # the monotonic time at which it was first reported


class ClusterTime:
    """Combines the times that the replicas report."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._readings: dict[int, _Reading] = {}
        self._reports: dict[tuple[int, str], ReplicaStatus] = {}

    def note(self, partition: int, node: str, status: ReplicaStatus) -> None:
        """Records a replica's time. Only a current one may replace a later time, which an earlier leader reported."""
        before, self._reports[partition, node] = self._reports.get((partition, node)), status
        has_new_entry = before is not None and before.is_serving and before.now_ms < status.now_ms
        is_current = status.is_serving and (status.is_leader or has_new_entry)
        known_ms = self._readings[partition].time_ms if partition in self._readings else 0
        if status.now_ms > known_ms or (is_current and 0 < status.now_ms < known_ms):
            self._readings[partition] = _Reading(status.now_ms, self._clock.monotonic())

    def of(self, partition: int) -> int:
        """Returns a time that the partition's next entry will have reached, or 0 before its first report.

        A follower's time stands still while its partition is idle or has no leader, so it is advanced here. Neither
        clock is trusted alone: the wall clock may jump ahead, and leaders follow it when it jumps back.
        """
        if (reading := self._readings.get(partition)) is None:
            return 0
        advanced_s = min(reading.time_ms / 1000 + self._clock.monotonic() - reading.at, self._clock.wall())
        return max(reading.time_ms, int(advanced_s * 1000) - MARGIN_MS)

    def now_ms(self, partitions: Iterable[int]) -> int:
        """Returns the earliest of the partitions' times, or 0 before the first report.

        A partition that is more than LAG_MS_MAX behind most others is left out, or ids would be too old for them.
        """
        times = [self.of(partition) for partition in partitions]
        if not (known := [time_ms for time_ms in times if time_ms]):
            return 0
        earliest = min(known) if len(known) == len(times) else min(known) - MARGIN_MS
        return max(earliest, median_low(known) - LAG_MS_MAX)
