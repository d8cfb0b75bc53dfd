"""A node remembers its crashes across its restarts, and the health check lists a series of them."""

import errno
import os
from unittest.mock import Mock

import pytest

from konik.cluster.operations.health.crashes import DIRECTORY, WINDOW_SECONDS, Crashes
from tests.unit.cluster.operations.surveys import Sketch
from tests.unit.sdk.conftest import FakeClock


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def start(tmp_path, clock):
    """Starts the node's next process, a minute later."""

    def start():
        clock.now += 60
        crashes = Crashes(tmp_path, clock.monotonic)
        crashes.on_start()
        return crashes

    return start


def problems(crashes):
    cluster = Sketch()
    cluster.facts["b"].crashes.extend(crashes.recent())
    return {name: each.message for name, each in cluster.problems().items()}


def test_a_node_is_listed_from_its_third_crash_until_it_has_run_for_a_while(start, clock):
    assert [problems(start()) for _ in range(3)] == [{}] * 3
    assert problems(crashes := start()) == {"crash-loop b": "b has crashed 3 times in the last 20 minutes"}
    clock.now += WINDOW_SECONDS
    assert problems(crashes) == {}


def test_planned_restarts_are_no_crashes(start):
    for _ in range(5):
        start().on_stop()
    assert start().recent() == []


def test_each_replica_has_its_own_count_until_the_node_is_stopped(start, clock):
    crashes = start()
    for partition in (0, 1, 0, 1, 0):
        clock.now += 60
        crashes.record(partition)
    assert list(problems(crashes)) == ["crash-loop 0 b"]
    crashes.on_stop()
    crashes.record(1)
    assert start().recent() == []


def test_old_records_are_deleted_and_other_files_ignored(start, tmp_path):
    start()
    (tmp_path / DIRECTORY / "notes-1").touch()
    for _ in range(50):
        crashes = start()
    assert [each.count for each in crashes.recent()] == [len(os.listdir(tmp_path / DIRECTORY))] == [20]


def test_a_full_disk_does_not_keep_a_node_from_starting(start, monkeypatch):
    monkeypatch.setattr(os, "mkdir", Mock(side_effect=OSError(errno.ENOSPC, "full")))
    crashes = start()
    crashes.record(1)
    assert crashes.recent() == []
