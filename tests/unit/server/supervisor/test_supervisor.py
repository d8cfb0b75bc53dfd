import asyncio
from types import SimpleNamespace

import pytest

from konik.server.supervisor.supervisor import Supervisor
from konik.statemachine.topology import routing
from tests.unit.server.supervisor.configurations import settings


@pytest.mark.asyncio
async def test_a_stop_is_not_lost_if_a_routing_table_arrives_with_it(tmp_path):
    waits = asyncio.Queue()

    def newer_than(version):
        waits.put_nowait(arrival := asyncio.Future())
        return arrival

    partitions = SimpleNamespace(routing=routing.Routing(routing.even([[]])), newer_than=newer_than)
    running = asyncio.create_task(Supervisor(settings(tmp_path), partitions, hosted=object()).run())
    (await waits.get()).set_result(partitions.routing)
    running.cancel()
    await asyncio.wait([running], timeout=5)
    assert running.cancelled()
