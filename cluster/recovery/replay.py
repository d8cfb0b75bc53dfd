"""Builds the state of one partition at a cut, from a base and the segments after it.

The state's checksum is compared at every cut on the way. A partition that a split has created after the base starts
as its parent, and takes the child's side at the fork.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from konik.api.pb.continuous_backup_pb2 import Cut, LogEntries
from konik.cluster import entries
from konik.cluster.raft.membership import is_membership
from konik.cluster.raft.messages import Entry
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.cuts import COMPUTED_BY
from konik.cluster.store.errors import StoreError
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.state_checksum import Fold
from konik.cluster.store.store import Store
from konik.statemachine.entry import Forked
from konik.statemachine.machine import Machine

CHANGED_BYTES_MAX: Final = 32 << 20
CHANGED_KEYS_MAX: Final = 20_000
"""More changes than these are written to disk, so that memory does not grow with the log."""


class Segment(Protocol):
    """The entries of all partitions up to a cut. They may overlap those of the previous segment."""

    @property
    def cut(self) -> Cut: ...

    def entries(self, partition: int) -> Iterable[LogEntries]: ...


class ReplayFailed(BackupRefused):
    """The segment at `position` in the sequence cannot be replayed. The partition is correct at all earlier cuts."""

    def __init__(self, position: int, reason: str) -> None:
        super().__init__(reason)
        self.position = position


class Stretch(NamedTuple):
    """A partition's log up to an entry."""

    partition: int
    last_index: int


def lineage(cut: Cut, number: int, partitions_in_base: int) -> list[Stretch]:
    """Returns the logs that lead to the partition's state at the cut. The base has the first one's partition."""
    found = [Stretch(number, cut.partitions[number].index)]
    while found[0].partition >= partitions_in_base:
        fork = cut.partitions[found[0].partition].fork
        found.insert(0, Stretch(fork.parent, fork.index))
    return found


def replay(
    directory: Path, stretches: Sequence[Stretch], segments: Sequence[Segment], progress: Callable[[int, int], None]
) -> None:
    """Advances the state in `directory`, and syncs it. `progress` counts entries. Raises ReplayFailed."""
    with closing(Image(directory, MAP_BYTES)) as image:
        state = _State(Store(image))
        first, last = state.index, stretches[-1].last_index
        for stretch in stretches:
            if stretch is not stretches[0]:
                state.become_child()
            for _ in _follow(state, stretch, segments):
                progress(state.index - first, last - first)
        state.write()


def _follow(state: _State, stretch: Stretch, segments: Sequence[Segment]) -> Iterator[None]:
    """Applies the stretch, and yields after each part of a segment."""
    number, last = stretch
    for position, segment in enumerate(segments):
        cuts = segment.cut.partitions
        if number >= len(cuts):
            continue
        for part in segment.entries(number):
            for index, (term, data) in enumerate(zip(part.terms, part.data, strict=True), part.first_index):
                if state.index + 1 == index <= last:
                    state.apply(Entry(index, term, data))
            yield
        cut = cuts[number]
        if state.index < min(cut.index, last):
            raise ReplayFailed(position, f"it lacks entry {state.index + 1} of partition {number}")
        if state.index == cut.index and state.checksum() != int.from_bytes(cut.state_checksum, "big"):
            versions = "" if cut.computed_by == COMPUTED_BY else f" with {cut.computed_by}; try those versions"
            reason = f"the state of partition {number} differs from the one that the cluster computed{versions}"
            raise ReplayFailed(position, reason)
        if state.index == last:
            return
    raise ReplayFailed(0, f"its log of partition {number} does not continue the base")


class _State:
    """A stored state with its machine. `index` is the last applied entry."""

    def __init__(self, store: Store) -> None:
        self._store, self._machine = store, Machine(store, lambda index, command, error: None, (StoreError,))
        self.index, self._term = store.checkpoint.index, store.checkpoint.term
        self._child: Mapping[bytes, bytes | None] = {}
        """The changes that turned this state into the child's at its latest fork."""

    def apply(self, entry: Entry) -> None:
        if not entry.data:
            self._machine.begin_term(entry.index, entry.term)
        elif not is_membership(entry.data):
            for output in self._machine.apply(entry.index, entries.unpack(entry.data)):
                for effect in output.effects:
                    if isinstance(effect, Forked):
                        self._child = effect.changes
        self.index, self._term = entry.index, entry.term
        if self._store.live.bytes > CHANGED_BYTES_MAX or len(self._store.live) > CHANGED_KEYS_MAX:
            self.write()

    def become_child(self) -> None:
        self._store.write(self._child)
        self._machine.replaced()

    def checksum(self) -> int:
        return whole_sum(self._store.begin_checksum())

    def write(self) -> None:
        """Takes a checkpoint."""
        store, changes = self._store, self._store.live
        checkpoint = replace(store.checkpoint, index=self.index, term=self._term, hash=whole_sum(store.freeze()))
        store.image.reserve_and_write(checkpoint, changes.pairs)
        store.settle(checkpoint)


def whole_sum(fold: Fold) -> int:
    """Runs the fold to its end without a pause, and returns the state checksum."""
    for _ in fold:
        pass
    assert fold.sum is not None
    return fold.sum
