"""A founder that is bootstrapped again after losing its disk is refused, even by a node that never met it."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.sim.founders import FOREVER, Founders, core


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Founders]:
    cluster = Founders(tmp_path)
    yield cluster
    for node in cluster.running():
        node.crash()


@pytest.mark.parametrize("leader", ["A", "B"], ids=["its_vote", "its_acknowledgements"])
def test_a_founder_that_is_bootstrapped_again_does_not_count_for_a_node_that_never_met_it(
    leader: str, cluster: Founders
) -> None:
    a, b, c = cluster.nodes
    cluster.network.block([("B", "C"), ("C", "B")], FOREVER)
    a.start()
    b.start()
    cluster.make_leader(a)
    c.start()
    cluster.let_time_pass()
    cluster.agree(a, b, c)
    cluster.make_leader(cluster.node(leader))
    cluster.agree(a, b)
    assert "C" not in b.met

    cluster.bootstrap_again(c)
    a.crash()
    cluster.network.heal()
    cluster.let_time_pass()
    assert cluster.leaders() == [], "a node that has lost its votes and entries was counted"

    a.start()
    cluster.wait(lambda: len(cluster.leaders()) == 1, "the other two elect a leader")
    cluster.agree(a, b)


def test_the_last_intact_node_does_not_follow_nodes_that_were_bootstrapped_again(cluster: Founders) -> None:
    """That holds even if one of them was removed from its membership before."""
    a, b, c = cluster.nodes
    for node in cluster.nodes:
        node.start()
    cluster.make_leader(b)
    cluster.let_time_pass()
    cluster.wait(lambda: b.services is not None and b.services.maintenance.members.remove("C"), "C is removed")
    c.crash()
    cluster.agree(a, b)
    b.crash()
    cluster.bootstrap_again(a)
    cluster.bootstrap_again(c)
    for _ in range(6):  # Each term extends their log, and raises the index of their membership.
        for node in (a, c):
            node.crash()
            node.start()
        cluster.let_time_pass()
    cluster.make_leader(c)

    b.start()
    assert core(b).membership_since < core(c).membership_since, "their membership is the newer one"
    cluster.let_time_pass()
    assert core(b).leader is None


def test_the_founders_directories_are_recorded_once(cluster: Founders) -> None:
    a, b, c = cluster.nodes
    a.start()
    b.start()
    cluster.let_time_pass()
    assert [member.name for member in core(a).membership.unnamed] == ["C"]
    c.start()
    cluster.let_time_pass()
    named, since = core(a).membership, core(a).membership_since
    assert {member.name: member.directory for member in named.members} == {
        node.name: node.identity.hex() for node in cluster.nodes
    }
    cluster.let_time_pass()
    for node in cluster.nodes:
        node.crash()
        node.start()
    cluster.let_time_pass()
    for node in cluster.nodes:
        assert core(node).membership == named and core(node).membership_since == since and core(node).is_voter
