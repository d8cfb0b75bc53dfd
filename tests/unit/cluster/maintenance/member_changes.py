"""A leader whose changes of membership a test requests and commits."""

from types import SimpleNamespace

import pytest

from konik.cluster.consensus.network import PROTOCOL_VERSION, Hello, Peer
from konik.cluster.maintenance.members import Members
from konik.cluster.raft.core import PeerProgress
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.progress import Mode
from konik.statemachine.rejection import Code, Rejection
from tests.unit.cluster.hand_clock import HandClock

NEW = b"n" * 16


def hello(node: str, directory: bytes = NEW) -> Hello:
    return Hello(PROTOCOL_VERSION, b"c" * 16, node, directory, b"p" * 16, 1, "host:2023", 1, "host:7000", False, 0)


class Bench:
    """The leader "a" with the members "b" and "c", who answer. A change is in force at once, committed by `commit`."""

    def __init__(self, clock: HandClock) -> None:
        self.clock = clock
        self.core = SimpleNamespace(
            membership=Membership.of("a", "b", "c"), membership_since=0, commit=100, progress={}
        )
        self.core.log = SimpleNamespace(last=100)
        self.connected = {"b", "c"}
        self.ahead: dict[str, Hello] = {}
        self.met: dict[str, bytes] = {}
        self.state: dict[bytes, bytes] = {}
        self.applying: set[str] = set()
        self.members = Members(
            "a",
            lambda: self,  # type: ignore[arg-type, return-value]  # in what is asked of a driver
            self.peer,
            self.ahead.get,
            self.met.get,
            lambda: 1,
            lambda name: name not in self.applying,
            clock,
            self.state,
        )
        for peer in ("b", "c"):
            self.hear(peer)

    def peer(self, name: str) -> Peer | None:
        return Peer(b"p" * 16, 1) if name in self.connected else None

    def hear(self, peer: str, match: int = 100, mode: Mode = Mode.REPLICATE) -> None:
        self.core.progress[peer] = PeerProgress(match, match + 1, mode, self.clock.monotonic())

    def change(self, membership: Membership) -> int | None:
        if self.core.commit < self.core.membership_since:
            return None
        self.core.log.last += 1
        self.core.membership, self.core.membership_since = membership, self.core.log.last
        return self.core.log.last

    def commit(self) -> None:
        self.core.commit = self.core.log.last

    def refusal(self, method: str, name: str) -> str:
        before = self.core.membership
        with pytest.raises(Rejection) as refused:
            getattr(self.members, method)(name)
        assert refused.value.code is Code.FAILED_PRECONDITION and self.core.membership is before
        return refused.value.message
