"""Links with a bandwidth or a long round trip slow the Raft group down, and do not stop it."""

import pytest

from konik.cluster.raft.ready import Settings
from konik.cluster.raft.roles import Role
from tests.sim.network import Conditions
from tests.sim.raft_cluster import Cluster

MEGABIT = 125_000


def started(history, conditions):
    cluster = Cluster(history)
    cluster.is_faulty, cluster.settings, cluster.network.conditions = False, Settings(), conditions
    for node in cluster.nodes.values():
        node.start()
    return cluster


def leader_of(cluster):
    [driver] = [node.driver for node in cluster.nodes.values() if node.driver and node.driver.core.role is Role.LEADER]
    return driver


def loaded(history):
    """Returns a cluster whose links will carry large entries for 7 s, and its leader."""
    cluster = started(history, Conditions(delay=0.03, bytes_per_s=5 * MEGABIT))
    cluster.world.run(3)
    for _ in range(5):
        leader_of(cluster).propose(b"x" * 900_000)
    return cluster, leader_of(cluster)


@pytest.mark.parametrize("history", range(4))
def test_large_entries_cause_no_election(history):
    cluster, leader = loaded(history)
    term, last = leader.core.term, leader.core.log.last
    cluster.world.run(15)
    assert {(node.driver.core.term, node.driver.core.commit) for node in cluster.nodes.values()} == {(term, last)}


@pytest.mark.parametrize("history", range(2))
def test_a_leader_is_replaced_when_its_bytes_stop(history):
    cluster, leader = loaded(history)
    cluster.world.run(3.5)
    me = leader.core.me
    cluster.network.block([pair for name in cluster.names for pair in ((me, name), (name, me))], 60)
    cluster.world.run(5.5)
    assert leader_of(cluster) is not leader


@pytest.mark.parametrize("history", range(2))
def test_timeouts_grow_until_a_term_commits(history):
    cluster = started(history, Conditions(delay=0.005))
    send = cluster.network.send
    cluster.network.send = lambda *frame: bool(cluster.world.after(0.2, lambda: send(*frame))) or True
    cluster.world.run(20)
    assert all(node.driver.core.commit for node in cluster.nodes.values())
