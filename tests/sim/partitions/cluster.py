"""Several partitions of whole nodes in one simulated world, with clients that call the nodes' gateways.

Each partition has the faults of `tests/sim/nodes.py`. In addition, whole machines crash, and links lose, repeat and
reorder batches. When the faults end, every run must complete, every message must have taken effect once and in its
promised order, every history must be linearisable, and all partitions must have the same definitions.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol, cast
from unittest.mock import patch

from google.protobuf.message import Message
from structlog.testing import capture_logs

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.routing_pb2 import InitialisePartition
from konik.cluster import courier
from konik.cluster.clock import MARGIN_MS
from konik.statemachine import limits
from konik.statemachine.entry import ClientId, Result
from konik.statemachine.partitions import definitions, outbox
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing, slots
from tests.linearisability.checker import Operation
from tests.sim import workload
from tests.sim.clients import Call, Caller
from tests.sim.counts import check_metrics
from tests.sim.faults import Cause
from tests.sim.guarantees import Guarantees
from tests.sim.ledgers import LedgerClient, check_ledgers
from tests.sim.loop import SimLoop
from tests.sim.node import SkewedTime
from tests.sim.nodes import NAMES, REST_SECONDS, ROUNDS, SMALL_LIMITS, Nodes
from tests.sim.partitions import background, clients, tracers
from tests.sim.partitions.cuts import Cuts
from tests.sim.partitions.gateway import Gateway, simulated_environment
from tests.sim.partitions.group import Group, Replica
from tests.sim.partitions.links import BAD_LINKS, Links
from tests.sim.partitions.sockets import BAD_SOCKETS, Sockets
from tests.sim.partitions.steps import Step, StepCrashes
from tests.sim.workload import FIRST
from tests.sim.world import Violation, World

COUNTS = (2, 3, 3, 4)
"""How many partitions a cluster may have."""

SETTLING_SECONDS_MAX = 25.0
"""After the last fault: lost nodes are noticed, and batches and attempts time out and are repeated."""

DEAD_MACHINES = "machines that crash"
"""The name of this background fault."""


class Client(Protocol):
    """A workload. Each seed has a different selection of them, which keeps a simulation short."""

    def begin(self) -> None:
        """Starts making calls, until the faults end."""

    def is_done(self) -> bool:
        """Whether the calls are answered, and the work that they have started is finished."""

    def check(self) -> None:
        """Raises Violation if the cluster at rest has broken a guarantee."""


class Partitioned:
    """The cluster. To the clients of `tests/sim` it looks like `Nodes`."""

    group_class: type[Group] = Group
    operation = "BACKUP"
    """The operation at whose steps a short simulation aims its crashes."""

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        self.world = world = World(seed)
        self.seed, self.directory, self.left_out = seed, directory, left_out
        draw = world.random.choice
        self.counts: Counter[str] = Counter()
        self.requests: Counter[str] = Counter()
        self.guarantees = Guarantees()
        self.wf_runs: list[str] = []
        self.histories: dict[str, list[Operation]] = {}
        self.is_faulty = False
        self.is_short = False
        """A short simulation has one round of faults, with crashes that are aimed at steps."""
        self.step_crashes = StepCrashes(self)
        self.batch_records = draw((1, 3, courier.BATCH_RECORDS_MAX))
        self.sent_per_entry = draw((3, limits.SENT_PER_ENTRY_MAX))
        """With a small limit, many messages are deferred."""
        trouble = draw((0.0, 0.03, 0.15))
        self.links, self.cuts = Links(self, 0.0 if BAD_LINKS in left_out else trouble), Cuts(self, draw((0.5, 2.0)))
        self.sockets = Sockets(self, 0.0 if BAD_SOCKETS in left_out else trouble / 5)
        self.gateways: dict[str, Gateway] = {}
        """The latest gateway of each node."""
        self._loops: list[SimLoop] = []
        self.groups: list[Group] = []
        for _ in range(draw(COUNTS)):
            self.add_group()
        self.routing = routing.Routing(routing.even([[], *[NAMES[:3]] * (len(self.groups) - 1)]))
        """The table with which the cluster is founded."""
        self._founds_with_faults = world.chance(0.3)
        as_nodes = cast(Nodes, self)
        self._callers = [Caller(as_nodes, 0.6) for _ in range(draw((0, 1, 1, 2)))]
        self._ledger_clients = [LedgerClient(as_nodes, f"client-{number}", 3, draw((0.1, 0.3))) for number in range(2)]
        self._clients: list[Client] = [tracers.Writer(self, name, draw((0.05, 0.3))) for name in tracers.WRITERS]
        optional = (
            clients.QueueUser(self, 0.4),
            clients.Registrar(self, draw((0.1, 1.0))),
            background.Backfiller(self, 2.0),
            background.Selector(self) if self.seed % 2 else background.Cleaner(self),
            clients.Terminator(self, 0.5),
            clients.Searcher(self, 0.5),
        )
        self._clients += [client for client in optional if world.chance(0.6)]

    def add_group(self) -> Group:
        """Adds the next partition's nodes, without starting them."""
        number = len(self.groups)
        seed = self.seed * routing.PARTITIONS_MAX + number
        self.groups.append(self.group_class(self, number, seed, self.directory / str(number), self.left_out))
        return self.groups[number]

    # -- the gateways -----------------------------------------------------------------------------------------------

    def home(self, wf_run: str) -> Group:
        """Returns the partition of a WfRun, according to the latest table."""
        return self.owner(slots.of_wf_run(FIRST, WfRunId(id=wf_run)))

    def owner(self, slot: int) -> Group:
        return self.groups[self._latest().owner(slot)]

    def _latest(self) -> routing.Routing:
        known = [node.services.machine.routing for group in self.groups for node in group.nodes if node.serves]
        return max([self.routing, *known], key=lambda table: table.version)

    def new_loop(self, time: SkewedTime) -> SimLoop:
        """Returns the event loop of a new process. It is the running loop during all events of that process."""
        self._loops.append(loop := SimLoop(time))
        time.context = loop.running
        return loop

    def on_started(self, replica: Replica) -> None:
        """A node's gateway starts with its replica of partition 0, unless it has outlived that."""
        gateway = self.gateways.get(replica.name)
        if replica.cluster.number == routing.DEFINITIONS and (gateway is None or gateway.running_process is None):
            self.gateways[replica.name] = Gateway(self, replica)
        self.step_crashes.on_progress(replica)

    def _any_gateway(self) -> Gateway | None:
        awake = [gateway for gateway in self.gateways.values() if gateway.is_awake]
        return self.world.random.choice(awake) if awake else None

    def server_for(self, call: Call) -> Gateway | None:
        """A caller cannot make a request id before a gateway has told it the cluster time."""
        gateway = self._any_gateway()
        if gateway is not None and call.once and call.client_id is None:
            return gateway if gateway.now_ms and not self._is_misled(gateway) else None
        return gateway

    def _is_misled(self, gateway: Gateway) -> bool:
        """Whether the gateway guesses a partition's time, and the partitions' times differ by more than the margin.

        docs/reliability.md allows a request id to be refused then.
        """
        if not (unheard := gateway.unheard):
            return False
        times = {
            group.number: time_ms
            for group in self.groups
            if (time_ms := max((group.time_at(node) for node in group.nodes if node.serves), default=0))
        }
        return any(times[number] < max(times.values()) - MARGIN_MS for number in unheard if number in times)

    def time_at(self, gateway: Gateway) -> int:
        return gateway.now_ms

    def interpret(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        return result

    def call(self, method: str, request: Message, then: Callable[[Result], object] = id, tenant: str = FIRST) -> None:
        """Runs a command once, and repeats it until it is answered."""
        Call(cast(Nodes, self), method, request, then, once=True, tenant=tenant).send()

    def read(self, method: str, request: Message, then: Callable[[str, Result], None]) -> None:
        """See `Gateway.read`."""
        if (gateway := self._any_gateway()) is not None:
            gateway.read(method, request, then)

    def encoded(self, request: Message) -> bytes:
        return request.SerializeToString(deterministic=True)

    # -- one simulation ---------------------------------------------------------------------------------------------

    @contextmanager
    def running(self) -> Iterator[None]:
        """The context in which the cluster can run. All its processes end with it."""
        with tracers.declared(), simulated_environment(self.world):
            try:
                yield
            finally:
                for group in self.groups:
                    self.counts += group.counts
                    for node in group.running():
                        node.crash()
                for loop in self._loops:
                    loop.close()

    def simulate(self, seconds: float) -> None:
        """Founds the cluster, and runs it with faults for that long. Raises Violation."""
        self._found()
        for group in self.groups:
            group.start_workers()
        rounds = 1 if self.is_short else ROUNDS
        for _ in range(rounds):
            if self.is_short:
                self.step_crashes.begin()
            self.start_faults()
            for client in (*self._callers, *self._ledger_clients, *self._clients, self.cuts):
                client.begin()
            self.world.run(self.world.now + seconds / rounds)
            self.heal()
            self._until(self.is_done, "the work was not done")
            self.step_crashes.end()
            self.world.run(self.world.now + REST_SECONDS)
            self._until(self._is_quiet, "the cluster has not come to rest")
            self.check()

    def _found(self) -> None:
        waiting = [
            *workload.definitions(),
            *((FIRST, *each) for each in clients.definitions() + background.definitions()),
        ]

        def define(_: Result | None = None) -> None:
            if waiting:
                tenant, method, request = waiting.pop(0)
                self.call(method, request, define, tenant)
            else:
                self.counts["defined"] += 1

        for group in self.groups:
            group.start()
            self._initialise(group, define if group.number == routing.DEFINITIONS else lambda: None)
        if self._founds_with_faults:
            self.start_faults()
            self.world.run(self.world.now + 3.0)
            self.heal()
        self._until(lambda: self.counts["defined"] > 0, "the definitions were not registered")

    def _initialise(self, group: Group, then: Callable[[], None]) -> None:
        """Repeats the command until it succeeds, as a supervisor does."""
        request = InitialisePartition(partition=group.number, table=self.routing.table).SerializeToString()
        results: list[Result] = []

        def repeat() -> None:
            if any(result.code is Code.OK for result in results):
                then()
            else:
                group.submit_internal("konik.InitialisePartition", request, results.append)
                self.world.after(0.2, repeat)

        repeat()

    def start_faults(self) -> None:
        self.is_faulty = True
        for group in self.groups:
            group.start_faults()
        self.world.after(self.world.between(0, 8.0), self._crash_machine)

    def _crash_machine(self) -> None:
        """Crashes one node's gateway and its replicas of all partitions at once."""
        name, seconds = self.world.random.choice(NAMES[:3]), self.world.between(0, 2.0)
        if self.is_faulty and DEAD_MACHINES not in self.left_out:
            self.counts["machines crashed"] += 1
            if name in self.gateways:
                self.gateways[name].crash()
            for group in self.groups:
                group.crash(group.node(name), seconds)

    def steps(self, node: Replica) -> Iterator[Step]:
        """Yields the steps in which the running replica is."""
        return self.cuts.steps(node)

    def heal(self) -> None:
        self.is_faulty = False
        for group in self.groups:
            group.heal()

    def is_done(self) -> bool:
        if len(self.guarantees.started) < len(self.wf_runs):
            return False
        started: dict[Group, dict[str, int]] = {group: {} for group in self.groups}
        for id, initial in self.guarantees.started.items():
            started[self.home(id)][id] = initial
        return all(group.is_done(started[group]) for group in self.groups) and all(it.is_done() for it in self._clients)

    def _is_quiet(self) -> bool:
        return all(group.is_quiet() and not _backlog(group) for group in self.groups)

    def check(self) -> None:
        """Checks the guarantees of a cluster at rest."""
        for checked in (*self.groups, *self._clients):
            checked.check()
        check_ledgers(self.histories, self._ledger_clients)
        check_metrics([(group.machine, group.state) for group in self.groups])
        first, *others = [(routing.current(it.state).table, list(definitions.stored(it.state))) for it in self.groups]
        if differing := [number for number, copy in enumerate(others, 1) if copy != first]:
            raise Violation(f"partitions {differing} have other definitions than partition 0")

    def _until(self, holds: Callable[[], bool], failure: str) -> None:
        deadline = self.world.now + SETTLING_SECONDS_MAX
        while not holds():
            if self.world.now >= deadline:
                unanswered = sorted(set(self.wf_runs) - set(self.guarantees.started))
                groups = [f"{group.unfinished()}; backlog {_backlog(group)}" for group in self.groups]
                raise Violation("\n".join([f"{failure}; not answered: {unanswered}", *groups]))
            self.world.run(self.world.now + 0.1)


def _backlog(group: Group) -> int:
    """Returns how many messages and definition updates the partition still has to deliver."""
    spools = (outbox.SPOOL, definitions.LOG) if group.number == routing.DEFINITIONS else (outbox.SPOOL,)
    return sum(spool.summary(node.store).records for node in group.running()[:1] for spool in spools)


class SimulationFailure(Violation):
    """A simulation has failed. `cluster` has its trace."""

    def __init__(self, cluster: Partitioned, error: Exception) -> None:
        super().__init__(f"seed {cluster.seed}: {type(error).__name__}: {error}")
        self.cluster = cluster


def run(
    seed: int,
    seconds: float,
    directory: Path,
    left_out: Container[Cause] = (),
    kind: type[Partitioned] = Partitioned,
    short: bool = False,
) -> Partitioned:
    """Runs one simulation. Raises SimulationFailure."""
    cluster = kind(seed, directory, left_out)
    cluster.is_short = short
    try:
        with (
            capture_logs() as lines,
            cluster.running(),
            patch.multiple(limits, **SMALL_LIMITS, SENT_PER_ENTRY_MAX=cluster.sent_per_entry),
            patch.object(courier, "BATCH_RECORDS_MAX", cluster.batch_records),
        ):
            cluster.simulate(seconds)
        cluster.counts.update(line["event"] for line in lines if line["log_level"] == "warning")
        if errors := [line for line in lines if cluster.groups[0].is_error(line) or "refused a batch" in line["event"]]:
            raise Violation(f"logged: {errors}")
    except Exception as error:
        raise SimulationFailure(cluster, error) from error
    return cluster
