"""Measures the CPU time of short commands, which is mostly that of their imports."""

import os
import resource
import subprocess

from rich.progress import Progress

from konik.bench.cluster import started
from konik.bench.comparison import jobs
from konik.bench.comparison.schedule import alternate
from konik.bench.comparison.tables import Row
from konik.sdk.client.environment import SERVERS
from scripts.benchmark import OUTPUT
from scripts.queues.workers import KONIK

RATIO_MAX = 1.0
BASELINE, COMMANDS = "celery --help", ("konik --help", "konik list")
CALLS_PER_ROUND = 3
LISTED_RUNS = 20


async def compare(rounds: int, progress: Progress) -> list[Row]:
    async with started(1, OUTPUT) as cluster:
        await cluster.client.start_many(jobs.konik_job, [("", 0.0)] * LISTED_RUNS)
        environment = os.environ | {SERVERS: cluster.client.servers.addresses[0], "PYTHONDONTWRITEBYTECODE": ""}

        async def cpu_s(command: str) -> float:
            (program, *arguments), before_s = command.split(), _children_cpu_s()
            subprocess.check_output([KONIK.with_name(program), *arguments], env=environment)
            return _children_cpu_s() - before_s

        found = await alternate("commands", (BASELINE, *COMMANDS), 1 + rounds * CALLS_PER_ROUND, cpu_s, progress)
    # The first call may compile modules.
    return [
        Row(f"CPU of `{each}`, against `{BASELINE}`", "{:.2f} s", found[each][1:], found[BASELINE][1:], RATIO_MAX)
        for each in COMMANDS
    ]


def _children_cpu_s() -> float:
    """Counts only children that have exited, and so not the node."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
