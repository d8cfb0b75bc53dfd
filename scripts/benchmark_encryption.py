"""Compares the CPU time of encrypted and plain backups, and exits with 1 if encryption takes over 1.2 times as much.

Two followers, one with a key, store the same log while runs are started. Single backups of the resulting state then
alternate. The runs' values are random, which is the worst case: encryption follows compression.
"""

import argparse
import asyncio
import secrets
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import psutil
from rich.console import Console
from rich.table import Table

from konik.bench.cluster import run_measurement, started
from konik.bench.machine import cpu_s
from konik.bench.report import progress
from konik.sdk import Client, workflow
from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue
from konik.sdk.admin.encryption import new_key

RATIO_MAX = 1.2
BATCH, VALUE_BYTES = 100, 2_000
CATCH_UP_S_MAX = 120
COMMAND_ALONE = "single backup: the command alone (no target)"

Command = list[str | Path]


@workflow
def order(text: str) -> None:
    pass


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--runs", type=int, default=50_000, help="each has a value of 2 kB; default: 50000")
    add("--rounds", type=int, default=5, help="the single backups of each kind; default: 5")
    add("--directory", type=Path, default=Path("build/encryption"), help="holds the data while it runs")
    options = parser.parse_args(arguments)
    if options.runs < 1 or options.rounds < 1:
        parser.error("--runs and --rounds must be at least 1")
    return options


async def start_runs(client: Client, count: int) -> None:
    await client.deploy(order)
    with progress(Console(stderr=True)) as bar:
        for first in bar.track(range(0, count, BATCH), task_id=bar.add_task(f"starting {count:,} runs", now="")):
            values = [(secrets.token_hex(VALUE_BYTES // 2),) for _ in range(min(BATCH, count - first))]
            await client.start_many(order, values)


async def catch_up(folders: list[Path]) -> None:
    now_ms = 1000 * time.time()
    async with asyncio.timeout(CATCH_UP_S_MAX):
        for folder in folders:
            while not (found := Catalogue.of(Directory(folder).names(NAMES))).bases or found.end_ms < now_ms:
                await asyncio.sleep(0.5)


async def following_s(client: Client, commands: list[Command], runs: int, directory: Path) -> list[float]:
    """Returns each follower's CPU time, without its start."""
    folders, pids = [directory / str(number) for number in range(len(commands))], []
    with ExitStack() as stack:
        for command, folder in zip(commands, folders, strict=True):
            follower = stack.enter_context(subprocess.Popen([*command, folder, "--follow"], stdout=subprocess.DEVNULL))
            stack.callback(follower.kill)
            pids.append(follower.pid)
        await catch_up(folders)
        before = list(map(cpu_s, pids))
        await start_runs(client, runs)
        await catch_up(folders)
        return [cpu_s(pid) - earlier for pid, earlier in zip(pids, before, strict=True)]


def single_s(command: Command, node: int) -> tuple[float, float]:
    """Returns the CPU time of the command and the node together, and that of the command."""

    def used_s(pid: int | None = None) -> float:
        times = psutil.Process(pid).cpu_times()  # A node copies its state in a child process.
        return times.user + times.system + times.children_user + times.children_system

    node_before, before = used_s(node), used_s()
    subprocess.run(command, check=True, stdout=sys.stderr)
    own = used_s() - before
    return own + used_s(node) - node_before, own


async def measure(options: argparse.Namespace) -> dict[str, list[float]]:
    """Returns CPU seconds without and with encryption."""
    async with started(1, options.directory) as cluster:
        (node,) = (await cluster.figures()).values()
        plain: Command = [
            sys.executable,
            "-m",
            "konik.sdk.cli",
            "backup",
            "--server",
            cluster.client.servers.addresses[0],
        ]
        commands = [plain, [*plain, "--encrypt-to", new_key()[1]]]
        with TemporaryDirectory(dir=options.directory) as directory:
            following = await following_s(cluster.client, commands, options.runs, Path(directory))
            singles: list[Command] = [[*each, Path(directory) / "single", "--force"] for each in commands]
            rounds = [[single_s(each, node.pid) for each in singles] for _ in range(options.rounds)]
    kinds = list(zip(*rounds, strict=True))
    return {
        "continuous backup: the follower": following,
        "single backup: command and node": [median(total for total, _ in kind) for kind in kinds],
        COMMAND_ALONE: [median(own for _, own in kind) for kind in kinds],
    }


def main(arguments: list[str]) -> int:
    found = run_measurement(measure(parse(arguments)))
    table = Table("CPU time", "plain", "encrypted", f"ratio, at most {RATIO_MAX:g}")
    for name, (plain, encrypted) in found.items():
        table.add_row(name, f"{plain:.2f} s", f"{encrypted:.2f} s", f"{encrypted / plain:.2f}")
    Console().print(table)
    del found[COMMAND_ALONE]
    return int(any(encrypted > RATIO_MAX * plain for plain, encrypted in found.values()))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
