"""Compares the status answers of nodes: whether they come from one cluster, and which of them is the latest."""

from collections.abc import Iterable

from konik.api.pb.cluster_pb2 import LEADER, Member, NodeStatus


def is_same_cluster(one: NodeStatus, other: NodeStatus) -> bool:
    """Two clusters may have the same id and the same node names, so they must also have a member in common."""
    if one.cluster_id and other.cluster_id and one.cluster_id != other.cluster_id:
        return False
    pairs = ((ours, theirs) for ours in one.members for theirs in other.members if ours.node == theirs.node)
    return one is other or any(_is_same_member(*pair) for pair in pairs)


def _is_same_member(one: Member, other: Member) -> bool:
    """A node that is still joining reports no directories."""
    return one.directory == other.directory if one.directory and other.directory else one.address == other.address


def is_empty(answer: NodeStatus) -> bool:
    """Whether the replica knows of no committed entry."""
    return not (answer.commit_index or answer.applied_index or answer.role == LEADER)


def latest(answers: Iterable[NodeStatus]) -> NodeStatus:
    """Returns the answer with the newest membership. That of a removed node ends at its removal."""

    def recency(answer: NodeStatus) -> tuple[bool, int, int, bool]:
        return not is_empty(answer), answer.term, answer.commit_index, answer.role == LEADER

    return max(answers, key=recency, default=NodeStatus())


def votes_in(answer: NodeStatus, node: str) -> bool:
    """Whether the answer lists the node as a voter."""
    return any(member.node == node and member.votes for member in answer.members)
