"""When the leader of partition 0 declares a node dead, and when it stops doing so."""

import pytest

from konik.cluster.partitions.placement.liveness import RETURN_SECONDS, Liveness

NODES = "abcde"
DEAD_AFTER_S = 60


class Leader:
    def __init__(self, dead_after_s=DEAD_AFTER_S):
        self.liveness, self.now = Liveness(dead_after_s), 1000.0

    def watch(self, seconds, silent=""):
        for _ in range(int(seconds)):
            self.now += 1
            self.liveness.observe(self.now, NODES, NODES, set(NODES) - set(silent))

    def dead(self, before=""):
        return "".join(name for name in NODES if self.liveness.is_dead(name, was_dead=name in before))


@pytest.fixture
def leader():
    return Leader()


def test_a_node_is_dead_after_it_has_been_silent_for_the_whole_time(leader):
    leader.watch(DEAD_AFTER_S, silent="e")
    assert leader.dead() == ""
    leader.watch(1, silent="e")
    assert leader.dead() == "e"


def test_silences_do_not_add_up(leader):
    for _ in range(3):
        leader.watch(1)
        leader.watch(DEAD_AFTER_S - 1, silent="e")
    assert leader.dead() == ""


def test_a_pause_of_the_leader_does_not_count(leader):
    leader.watch(2, silent="e")
    leader.now += 10 * DEAD_AFTER_S
    leader.watch(1, silent="e")
    assert leader.dead() == ""


def test_a_leader_that_hears_no_majority_declares_nobody_dead(leader):
    leader.watch(2 * DEAD_AFTER_S, silent="cde")
    assert leader.dead() == ""


def test_a_new_leader_starts_again_but_keeps_earlier_verdicts(leader):
    leader.watch(DEAD_AFTER_S, silent="de")
    leader.liveness.reset()
    leader.watch(2, silent="de")
    assert leader.dead(before="e") == "e"


def test_a_dead_node_returns_only_after_it_has_answered_for_a_while(leader):
    leader.watch(RETURN_SECONDS)
    assert leader.dead(before="e") == "e"
    leader.watch(1)
    assert leader.dead(before="e") == ""


def test_zero_turns_replacement_off():
    leader = Leader(0)
    leader.watch(2 * DEAD_AFTER_S, silent="de")
    assert leader.dead(before="e") == ""
