"""Workflow functions on a real node: what the test kit shows, a cluster does."""

import os
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import pytest
import pytest_asyncio

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.sdk import (
    Client,
    Failure,
    NotFound,
    RunFailed,
    TaskStatus,
    Worker,
    from_environment,
    from_value,
    parallel,
    sleep,
    task,
    task_context,
    wf_run_id,
    workflow,
)
from tests.processes.server_processes import Cluster
from tests.shared_lists import SharedList

pytestmark = pytest.mark.slow

ORDERS = Path(__file__).parents[2] / "examples" / "orders"


class TooLarge(Failure): ...


@task
def double(n: int) -> int:
    if n > 100:
        raise TooLarge(n)
    return 2 * n


@workflow
def both(n: int) -> int:
    with parallel():
        one = double(n)
        two = double(n + 1)
    return one * two


@workflow
def sums(numbers: list[int]) -> int:
    total = 0
    for number in numbers:
        total += both(number)
    return total


downloads = SharedList("downloads")


def download(name: str) -> str:
    time.sleep(0.5)
    downloads.append(name)
    return name


@task
def collect() -> str:
    """Takes longer than its timeout, but never longer between two checkpoints."""
    found = ""
    for name in ("a", "b", "c"):
        found += task_context().checkpoint(download, name)
    if task_context().attempt_number == 0:
        raise ConnectionError("away")
    return found


@task
def thinks(seconds: float) -> str:
    """Takes longer than its timeout, and says that it is at work."""
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        task_context().heartbeat()
        time.sleep(0.01)
    return "thought"


@workflow
def thinks_long() -> str:
    return thinks.options(timeout=timedelta(seconds=1), retries=0)(2.5)


@workflow
def collects() -> str:
    return collect.options(timeout=timedelta(seconds=1))()


@workflow
def waits() -> None:
    sleep(timedelta(hours=1))


@pytest_asyncio.fixture
async def client(shared_cluster: Cluster) -> AsyncIterator[Client]:
    async with Client(**from_environment()) as client:
        for each in (sums, waits, collects, thinks_long):
            await each.register(client)
        async with Worker(client, both.tasks):
            yield client


@pytest.mark.asyncio
async def test_a_run_gives_what_the_function_returns(client: Client) -> None:
    run = await client.start(sums, [1, 2, 30])
    assert await run.result() == sums([1, 2, 30]) == 2 * 4 + 4 * 6 + 60 * 62


@pytest.mark.asyncio
async def test_a_run_that_fails_says_with_what(client: Client) -> None:
    run = await client.start(sums, [1, 200])
    with pytest.raises(RunFailed) as failed:
        await run.result()
    assert failed.value.failure == "too-large"
    assert await run.status() == "EXCEPTION"


@pytest.mark.asyncio
async def test_checkpoints_prolong_an_attempt_and_outlast_it(client: Client, processes: int | None) -> None:
    downloads.clear()
    async with Worker(client, collects.tasks, processes=processes):
        run = await client.start(collects)
        assert await run.result() == "abc"
    assert list(downloads) == ["a", "b", "c"]
    [done] = (await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=wf_run_id(run.id)), TaskRunList)).results
    assert [TaskStatus.Name(each.status) for each in done.attempts] == ["TASK_FAILED", "TASK_SUCCESS"]


@pytest.mark.asyncio
async def test_heartbeats_prolong_an_attempt(client: Client, processes: int | None) -> None:
    async with Worker(client, [thinks], processes=processes):
        run = await client.start(thinks_long)
        assert await run.result() == "thought"


at_once: list[int] = [0, 0]
"""How many run now, and how many did at most."""


def _count_at_once() -> None:
    at_once[0] += 1
    at_once[1] = max(at_once)
    time.sleep(0.02)
    at_once[0] -= 1


@task(concurrency=1)
def one_by_one() -> None:
    _count_at_once()


@task
def as_it_comes() -> None:
    _count_at_once()


@workflow
def many_of_both() -> None:
    for _ in parallel([0] * 10):
        one_by_one()
        as_it_comes()


@pytest.mark.asyncio
async def test_a_worker_runs_no_more_at_once_than_it_may(shared_cluster: Cluster) -> None:
    async with Client(**from_environment()) as client:
        await many_of_both.register(client)
        async with Worker(client, many_of_both.tasks, concurrency_in_all=2):
            runs = [await client.start(many_of_both) for _ in range(3)]
            for run in runs:
                await run.result()
    assert at_once == [0, 2]


@pytest.mark.asyncio
async def test_a_run_is_paused_and_resumed(client: Client) -> None:
    run = await client.start(waits)
    assert await run.status() == "RUNNING"
    await run.pause()
    assert await run.status() == "HALTED"
    await run.resume()
    assert await run.status() == "RUNNING"
    await run.pause()
    assert await run.status() == "HALTED"


@pytest.mark.asyncio
async def test_a_workflow_can_be_started_by_the_clock(client: Client) -> None:
    schedule = await client.start(sums.every("0 8 * * *"), [1, 2])
    found = await client.call("GetScheduledWfRun", ScheduledWfRunId(id=schedule.id), ScheduledWfRun)
    assert found.cron_expression == "0 8 * * *" and from_value(found.variables["numbers"]) == [1, 2]
    await schedule.delete()
    with pytest.raises(NotFound):
        await client.call("GetScheduledWfRun", ScheduledWfRunId(id=schedule.id), ScheduledWfRun)


@pytest.mark.asyncio
async def test_registering_it_again_makes_no_new_version(client: Client) -> None:
    assert (await sums.register(client)).id == (await sums.register(client)).id


def test_the_example_with_an_order_runs_on_a_cluster(shared_cluster: Cluster) -> None:
    host, _, port = shared_cluster.addresses[0].rpartition(":")
    environment = os.environ | {"LHC_API_HOST": host, "LHC_API_PORT": port}
    ran = subprocess.run(
        [sys.executable, "run.py"], cwd=ORDERS, env=environment, capture_output=True, text=True, timeout=60
    )
    assert ran.stdout == "Receipt(order='o-1', text='parcel for Ada, 40.5 paid')\n", ran.stderr
