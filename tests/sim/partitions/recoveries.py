"""Simulations in which one partition loses three of its five replicas, and is recovered while the others serve.

The operator's command and each replica's guard are the real ones. The lost replicas return afterwards, with or without
their disks, and none of the old generation may lead again. `recovery_clients.py` says what may be lost.
"""

import asyncio
from collections.abc import Container
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import patch

from konik.api.pb.recovery_pb2 import RecoverPartitionRequest, RecoveryPlan
from konik.cluster.consensus.network import Frame, Hello
from konik.cluster.operations import recovery
from konik.cluster.operations.guard import Guard, Rewrite
from konik.cluster.operations.requests import CURRENT_TABLE
from konik.cluster.partitions.placement.operations import current_table
from konik.cluster.peers.admission import Admission
from konik.cluster.peers.fence import Fence, other_generation
from konik.statemachine.entry import ClientId, Result, ok, refused
from konik.statemachine.partitions import generations
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS
from tests.sim.clients import Call
from tests.sim.data_directory import configuration, export_log
from tests.sim.faults import Cause
from tests.sim.nodes import NAMES, REST_SECONDS
from tests.sim.partitions import cluster, gateway, tracers
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.group import Group, Replica
from tests.sim.partitions.recovery_clients import Correspondent, Definer, LossyWriter, Starter, definitions
from tests.sim.world import Violation

OPERATOR_SECONDS = 0.3


class _Transport:
    """What the guard and the operations use of a `TcpTransport`."""

    def __init__(self, node: "GuardedReplica") -> None:
        self._node = node
        self.fence = Fence(node.receive, lambda peer, _: node.cluster.network.disconnect(node.name, peer))

    @property
    def hello(self) -> Hello:
        return self._node.hello()

    def member(self, name: str) -> object | None:
        return self._node.hellos.get(name) if self._node.admissions.get(name) is Admission.MEMBER else None


class GuardedReplica(Replica):
    cluster: "RecoveredGroup"

    def start(self) -> None:
        if self not in self.cluster.lost:
            super().start()

    def _start(self) -> None:
        self.transport = _Transport(self)
        super()._start()
        assert self.services is not None
        local, config = self.partition, configuration(self, "simulated")
        vars(local.replica).update(config=config, transport=self.transport, driver=self.services.driver)

        async def table(_: bytes) -> Result:
            return ok((await current_table(local)).SerializeToString())

        async def guard() -> None:
            rewrite = await guarding.run()
            self.cluster.world.after(0.0, partial(self._rewrite, self.process, rewrite))

        local.operations[CURRENT_TABLE] = table
        with self.loop.running():
            recovery.register(local)
            process = SimpleNamespace(name=self.name, loop=self.loop, cluster=self.cluster.whole)
            partitions = gateway._Partitions(cast(Any, process), self, None)
            if local.number != DEFINITIONS:
                partitions.start()
            guarding = Guard(config, local, partitions)
            self._guard = self.loop.create_task(guard())

    def _rewrite(self, process: object, rewrite: Rewrite) -> None:
        """Does what the replica's process does when its guard returns."""
        if self.running_process != process:
            return
        self.crash()
        export_log(self)
        rewrite()
        if self.directory.exists():
            self.cluster.counts["generations entered"] += 1
            self.start()
        else:
            self.cluster.counts["replicas set aside"] += 1
            self.cluster.lose_disk(self, self.cluster.world.random.randbytes(16), 0.1)

    @property
    def generation(self) -> int:
        return generations.own(self.store)

    def hello(self) -> Hello:
        return super().hello()._replace(generation=self.generation)

    def accepts(self, hello: Hello) -> bool:
        return other_generation(self.hello(), hello) is None and super().accepts(hello)

    def receive(self, sender: str, frame: Frame) -> None:
        if (services := self.services) is not None:
            self.time.call_soon(lambda: services.driver.received(sender, frame))

    def _on_change(self) -> None:
        super()._on_change()
        assert self.services is not None
        if self.services.is_leader:
            self.cluster.whole.on_leader(self)


class RecoveredGroup(Group):
    node_class = GuardedReplica
    sizes = (len(NAMES),)
    whole: "Recovering"
    nodes: list[GuardedReplica]  # type: ignore[assignment]

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.lost: list[GuardedReplica] = []
        """The replicas that do not start."""
        self.compares_states = False  # Two generations have different entries at one index.

    def _deliver(self, to: str, sender: str, frame: Frame) -> None:
        node = cast(GuardedReplica, self.node(to))
        if node.services is not None and node.accepts_frame(sender, frame):
            node.transport.fence.on_frame(sender, frame)

    def _connected(self, name: str, peer: str, up: bool) -> None:
        cast(GuardedReplica, self.node(name)).transport.fence.forget(peer)
        super()._connected(name, peer, up)

    def may_lose_a_disk(self) -> bool:
        return False

    def may_step_a_clock(self) -> bool:
        return False


class Recovering(Partitioned):
    """The cluster and its operator. Each round loses the majority of one partition."""

    group_class = RecoveredGroup
    lag_seconds = 0.4
    groups: list[RecoveredGroup]  # type: ignore[assignment]

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        with patch.object(cluster, "COUNTS", (2,)):
            super().__init__(seed, directory, left_out)
        self.routing = routing.Routing(routing.even([[], NAMES]))
        self.victim = self.groups[DEFINITIONS if seed % 3 == 2 else 1]
        self.may_lose = False
        """Whether a command that starts now may be lost with the victim's majority."""
        self._generation = 0
        """The victim's latest generation that has had a leader."""
        self._is_recovering = False
        self._starter = Starter(self)
        self._callers, self._ledger_clients = [], []
        self._clients = [self._starter, Definer(self), *(LossyWriter(self, name, 0.2) for name in tracers.WRITERS)]
        self._clients.append(Correspondent(self))
        self.cuts.begin = lambda: None  # type: ignore[method-assign]  # A backup fails while a partition has no leader.
        self.guarantees.answered = lambda request, result: None  # type: ignore[method-assign]  # A first may be lost.

    def _found(self) -> None:
        super()._found()
        for method, request in definitions():
            answers: list[Result] = []
            self.call(method, request, answers.append)
            self._until(partial(bool, answers), "the definitions were not registered")
        self.world.run(self.world.now + REST_SECONDS)

    def interpret(self, call: Call, sent_as: ClientId | None, result: Result) -> Result:
        """The survivor's time may be before that of a request id. The caller then takes a new one."""
        if result.code is Code.INVALID_ARGUMENT and "from the future" in result.message:
            call.client_id = None if call.client_id == sent_as else call.client_id
            return refused(Code.UNAVAILABLE, result.message)
        return result

    def start_faults(self) -> None:
        super().start_faults()
        if self.counts["defined"]:
            self.may_lose = self._is_recovering = True
            self.world.after(self.world.between(0.2, 0.8), self._let_survivors_lag)

    def _let_survivors_lag(self) -> None:
        """The two survivors are cut off at different times, so both may lack entries, and one more than the other."""
        world, group = self.world, self.victim
        first, second, *lost = self._survivors_first()
        for node, after, seconds in ((first, 0.0, 1.0), (second, 1.0 - self.lag_seconds, self.lag_seconds)):
            others = [(name, node.name) for name in NAMES if name != node.name]
            world.after(after, partial(group.network.block, others, seconds))
        world.after(1.0, partial(self._lose, lost))

    def _survivors_first(self) -> list[GuardedReplica]:
        return self.world.random.sample(self.victim.nodes, len(NAMES))

    def _lose(self, lost: list[GuardedReplica]) -> None:
        self.victim.lost = lost
        for node in lost:
            node.crash()
        self.world.note("operator", "has lost", [node.name for node in lost])
        self._operate()

    def _operate(self) -> None:
        """Partition 0's survivors are told directly, and the operator would have to see to one that misses that."""
        if not self.may_lose:
            return
        self.world.after(OPERATOR_SECONDS, self._operate)
        at = self._any_gateway()
        if at is not None and not (self.is_faulty and self.victim.number == DEFINITIONS):
            if not self.counts["operators at work"] or self._operator_at.time.dead:
                self._operator_at = at
                self.counts["operators at work"] = 1
                at.loop.create_task(self._recover(at))

    async def _recover(self, at: gateway.Gateway) -> None:
        """The operator waits until both survivors answer."""
        config, request = configuration(self.victim.node(at.name), "simulated"), RecoverPartitionRequest()
        request.partition = self.victim.number
        with suppress(Rejection), patch.object(recovery, "ANSWER_SECONDS_MAX", 0.5):
            plan = RecoveryPlan.FromString((await recovery.recover(at._partitions, config, request)).body)
            if not (plan.leader or plan.obstacle) and len(plan.replicas) == 2:
                self._starter.keep_what_survives(self.victim)
                request.accepted = plan.fingerprint
                await recovery.recover(at._partitions, config, request)
                await asyncio.sleep(2.0)
        self.counts["operators at work"] = 0

    def on_leader(self, node: GuardedReplica) -> None:
        if node.cluster is not self.victim:
            return
        if node.generation < self._generation:
            raise Violation(f"{node.name} leads generation {node.generation}, after the recovery to {self._generation}")
        if node.generation > self._generation:
            self._generation, self.may_lose = node.generation, False
            self.counts["recoveries"] += 1
            self.world.after(self.world.between(0, 1.0), self._return)

    def _return(self) -> None:
        """Nothing keeps a majority of partition 0 from forming its own group, so one of those disks stays lost."""
        group, world = self.victim, self.world
        lost, group.lost, self._is_recovering = group.lost, [], False
        is_first = group.number == DEFINITIONS
        for node in lost:
            wipe = partial(group.lose_disk, node, world.random.randbytes(16), 0.1)
            if (is_first and node is lost[0]) or world.chance(0.1):
                wipe()
                continue
            node.start()
            self.counts["old replicas returned"] += 1
            if is_first:
                world.after(1.5, wipe)

    def is_done(self) -> bool:
        is_current = all(node.services and node.generation == self._generation for node in self.victim.nodes)
        return not self._is_recovering and is_current and super().is_done()


class Lagging(Recovering):
    """The leader is among the lost replicas, so it keeps committing while the survivors are cut off."""

    lag_seconds = 0.9

    def _survivors_first(self) -> list[GuardedReplica]:
        return sorted(super()._survivors_first(), key=lambda node: bool(node.services and node.services.is_leader))
