from types import SimpleNamespace

import pytest

from konik.cluster.clock import MARGIN_MS
from konik.cluster.links.cluster_time import ClusterTime
from konik.cluster.maintenance.replica_time import LAG_MS_MAX
from konik.cluster.partitions.interface import ReplicaStatus

START_MS, HOUR_MS = 1_000_000_000, 3_600_000


def status(time_ms, is_leader=False, is_serving=True):
    return ReplicaStatus(time_ms, is_serving, is_leader, is_draining=False)


def reported(*times_ms, waited_ms=0, wall_ms=None):
    """Returns the cluster time, `waited_ms` after followers of the partitions have reported these times."""
    clock = SimpleNamespace(monotonic=lambda: 0.0, wall=lambda: (wall_ms or START_MS + waited_ms) / 1000)
    time = ClusterTime(clock)
    for partition, time_ms in enumerate(times_ms):
        time.note(partition, "a", status(time_ms))
    clock.monotonic = lambda: waited_ms / 1000
    return time.now_ms(range(len(times_ms)))


def test_the_time_is_unknown_before_the_first_report_and_cautious_before_the_last():
    assert (reported(0, 0), reported(START_MS, 0)) == (0, START_MS - MARGIN_MS)


@pytest.mark.parametrize("ahead_ms", [300, 8_000, HOUR_MS])
def test_a_partition_that_is_ahead_does_not_put_the_time_in_the_others_future(ahead_ms):
    assert reported(START_MS, START_MS + ahead_ms, START_MS) == reported(START_MS, START_MS + ahead_ms) == START_MS


def test_a_partition_that_is_far_behind_does_not_make_request_ids_too_old_for_the_others():
    assert reported(START_MS, START_MS - HOUR_MS, START_MS) == START_MS - LAG_MS_MAX


def test_time_passes_while_partitions_are_idle_or_have_no_leader():
    assert reported(START_MS, START_MS, waited_ms=HOUR_MS) == START_MS + HOUR_MS - MARGIN_MS


def test_a_wrong_wall_clock_does_not_move_the_time():
    assert reported(START_MS, wall_ms=START_MS + HOUR_MS) == reported(START_MS, wall_ms=START_MS - HOUR_MS) == START_MS


@pytest.mark.parametrize(
    ("later", "expected_ms"),
    [
        ([status(START_MS, is_leader=True)], START_MS),
        ([status(START_MS), status(START_MS + 1)], START_MS + 1),
        ([status(START_MS), status(START_MS)], START_MS + HOUR_MS),
        ([status(START_MS, is_serving=False), status(START_MS + 1, is_serving=False)], START_MS + HOUR_MS),
    ],
    ids=["a new leader", "a new entry", "an idle follower", "a follower that catches up"],
)
def test_only_a_current_report_replaces_the_later_time_of_an_earlier_leader(later, expected_ms):
    time = ClusterTime(SimpleNamespace(monotonic=lambda: 0.0, wall=lambda: START_MS / 1000))
    time.note(0, "a", status(START_MS + HOUR_MS, is_leader=True))
    for each in later:
        time.note(0, "b", each)
    assert time.of(0) == expected_ms
