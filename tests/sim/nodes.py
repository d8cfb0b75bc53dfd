"""The simulation of three or five whole nodes, with callers, workers and faults.

`run(seed, seconds, directory)` draws the settings and the fault rates from the seed, and injects faults. Then it waits
until the cluster is idle, and checks its guarantees.
"""

from collections import Counter
from collections.abc import Callable, Container, MutableMapping
from math import inf
from pathlib import Path
from typing import Any
from unittest.mock import patch

from google.protobuf.message import Message
from structlog.testing import capture_logs

from konik.cluster.applier import SLICE_SECONDS
from konik.cluster.consensus.network import Frame, Peer
from konik.cluster.maintenance.leader_duties import NODE_LOSS_SECONDS
from konik.cluster.maintenance.repair import WRONG
from konik.cluster.raft.ready import Settings
from konik.statemachine import limits
from konik.statemachine.entry import ClientId, Result
from konik.statemachine.machine import Machine
from konik.statemachine.rejection import Rejection
from tests.linearisability.checker import Operation
from tests.sim.clients import Call, Caller, Server, Worker
from tests.sim.corruption import BAD_DISKS, Corruption
from tests.sim.counts import check_counts_and_metrics
from tests.sim.faults import BROKEN_CONNECTIONS, DELAYED_FRAMES, SLOW_SNAPSHOTS, SLOW_SYNCS, Cause, Faults
from tests.sim.guarantees import Guarantees
from tests.sim.ledgers import LedgerClient, check_ledgers
from tests.sim.network import Conditions, SimNetwork
from tests.sim.node import Node
from tests.sim.other_tenant import OtherTenant
from tests.sim.tail import Tails
from tests.sim.workload import definitions
from tests.sim.world import DRIFTS, Violation, World

SIZES = (3, 3, 3, 5)
NAMES = ("A", "B", "C", "D", "E")
START_SECONDS_MAX = 10.0
COMPLETION_SECONDS_MAX = 15.0
"""The time after the last fault in which a lost node is noticed, and attempts time out and are retried."""

OPERATOR_SECONDS = 0.2
"""The pause between an operator's attempts."""

REST_SECONDS = 1.0
ROUNDS = 2
"""Each round injects faults and then checks the idle cluster, so that later faults cannot hide a loss."""


SMALL_LIMITS = {
    "BULK_DELETED_PER_BATCH": 2,
    "INDEXED_PER_BATCH": 30,
    "FUEL_PER_SHARE": 6_000,
    "WOKEN_PER_TRANSACTION_MAX": 2,
}
"""Smaller limits than in production, so that background work takes many batches and faults interrupt it."""


class Nodes:
    node_class: type[Node] = Node
    sizes: tuple[int, ...] = SIZES

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = (), world: World | None = None) -> None:
        """The faults and background faults in `left_out` do not occur."""
        self.world = world = world or World(seed)
        draw = world.random.choice

        def background(name: str, *values: float, default: float = 0.0) -> float:
            drawn = draw(values)
            return default if name in left_out else drawn

        self.names = NAMES[: draw(self.sizes)]
        self.counts: Counter[str] = Counter()
        self.guarantees = Guarantees()
        self.corruption = Corruption(seed, self.may_lose_a_disk, self.counts, BAD_DISKS in left_out)
        self.wf_runs: list[str] = []
        self.histories: dict[str, list[Operation]] = {}
        """The history of each ledger."""
        self.requests: Counter[str] = Counter()
        """The number of request ids in each tenant. Counting by tenant makes the tenants use the same ids."""
        self._time_ms = 0
        self.nodes = [self.node_class(self, name, directory / name) for name in self.names]
        self._by_name = {node.name: node for node in self.nodes}
        self.network = SimNetwork(world, self.names, self._deliver, self._connected, self.counts, self._accept)
        self.joining: list[Node] = []
        """The nodes that have lost their disks, and have no vote again yet."""
        batch_bytes = draw((1000, 1 << 20))
        log = {"log_bytes": 40_000} if batch_bytes == 1000 else {}
        self.settings = Settings(batch_bytes=batch_bytes, window_bytes=draw((4000, 8 << 20)), **log)
        self.checkpoint_commands = draw((10, 30, 400))
        self.tails = Tails(seed, self.counts, lambda: self.is_faulty)
        self.tail_entries = draw((0, 0, 50))
        self.slice_seconds = draw((0.0, SLICE_SECONDS))
        """With 0, the applier yields after every transaction."""
        self.node_loss_seconds = draw((0.3, 0.3, NODE_LOSS_SECONDS))
        self.compares_states = draw((True, False))
        self._sync, self._stall = draw((0.0005, 0.005)), background(SLOW_SYNCS, 0.0, 0.01)
        self._snapshot_slowdown = background(SLOW_SNAPSHOTS, 1.0, 100.0, default=1.0)
        self._breaks = background(BROKEN_CONNECTIONS, 0.0, 0.01)
        self._skew_seconds, self.drift = draw((0.0, 0.3, 3.0)), draw(DRIFTS)
        self.faults = Faults(self, seed, draw((0.3, 1.0)), left_out)
        self.is_faulty = False
        self._healthy = Conditions(delay=draw((0.0005, 0.005)))
        stray = background(DELAYED_FRAMES, 0.0, 0.01)
        self._faulty = Conditions(delay=self._healthy.delay, stray=stray, notice=draw((1.0, 0.7, 0.0)))
        self.network.conditions = self._healthy
        self._callers = [Caller(self, draw((0.3, 0.6))) for _ in range(2)]
        ledgers, pause = draw((1, 2)), draw((0.05, 0.3))
        self.ledger_clients = [LedgerClient(self, f"client-{name}", ledgers, pause) for name in self.names[:3]]
        self.other_tenant = OtherTenant(self, seed)
        self._workers = [Worker(self, f"worker-{node.name}", node) for node in self.nodes]

    def simulate(self, seconds: float, steps: float = inf) -> None:
        """Injects faults for `seconds`, or until `steps` events have run. Raises Violation."""
        for node in self.nodes:
            node.start()
        self._define()
        for worker in self._workers:
            worker.run()
        for _ in range(ROUNDS):
            self._run_round(seconds / ROUNDS, steps / ROUNDS)

    def _run_round(self, seconds: float, steps: float) -> None:
        self._start_faults()
        self._run_for(seconds, steps)
        self._heal()
        self._until(self._is_done, COMPLETION_SECONDS_MAX, self._unfinished)
        self.world.run(self.world.now + REST_SECONDS)
        self._until(self._is_quiet, REST_SECONDS, self._unfinished)
        streams = [(worker.process, worker.stream) for worker in self._workers if worker.stream and worker.process]
        self.guarantees.at_rest(self.nodes, streams)
        check_ledgers(self.histories, self.ledger_clients)
        first = self.nodes[0]  # All nodes have the same state now.
        assert first.services is not None
        self.other_tenant.check(first.store)
        check_counts_and_metrics(first.services.machine, first.store)

    def _run_for(self, seconds: float, steps: float) -> None:
        end, last = self.world.now + seconds, self.world.events + steps
        while self.world.now < end and self.world.events < last:
            self.world.run(min(end, self.world.now + 0.05))

    # for nodes and clients

    def sync_seconds(self) -> float:
        if self.is_faulty and self.world.chance(self._stall):
            return self.world.between(0.1, 1.0)
        return self.world.between(0.2, 1.0) * self._sync

    def thread_seconds(self) -> float:
        """Draws the duration of a job in the state's thread."""
        return self.world.between(0.2, 1.0) * self._sync * (self._snapshot_slowdown if self.is_faulty else 1.0)

    def copy_seconds(self) -> float:
        """Draws the duration of one step of a copy. A slow one spans several checkpoints."""
        return self.thread_seconds() * (self.world.random.choice((1, 10)) if self.is_faulty else 1)

    def breaks(self) -> bool:
        """Decides whether a connection breaks now, right after a frame was sent on it."""
        return self.is_faulty and self.world.chance(self._breaks)

    def skew_seconds(self) -> float:
        return self.world.between(-1, 1) * self._skew_seconds

    def encoded(self, request: Message) -> bytes:
        """Serialises a request as the callers do."""
        return request.SerializeToString(deterministic=True)

    def node(self, name: str) -> Node:
        return self._by_name[name]

    def time_at(self, node: Node) -> int:
        """Returns the cluster time that a client gets from this node. A node that has just joined may not know it."""
        assert node.services is not None
        self._time_ms = max(self._time_ms, node.services.machine.time_ms)
        return node.services.machine.time_ms or self._time_ms

    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.services is not None]

    def any_node(self) -> Node | None:
        """Returns a random node that is running and not suspended."""
        awake = [node for node in self.nodes if node.is_awake]
        return self.world.random.choice(awake) if awake else None

    def server_for(self, call: Call) -> Server | None:
        """Returns a server that can take the call now."""
        return self.any_node()

    def read(self, method: str, request: Message, then: Callable[[str, Result], None]) -> None:
        """Runs a linearisable query at one node. If that node dies, `then` is never called."""
        if (node := self.any_node()) is not None:
            node.read(method, request, then)

    def leaders(self) -> list[Node]:
        return [node for node in self.nodes if node.is_awake and node.services and node.services.is_leader]

    # the phases of a round

    def _define(self) -> None:
        """Registers the definitions in order, because each refers to earlier ones."""
        waiting = definitions()

        def next_one(_: Result | None = None) -> None:
            if waiting:
                tenant, method, request = waiting.pop(0)
                Call(self, method, request, next_one, tenant=tenant).send()
            else:
                self.counts["defined"] += 1

        def has_version_2() -> bool:
            return any(node.services.machine.version >= 2 for node in self.running())

        self._until(has_version_2, START_SECONDS_MAX, lambda: "the version was not raised")
        next_one()
        self._until(
            lambda: self.counts["defined"] > 0, START_SECONDS_MAX, lambda: "the definitions were not registered"
        )

    def _start_faults(self) -> None:
        self.is_faulty = True
        self.network.conditions = self._faulty
        for client in (*self._callers, *self.ledger_clients, self.other_tenant):
            client.begin()
        self.faults.begin()

    def _heal(self) -> None:
        self.is_faulty = False
        self.network.heal()
        for node in self.nodes:
            if node.services is not None:
                node.time.resume()
            node.start()
        for node in self.running():
            node.scrub()

    def _is_done(self) -> bool:
        if len(self.guarantees.started) + len(self.guarantees.lost) < len(self.wf_runs) or self.joining:
            return False
        if any(node.is_dying for node in self.nodes):
            return False
        for node in self.running():
            if node.disk.corrupted is not None:  # It was down when the others were scrubbed.
                node.scrub()
        last = max(self.nodes, key=lambda node: node.services.applier.applied if node.services else 0)
        if last.services is None:
            return False
        return self._has_finished(last.services.machine)

    def _has_finished(self, machine: Machine) -> bool:
        return self.guarantees.is_done(machine) and self.other_tenant.is_done(machine)

    def _is_quiet(self) -> bool:
        """Returns whether all nodes have applied the same entries, and none has pending work."""
        services = [node.services for node in self.nodes if node.services is not None]
        waiting = any(
            it.callers.proposer.waiting or it.callers.reads.waiting or it.callers.polls.has_pending for it in services
        )
        return len(services) == len(self.nodes) and len({it.applier.applied for it in services}) == 1 and not waiting

    def _unfinished(self) -> str:
        unanswered = sorted(set(self.wf_runs) - set(self.guarantees.started))
        return (
            f"not answered: {unanswered} and {self.other_tenant.open} calls of the other tenant; "
            f"not completed: {self.guarantees.running}; {list(map(_describe, self.nodes))}"
        )

    def _until(self, holds: Callable[[], bool], seconds: float, why: Callable[[], str]) -> None:
        deadline = self.world.now + seconds
        while not holds():
            if self.world.now >= deadline:
                raise Violation(why())
            self.world.run(self.world.now + 0.05)

    # the network's callbacks

    def _deliver(self, to: str, sender: str, frame: Frame) -> None:
        node = self._by_name[to]
        if (services := node.services) is not None and node.accepts_frame(sender, frame):
            node.time.call_soon(lambda: services.driver.received(sender, frame))

    def _accept(self, one: str, other: str) -> bool:
        """Returns whether the two admit each other. Both see the other's handshake in any case."""
        first, second = self._by_name[one], self._by_name[other]
        return second.accepts(first.hello()) & first.accepts(second.hello())

    def _connected(self, name: str, peer: str, up: bool) -> None:
        node = self._by_name[name]
        if node.services is not None:
            other = self._by_name[peer]
            hello = Peer(other.process.nonce, other.release.known) if up else None
            node.time.call_soon(lambda: node.on_connection(peer, hello))

    # faults

    def crash(self, node: Node, seconds: float) -> None:
        """Crashes the node, and restarts it after `seconds`, or at once if the faults have ended."""
        node.crash()
        self.world.after(seconds if self.is_faulty else 0.01, node.start)

    def may_step_a_clock(self) -> bool:
        return True

    def may_lose_a_disk(self) -> bool:
        """Returns whether a majority would still have intact disks after the loss of one more."""
        return (
            self.is_faulty
            and sum(node.disk.is_corrupted or node in self.joining for node in self.nodes) < (len(self.names) - 1) // 2
        )

    def lose_disk(self, node: Node, identity: bytes, seconds: float) -> None:
        """Crashes the node and empties its disk. After `seconds` it restarts, and an operator adds it again."""
        node.crash()
        node.lose_disk(identity)
        if node not in self.joining:
            self.joining.append(node)
        self.counts["disks lost"] += 1
        self.world.after(seconds, node.start)
        self.world.after(seconds, lambda: self._add_member(node))

    def remove(self, node: Node, identity: bytes, seconds: float) -> None:
        """An operator removes the running node. It later joins as a new member."""
        self.joining.append(node)
        self.counts["members removed"] += 1
        known_as = node.identity

        def ask() -> None:
            if node.identity != known_as:
                return
            for leader in self.leaders():
                assert leader.services is not None
                try:
                    done = leader.services.maintenance.members.remove(node.name)
                except Rejection as rejection:
                    self.world.note(leader.name, "cannot remove", node.name, rejection.message)
                    if leader is node:
                        leader.services.driver.transfer()
                    continue
                if done:
                    self.lose_disk(node, identity, seconds)
                    return
            self.world.after(OPERATOR_SECONDS, ask)

        ask()

    def interpret(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        """Returns the result as a caller interprets it. Subclasses accept the errors that their faults cause."""
        return result

    def is_error(self, line: MutableMapping[str, Any]) -> bool:
        """Returns whether this log line shows a bug."""
        return line["event"] == WRONG or line["event"].startswith("unexpected")

    def on_add_refused(self, newcomer: Node, rejection: Rejection) -> None:
        """Called when a leader refuses to add the node."""

    def _add_member(self, newcomer: Node) -> None:
        """Repeats the operator's request until the leader and the node agree that it is a voter."""
        if newcomer not in self.joining:
            return
        for leader in self.leaders():
            assert leader.services is not None
            try:
                done = leader.services.maintenance.members.add(newcomer.name)
            except Rejection as rejection:
                self.world.note(leader.name, "cannot add", newcomer.name, rejection.message)
                self.on_add_refused(newcomer, rejection)
                continue
            if done and newcomer.services is not None and newcomer.services.driver.core.is_voter:
                self.joining.remove(newcomer)
                return
        self.world.after(OPERATOR_SECONDS, lambda: self._add_member(newcomer))


class SimulationFailure(Violation):
    """A simulation has failed. `cluster` has its trace and its faults."""

    def __init__(self, seed: int, cluster: Nodes, error: Exception) -> None:
        super().__init__(f"seed {seed}: {type(error).__name__}: {error}")
        self.cluster = cluster


def run(
    seed: int,
    seconds: float,
    directory: Path,
    left_out: Container[Cause] = (),
    steps: float = inf,
    kind: type[Nodes] = Nodes,
) -> Nodes:
    """Runs one simulation. Raises SimulationFailure."""
    cluster = kind(seed, directory, left_out)
    try:
        with capture_logs() as lines, patch.multiple(limits, **SMALL_LIMITS):
            cluster.simulate(seconds, steps)
        cluster.counts.update(line["event"] for line in lines if line["log_level"] == "warning")
        if errors := [line for line in lines if cluster.is_error(line)]:
            raise Violation(f"logged: {errors}")
    except Exception as error:
        raise SimulationFailure(seed, cluster, error) from error
    finally:
        for node in cluster.running():
            node.crash()
    return cluster


def _describe(node: Node) -> str:
    if node.services is None:
        return f"{node.name} is down"
    core, services = node.services.driver.core, node.services
    return (
        f"{node.name} {core.role.value} term {core.term} leader {core.leader} log {core.log.base}..{core.log.last} "
        f"commit {core.commit} applied {services.applier.applied} waiting {services.callers.proposer.waiting}"
    )
