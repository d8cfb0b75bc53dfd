"""A trial restore: builds the state of every partition as a restore does, and creates no node."""

import shutil
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.replay import Segment
from konik.cluster.recovery.source import Phases, RestoreSource
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.store import Store
from konik.statemachine import version
from konik.statemachine.splits.views import SplitViews
from konik.statemachine.storage import keys
from konik.statemachine.version.release import THIS


def try_restore(
    path: Path, segments: Sequence[Segment], directory: Path, phases: Phases
) -> tuple[BackupDescription, int]:
    """Returns the description of the backup file, and the number of runs after the last segment.

    `directory` holds one partition at a time. Raises BackupRefused, UnknownVersion and OSError.
    """
    with path.open("rb") as file:
        description = backup_file.read_head(file)
        version.check(description.machine_version, THIS.known, "the backup")
        backup_file.verify(file, description, phases("checking the file", True))
    source, state, runs = RestoreSource(path, description, segments, phases), directory / "state", 0
    for number in range(len(source.last_entries)):
        state.mkdir(mode=0o700)
        source.build(number, state)
        runs += _count_runs(state)
        shutil.rmtree(state)
    return description, runs


def _count_runs(directory: Path) -> int:
    """Reads one key of each run. After a split, both halves store a run for a while, and only its owner counts it."""
    with closing(Image(directory, MAP_BYTES)) as image:
        state, start, count = SplitViews(Store(image)).current, keys.WF_RUN, 0
        while (found := state.first(start, keys.after(keys.WF_RUN))) is not None:
            run = found[0][: keys.end_of_wf_run(found[0])]
            count += found[0] == run + keys.PART_WF_RUN  # An event can arrive before its run.
            start = keys.after(run)
        return count
