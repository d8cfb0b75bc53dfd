"""Defects of the code cost what meets them, and if they strike one node alone nothing at all."""

from collections import Counter
from pathlib import Path

import pytest

from tests.sim.internal_errors import Defects
from tests.sim.nodes import run

SECONDS = 6.0


def test_no_promise_is_broken_by_a_defect(seed: int, tmp_path: Path) -> None:
    run(seed, SECONDS, tmp_path, kind=Defects)


@pytest.mark.thorough
def test_what_is_rare_with_defects_happens_here(tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in range(2000, 2005):
        counts += run(seed, SECONDS, tmp_path / str(seed), kind=Defects).counts
    for thing in ("copies installed", "defects answered", "struck alone"):
        assert counts[thing] > 0, f"nothing of this: {thing}; {counts}"
