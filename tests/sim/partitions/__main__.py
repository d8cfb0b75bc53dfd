"""Simulates clusters with several partitions: `python -m tests.sim.partitions FIRST_SEED COUNT [SECONDS]`.

It stops after SECONDS of real time. A failure prints its seed and, with `--trace`, the end of its trace.

With `--short`, a seed has one round of faults instead of two, and crashes are aimed at the steps of splits, moves and
backups (`steps.py`). The same seed gives a different simulation with and without it.
"""

import argparse
import gc
import sys
import tempfile
import time
import traceback
from collections import Counter
from math import inf
from pathlib import Path

from tests.sim.partitions.cluster import Partitioned, SimulationFailure, run
from tests.sim.partitions.moves import Moving
from tests.sim.partitions.splits import Splitting
from tests.sim.partitions.steps import Step
from tests.sim.world import SCRATCH

SIMULATED_SECONDS = 8.0
SHORT_SECONDS = 3.0
PROGRESS_SEEDS = 25
KINDS: tuple[type[Partitioned], ...] = (Partitioned, Splitting, Moving)
"""The kinds of simulation. Seeds take turns."""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("seconds", type=float, nargs="?", default=inf)
    parser.add_argument("--trace", action="store_true")
    parser.add_argument("--short", action="store_true")
    arguments = parser.parse_args()
    seconds = SHORT_SECONDS if arguments.short else SIMULATED_SECONDS
    # A simulation's objects stay reachable until it ends, so one collection after each simulation is enough.
    gc.freeze()
    gc.disable()
    started, cpu_started = time.perf_counter(), time.process_time()
    totals, failed = Counter[str](), list[int]()

    def summary() -> str:
        times = f"{time.perf_counter() - started:.0f} s, {time.process_time() - cpu_started:.0f} s of CPU"
        return f"failed: {failed}, {times}, {dict(totals)}"

    for seed in range(arguments.first, arguments.first + arguments.count):
        if time.perf_counter() - started > arguments.seconds:
            break
        totals["seeds"] += 1
        with tempfile.TemporaryDirectory(dir=SCRATCH) as directory:
            try:
                totals += run(
                    seed, seconds, Path(directory), kind=KINDS[seed % len(KINDS)], short=arguments.short
                ).counts
            except SimulationFailure as failure:
                failed.append(seed)
                if arguments.trace:
                    print(*failure.cluster.world.trace, sep="\n")
                    traceback.print_exception(failure)
                print(failure, flush=True)
        gc.collect()
        if totals["seeds"] % PROGRESS_SEEDS == 0:
            print(f"up to seed {seed}: {summary()}", flush=True)
    if arguments.short:
        for step in Step:
            print(f"{totals[step.counter]:6} crashes in {step.value}")
    print(summary())
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
