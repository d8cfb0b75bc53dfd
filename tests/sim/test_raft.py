"""Raft keeps its invariants during faults."""

import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.sim.raft_cluster import run

ROOT = Path(__file__).parents[2]
SECONDS = 6.0


def test_no_guarantee_is_broken(seed: int) -> None:
    run(seed, SECONDS)


def test_a_disk_that_has_lost_an_entry_still_counts_for_its_commit() -> None:
    run(5_004_364, 10.0)


@pytest.mark.parametrize("found", [5_001_683, 5_003_737])
def test_a_disk_may_be_found_corrupted_after_the_last_fault(found: int) -> None:
    run(found, 10.0)


@pytest.mark.slow
def test_the_seeds_cover_the_rare_events() -> None:
    counts = Counter[str]()
    for seed in range(1, 19):
        counts += run(seed, SECONDS).counts
    for event in (
        "acknowledged",
        "bits flipped",
        "checkpoints",
        "connections broken",
        "crashes",
        "disks refused",
        "elections",
        "frames delayed",
        "frames stopped",
        "full disks",
        "logs reset at start",
        "messages doubled",
        "messages lost",
        "notes received",
        "reads",
        "records lost",
        "records misplaced",
        "segments damaged",
        "segments read",
        "snapshots installed",
        "harmless torn transactions",
        "transactions torn",
        "transfers",
    ):
        assert counts[event] > 0, f"no {event} in {counts}"


@pytest.mark.slow
def test_the_same_seed_gives_the_same_run_under_another_hash_seed() -> None:
    script = "import sys; from tests.sim.raft_cluster import run; print(run(int(sys.argv[1]), 3.0).world.fingerprint)"
    fingerprints = {
        subprocess.run(
            [sys.executable, "-c", script, "7"],
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for hash_seed in ("1", "2")
    }
    fingerprints.add(run(7, 3.0).world.fingerprint + "\n")
    assert len(fingerprints) == 1


def test_another_seed_gives_another_run() -> None:
    assert run(7, 1.0).world.fingerprint != run(8, 1.0).world.fingerprint
