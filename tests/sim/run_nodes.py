"""Runs the simulation of whole nodes: `python -m tests.sim.run_nodes FIRST_SEED COUNT [SECONDS [STEPS]]`.

It stops after SECONDS of real time. Each seed has faults for STEPS events, or by default for ten simulated seconds.

A failure prints its seed, the few faults that it needs, and the trace with only those faults. To repeat it in a
debugger, call `simulated(seed, faults)`, with `kind=Upgrade` for an upgrade, and so on.
"""

import sys
import tempfile
import time
from collections import Counter
from collections.abc import Collection, Iterator
from math import inf
from pathlib import Path

from rich.progress import track

from tests.sim.backups import BackupAndRestore
from tests.sim.delta_debugging import reduced
from tests.sim.faults import BACKGROUND_FAULTS, Cause
from tests.sim.internal_errors import InternalErrors
from tests.sim.nodes import Nodes, SimulationFailure, run
from tests.sim.recovery import Recovery
from tests.sim.upgrade import Upgrade
from tests.sim.world import SCRATCH

SIMULATED_SECONDS = 10.0
OTHERS: dict[int, type[Nodes]] = {0: Upgrade, 1: Recovery, 2: BackupAndRestore, 3: InternalErrors}
OTHERS_EVERY = 5
"""A seed also runs the simulation in OTHERS whose key is the seed modulo this number."""


class AllBut:
    """A container of everything except `kept`."""

    def __init__(self, kept: Collection[Cause]) -> None:
        self._kept = kept

    def __contains__(self, cause: object) -> bool:
        return cause not in self._kept


def simulated(
    seed: int, causes: Collection[Cause] | None = None, steps: float | None = None, kind: type[Nodes] = Nodes
) -> Nodes:
    """Runs one simulation with all faults of the seed, or only with `causes`. Raises SimulationFailure."""
    left_out = () if causes is None else AllBut(causes)
    with tempfile.TemporaryDirectory(dir=SCRATCH) as directory:
        if steps is None:
            return run(seed, SIMULATED_SECONDS, Path(directory), left_out, kind=kind)
        return run(seed, inf, Path(directory), left_out, steps, kind)


def kinds(seed: int) -> Iterator[type[Nodes]]:
    """Yields the simulations that run for this seed."""
    yield Nodes
    if (other := OTHERS.get(seed % OTHERS_EVERY)) is not None:
        yield other


def explained(failure: SimulationFailure, seed: int, steps: float | None = None) -> Iterator[str]:
    """Reduces a failure, and yields the report. Any failure of the seed counts, because a bug's symptoms vary."""
    kind = type(failure.cluster)
    yield f"{kind.__name__}, {failure}"
    last = failure

    def fails(causes: Collection[Cause]) -> bool:
        nonlocal last
        try:
            simulated(seed, causes, steps, kind)
        except SimulationFailure as again:
            last = again
            return True
        return False

    causes: list[Cause] = [*BACKGROUND_FAULTS, *range(1, failure.cluster.faults.number + 1)]
    assert fails(causes), "the same seed and the same faults gave a different simulation"
    causes = reduced(causes, fails)
    fails(causes)
    yield f"it needs {causes or 'no fault at all'}: {last}"
    yield from map(str, last.cluster.world.trace)
    yield from map(str, last.cluster.faults.happened)


def main(first: int, count: int, seconds_max: float = inf, steps: float | None = None) -> list[int]:
    """Returns the seeds that have failed."""
    started, totals, failed = time.perf_counter(), Counter[str](), list[int]()
    for seed in track(range(first, first + count), "Seeds"):
        if time.perf_counter() - started > seconds_max:
            break
        totals["seeds"] += 1
        for kind in kinds(seed):
            try:
                cluster = simulated(seed, steps=steps, kind=kind)
                totals.update(cluster.counts)
                totals["events"] += cluster.world.events
            except SimulationFailure as failure:
                failed.append(seed)
                for line in explained(failure, seed, steps):
                    print(line, flush=True)
    print(f"failed: {failed}, {time.perf_counter() - started:.0f} s, {dict(totals)}")
    return failed


if __name__ == "__main__":
    sys.exit(1 if main(int(sys.argv[1]), int(sys.argv[2]), *map(float, sys.argv[3:])) else 0)
