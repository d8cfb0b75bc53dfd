"""The nodes of the cluster, as partition 0 knows them, and the admission of links between machines.

A process may call a partition of which its node holds no replica, so that partition's own membership cannot admit it.
Every node holds partition 0, however. Links therefore apply peer admission to the membership of partition 0, which
each process learns from the replica on its own node.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

from konik.cluster.config.address import Address
from konik.cluster.consensus.network import Hello
from konik.cluster.peers import wire
from konik.cluster.peers.admission import NotAMember, admit, is_too_old, too_old
from konik.cluster.peers.fence import other_generation
from konik.cluster.raft.membership import Membership, unpack
from konik.cluster.replica.replica import Replica
from konik.statemachine import meta


class ClusterRecords(NamedTuple):
    """What a gateway tells clients about the cluster, as partition 0 stores it."""

    founding: bytes = b""
    members: bytes = b""

    @classmethod
    def of(cls, replica: Replica) -> ClusterRecords:
        return cls(replica.store.get(meta.FOUNDING_KEY) or b"", replica.store.get(meta.MEMBERS_KEY) or b"")


class Roster(NamedTuple):
    hello: Hello
    """Introduces this node's replica of partition 0, which stands for the node."""
    membership: Membership
    directories: Mapping[str, bytes]
    """The data directory with which this node first met each founder."""
    peers: Mapping[str, Address]
    """The peer address of partition 0 on each other node."""
    records: ClusterRecords = ClusterRecords()

    @classmethod
    def of(cls, replica: Replica) -> Roster:
        """Reads the roster from a replica of partition 0."""
        transport = replica.transport
        peers = {name: peer.address for name, peer in transport.nodes.items() if hasattr(peer, "address")}
        membership, directories = replica.driver.core.membership, dict(replica.journal.directories)
        return cls(transport.hello, membership, directories, peers, ClusterRecords.of(replica))

    def pack(self) -> tuple[Any, ...]:
        return self.hello, self.membership.pack(), self.directories, tuple(self.peers.items()), self.records

    @classmethod
    def unpack(cls, packed: tuple[Any, ...]) -> Roster:
        hello, membership, directories, peers, records = packed
        addresses = {name: Address(*at) for name, at in peers}
        return cls(wire.hello(hello), unpack(membership), directories, addresses, ClusterRecords(*records))

    def objection(self, other: Hello, names: frozenset[str] | None) -> str | None:
        """Returns why the node that sent `other` may not be the other end of a link, or None if it may.

        `names` are the names in its certificate, or None without TLS.
        """
        if other.cluster != self.hello.cluster:
            return f"{other.node} belongs to cluster {other.cluster.hex()}, this node to {self.hello.cluster.hex()}"
        if names is not None and other.node not in names:
            return f"{other.node}'s certificate is for {', '.join(sorted(names))}; it must name the node's id"
        if is_too_old(other):
            return too_old(other.node)
        if (reason := other_generation(self.hello, other)) is not None:
            return reason
        try:
            admit(other, self.membership, self.hello.members_since, self.directories.get(other.node))
        except NotAMember as refusal:
            return str(refusal)
        return None
