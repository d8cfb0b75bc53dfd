"""Finds the WfRuns that match several filters by joining index entries, without loading any WfRun.

The objects of different WfRuns are far apart, so each lookup may wait for the disk. Index entries are adjacent. If a
WfRun has had a variable since its start, that variable's entry ends with a position (the WfSpec version and the start
time) and the id. One entry therefore gives the keys of all other entries that a matching WfRun must have.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import VariableId
from konik.statemachine.context import Reader
from konik.statemachine.queries.shared.pagination import Pair, Range, Scan, everything
from konik.statemachine.storage import keys

_VERSION_BYTES: Final = len(keys.number(0) * 2)
_POSITION_BYTES: Final = _VERSION_BYTES + len(keys.long(0))
"""The length of a position, which is between an entry's group and its id: the version and the time."""

_SAMPLE_SIZE: Final = 8
"""The entries sampled to estimate how rare a value is. Also the misses in a row after which the join seeks ahead."""


@dataclass(frozen=True)
class Entries:
    """The index entries for one value of one variable of the entrypoint thread."""

    group: bytes
    variable: str

    def position(self, key: bytes) -> bytes:
        return key[len(self.group) : len(self.group) + _POSITION_BYTES]

    def key(self, position: bytes, wf_run: str) -> bytes:
        return self.group + position + keys.rare_text(f"{wf_run}/0/{self.variable}")


def rarest_first(reader: Reader, entries: Sequence[Entries], bookmark: bytes) -> list[Entries]:
    """Reorders the entries so that the one that drives the join comes first.

    That is the one that the bookmark points into. On the first page it is the rarest, whose sample reaches furthest.
    """

    def reach(each: Entries) -> bytes:
        few = list(islice(_in_order(reader, each.group, keys.after(each.group)), _SAMPLE_SIZE))
        if len(few) < _SAMPLE_SIZE:
            return b"" if reader.last_first else b"\xff" * _POSITION_BYTES
        return each.position(few[-1][0])

    known = [each for each in entries if bookmark.startswith(each.group)]
    if not known:
        known = [(min if reader.last_first else max)(entries, key=reach)]
    return known + [each for each in entries if each not in known]


def joined(reader: Reader, one: Entries, others: Sequence[Entries], runs: Range | None) -> Scan:
    """Returns a Scan over the entries of `one`.

    Each value is the WfRunId, or empty if that WfRun lacks an entry in one of `others` or in `runs`.
    """

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        pairs, missed = _in_order(reader, start, stop), 0
        while (pair := next(pairs, None)) is not None:
            key, value = pair
            id, position = VariableId.FromString(value), one.position(key)
            wf_run = keys.wf_run_text(id.wf_run_id)
            # Filters apply to the variables of thread 0, but the index also has those of other threads.
            matches = (
                id.thread_run_number == 0
                and _is_among(reader, runs, position, wf_run)
                and all(reader.txn.get(other.key(position, wf_run)) is not None for other in others)
            )
            yield key, id.wf_run_id.SerializeToString() if matches else b""
            missed = 0 if matches else missed + 1
            if missed == _SAMPLE_SIZE:
                onward = _next_position(reader, position, others, runs)
                if onward is None:
                    return
                if reader.last_first:
                    stop = min(key, keys.after(one.group + onward))
                else:
                    start = max(key + b"\0", one.group + onward)
                pairs, missed = _in_order(reader, start, stop), 0

    return scan


def _in_order(reader: Reader, start: bytes, stop: bytes) -> Iterator[Pair]:
    if start >= stop:
        return iter(())
    return reader.scan_back(start, stop) if reader.last_first else reader.scan(start, stop)


def _next_position(reader: Reader, position: bytes, others: Sequence[Entries], runs: Range | None) -> bytes | None:
    """Returns the next position from `position` on at which a match is possible, or None if there is none."""
    for other in others:
        entry = _next(reader, everything(other.group), position)
        if entry is None:
            return None
        position = other.position(entry)
    if runs is None:
        return position
    version, time = position[:_VERSION_BYTES], position[_VERSION_BYTES:]
    run = _next(reader, runs, time)
    if run is not None:
        return version + run[len(runs.prefix) :][: len(time)]
    if reader.last_first:
        return _neighbour(version, -1) + b"\xff" * len(time) if any(version) else None
    return _neighbour(version, 1) + bytes(len(time))


def _neighbour(version: bytes, by: int) -> bytes:
    return (int.from_bytes(version) + by).to_bytes(_VERSION_BYTES)


def _next(reader: Reader, wanted: Range, at: bytes) -> bytes | None:
    """Returns the first key of the range, in search order, starting at its prefix followed by `at`."""
    start, stop = wanted.start, wanted.stop
    if reader.last_first:
        stop = min(stop, keys.after(wanted.prefix + at))
    else:
        start = max(start, wanted.prefix + at)
    return next((key for key, _ in _in_order(reader, start, stop)), None)


def _is_among(reader: Reader, runs: Range | None, position: bytes, wf_run: str) -> bool:
    if runs is None:
        return True
    key = runs.prefix + position[_VERSION_BYTES:] + keys.rare_text(wf_run)
    return runs.start <= key < runs.stop and reader.txn.get(key) is not None
