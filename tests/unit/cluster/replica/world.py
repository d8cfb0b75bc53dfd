"""A replica's real services over a Raft driver that the test controls."""

from types import SimpleNamespace
from typing import Any

from konik.cluster import entries
from konik.cluster.config.address import Address
from konik.cluster.consensus.network import Peer
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import Settings
from konik.cluster.raft.roles import Role
from konik.cluster.replica.services import Services
from konik.statemachine.entry import Batch, Command, CommandId, Process
from konik.statemachine.version import KNOWN
from tests.unit.cluster.hand_clock import HandClock

ME, OTHER = Process("a", b"a" * 16), Process("b", b"b" * 16)
TERM = 3


class View(dict[bytes, bytes]):
    def put(self, key: bytes, value: bytes) -> None:
        self[key] = value

    def delete(self, key: bytes) -> None:
        self.pop(key, None)

    def write(self, changes: Any) -> None:
        for key, value in changes.items():
            if value is None:
                self.delete(key)
            else:
                self.put(key, value)

    def scan(self, start: bytes, stop: bytes) -> Any:
        yield from sorted((key, value) for key, value in self.items() if start <= key < stop)

    def first(self, start: bytes, stop: bytes) -> Any:
        return next(self.scan(start, stop), None)

    def begin_checksum(self) -> Any:
        raise AssertionError("no test applies that many entries")


class FakeDriver:
    """A driver of which a test says what its core has come to; what is proposed is committed by `World.commit`."""

    def __init__(self, log: list[bytes], frames: list[tuple[str, Any]]) -> None:
        self.core = SimpleNamespace(
            role=Role.FOLLOWER,
            term=0,
            leader=None,
            commit=0,
            log=SimpleNamespace(last=0),
            is_log_full=False,
            me="a",
            progress={},
            membership=Membership.of("a", "b"),
            membership_since=0,
            peers=("b",),
            settings=Settings(),
        )
        self.trouble: str | None = None
        self.connected = True
        self.asked: list[object] = []
        self._log, self._frames = log, frames

    def start(self) -> None:
        """Nothing runs by itself."""

    def propose(self, data: bytes) -> int:
        self._log.append(data)
        return len(self._log)

    def send(self, peer: str, frame: tuple[object, ...]) -> bool:
        if self.connected:
            self._frames.append((peer, frame))
        return self.connected

    def read(self, token: object) -> bool:
        self.asked.append(token)
        return True

    def transfer(self) -> bool:
        return True


class World:
    def __init__(self, clock: HandClock, **options: Any) -> None:
        self.clock, self.view = clock, View()
        self.log: list[bytes] = []
        self.frames: list[tuple[str, Any]] = []
        self.fatal: list[BaseException] = []
        self.driver = FakeDriver(self.log, self.frames)
        self.hellos: dict[str, Peer] = {"b": Peer(OTHER.nonce, KNOWN)}
        self.services = Services(
            ME,
            self.view,
            (0, 0),
            clock,
            clock,
            make_driver=lambda services: self.driver,  # type: ignore[arg-type, return-value]  # in all that is used
            peer=self.hellos.get,
            ahead=lambda name: None,
            met=lambda name: None,
            client_address=lambda member: Address("localhost", 1),
            when_checkpointed=lambda then: then(),
            on_membership=lambda membership, since: None,
            after_entry=lambda index, term, commands: None,
            on_accepted=lambda accepted: None,
            fatal=self.fatal.append,
            **options,
        )

    def become(self, role: Role, leader: str | None, term: int = TERM) -> None:
        if role is Role.LEADER:  # A voter sends its time before its vote.
            self.services.on_peer_message("b", frames.clock(int(self.clock.wall() * 1000)))
        self.driver.core.role, self.driver.core.leader, self.driver.core.term = role, leader, term
        self.services.on_change()

    def lead(self) -> None:
        self.become(Role.LEADER, "a")
        self.log.append(b"")
        self.commit()

    def follow(self, leader: str = "b") -> None:
        self.become(Role.FOLLOWER, leader)

    def commit(self) -> None:
        """All that was proposed is committed and applied, and what comes of it at once."""
        while len(self.log) > self.services.applier.applied:
            first = self.services.applier.applied
            self.services.applier.feed([Entry(first + n + 1, TERM, data) for n, data in enumerate(self.log[first:])])
            if self.services.applier.applied == first:
                raise self.fatal[-1]
            self.clock.advance(0.01)

    def others_command(self, method: str, request: Any) -> None:
        """A command that another node has proposed is committed."""
        command = Command(
            method, "", "b", CommandId("b", OTHER.nonce, len(self.log)), None, request.SerializeToString()
        )
        self.log.append(entries.pack(Batch(KNOWN, 1, (), (command,))))
        self.commit()

    def commands(self) -> list[Command]:
        unpacked = [entries.unpack(data) for data in self.log if data]
        return [command for entry in unpacked for command in entry.commands]

    def methods(self) -> list[str]:
        return [command.method for command in self.commands()]
