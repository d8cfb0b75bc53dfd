"""Keeps the replicas from before a partition's recovery out of its Raft group, and from forming their own."""

from collections.abc import Callable
from typing import Final

from konik.cluster.consensus.network import Frame, Hello

HELD_FRAMES_MAX: Final = 1_000
"""The limit for one peer. Beyond it the connection is closed, and Raft repeats what it still needs."""


def has_data(hello: Hello) -> bool:
    """False for a replica that joins with an empty directory. It belongs to no generation until it gets a snapshot."""
    return hello.founder or hello.members_since > 0


def other_generation(ours: Hello, theirs: Hello) -> str | None:
    """Returns why the two replicas must not connect if a recovery separates them, and otherwise None."""
    if ours.generation == theirs.generation or not (has_data(ours) and has_data(theirs)):
        return None
    old = ours.node if ours.generation < theirs.generation else theirs.node
    return (
        f"the replica on {old} is from before the partition was recovered, and cannot rejoin with its data. A replica "
        "of partition 0 must be emptied as in the runbook lost-disk. Any other is replaced by itself"
    )


class Fence:
    """Holds back the frames of all peers while it is closed. To Raft, that is only a slow network."""

    def __init__(self, deliver: Callable[[str, Frame], None], disconnect: Callable[[str, str], None]) -> None:
        self._deliver, self._disconnect = deliver, disconnect
        self._held: dict[str, list[Frame]] | None = None

    def close(self) -> None:
        if self._held is None:
            self._held = {}

    def open(self) -> None:
        held, self._held = self._held or {}, None
        for peer, frames in held.items():
            for frame in frames:
                self._deliver(peer, frame)

    def on_frame(self, peer: str, frame: Frame) -> None:
        if self._held is None:
            self._deliver(peer, frame)
        elif len(frames := self._held.setdefault(peer, [])) < HELD_FRAMES_MAX:
            frames.append(frame)
        else:
            self._disconnect(peer, "partition 0 has not confirmed that this replica is current")

    def forget(self, peer: str) -> None:
        """Drops the frames of a connection that has ended, because the peer's next one may be another process's."""
        if self._held is not None:
            self._held.pop(peer, None)
