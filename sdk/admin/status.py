"""The status of a cluster: one server names the members, then each member answers for itself.

A member that does not answer is unreachable, whatever the others say about it. The exception is a client outside the
cluster's network, behind a load balancer or a forwarded port. It cannot dial the members, so it relies on what the node
that it did reach knows about them.
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import compress

import grpc
import grpc.aio

from konik.api.inputs.hosts import is_loopback
from konik.api.pb.cluster_pb2 import (
    CANDIDATE,
    FOLLOWER,
    LEADER,
    Member,
    NodeStatus,
    PartitionStatus,
    Role,
    StatusRequest,
)
from konik.api.pb.splits_pb2 import Split
from konik.sdk.admin.answers import is_empty, is_same_cluster, latest, votes_in
from konik.sdk.admin.node_calls import call_node
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RequestError, Unavailable
from konik.sdk.transport.channels import host_and_port
from konik.sdk.transport.connection import DENIED, certificate_problem
from konik.sdk.transport.diagnosis import no_answer
from konik.sdk.transport.discovery import HEALTH_CHECK

STATUS = "/konik.v1.Cluster/Status"
TIMEOUT_S = 4.0
"""A first call needs about six round trips, and a distant node must not count as unreachable."""

ROUNDS_MAX = 2
"""How often the members are asked. A removed node names former members, and these name the current ones."""

_ROLES: dict[Role, str] = {LEADER: "leader", FOLLOWER: "follower", CANDIDATE: "candidate"}

_Answers = Mapping[str, NodeStatus | RequestError]
"""By address."""


class NoStatus(Unavailable):
    """The nodes at the addresses `running` answer, but their replicas of partition 0 do not."""

    def __init__(self, running: Sequence[str]) -> None:
        message = f"the process of partition 0 does not answer at {', '.join(running)}; see `konik health`"
        super().__init__("Status", grpc.StatusCode.UNAVAILABLE, message)
        self.running = running


class NoSuchPartition(KonikError):
    """The cluster has no partition with that number."""


@dataclass(frozen=True)
class MemberStatus:
    """A member of the cluster, and what is known about it."""

    node: str
    address: str
    """The address that the member advertises."""
    votes: bool
    answer: NodeStatus | None
    """The member's own answer, or None if it gave none."""
    route: str | None = None
    """The address at which it answered. It differs from `address` behind a load balancer or a forwarded port."""
    witness: NodeStatus | None = None
    """Set if this client cannot dial the member: the answer of another node that is connected to it."""

    @property
    def role(self) -> Role | None:
        """The member's role according to itself or its witness. None if it is unreachable."""
        if self.answer is not None:
            return self.answer.role
        if self.witness is not None:
            return LEADER if self.witness.leader == self.node else FOLLOWER
        return None

    @property
    def state(self) -> str:
        """The role in a word. A replica that cannot vote is `empty` or a `learner`, and not a follower."""
        if self.role is None:
            return "unreachable"
        if not self.votes and self.role != LEADER:
            return "empty" if self.answer is not None and is_empty(self.answer) else "learner"
        return _ROLES[self.role]

    @property
    def term(self) -> int:
        """The term to which `role` refers, or 0."""
        source = self.answer or self.witness
        return 0 if source is None else source.term


@dataclass(frozen=True)
class ClusterStatus:
    """The members in order of their names, as they answered within moments of each other.

    With several partitions, the roles and indexes are those of partition 0, which every node holds.
    """

    members: tuple[MemberStatus, ...]
    ignored: tuple[str, ...] = ()
    """A sentence about each node that has answered, but is not a member."""

    @property
    def reachable(self) -> list[NodeStatus]:
        return [member.answer for member in self.members if member.answer is not None]

    @property
    def term(self) -> int:
        """The highest term that a member knows."""
        return max((answer.term for answer in self.reachable), default=0)

    @property
    def leader(self) -> str:
        """The leader of that term; empty while there is none. A deposed one that has not noticed does not count."""
        leaders = [member.node for member in self.members if member.role == LEADER and member.term == self.term]
        return leaders[0] if leaders else ""

    @property
    def machine_version(self) -> int:
        """The active version of the state machine: the highest that a reachable member reports."""
        return max((answer.machine_version for answer in self.reachable), default=0)

    def member(self, node: str) -> MemberStatus:
        return next(member for member in self.members if member.node == node)

    @property
    def partitions(self) -> Sequence[PartitionStatus]:
        """The slots and nodes of each partition, from the most up-to-date member. Empty if there is only one."""
        return self._latest.partitions

    @property
    def split(self) -> Split | None:
        """The cluster's latest split, if it is running or was rolled back."""
        return self._latest.split if self._latest.HasField("split") else None

    @property
    def _latest(self) -> NodeStatus:
        return max(self.reachable, key=lambda answer: answer.applied_index, default=NodeStatus())

    def awaited_by(self, split: Split) -> str:
        """Says for which nodes a split that is preparing waits. No node is ready before it has reached all others."""
        if split.phase != Split.PREPARING or not split.copying:
            return ""
        replicas = self.partition(split.partition if split.partition < len(self.partitions) else 0).members
        if silent := [each.node for each in replicas if each.role is None and each.node in split.copying]:
            return f", waiting for {' and '.join(silent)}, which {'does' if len(silent) == 1 else 'do'} not answer"
        shares = {
            replica.node: f" ({each.done_bytes / each.total_bytes:.0%})"
            for replica in replicas
            for each in (replica.answer.transfers if replica.answer else ())
            if each.purpose == "split"
        }
        nodes = ", ".join(node + shares.get(node, "") for node in split.copying)
        return f", waiting for the copy and the new process on {nodes}"

    def partition(self, number: int) -> ClusterStatus:
        """Returns the status of one partition, whose members are its replicas. Raises NoSuchPartition."""
        if number == 0:
            return self
        if not 0 < number < len(self.partitions):
            raise NoSuchPartition(f"there is no partition {number}; the highest is {max(len(self.partitions) - 1, 0)}")
        nodes = [member for member in self.members if member.node in self.partitions[number].nodes]
        answers = {node.node: _replica(node.answer, number) for node in nodes}
        reference = latest(answer for answer in answers.values() if answer is not None)
        replicas = [
            replace(node, answer=answer, witness=None, votes=_has_vote(node.node, answer, reference))
            for node, answer in zip(nodes, answers.values(), strict=True)
        ]
        return ClusterStatus(
            tuple(
                replica if node.witness is None else replace(replica, witness=_witness(replica, replicas))
                for node, replica in zip(nodes, replicas, strict=True)
            )
        )


def _has_vote(node: str, answer: NodeStatus | None, reference: NodeStatus) -> bool:
    return votes_in(reference, node) and (answer is None or _votes(answer))


def _replica(answer: NodeStatus | None, number: int) -> NodeStatus | None:
    """Returns the status of the node's replica of that partition, if its answer has one."""
    if answer is None or number >= len(answer.partitions) or not answer.partitions[number].HasField("replica"):
        return None
    return answer.partitions[number].replica


async def node_status(client: Client, address: str, timeout_s: float = TIMEOUT_S) -> NodeStatus | None:
    """One node's answer, None if it gives none within `timeout_s`."""
    answer = await _call(client, address, timeout_s)
    return answer if isinstance(answer, NodeStatus) else None


async def _call(client: Client, address: str, timeout_s: float) -> NodeStatus | RequestError:
    return await call_node(client, address, STATUS, StatusRequest(), NodeStatus, timeout_s)


async def cluster_status(client: Client, timeout_s: float = TIMEOUT_S) -> ClusterStatus:
    """Asks the client's servers for the members, and every member for itself. Raises Unavailable if none answers.

    The cluster is that of the first server that answers, and its members are those in the latest answer.
    """
    known = client.servers.addresses
    asked = dict(zip(known, await asyncio.gather(*(_call(client, each, timeout_s) for each in known)), strict=True))
    first = next((answer for answer in asked.values() if isinstance(answer, NodeStatus)), None)
    if first is None:
        raise await _no_status(client, asked)
    for _ in range(ROUNDS_MAX):
        heard, reference = _of_one_cluster(asked, first)
        if not (unasked := sorted({member.address for member in reference.members} - asked.keys())):
            break
        asked.update(zip(unasked, await asyncio.gather(*(_call(client, x, timeout_s) for x in unasked)), strict=True))
    heard, reference = _of_one_cluster(asked, first)
    members = [_member(member, heard) for member in sorted(reference.members, key=lambda member: member.node)]
    if all(member.route is None or member.route in known for member in members):
        # No address that the cluster named has worked, so their silence says nothing about the members.
        members = [
            member if member.answer or member.address in known else replace(member, witness=_witness(member, members))
            for member in members
        ]
    return ClusterStatus(tuple(members), tuple(_ignored(asked, heard, reference)))


def _of_one_cluster(asked: _Answers, first: NodeStatus) -> tuple[dict[str, NodeStatus], NodeStatus]:
    """Returns the answers from the cluster of `first` by address, and the latest of them."""
    given = {address: answer for address, answer in asked.items() if isinstance(answer, NodeStatus)}
    reference = latest(answer for answer in given.values() if is_same_cluster(answer, first))
    heard = {at: it for at, it in given.items() if is_same_cluster(it, first) or is_same_cluster(it, reference)}
    return heard, latest(heard.values())


def _member(member: Member, heard: dict[str, NodeStatus]) -> MemberStatus:
    """Prefers an answer at a loopback address, where anonymous callers are operators, and then the advertised one."""
    # Several members may advertise one load balancer.
    routes = [address for address, answer in heard.items() if answer.node == member.node]
    if not routes:
        return MemberStatus(member.node, member.address, member.votes, None)
    route = max(routes, key=lambda address: (is_loopback(host_and_port(address)[0]), address == member.address))
    return MemberStatus(member.node, member.address, member.votes and _votes(heard[route]), heard[route], route)


def _votes(answer: NodeStatus) -> bool:
    """A node that has lost its disk is not the voter that others still list under its name."""
    return votes_in(answer, answer.node)


def _ignored(asked: _Answers, heard: dict[str, NodeStatus], reference: NodeStatus) -> Iterator[str]:
    names = {member.node for member in reference.members}
    for address, answer in asked.items():
        if isinstance(answer, NodeStatus) and address not in heard:
            named = f" ({answer.cluster_id})" if answer.cluster_id not in ("", reference.cluster_id) else ""
            yield f"{address} is {answer.node} of another cluster{named}"
        elif isinstance(answer, NodeStatus) and answer.node not in names:
            yield f"{address} is {answer.node}, which is not a member: it was removed, or has not been added yet"


async def _no_status(client: Client, asked: _Answers) -> KonikError:
    """Prefers a node's own reason to a diagnosis of the network."""
    errors = {address: error for address, error in asked.items() if isinstance(error, RequestError)}
    for error in errors.values():
        if error.code in DENIED:
            return error
    refused = [address for address, error in errors.items() if error.code is grpc.StatusCode.UNAVAILABLE]
    if running := list(compress(refused, await asyncio.gather(*(_is_running(client, each) for each in refused)))):
        return NoStatus(running)
    why = await no_answer(list(asked), encrypted=client.is_encrypted, expired=certificate_problem(client))
    return Unavailable("Status", grpc.StatusCode.UNAVAILABLE, why)


async def _is_running(client: Client, address: str) -> bool:
    """Whether the gateway answers gRPC's own health check, which needs no partition."""
    try:
        await client.channel(address).unary_unary(HEALTH_CHECK, None, None)(b"", timeout=TIMEOUT_S)
    except grpc.aio.AioRpcError:
        return False
    return True


def _witness(member: MemberStatus, members: list[MemberStatus]) -> NodeStatus | None:
    """Returns the latest answer of a node that is connected to the member.

    A node without a leader is not a witness, because a frozen majority keeps its connections open.
    """
    witnesses = [
        other.answer
        for other in members
        if other.answer is not None
        and other.answer.leader
        and any(each.node == member.node and each.connected for each in other.answer.members)
    ]
    return max(witnesses, key=lambda answer: answer.term, default=None)
