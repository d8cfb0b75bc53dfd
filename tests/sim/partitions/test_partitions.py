"""Clusters with several partitions keep their guarantees during faults."""

from pathlib import Path

import pytest

from tests.sim.partitions.cluster import run
from tests.sim.partitions.moves import Moving
from tests.sim.partitions.splits import Splitting
from tests.sim.partitions.steps import steps_of


@pytest.mark.thorough
def test_nothing_is_lost_or_applied_twice_between_partitions(seed: int, tmp_path: Path) -> None:
    run(seed, 6.0, tmp_path)


@pytest.mark.thorough
def test_nothing_is_lost_or_applied_twice_while_partitions_split(seed: int, tmp_path: Path) -> None:
    run(seed, 6.0, tmp_path, kind=Splitting)


@pytest.mark.thorough
def test_nothing_is_lost_or_applied_twice_while_replicas_move(seed: int, tmp_path: Path) -> None:
    run(seed, 6.0, tmp_path, kind=Moving)


@pytest.mark.thorough
def test_a_short_simulation_crashes_replicas_during_a_split(tmp_path: Path) -> None:
    counts = run(1, 2.0, tmp_path, kind=Splitting, short=True).counts
    assert counts["aimed crashes"] > 0
    assert any(counts[step.counter] for step in steps_of("SPLIT"))


@pytest.mark.thorough
def test_the_first_request_may_reach_a_replica_that_has_applied_nothing(tmp_path: Path) -> None:
    run(12, 0.1, tmp_path, short=True)
