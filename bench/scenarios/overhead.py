"""Measures a client program's CPU time per task with Konik's SDK, and with LittleHorse's client.

Both programs are in `bench/users.py`. They run alternately against the same cluster.
"""

import asyncio
import sys
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from statistics import median

from rich.progress import Progress

from konik.bench.cluster import Cluster
from konik.bench.load import STEPS, WORKFLOW, define, ten_steps
from konik.bench.report import Report
from konik.bench.rounds import alternate
from konik.bench.users import PROGRAMS
from konik.sdk.builder import Workflow
from konik.sdk.errors import KonikError


class ProgramFailed(KonikError):
    """One of the programs cannot run, or has ended with an error."""


@dataclass(frozen=True)
class Settings:
    """Each program starts `runs` workflows of ten tasks, `rounds` times."""

    runs: int
    rounds: int


async def measure(cluster: Cluster, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises ProgramFailed."""
    if find_spec("littlehorse") is None:
        raise ProgramFailed("LittleHorse's client is missing: install it as examples/littlehorse/README.md describes")
    await define(cluster.client, Workflow(WORKFLOW, ten_steps))
    server = (await cluster.status()).members[0].address
    before = await cluster.figures()
    taken = await alternate("overhead", PROGRAMS, settings.rounds, partial(_run, server, settings.runs), progress)
    tasks = settings.runs * STEPS
    return Report(
        "overhead",
        vars(settings) | {"steps_per_workflow": STEPS},
        client_cpu_ms_per_task={program: median(seconds) / tasks * 1000 for program, seconds in taken.items()},
        acknowledged=tasks * settings.rounds * len(PROGRAMS),
        **await cluster.report_fields(before),
    )


async def _run(server: str, runs: int, program: str) -> float:
    """Returns the CPU seconds that the program reports."""
    command = (sys.executable, "-m", "konik.bench.users", program, server, str(runs))
    process = await asyncio.create_subprocess_exec(
        *command, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE
    )
    output, errors = await process.communicate()
    if process.returncode:
        raise ProgramFailed(f"the program with {program} has failed: {errors.decode().strip()}")
    return float(output.decode().split()[-1])
