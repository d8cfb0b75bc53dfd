"""Followers catch up from the tail or after one slow snapshot, and a leader that cannot write hands over."""

import pytest

from konik.cluster.journal.segments import Retention
from konik.cluster.maintenance.fitness import GRACE_SECONDS
from konik.cluster.maintenance.write_stalls import STALL_SECONDS
from konik.cluster.raft.ready import Settings
from tests.sim.founders import Cluster, core

SMALL = Settings(log_bytes=5_000, window_bytes=1_000, batch_bytes=500)
"""The log in memory holds about 35 entries."""


class Busy(Cluster):
    """C leads."""

    def __init__(self, directory):
        super().__init__(directory)
        self.settings, self.tail_entries, self.tails.retention = SMALL, 0, Retention()
        for node in self.nodes:
            node.start()
        self.write()
        self.make_leader(self.c)
        self.write()
        self.elected.clear()

    def copy_seconds(self):
        """Each step of a copy outlasts a checkpoint."""
        return 1.0

    def load(self, entries):
        """Offers 20 entries a second to C, and returns how many it commits."""
        before = core(self.c).commit
        for _ in range(entries):
            self.c.services.callers.proposer.tick()
            self.run(0.05)
        return core(self.c).commit - before

    def leave_a_behind(self):
        self.a.crash()
        self.load(100)
        assert core(self.c).log.base > self.a.disk.last.index

    @property
    def stall(self):
        return self.c.services.maintenance.write_stalls.reason


@pytest.fixture
def cluster(tmp_path):
    cluster = Busy(tmp_path)
    yield cluster
    for node in cluster.nodes:
        node.crash()


def block_checkpoints(node):
    node.thread.submit = lambda job: None


def test_a_follower_catches_up_from_the_tails_of_restarted_nodes(cluster):
    cluster.leave_a_behind()
    for node in cluster.nodes:
        node.crash()
        node.start()
    cluster.agree(*cluster.nodes)
    assert cluster.counts["snapshots installed"] == 0


def test_a_follower_that_applies_slowly_keeps_a_short_log_and_delays_no_write(cluster):
    cluster.leave_a_behind()
    cluster.start(cluster.a, "backlog")
    assert cluster.load(40) >= 40
    assert SMALL.log_bytes <= core(cluster.a).log.bytes < SMALL.log_bytes + 2 * SMALL.window_bytes
    cluster.a.services.applier.resume()
    cluster.agree(*cluster.nodes)
    assert cluster.counts["snapshots installed"] == 0


def test_a_follower_gets_a_snapshot_if_the_tail_is_damaged(cluster):
    cluster.leave_a_behind()
    segments = cluster.c.disk.segments
    segments[list(segments)[2]] = b"damaged", 0.0
    cluster.a.start()
    cluster.let_time_pass()
    cluster.agree(*cluster.nodes)
    assert cluster.counts["snapshots installed"] == 1


def test_one_snapshot_is_enough_although_it_takes_longer_than_the_log_is_kept(cluster):
    leader = cluster.c
    leader.journal.tail.limit(Retention(size=0), None)
    cluster.leave_a_behind()
    cluster.a.start()
    assert cluster.load(160) >= 160
    assert core(cluster.a).commit == core(leader).commit and cluster.counts["snapshots installed"] == 1
    assert not leader.disk.segments


def test_a_leader_whose_log_is_full_hands_over(cluster):
    block_checkpoints(cluster.c)
    assert cluster.load(40) < 40
    cluster.run(GRACE_SECONDS + 1)
    assert cluster.elected == {"A"} and cluster.write() == 0


def test_a_leader_that_stops_applying_hands_over(cluster):
    cluster.c.services.applier.pause()
    cluster.load(1)
    cluster.run(STALL_SECONDS + 1)
    assert cluster.stall == "C has not applied its committed entries"
    cluster.run(GRACE_SECONDS)
    assert cluster.elected == {"A"} and cluster.stall is None


def test_if_all_logs_are_full_the_leader_stays_and_reports_it(cluster):
    for node in cluster.nodes:
        block_checkpoints(node)
    cluster.load(40)
    cluster.run(2 * STALL_SECONDS)
    assert not cluster.elected and cluster.stall == "the log of C is full and waits for a checkpoint"


def test_a_stall_of_the_followers_is_reported_until_it_ends(cluster):
    for node in (cluster.a, cluster.b):
        node.journal.fill(STALL_SECONDS + 2)
    cluster.load(1)
    cluster.run(STALL_SECONDS + 1)
    assert cluster.stall == "no majority has stored the entries of C"
    cluster.run(2.0)
    assert cluster.c.services.maintenance.write_stalls.seconds == 0
