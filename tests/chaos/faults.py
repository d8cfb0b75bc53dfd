"""The kinds of faults for a cluster of three or five machines. "The leader" is that of partition 0.

The constructor draws a fault's details, `start` injects it, and `heal` ends it. Clients of its `victims` may lose their
service, so availability is measured at the other nodes.
"""

import signal
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from random import Random
from typing import ClassVar

from konik.api.pb.cluster_pb2 import HealthReport
from konik.api.programs.http_routes import HEARTBEAT_SECONDS
from tests.chaos.disks import SlowDisk, can_be_slow
from tests.chaos.machines import Machines
from tests.chaos.running_calls import JsonWorkers, LinkedWorker
from tests.polling import eventually
from tests.processes.partitioned import children_of
from tests.processes.server_processes import Node
from tests.processes.small_disks import is_out_of_space, is_short

DETECTION_SECONDS_MAX = 10.0
"""A node with a full disk fails a write within this time, unless its files still have free pages."""

JOIN_SECONDS_MAX = 120.0
ADD_MEMBER = """
import sys, grpc
from konik.api.pb.cluster_pb2 import AddMemberRequest, ChangeOfMembers
with grpc.insecure_channel(sys.argv[1]) as channel:
    request = AddMemberRequest(node=sys.argv[2]).SerializeToString()
    answer = channel.unary_unary("/konik.v1.Cluster/AddMember")(request, timeout=5)
sys.exit(0 if ChangeOfMembers.FromString(answer).done else 1)
"""
"""Exits with 0 once the node is a voter. Otherwise the change is in progress, or the leader has changed."""


class Fault(ABC):
    """One fault, which lasts for `seconds`."""

    name: ClassVar[str]
    seconds: float
    seconds_min: ClassVar[float] = 1.5
    seconds_max: ClassVar[float] = 4.0
    long_seconds: ClassVar[float] = 5.0
    """One fault in four lasts this much longer, so that the leader declares the node lost."""
    is_planned: ClassVar[bool] = False
    """Whether the cluster stays healthy, so that `konik health` must report no problem."""
    named_as: ClassVar[tuple[str, ...]] = ("node-down",)
    """The kinds of problem of which `konik health` must report one for each victim."""

    def __init__(self, machines: Machines, rng: Random) -> None:
        self.machines, self.rng = machines, rng
        self.seconds = rng.uniform(self.seconds_min, self.seconds_max) + rng.choice((0, 0, 0, self.long_seconds))
        self.leader = machines.cluster.leader()
        self.followers = machines.others(self.leader)
        self.rng.shuffle(self.followers)
        self.victims = self.choose_victims()

    @classmethod
    def is_permitted(cls) -> bool:
        """Returns whether this machine permits the fault."""
        return True

    @property
    def victim(self) -> Node:
        """The victim of a fault that has exactly one."""
        (victim,) = self.victims
        return victim

    def make_evident(self) -> None:
        """Changes details that were drawn too mild to be a problem. Call it before `start`."""
        return

    def is_named(self, report: HealthReport) -> bool:
        return all(_names(report, self.named_as, node) for node in self.victims)

    @abstractmethod
    def choose_victims(self) -> list[Node]:
        """Returns the nodes that the fault affects."""

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def heal(self) -> None: ...

    def violations(self) -> list[str]:
        """Returns what has gone wrong with the fault's own workers. Call it after `heal`."""
        return []


def _names(report: HealthReport, kinds: tuple[str, ...], node: Node) -> bool:
    return any(problem.kind in kinds and node.name in problem.nodes for problem in report.problems)


class _OnLeader(Fault):
    def choose_victims(self) -> list[Node]:
        return [self.leader]


class _OnFollower(Fault):
    def choose_victims(self) -> list[Node]:
        return self.followers[:1]


class _OnAnyNode(Fault):
    def choose_victims(self) -> list[Node]:
        return [self.rng.choice(self.machines.cluster.nodes)]


class _Kill(Fault):
    """SIGKILL, and a new process on the same disk."""

    def start(self) -> None:
        for node in self.victims:
            node.signal(signal.SIGKILL)
        for node in self.victims:
            node.kill()

    def heal(self) -> None:
        for node in self.victims:
            node.start()


class KillLeader(_Kill, _OnLeader):
    name = "`kill -9` of the leader"


class KillFollower(_Kill, _OnFollower):
    name = "`kill -9` of a follower"


class KillAll(_Kill):
    name = "`kill -9` of all nodes"
    seconds_min = seconds_max = long_seconds = 0.0

    def choose_victims(self) -> list[Node]:
        return list(self.machines.cluster.nodes)

    def is_named(self, report: HealthReport) -> bool:
        return [problem.kind for problem in report.problems] == ["cluster-unreachable"]


class StopLeader(_OnLeader):
    """SIGTERM. The leader transfers its leadership before it exits."""

    name = "graceful stop of the leader"

    def start(self) -> None:
        self.victim.terminate()

    def heal(self) -> None:
        self.victim.start()

    def is_named(self, report: HealthReport) -> bool:
        return report.restarting == [self.victim.name] and not report.problems


class _PowerOff(_Kill):
    """Unplugs the node before it is killed, so that its peers see no connection reset."""

    def start(self) -> None:
        self.machines.network.unplug(self.victim.name)
        super().start()

    def heal(self) -> None:
        self.machines.network.plug(self.victim.name)
        super().heal()


class PowerOffLeader(_PowerOff, _OnLeader):
    name = "power-off of the leader"


class PowerOffFollower(_PowerOff, _OnFollower):
    name = "power-off of a follower"


class _Pause(Fault):
    """SIGSTOP and SIGCONT."""

    def start(self) -> None:
        self._children = list(children_of(self.victim).values())
        self.victim.signal(signal.SIGSTOP)
        for child in self._children:
            child.suspend()

    def heal(self) -> None:
        for child in self._children:
            child.resume()
        self.victim.signal(signal.SIGCONT)


class PauseLeader(_Pause, _OnLeader):
    name = "pause of the leader"


class PauseFollower(_Pause, _OnFollower):
    name = "pause of a follower"


class _NetworkCut(Fault):
    """Drops the packets between some nodes, in given directions."""

    directions: list[tuple[Node, Node]]
    """The pairs of receiver and sender whose packets are dropped."""
    named_as = ("node-down", "link-down")

    def start(self) -> None:
        for receiver, source in self.directions:
            self.machines.network.block(receiver.name, source.name)

    def heal(self) -> None:
        for receiver, source in self.directions:
            self.machines.network.unblock(receiver.name, source.name)


class IsolateLeader(_NetworkCut):
    name = "network cut: the leader from all followers"

    def choose_victims(self) -> list[Node]:
        self.directions = [
            direction for other in self.followers for direction in ((self.leader, other), (other, self.leader))
        ]
        return [self.leader]


class CutLeaderFromOne(_NetworkCut):
    name = "network cut: the leader from one follower"

    def choose_victims(self) -> list[Node]:
        other = self.followers[0]
        self.directions = [(self.leader, other), (other, self.leader)]
        return [self.leader, other]


class DropToLeader(_NetworkCut):
    name = "one-way network cut: all traffic to the leader"

    def choose_victims(self) -> list[Node]:
        self.directions = [(self.leader, other) for other in self.followers]
        return [self.leader]


class DropFromLeader(_NetworkCut):
    name = "one-way network cut: all traffic from the leader"

    def choose_victims(self) -> list[Node]:
        self.directions = [(other, self.leader) for other in self.followers]
        return [self.leader]


class DropToFollower(_NetworkCut):
    name = "one-way network cut: leader to one follower"

    def choose_victims(self) -> list[Node]:
        self.directions = [(self.followers[0], self.leader)]
        return [self.followers[0]]


class DropFromFollower(_NetworkCut):
    name = "one-way network cut: one follower to the leader"

    def choose_victims(self) -> list[Node]:
        self.directions = [(self.leader, self.followers[0])]
        return [self.followers[0]]


class SlowNetwork(Fault):
    """Delays and drops the packets of one node or of all, including those of clients."""

    name = "slow network"

    def choose_victims(self) -> list[Node]:
        self.slow = self.rng.choice(([self.leader], self.followers[:1], self.machines.cluster.nodes))
        self.delay_ms = self.rng.uniform(5, 50)
        self.jitter_ms = self.delay_ms * self.rng.random()
        self.loss = self.rng.choice((0.0, 0.01, 0.03))
        return []

    def make_evident(self) -> None:
        self.delay_ms, self.jitter_ms = 65.0, min(self.jitter_ms, 10.0)

    def is_named(self, report: HealthReport) -> bool:
        return all(_names(report, ("link-slow",), node) for node in self.slow)

    def start(self) -> None:
        for node in self.slow:
            self.machines.network.slow(node.name, self.delay_ms, self.jitter_ms, self.loss)

    def heal(self) -> None:
        for node in self.slow:
            self.machines.network.fast(node.name)


class FullDisk(_OnAnyNode):
    name = "full disk"
    named_as = ("disk-full",)

    def start(self) -> None:
        self.machines.disks[self.victim.name].fill()
        cluster, name, deadline = self.machines.cluster, self.victim.name, time.monotonic() + DETECTION_SECONDS_MAX

        def is_reported() -> bool:
            return is_out_of_space(cluster, name) or (time.monotonic() > deadline and is_short(cluster, name))

        eventually(is_reported, "the node reports its full disk")

    def heal(self) -> None:
        self.machines.disks[self.victim.name].make_room()


class ThrottledDisk(_OnAnyNode):
    name = "slow disk"
    named_as = ("disk-slow",)

    @classmethod
    def is_permitted(cls) -> bool:
        return can_be_slow()

    def choose_victims(self) -> list[Node]:
        self._writes_per_second = self.rng.choice((5, 10, 20))
        return super().choose_victims()

    def make_evident(self) -> None:
        self._writes_per_second = min(self._writes_per_second, 10)

    def start(self) -> None:
        self._slow = SlowDisk(self.machines.disks[self.victim.name], self._writes_per_second)
        self._slow.start([self.victim.pid, *(child.pid for child in children_of(self.victim).values())])

    def heal(self) -> None:
        self._slow.end()


class ClockStep(_OnAnyNode):
    """Steps the node's clock, and later steps it back."""

    name = "clock step"
    named_as = ("clock-wrong",)

    def start(self) -> None:
        self.machines.clocks[self.victim.name].seconds = self.rng.choice((-3_600.0, -10.0, 2.0, 10.0))

    def heal(self) -> None:
        self.machines.clocks[self.victim.name].seconds = 0.0


class HangingObjectStore(Fault):
    """The object store reads requests and answers none. Only files may suffer, so no node is a victim."""

    name = "hanging object store"
    named_as = ("object-store-failing",)

    def choose_victims(self) -> list[Node]:
        return []

    def is_named(self, report: HealthReport) -> bool:
        return {problem.kind for problem in report.problems} == set(self.named_as)

    def start(self) -> None:
        self.machines.object_store.is_hanging = True

    def heal(self) -> None:
        self.machines.object_store.is_hanging = False
        self.machines.object_store.drop_hung()


class WorkerBlackHole(Fault):
    """Drops the packets between one worker and one node. The worker reaches the others, and the cluster is healthy."""

    name = "black hole between one worker and one node"
    is_planned = True
    seconds_min = seconds_max = long_seconds = 0.0

    def choose_victims(self) -> list[Node]:
        self._node, self._host = self.rng.sample(self.machines.cluster.nodes, 2)
        self._link = self._node.name, self._host.name, int(self._node.client.rpartition(":")[2])
        return []

    def start(self) -> None:
        with LinkedWorker(self.machines, self._host) as worker:
            self.machines.network.cut_port(*self._link)
            self._violations = worker.run_jobs()

    def heal(self) -> None:
        self.machines.network.uncut_port(*self._link)

    def violations(self) -> list[str]:
        return self._violations


class ShortOutage(KillAll):
    """The cluster is down for two heartbeats of workers over JSON, and starts again shortly before their leases end."""

    name = "JSON workers through a short outage"

    def start(self) -> None:
        self._workers = JsonWorkers(self.machines)
        self._workers.wait_until(HEARTBEAT_SECONDS - 1)
        super().start()

    def heal(self) -> None:
        self._workers.wait_until(2 * HEARTBEAT_SECONDS + 0.5)
        super().heal()

    def violations(self) -> list[str]:
        return self._workers.violations()


class RollingRestart(Fault):
    """Restarts one node after the other with SIGTERM, and waits for each to rejoin."""

    name = "rolling restart"
    is_planned = True
    seconds_min = seconds_max = long_seconds = 0.0

    def choose_victims(self) -> list[Node]:
        return list(self.machines.cluster.nodes)

    def start(self) -> None:
        for node in self.victims:
            node.terminate()
            node.start()
            self.machines.cluster.whole()

    def heal(self) -> None:
        """Nothing is left to do."""


class LostDisk(_OnAnyNode):
    """Kills the node and empties its disk. It joins as a new member."""

    name = "node replaced with an empty disk"
    seconds_min, seconds_max, long_seconds = 0.0, 2.0, 0.0

    def start(self) -> None:
        self.victim.kill()
        self.machines.disks[self.victim.name].empty()

    def heal(self) -> None:
        self.victim.start("--join")
        eventually(self._is_member, f"{self.victim.name} is a member again", JOIN_SECONDS_MAX)

    def _is_member(self) -> bool:
        """Calls from the leader's own machine, because anonymous callers may add members only over loopback."""
        leader = self.machines.cluster.leader()
        _, _, port = leader.client.rpartition(":")
        prefix = self.machines.network.command(leader.name)
        command = [*prefix, sys.executable, "-c", ADD_MEMBER, f"127.0.0.1:{port}", self.victim.name]
        return subprocess.run(command, capture_output=True).returncode == 0


FAULTS: tuple[type[Fault], ...] = (
    KillLeader,
    KillFollower,
    KillAll,
    StopLeader,
    PowerOffLeader,
    PowerOffFollower,
    PauseLeader,
    PauseFollower,
    IsolateLeader,
    CutLeaderFromOne,
    DropToLeader,
    DropFromLeader,
    DropToFollower,
    DropFromFollower,
    SlowNetwork,
    FullDisk,
    ThrottledDisk,
    ClockStep,
    HangingObjectStore,
    WorkerBlackHole,
    ShortOutage,
    RollingRestart,
    LostDisk,
)
"""The faults of processes, machines, networks, disks, clocks, the object store and operators."""


def permitted() -> list[type[Fault]]:
    return [kind for kind in FAULTS if kind.is_permitted()]
