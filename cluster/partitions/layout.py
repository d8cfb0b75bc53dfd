"""The data directory, addresses and settings of each partition on a node.

All of them are derived from the node's settings and the partition's number, so a new partition needs no configuration.
Partition 0 keeps the node's own directory and peer address.
"""

import os
import shutil
import stat
import tempfile
from hashlib import blake2b
from pathlib import Path

from konik.cluster.config import Config, ConfigurationError, MemberConfig
from konik.cluster.config.address import PORT_MAX, Address
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE, Routing, holders

PARTITIONS_DIRECTORY = "partitions"
SOCKETS_DIRECTORY = "sockets"

PORT_STEP = 10
"""The distance between a node's peer ports. Ten nodes with consecutive ports can therefore share a machine."""

SOCKET_PATH_BYTES_MAX = 103
"""The longest path of a Unix socket on macOS. Linux allows 107 bytes."""


def data_directory(config: Config, number: int) -> Path:
    return config.data_dir if number == DEFINITIONS else config.data_dir / PARTITIONS_DIRECTORY / str(number)


def stored_partitions(config: Config) -> list[int]:
    """Returns the partitions other than 0 that have a directory on this node, in order."""
    names = names_in(f"{config.data_dir}/{PARTITIONS_DIRECTORY}")
    return sorted(int(name) for name in names if name.isascii() and name.isdigit())


def names_in(directory: Path | str) -> list[str]:
    """Lists a directory that need not exist. The supervisor polls this, and `Path.glob` costs several times as much."""
    try:
        return os.listdir(directory) if os.access(directory, os.F_OK) else []  # Raising costs more than asking.
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return []


def peer_address(node_peer: Address, number: int) -> Address:
    """Returns a partition's address for Raft and for links, on the node with the peer address `node_peer`."""
    port = node_peer.port + number * PORT_STEP
    if port > PORT_MAX:
        raise ConfigurationError(
            f"partition {number} of the node at {node_peer} needs port {port}, but the highest port is {PORT_MAX}: "
            "choose a lower peer port"
        )
    return Address(node_peer.host, port)


def link_socket(config: Config, number: int) -> Path:
    """Returns the Unix socket on which a partition accepts links from this node's other processes."""
    return _sockets_directory(config) / str(number)


def make_sockets_directory(config: Config) -> None:
    """Creates the directory of the Unix sockets, before any process of the node listens.

    A partition trusts the principal that a link names, so only the node's user may enter the directory.

    Raises:
        ConfigurationError: the directory belongs to another user, and cannot be deleted.
    """
    delete_sockets(config)  # A killed node leaves it behind, and its next pod may run under another user id.
    directory = _sockets_directory(config)
    directory.mkdir(mode=0o700, exist_ok=True)
    found = directory.lstat()
    if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.geteuid():
        raise ConfigurationError(f"{directory} is not a directory of this node's user: delete it")
    directory.chmod(0o700)


def delete_sockets(config: Config) -> None:
    """Deletes the directory of the Unix sockets, once no process of the node listens."""
    shutil.rmtree(_sockets_directory(config), ignore_errors=True)


def _sockets_directory(config: Config) -> Path:
    """Returns a directory in `data_dir`, or among the temporary files if that path is too long for a socket."""
    inside = config.data_dir.absolute() / SOCKETS_DIRECTORY
    if len(bytes(inside / "NN")) <= SOCKET_PATH_BYTES_MAX:
        return inside
    return Path(tempfile.gettempdir(), f"konik-{blake2b(bytes(inside), digest_size=8).hexdigest()}")


def known_nodes(config: Config, routing: Routing) -> dict[str, MemberConfig]:
    """Returns the addresses of the nodes in the table and in the settings. The settings take precedence."""
    listed = {
        node.name: MemberConfig(peer=Address.parse(node.peer), client=Address.parse(node.client))
        for node in routing.table.nodes
    }
    return listed | config.members


def partition_config(config: Config, number: int, routing: Routing = SINGLE) -> Config:
    """Returns the settings with which a `Replica` runs one partition of the node that has the settings `config`.

    Each partition has its own cluster id, so a directory or a connection of another partition is refused. `members`
    has the nodes that `routing` places the partition on, or all known nodes if it does not list the partition.
    """
    if number == DEFINITIONS:
        return config
    nodes = known_nodes(config, routing)
    if number in routing.partitions:
        placed = {config.node, *holders(routing.table.placements[number])}
        nodes = {name: node for name, node in nodes.items() if name in placed}
    return config.model_copy(
        update={
            "cluster_id": f"{config.cluster_id}/{number}",
            "data_dir": data_directory(config, number),
            "members": {
                name: MemberConfig(peer=peer_address(node.peer, number), client=node.client)
                for name, node in nodes.items()
            },
            "peer_listen": config.peer_listen and peer_address(config.peer_listen, number),
            "admit_nodes": False,  # The placement decides which nodes are admitted.
            "administrator": None,  # The principals are copied from partition 0.
        }
    )
