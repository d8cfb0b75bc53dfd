"""Simulated disks, which are slow, fill up and lose unsynced writes, and a minimal state machine on them.

A `Disk` survives crashes. `SimJournal` and `SimSnapshots` are one process's view of it.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import NamedTuple

from sortedcontainers import SortedDict

from konik.cluster.consensus.disk import Stored
from konik.cluster.journal import layout
from konik.cluster.journal.layout import Extent, Write
from konik.cluster.journal.records import HARD_STATE, LOG, CorruptLog, entry_key, unseal_entry
from konik.cluster.journal.writer import Limits
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState
from tests.sim.tail import Tails
from tests.sim.world import NodeTime, World

CHUNK_BYTES = 200
CUT_ENTRIES_MAX = Limits().cut_entries_max


class Checkpoint(NamedTuple):
    """A minimal state machine: the hash of all applied entries."""

    index: int
    term: int
    state: bytes

    def apply(self, entry: Entry) -> "Checkpoint":
        material = self.state + entry.index.to_bytes(8, "big") + entry.term.to_bytes(8, "big") + entry.data
        return Checkpoint(entry.index, entry.term, hashlib.blake2b(material, digest_size=8).digest())


class CorruptedRecord(NamedTuple):
    """A record of the state after its corruption."""

    key: bytes
    record: bytes


class Staged:
    """An uncommitted transaction of the log. It implements `layout.Transaction`."""

    def __init__(self, records: Mapping[bytes, bytes]) -> None:
        self._records = records
        self.changes: dict[bytes, bytes | None] = {}
        """The changes in their order. None deletes a record."""

    def get(self, key: bytes) -> bytes | None:
        return self.changes[key] if key in self.changes else self._records.get(key)

    def put(self, key: bytes, record: bytes) -> None:
        self._change(key, record)

    def delete(self, key: bytes) -> None:
        self._change(key, None)

    def _change(self, key: bytes, record: bytes | None) -> None:
        self.changes.pop(key, None)
        self.changes[key] = record


class Disk:
    """The durable data of a node: a checkpoint, and the log's records as LMDB stores them."""

    def __init__(self) -> None:
        self.checkpoint = Checkpoint(0, 0, b"")
        self.corruption: str | None = None
        """Describes a corruption of the log that the node must detect when it opens the disk."""
        self.torn: str | None = None
        """Describes the remains of a torn transaction. The node may detect them, but need not."""
        self.corrupted: CorruptedRecord | None = None
        """A corruption of the state, which the node must detect when it reads that record."""
        self.had: Mapping[bytes, bytes] = {}
        """The log's records before the corruption."""
        self.segments: dict[str, tuple[bytes, float]] = {}
        """The files of the log's tail."""
        self.records = SortedDict[bytes, bytes]()
        staged = Staged(self.records)
        self.extent = layout.begin(staged, Entry(0, 0, b""), HardState(0, None, 0))
        self.store(staged.changes.items(), self.extent)

    @property
    def is_corrupted(self) -> bool:
        return any((self.corruption, self.torn, self.corrupted))

    def store(self, changes: Iterable[tuple[bytes, bytes | None]], extent: Extent) -> None:
        """Stores the changes of a transaction, or those of them that a crash has left."""
        for key, record in changes:
            if record is None:
                self.records.pop(key, None)
            else:
                self.records[key] = record
        self.extent = extent

    def load(self) -> Stored:
        """As `disk.Journal.load`. Raises CorruptLog."""
        log = [(key, self.records[key]) for key in self.records.irange(LOG, HARD_STATE, (True, False))]
        hard_state, entries, self.extent = layout.read_entries(self.records, log, "the simulated disk")
        return Stored(hard_state, entries)

    @property
    def hard_state(self) -> HardState:
        return layout.read_hard_state(self.records)

    @property
    def last(self) -> Entry:
        """The last entry of the log."""
        entry = self._entry(self.extent.last, self.records)
        assert entry is not None
        return entry

    def held(self, index: int, term: int) -> bool:
        """Returns whether the disk has the entry or a later checkpoint, or had the entry before a corruption."""
        if index <= self.checkpoint.index:
            return True
        entries = self._entry(index, self.records), self._entry(index, self.had)
        return any(entry is not None and entry.term == term for entry in entries)

    def reaches(self, index: int) -> bool:
        return index <= max(self.checkpoint.index, self.extent.last)

    def _entry(self, index: int, records: Mapping[bytes, bytes]) -> Entry | None:
        key = entry_key(index)
        try:
            return unseal_entry(key, records[key], None)[0] if key in records else None
        except CorruptLog:
            return None


class SimJournal:
    """A model of LmdbJournal. A sync takes time, and later writes collect meanwhile.

    `test_journal_contract.py` runs the same tests against both.
    """

    def __init__(
        self,
        disk: Disk,
        time: NodeTime,
        world: World,
        sync_seconds: Callable[[], float],
        durable: Callable[[HardState, Sequence[Entry]], None],
        tails: Tails,
    ) -> None:
        """`durable` is called for each write that has reached the disk."""
        self._disk, self._time, self._world, self._sync_seconds = disk, time, world, sync_seconds
        self._durable = durable
        self.tail = tails.open(disk.segments, time)
        self._pending: list[Write] = []
        self._in_flight: list[Write] = []
        self._cut_to = 0
        self._busy = self.full = False

    def load(self) -> Stored:
        return self._disk.load()

    def reset(self, base: Entry) -> Stored:
        hard_state = self._disk.hard_state._replace(commit=base.index)
        staged = Staged(self._disk.records)
        extent = layout.replace_log(staged, self._disk.extent, base, hard_state)
        self._disk.store(staged.changes.items(), extent)
        return Stored(hard_state, [base])

    def start(self, synced: Callable[[int], None], trouble: Callable[[str | None], None]) -> None:
        self._synced, self._trouble = synced, trouble
        self.tail.start()

    def write(self, number: int, hard_state: HardState, entries: Sequence[Entry], reset: bool = False) -> None:
        self._pending.append(Write(number, hard_state, entries, reset))
        if reset:
            self._cut_to = entries[0].index
        self._sync()

    def cut(self, index: int) -> None:
        self._cut_to = max(self._cut_to, index)
        self._sync()

    def fill(self, seconds: float) -> None:
        """Makes the disk full for that long."""
        if not self.full:
            self.full = True
            self._time.call_soon(lambda: self._trouble("the disk is full"))
            self._time.after(seconds, self._empty)

    @property
    def is_syncing(self) -> bool:
        """Whether a transaction with entries or a HardState is in flight."""
        return bool(self._in_flight)

    def crash(self, torn_by: Random | None = None) -> None:
        """Keeps or loses the transaction in flight as a whole. With `torn_by`, the disk keeps a part of it."""
        if self._in_flight:
            is_committed = self._world.chance(0.5)
            if torn_by is not None:
                self._tear(torn_by)
            elif is_committed:
                self._commit(self._in_flight)

    def _tear(self, rng: Random) -> None:
        """Stores the first changes of the transaction, and perhaps the start of one more record."""
        staged, extent = self._staged(self._in_flight)
        changes = list(staged.changes.items())
        kept = rng.randrange(len(changes))
        key, record = changes[kept]
        rest = [(key, record[: rng.randrange(len(record))])] if record and rng.random() < 0.5 else []
        self._disk.had = dict(self._disk.records)
        self._disk.store([*changes[:kept], *rest], extent)
        self._disk.torn = f"has {kept} of {len(changes)} changes, and {'half of' if rest else 'nothing of'} {key!r}"

    def _empty(self) -> None:
        self.full = False
        self._trouble(None)
        self._sync()

    def _sync(self) -> None:
        if self._busy or self.full or not (self._pending or self._may_cut()):
            return
        self._busy = True
        self._in_flight, self._pending = self._pending, []
        self._time.after(self._sync_seconds(), self._done)

    def _done(self) -> None:
        self._busy = False
        if self.full:
            self._in_flight, self._pending = [], self._in_flight + self._pending
            return
        flight, self._in_flight = self._in_flight, []
        self._commit(flight)
        if flight:
            self._synced(flight[-1].number)
        self._sync()

    def _may_cut(self) -> bool:
        return self._disk.extent.first < min(self._cut_to, self._disk.extent.last)

    def _commit(self, writes: Sequence[Write]) -> None:
        staged, extent = self._staged(writes)
        self._disk.store(staged.changes.items(), extent)
        for write in writes:
            self._durable(write.hard_state, write.entries)

    def _staged(self, writes: Sequence[Write]) -> tuple[Staged, Extent]:
        """Returns one transaction with all these writes."""
        staged, extent = Staged(self._disk.records), self._disk.extent
        for write in writes:
            extent = layout.write(staged, extent, write)
        return staged, layout.cut(staged, extent, self._cut_to, CUT_ENTRIES_MAX)


class SimSnapshot:
    """A `disk.Snapshot`: the checkpoint, repeated to fill several chunks."""

    def __init__(self, checkpoint: Checkpoint, repeats: int) -> None:
        self.index, self.term = checkpoint.index, checkpoint.term
        self._bytes = checkpoint.state * repeats
        self.size = len(self._bytes)
        self.checksum = hashlib.blake2b(self._bytes, digest_size=8).digest()

    def chunks(self) -> Iterator[bytes]:
        for start in range(0, self.size, CHUNK_BYTES):
            yield self._bytes[start : start + CHUNK_BYTES]

    def close(self) -> None:
        """Nothing is held."""


class SimInstallation:
    """A `disk.Installation`. The disk sometimes corrupts the snapshot, which the checksum must reveal."""

    def __init__(self, snapshots: "SimSnapshots", index: int, term: int, checksum: bytes) -> None:
        self._snapshots, self._index, self._term, self._checksum = snapshots, index, term, checksum
        self._bytes = b""

    def write(self, chunk: bytes, written: Callable[[], None]) -> None:
        self._bytes += chunk
        written()

    def finish(self, done: Callable[[bool], None]) -> None:
        snapshots = self._snapshots
        snapshots.applier.pause()
        if snapshots.world.chance(snapshots.failure_probability) and self._bytes:
            self._bytes = b"?" + self._bytes[1:]
        snapshots.time.after(snapshots.seconds(), lambda: self._finish(done))

    def abandon(self) -> None:
        """Nothing is held."""

    def _finish(self, done: Callable[[bool], None]) -> None:
        snapshots = self._snapshots
        good = hashlib.blake2b(self._bytes, digest_size=8).digest() == self._checksum
        if good and self._index > snapshots.applier.state.index:
            snapshots.disk.checkpoint = snapshots.applier.state = Checkpoint(self._index, self._term, self._bytes[:8])
            snapshots.applier.drop()
            done(True)
        else:
            done(False)
        snapshots.applier.resume()


class Applier:
    """Applies committed entries at once, unless it is paused."""

    def __init__(self, state: Checkpoint, apply: Callable[[Entry], None]) -> None:
        self.state = state
        self._apply = apply
        self._queue: list[Entry] = []
        self._paused = False

    def push(self, entries: Sequence[Entry]) -> None:
        self._queue.extend(entries)
        if not self._paused:
            self._run()

    def pause(self) -> None:
        self._paused = True

    def resume(self) -> None:
        self._paused = False
        self._run()

    def drop(self) -> None:
        self._queue.clear()

    def _run(self) -> None:
        queue, self._queue = self._queue, []
        for entry in queue:
            self._apply(entry)


@dataclass
class SimSnapshots:
    """A `disk.Snapshots`."""

    disk: Disk
    applier: Applier
    time: NodeTime
    world: World
    seconds: Callable[[], float]
    failure_probability: float
    members: Membership

    @property
    def applied(self) -> int:
        return self.applier.state.index

    def membership(self) -> Membership:
        return self.members

    def take(self, peer: str, taken: Callable[[SimSnapshot | None], None]) -> Callable[[], None]:
        if self.world.chance(self.failure_probability):
            self.time.after(self.seconds(), lambda: taken(None))
            return lambda: None
        snapshot = SimSnapshot(self.disk.checkpoint, self.world.random.randint(1, 100))
        self.time.after(self.seconds(), lambda: taken(snapshot))
        return lambda: None

    def install(self, index: int, term: int, size: int, checksum: bytes) -> SimInstallation:
        return SimInstallation(self, index, term, checksum)
