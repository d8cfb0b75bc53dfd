import pytest

from tests.engine import invariants
from tests.workflows.retracing import library


@pytest.fixture
def started():
    """Starts a run of a function, and checks the stored state after the test."""
    clusters = []

    def start(*arguments, **options):
        cluster, run = library.started(*arguments, **options)
        clusters.append((cluster, run))
        return cluster, run

    yield start
    for cluster, run in clusters:
        cluster.terminate(run)  # The checks know only the threads inside a WfRun. A leaked wait would remain.
        invariants.check_all(cluster.engine.view)
