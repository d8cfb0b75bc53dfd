"""Remembers the recent crashes of a node and its replicas, which look healthy between two of them.

The record is a directory that a planned stop deletes. A node that finds it at its start has crashed, whichever
program has restarted it. Each crash is an empty file, which needs no space on a full disk and is never half written.
"""

import re
import shutil
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from konik.api.pb.health_pb2 import CrashCount
from konik.cluster.clock import SystemClock
from konik.cluster.partitions.layout import names_in

DIRECTORY: Final = "crashes"

WINDOW_SECONDS: Final = 20 * 60
"""How long a crash counts. Kubernetes delays each restart by up to five minutes, and three must fit."""

_NODE: Final = "node"
_NAME: Final = re.compile(rf"({_NODE}|[0-9]{{1,4}})-([0-9]+)")
"""The node or a partition, and the time in milliseconds."""


class Crashes:
    """The record of one node. Its supervisor writes it, and each of its processes can read it."""

    def __init__(self, data_dir: Path, wall: Callable[[], float] | None = None) -> None:
        self._directory, self._wall = data_dir / DIRECTORY, wall or SystemClock().wall

    def on_start(self) -> None:
        """The caller must hold the lock of the node's data, or it could take a running node for a crashed one."""
        if self._directory.exists():
            self.record(None)
        else:
            with suppress(OSError):
                self._directory.mkdir()

    def on_stop(self) -> None:
        shutil.rmtree(self._directory, ignore_errors=True)

    def record(self, partition: int | None) -> None:
        """Records the crash of a replica's process, or with None that of the node. A disk error stops neither."""
        with suppress(OSError):
            for name in set(names_in(self._directory)) - {each[0] for each in self._recent_names()}:
                (self._directory / name).unlink()
            (self._directory / f"{_NODE if partition is None else partition}-{int(self._wall() * 1000)}").touch()

    def recent(self) -> list[CrashCount]:
        counts = sorted(Counter(name[1] for name in self._recent_names()).items())
        return [CrashCount(partition=None if of == _NODE else int(of), count=count) for of, count in counts]

    def _recent_names(self) -> list[re.Match[str]]:
        """A time can be in the future, if the clock has been corrected since."""
        names, now = map(_NAME.fullmatch, names_in(self._directory)), self._wall()
        return [name for name in names if name and abs(now - int(name[2]) / 1000) < WINDOW_SECONDS]
