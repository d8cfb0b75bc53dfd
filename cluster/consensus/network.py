"""The network interface that the driver needs, and the handshake and snapshot frames.

Frames to one peer arrive complete and in order. When the connection breaks, the frames in flight are lost.
"""

from typing import NamedTuple, Protocol

from konik.cluster.raft.messages import Message

PROTOCOL_VERSION = 6
PROTOCOL_OLDEST = 5
"""The newest and the oldest peer protocol that this release speaks. It covers all frames and the snapshot format.

Two nodes use the newest protocol that both speak, and refuse each other if there is none. A release with a new protocol
must therefore also speak the previous release's, or rolling upgrades would fail.

Each release has a protocol of its own, even if the frames stay the same, as they do from 5 to 6. The number tells the
peer this node's release, whatever machine version the node holds (`peers.admission.is_too_old`).
"""


class Hello(NamedTuple):
    """The handshake: the first frame on a connection, in both directions.

    It is read before the nodes have agreed on a protocol, so these fields must not change. A later release may only
    append fields, which earlier releases ignore.
    """

    version: int  # the latest protocol that the node speaks
    cluster: bytes  # 16 bytes, the same for all members
    node: str
    directory: bytes  # the 16-byte id of its data directory; a new id means that its log and votes are lost
    process: bytes  # 16 random bytes that identify its process
    pid: int
    client_address: str  # HOST:PORT for clients
    machine_version: int  # the latest version of the state machine that it knows, and that its settings allow
    peer_address: str  # HOST:PORT for other nodes
    founder: bool  # whether its data directory was made by --bootstrap, together with the cluster
    members_since: int  # the index at which its membership took effect
    oldest_version: int = PROTOCOL_OLDEST  # the oldest protocol that it speaks
    zone: str = ""  # its availability zone; empty if it is not set
    generation: int = 0  # how often its partition had been recovered when its state was written
    replicas_max: int = 0  # how many replicas fit into its node's memory; 0 if there is no limit
    restored_from: int = 0  # identifies the state from which its cluster was restored; 0 if it knows of none


class LinkHello(NamedTuple):
    """The first frame of a connection that is a link (`cluster/links/`) and not one between two replicas."""

    version: int  # of the link protocol
    partition: int  # the partition that the client expects at this address
    hello: Hello  # that of partition 0 on the client's node


class Peer(NamedTuple):
    """The process of a connected member."""

    process: bytes  # as in its Hello
    machine_version: int  # as in its Hello


TransferId = tuple[int, int]
"""Identifies a snapshot transfer: the sender's term, and a number within that term. A node never leads a term again
after a restart, so answers to its previous process cannot be mistaken for answers to this one."""


class SnapshotOffer(NamedTuple):
    """Announces a snapshot of the state after entry (`last_index`, `last_term`). Its chunks follow."""

    transfer: TransferId
    last_index: int
    last_term: int
    size: int  # bytes
    checksum: bytes


class SnapshotChunk(NamedTuple):
    """The bytes of the snapshot at `offset`."""

    transfer: TransferId
    offset: int
    data: bytes


class SnapshotAck(NamedTuple):
    """The receiver has all bytes before `offset`, so the sender may send more."""

    transfer: TransferId
    offset: int


class SnapshotResult(NamedTuple):
    """The receiver has durably installed the snapshot, or has rejected it."""

    transfer: TransferId
    installed: bool


class SnapshotWithdrawn(NamedTuple):
    """The sender has aborted the transfer."""

    transfer: TransferId


SnapshotFrame = SnapshotOffer | SnapshotChunk | SnapshotAck | SnapshotResult | SnapshotWithdrawn

PeerFrame = tuple[object, ...]
"""A plain tuple of a tag and the fields that belong to it. `peers.frames` has the tags."""

Frame = Message | SnapshotFrame | PeerFrame
"""Everything that drivers send each other. Only the Hello is sent by the transports themselves."""


class Network(Protocol):
    """Sends frames to other nodes."""

    def send(self, peer: str, frame: Frame) -> bool:
        """Send `frame` if there is a connection to `peer`; False if there is none. Never waits."""
