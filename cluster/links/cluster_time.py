"""The time of each partition, and the cluster time that clients get.

Request ids are dated with cluster time. A partition refuses an id that is dated after its own time, and one that is
more than ten minutes older. Each partition has its own time, and a leader with a wrong clock can move it far from the
others. That must not make the other partitions refuse ids.
"""

from collections.abc import Iterable
from statistics import median_low

from konik.cluster.clock import MARGIN_MS, Clock, TimeReading
from konik.cluster.maintenance.replica_time import LAG_MS_MAX
from konik.cluster.partitions.interface import ReplicaStatus


class ClusterTime:
    """Combines the times that the replicas report."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._readings: dict[int, TimeReading] = {}
        self._reports: dict[tuple[int, str], ReplicaStatus] = {}

    def note(self, partition: int, node: str, status: ReplicaStatus) -> None:
        """Records a replica's time. Only a current one may replace a later time, which an earlier leader reported."""
        before, self._reports[partition, node] = self._reports.get((partition, node)), status
        # A follower that is cut off or catching up reports an old time, which must not set the partition's time back.
        has_advanced = before is not None and before.is_serving and before.now_ms < status.now_ms
        is_current = status.is_serving and (status.is_leader or has_advanced)
        known_ms = self._readings[partition].time_ms if partition in self._readings else 0
        if status.now_ms > known_ms or (is_current and 0 < status.now_ms < known_ms):
            self._readings[partition] = TimeReading(status.now_ms, self._clock.monotonic())

    def of(self, partition: int) -> int:
        """Returns a time that the partition's next entry will have reached, or 0 before its first report.

        The last report is advanced, because the link may be down.
        """
        reading = self._readings.get(partition)
        return 0 if reading is None else reading.now_ms(self._clock)

    def now_ms(self, partitions: Iterable[int]) -> int:
        """Returns the earliest of the partitions' times, or 0 before the first report.

        A partition that is more than LAG_MS_MAX behind most others is left out, or ids would be too old for them.
        """
        times = [self.of(partition) for partition in partitions]
        if not (known := [time_ms for time_ms in times if time_ms]):
            return 0
        earliest = min(known) if len(known) == len(times) else min(known) - MARGIN_MS
        return max(earliest, median_low(known) - LAG_MS_MAX)
