"""The cluster's membership: its value, its encoding in an entry, and which changes are allowed.

A membership takes effect as soon as its entry is in a replica's log, committed or not, and is reverted if that entry is
truncated (Raft §6). Consecutive memberships differ by at most one voter, so any majority of one overlaps any majority
of the next (thesis §4.1).

A member is a name together with a data directory, because the directory stores its votes and acknowledgements. A node
that has lost its directory is therefore a new member with the same name: the old one is removed and the new one added.
The *founders* are the initial members. Their directories are unknown at bootstrap, and are added to the membership once
they have connected.
"""

import json
from itertools import pairwise
from typing import NamedTuple, override

from konik.cluster.raft.invariant import BrokenInvariant

FOUNDER = ("",)
"""The directory of a founder in a membership that does not name it yet."""

PREFIX = b"\xc1"
"""The first byte of a membership entry. All other entries are msgpack, which never uses this byte."""


class Member(NamedTuple):
    """One member, and where it can be reached."""

    name: str
    votes: bool = True  # False: a learner, which receives the log but is not part of any quorum
    directory: str = ""  # the id of its data directory, in hexadecimal; "": a founder's, not known yet
    peer: str = ""  # HOST:PORT for other members; "": see their configurations
    client: str = ""  # HOST:PORT for clients

    def is_still(self, was: Member) -> bool:
        """Whether this is the same member as `was` in an earlier membership, which requires the same directory.

        A voting founder also remains the same member when its directory is first recorded.
        """
        return self.directory == was.directory or (self.votes and not was.directory)


class Membership(NamedTuple):
    """The members of a cluster, sorted by name."""

    members: tuple[Member, ...]

    @classmethod
    def of(cls, *names: str) -> Membership:
        """A membership of founders with these names."""
        return cls(tuple(map(Member, sorted(names))))

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(member.name for member in self.members)

    @property
    def voters(self) -> tuple[str, ...]:
        """The names of the members that have a vote."""
        return tuple([member.name for member in self.members if member.votes])

    @property
    def unnamed(self) -> tuple[Member, ...]:
        """The founders whose directories are not recorded yet."""
        return tuple(member for member in self.members if not member.directory)

    @override
    def __str__(self) -> str:
        """The names, those of learners in brackets."""
        return " ".join(member.name if member.votes else f"({member.name})" for member in self.members)

    def get(self, name: str) -> Member | None:
        """The member of that name, or None."""
        return next((member for member in self.members if member.name == name), None)

    def including(self, member: Member) -> Membership:
        """This membership with `member`, which replaces any member of the same name."""
        return Membership(tuple(sorted((*self.excluding(member.name).members, member))))

    def excluding(self, name: str) -> Membership:
        """This membership without the named member."""
        return Membership(tuple(member for member in self.members if member.name != name))

    def may_follow(self, before: Membership) -> bool:
        """Whether this membership may follow `before`: it adds or removes at most one voter.

        A voter with the same name but a different directory is a different voter.
        """
        both = ((member, before.get(member.name)) for member in self.members)
        still = [now.name for now, was in both if was is not None and now.votes and was.votes and now.is_still(was)]
        changed = [name for name in (*self.voters, *before.voters) if name not in still]  # removed and added voters
        return len(changed) <= 1 and bool(self.voters)

    def pack(self) -> bytes:
        """Encode the membership as the data of an entry."""
        return PREFIX + json.dumps(self.members, separators=(",", ":")).encode()


def is_membership(data: bytes) -> bool:
    """Whether an entry with this data holds a membership."""
    return data[:1] == PREFIX


def unpack(data: bytes) -> Membership:
    """Decode the membership in an entry's data. Raises BrokenInvariant if the data is not one."""
    try:
        members = tuple(Member(*fields) for fields in json.loads(data[len(PREFIX) :]))
    except (ValueError, TypeError) as error:
        raise BrokenInvariant(f"{data!r:.200} is not a list of members: {error}") from None
    if not members or any(one.name >= next_one.name for one, next_one in pairwise(members)):
        raise BrokenInvariant(f"{members} is not a list of members sorted by name")
    return Membership(members)
