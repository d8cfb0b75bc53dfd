import os

import pytest

from konik.cluster.config import ConfigurationError, load
from konik.cluster.config.address import Address
from konik.cluster.partitions import layout
from konik.statemachine.topology import routing


def settings(data_dir):
    members = {
        name: {"peer": f"127.0.0.1:{3000 + n}", "client": f"127.0.0.1:{2000 + n}"} for n, name in enumerate("abc")
    }
    return load(cluster_id="test", node="a", data_dir=data_dir, members=members, peer_listen="127.0.0.2:5000")


def test_partition_0_runs_with_the_settings_of_its_node(tmp_path):
    config = settings(tmp_path)
    assert layout.partition_config(config, 0) is config


def test_another_partition_has_its_own_directory_ports_and_cluster_id(tmp_path):
    config, table = settings(tmp_path), routing.even([[], ["a", "c", "d"]])
    table.nodes.add(name="c", peer="127.0.0.1:9", client="127.0.0.1:9")
    table.nodes.add(name="d", peer="127.0.0.1:3003", client="127.0.0.1:2003")
    derived = layout.partition_config(config, 1, routing.Routing(table))
    assert derived.data_dir == tmp_path / "partitions" / "1"
    assert derived.cluster_bytes != config.cluster_bytes
    assert derived.peer_listen == Address("127.0.0.2", 5010)
    assert {name: member.peer.port for name, member in derived.members.items()} == {"a": 3010, "c": 3012, "d": 3013}


def test_ten_nodes_with_consecutive_ports_share_no_port():
    ports = [
        layout.peer_address(Address("localhost", 3000 + node), number).port
        for node in range(10)
        for number in range(routing.PARTITIONS_MAX)
    ]
    assert len(set(ports)) == len(ports)


def test_a_port_above_the_highest_is_refused():
    with pytest.raises(ConfigurationError, match="choose a lower peer port"):
        layout.peer_address(Address("localhost", 65_530), 1)


def test_a_long_data_directory_still_has_a_short_socket(tmp_path):
    one, other = (layout.link_socket(settings(tmp_path / (letter * 120)), 63) for letter in "xy")
    assert one != other
    assert len(bytes(one)) <= layout.SOCKET_PATH_BYTES_MAX


def test_the_sockets_of_a_node_that_was_killed_under_another_user_id_are_replaced(tmp_path):
    config = settings(tmp_path)
    layout.make_sockets_directory(config)
    (socket := layout.link_socket(config, 0)).touch()
    if os.geteuid() == 0:
        os.chown(socket.parent, 10001, -1)
    layout.make_sockets_directory(config)
    assert socket.parent.stat().st_uid == os.geteuid() and not socket.exists()
    layout.delete_sockets(config)
