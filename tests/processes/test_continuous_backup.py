"""A ledger is backed up to a real S3 server through leader kills, a split and kills of the backup, and restored."""

import asyncio
import json
import random
import subprocess
import time
from collections import defaultdict
from datetime import datetime, timedelta
from itertools import count

import pytest

from konik.sdk import Client, Event, Worker, task, task_context, workflow
from konik.sdk.admin.backup_locations import place
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue, base_name, shown
from tests.fuzzing import FIRST_SEED
from tests.polling import eventually
from tests.processes.commands import done, konik, refusal
from tests.processes.fork_server import KONIK
from tests.processes.partitioned import PartitionedCluster, children_of, wait_for_exit
from tests.s3_server import s3_server, use_s3

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]

BUCKET = "s3://backups/ledger"
ACCOUNTS = [f"account-{number}" for number in range(4)]
SECONDS_MAX = 120
LOST_SECONDS_MAX = 15

deposited = Event("deposited", int, queue=1000)

calls: dict[tuple[str, int], list[str]] = defaultdict(list)
"""The idempotency key of every attempt in any cluster, by step and amount. No two transfers have the same amount."""


@task(timeout=timedelta(seconds=10), retries=20)
async def book(step: str, amount: int) -> None:
    calls[step, amount].append(task_context().idempotency_key)
    await asyncio.sleep(0.5)


@workflow
async def credit(to: str, amount: int) -> None:
    await book("credit", amount)
    deposited.send(to, amount)


@workflow
async def transfer(to: str, amount: int) -> int:
    await book("debit", amount)
    await credit(to, amount)
    await book("receipt", amount)
    return amount


@workflow
async def account(name: str) -> list[int]:
    amounts: list[int] = []
    while True:
        amount = deposited.wait(name)
        if amount == 0:
            return amounts
        amounts.append(amount)


def catalogue() -> Catalogue:
    return Catalogue.of(place(BUCKET).names(NAMES))


class Backup:
    """The process of `konik backup --follow`. It is given one server, and must find the others."""

    def __init__(self, cluster: PartitionedCluster) -> None:
        self._cluster, self.log = cluster, cluster.directory / "backup.log"

    def __enter__(self) -> "Backup":
        with self.log.open("a") as log:
            command = [*KONIK, "backup", BUCKET, "--follow", "--server", self._cluster.leader().client]
            self.process = subprocess.Popen(command, stdout=log, stderr=log)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def wait_for(self, holds, what: str) -> None:
        eventually(lambda: time.sleep(0.5) or holds(catalogue()), what, SECONDS_MAX, self.log.read_text)

    def catch_up(self) -> None:
        now_ms = 1000 * time.time()
        self.wait_for(lambda found: found.bases and found.segments[-1].end_ms > now_ms, "the backup catches up")


def kill_leader(cluster: PartitionedCluster, partition: int, backup: Backup) -> None:
    node = cluster[eventually(lambda: cluster.leaders().get(partition), "there is a leader", SECONDS_MAX)]
    children = children_of(node).values()
    node.kill()
    wait_for_exit(children)
    backup.catch_up()
    cluster.start()


def suffer(cluster: PartitionedCluster) -> float:
    """Injects the faults. Returns the time at which the cluster and the backup process died together."""
    with Backup(cluster) as backup:
        backup.catch_up()
        kill_leader(cluster, 0, backup)
    with Backup(cluster) as backup:
        backup.catch_up()
        done("partition", "split", 1, "-y", "--server", cluster.addresses[0])
        backup.wait_for(lambda _: "was split" in backup.log.read_text(), "the split starts a base")
    with Backup(cluster) as backup:
        backup.wait_for(lambda found: len(found.bases) > 1, "the split gets its base")
        kill_leader(cluster, 2, backup)
    died = time.time()
    cluster.kill()
    print(backup.log.read_text())
    return died


async def run_ledger(cluster: PartitionedCluster) -> tuple[dict[int, tuple[float, float]], float]:
    """Returns when each transfer was sent and acknowledged, and when the cluster died."""
    times = {}

    async def start_transfers() -> None:
        for amount in count(1):
            times[amount] = (sent := time.time()), float("inf")
            await client.start(transfer.options(id=f"transfer-{amount}"), ACCOUNTS[amount % len(ACCOUNTS)], amount)
            times[amount] = sent, time.time()
            await asyncio.sleep(0.4)

    async with Client(cluster.addresses) as client:
        await client.deploy(transfer, credit, account)
        for name in ACCOUNTS:
            await client.start(account.options(id=name), name)
        async with Worker(client, [book], grace_s=1), asyncio.TaskGroup() as group:
            starting = group.create_task(start_transfers())
            died = await asyncio.to_thread(suffer, cluster)
            starting.cancel()
    return times, died


async def finish_ledger(cluster: PartitionedCluster, paused: bool) -> set[int]:
    """Returns the amounts of the restored transfers, each of which must reach its account exactly once."""
    attempts, server = sum(map(len, calls.values())), ("--server", cluster.addresses[0])
    async with asyncio.timeout(SECONDS_MAX), Client(cluster.addresses) as client, Worker(client, [book]):
        if paused:
            assert "cluster-paused" in (await asyncio.to_thread(konik, "health", "-o", "json", *server)).stdout
            assert sum(map(len, calls.values())) == attempts, "a task has started in a paused cluster"
            assert "is resumed" in await asyncio.to_thread(done, "resume", "--cluster", *server)
        amounts = await asyncio.gather(*[run.result() async for run in client.runs(transfer)])
        deposits = []
        for name in ACCOUNTS:
            await client.send(deposited, name, 0)
            deposits += await client.run(account, name).result()
    assert sorted(deposits) == sorted(amounts)
    return set(amounts)


async def restore(directory, to_ms: int, times, *, size: int = 1, paused: bool = False) -> None:
    cut_s = catalogue().chain(to_ms).end_ms / 1000
    with PartitionedCluster(directory, size, partitions=1, cluster_id="restored") as cluster:
        for node in cluster.nodes:
            done("restore", BUCKET, "--to", shown(to_ms), "--config", node.configuration, *["--paused"] * paused)
        cluster.start()
        amounts = await finish_ledger(cluster, paused)
    # A cut takes time, but begins after the previous one has ended.
    begun_s = catalogue().before(round(1000 * cut_s)).segments[-1].start_ms / 1000
    assert {amount for amount, (_, acknowledged) in times.items() if acknowledged < begun_s} <= amounts
    assert all(times[amount][0] < to_ms / 1000 + 0.1 for amount in amounts), "a transfer is from after that time"
    assert not [call for call, keys in calls.items() if len(set(keys)) > 1], "calls were repeated under new keys"
    print(f"restored to {shown(to_ms)}, from the cut {to_ms / 1000 - cut_s:.1f} s earlier: {len(amounts)} transfers")


@pytest.mark.fuzz
@pytest.mark.parametrize("restores", [3, 10])
async def test_a_ledger_is_restored_to_random_times(restores, tmp_path, monkeypatch):
    with s3_server(tmp_path, "backups") as endpoint:
        use_s3(endpoint, monkeypatch)
        with PartitionedCluster(tmp_path / "old", size=3, partitions=2) as cluster:
            times, died = await run_ledger(cluster.bootstrap())
        (period,) = map(json.loads, done("backups", "list", BUCKET, "--output", "json").splitlines())
        first_ms, last_ms = (round(1000 * datetime.fromisoformat(period[key]).timestamp()) for key in ("from", "to"))
        print(f"the last {died - last_ms / 1000:.1f} s are lost")
        assert died - last_ms / 1000 < LOST_SECONDS_MAX

        for number in range(restores):
            to_ms = first_ms + int(
                (number + random.Random(FIRST_SEED + number).random()) / restores * (last_ms - first_ms)
            )
            await restore(tmp_path / f"new-{number}", to_ms, times, paused=number == 0)
        assert any(len(keys) > 1 for (step, _), keys in calls.items() if step == "credit")

        # Without the later bases, the log is replayed through the split.
        for later in catalogue().bases[1:]:
            place(BUCKET).remove(base_name(later))
        await restore(tmp_path / "last", last_ms, times, size=2)
        assert "verified" in done("backups", "verify", BUCKET)

        lost = catalogue().segments[-2]
        place(BUCKET).remove(lost.name)
        unused = PartitionedCluster(tmp_path / "refused", 1, cluster_id="restored").nodes[0]
        said = refusal("restore", BUCKET, "--config", unused.configuration)
        assert f"{lost.name} is missing" in said and f"--to {shown(lost.start_ms)}" in said
