"""How many further node failures a cluster survives now."""

from konik.sdk.admin.status import ClusterStatus, MemberStatus


def failures_survived(status: ClusterStatus) -> int:
    """Returns how many more nodes may fail, whichever they are, before a partition loses its majority.

    The number is negative if no majority of a partition answers. It may still serve other callers.
    """
    return min(_spare_votes(status.partition(number)) for number in range(max(len(status.partitions), 1)))


def describe(status: ClusterStatus) -> str:
    """Returns `failures_survived` as a sentence."""
    count = failures_survived(status)
    if count < 0:
        return f"No majority of {'a partition' if status.partitions else 'the cluster'} can be reached from here."
    if count == 0:
        return "The cluster survives no further node failure."
    return f"The cluster survives the failure of any {'one node' if count == 1 else f'{count} nodes'}."


def _spare_votes(partition: ClusterStatus) -> int:
    """Counts by the partition's own Raft membership. It differs from the placement while a replica moves or rejoins."""
    latest = max(partition.reachable, key=lambda answer: (answer.term, answer.commit_index), default=None)
    if latest is None:  # The client reaches none of the replicas, and has at most the word of other nodes.
        voters = [member.node for member in partition.members]
    else:
        voters = [member.node for member in latest.members if member.votes]
    placed = {member.node: member for member in partition.members}
    # The status has no answer from either end of a move while the placement does not list it.
    connected = {member.node for member in (latest.members if latest else ()) if member.connected}
    able = [name for name in voters if (_can_vote(placed[name]) if name in placed else name in connected)]
    if latest is not None and latest.leader == latest.node:  # A node that the leader refuses still answers the client.
        able = [name for name in able if name in connected]
    return len(able) - (len(voters) // 2 + 1)


def _can_vote(replica: MemberStatus) -> bool:
    """A replica that has lost its directory answers too, but is not the voter of that name."""
    if replica.answer is None:
        return replica.role is not None
    return any(member.node == replica.node and member.votes for member in replica.answer.members)
