"""Measures how long a deploy with `from_now_on` takes, with few live runs and with many.

Each number of runs gets a new cluster and the same deploys. The runs wait at the start of a round, so each deploy also
starts the bulk job that switches them. That job is cancelled before the next deploy, which would compete with it.
"""

import asyncio
import statistics
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from rich.progress import Progress

from konik.bench import programs
from konik.bench.cluster import started
from konik.bench.load import concurrently
from konik.bench.report import Report
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

IN_FLIGHT: Final = 256
SETTLE_S: Final = 1.0
RESULT_MAX_S: Final = 60.0


@dataclass(frozen=True)
class Settings:
    """The code is deployed `deploys` times for each number of live `runs`."""

    runs: list[int]
    nodes: int
    deploys: int


async def measure(base: Path, tls: bool, settings: Settings, progress: Progress) -> Report:
    """Runs the benchmark. Raises KonikError if a deploy does not reach the runs."""
    deploy_ms, file_system = dict[str, dict[str, float]](), ""
    for runs in settings.runs:
        async with started(settings.nodes, base, tls) as cluster:
            await _prepare(cluster.client, runs, progress)
            times = await _deploy(cluster.client, runs, settings.deploys)
            deploy_ms[f"{runs:,} runs"] = {"min": min(times), "p50": statistics.median(times), "max": max(times)}
            file_system = cluster.file_system
    return Report("deploy", vars(settings), deploy_ms=deploy_ms, file_system=file_system)


async def _prepare(client: Client, runs: int, progress: Progress) -> None:
    bar = progress.add_task(f"starting {runs:,} runs", total=runs, now="")
    await client.deploy(first := programs.subscription(0))

    async def start(number: int) -> None:
        await client.start(first.options(id=_id(number)), _id(number))
        progress.advance(bar)

    await concurrently(start, range(runs), IN_FLIGHT)


def _id(number: int) -> str:
    return f"subscription-{number}"


async def _deploy(client: Client, runs: int, deploys: int) -> list[float]:
    """Deploys one new price after the other, and returns the milliseconds of each deploy."""
    times = list[float]()
    for price in range(1, deploys + 1):
        (code := programs.subscription(price)).compile()
        await asyncio.sleep(SETTLE_S)
        began_s = time.monotonic()
        report = await client.deploy(code, from_now_on=True)
        times.append(1000 * (time.monotonic() - began_s))
        if report.stayed or (report.moved != runs and not any(each.has_more for each in report.groups)):
            raise KonikError(f"the deploy does not reach all of the {runs:,} runs:\n{report}")
        for job in await client.bulk_jobs():
            if job.state == "running":
                await client.cancel_bulk_job(job.id)
    await _require_switch(client, _id(runs - 1), deploys)
    return times


async def _require_switch(client: Client, id: str, revision: int) -> None:
    """Checks that the run has the latest version after one more round."""
    for is_renewed in (True, False):
        await client.send(programs.renewed, id, is_renewed)
    await client.run(programs.subscription(revision), id).result(RESULT_MAX_S)
    if (await client.get_wf_run(id)).wf_spec_id.revision != revision:
        raise KonikError(f"the run {id} has not switched to the latest version at its next round")
