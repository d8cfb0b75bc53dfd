"""Finds the addresses of members, and tells the transport which nodes to connect to."""

from konik.cluster.config import Config
from konik.cluster.config.address import Address
from konik.cluster.peers.transport import TcpTransport
from konik.cluster.raft.membership import Member, Membership


class AddressBook:
    """The members' addresses, as one node knows them."""

    def __init__(self, config: Config, transport: TcpTransport) -> None:
        self._config, self._transport = config, transport

    def of(self, member: Member) -> tuple[Address | None, Address | None]:
        """Returns a member's peer address and client address.

        They come from its Hello if there is one, otherwise from this node's configuration, otherwise from the
        membership.
        """
        hello, configured = self._transport.hellos.get(member.name), self._config.members.get(member.name)
        # The Hello may come from another node with the member's name. A founder's directory may not be recorded yet.
        if hello is not None and hello.peer_address and member.directory in ("", hello.directory.hex()):
            return _address(hello.peer_address), _address(hello.client_address)
        if configured is not None:
            return configured.peer, configured.client
        return _address(member.peer), _address(member.client)

    def client(self, member: Member) -> Address:
        """Returns a member's client address, which must be known."""
        found = self.of(member)[1]
        assert found is not None, f"the client address of {member.name} is unknown"
        return found

    def on_membership(self, membership: Membership, since: int) -> None:
        """Gives the transport the current membership and the members' addresses.

        With `admit_nodes`, a node without data must be told that the cluster exists (`bootstrap.py`). This node then
        also connects to configured nodes that are not members.
        """
        others = [member for member in membership.members if member.name != self._config.node]
        addresses = {member.name: self.of(member)[0] for member in others}
        if self._config.admit_nodes:
            listed = self._config.members
            configured = {name: member.peer for name, member in listed.items() if name != self._config.node}
            addresses = configured | addresses
        known = {name: to for name, to in addresses.items() if to is not None}
        self._transport.set_membership(membership, since, known)


def _address(text: str) -> Address | None:
    return Address.parse(text) if text else None
