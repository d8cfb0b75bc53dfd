"""A gateway's process with the real dispatcher, and its channels to the real relays."""

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

import msgpack

from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.poll_limits import PollLimits
from konik.cluster.tickets import protocol
from konik.cluster.tickets.dispatcher import Dispatcher
from konik.cluster.tickets.protocol import Message
from konik.cluster.tickets.relay import Relay
from tests.sim.world import NodeTime

if TYPE_CHECKING:
    from tests.sim.tickets.simulation import Simulation

COUNTED = {protocol.RECALL: "tickets recalled", protocol.UNWRITTEN: "tasks returned"}


class Pipe:
    """One direction of a channel: it runs work in the receiving process, in order and after a delay."""

    def __init__(self, simulation: "Simulation", receiver: NodeTime) -> None:
        self._simulation, self._receiver = simulation, receiver
        self._queue: deque[Callable[[], None]] = deque()

    def put(self, work: Callable[[], None]) -> None:
        self._queue.append(work)
        if len(self._queue) == 1:
            self._receiver.after(self._simulation.world.between(0, self._simulation.link_seconds), self._arrive)

    def _arrive(self) -> None:
        arrived, self._queue = self._queue, deque()
        for work in arrived:
            work()


class Channel:
    """A channel to any live replica. When it breaks, each side notices at its own time."""

    def __init__(
        self, gateway: "Gateway", number: int, on_message: Callable[[Message], None], on_close: Callable[[], None]
    ) -> None:
        self.simulation = simulation = gateway.simulation
        self.partition, self._on_message, self._on_close = simulation.partitions[number], on_message, on_close
        self._down = Pipe(simulation, gateway.time)
        self._is_broken = False
        self._node = self.partition.any_node()
        if self._node is None:
            self._is_broken = True
            self._down.put(lambda: self._on_close())
            return
        services, time = self._node.services, self._node.time
        self._time, self._up = time, Pipe(simulation, time)
        self._up.put(lambda: setattr(self, "_relay", Relay(services, time, self._answer)))
        gateway.channels.append(self)

    def send(self, message: Message) -> None:
        if message[0] in COUNTED:
            self.simulation.counts[COUNTED[message[0]]] += 1
        if not self._is_broken:
            self._up.put(lambda: self._is_broken or self._relay.on_message(_copied(message)))

    def _answer(self, message: Message) -> None:
        self._down.put(lambda: self._is_broken or self._on_message(_copied(message)))

    @property
    def has_dead_replica(self) -> bool:
        return self._time.dead

    @property
    def is_outdated(self) -> bool:
        return self.simulation.is_faulty and self.simulation.world.chance(0.02)

    def close(self) -> None:
        self._on_message = self._on_close = lambda *_: None
        if not self._is_broken:
            self.simulation.counts["channels retired"] += 1
            self._up.put(self._end)

    def _end(self) -> None:
        if not self._is_broken:
            self._is_broken = True
            self._relay.on_close()

    def cut(self) -> None:
        """Loses the messages in flight."""
        if not self._is_broken:
            self._is_broken, world = True, self.simulation.world
            self.partition.disturb(0.3)
            world.after(world.between(0, 0.3), lambda: self._up.put(lambda: self._relay.on_close()))
            world.after(world.between(0, 0.3), lambda: self._down.put(lambda: self._on_close()))


class Gateway:
    def __init__(self, simulation: "Simulation") -> None:
        self.simulation = simulation
        self.channels: list[Channel] = []
        self.time = time = NodeTime(simulation.world)
        limits = PollLimits(time, Budget(1, Contention(time), time))
        self.dispatcher = Dispatcher(lambda *arguments: Channel(self, *arguments), time, time, limits)
        self.dispatcher.set_partitions(simulation.known)

    def crash(self) -> None:
        self.time.dead = True
        for channel in self.channels:
            channel.cut()


def _copied(message: Message) -> Message:
    return msgpack.unpackb(msgpack.packb(message), use_list=False)
