"""Selects the seeds of the simulations: KONIK_SEEDS of them, starting at KONIK_FIRST_SEED."""

import os

import pytest

FIRST = int(os.environ.get("KONIK_FIRST_SEED", "0"))
COUNT = int(os.environ.get("KONIK_SEEDS", "2"))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Runs a test that has the parameter `seed` once for each seed."""
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", range(FIRST, FIRST + COUNT))
