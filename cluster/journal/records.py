"""Encodes the log's records, with chained checksums.

LMDB does not detect a flipped bit. Each entry's record therefore has a CRC32C of its index, term and data, and of the
previous entry's checksum. A damaged, missing or swapped record breaks the chain. Every record read from disk must go
through `unseal_entry` or `unseal`.
"""

from struct import Struct

from crc32c import crc32c

from konik.cluster.raft.messages import Entry

# Keys, in the order in which LMDB sorts them.
CUT = b"cut"  # where the log began after a transaction that only deleted entries
FORMAT = b"format"  # the data format; missing until 0.2.0 or a later release has written to the log
FOUNDERS = b"founders"  # the list of members that the log began with
IDENTITY = b"identity"  # the owner of the directory
LOG = b"log"  # and an index: an entry
PEER = b"peer"  # and a founder's name: the id of the directory that it was first met with
HARD_STATE = b"term"  # term, vote, commit index; close to the newest entry, so that a write changes one page for both

_PLACE = Struct(">Q")
_HEAD = Struct(">QII")  # term, sum of the record before, own sum
_PLACED = Struct(">QQI")  # index, term, sum of the record before: what the sum covers besides the data
_SUM = Struct(">I")


class CorruptLog(Exception):
    """The log on disk is damaged: this replica must be rebuilt from the others."""


def entry_key(index: int) -> bytes:
    """The key of the entry at `index`. Keys sort as indexes do."""
    return LOG + _PLACE.pack(index)


def entry_index(key: bytes) -> int:
    """The index of the entry under `key`."""
    return int.from_bytes(key[len(LOG) :], "big")


def seal_entry(entry: Entry, previous_sum: int) -> tuple[bytes, int]:
    """The record of an entry, and its checksum. `previous_sum` is the checksum of the entry before."""
    own = _entry_sum(entry.index, entry.term, previous_sum, entry.data)
    return _HEAD.pack(entry.term, previous_sum, own) + entry.data, own


def unseal_entry(key: bytes, record: bytes, previous_sum: int | None) -> tuple[Entry, int]:
    """The entry in a record, and its checksum. Raises CorruptLog if it is damaged or does not follow `previous_sum`.

    `previous_sum` is None for the first entry of a log.
    """
    index = entry_index(key)
    if len(record) < _HEAD.size:
        raise CorruptLog(f"entry {index} is only {len(record)} bytes long")
    term, stored_previous, stored = _HEAD.unpack_from(record)
    content = record[_HEAD.size :]
    if previous_sum not in (None, stored_previous):
        raise CorruptLog(f"entry {index} does not follow the entry stored before it")
    if _entry_sum(index, term, stored_previous, content) != stored:
        raise CorruptLog(f"entry {index} of term {term} has a wrong checksum")
    return Entry(index, term, content), stored


def sum_of(record: bytes) -> int:
    """The checksum in the record of an entry."""
    own: int = _HEAD.unpack_from(record)[2]
    return own


def seal(key: bytes, content: bytes) -> bytes:
    """The record, with its checksum, for a value that is not an entry."""
    return _SUM.pack(crc32c(content, crc32c(key))) + content


def unseal(key: bytes, record: bytes) -> bytes:
    """The content of a sealed record. Raises CorruptLog if it is damaged or belongs under another key."""
    content = record[_SUM.size :]
    if record[: _SUM.size] != _SUM.pack(crc32c(content, crc32c(key))):
        raise CorruptLog(f"the record {key!r} has a wrong checksum")
    return content


def _entry_sum(index: int, term: int, previous_sum: int, content: bytes) -> int:
    return crc32c(content, crc32c(_PLACED.pack(index, term, previous_sum)))
