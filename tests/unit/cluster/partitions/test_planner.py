from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from konik.cluster.partitions.placement.planner import Move, first_placements, plan, preferred_leaders
from tests.unit.cluster.partitions.routing_tables import apply, no_zones, table_of


def test_a_new_cluster_of_up_to_three_nodes_has_every_partition_everywhere():
    assert first_placements(no_zones("a"), 2) == [[], ["a"]]
    assert first_placements(no_zones("abc"), 3) == [[], ["a", "b", "c"], ["a", "b", "c"]]


def test_a_new_cluster_puts_each_replica_in_another_zone():
    zones = dict(zip("abcdef", "xxyyzz", strict=True))
    placements = first_placements(zones, 5)[1:]
    assert all(sorted(zones[name] for name in nodes) == ["x", "y", "z"] for nodes in placements)
    assert set(Counter(name for nodes in placements for name in nodes).values()) == {2}


def test_new_nodes_get_replicas_only_from_a_rebalance():
    table = table_of(no_zones("abcde"), ["abc"] * 5)
    assert list(plan(table, rebalance=False)) == []
    assert Counter(move.joining for move in plan(table, rebalance=True)) == {"d": 3, "e": 3}


def test_missing_replicas_are_added_and_surplus_ones_removed_without_a_rebalance():
    assert list(plan(table_of(no_zones("abc"), ["a"]), rebalance=False)) == [Move(1, "", "b"), Move(1, "", "c")]
    surplus = table_of(dict(zip("abcd", "xxyz", strict=True)), ["abcd"])
    assert list(plan(surplus, rebalance=False)) == [Move(1, "b", "")]


def test_a_draining_node_is_replaced_if_another_node_is_left():
    assert list(plan(table_of(no_zones("abcd"), ["abc"], draining="b"), rebalance=False)) == [Move(1, "b", "d")]
    assert list(plan(table_of(no_zones("abc"), ["abc"], draining="b"), rebalance=False)) == [Move(1, "b", "")]


def test_the_last_replica_is_never_removed():
    assert list(plan(table_of(no_zones("a"), ["a"], draining="a"), rebalance=True)) == []


def test_a_move_in_progress_is_not_planned_again():
    table = table_of(no_zones("abcd"), ["abc"], draining="b")
    table.placements[1].leaving, table.placements[1].joining = "b", "d"
    assert list(plan(table, rebalance=True)) == []


@settings(max_examples=40, derandomize=True, deadline=None)
@given(
    st.lists(st.sampled_from(["", "x", "y", "z"]), min_size=7, max_size=7),
    st.lists(st.sets(st.sampled_from("abcdefg"), min_size=1, max_size=5), max_size=6),
    st.sets(st.sampled_from("abcdefg"), max_size=6),
)
def test_a_plan_is_carried_out_as_shown_and_uses_as_many_zones_as_possible(zones, placements, draining):
    zones = dict(zip("abcdefg", zones, strict=True))
    table, left = table_of(zones, placements, draining), zones.keys() - draining
    for move in list(plan(table, rebalance=True)):
        assert next(plan(table, rebalance=True)) == move
        apply(table, move)
        assert table.placements[move.partition].nodes
    for placement in table.placements[1:]:
        assert set(placement.nodes) <= left
        assert len(placement.nodes) == min(3, len(left))
        assert len({zones[name] or name for name in placement.nodes}) == min(3, len({zones[n] or n for n in left}))


@pytest.mark.parametrize(("nodes", "partitions"), [("a", 3), ("abc", 3), ("abc", 8), ("abcde", 4), ("abcdefg", 15)])
def test_leaders_are_spread_evenly(nodes, partitions):
    placements = first_placements(no_zones(nodes), partitions)
    leaders = preferred_leaders(table_of(no_zones(nodes), placements[1:]))
    assert all(leader in holders for leader, holders in zip(leaders[1:], placements[1:], strict=True))
    counts = [leaders.count(name) for name in nodes]
    assert max(counts) - min(counts) <= 1


def test_a_node_without_other_replicas_leads_partition_0():
    assert preferred_leaders(table_of(no_zones("abcd"), ["abc"] * 3))[0] == "d"


def test_a_draining_node_leads_nothing():
    assert "a" not in preferred_leaders(table_of(no_zones("abc"), ["abc"] * 3, draining="a"))
