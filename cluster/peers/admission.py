"""Peer admission: decides from a peer's Hello whether to accept its connection, and whether it is a member.

This node's membership may be outdated. It therefore also accepts an unknown peer that has a newer membership, so that
it can learn that membership. Such a peer's votes and acknowledgements must not count, because they could be mistaken
for those of another member with the same name.

A node whose directory was created again with --bootstrap is not accepted in this way. Its newer membership could come
from nodes that have all lost their data, and the last node that still has the data must not follow them.
"""

from enum import Enum
from typing import Final

from konik.cluster.consensus.network import PROTOCOL_OLDEST, Frame, Hello
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import AppendAnswer, HeartbeatAnswer, VoteAnswer

ANSWERS = (AppendAnswer, HeartbeatAnswer, VoteAnswer)

PREVIOUS_RELEASE: Final = "0.8.0"
"""The only earlier release that can share a cluster with this one. Its peer protocol is `PROTOCOL_OLDEST`."""


class Admission(Enum):
    """The basis on which a connected peer was accepted."""

    MEMBER = "member"
    """A member in this node's membership."""
    AHEAD = "ahead"
    """Not in this node's membership, but it has a newer one."""


class NotAMember(Exception):
    """The peer is refused because it is not a member. The message adds what an operator of partition 0 can do."""

    def __init__(self, reason: str, advice: str = "") -> None:
        super().__init__(f"{reason}. {advice}" if advice else reason)
        self.reason = reason


def admit(hello: Hello, membership: Membership, since: int, recorded: bytes | None) -> Admission:
    """Decide the admission of the peer that sent `hello`. Raises NotAMember if it must be refused.

    `membership` is this node's membership, which took effect at index `since`. `recorded` is the data directory that
    the founder with the peer's name had when it first connected.
    """
    member = membership.get(hello.node)
    if member is not None:
        if member.directory:
            same = member.directory == hello.directory.hex()
        else:
            # The membership does not name a founder's directory at first, so the one from its first connection counts.
            same = hello.founder and recorded in (None, hello.directory)
        if same:
            return Admission.MEMBER
    is_bootstrapped_again = hello.founder and (member is not None or recorded != hello.directory)
    if hello.members_since > since and not is_bootstrapped_again:
        return Admission.AHEAD
    if member is None or not hello.founder:
        raise NotAMember(
            f"{hello.node} is not a member{'' if member is None else ' with its current data directory'}",
            f"Unless admit_nodes is set, add it with `konik member add {hello.node}`",
        )
    raise NotAMember(
        f"{hello.node} has another data directory than before, so it has lost its votes and its part of the log",
        f"Start it with --join on an empty one, then add it with `konik member add {hello.node}`",
    )


def counts(frame: Frame, admission: Admission) -> bool:
    """Whether to accept this frame from a peer. Votes and acknowledgements count only from members."""
    return admission is Admission.MEMBER or not isinstance(frame, ANSWERS)


def is_too_old(hello: Hello) -> bool:
    """Whether the peer runs a release before the previous one, and must be refused."""
    return hello.version < PROTOCOL_OLDEST


def too_old(node: str) -> str:
    """Returns the message about a node for which `is_too_old` holds."""
    return (
        f"{node} runs a release before {PREVIOUS_RELEASE}, so upgraded nodes refuse it. Either stop all nodes and "
        f"start them with the new release, or first upgrade all nodes to {PREVIOUS_RELEASE}, one at a time. "
        "See docs/operations/upgrading.md"
    )
