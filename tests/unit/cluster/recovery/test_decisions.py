"""Which replica survives a recovery, when one is refused, and what the decision means for each replica."""

import pytest

from konik.api.pb.forks_pb2 import SplitPlan, SplitRecord
from konik.api.pb.recovery_pb2 import PartitionRecovery, SurvivingReplica
from konik.api.pb.splits_pb2 import Split
from konik.cluster.consensus.network import Hello
from konik.cluster.peers.fence import HELD_FRAMES_MAX, Fence, other_generation
from konik.cluster.raft.membership import Membership
from konik.cluster.recovery import decisions
from konik.cluster.recovery.decisions import Verdict
from konik.statemachine.limits import RECOVERY_TERMS_MIN
from konik.statemachine.topology import routing, slots

CLUSTER = b"c" * 16
TWO = routing.Routing(routing.even([[], list("abcde")]))
HALF = slots.COUNT // 2
NONE = PartitionRecovery()


def replica(node, last_term=3, last_index=100, **fields):
    given = {"has_data": True, "term": last_term, "voters": list("abcde"), "slots": HALF} | fields
    return SurvivingReplica(node=node, directory=node.encode(), last_term=last_term, last_index=last_index, **given)


def plan(*replicas, before=NONE, split=None):
    return decisions.plan(1, replicas, [], TWO, before, split)


def hello(node="a", generation=0, members_since=5):
    return Hello(1, CLUSTER, node, node.encode(), b"", 1, "", 1, "", False, members_since, generation=generation)


@pytest.mark.parametrize(
    "worse",
    [
        replica("e", last_index=99),
        replica("e", last_term=2, last_index=500),
        replica("e", last_term=9, last_index=500, has_data=False),
    ],
)
def test_the_survivor_is_the_replica_that_would_win_an_election(worse):
    for planned in (plan(replica("a"), worse), plan(worse, replica("a"))):
        assert planned.replicas[0].node == "a" and not planned.obstacle


def test_a_later_generation_beats_any_log_of_an_earlier_one():
    assert plan(replica("a", generation=1), replica("b", 9, 500)).replicas[0].node == "a"


def test_a_recovery_passes_every_term_index_and_generation_that_was_used():
    before = PartitionRecovery(generation=2, term=7_000_000)
    decided = decisions.decide(CLUSTER, 1, plan(replica("a"), replica("b", 2, 500), before=before), before)
    assert (decided.node, decided.generation) == ("a", 3)
    assert decided.term >= before.term + RECOVERY_TERMS_MIN and decided.index > 501


def splitting(phase):
    table = routing.even([[], ["a"], ["a"], ["a"]])
    return SplitRecord(plan=SplitPlan(parent=1, table=table), progress=Split(phase=phase))


@pytest.mark.parametrize(
    ("planned", "words"),
    [
        (plan(), "restore a backup"),
        (plan(replica("a", has_data=False)), "restore a backup"),
        (plan(*map(replica, "abc")), "a, b, c are a majority"),
        (plan(replica("a", slots=slots.COUNT)), "has missed a split"),
        (plan(replica("a"), split=splitting(Split.PREPARING)), "may have completed it"),
        (plan(replica("a", is_splitting=True)), "may have completed it"),
        (plan(replica("a"), replica("b", shares_process=True)), "process on b"),
    ],
)
def test_a_recovery_that_is_impossible_or_needless_is_refused(planned, words):
    assert words in planned.obstacle


def test_a_parent_that_has_forked_or_rolled_back_can_be_recovered():
    assert not plan(replica("a", slots=HALF // 2), split=splitting(Split.PREPARING)).obstacle
    assert not plan(replica("a"), split=splitting(Split.ROLLED_BACK)).obstacle


def test_superseded_replicas_can_be_recovered_from_if_the_survivor_has_failed():
    superseded = [replica(node, leader="a") for node in "abc"]
    assert plan(*superseded).leader == "a"
    planned = plan(*superseded, before=PartitionRecovery(generation=1))
    assert not planned.leader and not planned.obstacle


def test_the_fingerprint_changes_with_the_logs_but_not_with_an_election():
    seen = plan(replica("a")).fingerprint
    assert plan(replica("a", term=4), replica("b", has_data=False)).fingerprint == seen
    assert seen not in (plan(replica("a", last_index=101)).fingerprint, plan(*map(replica, "ab")).fingerprint)


@pytest.mark.parametrize(
    ("of", "cluster", "expected"),
    [
        (hello("a"), CLUSTER, Verdict.SURVIVOR),
        (hello("a")._replace(directory=b"another"), CLUSTER, Verdict.SUPERSEDED),
        (hello("b"), CLUSTER, Verdict.SUPERSEDED),
        (hello("a", generation=1), CLUSTER, Verdict.CURRENT),
        (hello("b", members_since=0), CLUSTER, Verdict.CURRENT),
        (hello("b"), b"a restored cluster", Verdict.CURRENT),
    ],
)
def test_each_replica_learns_its_part(of, cluster, expected):
    latest = PartitionRecovery(cluster_hash=CLUSTER, generation=1, node="a", directory=b"a")
    assert decisions.verdict(cluster, of, latest) is expected


def test_only_all_other_members_can_vouch_for_a_replica():
    members = Membership.of(*"abc")
    assert decisions.is_vouched_for("a", members, "bc".__contains__)
    assert not decisions.is_vouched_for("a", members, "b".__contains__)
    assert not decisions.is_vouched_for("a", Membership.of("a"), "".__contains__)


def test_generations_do_not_connect_unless_one_side_is_empty():
    old, new = hello("a"), hello("b", generation=1)
    assert "on a is from before" in other_generation(old, new) == other_generation(new, old)
    assert other_generation(new, hello("a", members_since=0)) is None is other_generation(new, new)


def test_a_fence_delays_frames_in_order_and_within_a_limit():
    delivered, disconnected = [], []
    fence = Fence(lambda *frame: delivered.append(frame), lambda peer, _: disconnected.append(peer))
    fence.close()
    for number in range(HELD_FRAMES_MAX + 1):
        fence.on_frame("a", (number,))
    fence.on_frame("b", (1,))
    fence.on_frame("b", (2,))
    assert (delivered, disconnected) == ([], ["a"])
    fence.forget("a")
    fence.open()
    fence.on_frame("b", (3,))
    assert delivered == [("b", (1,)), ("b", (2,)), ("b", (3,))]
