"""Simulations in which replicas move between four nodes during faults, with the real `PlacementDuties`.

An operator starts and cancels the removal of nodes, and rebalances. No replica may be deleted while it is a member. At
rest, the guarantees of `cluster.py` must hold, and each partition must have three voters on the nodes of its placement.
"""

from collections.abc import Callable, Container, Iterator
from functools import partial
from pathlib import Path
from unittest.mock import patch

from google.protobuf.message import Message

from konik.api.pb.routing_pb2 import DrainNode, RoutingTable, SetRebalancing
from konik.cluster.config import Config, load
from konik.cluster.consensus.network import Hello
from konik.cluster.partitions.interface import method_of
from konik.cluster.partitions.placement import duties, founding, planner, preference
from konik.cluster.peers.admission import Admission
from konik.cluster.raft.membership import Member, Membership
from konik.cluster.replica.services import SessionEnded
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS, Routing
from tests.sim.faults import Cause
from tests.sim.node import Node
from tests.sim.nodes import NAMES, OPERATOR_SECONDS
from tests.sim.partitions import cluster
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.group import Group, Replica
from tests.sim.partitions.steps import Step
from tests.sim.world import Violation

NODES = NAMES[:4]
SUPERVISOR_SECONDS = 0.1


class MovingReplica(Replica):
    """A replica that runs only while its node has a directory for it."""

    cluster: "MovingGroup"

    def start(self) -> None:
        if self in self.cluster.nodes:
            super().start()

    def _start(self) -> None:
        super()._start()
        assert self.services is not None
        whole = self.cluster.whole
        placing = duties.PlacementDuties(
            whole.configs[self.name],
            self.cluster.number,
            self.services,
            self.time,
            send=partial(whole.links.send, self),
            latest=partial(whole.seen_by, self.name),
            member=self._member,
        )
        self._keep_checking(placing)

    def fail(self, error: BaseException) -> None:
        """A replica that moves back before its node has stopped it finds its session ended, and is restarted."""
        if isinstance(error, SessionEnded) and self.cluster.number != DEFINITIONS:
            self.time.dead = True
            self.cluster.counts["replicas that came back"] += 1
            self.cluster.world.after(0.0, partial(self.cluster.crash, self, 0.1))
        else:
            super().fail(error)

    def _keep_checking(self, placing: duties.PlacementDuties) -> None:
        placing.check()
        self.time.after(duties.CHECK_SECONDS, partial(self._keep_checking, placing))

    def _member(self, name: str) -> Hello | None:
        other = self.cluster.node(name)
        if name not in self.hellos or self.admissions[name] is not Admission.MEMBER or other.services is None:
            return None
        addresses = self.cluster.whole.configs[name].me
        return other.hello()._replace(peer_address=str(addresses.peer), client_address=str(addresses.client))


class MovingGroup(Group):
    """`nodes` are the replicas that exist now."""

    node_class = MovingReplica
    sizes = (len(NODES),)
    whole: "Moving"

    def found_on(self, names: list[str]) -> None:
        self.nodes = [node for node in self.nodes if node.name in names]
        for node in self.nodes:
            node.founders = Membership.of(*names)

    def create(self, node: Node, members: set[str]) -> None:
        identity = self.world.random.randbytes(16)
        node.lose_disk(identity)
        node.founders = Membership.of(*members).including(Member(node.name, False, identity.hex()))
        self.nodes = sorted([*self.nodes, node], key=lambda each: each.name)
        self.counts["replicas created"] += 1
        node.start()

    def delete(self, node: Node) -> None:
        cores = [each.services.driver.core for each in self.running() if each.services is not None]
        current = [core for core in cores if core.commit >= self.whole.committed[self.number]]
        if current and all(node.name in core.membership.names for core in current):
            raise Violation(f"{node.name} deletes its replica of partition {self.number}, which is still a member")
        node.crash()
        self.nodes = [each for each in self.nodes if each is not node]
        self.joining = [each for each in self.joining if each is not node]
        self.counts["replicas deleted"] += 1

    def may_lose_a_disk(self) -> bool:
        """Only a replica that knows its placement admits others, so the founding must be over.

        While two nodes drain, a partition has two replicas, and no majority would survive the loss of one.
        """
        voters = [node.services.driver.core.membership.voters for node in self.running() if node.services is not None]
        has_spare = bool(voters) and all(len(each) >= routing.REPLICAS_DEFAULT for each in voters)
        return super().may_lose_a_disk() and self.whole.counts["defined"] > 0 and has_spare

    def remove(self, node: Node, identity: bytes, seconds: float) -> None:
        if self.number == DEFINITIONS:
            super().remove(node, identity, seconds)

    def _add_member(self, newcomer: Node) -> None:
        """Beyond partition 0 no operator is needed, so this only waits for the leader to admit the replica."""
        if self.number == DEFINITIONS:
            super()._add_member(newcomer)
        elif newcomer in self.joining:
            core = None if newcomer.services is None else newcomer.services.driver.core
            if core is not None and core.is_voter and core.commit >= core.membership_since:
                self.joining.remove(newcomer)
            else:
                self.world.after(OPERATOR_SECONDS, partial(self._add_member, newcomer))


class Moving(Partitioned):
    """The cluster, with an operator and with the supervisors."""

    group_class = MovingGroup
    operation = "MOVE"
    names = NODES
    groups: list[MovingGroup]  # type: ignore[assignment]

    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        with patch.object(cluster, "COUNTS", (2, 2, 3)):
            super().__init__(seed, directory, left_out)
        self.configs = {name: self._settings(name) for name in self.names}
        self.routing = Routing(founding.first_table(self.configs[self.names[0]], {}))
        self.committed = [0] * len(self.groups)
        """The highest commit index that a replica of each partition has had."""
        for group in self.groups[1:]:
            group.found_on(list(self.routing.table.placements[group.number].nodes))

    def _settings(self, name: str) -> Config:
        members = {
            each: {"peer": f"127.0.0.1:{1 + at}", "client": f"127.0.0.1:{1001 + at}"}
            for at, each in enumerate(self.names)
        }
        count = len(self.groups)
        return load(cluster_id="simulated", node=name, data_dir=self.directory, members=members, partitions=count)

    def simulate(self, seconds: float) -> None:
        with patch.object(preference, "STEADY_SECONDS", 0.5), patch.object(duties, "ANSWER_SECONDS_MAX", 1.0):
            self._supervise()
            super().simulate(seconds)

    def _initialise(self, group: Group, then: Callable[[], None]) -> None:
        if group.number == DEFINITIONS:  # The leaders of the others initialise them.
            super()._initialise(group, then)

    def seen_by(self, name: str) -> Routing:
        """Returns the table in the node's replica of partition 0, which may be old."""
        node = self.groups[DEFINITIONS].node(name)
        return routing.SINGLE if node.services is None or node.is_dying else node.services.machine.routing

    def steps(self, node: Replica) -> Iterator[Step]:
        """A replica's step follows from the table of its node and from its own membership."""
        yield from super().steps(node)
        assert node.services is not None
        group, table = node.cluster, self.seen_by(node.name).table
        if group.number == DEFINITIONS:
            if any(each.joining or each.leaving for each in table.placements):
                yield Step.MOVE_RECORDED
        elif group.number < len(table.placements):
            placement, membership = table.placements[group.number], node.services.driver.core.membership
            if placement.joining in membership.voters:
                yield Step.MOVE_VOTING
            elif placement.joining:
                yield Step.MOVE_CATCHING_UP if placement.joining in membership.names else Step.MOVE_STARTED
            elif placement.leaving:
                yield Step.MOVE_SWITCHED if placement.leaving in membership.names else Step.MOVE_REMOVED
            elif any(each.name not in placement.nodes for each in group.nodes):
                yield Step.MOVE_DELETING

    # -- the operator -----------------------------------------------------------------------------------------------

    def start_faults(self) -> None:
        super().start_faults()
        self._operate()

    def _operate(self) -> None:
        if not self.is_faulty:
            return
        world, table = self.world, self._latest().table
        if table.draining:
            self._ask(DrainNode(node=table.draining[0], draining=False))
            self._ask(SetRebalancing(rebalancing=world.chance(0.5)))
        else:
            self._ask(DrainNode(node=world.random.choice(self.names), draining=True))
        world.after(world.between(0, 3.0), self._operate)

    def _ask(self, request: Message) -> None:
        self.groups[DEFINITIONS].submit_internal(method_of(request), request.SerializeToString(), lambda _: None)

    # -- the supervisors --------------------------------------------------------------------------------------------

    def _supervise(self) -> None:
        self.world.after(SUPERVISOR_SECONDS, self._supervise)
        for group in self.groups:
            commits = (node.services.driver.core.commit for node in group.nodes if node.services is not None)
            self.committed[group.number] = max((self.committed[group.number], *commits))
        for node in self.groups[DEFINITIONS].nodes:
            if node.is_awake and node.services is not None and self._misplaced(node.name):
                node.services.callers.reads.when_current(partial(self._match_table, node.name))

    def _misplaced(self, name: str) -> list[MovingGroup]:
        placements = self.seen_by(name).table.placements
        return [
            group
            for group in self.groups[1 : len(placements)]
            if (name in routing.holders(placements[group.number])) != (group.node(name) in group.nodes)
        ]

    def _match_table(self, name: str) -> None:
        for group in self._misplaced(name):
            if (node := group.node(name)) in group.nodes:
                group.delete(node)
            else:
                group.create(node, routing.holders(self.seen_by(name).table.placements[group.number]))

    # -- at rest ----------------------------------------------------------------------------------------------------

    def is_done(self) -> bool:
        return self._is_placed(self._latest().table) and super().is_done()

    def _is_quiet(self) -> bool:
        return self._is_placed(self._latest().table) and super()._is_quiet()

    def _is_placed(self, table: RoutingTable) -> bool:
        if table.rebalancing or planner.in_progress(table) or any(planner.plan(table, rebalance=False)):
            return False
        return all(
            node.services is not None
            and node.services.driver.core.membership.voters == tuple(table.placements[group.number].nodes)
            for group in self.groups[1:]
            for node in group.nodes
        )

    def check(self) -> None:
        super().check()
        table = self._latest().table
        for group in self.groups[1:]:
            names = [node.name for node in group.nodes]
            wanted = min(routing.replicas_of(table), len(self.names) - len(table.draining))
            if len(names) != wanted or {*names} & {*table.draining}:
                raise Violation(f"partition {group.number} is on {names}, and {table.draining} are draining")
