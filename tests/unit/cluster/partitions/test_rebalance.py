import threading
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from konik.api.pb.cluster_pb2 import RebalanceRequest
from konik.cluster.partitions.placement import operations, planner
from konik.statemachine.rejection import Rejection
from konik.statemachine.topology import routing
from konik.testing.engine import MemoryView


@pytest.mark.asyncio
async def test_the_plan_is_not_computed_on_the_event_loop_of_a_replica(monkeypatch):
    threads = []
    monkeypatch.setattr(planner, "plan", lambda table, rebalance: threads.append(threading.current_thread()) or ())
    table = routing.Routing(routing.even([[], ["a"]]))
    local = SimpleNamespace(frontend=AsyncMock(), routing=table, replica=SimpleNamespace(store=MemoryView()))
    await operations.rebalance(local, RebalanceRequest())
    assert threads and threading.current_thread() not in threads


@pytest.mark.asyncio
@pytest.mark.parametrize(("count", "said"), [(1, "a replica of partition 1. "), (2, "replicas of partitions 1, 2. ")])
async def test_a_removal_names_the_partitions_that_it_waits_for(count, said):
    table = routing.Routing(routing.even([[], *[["a"]] * count]))
    local = SimpleNamespace(frontend=AsyncMock(), routing=table, replica=SimpleNamespace(store=MemoryView()))
    with pytest.raises(Rejection, match=f"a still holds {said}"):
        await operations.require_drained(local, "a")
