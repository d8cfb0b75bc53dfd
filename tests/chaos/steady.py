"""Counts needless elections under full load, for several election timeouts.

usage: python -m tests.chaos.steady --minutes 30 [--shorter MINUTES]

Three nodes share the machine with a load that saturates it. The default timeouts run for `--minutes`, and each shorter
setting for `--shorter`. The exit code is 1 if the defaults caused an election.
"""

import argparse
import asyncio
import os
import sys
import tempfile
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, fields, replace
from pathlib import Path
from unittest.mock import patch

from rich.console import Console

from konik.bench.cluster import Cluster, started
from konik.bench.report import Report, progress
from konik.bench.scenarios import throughput
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload
from konik.cluster.config import Config

ROOT = Path(__file__).parents[2]
LOAD = throughput.Settings(
    Protocol.KONIK, in_flight=256, polls=128, seconds=0.0, seconds_max=0.0, workload=Workload(Style.BUILDER, 0)
)
CHECKPOINT_SECONDS_MAX = 300.0
IDLE_SECONDS = 20.0


@dataclass(frozen=True)
class Timing:
    """The election timeouts and the heartbeat interval, in seconds."""

    min_election_timeout_s: float
    max_election_timeout_s: float
    heartbeat_s: float

    def __str__(self) -> str:
        return f"{self.min_election_timeout_s:g}-{self.max_election_timeout_s:g} s | {self.heartbeat_s:g} s"


DEFAULT = Timing(*(Config.model_fields[field.name].default for field in fields(Timing)))
SHORTER = (Timing(0.15, 0.3, 0.05), Timing(0.05, 0.1, 0.02))


@dataclass(frozen=True)
class Measurement:
    """`idle_cpu` is the fraction of a core that three idle nodes use. `report` describes the full load."""

    timing: Timing
    idle_cpu: float
    report: Report

    def __str__(self) -> str:
        assert self.report.measured_s is not None
        return (
            f"| {self.timing} | {self.idle_cpu:.1%} | {self.report.measured_s / 60:.1f} min "
            f"| {self.report.tasks_per_s:.0f} | {self.report.server_cpu_ms_per_task:.2f} ms | {self.report.elections} |"
        )


HEAD = (
    "| election timeout | heartbeat | idle: CPU of three nodes | full load for | tasks per second | CPU per task "
    "| elections |",
    "|---|---|---|---|---|---|---|",
)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30.0)
    parser.add_argument("--shorter", type=float, default=5.0, metavar="MINUTES")
    given = parser.parse_args()
    plan = [(DEFAULT, 60.0 * given.minutes), *((timing, 60.0 * given.shorter) for timing in SHORTER)]
    results = asyncio.run(_measure_all(plan))
    rows = [*HEAD, *map(str, results)]
    print("\n".join(rows))
    return 1 if results[0].report.elections else 0


async def _measure_all(plan: Sequence[tuple[Timing, float]]) -> list[Measurement]:
    return [await measure(timing, seconds, IDLE_SECONDS) for timing, seconds in plan]


async def measure(timing: Timing, seconds: float, idle_seconds: float) -> Measurement:
    """Measures a new cluster with that timing, first idle and then under full load."""
    settings = replace(LOAD, seconds=seconds, seconds_max=seconds + CHECKPOINT_SECONDS_MAX)
    async with _cluster(timing) as cluster:
        idle_cpu = await _idle_cpu(cluster, idle_seconds)
        with progress(Console()) as bars:
            return Measurement(timing, idle_cpu, await throughput.measure(cluster, settings, bars))


@asynccontextmanager
async def _cluster(timing: Timing) -> AsyncIterator[Cluster]:
    """Starts a cluster, and passes the timing through environment variables."""
    variables = {f"KONIK_{name.upper()}": str(value) for name, value in vars(timing).items()}
    with patch.dict(os.environ, variables), tempfile.TemporaryDirectory(dir=ROOT, prefix=".steady-") as directory:
        async with started(3, Path(directory)) as cluster:
            yield cluster


async def _idle_cpu(cluster: Cluster, seconds: float) -> float:
    before = await throughput.moment(cluster)
    await asyncio.sleep(seconds)
    after = await throughput.moment(cluster)
    return (sum(after.cpu_s.values()) - sum(before.cpu_s.values())) / (after.at - before.at)


if __name__ == "__main__":
    sys.exit(main())
