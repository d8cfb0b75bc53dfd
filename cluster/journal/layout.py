"""The records of the log, and the transactions that read and change them.

A server keeps the records in LMDB and the simulator in its own map, and both use these functions. They may therefore
rely only on `get`, `put`, `delete` and atomicity.
"""

from collections.abc import Iterable, Sequence
from struct import Struct
from typing import Any, NamedTuple, Protocol

from konik.cluster.journal.records import (
    HARD_STATE,
    CorruptLog,
    entry_key,
    seal,
    seal_entry,
    sum_of,
    unseal,
    unseal_entry,
)
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState

_HARD_STATE = Struct(">QQQI")  # term, commit, index and sum of the log's last entry; the vote follows

FORMAT_0_HARD_STATE = b"vow"
"""The log's key for term and vote in format 0. Format 1 calls it `term`."""


class Reading(Protocol):
    """A map that can be read."""

    def get(self, key: bytes, /) -> Any:
        """The bytes under `key`, or None."""


class Transaction(Reading, Protocol):
    """Changes to a map that are applied atomically."""

    def put(self, key: bytes, record: bytes, /) -> object: ...

    def delete(self, key: bytes, /) -> object: ...


class Write(NamedTuple):
    """One write that the core has asked for; the fields are as in `raft.ready.Ready`."""

    number: int
    hard_state: HardState
    entries: Sequence[Entry]
    reset: bool


class Extent(NamedTuple):
    """The entries that are stored: all from `first` to `last`, without a gap."""

    first: int
    last: int
    last_sum: int
    """The checksum of the last entry, which the next entry's checksum includes. It is also stored with the hard state,
    to detect a log that has lost its last entries."""


def read_hard_state(reading: Reading) -> HardState:
    """The stored term, vote and commit index. Raises CorruptLog."""
    return _unpack(reading)[0]


def read_entries(
    reading: Reading, records: Iterable[tuple[bytes, bytes]], place: str
) -> tuple[HardState, list[Entry], Extent]:
    """Everything that is stored: term, vote and commit index, all entries, and their extent.

    `records` are the keys and values of the entries, in order. Raises CorruptLog, which names `place`, if a record is
    damaged or missing, at the end of the log, too.
    """
    hard_state, last, last_sum = _unpack(reading)
    entries: list[Entry] = []
    own: int | None = None
    for key, record in records:
        entry, own = unseal_entry(key, record, own)
        if entries and entry.index != entries[-1].index + 1:
            raise CorruptLog(f"{place}: entry {entries[-1].index + 1} is missing")
        entries.append(entry)
    if own is None or (entries[-1].index, own) != (last, last_sum):
        raise CorruptLog(f"{place}: the log does not end with the entry {last} that was written last")
    commit = hard_state.commit
    assert commit <= last, f"{place}: the log ends with entry {last}, its commit index is {commit}"
    return hard_state, entries, Extent(entries[0].index, last, own)


def begin(transaction: Transaction, base: Entry, hard_state: HardState) -> Extent:
    """Write a log of one entry into an empty map."""
    record, own = seal_entry(base, 0)
    transaction.put(entry_key(base.index), record)
    return _write_hard_state(transaction, hard_state, Extent(base.index, base.index, own))


def replace_log(transaction: Transaction, extent: Extent, base: Entry, hard_state: HardState) -> Extent:
    """Replace the whole log by this one entry."""
    for index in range(extent.first, extent.last + 1):
        transaction.delete(entry_key(index))
    return begin(transaction, base, hard_state)


def write(transaction: Transaction, extent: Extent, write: Write) -> Extent:
    """Perform a write, and return the new extent."""
    if not write.entries:
        assert not write.reset, "a log that is replaced needs an entry to begin with"
        return _write_hard_state(transaction, write.hard_state, extent)
    extent = _truncate(transaction, extent, write.entries[0].index, write.reset)
    own = extent.last_sum
    for place, entry in enumerate(write.entries, extent.last + 1):
        assert entry.index == place, f"entry {entry.index} in the place of {place}"
        record, own = seal_entry(entry, own)
        transaction.put(entry_key(entry.index), record)
    return _write_hard_state(transaction, write.hard_state, Extent(extent.first, write.entries[-1].index, own))


def _truncate(transaction: Transaction, extent: Extent, index: int, reset: bool) -> Extent:
    """Delete the entries from `index` on, or all with `reset`. Returns what is left."""
    for stale in range(extent.first if reset else index, extent.last + 1):
        transaction.delete(entry_key(stale))
    if reset:
        return Extent(index, index - 1, 0)
    assert extent.first < index <= extent.last + 1, f"entry {index} does not follow a log {extent.first}..{extent.last}"
    if index == extent.last + 1:
        return extent
    before = transaction.get(entry_key(index - 1))
    assert before is not None, f"entry {index - 1} is not on the disk"
    return Extent(extent.first, index - 1, sum_of(bytes(before)))


def cut(transaction: Transaction, extent: Extent, to: int, entries_max: int) -> Extent:
    """Delete the oldest entries before `to`, up to `entries_max`, but never the last one. Returns what is left."""
    end = min(to, extent.last, extent.first + entries_max)
    for index in range(extent.first, end):
        transaction.delete(entry_key(index))
    return extent._replace(first=max(extent.first, end))


def _write_hard_state(transaction: Transaction, hard_state: HardState, extent: Extent) -> Extent:
    """Store the hard state with the last entry's index and checksum, so that a lost tail is detected."""
    content = _HARD_STATE.pack(hard_state.term, hard_state.commit, extent.last, extent.last_sum)
    content += (hard_state.vote or "").encode()
    transaction.put(HARD_STATE, seal(HARD_STATE, content))
    return extent


def _unpack(reading: Reading) -> tuple[HardState, int, int]:
    """The stored term, vote and commit index, and the last entry's index and checksum. Raises CorruptLog."""
    record = reading.get(HARD_STATE)
    if record is None:
        raise CorruptLog("the record of term and vote is missing: the log is damaged or has an unknown format")
    content = unseal(HARD_STATE, bytes(record))
    term, commit, last, last_sum = _HARD_STATE.unpack_from(content)
    return HardState(term, content[_HARD_STATE.size :].decode() or None, commit), last, last_sum


def is_format_0_log(log: Reading) -> bool:
    """Returns whether the log is of format 0, which does not name its format."""
    return log.get(FORMAT_0_HARD_STATE) is not None
