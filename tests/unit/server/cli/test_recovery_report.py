"""What an operator reads before deciding whether a node that is left is to go on as a new cluster."""

from dataclasses import replace

from konik.cluster.raft.membership import Membership
from konik.cluster.recovery.recover import SurvivorSummary
from konik.server.cli.recovery_report import report

REMAINS = SurvivorSummary("n1", b"c" * 16, Membership.of("n1", "n2", "n3"), 70, 5, 1_700_000_000_000, 68)
UNKNOWN = "whose callers got\n  no reply"


def test_it_says_what_the_node_has_and_when_that_was_written() -> None:
    said = report(REMAINS)
    assert "node n1 of a cluster whose cluster_id hashes to 6363" in said and "the members n1 n2 n3" in said
    assert "entry 70 of term 5, written at 2023-11-14 22:13:20.000+00:00" in said
    assert "committed up to entry 68" in said
    assert "are lost" in said


def test_it_names_the_cluster_if_a_known_cluster_id_is_the_old_one() -> None:
    assert "node n1 of cluster shop, " in report(REMAINS, {b"n" * 16: "new", b"c" * 16: "shop"})


def test_a_log_without_a_time_says_so() -> None:
    assert "nothing in it says when" in report(replace(REMAINS, time_ms=0))


def test_only_what_is_not_known_to_be_committed_may_count_although_nobody_was_told() -> None:
    assert UNKNOWN in report(REMAINS)
    assert UNKNOWN not in report(replace(REMAINS, committed=70))


def test_a_node_without_a_vote_is_said_to_be_behind() -> None:
    behind = "may be far behind"
    assert behind not in report(REMAINS)
    assert behind in report(replace(REMAINS, members=Membership.of("n2", "n3")))
