"""Gives Konik and other systems the same load. These parts run in `.venv-comparison`. See docs/performance.md."""

import os
import subprocess
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path

from konik.bench.cluster import started
from konik.bench.comparison import jobs
from konik.bench.comparison.tables import COUNT, MS, ROUGH_MS, Figures, Metric, rows_of
from konik.sdk.errors import KonikError
from scripts.benchmark.session import PEERS, Session
from scripts.benchmark.versions import in_new_process
from tests.programs import require
lazy from scripts.benchmark.loads import with_celery, with_dbos, with_konik, with_restate

KONIK = "Konik"

ORDERS = (
    Metric("bytes per order", "stored_bytes", COUNT),
    Metric("bytes per order, compacted", "compacted_bytes", COUNT),
    Metric("server CPU per task", "server_cpu_ms", MS),
    Metric("application CPU per task", "application_cpu_ms", MS),
    Metric("time of one order alone", "alone_ms", ROUGH_MS),
)
JOBS = (
    Metric("jobs per second", "tasks_per_s", COUNT, at_least=1.3),
    Metric("server CPU per job", "server_cpu_ms", MS),
    Metric("application CPU per job", "application_cpu_ms", MS),
)

System = Callable[[Path, float], Awaitable[Figures]]
"""Takes one sample with its data in an empty directory. The number is the size of the load."""


async def peers(session: Session, rounds: int = 3, count: int = 10_000) -> None:
    """An order's bytes, CPU and time on one node, against DBOS and Restate. It needs root and npm.

    Few orders overstate the bytes.
    """
    _leave_network()
    systems = {KONIK: with_konik.sample, "DBOS": with_dbos.sample, "Restate": with_restate.sample}
    await _compare(session, systems, rounds, count, ORDERS)


async def queues(session: Session, rounds: int = 3, seconds: float = 6) -> None:
    """Jobs on three nodes, against Celery with a new local Redis."""
    await _compare(session, {KONIK: _konik_jobs, "Celery": with_celery.sample}, rounds, seconds, JOBS)


async def _konik_jobs(directory: Path, seconds: float) -> Figures:
    async with started(3, directory) as cluster:
        addresses = list(cluster.client.servers.addresses)
        return await in_new_process(jobs.with_konik, addresses, await cluster.pids(), seconds)


async def _compare(
    session: Session, systems: dict[str, System], rounds: int, size: float, metrics: tuple[Metric, ...]
) -> None:
    async def sample(system: System) -> Figures:
        with tempfile.TemporaryDirectory(prefix="peer-", dir=session.directory) as directory:
            return await system(Path(directory), size)

    samples = await session.alternate(systems, rounds, sample)
    _, *others = systems
    rows = [row for peer in others for row in rows_of(metrics, samples[KONIK], samples[peer], f"{peer}: {{}}")]
    session.report(PEERS, rows)
    session.write("peers", PEERS, rows)


def _leave_network() -> None:
    """Moves this process to a network namespace with only loopback, because Restate always checks for new releases."""
    try:
        os.unshare(os.CLONE_NEWNET)
    except PermissionError:
        raise KonikError("the part peers could not create its network namespace; run it as root") from None
    subprocess.run([require("ip"), "link", "set", "lo", "up"], check=True)
