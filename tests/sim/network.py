"""A simulated network, which delays frames, breaks connections and blocks single directions.

Like TCP, it keeps the order within a connection, and delivers nothing from a connection that has been replaced. Some
seeds also lose, duplicate and reorder single Raft messages, which the protocol must tolerate.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from math import inf

from konik.cluster.consensus.network import Frame
from konik.cluster.raft.messages import Append, Message
from tests.sim.world import World

Pair = tuple[str, str]


@dataclass
class Conditions:
    """The network's delays and fault rates."""

    delay: float = 0.001
    """The longest ordinary delay, in seconds."""
    stray: float = 0.0
    """The probability that a frame takes up to two seconds, which also delays the frames after it."""
    lose: float = 0.0
    double: float = 0.0
    notice: float = 1.0
    """The probability that each side notices a broken connection at once."""
    redial: float = 0.05
    bytes_per_s: float = inf
    """The bandwidth of each direction. It counts the entries of Appends, which arrive in pieces."""


PIECE_BYTES = 16 << 10


class SimNetwork:
    def __init__(
        self,
        world: World,
        names: tuple[str, ...],
        deliver: Callable[[str, str, Frame], None],
        connected: Callable[[str, str, bool], None],
        counts: Counter[str],
        accepts: Callable[[str, str], bool] = lambda one, other: True,
        receiving: Callable[[str, str], None] = lambda to, sender: None,
    ) -> None:
        """The callbacks are `deliver(to, sender, frame)`, `receiving(to, sender)` and `connected(name, peer, up)`.

        `accepts(one, other)` returns whether the two nodes admit each other. Faults are counted in `counts`.
        """
        self._accepts, self._receiving = accepts, receiving
        self._counts = counts
        self.conditions = Conditions()
        self._world, self._names, self._deliver, self._connected = world, names, deliver, connected
        self._connection: dict[Pair, int] = {}  # unordered pair -> the number of the open connection
        self._connections = 0
        self._blocked: dict[Pair, int] = {}  # ordered pair -> how many times
        self._stuck: dict[Pair, list[tuple[int, Frame]]] = {}  # the frames that wait for the end of a block
        self._clear_at: dict[Pair, float] = {}  # ordered pair -> when the last frame arrives
        self._up: set[str] = set()

    # processes

    def join(self, name: str) -> None:
        """A process starts to listen and to dial."""
        self._up.add(name)
        for peer in self._names:
            if peer != name:
                self._dial_later(name, peer)

    def leave(self, name: str, noticed: bool) -> None:
        """A process ends. With `noticed`, its peers see their connections reset."""
        self._up.discard(name)
        for peer in self._names:
            if self._connection.pop(_pair(name, peer), None) is not None and noticed:
                self._world.after(0.001, lambda peer=peer: self._notify(peer, name, False))

    # faults

    def disconnect(self, one: str, other: str) -> None:
        """Breaks the connection. The nodes dial again."""
        if self._connection.pop(_pair(one, other), None) is None:
            return
        self._world.note("net", "disconnect", one, other)
        self._counts["connections broken"] += 1
        for name, peer in ((one, other), (other, one)):
            if self._world.chance(self.conditions.notice):
                self._world.after(self._world.between(0, 0.002), lambda n=name, p=peer: self._notify(n, p, False))
        self._dial_later(one, other)

    def block(self, directions: list[Pair], seconds: float) -> None:
        """Blocks these directions for `seconds`.

        Afterwards the frames arrive late, as with TCP, or the connection breaks.
        """
        self._world.note("net", "block", directions)
        for direction in directions:
            self._blocked[direction] = self._blocked.get(direction, 0) + 1
        self._world.after(seconds, lambda: self._unblock(directions))

    def heal(self) -> None:
        """Ends all network faults."""
        self.conditions = Conditions(delay=min(self.conditions.delay, 0.005))
        for direction in list(self._blocked):
            self._blocked[direction] = 0
            self._release(direction)

    def _unblock(self, directions: list[Pair]) -> None:
        for direction in directions:
            if self._is_blocked(*direction):
                self._blocked[direction] -= 1
                self._release(direction)

    def _release(self, direction: Pair) -> None:
        stuck = [] if self._is_blocked(*direction) else self._stuck.pop(direction, [])
        if stuck and self._world.chance(0.5):
            self.disconnect(*direction)
        for connection, frame in stuck:
            self._arrive(connection, *direction, frame)

    # connections

    def _dial_later(self, one: str, other: str) -> None:
        self._world.after(self._world.between(0.5, 1.5) * self.conditions.redial, lambda: self._dial(one, other))

    def _dial(self, one: str, other: str) -> None:
        if not {one, other} <= self._up or _pair(one, other) in self._connection:
            return
        if self._is_blocked(one, other) or self._is_blocked(other, one) or not self._accepts(one, other):
            self._dial_later(one, other)
            return
        self._connections += 1
        self._connection[_pair(one, other)] = self._connections
        self._clear_at[one, other] = self._clear_at[other, one] = self._world.now
        self._notify(one, other, True)
        self._notify(other, one, True)

    def _notify(self, name: str, peer: str, up: bool) -> None:
        if name in self._up:
            self._connected(name, peer, up)

    def _is_blocked(self, sender: str, to: str) -> bool:
        return self._blocked.get((sender, to), 0) > 0

    # frames

    def send(self, sender: str, to: str, frame: Frame) -> bool:
        connection = self._connection.get(_pair(sender, to))
        if connection is None:
            return False
        is_raft = isinstance(frame, Message)
        if is_raft and self._world.chance(self.conditions.lose):
            self._counts["messages lost"] += 1
            return True
        copies = 2 if is_raft and self._world.chance(self.conditions.double) else 1
        self._counts["messages doubled"] += copies - 1
        for _ in range(copies):
            delay = self._world.between(0.1, 1.0) * self.conditions.delay
            if self._world.chance(self.conditions.stray):
                self._counts["frames delayed"] += 1
                delay += self._world.random.choice((0.05, 0.3, 2.0)) * self._world.random.random()
            time = self._world.now + delay
            if not (is_raft and self.conditions.lose + self.conditions.double > 0):
                time = max(time, self._clear_at[sender, to])
                self._clear_at[sender, to] = time = self._transmit(connection, sender, to, frame, time)
            self._world.at(time, lambda: self._arrive(connection, sender, to, frame))
        return True

    def _transmit(self, connection: int, sender: str, to: str, frame: Frame, start: float) -> float:
        """Announces the pieces of a frame, and returns when its last one arrives."""
        rate = self.conditions.bytes_per_s
        size = sum(len(entry.data) for entry in frame.entries) if rate < inf and isinstance(frame, Append) else 0

        def on_piece() -> None:
            if self._connection.get(_pair(sender, to)) == connection and not self._is_blocked(sender, to):
                self._receiving(to, sender)

        for sent in range(PIECE_BYTES, size, PIECE_BYTES):
            self._world.at(start + sent / rate, on_piece)
        return start + size / rate

    def _arrive(self, connection: int, sender: str, to: str, frame: Frame) -> None:
        if self._connection.get(_pair(sender, to)) != connection:
            return
        if self._is_blocked(sender, to):
            self._counts["frames stopped"] += 1
            self._stuck.setdefault((sender, to), []).append((connection, frame))
        else:
            self._deliver(to, sender, frame)


def _pair(one: str, other: str) -> Pair:
    return (one, other) if one < other else (other, one)
