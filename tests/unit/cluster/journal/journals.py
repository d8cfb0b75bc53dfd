"""Opens a log on disk, fills it and reads it again."""

import contextlib
import os
import queue
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import LmdbJournal, bootstrap
from konik.cluster.journal.writer import Limits
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState

CLUSTER, DIRECTORY = bytes(range(16)), bytes(16)
WAIT_SECONDS_MAX = float(os.environ.get("KONIK_TEST_SECONDS_MAX", "20"))
FOUNDERS = Membership.of("a", "b", "c")


class Loop:
    """Stands for the loop of a node: runs what the writing thread posts when the test waits for it."""

    def __init__(self) -> None:
        self.posted: queue.Queue[Callable[[], None]] = queue.Queue()
        self.synced: list[int] = []
        self.troubles: list[str | None] = []
        self.errors: queue.Queue[BaseException] = queue.Queue()

    def until(self, holds: Callable[[], bool]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not holds():
            self.posted.get(timeout=max(0.0, deadline - time.monotonic()))()

    def until_synced(self, number: int) -> None:
        self.until(lambda: bool(self.synced) and self.synced[-1] >= number)


def opened(path: Path, loop: Loop, **limits: Any) -> LmdbJournal:
    return LmdbJournal.open(str(path), "a", CLUSTER, loop.posted.put, loop.errors.put, Limits(**limits))


@contextlib.contextmanager
def running(path: Path, **limits: Any) -> Iterator[tuple[LmdbJournal, Loop]]:
    loop = Loop()
    journal = opened(path, loop, **limits)
    journal.load()
    journal.start(loop.synced.append, loop.troubles.append)
    try:
        yield journal, loop
    finally:
        journal.close()


def stored(path: Path) -> tuple[HardState, list[Entry]]:
    journal = opened(path, Loop())
    try:
        return journal.load()
    finally:
        journal.close()


def entries(first: int, last: int, term: int = 1, data: bytes = b"x") -> tuple[Entry, ...]:
    return tuple(Entry(index, term, data) for index in range(first, last + 1))


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "log.lmdb"
    bootstrap(str(path), Identity(CLUSTER, "a", DIRECTORY), FOUNDERS)
    return path


WRITTEN, STATE = entries(1, 100, data=b"x" * 10_000), HardState(1, "b", 100)


def write_and_shrink(journal, loop):
    journal.write(1, STATE, WRITTEN)
    loop.until_synced(1)
    journal.cut(91)
    done = []
    journal.shrink(lambda: done.append(True))
    loop.until(lambda: bool(done))
