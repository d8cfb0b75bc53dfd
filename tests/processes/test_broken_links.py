"""Calls that vanish on the link to one node are given out again, and run once, while the worker reaches the others.

The test ends the black hole early, instead of waiting for pings to fail. tests/chaos/ waits.
"""

import asyncio
from collections import Counter
from datetime import timedelta

import pytest

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.queries_pb2 import SearchTaskRunRequest, TaskRunIdList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Client, Limit, Worker, Workflow, task, task_context, workflow
from konik.sdk.transport.channels import address_of
from konik.sdk.worker import poller
from tests.chaos.workloads import COMPLETED, final_statuses
from tests.polling import until
from tests.processes.partitioned import PartitionedCluster
from tests.processes.relay import Relay

SECONDS_MAX = 60
ARRIVED = 4
VICTIM = "node-1"
"""The preferred leader, at which the worker polls."""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("partitions", "kills_node"), [(1, False), (1, True), pytest.param(2, False, marks=pytest.mark.fuzz)]
)
def test_calls_that_vanish_on_one_link_run_once_and_use_up_no_attempt(tmp_path, monkeypatch, partitions, kills_node):
    cluster = PartitionedCluster(tmp_path, partitions=partitions, preferred_leaders=[VICTIM])
    started = Counter()
    replaced = set()
    released = asyncio.Event()

    @task(timeout=timedelta(minutes=10), retries=0)
    async def pay(kind: str) -> None:
        context = task_context()
        started[context.idempotency_key] += 1
        if context.attempt_number:
            replaced.add(kind)
        await released.wait()

    lock = Limit("lock", concurrent=1)

    @workflow
    async def locked() -> None:
        with lock:
            await pay("locked")

    built = Workflow("built", lambda wf: wf.execute("pay", "built", timeout_seconds=600))

    async def start(client, kind):
        if kind == "built":
            return (await client.call("RunWf", RunWfRequest(wf_spec_name="built"), WfRun)).id.id
        return (await (client.start(locked) if kind == "locked" else client.start(pay, kind))).id

    async def story(victim, relay):
        others = [node.client for node in cluster.nodes if node is not victim]
        async with Client(others) as client, Worker(client, [pay], concurrency=8 * ARRIVED) as worker:
            await client.deploy(locked)
            await built.register(client)
            await until(lambda: worker.polled()["pay"] == [relay.address] and worker._nodes() == len(cluster.nodes))
            runs = [await start(client, "arrived") for _ in range(ARRIVED)]
            await until(lambda: len(started) == ARRIVED)
            relay.is_black_hole = True
            # Only the node that has written an attempt of the builder's workflow knows of it.
            kinds = {"job", "locked"} if kills_node else {"job", "locked", "built"}
            runs += [await start(client, kind) for kind in kinds]
            await until_running(client, len(runs))
            if kills_node:
                async with Client(victim.client) as direct:
                    await built.register(direct)  # The node confirms its deliveries with this command at the latest.
                victim.kill()
            relay.close()
            await until(lambda: replaced == kinds)
            released.set()
            assert set((await final_statuses(client, runs)).values()) == {COMPLETED}
            assert list(started.values()) == [1] * len(runs)

    with cluster:
        victim = cluster.bootstrap()[VICTIM]
        with Relay(int(victim.client.rpartition(":")[2])) as relay:
            routes = {victim.client: relay.address}
            monkeypatch.setattr(poller, "address_of", lambda *host: routes.get(address := address_of(*host), address))
            asyncio.run(story(victim, relay))


async def until_running(client, calls):
    search = SearchTaskRunRequest(task_def_name="pay", status=TASK_RUNNING)
    async with asyncio.timeout(SECONDS_MAX):
        while len((await client.call("SearchTaskRun", search, TaskRunIdList)).results) < calls:
            await asyncio.sleep(0.05)
