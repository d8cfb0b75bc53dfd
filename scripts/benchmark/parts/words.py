"""Compares the disk and the instructions of runs with a commit that has no index of words."""

import sys
import tempfile
from functools import partial

from konik.bench.cluster import output_of
from konik.bench.comparison.tables import COUNT, MILLIONS, Figures, Metric, rows_of
from scripts.benchmark.session import ROOT, Session
from scripts.benchmark.versions import CHECKOUT, million_instructions, versions

PROGRAM = ROOT / "scripts" / "benchmark" / "loads" / "words.py"
WITHOUT_WORDS = "bbb76efc9"

RUNS_PER_ORDER = {"jobs": 4, "claims": 2, "orders": 1}
"""The stored runs of each load, as a multiple of the stored orders."""

SEARCHES = "okafor", "street okafor", "okafor street", "street", "street ada", "ada street"
"""One claim has Okafor, a sixteenth of them Ada, and a quarter Street."""

METRICS = Metric("bytes per run", "bytes", COUNT), Metric("instructions per run", "runs", MILLIONS)


async def words(session: Session, against: str = WITHOUT_WORDS, count: int = 1_000) -> None:
    """Bytes and instructions with the index of words, against the commit before it, and the cost of a search."""

    async def sample(load: str, stored: int, python: str) -> Figures:
        searches = SEARCHES if load == "claims" and python == sys.executable else ()
        with tempfile.TemporaryDirectory(prefix="words-", dir=session.directory) as directory:
            size = float(await output_of(python, PROGRAM, "fill", directory, load, stored))
            return {"bytes": size, **await million_instructions(python, PROGRAM, "count", directory, *searches)}

    for load, multiple in RUNS_PER_ORDER.items():
        samples = await session.alternate(versions(against), 1, partial(sample, load, multiple * count))
        session.compare(samples, METRICS, f"{multiple * count:,} {load}: {{}}")
        if load == "claims":
            rows = rows_of([Metric(text, text, MILLIONS) for text in SEARCHES], samples[CHECKOUT])
            session.report(("A search among the claims", "Instructions"), rows)
