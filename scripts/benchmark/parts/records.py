"""Compares the CPU of a step that computes over many records with that of plain Python."""

from collections.abc import Callable
from functools import partial

from konik.bench.comparison.tables import ROUGH_MS, Figures, Metric
from scripts.benchmark.loads.records import COMPUTATIONS, Computation, measure, python_ms, workflow_ms
from scripts.benchmark.session import Session
from scripts.benchmark.versions import in_new_process

GROWTH = 10
GROWTH_RATIO_MAX = 12


async def records(session: Session, rounds: int = 3, count: int = 30_000) -> None:
    """Filtering, grouping, joining, sorting and formatting records, against plain Python and a tenth of the records."""
    fewer = count // GROWTH
    subjects: dict[str, tuple[Callable[[Computation, int], float], int]] = {
        "`@workflow`": (workflow_ms, count),
        "Plain Python": (python_ms, count),
        f"{fewer:,} records": (workflow_ms, fewer),
    }

    async def sample(subject: tuple[Callable[[Computation, int], float], int]) -> Figures:
        return await in_new_process(measure, *subject)

    own, plain, small = (await session.alternate(subjects, rounds, sample)).items()
    metric = partial(Metric, format=ROUGH_MS)
    label = f"CPU for {{}}, {count:,} records"
    session.compare(dict([own, plain]), [metric(name, name) for name in COMPUTATIONS], label)
    session.compare(dict([own, small]), [metric(name, name, at_most=GROWTH_RATIO_MAX) for name in COMPUTATIONS], label)
