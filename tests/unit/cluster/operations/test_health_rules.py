"""Which problems follow from the facts of a cluster, and which states are healthy."""

import pytest

from konik.api.pb.splits_pb2 import Split
from tests.unit.cluster.operations.surveys import DAY_MS, NOW_MS, Sketch


@pytest.fixture
def cluster():
    sketch = Sketch()
    assert sketch.problems() == {}
    return sketch


def test_a_dead_node_leaves_only_its_own_partitions_under_replicated(cluster):
    cluster.kill("b")
    problems = cluster.problems()
    assert list(problems) == ["node-down b", "under-replicated 0", "under-replicated 1"]
    assert problems["under-replicated 1"].message == "partition 1 has 2 of 3 working replicas: b does not answer"


def test_a_frozen_node_is_down_although_it_is_connected(cluster):
    del cluster.facts["b"]
    for member in cluster.listings("b", by="a"):
        member.silent = True
    assert "node-down b" in cluster.problems()


def test_a_node_that_only_the_checking_node_cannot_reach_is_not_down(cluster):
    del cluster.facts["d"]
    for member in cluster.listings("d", by="a"):
        member.connected = False
    assert list(cluster.problems()) == ["link-down a d"]


def test_a_silent_majority_of_one_partition_is_named_with_its_causes(cluster):
    cluster.kill("d", "e")
    cluster.lose_leader(2)
    first, *others = cluster.problems().values()
    assert (first.kind, first.partition, first.runbook) == ("partition-unavailable", 2, "unreachable-majority")
    assert first.message.endswith("d does not answer; e does not answer")
    assert {each.kind for each in others} == {"node-down", "under-replicated"}


@pytest.mark.parametrize(
    ("nodes", "placements", "silent"), [("abc", [], "bc"), ("abcde", [], "cde"), ("abcde", ["acd", "cde"], "cde")]
)
def test_a_node_that_is_cut_off_cannot_tell_whether_the_others_serve(nodes, placements, silent):
    cluster = Sketch(nodes, placements)
    cluster.kill(*silent)
    for number in range(len(placements) + 1):
        cluster.lose_leader(number)
    problems = cluster.problems().values()
    outages = [problem for problem in problems if problem.kind == "partition-unavailable"]
    assert len(outages) == len(placements) + 1
    for outage in outages:
        assert outage.message.startswith("a cannot tell whether") and "no calls" not in outage.message
    assert {problem.runbook for problem in problems} == {"unreachable-majority", "unreachable-node"}


@pytest.mark.parametrize(("placements", "runbook"), [([], "lost-majority"), (["abc"], "lost-partition")])
def test_a_recovery_is_advised_once_the_silent_nodes_cannot_be_a_majority(placements, runbook):
    cluster = Sketch("abc", placements)
    cluster.kill("b", "c")
    cluster.lose_leader(0)
    for member in cluster.listings("b", [0]):
        member.asks_to_rejoin = True
    outage = cluster.problems()["partition-unavailable 0"]
    assert outage.runbook == runbook and "serves no calls" in outage.message


def test_replicas_that_only_lack_a_connection_are_not_sent_to_a_recovery(cluster):
    cluster.lose_leader(2)
    for node in "cde":
        for member in cluster.listings(node, [2]):
            member.connected = False
    problems = cluster.problems()
    assert problems["partition-unavailable 2"].runbook == "unreachable-link"
    assert problems["link-down c d"].message == "c and d have no connection for partition 2"


def fill_disk(cluster, node):
    for replica in cluster.facts[node].replicas.values():
        replica.disk_trouble = "the disk is full"


def end_process(cluster, node):
    del cluster.facts[node].replicas[2]


def end_process_on_full_disk(cluster, node):
    fill_disk(cluster, node)
    end_process(cluster, node)


def cut_links(cluster, node):
    for member in cluster.listings(node, [2]):
        member.connected = False


def expire_certificate(cluster, node):
    cluster.facts[node].certificate, cluster.facts[node].certificate_expires_ms = "node.pem", NOW_MS - 1
    cut_links(cluster, node)


def slow_disk(cluster, node):
    cluster.status(node, 2).recent_sync_ms = 5_000


@pytest.mark.parametrize("is_other_dead", [False, True])
@pytest.mark.parametrize(
    ("damage", "kind", "runbook"),
    [
        (fill_disk, "disk-full", "full-disk"),
        (end_process, "replica-down", "lost-replica"),
        (end_process_on_full_disk, "disk-full", "full-disk"),
        (cut_links, "link-down", "unreachable-link"),
        (expire_certificate, "certificate-expires", "expired-certificate"),
        (slow_disk, "disk-slow", "slow-cluster"),
    ],
)
def test_a_curable_cause_comes_first_and_no_recovery_is_advised(cluster, damage, kind, runbook, is_other_dead):
    damage(cluster, "d")
    (Sketch.kill if is_other_dead else damage)(cluster, "e")
    cluster.lose_leader(2)
    problems = cluster.problems()
    assert next(iter(problems.values())).kind == kind
    assert problems["partition-unavailable 2"].runbook == runbook


def test_a_cure_that_restores_no_majority_does_not_hide_the_silent_nodes(cluster):
    fill_disk(cluster, "c")
    cluster.kill("d", "e")
    cluster.lose_leader(2)
    assert next(iter(cluster.problems().values())).runbook == "unreachable-majority"


def test_a_node_with_an_expired_certificate_does_not_take_the_others_for_lost():
    cluster = Sketch("abc", [])
    expire_certificate(cluster, "a")
    cluster.kill("b", "c")
    cluster.lose_leader(0)
    problems = cluster.problems()
    assert list(problems)[:2] == ["certificate-expires a", "partition-unavailable 0"]
    assert problems["partition-unavailable 0"].runbook == "expired-certificate"


def test_an_empty_replica_has_no_vote_although_the_others_list_its_predecessor(cluster):
    empty = cluster.facts["b"].replicas[1]
    empty.is_current = False
    empty.status.commit_index = empty.status.applied_index = 0
    del empty.status.members[1]
    for member in cluster.listings("b", [1]):
        member.connected = False
    problems = cluster.problems()
    assert list(problems) == ["under-replicated 1", "replica-without-vote 1 b"]
    assert "is empty" in problems["replica-without-vote 1 b"].message


def test_a_node_that_waits_to_be_admitted_again_is_not_down(cluster):
    cluster.kill("e")
    cluster.listings("e", [0], by="a")[0].asks_to_rejoin = True
    assert [name for name in cluster.problems() if "under" not in name] == [f"replica-without-vote {n} e" for n in "02"]


def test_a_dead_process_and_a_lagging_replica_are_named(cluster):
    del cluster.facts["d"].replicas[2]
    cluster.facts["b"].replicas[1].is_current = False
    assert {"replica-down 2 d", "replica-behind 1 b"} < cluster.problems().keys()


def test_a_gateway_is_cut_off_only_from_a_partition_that_others_reach(cluster):
    cluster.facts["e"].unserved.append(1)
    cluster.facts["e"].broken_links.add(partition=1, node="b")
    assert list(cluster.problems()) == ["gateway-cut-off 1 e", "link-down b e"]
    cluster.lose_leader(1)
    assert "gateway-cut-off 1 e" not in cluster.problems()


def test_a_planned_restart_is_no_problem_unless_it_costs_a_majority(cluster):
    cluster.facts["a"].presence.restarting.append("d")
    cluster.kill("d")
    assert cluster.problems() == {}
    cluster.kill("e")
    cluster.lose_leader(2)
    assert list(cluster.problems()) == ["node-down e", "partition-unavailable 2", "under-replicated 0"]
    assert cluster.problems()["partition-unavailable 2"].runbook == "unreachable-node"


def test_a_move_is_no_problem(cluster):
    cluster.table.placements[1].joining, cluster.table.placements[1].leaving = "d", "b"
    for replica in cluster.replicas(1):
        replica.status.members.add(node="d")
    assert cluster.problems() == {}


def test_an_unfinished_removal_is_named_if_it_has_cost_a_replica():
    cluster = Sketch("abc", ["ac"])
    cluster.table.draining.append("b")
    message = cluster.problems()["under-replicated 1"].message
    assert message.startswith("partition 1 has 2 of 3 replicas") and "`konik member add b`" in message


def test_a_recovered_partition_is_under_replicated_until_it_survives_a_failure_again():
    assert "partition 1 has 1 of 3 replicas" in Sketch("abc", ["a"]).problems()["under-replicated 1"].message
    assert list(Sketch("abc", ["ac"]).problems()) == ["under-replicated 1"]
    assert Sketch("a", ["a"]).problems() == {}


def test_a_node_that_a_recovery_has_left_behind_is_down_until_it_is_removed():
    cluster = Sketch("a", ["a"])
    cluster.table.nodes.add(name="b", dead=True)
    [(name, problem)] = cluster.problems().items()
    assert name == "node-down b" and "`konik member remove b`" in problem.message and problem.runbook == "lost-node"


def test_further_replicas_may_come_one_after_the_other_unless_a_node_is_dead():
    cluster = Sketch("abcde", ["abc"])
    cluster.table.replicas = 5
    assert cluster.problems() == {}
    cluster.kill("e")
    cluster.table.nodes.add(name="e", dead=True)
    assert "partition 1 has 3 of 5 replicas" in cluster.problems()["under-replicated 1"].message


def test_a_replica_on_a_full_disk_counts_until_it_stops_replicating(cluster):
    cluster.facts["b"].replicas[1].disk_trouble = "the disk is full"
    assert list(cluster.problems()) == ["disk-full b"]
    cluster.facts["b"].replicas[1].is_current = False
    assert list(cluster.problems()) == ["disk-full b", "under-replicated 1"]


def test_a_new_node_may_take_some_time_to_get_its_vote(cluster):
    for member in cluster.listings("e", [0]):
        member.votes = False
    assert "replica-without-vote 0 e" in cluster.problems()
    cluster.status("e").uptime_s = 60
    assert cluster.problems() == {}


def test_the_new_partition_of_a_split_may_take_some_time_to_start(cluster):
    cluster.status("a").split.CopyFrom(Split(new_partition=2, phase=Split.STARTING))
    cluster.lose_leader(2)
    assert list(cluster.problems()) == ["partition-unavailable 2"]
    for replica in cluster.replicas(2):
        replica.status.uptime_s = 5
    assert cluster.problems() == {}


def test_an_offset_of_a_partitions_time_is_reported_with_its_end(cluster):
    cluster.status("a").time_offset_ms, cluster.status("b").time_offset_ms = 4_000, 60_000
    cluster.status("a", 1).time_offset_ms = 7_200_000
    cluster.status("c", 2).time_offset_ms, cluster.status("d", 2).time_offset_ms = -30_000, 0
    assert {name: each.message for name, each in cluster.problems().items()} == {
        "time-offset 1": "the time of partition 1 is 2.0 h ahead of the nodes' clocks; "
        "it runs 10% slower until they agree, in about 20.0 h",
        "time-offset 2": "the time of partition 2 is 30 s behind the nodes' clocks; "
        "it runs 10% faster until they agree, in about 5 min",
    }


def test_suspended_keys_are_reported_on_the_word_of_the_leader(cluster):
    cluster.status("d", 2).has_suspended_keys = True
    assert cluster.problems() == {}
    cluster.status("c", 2).has_suspended_keys = True
    assert list(cluster.problems()) == ["keys-suspended 2"]


def test_stalled_writes_are_reported_although_reads_work(cluster):
    cluster.status("c", 2).write_stall = "the log of c is full"
    [problem] = cluster.problems().values()
    assert (problem.kind, problem.message) == (
        "writes-stalled",
        "partition 2 completes no writes: the log of c is full",
    )
    fill_disk(cluster, "c")
    assert [each.runbook for each in cluster.problems().values()] == ["full-disk"] * 2


def test_disks_clocks_links_and_certificates(cluster):
    cluster.facts["b"].replicas[1].disk_trouble = "the disk is full"
    cluster.status("c").disk_free_bytes = 9
    cluster.status("d", 2).recent_sync_ms = 300
    cluster.listings("e", [0], by="a")[0].round_trip_ms = 150
    cluster.offsets["a"] = -2_000
    cluster.facts["e"].certificate, cluster.facts["e"].certificate_expires_ms = "e.pem", NOW_MS + 13 * DAY_MS
    cluster.facts["d"].certificate, cluster.facts["d"].certificate_expires_ms = "d.pem", NOW_MS + 15 * DAY_MS
    expected = "disk-full b, disk-low c, disk-slow d, link-slow a e, clock-wrong a"
    assert ", ".join(cluster.problems()) == f"{expected}, certificate-expires e"


@pytest.mark.parametrize(
    ("last_ms", "uptime_s", "is_old"),
    [(NOW_MS - DAY_MS, 1, False), (NOW_MS - 3 * DAY_MS, 1, True), (0, 3_600, False), (0, 300_000, True)],
)
def test_the_latest_backup_of_any_node_counts(cluster, last_ms, uptime_s, is_old):
    for node in cluster.nodes:
        cluster.status(node).last_backup_ms, cluster.status(node).uptime_s = last_ms * (node == "c"), uptime_s
    assert ("backup-old" in cluster.problems()) == is_old
    cluster.kill("c")
    assert "backup-old" not in cluster.problems()


@pytest.mark.parametrize(("restorable_ms", "lags"), [(0, False), (NOW_MS - 45_000, False), (NOW_MS - 61_000, True)])
def test_a_continuous_backup_may_be_a_minute_behind(cluster, restorable_ms, lags):
    for node in cluster.nodes:
        cluster.status(node).restorable_ms = restorable_ms
    assert ("backup-lags" in cluster.problems()) == lags


def test_a_paused_cluster_says_how_it_is_resumed(cluster):
    cluster.status("a").is_paused = True
    assert "konik resume --cluster" in cluster.problems()["cluster-paused"].message


def test_mixed_versions_are_a_problem_only_once_the_upgrade_has_stalled(cluster):
    cluster.status("b").version = "0"
    assert "0 (machine version 0) on b; 1 " in cluster.problems()["mixed-versions"].message
    cluster.status("c").uptime_s = 600
    assert cluster.problems() == {}


def test_nodes_that_are_too_old_explain_an_outage_and_are_no_reason_to_recover(cluster):
    cluster.kill("d", "e")
    cluster.lose_leader(2)
    for member in (*cluster.listings("d"), *cluster.listings("e")):
        member.is_too_old = True
    problems = cluster.problems()
    assert list(problems)[:3] == ["release-too-old d", "release-too-old e", "partition-unavailable 2"]
    assert problems["partition-unavailable 2"].runbook == "upgrade" and "node-down d" not in problems
    assert "serves no calls on the upgraded nodes" in problems["partition-unavailable 2"].message


def hold(cluster, nodes):
    for node, facts in cluster.facts.items():
        for status in (each.status for each in facts.replicas.values()):
            status.machine_version, status.machine_version_known = 5, 6
            status.max_machine_version = 5 if node in nodes else 0


def test_a_hold_is_a_problem_only_if_some_nodes_lack_it_for_long(cluster):
    hold(cluster, "abcde")
    assert cluster.problems() == {}
    hold(cluster, "ab")
    assert "(held at machine version 5) on a, b; 1 (machine version 6)" in cluster.problems()["mixed-versions"].message


def test_a_hold_is_too_late_only_on_a_node_whose_own_replica_has_passed_it(cluster):
    hold(cluster, "abc")
    cluster.status("c").uptime_s = 1
    for node in "cde":
        cluster.facts[node].replicas[2].status.machine_version = 6
    assert list(cluster.problems()) == ["version-not-held c"]
    assert "version 6 is already active" in cluster.problems()["version-not-held c"].message
