"""Breaks each rule in turn, and checks that its test fails.

usage: python -m tests.mutants [--only TEXT] [--seconds SECONDS]

Exits with code 1 if a test passes with its mutant, or fails without one.
"""

import argparse
import multiprocessing
import multiprocessing.connection
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest

from tests.fuzzing import FIRST_SEED
from tests.mutants import (
    calls,
    core,
    destinations,
    disks,
    fitness,
    long_log,
    objects,
    parts,
    permissions,
    placements,
    planting,
    recoveries,
    simulated,
    straight,
)
from tests.mutants.mutant import Mutant

ROOT = Path(__file__).parents[2]
PRELOADED = (
    "tests.mutants.planting",
    "grpc.aio",
    "hypothesis.strategies",
    "konik.api.pb.service_pb2",
    "littlehorse.workflow",
    "lmdb",
    "pydantic_settings",
    "pytest_asyncio",
    "structlog",
    "xdist.plugin",
)
"""Each mutant is forked from a process that has imported these, which takes longer than most tests do.

None of them may import a module that a mutant breaks.
"""
BATCH_MUTANTS = 10
SLOW_SECONDS = 30
"""A mutant that takes longer is named. If its test is a simulation, it needs a better `first_seed`."""

REAPING = threading.Lock()
"""`Process.start` also reads the exit codes of finished processes. If two threads read the same one, it becomes 255."""

MUTANTS = (
    *simulated.MUTANTS,
    *calls.MUTANTS,
    *core.MUTANTS,
    *destinations.MUTANTS,
    *disks.MUTANTS,
    *fitness.MUTANTS,
    *long_log.MUTANTS,
    *objects.MUTANTS,
    *parts.MUTANTS,
    *permissions.MUTANTS,
    *placements.MUTANTS,
    *recoveries.MUTANTS,
    *straight.MUTANTS,
)
"""Only Raft, storage, permissions, running calls and the straight path have mutants, so that all run within an hour."""


class Outcome(NamedTuple):
    is_noticed: bool
    seconds: float
    output: str


def outcome(mutant: Mutant) -> Outcome:
    """Runs the mutant's test in a new process."""
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as directory:
        log = Path(directory, "log")
        process = multiprocessing.Process(target=planting.run_test, args=(mutant, log))
        with REAPING:
            process.start()
        multiprocessing.connection.wait([process.sentinel])
        with REAPING:
            process.join()
        return Outcome(process.exitcode == pytest.ExitCode.TESTS_FAILED, time.monotonic() - started, log.read_text())


def pass_without_mutants(mutants: Sequence[Mutant]) -> bool:
    """Returns whether the tests of these mutants pass on the unchanged source."""
    tests = sorted({f"tests/{mutant.test}" for mutant in mutants})
    command = (sys.executable, "-m", "pytest", *planting.PYTEST_OPTIONS, "-n", "auto", "--dist", "loadfile", *tests)
    return subprocess.run(command, env=os.environ | {"KONIK_SEEDS": "2"}).returncode == pytest.ExitCode.OK


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--only", default="", metavar="TEXT", help="only the mutants whose rule or test contains this")
    parser.add_argument("--seconds", type=float, help="take them in the seed's order, and stop after this time")
    arguments = parser.parse_args()
    mutants = [mutant for mutant in MUTANTS if arguments.only in mutant.rule or arguments.only in mutant.test]
    if not mutants:
        parser.error(f"no mutant's rule or test contains {arguments.only!r}")
    os.chdir(ROOT)
    multiprocessing.set_start_method("forkserver")
    multiprocessing.set_forkserver_preload(list(PRELOADED))
    if arguments.seconds is not None:
        Random(FIRST_SEED).shuffle(mutants)
    started, unnoticed = time.monotonic(), 0
    for first in range(0, len(mutants), BATCH_MUTANTS):
        if not pass_without_mutants(batch := mutants[first : first + BATCH_MUTANTS]):
            return 1
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            for mutant, found in zip(batch, pool.map(outcome, batch), strict=True):
                if not found.is_noticed:
                    unnoticed += 1
                    print(f"not noticed: {mutant.rule}\n{found.output}")
                elif found.seconds > SLOW_SECONDS:
                    print(f"noticed only after {found.seconds:.0f} s: {mutant.rule}\n{found.output}")
        print(f"{first + len(batch)} of {len(mutants)} rules broken, {unnoticed} not noticed", flush=True)
        if arguments.seconds is not None and time.monotonic() - started > arguments.seconds:
            break
    return 1 if unnoticed else 0


if __name__ == "__main__":
    sys.exit(main())
