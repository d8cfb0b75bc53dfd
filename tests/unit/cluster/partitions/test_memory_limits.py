"""A node is given no replica that exceeds its `memory_bytes`, and keeps those that it has."""

import json

import pytest

from konik.cluster.config import load
from konik.cluster.config.resources import MINIMUM_BYTES
from konik.cluster.data_directory import BootstrapMode
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.partitions import layout
from konik.cluster.partitions.placement import founding, planner
from konik.server.supervisor import memory
from konik.server.supervisor.child import encode_settings
from konik.statemachine.topology import routing

MEMBERS = {
    name: {"peer": f"localhost:{3000 + number}", "client": f"localhost:{2000 + number}"}
    for number, name in enumerate("abcde")
}


def configure(tmp_path, **settings):
    return load(cluster_id="c", node="a", data_dir=tmp_path, members=MEMBERS, **settings)


@pytest.mark.parametrize(("given", "replicas"), [(None, None), ("384MiB", 1), ("1152MiB", 2), ("2GiB", 4)])
def test_a_child_knows_the_limit_of_its_node(tmp_path, given, replicas):
    config = configure(tmp_path, memory_bytes=given)
    assert config.replicas_max == load(**json.loads(encode_settings(config))).replicas_max == replicas


def test_the_shares_of_the_accepted_replicas_fit(tmp_path):
    config = configure(tmp_path, memory_bytes="4GiB")
    assert memory.share(config) == config.memory_bytes
    for number in range(1, config.replicas_max):
        layout.data_directory(config, number).mkdir(parents=True)
        assert MINIMUM_BYTES <= memory.share(config) <= config.memory_bytes / (number + 2)


def test_a_cluster_that_would_not_fit_is_not_founded(tmp_path):
    with pytest.raises(DirectoryRefused, match="cannot found a cluster of 7 partitions.*at least 2304 MiB"):
        founding.make_node_directory(configure(tmp_path, partitions=7, memory_bytes="2GiB"), BootstrapMode.TOGETHER)
    founding.make_node_directory(configure(tmp_path, partitions=6, memory_bytes="2GiB"), BootstrapMode.TOGETHER)


def test_no_replica_moves_to_a_node_without_memory_for_it():
    table = routing.even([[], *[list("abc")] * 4])
    for name, most in {"a": 2, "b": 0, "c": 0, "d": 2, "e": 3}.items():
        table.nodes.add(name=name, dead=name == "c", replicas_max=most)
    moves = list(planner.plan(table, rebalance=True))
    assert sorted(move.joining for move in moves) == ["d", "e", "e"] and {move.leaving for move in moves} == {"c"}
