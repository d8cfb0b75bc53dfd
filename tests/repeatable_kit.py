"""Makes the test kit repeatable and quick for this suite.

A user's `Cluster` draws its ids and compiles its workflows again. Here a seed must give the same run each time, and
thousands of clusters share workflows that nothing patches.
"""

from contextlib import nullcontext

import pytest

from konik.testing import cluster

_DEFAULTS = {"_make_unique": cluster._make_unique, "_compiling_again": cluster._compiling_again}


def pytest_configure():
    cluster._make_unique = lambda engine: None
    cluster._compiling_again = nullcontext


@pytest.fixture
def users_kit(monkeypatch):
    """Gives a test the kit as users have it."""
    for name, function in _DEFAULTS.items():
        monkeypatch.setattr(cluster, name, function)
