"""Runs the Raft simulation: `python -m tests.sim.run_raft FIRST_SEED COUNT [SECONDS]`.

It stops after SECONDS of real time. A failure prints its seed and its trace.
"""

import sys
import time
from collections import Counter
from math import inf

from rich.progress import track

from tests.sim.raft_cluster import run

SIMULATED_SECONDS = 10.0


def main(first: int, count: int, seconds_max: float = inf) -> list[int]:
    """Returns the seeds that have failed."""
    started, totals, failed = time.perf_counter(), Counter[str](), list[int]()
    for seed in track(range(first, first + count), "Seeds"):
        if time.perf_counter() - started > seconds_max:
            break
        totals["seeds"] += 1
        try:
            cluster = run(seed, SIMULATED_SECONDS)
            totals.update(cluster.counts)
            totals["events"] += cluster.world.events
        except Exception as error:
            failed.append(seed)
            print(error, flush=True)
    print(f"failed: {failed}, {time.perf_counter() - started:.0f} s, {dict(totals)}")
    return failed


if __name__ == "__main__":
    sys.exit(1 if main(int(sys.argv[1]), int(sys.argv[2]), *map(float, sys.argv[3:])) else 0)
