"""Partition 0's record of the recoveries of other partitions."""

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.cluster.partitions.interface import method_of
from konik.statemachine.partitions import definitions, generations
from konik.statemachine.rejection import Code
from tests.engine.partitions.harness import Partitioned


def record(cluster, at=0, **fields):
    request = PartitionRecovery(**{"partition": 1, "generation": 1, "node": "a"} | fields)
    return cluster.partitions[at].answer(method_of(request), request).code


def test_each_generation_has_one_survivor():
    cluster = Partitioned(2)
    assert record(cluster) is record(cluster) is Code.OK
    assert record(cluster, node="b") is Code.FAILED_PRECONDITION
    assert record(cluster, node="b", generation=2) is Code.OK
    assert record(cluster) is Code.FAILED_PRECONDITION
    assert generations.latest_recovery(cluster.partitions[0].view, 1).node == "b"


def test_only_partition_0_records_and_only_for_another_one():
    cluster = Partitioned(2)
    assert {record(cluster, at=1), record(cluster, partition=0), record(cluster, partition=2)} == {
        Code.INVALID_ARGUMENT
    }


def test_a_recovery_makes_the_courier_ask_what_definitions_the_survivor_has():
    cluster = Partitioned(2)
    before = definitions.latest(cluster.partitions[0].view)
    record(cluster)
    assert definitions.latest(cluster.partitions[0].view) > before
