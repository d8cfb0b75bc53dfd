"""Which nodes are told that they were removed, which notices a node believes, and who may return."""

import pytest

from konik.api.pb.routing_pb2 import RetiredMembers, RetireMember
from konik.cluster.raft.membership import Member
from konik.statemachine.partitions import generations
from konik.statemachine.storage import keys
from konik.statemachine.topology import removals
from tests.unit.cluster.maintenance.member_changes import Bench, hello

OLD = b"o" * 16


@pytest.fixture
def bench(clock):
    """The removal of "c" is announced."""
    bench = Bench(clock)
    bench.core.membership = bench.core.membership.including(Member("c", directory=OLD.hex()))
    bench.members.on_membership("abc")
    retired = RetiredMembers(members=[RetireMember(node="c", directory=OLD.hex())])
    bench.state[removals.KEY] = retired.SerializeToString()
    return bench


def remove(bench):
    bench.members.remove("c")
    bench.members.on_membership("ab")


def test_a_node_is_told_only_once_its_removal_is_committed(bench):
    assert bench.members.removed_at(hello("c", OLD)) is None
    remove(bench)
    assert bench.members.removed_at(hello("c", OLD)) is None
    bench.commit()
    assert bench.members.removed_at(hello("c", OLD)) == bench.core.commit


def test_a_lagging_replica_tells_no_node_that_it_has_not_heard_of(bench):
    remove(bench)
    bench.commit()
    assert bench.members.removed_at(hello("c")) is None
    assert bench.members.removed_at(hello("d", OLD)) is None


@pytest.mark.parametrize(
    ("node", "changes", "is_told"),
    [
        ("d", {}, True),
        ("d", {"generation": 1}, False),  # It has rejoined, and a later recovery has left it behind again.
        ("d", {"members_since": 0}, False),  # It has been emptied, and asks to join.
        ("e", {}, False),  # No operator has removed it, and its other replicas may be needed.
    ],
)
def test_a_node_that_a_recovery_left_behind_is_told_once_it_is_removed(bench, node, changes, is_told):
    bench.state[generations.KEY] = keys.number(2)
    retired = RetiredMembers(members=[RetireMember(node="d", directory=removals.before_generation(1))])
    bench.state[removals.KEY] = retired.SerializeToString()
    sent = hello(node, OLD)._replace(**{"members_since": 7, **changes})
    assert (bench.members.removed_at(sent) is not None) == is_told


def test_a_replica_from_before_a_recovery_cannot_stop_a_recovered_node(bench):
    remove(bench)
    bench.commit()
    assert bench.members.removed_at(hello("c", OLD)._replace(generation=1)) is None


def test_a_member_ignores_a_notice_that_its_own_log_disproves(bench):
    assert bench.members.is_member_at(bench.core.commit)
    assert not bench.members.is_member_at(bench.core.commit + 1)


def test_a_removed_node_returns_only_with_a_new_directory_and_need_not_wait(bench):
    remove(bench)
    bench.commit()
    bench.members.on_applicant(hello("c", OLD))
    bench.members.admit()
    assert "on an empty data directory" in bench.refusal("add", "c")
    assert bench.core.membership.names == ("a", "b")
    bench.members.on_applicant(hello("c"))
    bench.members.admit()
    assert bench.core.membership.names == ("a", "b", "c")
