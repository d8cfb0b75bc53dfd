"""The real tail of the log, on simulated files and a simulated thread."""

import errno
from collections import Counter, deque
from collections.abc import Callable
from concurrent.futures import Executor
from functools import partial
from random import Random
from typing import Any

from konik.cluster.journal.segments import BLOCK_BYTES, Retention, Segments
from konik.cluster.journal.tail import SegmentTail
from tests.sim.world import NodeTime

RETENTIONS = (
    Retention(size=0),
    Retention(size=0),
    Retention(size=3 * BLOCK_BYTES, pinned_size=100 * BLOCK_BYTES),
    Retention(seconds=1.0),
    Retention(),
)
"""Most are short, so that snapshots stay frequent."""

Stored = dict[str, tuple[bytes, float]]
"""The content and the modification time of each file."""


class Tails:
    """The settings and faults of the tails in one simulation. They have their own random numbers."""

    def __init__(self, seed: int, counts: Counter[str], is_faulty: Callable[[], bool]) -> None:
        self._rng, self.counts, self._is_faulty = Random(f"{seed}/tails"), counts, is_faulty
        self.retention = self._rng.choice(RETENTIONS)
        self._segment_bytes = self._rng.choice((1_000, 1 << 20))
        self._seconds, self._failures = self._rng.choice((0.001, 0.2)), self._rng.choice((0.0, 0.1))

    def open(self, stored: Stored, time: NodeTime) -> SegmentTail:
        segments = Segments(SimFiles(stored, time, self), b"", time.wall, self._segment_bytes)
        tail = SegmentTail(segments, OrderedThread(time, self._job_seconds), time.call_soon, _raise)
        tail.limit(self.retention, None)
        return tail

    def fails(self) -> bool:
        return self._is_faulty() and self._rng.random() < self._failures

    def _job_seconds(self) -> float:
        return self._rng.random() * (self._seconds if self._is_faulty() else 0.001)


class SimFiles:
    """A `segments.Files` that sometimes is full, flips a bit, or cannot delete."""

    def __init__(self, stored: Stored, time: NodeTime, tails: Tails) -> None:
        self._stored, self._time, self._tails = stored, time, tails

    def listing(self) -> list[tuple[str, int, float]]:
        return [(name, len(content), written_at) for name, (content, written_at) in self._stored.items()]

    def read(self, name: str) -> bytes:
        content, _ = self._stored[name]
        if self._tails.fails():
            self._tails.counts["segments damaged"] += 1
            return content[:-1] + bytes([content[-1] ^ 1])
        self._tails.counts["segments read"] += 1
        return content

    def write(self, name: str, content: bytes) -> None:
        if self._tails.fails():
            raise OSError(errno.ENOSPC, "No space left on device")
        self._stored[name] = content, self._time.wall()

    def delete(self, name: str) -> None:
        if self._tails.fails():
            raise OSError(errno.EIO, "Input/output error")
        self._stored.pop(name, None)


class OrderedThread(Executor):
    """Runs jobs in order, in virtual time. A crash loses those that have not run."""

    def __init__(self, time: NodeTime, seconds: Callable[[], float]) -> None:
        self._time, self._seconds = time, seconds
        self._jobs = deque[Callable[[], None]]()

    def submit(self, job: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        self._jobs.append(partial(job, *args, **kwargs))
        self._time.after(self._seconds(), lambda: self._jobs.popleft()())


def _raise(error: BaseException) -> None:
    raise error
