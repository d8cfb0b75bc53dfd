"""The order with which the benchmarks measure the size of a state, and compare Konik with other systems."""

import pytest

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.bench.scenarios import orders
from konik.sdk import Client, wf_run_id
from konik.sdk.client.environment import from_environment


@pytest.mark.slow
@pytest.mark.asyncio
@pytest.mark.usefixtures("shared_cluster")
async def test_each_placed_order_keeps_the_tasks_that_the_figures_are_divided_by() -> None:
    async with Client(**from_environment()) as client, orders.shop(client) as place:
        placed = await orders.place_orders(place, 3, in_flight=2)
        assert len(placed) == 3
        for id in placed:
            found = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=wf_run_id(id)), TaskRunList)
            assert len(found.results) == orders.TASKS
