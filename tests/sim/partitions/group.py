"""One partition of a simulated cluster: a Raft group of whole nodes, with its own network, faults and workers."""

from collections.abc import Callable, Container
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

from konik.cluster.links.roster import Roster
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.store.errors import StoreError
from konik.statemachine import dedup
from konik.statemachine.entry import Result
from konik.statemachine.machine import Machine
from konik.statemachine.partitions import definitions
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology.routing import DEFINITIONS
from tests.sim.clients import Call, Server
from tests.sim.counts import check_counts
from tests.sim.faults import Cause
from tests.sim.node import Node
from tests.sim.nodes import Nodes
from tests.sim.partitions import tracers
from tests.sim.world import World

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned


class _Labelled:
    """The shared world, with the partition's number before each name in the trace."""

    def __init__(self, world: World, number: int) -> None:
        self._world, self._number = world, number
        # These are used for every frame, and `__getattr__` is slow.
        self.random, self.chance, self.between = world.random, world.chance, world.between
        self.after, self.at = world.after, world.at

    @property
    def now(self) -> float:
        return self._world.now

    def note(self, who: str, *what: object) -> None:
        self._world.note(f"{self._number}{who}", *what)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._world, name)


class Replica(Node):
    """A node whose courier is connected to the other partitions, and which serves the gateways' links."""

    cluster: "Group"

    def _start(self) -> None:
        self.installed = tracers.RELEASE
        super()._start()
        assert self.services is not None
        self.services.courier.connect(partial(self.cluster.whole.links.send, self))
        self.loop = self.cluster.whole.new_loop(self.time)
        as_real = SimpleNamespace(config=SimpleNamespace(node=self.name), services=self.services, store=self.store)
        self.partition = LocalPartition(cast(Any, as_real), self.cluster.number)
        self.cluster.whole.on_started(self)

    def crash(self) -> None:
        if self.services is not None:
            super().crash()
            self.cluster.whole.sockets.on_exit(self.loop)

    @property
    def roster(self) -> Roster | None:
        """The cluster's nodes, which a running replica of partition 0 knows."""
        if self.services is None or self.cluster.number != DEFINITIONS:
            return None
        return Roster(self.hello(), self.services.driver.core.membership, {}, {})

    @property
    def serves(self) -> bool:
        return self.services is not None and self.is_awake and not self.is_dying and self._is_ready()

    def _is_ready(self) -> bool:
        with suppress(StoreError):  # The node has died of this error.
            return definitions.is_ready(self.store, self.cluster.number)
        return False

    def after_entry(self, index: int, term: int, commands: int) -> None:
        self.cluster.whole.cuts.on_entry(self, index)
        self.cluster.has_applied = True
        self.cluster.whole.step_crashes.on_progress(self)
        super().after_entry(index, term, commands)


class Group(Nodes):
    """The replicas of one partition. Its workers report through the whole cluster, whose clients are the only ones."""

    node_class = Replica
    sizes = (3,)
    nodes: list[Replica]  # type: ignore[assignment]

    def __init__(
        self, whole: "Partitioned", number: int, seed: int, directory: Path, left_out: Container[Cause]
    ) -> None:
        self.whole, self.number = whole, number
        self.has_applied = False
        """Whether any replica has applied an entry."""
        super().__init__(seed, directory, left_out, cast(World, _Labelled(whole.world, number)))

    @property
    def state(self) -> View:
        """The state of a group at rest."""
        return self.nodes[0].store

    @property
    def machine(self) -> Machine:
        """The machine that has applied the most."""
        running = [node.services for node in self.nodes if node.services is not None]
        return max(running, key=lambda services: services.applier.applied).machine

    def serving(self) -> Replica | None:
        """Returns a replica that can answer a query now."""
        found = [node for node in self.nodes if node.serves]
        return self.world.random.choice(found) if found else None

    def server_for(self, call: Call) -> Server | None:
        return self.whole.server_for(call)

    def submit_internal(self, method: str, request: bytes, done: Callable[[Result], None]) -> None:
        """Hands the command to any replica that runs. `done` is never called if there is none, or if it dies."""
        if (node := self.any_node()) is not None and (services := node.services) is not None:
            node.time.call_soon(lambda: services.callers.proposer.submit_own(method, request, done))

    def start(self) -> None:
        for node in self.nodes:
            node.start()

    def start_workers(self) -> None:
        for worker in self._workers:
            worker.run()

    def start_faults(self) -> None:
        self.is_faulty = True
        self.network.conditions = self._faulty
        self.faults.begin()

    def crash(self, node: Node, seconds: float) -> None:
        self.whole.step_crashes.on_crash(cast(Replica, node))
        super().crash(node, seconds)

    def may_step_a_clock(self) -> bool:
        """A first leader that is an hour behind starts the cluster's time there. The next one expires all ids."""
        return self.whole.counts["defined"] > 0

    def heal(self) -> None:
        self._heal()

    def is_done(self, started: dict[str, int]) -> bool:
        """Whether these WfRuns of the partition have completed, and all its replicas are members again."""
        self.guarantees.started = started
        return self._is_done()

    def _has_finished(self, machine: Machine) -> bool:
        return self.guarantees.is_done(machine)

    def is_quiet(self) -> bool:
        """A fork can crash a replica after the faults have ended, and the leader must then forget its old process."""
        return self._is_quiet() and set(dedup.sessions(self.state)) <= {node.process for node in self.nodes}

    def check(self) -> None:
        """Checks what one partition guarantees at rest."""
        streams = [(worker.process, worker.stream) for worker in self._workers if worker.stream and worker.process]
        self.guarantees.at_rest(list(self.nodes), streams)
        check_counts(self.machine, self.state)

    def unfinished(self) -> str:
        return f"partition {self.number}: {self._unfinished()}"
