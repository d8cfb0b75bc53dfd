"""The storage interfaces that the driver needs: a log with its tail, and snapshots.

The driver uses storage only through these protocols, so the simulator can give it slow, full or lost disks.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, Protocol

from konik.cluster.raft.log import Log
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState


class Stored(NamedTuple):
    """What the log on disk holds when a replica starts."""

    hard_state: HardState
    entries: list[Entry]  # at least one


class Tail(Protocol):
    """The committed entries that were cut from the log, on disk. It may lose its oldest entries, or all, at any time.

    Operations are performed in order, and call back on the event loop.
    """

    def append(self, entries: Sequence[Entry], pinned: int | None, done: Callable[[], None]) -> None:
        """Keep the entries after the first one. `done` is called when they are durable, or were dropped.

        `pinned` is `Core.pinned`.
        """

    def read(self, after: int, done: Callable[[Log | None], None]) -> None:
        """Read the first segment with entries after that index, or None. Its base is later if the next one is lost."""


class Journal(Protocol):
    """The log on disk. Call `load` once, then `reset` if needed, then `start`, and only then the other methods.

    Writes are performed in order. Several may share one sync.
    """

    @property
    def tail(self) -> Tail:
        """The entries before those that `load` returns."""

    def load(self) -> Stored:
        """Read and verify everything that is stored."""

    def reset(self, base: Entry) -> Stored:
        """Replace the whole log by this one entry, which is committed. Durable when this returns."""

    def start(self, synced: Callable[[int], None], trouble: Callable[[str | None], None]) -> None:
        """Start accepting writes. `synced(number)` is called when that write and all earlier ones are durable.

        `trouble(reason)` is called when writes are blocked, for example by a full disk, and `trouble(None)` when they
        resume.
        """

    def write(self, number: int, hard_state: HardState, entries: Sequence[Entry], reset: bool = False) -> None:
        """Write the hard state and the entries, which replace all stored entries from the first one's index.

        With `reset` they replace the whole log.
        """

    def cut(self, index: int) -> None:
        """Delete the entries before `index`, eventually."""


class Snapshot(Protocol):
    """A snapshot of the state that is ready to be sent."""

    index: int
    term: int
    size: int
    checksum: bytes

    def chunks(self) -> Iterator[bytes]:
        """All bytes in order, in chunks of 1 to `wire.CHUNK_BYTES_MAX` bytes."""

    def close(self) -> None:
        """Delete the snapshot."""


class Installation(Protocol):
    """A snapshot that is being received. It is kept beside the state until it is complete."""

    def write(self, chunk: bytes, written: Callable[[], None]) -> None:
        """Write the next bytes. `written` is then called on the event loop, in the order of the writes."""

    def finish(self, done: Callable[[bool], None]) -> None:
        """Verify the complete snapshot and replace the state with it. This may be slow, and pauses the applier.

        `done` is then called on the event loop. True means that the snapshot is now the state, even if the core has
        delivered later entries meanwhile. False means that the state is unchanged.
        """

    def abandon(self) -> None:
        """Delete what was received."""


class Snapshots(Protocol):
    """Makes and installs snapshots."""

    @property
    def applied(self) -> int:
        """The index of the last entry that is applied in this replica's state."""

    def take(self, peer: str, taken: Callable[[Snapshot | None], None]) -> Callable[[], None]:
        """Make a snapshot of a recent state for `peer`, which may take minutes. Returns the function that cancels it.

        `taken` receives it on the event loop, or None after a failure. It is called even after a cancellation.
        """

    def install(self, index: int, term: int, size: int, checksum: bytes) -> Installation:
        """Start receiving a snapshot of the state after entry (`index`, `term`)."""

    def membership(self) -> Membership:
        """The membership at the latest checkpoint or installed snapshot."""
