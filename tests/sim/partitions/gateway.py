"""A node's gateway: the real router, failover and links, on a simulated event loop and simulated sockets.

Two things are left out. Links are not admitted by the roster, and workers poll at replicas, because `tests/sim/tickets`
simulates their streams through a gateway.
"""

import asyncio
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast
from unittest.mock import patch

from google.protobuf.message import Message

from konik.cluster.callers.fairness import Contention
from konik.cluster.consensus.network import Hello, LinkHello
from konik.cluster.gateway import router
from konik.cluster.links import client, messages, partitions, server
from konik.cluster.links.connection import Connection
from konik.cluster.links.endpoints import TcpEndpoint, UnixEndpoint
from konik.cluster.links.roster import Roster
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result
from konik.statemachine.registry import traits_of
from tests.sim.clients import ANSWER_SECONDS_MAX, RETRYABLE
from tests.sim.loop import SimLoop
from tests.sim.node import SkewedTime
from tests.sim.workload import FIRST
from tests.sim.world import NodeTime, World

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned
    from tests.sim.partitions.group import Replica


class Gateway:
    """One process of a gateway. It is a `clients.Server`."""

    def __init__(self, cluster: "Partitioned", first: "Replica") -> None:
        """`first` is the node's replica of partition 0. While that is the only partition, they share a process."""
        self.cluster, self.name = cluster, first.name
        local = first.partition if len(cluster.groups) == 1 else None
        if local is None:
            group = first.cluster
            self.time = SkewedTime(cluster.world, group.skew_seconds(), cluster.world.rate(group.drift), first.fail)
            self.loop = cluster.new_loop(self.time)
        else:
            self.time, self.loop = first.time, first.loop
        self.is_own_process = local is None
        with self.loop.running():
            self._partitions = _Partitions(self, first, local)
            self._router = router.Router(self._partitions)
            self._partitions.start()

    @property
    def running_process(self) -> object | None:
        return None if self.time.dead else self

    @property
    def is_awake(self) -> bool:
        return not self.time.dead and self.time.suspended_until <= self.cluster.world.now

    @property
    def now_ms(self) -> int:
        """The cluster time that the gateway tells its clients, or 0."""
        with self.loop.running():
            return self._router.now_ms

    @property
    def unheard(self) -> list[int]:
        """The partitions whose time the gateway has to guess."""
        partitions = self._router.partitions
        with self.loop.running():
            return [number for number in partitions.routing.partitions if not partitions.time_of(number)]

    def submit(
        self, call: Call, request: bytes, done: Callable[[Result], None], seconds: float
    ) -> Callable[[], object]:
        """A worker's report takes the path of the `Work` stream half of the time."""
        if traits_of(call.method).idempotent and self.cluster.world.chance(0.5):
            self.loop.call_soon(self._router.submit, call, request, done)
            return lambda: None

        async def run() -> None:
            done(await self._router.command(call, request, seconds))

        return partial(self.loop.call_soon, self.loop.create_task(run()).cancel)

    def read(self, method: str, request: Message, then: Callable[[str, Result], None]) -> None:
        """See `Node.read`. `then` is not called either if the gateway asks the client to try again."""

        async def run() -> None:
            call = Call(method, FIRST, "anonymous")
            found = await self._router.query(call, request.SerializeToString(), ANSWER_SECONDS_MAX)
            if found.code not in RETRYABLE:
                then(self.name, found)

        self.loop.create_task(run())

    def crash(self) -> None:
        """Kills a gateway that has its own process. Any other dies with its replica."""
        if self.is_own_process and not self.time.dead:
            self.time.dead = True
            self.cluster.sockets.on_exit(self.loop)


class _Partitions(partitions.ClusterPartitions):
    def __init__(self, gateway: Gateway, first: "Replica", local: Any) -> None:
        super().__init__(cast(Any, SimpleNamespace(node=gateway.name, tls=None)), local)
        self._gateway, self._first = gateway, first

    @property
    def roster(self) -> Roster | None:
        return self._roster if self.local is None else self._first.roster

    def _endpoint(self, number: int, node: str) -> client.Endpoint:
        if node == self._gateway.name:
            seconds = UnixEndpoint.silent_seconds_max, UnixEndpoint.redial_seconds_max
        else:
            seconds = partitions.SILENT_SECONDS_MIN, TcpEndpoint.redial_seconds_max
        return _Endpoint(self._gateway, number, node, *seconds)


@dataclass(frozen=True)
class _Endpoint:
    gateway: Gateway
    number: int
    node: str
    silent_seconds_max: float
    redial_seconds_max: float

    async def connect(self, connection: Connection) -> None:
        cluster, is_local = self.gateway.cluster, self.node == self.gateway.name
        replica = cluster.groups[self.number].node(self.node) if self.number < len(cluster.groups) else None
        if replica is None or replica.services is None or replica.is_dying:
            raise ConnectionRefusedError
        ours, theirs = cluster.sockets.connect(self.gateway.loop, replica.loop, is_local)
        # Each link has its own server, because a server keeps its links in a set, whose order no seed determines.
        links = server.LinkServer(replica.partition, replica if is_local else cast(Any, SimpleNamespace(roster=None)))
        hello = None if is_local else LinkHello(messages.VERSION, self.number, replica.hello())
        replica.loop.call_soon(lambda: theirs.start(server._Session(links, hello, None)))
        ours.start(connection)

    def objection(self, connection: Connection, hello: Hello | None) -> str | None:
        return None


def _current_time() -> NodeTime:
    return cast(SimLoop, asyncio.get_running_loop()).clock


@contextmanager
def simulated_environment(world: World) -> Iterator[None]:
    """Gives the gateway's modules the clock of the simulated process that calls them, and the seed's random numbers."""
    modules = [module for name, module in sys.modules.items() if name.startswith("konik.cluster.")]
    replacements = [
        *(
            (module, "monotonic", lambda: _current_time().monotonic())
            for module in modules
            if getattr(module, "monotonic", None) is time.monotonic
        ),
        (partitions, "SystemClock", _current_time),
        (client, "random", world.random),
        (router, "secrets", SimpleNamespace(token_hex=lambda size: world.random.randbytes(size).hex())),
        (router, "TaskSources", lambda _: SimpleNamespace(contention=Contention(_current_time()))),
    ]
    with ExitStack() as stack:
        for replacement in replacements:
            stack.enter_context(patch.object(*replacement))
        yield
