"""Rolling deploys on three nodes, and the commands `konik deploy`, `rollback` and `undeploy`."""

import asyncio
import itertools
from collections import Counter

import pytest
from typer.testing import CliRunner

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.sdk import Client, SyncClient, Worker
from konik.sdk.cli.main import app
from tests.workflows.shop import NEW, OLD, edited, release

pytestmark = pytest.mark.slow

OLD_CALLS, NEW_CALLS = ("70", "70 USD none"), ("90.5 EUR none", "90.5 EUR spring")
"""The results for an old run on an old and on a new worker, and for a new run without and with a coupon."""

STALL_SECONDS_MAX = 90
"""Longer than a task's timeout, after which an attempt that a killed node has lost is retried."""


class Load:
    """Keeps starting runs with the code of `program`. Every third one waits for an event until `release`."""

    def __init__(self, client, program):
        self.client, self.program = client, program
        self.finished, self.held, self.results = {}, {}, Counter()
        self._has_finished = asyncio.Event()
        self._numbers, self._is_stopped = itertools.count(), False

    async def loop(self):
        while not self._is_stopped:
            number, program = next(self._numbers), self.program
            order = program.Order(f"o{number}", 100)
            if hasattr(order, "coupon"):
                order.coupon = "spring"
            run = await self.client.start(program.buy, order, wait=number % 3 == 0)
            if number % 3 == 0:
                self.held[order.id] = run
            else:
                await self._finish(order.id, run)

    async def until(self, result, count):
        """Waits until that many more runs have had this result."""
        wanted = self.results[result] + count
        while self.results[result] < wanted:
            async with asyncio.timeout(STALL_SECONDS_MAX):
                await self._has_finished.wait()
            self._has_finished.clear()

    async def _finish(self, order_id, run):
        result = self.finished[run.id] = (await run.result()).removeprefix(f"{order_id} ")
        self.results[result] += 1
        self._has_finished.set()

    def stop(self):
        self._is_stopped = True

    async def release(self):
        while self.held:
            id, run = self.held.popitem()
            await self.client.send(self.program.paid, id, "now")
            await self._finish(id, run)


async def rolling_deploy(cluster, folder, name, loops, count, disturb=lambda: None):
    old, new = release(OLD, folder, name), release(NEW, folder, name)
    async with Client(cluster.addresses) as client, asyncio.timeout(900):
        await old.buy.register(client)
        load = Load(client, old)
        async with asyncio.TaskGroup() as group:
            async with Worker(client, old.buy.tasks, worker_id="old"):
                running = [group.create_task(load.loop()) for _ in range(loops)]
                await load.until("70", count)
                await client.deploy(new.buy)  # No new worker exists yet, and old clients keep starting runs.
                await asyncio.to_thread(disturb)
                await asyncio.sleep(0.2)
                successor = await Worker(client, new.buy.tasks, worker_id="new").__aenter__()
                await load.until("90.5 EUR none", count)
            await old.buy.register(client)  # The old process restarts.
            load.program = new
            async with Worker(client, old.buy.tasks, worker_id="old"):
                await load.until("90.5 EUR spring", count)
            load.stop()
            await asyncio.gather(*running)
        await asyncio.gather(*(load.release() for _ in range(loops)))
        await successor.__aexit__(None, None, None)

        assert set(load.results) == {*OLD_CALLS, *NEW_CALLS}, load.results
        assert not [run async for run in client.runs(new.buy, status="failed")]
        for id in [id for id, result in load.finished.items() if result in NEW_CALLS][:100]:
            listed = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=WfRunId(id=id)), TaskRunList)
            assert {attempt.task_worker_id for each in listed.results for attempt in each.attempts} <= {"new", ""}


def test_a_rolling_deploy_of_a_task_a_dataclass_and_a_child_fails_no_run(cluster, tmp_path):
    asyncio.run(rolling_deploy(cluster, tmp_path, "rolling", loops=3, count=6))


@pytest.mark.fuzz
def test_nor_does_it_under_more_load_while_the_leader_is_killed(cluster, tmp_path):
    def restart_the_leader():
        leader = cluster.leader()
        leader.kill()
        leader.start()

    asyncio.run(rolling_deploy(cluster, tmp_path, "loaded", loops=32, count=150, disturb=restart_the_leader))
    cluster.whole()


def test_a_run_calls_the_child_that_it_was_registered_with(cluster, tmp_path):
    old = release(OLD, tmp_path, "pinned")
    renamed = release(edited(OLD, ("discount", "rebate")), tmp_path, "pinned")

    async def play():
        async with Client(cluster.addresses) as client, Worker(client, old.buy.tasks):
            await old.buy.register(client)
            run = await client.start(old.buy, old.Order("a", 100), wait=True)
            await renamed.buy.register(client)
            await client.send(old.paid, "a", "now")
            return await run.result()

    assert asyncio.run(play()) == "a 70"


def test_the_commands_show_what_changes_and_refuse_what_would_break(cluster, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)

    def konik(command, *words, exit_code=0):
        result = CliRunner().invoke(app, [command, "--server", cluster.addresses[0], *words])
        assert result.exit_code == exit_code, result.output
        return result.output

    old, new = release(OLD, tmp_path, "cli"), release(NEW, tmp_path, "cli")
    stranding = release(edited(NEW, ("order: Order, wait", "order: Order, shop: str, wait")), tmp_path, "cli")
    narrowed = release(edited(NEW, ("amount: float", "amount: str"), ("amount + 0.5", "str(amount)")), tmp_path, "cli")
    assert "cli-buy 0.0 is registered" in konik("deploy", old.__file__, "--yes")
    with SyncClient(cluster.addresses) as client:
        live = client.start(old.buy, old.Order("a", 100), wait=True)
        schedule = client.start(old.buy.every("0 8 1 1 *", id="cli-yearly"), old.Order("s", 100))

        assert "required input 'shop'" in konik("deploy", stranding.__file__, "--yes", exit_code=1)
        assert "'amount' has changed from int to str" in konik("deploy", narrowed.__file__, "--yes", exit_code=1)
        assert "cli-buy keeps calling cli-price 0.0" in konik("deploy", f"{new.__file__}:price", "--dry-run")
        shown = konik("deploy", new.__file__, "--yes")
        for part in (
            "+def cli_charge(order: Order, amount: float, currency: str = ...) -> str\n",
            "-    return cents - discount\n",
            "+DISCOUNT = 10  # ",
            "It calls the new signature of the task cli-charge.",
            "It calls the new version of the workflow cli-price.",
            "1 live run will continue unchanged",
            "The schedule cli-yearly will start the new version.",
            "cli-buy 0.1 is registered",
        ):
            assert part in shown

        later = client.start(new.buy, new.Order("b", 100), wait=True)
        shown = konik("rollback", "cli-buy", "--yes")
        assert "+DISCOUNT = 30  # " in shown and "Keep a worker with the code of 0.1 for 1 live" in shown
        assert "cli-buy 0.2 is registered, with the code of 0.0" in shown
        assert client.rollback(old.buy, "0.1").id.revision == 3 and client.deploy(old.buy)[0].id.revision == 4

        assert "live runs of cli-buy 0.0" in konik("undeploy", "--task", "cli-charge", "--yes", exit_code=1)
        assert "live runs of cli-buy 0.1" in konik("undeploy", "cli-buy", "0.1", "--yes", exit_code=1)
        konik("undeploy", "cli-buy", "0.1", "--yes", "--force")
        for run in (live, later):
            run.terminate()
        schedule.delete()
        client.undeploy(old.buy)
        assert konik("undeploy", "--task", "cli-charge", "--yes") == "deleted the task cli-charge\n"
