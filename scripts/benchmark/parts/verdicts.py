"""Compares the cost of a pydantic input with that in a release, with and without its class's verdict from a worker."""

from konik.bench.comparison.tables import MS, Figures, Metric
from scripts.benchmark.loads.verdicts import WITH_WORKER, WITHOUT_WORKER, cpu_ms
from scripts.benchmark.parts.release import TIME_RATIO_MAX
from scripts.benchmark.session import Session
from scripts.benchmark.versions import in_new_process, versions
from tests.releases.history import LAST_RELEASE

ASKED_RATIO_MAX = 1.2
"""Release 0.8.0 validates the input in a step of the run."""


async def verdicts(
    session: Session, against: str = LAST_RELEASE, rounds: int = 3, count: int = 400, nodes: int = 3, lines: int = 500
) -> None:
    """The CPU for a run with a pydantic input, with and without a validator, against the last release.

    It counts the nodes, the sender and the worker. `lines` is the size of the large input.
    """

    async def sample(python: str) -> Figures:
        return await in_new_process(cpu_ms, session.directory, nodes, count, lines, python=python)

    samples = await session.alternate(versions(against), rounds, sample)
    metrics = [Metric(case, case, MS, TIME_RATIO_MAX) for case in WITHOUT_WORKER]
    metrics += [Metric(case, case, MS, ASKED_RATIO_MAX) for case in WITH_WORKER]
    session.compare(samples, metrics, "CPU per run: {}")
