"""Raft's safety properties, and the guarantees for clients of the Raft simulation.

The checks see only a replica's messages and its disk, and not the inside of the core.
"""

from collections.abc import Mapping, Sequence

from konik.cluster.consensus.network import Frame
from konik.cluster.raft.messages import AppendAnswer, Entry, VoteAnswer
from konik.cluster.raft.ready import HardState
from tests.sim.disk import Checkpoint, Disk
from tests.sim.world import Violation


class RaftInvariants:
    def __init__(self, disks: Mapping[str, Disk]) -> None:
        self._disks = disks
        self._leaders: dict[int, str] = {}  # term -> leader
        self._votes: dict[tuple[str, int], str] = {}  # (voter, term) -> candidate
        self._seen: dict[tuple[int, int], tuple[bytes, int]] = {}  # (index, term) -> (data, term of the entry before)
        self.committed: list[Entry] = [Entry(0, 0, b"")]
        self._states: list[bytes] = [b""]
        self.acknowledged: dict[bytes, int] = {}  # command -> index
        self.acknowledged_top = 0

    # Raft figure 3

    def on_elected(self, name: str, term: int) -> None:
        """Election safety."""
        other = self._leaders.setdefault(term, name)
        if other != name:
            raise Violation(f"{other} and {name} both lead term {term}")

    def on_durable(self, name: str, hard_state: HardState, entries: Sequence[Entry]) -> None:
        """Checks a durable write: one vote for each term, and log matching."""
        term, vote, _ = hard_state
        if vote is not None and self._votes.setdefault((name, term), vote) != vote:
            raise Violation(f"{name} votes twice in term {term}")
        for before, entry in zip(entries, entries[1:], strict=False):
            known = self._seen.setdefault((entry.index, entry.term), (entry.data, before.term))
            if known != (entry.data, before.term):
                raise Violation(f"two entries {entry.index} of term {entry.term}: {known} {(entry.data, before.term)}")

    def on_send(self, name: str, peer: str, frame: Frame) -> None:
        """A vote or an acknowledgement is sent only after it is durable."""
        disk = self._disks[name]
        match frame:
            case VoteAnswer(term, False, True) if (disk.hard_state.term, disk.hard_state.vote) != (term, peer) and (
                disk.hard_state.term <= term
            ):
                raise Violation(f"{name} grants {peer} its vote in term {term}, but its disk has {disk.hard_state}")
            case AppendAnswer(term, _, True, index) if disk.hard_state.term <= term and not disk.reaches(index):
                raise Violation(f"{name} acknowledges entry {index}, but its disk ends at {disk.extent.last}")

    def on_apply(self, name: str, before: Checkpoint, entry: Entry, after: Checkpoint) -> None:
        """State machine safety: entries are applied in order, equal on all replicas, and durable on a majority."""
        if entry.index != before.index + 1:
            raise Violation(f"{name} applies entry {entry.index} after {before.index}")
        if entry.index == len(self.committed):
            holders = sum(disk.held(entry.index, entry.term) for disk in self._disks.values())
            if holders <= len(self._disks) // 2:
                raise Violation(f"entry {entry.index} is committed, but durable on {holders} of {len(self._disks)}")
            self.committed.append(entry)
            self._states.append(after.state)
        elif entry.index > len(self.committed):
            raise Violation(f"{name} applies entry {entry.index}, but no replica has applied {len(self.committed)}")
        if self.committed[entry.index] != entry:
            raise Violation(f"entry {entry.index} was {self.committed[entry.index]}, but {name} applies {entry}")
        if self._states[entry.index] != after.state:
            raise Violation(f"the state of {name} differs at {entry.index}")

    # clients

    def on_acknowledge(self, command: bytes, entry: Entry) -> None:
        if entry.data != command:
            raise Violation(f"{command!r} is acknowledged, but {entry} is committed")
        self.acknowledged[command] = entry.index
        self.acknowledged_top = max(self.acknowledged_top, entry.index)

    def on_read(self, index: int, needed: int) -> None:
        if index < needed:
            raise Violation(f"a read at {index} misses entry {needed}, which was acknowledged before the read")

    def check_at_end(self) -> None:
        """Every acknowledged command is committed exactly once."""
        commands = [entry.data for entry in self.committed if entry.data]
        if len(commands) != len(set(commands)):
            raise Violation("a command was committed twice")
        for command, index in self.acknowledged.items():
            if self.committed[index].data != command:
                raise Violation(f"{command!r} was acknowledged at {index}, but that is {self.committed[index]} now")
