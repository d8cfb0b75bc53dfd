"""One partition is recovered alone. Every third seed recovers partition 0."""

from pathlib import Path

import pytest

from tests.sim.partitions.cluster import run
from tests.sim.partitions.recoveries import Recovering

SECONDS = 12.0


@pytest.mark.seeds(quick=0, thorough=9)
def test_a_partition_continues_from_its_best_replica_and_no_old_one_leads_again(seed: int, tmp_path: Path) -> None:
    assert run(seed, SECONDS, tmp_path, kind=Recovering).counts["recoveries"] >= 2
