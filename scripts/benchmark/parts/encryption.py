"""Compares the CPU time of encrypted and plain backups.

Two followers, one with a key, store the same log while runs are started. Single backups of the resulting state then
alternate. The runs' values are random, which is the worst case: encryption follows compression.
"""

import asyncio
import os
import secrets
import time
from asyncio.subprocess import DEVNULL
from collections.abc import Mapping
from contextlib import AsyncExitStack
from functools import partial
from itertools import batched
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil
from rich.progress import Progress

from konik.bench.cluster import child_process, output_of, started
from konik.bench.comparison.tables import COUNT, Figures, Metric
from konik.bench.machine import cpu_stopwatch
from konik.bench.state.nodes import KONIK
from konik.sdk import Client, workflow
from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue
from konik.sdk.admin.encryption import new_key
from scripts.benchmark.session import Session

RATIO_MAX = 1.2
BATCH = 100
VALUE_BYTES = 2_000
CATCH_UP_S_MAX = 120

FOLLOWER = Metric("CPU of a continuous backup's follower", "follower_ms", f"{COUNT} ms", RATIO_MAX)
SINGLE = (
    Metric("CPU of a single backup, command and node", "both_ms", f"{COUNT} ms", RATIO_MAX),
    Metric("CPU of a single backup, the command alone", "command_ms", f"{COUNT} ms"),
)

Command = list[str | Path]


@workflow
def order(text: str) -> None:
    pass


async def start_runs(client: Client, count: int, progress: Progress) -> None:
    await client.deploy(order)
    bar = progress.add_task(f"starting {count:,} runs", total=count, now="")
    for numbers in batched(range(count), BATCH, strict=False):
        await client.start_many(order, [(secrets.token_hex(VALUE_BYTES // 2),) for _ in numbers])
        progress.advance(bar, len(numbers))


async def catch_up(folders: list[Path]) -> None:
    now_ms = 1000 * time.time()
    async with asyncio.timeout(CATCH_UP_S_MAX):
        for folder in folders:
            while not (found := Catalogue.of(Directory(folder).names(NAMES))).bases or found.end_ms < now_ms:
                await asyncio.sleep(0.5)


async def follow(
    client: Client, commands: Mapping[str, Command], runs: int, directory: Path, progress: Progress
) -> dict[str, list[Figures]]:
    """Returns one sample of each follower, without its start."""
    folders = [directory / name for name in commands]
    async with AsyncExitStack() as stack:
        followers = {
            name: await stack.enter_async_context(child_process(*command, directory / name, "--follow", stdout=DEVNULL))
            for name, command in commands.items()
        }
        await catch_up(folders)
        stopwatches = {name: cpu_stopwatch(follower.pid) for name, follower in followers.items()}
        await start_runs(client, runs, progress)
        await catch_up(folders)
        return {name: [{"follower_ms": used_ms()}] for name, used_ms in stopwatches.items()}


async def single_backup(node: int, file: Path, command: Command) -> Figures:
    """The command has exited when it is read, so its time is that of all children without the cluster's."""
    node_ms = cpu_stopwatch(node, with_children=True)  # A node copies its state in a child process.
    cluster_ms = cpu_stopwatch(psutil.Process(node).ppid(), with_children=True)
    all_ms = cpu_stopwatch(os.getpid(), with_children=True)
    own_ms = cpu_stopwatch(os.getpid())
    await output_of(*command, file)
    command_ms = all_ms() - own_ms() - cluster_ms()
    figures = {"both_ms": command_ms + node_ms(), "command_ms": command_ms}
    file.unlink()
    return figures


async def encryption(session: Session, rounds: int = 5, count: int = 50_000) -> None:
    """CPU of encrypted backups, against plain ones."""
    async with started(1, session.directory) as cluster:
        (node,) = await cluster.pids()
        plain: Command = [*KONIK, "backup", "--server", cluster.client.servers.addresses[0]]
        commands = {"Encrypted": [*plain, "--encrypt-to", new_key()[1]], "Plain": plain}
        with TemporaryDirectory(dir=session.directory) as directory:
            session.compare(
                await follow(cluster.client, commands, count, Path(directory), session.progress), [FOLLOWER]
            )
            sample = partial(single_backup, node, Path(directory, "single"))
            session.compare(await session.alternate(commands, rounds, sample), SINGLE)
