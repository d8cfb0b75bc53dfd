"""The plan for other numbers of replicas, and for nodes that are dead."""

from hypothesis import given, settings
from hypothesis import strategies as st

from konik.api.pb.routing_pb2 import Placement
from konik.cluster.partitions.placement import moves
from konik.cluster.partitions.placement.planner import Move, first_placements, plan, preferred_leaders, stranded
from konik.cluster.raft.membership import Membership
from tests.unit.cluster.partitions.routing_tables import apply, no_zones, table_of


def table(nodes, *placements, dead="", draining="", replicas=0):
    made = table_of(no_zones(nodes), placements, draining)
    made.replicas = replicas
    for node in made.nodes:
        node.dead = node.name in dead
    return made


def required(table):
    return list(plan(table, rebalance=False))


def test_a_new_cluster_has_the_wanted_number_if_it_has_the_nodes():
    assert [len(nodes) for nodes in first_placements(no_zones("abcdef"), 3, 5)] == [0, 5, 5]
    assert [len(nodes) for nodes in first_placements(no_zones("abcd"), 2, 5)] == [0, 4]


def test_the_number_is_raised_and_lowered_without_a_rebalance():
    assert required(table("abcde", "abc", replicas=5)) == [Move(1, "", "d"), Move(1, "", "e")]
    assert required(table("abcde", "abcde", dead="a", replicas=3)) == [Move(1, "a", ""), Move(1, "e", "")]


def test_a_dead_nodes_replica_moves_to_a_live_spare_in_another_zone():
    made = table_of({"a": "x", "b": "y", "c": "z", "d": "y", "e": "x", "f": "x"}, ["abc"])
    made.nodes[0].dead = made.nodes[4].dead = True
    assert required(made) == [Move(1, "a", "f")]


def test_a_recovered_partition_drops_its_dead_nodes_and_is_filled_again():
    made = table("abcde", "abc", dead="bc")
    assert moves.after_recovery(1, made, Membership.of(*"abc")) is None
    made.placements[1].CopyFrom(moves.after_recovery(1, made, Membership.of("a")))
    assert required(made) == [Move(1, "", "d"), Move(1, "", "e")]


def test_a_dead_node_keeps_its_replica_while_there_is_no_spare():
    assert required(table("abc", "abc", dead="a")) == required(table("abcd", "abc", dead="ad")) == []


def test_a_live_node_is_not_drained_while_only_a_dead_one_could_take_over():
    assert required(table("abcd", "abc", dead="d", draining="a")) == []
    assert required(table("abcde", "abc", dead="ade", draining="a")) == [Move(1, "a", "")]


def test_a_partition_without_a_majority_holds_up_no_other():
    made = table("abcde", "abc", "acd", dead="ab")
    assert required(made) == [Move(2, "a", "e")]
    made.placements[1].CopyFrom(Placement(nodes="abc", joining="e", leaving="a"))
    assert moves.start_next(made).partition == 2


def test_a_move_to_a_node_that_has_died_is_reversed():
    made = table("abcde", "abc", dead="ad")
    made.placements[1].CopyFrom(Placement(nodes="abc", joining="d", leaving="a"))
    assert moves.start_next(made).after == Placement(nodes="abc", leaving="d")


def test_a_dead_replica_leaves_instead_of_a_surplus_one_but_not_instead_of_a_draining_one():
    placement = Placement(nodes="abc", leaving="d")
    assert moves.expendable(placement, table("abcd", "abc", dead="a")) == {"a"}
    assert moves.expendable(placement, table("abcd", "abc", dead="a", draining="d")) == {"d"}


def test_a_dead_node_is_no_preferred_leader():
    assert "a" not in preferred_leaders(table("abc", "abc", "abc", dead="a"))


NAMES = "abcdefg"
SOME = st.sets(st.sampled_from(NAMES), max_size=3)


@settings(max_examples=100, deadline=None)
@given(
    placements=st.lists(st.sets(st.sampled_from(NAMES), min_size=1).map(sorted), min_size=1, max_size=4),
    dead=SOME,
    draining=SOME,
    replicas=st.sampled_from((3, 5, 7)),
    rebalance=st.booleans(),
)
def test_no_plan_uses_a_dead_node_or_costs_a_partition_its_majority(placements, dead, draining, replicas, rebalance):
    made = table(NAMES, *placements, dead=dead, draining=sorted(draining), replicas=replicas)
    before = stranded(made)
    for move in list(plan(made, rebalance=rebalance)):
        assert move.joining not in dead | draining and move.partition not in before
        apply(made, move)
        assert stranded(made) <= before or move.leaving in draining
    assert not any(move.partition not in stranded(made) for move in plan(made, rebalance=rebalance))
