"""The commands that store the number of replicas and the removed members."""

import pytest

from konik.api.pb.forks_pb2 import BeginSplit
from konik.api.pb.routing_pb2 import RetireMember, SetReplicas
from konik.cluster.partitions.interface import method_of
from konik.statemachine.rejection import Code
from konik.statemachine.splits import plans
from konik.statemachine.topology import removals, routing
from konik.testing.engine import NODE
from tests.engine.partitions.harness import Partitioned
from tests.engine.workshop import Cluster


def change(partition, request):
    return partition.answer(method_of(request), request).code


def test_the_number_reaches_every_partition():
    cluster = Partitioned(2)
    assert change(cluster.partitions[0], SetReplicas(replicas=5)) is Code.OK
    cluster.deliver()
    assert [routing.wanted_replicas(each.view) for each in cluster.partitions] == [5, 5]


@pytest.mark.parametrize("count", [0, 1, 4, 9])
def test_only_three_five_and_seven_are_accepted(count):
    assert change(Cluster(), SetReplicas(replicas=count)) is Code.INVALID_ARGUMENT


def test_one_partition_keeps_the_number_for_its_first_split_and_gets_no_table():
    cluster = Cluster()
    assert change(cluster, SetReplicas(replicas=5)) is Code.OK
    assert routing.current(cluster.view) is routing.SINGLE and routing.wanted_replicas(cluster.view) == 5
    assert change(cluster, BeginSplit(voters=[NODE])) is Code.OK
    assert plans.latest(cluster.view).plan.table.replicas == 5
    assert change(cluster, SetReplicas(replicas=3)) is Code.FAILED_PRECONDITION


def test_a_late_founder_does_not_undo_an_administrators_choice():
    cluster = Cluster()
    for request, expected in (({"replicas": 5, "initial": True}, 5), ({"replicas": 3}, 3)):
        assert change(cluster, SetReplicas(**request)) is Code.OK
        assert change(cluster, SetReplicas(replicas=7, initial=True)) is Code.OK
        assert routing.wanted_replicas(cluster.view) == expected


def test_the_oldest_removal_is_forgotten_at_the_limit(monkeypatch):
    monkeypatch.setattr(removals, "RETIRED_MAX", 2)
    cluster = Cluster()
    for name in "abbc":
        assert change(cluster, RetireMember(node=name, directory="01")) is Code.OK
    assert [removals.is_retired(cluster.view, name, "01") for name in "abc"] == [False, True, True]
    assert not removals.is_retired(cluster.view, "b", "02")
