"""The state's growth, from its samples to the line in `konik status` and the warning."""

import pytest

from konik.api.pb.cluster_pb2 import NodeStatus, StateGrowth
from konik.cluster.replica.growth import SAMPLE_SECONDS, GrowthMeter, of_node
from konik.cluster.store.image import Usage
from konik.sdk.cli.commands.status import describe_growth
from konik.statemachine.storage import keys
from tests.unit.cluster.operations.surveys import Sketch

GB = 10**9


class Replica:
    """A store, its image and its clock."""

    def __init__(self):
        self.now, self.lag_s, self.size, self.file, self.image = 10**6, 0, 50 * GB, 50 * GB, self
        self.wall = self.monotonic = lambda: self.now
        self.meter = GrowthMeter(self, self)

    @property
    def occupied_bytes(self):
        return int(self.size)

    def get(self, _):
        return keys.long(1000 * (self.now - self.lag_s))

    def usage(self):
        return Usage(0, self.file)

    def grow(self, gigabytes, hours):
        """Returns the measured GB a day."""
        for _ in range(samples := hours * 3600 // SAMPLE_SECONDS):
            self.meter.sample()
            self.now, self.size = self.now + SAMPLE_SECONDS, self.size + gigabytes * GB / samples
            self.file = max(self.file, self.occupied_bytes)
        return round(self.meter.read().bytes_per_day / GB, 1)


def test_the_rate_is_that_of_the_last_day():
    replica = Replica()
    assert not replica.meter.read().observed_s
    assert [replica.grow(1, 2), replica.grow(0, 22), replica.grow(0, 2), replica.grow(-3, 1)] == [12, 1, 0, -3]


def test_catching_up_is_no_faster_growth():
    replica = Replica()
    replica.lag_s = 5 * 3600
    replica.meter.sample()
    replica.lag_s = 0
    assert replica.grow(6, 1) == 24


def test_a_compaction_hides_no_growth_and_a_snapshot_adds_none():
    replica = Replica()
    replica.grow(1, 1)
    replica.size = replica.file = 30 * GB
    assert replica.grow(1, 1) == 24
    replica.image = Replica()
    assert replica.grow(0, 1) == 0


def status(node, free, per_day, reusable=0, observed_s=7200):
    growth = StateGrowth(
        occupied_bytes=5 * GB, bytes_per_day=per_day * GB, reusable_bytes=reusable * GB, observed_s=observed_s
    )
    return NodeStatus(node=node, disk_free_bytes=free * GB, disk_reserve_bytes=GB, growth=growth)


def test_replicas_share_the_disk_but_not_their_free_pages():
    assert of_node([status("a", 9, 1, 4), status("a", 9, 2), status("a", 9, -5, 50)]).days_until_full == 4


@pytest.mark.parametrize(
    ("free", "per_day", "observed_s", "warns"),
    [(14, 2, 7200, True), (16, 2, 7200, False), (14, 2, 600, False), (14, 0, 7200, False)],
)
def test_health_warns_a_week_before_the_disk_is_full(free, per_day, observed_s, warns):
    cluster = Sketch()
    for number, replica in cluster.facts["b"].replicas.items():
        replica.status.MergeFrom(status("b", free, 0 if number else per_day, observed_s=observed_s))
    assert list(cluster.problems()) == ["disk-filling b"] * warns


def test_the_status_names_the_disk_that_is_full_first():
    def line(*nodes):
        return describe_growth([NodeStatus(node=each.node, growth=of_node([each])) for each in nodes])

    assert line(status("a", 99, 2), status("b", 21, 2), status("c", 2, 0, observed_s=0)) == (
        "The state of b takes 5.0 GB, and has grown by 2.0 GB a day over the last 2 h. "
        "At this rate its disk is full in 10 days."
    )
    assert "has not grown" in line(status("a", 99, -1))
    assert "not measured yet" in line(status("a", 99, 0, observed_s=0))
