from konik.api.pb.routing_pb2 import ClusterNode, Placement, RoutingTable
from konik.cluster.partitions.placement import moves
from konik.cluster.partitions.placement.preference import RETURN_SECONDS, STEADY_SECONDS, TransferTimer
from konik.cluster.raft.membership import Member, Membership


def table_of(*placements, draining="", rebalancing=False):
    nodes = [ClusterNode(name=name) for name in "abcd"]
    return RoutingTable(
        nodes=nodes, placements=[Placement(), *placements], draining=list(draining), rebalancing=rebalancing
    )


def on(nodes, **move):
    return Placement(nodes=list(nodes), **move)


def test_a_replica_serves_until_its_successor_votes_and_is_kept_until_it_has_left_the_group():
    started = moves.start_next(table_of(on("abc"), draining="c")).after
    assert started == on("abc", joining="d", leaving="c")
    assert moves.advanced(started, Membership.of(*"abc")) is None
    assert moves.advanced(started, Membership.of(*"abc").including(Member("d", votes=False))) is None
    switched = moves.advanced(started, Membership.of(*"abcd"))
    assert switched == on("abd", leaving="c")
    assert moves.advanced(switched, Membership.of(*"abcd")) is None
    assert moves.advanced(switched, Membership.of(*"abd")) == on("abd")


def test_a_replica_without_a_successor_stops_serving_at_once():
    assert moves.start_next(table_of(on("abc"), draining="cd")).after == on("ab", leaving="c")


def test_no_move_starts_during_another_one_or_during_the_founding():
    assert moves.start_next(table_of(on("abc"), on("abc"), rebalancing=True)) is not None
    assert moves.start_next(table_of(on("abc"), on("abc"), on("ab", joining="c"), rebalancing=True)) is None
    assert moves.start_next(table_of(on("abc"), on("abc", founding=True), rebalancing=True)) is None


def test_a_move_to_a_node_that_is_being_removed_is_reversed():
    cancelled = moves.start_next(table_of(on("abc", joining="d", leaving="c"), draining="d")).after
    assert cancelled == on("abc", leaving="d")


def test_leadership_goes_to_a_process_that_has_been_ready_without_a_break():
    timer = TransferTimer()
    assert not timer.is_due(b"first", 0)
    assert not timer.is_due(None, 1)
    assert not timer.is_due(b"first", STEADY_SECONDS)
    assert not timer.is_due(b"second", 2 * STEADY_SECONDS)
    assert timer.is_due(b"second", 3 * STEADY_SECONDS)
    assert not timer.is_due(b"second", 3 * STEADY_SECONDS + 1)


def test_leadership_that_was_moved_away_from_a_running_process_returns_only_much_later():
    timer = TransferTimer()
    timer.on_preferred_leading(b"process")
    assert not timer.is_due(b"process", 0)
    assert not timer.is_due(b"process", RETURN_SECONDS - 1)
    assert timer.is_due(b"process", RETURN_SECONDS)


def test_only_an_unhealthy_draining_replica_takes_the_turn_of_a_healthy_one():
    blocked = on("ac", leaving="b")
    assert moves.unblocked(blocked, "bc", set("ab").__contains__) == on("ab", leaving="c")
    assert moves.unblocked(blocked, "b", set("ab").__contains__) is None
    assert moves.unblocked(blocked, "bc", set("abc").__contains__) is None
    assert moves.unblocked(blocked, "bc", set("a").__contains__) is None


def test_each_further_outage_of_the_preferred_node_doubles_the_wait():
    timer = TransferTimer()
    for now, wait in (0, STEADY_SECONDS), (100, 2 * STEADY_SECONDS), (200, 4 * STEADY_SECONDS), (900, STEADY_SECONDS):
        timer.on_preferred_leading(b"process")
        timer.on_outage(now)
        assert [timer.is_due(b"process", now + each) for each in (0, wait - 1, wait)] == [False, False, True]
