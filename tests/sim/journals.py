"""The LMDB journal and its simulated model behind one interface, on disks that can crash, stall and fill up."""

import errno
import os
import queue
import shutil
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol

import lmdb

from konik.cluster.consensus import disk
from konik.cluster.consensus.disk import Stored
from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import LmdbJournal, bootstrap
from konik.cluster.journal.records import CorruptLog
from konik.cluster.journal.writer import Limits
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from tests.sim.disk import Disk, SimJournal
from tests.sim.tail import Tails
from tests.sim.world import NodeTime, World

WAIT_SECONDS_MAX = float(os.environ.get("KONIK_TEST_SECONDS_MAX", "20"))


class Log(Protocol):
    """A journal that can be opened and closed repeatedly, and its disk."""

    journal: disk.Journal
    synced: list[int]
    troubles: list[str | None]

    def start(self, reset: Entry | None = None) -> Stored:
        """Opens the journal, resets it if `reset` is given, and returns its contents."""

    def until(self, holds: Callable[[], bool]) -> None:
        """Lets time pass until the condition holds."""

    def stall(self) -> None:
        """Stops all syncs."""

    def fill(self) -> None:
        """Makes every write fail for lack of space."""

    def free_space(self) -> None: ...

    def crash(self) -> None:
        """Ends the process abruptly. The disk keeps what was synced."""

    def close(self) -> None:
        """Closes the journal in an orderly way."""

    def change(self, key: bytes, how: Callable[[bytes], bytes | None]) -> None:
        """Replaces a record of the closed journal, or deletes it if `how` returns None."""

    def record(self, key: bytes) -> bytes:
        """Returns a record of the closed journal."""


class FaultyEnvironment:
    """An LMDB environment whose disk can stall or fill up."""

    def __init__(self, environment: lmdb.Environment, full: bool = False) -> None:
        self.environment, self.full, self.is_writable = environment, full, threading.Event()
        self.attempts = 0
        self.is_writable.set()

    def begin(self, write: bool = False) -> Any:
        if write:
            self.attempts += 1
            self.is_writable.wait(WAIT_SECONDS_MAX)
        if write and self.full:
            error = lmdb.DiskError("mdb_txn_commit: No space left on device")
            error.code = errno.ENOSPC  # type: ignore[attr-defined]
            raise error
        return self.environment.begin(write=write)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.environment, name)


class LmdbLog:
    """The real journal, in a directory."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._crashes = directory, 0
        self._path = directory / "log-0.lmdb"
        bootstrap(str(self._path), Identity(bytes(16), "a", bytes(16)), Membership.of("a"))
        self.synced: list[int] = []
        self.troubles: list[str | None] = []
        self._errors: list[BaseException] = []
        self._posted: queue.Queue[Callable[[], None]] = queue.Queue()

    def start(self, reset: Entry | None = None) -> Stored:
        limits = Limits(retry_seconds_min=0.001, retry_seconds_max=0.002)
        self.journal = LmdbJournal.open(str(self._path), "a", None, self._posted.put, self._errors.append, limits)
        self._faulty = FaultyEnvironment(self.journal._environment)
        try:
            found = self.journal.load() if reset is None else _reset(self.journal, reset)
        except CorruptLog:
            self.journal.close()
            raise
        self.journal._environment = self._faulty  # type: ignore[assignment]
        self.journal.start(self.synced.append, self.troubles.append)
        return found

    def until(self, holds: Callable[[], bool]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not holds():
            self._posted.get(timeout=max(0.0, deadline - time.monotonic()))()

    def stall(self) -> None:
        self._faulty.is_writable.clear()

    def fill(self) -> None:
        self._faulty.full = True

    def free_space(self) -> None:
        self._faulty.full = False

    def crash(self) -> None:
        """Continues with a copy of the file as it is now, so that the old journal's last writes do not matter."""
        self._crashes += 1
        old, self._path = self._path, self._directory / f"log-{self._crashes}.lmdb"
        self._path.mkdir()
        shutil.copy(old / "data.mdb", self._path)
        self._faulty.is_writable.set()
        self.journal.close()

    def close(self) -> None:
        self.journal.close()
        assert not self._errors

    def change(self, key: bytes, how: Callable[[bytes], bytes | None]) -> None:
        with lmdb.open(str(self._path)) as environment, environment.begin(write=True) as transaction:
            record = how(bytes(transaction.get(key)))
            if record is None:
                transaction.delete(key)
            else:
                transaction.put(key, record)

    def record(self, key: bytes) -> bytes:
        with lmdb.open(str(self._path)) as environment, environment.begin() as transaction:
            return bytes(transaction.get(key))


class SimLog:
    """The simulated journal. The seed decides whether a crash keeps the transaction in flight."""

    def __init__(self, seed: int) -> None:
        self._world, self._disk = World(seed), Disk()
        self.synced: list[int] = []
        self.troubles: list[str | None] = []

    def start(self, reset: Entry | None = None) -> Stored:
        self._time = NodeTime(self._world)
        tails = Tails(0, Counter(), lambda: False)
        self.journal = SimJournal(self._disk, self._time, self._world, lambda: 0.001, lambda *_: None, tails)
        found = self.journal.load() if reset is None else _reset(self.journal, reset)
        self.journal.start(self.synced.append, self.troubles.append)
        return found

    def until(self, holds: Callable[[], bool]) -> None:
        deadline = self._world.now + WAIT_SECONDS_MAX
        while not holds():
            assert self._world.now < deadline, "the condition never held"
            self._pass(0.001)

    def stall(self) -> None:
        """Nothing is needed: virtual time passes only in `until`."""

    def fill(self) -> None:
        self.journal.fill(1.0)

    def free_space(self) -> None:
        self._pass(1.0)

    def crash(self) -> None:
        self._time.dead = True
        self.journal.crash()

    def close(self) -> None:
        if not self.journal.full:
            self._pass(1.0)
        self._time.dead = True

    def change(self, key: bytes, how: Callable[[bytes], bytes | None]) -> None:
        record = how(self.record(key))
        self._disk.store([(key, record)], self._disk.extent)

    def record(self, key: bytes) -> bytes:
        return self._disk.records[key]

    def _pass(self, seconds: float) -> None:
        self._world.run(self._world.now + seconds)


def _reset(journal: disk.Journal, base: Entry) -> Stored:
    journal.load()
    return journal.reset(base)


LOGS: dict[str, Callable[[Path], Log]] = {
    "LMDB": LmdbLog,
    "model-whose-crash-keeps": lambda directory: SimLog(0),
    "model-whose-crash-loses": lambda directory: SimLog(1),
}
