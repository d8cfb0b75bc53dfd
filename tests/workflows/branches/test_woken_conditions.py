"""Which changes make the engine evaluate a waiting condition again."""

from datetime import UTC, datetime, timedelta

import pytest

from konik.sdk import parallel, sleep, wait_until, workflow
from konik.statemachine.engines.python.live.steps import waits
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version


def fill(items: list[int]) -> None:
    for n in range(5):
        sleep(timedelta(seconds=1))
        items.append(n)


@workflow
def waits_for_flag(flag: bool) -> None:
    with parallel():
        wait_until(lambda: flag)
        fill([])


@workflow
def waits_for_clock() -> None:
    end = datetime.now(UTC) + timedelta(seconds=2)
    with parallel():
        wait_until(lambda: datetime.now(UTC) > end)
        fill([])


@pytest.mark.parametrize("version", [4, 5])
@pytest.mark.usefixtures("any_version")
def test_a_growing_heap_does_not_wake_a_condition_since_version_5(version, monkeypatch):
    evaluated, evaluate = [], waits.condition
    monkeypatch.setattr(waits, "condition", lambda *given: evaluated.append(given) or evaluate(*given))
    cluster = cluster_of_version(version)
    cluster.deploy(waits_for_flag)
    cluster.start(waits_for_flag, False)
    evaluated.clear()
    cluster.skip(timedelta(seconds=5))
    assert bool(evaluated) == (version == 4)


@pytest.mark.usefixtures("any_version")
def test_a_growing_heap_still_wakes_a_condition_that_reads_the_clock():
    cluster = Cluster(waits_for_clock)
    run = cluster.start(waits_for_clock)
    cluster.skip(timedelta(seconds=5))
    assert run.status == "COMPLETED"
