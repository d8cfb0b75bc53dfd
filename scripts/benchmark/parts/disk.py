"""Compares the state's size, and what depends on it, with the last release that stores no compressed blocks.

Each version has one node, whose data directory grows from sample to sample. The default size needs 15 GB of disk.
"""

import shutil
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from konik.bench.comparison.tables import COUNT, MIB, MS, ROUGH_MS, SECONDS, Figures, Metric
from konik.sdk.errors import SettingError
from scripts.benchmark.session import Session
from scripts.benchmark.versions import in_new_process, versions
from tests.releases.history import RELEASE_0_7
lazy from scripts.benchmark.loads import disk as loads
lazy from scripts.benchmark.loads.clones import Originals

WITHOUT_BLOCKS = RELEASE_0_7
"""The targets below 1 are what compression must gain, so they do not apply to a later release."""
ORDERS_MIN = 1_000
STATE = Path("node-1", "state.lmdb")

CPU = Metric("server CPU per task", "cpu", MS, 1.1)
WRITTEN = Metric("bytes written per task", "written", COUNT, 0.6)
MEMORY = Metric("the node's memory", "memory", MIB, 1.1)
P99 = Metric("an order's time, p99", "p99", ROUGH_MS, 1.5)
FILE = Metric("the state's bytes per run", "file", COUNT, 0.2)
READS = (
    Metric("a cold run's history", "history", ROUGH_MS, 1.5),
    Metric("a page of a search", "search", ROUGH_MS, 1.5),
    Metric("a bulk deletion, per run", "deletion", ROUGH_MS, 1.5),
)
OPERATIONS = [
    metric
    for name in ("backup", "replacement", "split")
    for metric in (
        Metric(f"a {name}", f"{name}: time", SECONDS, 0.5),
        Metric(f"callers during a {name}, p99", f"{name}: callers' p99", ROUGH_MS, 1.5),
    )
]

Load = Callable[[Path, int], Awaitable[Figures]]


async def disk(
    session: Session,
    against: str = WITHOUT_BLOCKS,
    rounds: int = 3,
    count: int = 20_000,
    copied: int = 2,
    large: int = 10,
) -> None:
    """The state's size, and the speed on a large state, against 0.7.0, which does not compress it."""
    if count < ORDERS_MIN or large < copied:
        raise SettingError(f"the part disk needs a --count of at least {ORDERS_MIN}, and --large of at least --copied")
    pythons = versions(against)

    async def compare(title: str, load: Load, runs: int, rounds: int, metrics: Sequence[Metric]) -> None:
        async def sample(python: str) -> Figures:
            directories[python].mkdir(exist_ok=True)
            return await in_new_process(load, directories[python], runs, python=python)

        session.compare(await session.alternate(pythons, rounds, sample), metrics, f"{title}: {{}}")

    def add_clones(originals: Sequence[Originals], copies: int) -> None:
        for of_version in originals:
            bar = session.progress.add_task("cloning orders", total=1, now="")
            for share in of_version.add_clones(copies):
                session.progress.update(bar, completed=share)
            session.progress.remove_task(bar)

    with tempfile.TemporaryDirectory(prefix="disk-", dir=session.directory) as base:
        directories = {python: Path(base, str(number)) for number, python in enumerate(pythons.values())}
        for name, load, runs in (
            ("runs of ten tasks", loads.ten_tasks, count // 4),
            ("jobs", loads.jobs, count),
            ("approvals", loads.approvals, count // 2),
        ):
            await compare(f"{runs:,} {name}", load, runs, 1, [FILE, WRITTEN, CPU])
            for directory in directories.values():
                shutil.rmtree(directory)
        await compare(f"{count:,} orders", loads.sagas, count, 1, [FILE, WRITTEN, CPU, MEMORY, P99])
        originals = [Originals(directory / STATE) for directory in directories.values()]
        add_clones(originals, copied - 1)
        await compare(f"{copied * count:,} orders", loads.operations, 0, 1, OPERATIONS)
        add_clones(originals, large - copied)
        stored = f"{large * count:,} orders"
        runs = count // 10
        await compare(f"Orders beside {stored}", loads.sagas, runs, rounds, [CPU, WRITTEN, MEMORY, P99])
        await compare(f"Ten tasks beside {stored}", loads.ten_tasks, runs // 2, rounds, [CPU, WRITTEN])
        await compare(f"Jobs beside {stored}", loads.jobs, 3 * runs, rounds, [CPU, WRITTEN])
        await compare(stored, loads.reads, runs, rounds, READS)
