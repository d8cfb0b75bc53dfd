"""What a replica knows about the members of its partition: their addresses, and which of their processes answer."""

from collections.abc import Callable

from konik.cluster.clock import Clock
from konik.cluster.config.address import Address
from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Peer
from konik.cluster.raft.membership import Member

SILENT_SECONDS_MAX = 1.0
"""A peer that has not answered the leader for this long counts as unreachable, even if its connection is up."""


class MemberView:
    """Combines Raft's membership with the connections to the members."""

    def __init__(
        self,
        node: str,
        own: Peer,
        driver: Driver,
        clock: Clock,
        peer: Callable[[str], Peer | None],
        client_address: Callable[[Member], Address],
    ) -> None:
        """`own` is this replica's process. `peer(name)` returns the process of a member if it is connected."""
        self.node, self.peer = node, peer
        self._own, self._driver, self._clock, self._client_address = own, driver, clock, client_address
        self.addresses: dict[str, Address] = {}
        """The client address of each voter, as of the last call of `note_addresses`."""

    def peers(self) -> tuple[str, ...]:
        return self._driver.core.peers

    def voters(self) -> tuple[str, ...]:
        return self._driver.core.membership.voters

    def nodes_in_reach(self) -> int:
        """Returns how many members this replica is connected to, itself included."""
        return 1 + sum(self.peer(name) is not None for name in self.peers())

    def round_trip(self, name: str) -> float:
        """Returns the seconds that a peer takes to answer a heartbeat, or 0 if this replica is not the leader."""
        follower = self._driver.core.progress.get(name)
        return 0.0 if follower is None else follower.round_trip

    def note_addresses(self) -> None:
        """Reads the addresses again. A new membership or a new connection may have changed them."""
        members = self._driver.core.membership.members
        self.addresses = {member.name: self._client_address(member) for member in members if member.votes}

    def processes(self) -> dict[str, Peer | None]:
        """Returns the process of each member, or None for a member that does not answer this leader.

        A member that has not answered in this term is None too, because its connection may still belong to an earlier
        process.
        """
        now, progress = self._clock.monotonic(), self._driver.core.progress
        found: dict[str, Peer | None] = {self.node: self._own}
        for name in self.peers():
            follower = progress.get(name)
            # A new leader presets `heard` for every peer, so only `match` shows that the peer has answered in this
            # term.
            answers = follower is not None and follower.match > 0 and now - follower.heard <= SILENT_SECONDS_MAX
            found[name] = self.peer(name) if answers else None
        return found
