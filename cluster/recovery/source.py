"""What a restore reads: a backup file, and for a continuous backup the segments after it."""

from collections.abc import Callable, Sequence
from pathlib import Path

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.cluster.raft.messages import Entry
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.base import OnProgress, unpack_state
from konik.cluster.recovery.replay import Segment, lineage, replay

Phases = Callable[[str, bool], OnProgress]
"""Returns the callback for a phase, given its description and whether it counts bytes."""


class RestoreSource:
    """The states of all partitions at one cut."""

    def __init__(self, path: Path, description: BackupDescription, segments: Sequence[Segment], phases: Phases) -> None:
        self._path, self._segments, self._phases = path, segments, phases
        self._snapshots = backup_file.snapshots(description)
        ends = segments[-1].cut.partitions if segments else self._snapshots
        self.last_entries = [Entry(each.index, each.term, b"") for each in ends]
        """The last applied entry of each partition, without its data."""

    def build(self, number: int, directory: Path) -> None:
        """Writes a partition's state into an empty directory. Raises BackupRefused and OSError."""
        unpacking = self._phases(f"unpacking partition {number}", True)
        if not self._segments:
            unpack_state(self._path, number, directory, unpacking)
            return
        stretches = lineage(self._segments[-1].cut, number, len(self._snapshots))
        unpack_state(self._path, stretches[0].partition, directory, unpacking)
        replay(directory, stretches, self._segments, self._phases(f"replaying entries of partition {number}", False))
