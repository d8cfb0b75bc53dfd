import threading
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from konik.api.pb.cluster_pb2 import RebalanceRequest
from konik.cluster.partitions.placement import operations, planner
from konik.statemachine.partitions import routing


@pytest.mark.asyncio
async def test_the_plan_is_not_computed_on_the_event_loop_of_a_replica(monkeypatch):
    threads = []
    monkeypatch.setattr(planner, "plan", lambda table, rebalance: threads.append(threading.current_thread()) or ())
    local = SimpleNamespace(frontend=AsyncMock(), routing=routing.Routing(routing.even([[], ["a"]])))
    await operations.rebalance(local, RebalanceRequest())
    assert threads and threading.current_thread() not in threads
