"""The commands that change the nodes and the placements in the routing table."""

import pytest

from konik.api.pb.forks_pb2 import BeginSplit
from konik.api.pb.routing_pb2 import ClusterNode, DrainNode, ListNodes, Placement, PlacePartition, SetRebalancing
from konik.cluster.partitions.interface import method_of
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing
from konik.testing.engine import NODE
from tests.engine.partitions.harness import Partitioned
from tests.engine.workshop import Cluster


def change(cluster, request):
    return cluster.partitions[0].answer(method_of(request), request).code


def list_nodes(cluster, *names, version=None):
    members = [ClusterNode(name=name) for name in names]
    return change(cluster, ListNodes(members=members, table_version=version or cluster.routing.version))


def place(cluster, before=(NODE,), **after):
    return change(cluster, PlacePartition(partition=1, before=Placement(nodes=before), after=Placement(**after)))


def listed(cluster):
    return {node.name for node in cluster.routing.table.nodes}


@pytest.fixture
def cluster():
    cluster = Partitioned(2)
    assert list_nodes(cluster, NODE, "other") is Code.OK
    return cluster


def test_a_new_placement_reaches_every_partition(cluster):
    assert place(cluster, nodes=[NODE], joining="other") is Code.OK
    cluster.deliver()
    assert routing.current(cluster.partitions[1].view).table.placements[1].joining == "other"


def test_a_late_command_of_a_former_leader_changes_nothing(cluster):
    old = cluster.routing.version
    assert place(cluster, nodes=[NODE], joining="other") is Code.OK
    assert place(cluster, nodes=["other"]) is Code.FAILED_PRECONDITION
    assert list_nodes(cluster, NODE, "other", "removed", version=old) is Code.FAILED_PRECONDITION


def test_a_command_that_changes_nothing_keeps_the_version(cluster):
    version = cluster.routing.version
    assert change(cluster, SetRebalancing(rebalancing=False)) is list_nodes(cluster, NODE, "other") is Code.OK
    assert cluster.routing.version == version


def test_no_replica_moves_to_a_node_that_is_unknown_or_is_being_removed(cluster):
    assert change(cluster, DrainNode(node="other", draining=True)) is Code.OK
    for name in ("other", "unknown"):
        assert place(cluster, nodes=[NODE], joining=name) is Code.FAILED_PRECONDITION


def test_a_partition_keeps_a_replica_and_the_cluster_a_node(cluster):
    assert place(cluster, leaving=NODE) is Code.INVALID_ARGUMENT
    assert change(cluster, DrainNode(node="other", draining=True)) is Code.OK
    assert change(cluster, DrainNode(node=NODE, draining=True)) is Code.FAILED_PRECONDITION


def test_a_node_leaves_the_table_once_it_is_drained_and_no_member(cluster):
    list_nodes(cluster, "other")
    assert NODE in listed(cluster)
    change(cluster, DrainNode(node=NODE, draining=True))
    list_nodes(cluster, "other")
    assert NODE in listed(cluster)
    place(cluster, nodes=["other"])
    list_nodes(cluster, "other")
    assert listed(cluster) == {"other"} and not cluster.routing.table.draining


def test_the_table_stays_as_it_is_during_a_split(cluster):
    assert change(cluster, BeginSplit(parent=1, voters=[NODE])) is Code.OK
    assert place(cluster, nodes=[NODE], joining="other") is Code.FAILED_PRECONDITION


def test_a_cluster_with_one_partition_stores_no_table():
    assert Cluster().answer("konik.SetRebalancing", SetRebalancing(rebalancing=True)).code is Code.FAILED_PRECONDITION
