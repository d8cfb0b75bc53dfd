"""Corrupts disks, on at most a minority of the nodes at a time.

It has its own random number generator, so a simulation does not change until a node detects the corruption.
"""

from collections import Counter
from collections.abc import Callable
from pathlib import Path
from random import Random

import lmdb

from konik.cluster.journal.records import LOG, entry_key
from konik.statemachine.storage import keys
from tests.sim.disk import CorruptedRecord, Disk, SimJournal
from tests.sim.world import Violation

BAD_DISKS = "corrupted disks"
"""The name of this background fault."""

PROBABILITY = 0.3
"""The probability that a seed corrupts disks at all."""

PER_CRASH, PER_CRASH_DURING_A_SYNC = 0.2, 0.7
"""The probability that a crash corrupts the disk, in such a seed."""


class Corruption:
    """Corrupts the disks of processes that are down."""

    def __init__(
        self, seed: int, may_corrupt: Callable[[], bool], counts: "Counter[str]", is_left_out: bool = False
    ) -> None:
        """`may_corrupt()` returns whether the cluster can afford to lose one more disk now."""
        self.rng = Random(f"{seed}/damage")
        self._may_corrupt, self._counts = may_corrupt, counts
        self._is_enabled = self.rng.random() < PROBABILITY and not is_left_out

    def crash(self, disk: Disk, journal: SimJournal, state: Path | None = None) -> str | None:
        """Crashes the journal, and may corrupt it or the directory `state`. Describes the corruption, if any."""
        probability = PER_CRASH_DURING_A_SYNC if journal.is_syncing else PER_CRASH
        is_possible = self._is_enabled and not disk.is_corrupted and self._may_corrupt()
        if not is_possible or self.rng.random() >= probability:
            journal.crash()
            return None
        if state is not None and self.rng.random() < 0.5:
            journal.crash()
            disk.corrupted = self._corrupt_state(state)
            return f"has a bit flipped under {disk.corrupted.key!r}"
        journal.crash(torn_by=self.rng)
        if disk.torn is not None:
            self._counts["transactions torn"] += 1
            return disk.torn
        return self.corrupt_log(disk)

    def corrupt_log(self, disk: Disk) -> str:
        """Changes or deletes one record of the log."""
        disk.had = dict(disk.records)
        disk.corruption = self.rng.choice((self._flip, self._misplace, self._lose))(disk)
        return disk.corruption

    def on_accepted(self, disk: Disk) -> None:
        """Checks that a disk which a node has accepted is intact."""
        if disk.corruption is not None:
            raise Violation(f"a node has accepted a disk that {disk.corruption}")
        if disk.torn is not None:
            self._counts["harmless torn transactions"] += 1
            disk.torn, disk.had = None, {}

    def on_refused(self, disk: Disk, error: Exception) -> None:
        """Checks that a disk which a node has refused is corrupted."""
        if not disk.is_corrupted:
            raise Violation(f"a node has refused an intact disk: {error!r}") from error
        self._counts["disks refused"] += 1

    def on_scrubbed(self, disk: Disk, stored: Callable[[bytes], bytes | None]) -> None:
        """Checks that a state which has passed a scrub is intact. A snapshot may have replaced the corrupted one."""
        if disk.corrupted is not None and stored(disk.corrupted.key) == disk.corrupted.record:
            raise Violation(f"a scrub has missed the flipped bit under {disk.corrupted.key!r}")
        disk.corrupted = None

    def _key(self, disk: Disk) -> bytes:
        return self.rng.choice(list(disk.records.irange(LOG)))

    def _flip(self, disk: Disk) -> str:
        key = self._key(disk)
        record = bytearray(disk.records[key])
        bit = self.rng.randrange(8 * len(record))
        self._counts["bits flipped"] += 1
        record[bit // 8] ^= 1 << bit % 8
        disk.records[key] = bytes(record)
        return f"has bit {bit} of {key!r} flipped"

    def _misplace(self, disk: Disk) -> str:
        """Simulates a misdirected write: one record overwrites another."""
        wrong, right = self._key(disk), self._key(disk)
        if wrong == right:
            return self._flip(disk)
        self._counts["records misplaced"] += 1
        disk.records[wrong] = disk.records[right]
        return f"has the record of {right!r} under {wrong!r}"

    def _lose(self, disk: Disk) -> str:
        """Simulates a lost write.

        It spares the first of several entries, because the result would look like a compacted log. The checkpoint then
        has the missing entry, or the node refuses to start.
        """
        last = entry_key(disk.extent.last)
        key = self.rng.choice((self._key(disk), last))
        if key == next(iter(disk.records.irange(LOG))):
            key = last
        self._counts["records lost"] += 1
        del disk.records[key]
        return f"has lost the record of {key!r}"

    def _corrupt_state(self, state: Path) -> CorruptedRecord:
        """Flips a bit of a stored value in the file.

        It spares the cluster time, which the simulation's clients read.
        """
        with lmdb.open(str(state), readonly=True) as environment, environment.begin() as transaction:
            records = [(bytes(key), bytes(record)) for key, record in transaction.cursor() if key[:1] != keys.META]
        key, record = self.rng.choice(records)
        corrupted = bytearray(record)
        corrupted[self.rng.randrange(len(record))] ^= 1 << self.rng.randrange(8)
        file = state / "data.mdb"
        content = file.read_bytes()
        before = key if key + record in content else b""  # a long value has pages of its own
        file.write_bytes(content.replace(before + record, before + corrupted))
        self._counts["states corrupted"] += 1
        return CorruptedRecord(key, bytes(corrupted))
