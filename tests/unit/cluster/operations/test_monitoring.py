"""The health and readiness of a node with several replicas."""

import asyncio

import pytest

from konik.cluster.operations import monitoring as module
from konik.cluster.operations.monitoring import Monitoring
from konik.statemachine.partitions import definitions
from tests.unit.cluster.operations.replicas import FakeNode

pytestmark = pytest.mark.asyncio


@pytest.fixture
def node(tmp_path):
    node = FakeNode(tmp_path)
    node.place(["n1", "n2"], ["n2", "n3"])
    return node


@pytest.fixture
def monitoring(node):
    return Monitoring(node, node.config)


async def test_a_node_that_has_started_is_not_ready_before_all_of_its_replicas(node, monitoring):
    node.replicas[1].current = False
    assert await monitoring.readiness() == (False, ["partition 1: no leader, or behind it"])
    node.replicas[1].current = True
    assert await monitoring.readiness() == (True, [])


async def test_a_new_partition_is_not_ready_before_it_has_the_definitions(node, monitoring):
    node.replicas[1].store.put(definitions.INCOMPLETE_KEY, b"")
    assert await monitoring.readiness() == (False, ["partition 1: waiting for the definitions of partition 0"])


async def test_a_node_stays_ready_while_any_of_its_replicas_is(node, monitoring):
    assert (await monitoring.readiness()).ready
    node.replicas[0].is_down = True
    assert await monitoring.readiness() == (True, ["partition 0: its process does not answer"])


async def test_a_partition_on_other_nodes_is_not_asked(node, monitoring):
    node.replicas[2].is_down = True
    assert await monitoring.readiness() == (True, [])
    assert await monitoring.troubles() == []


async def test_troubles_name_their_partition(node, monitoring):
    node.replicas[0].trouble, node.replicas[1].is_down = "the disk is full", True
    assert await monitoring.troubles() == ["partition 0: the disk is full", "partition 1: its process does not answer"]


async def test_a_frozen_replica_does_not_hold_up_a_probe(node, monitoring, monkeypatch):
    monkeypatch.setattr(module, "READY_SECONDS_MAX", 0)
    monkeypatch.setattr(module, "ANSWER_SECONDS_MAX", 0)
    node.replicas[1].is_current = lambda seconds: asyncio.Event().wait()
    assert (await monitoring.readiness()).reasons == ["partition 1: its process does not answer"]


async def test_a_node_without_data_waits_for_the_replicas_that_it_learns_of_during_a_probe(tmp_path):
    node = FakeNode(tmp_path)

    async def catch_up(seconds):
        if len(node.replicas) == 1:
            node.place(["n1", "n2"])
            node.replicas[1].current = False
        return True

    node.replicas[0].is_current = catch_up
    monitoring = Monitoring(node, node.config)
    assert await monitoring.readiness() == (False, ["partition 1: it is new on this node"])
    assert await monitoring.readiness() == (False, ["partition 1: no leader, or behind it"])
