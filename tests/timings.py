"""A pytest plugin that records the time of each file, and starts the longest files first."""

import os
import time

import pytest

lazy from konik.bench.machine import cpu_s

# From the table that CI prints. Each of these takes a minute or more.
LONGEST = [
    "tests/releases/test_documented_programs.py",
    "tests/chaos/bad_day/test_busy_workers.py",
    "tests/processes/test_services_example.py",
    "tests/operations/test_health_runbooks.py",
    "tests/integrations/export/test_kafka.py",
    "tests/processes/test_split.py",
    "tests/sim/partitions/test_partitions.py",
    "tests/integrations/django_tasks/test_deploys.py",
    "tests/integrations/celery_guide/test_rows.py",
    "tests/integrations/django_tasks/test_backend.py",
    "tests/processes/test_health.py",
    "tests/migrations/rounds/test_switched_runs.py",
    "tests/processes/test_client_troubles.py",
    "tests/releases/test_data.py",
    "tests/operations/test_runbooks.py",
    "tests/console/test_queues.py",
]


def pytest_addoption(parser):
    parser.addoption("--times", metavar="FILE", help="append each test file's wall and CPU seconds to this table")


def pytest_configure(config):
    if config.option.times:
        config.pluginmanager.register(Recorder(config.invocation_params.dir / config.option.times))


def pytest_collection_modifyitems(config, items):
    """Otherwise the other processes would be idle while one runs the last long file."""
    ranks = {config.rootpath / file: rank for rank, file in enumerate(LONGEST)}
    items.sort(key=lambda item: ranks.get(item.path, len(ranks)))


class Recorder:
    def __init__(self, table):
        self._table, self._start = table, None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item, nextitem):
        wall, cpu = self._start = self._start or _clocks()
        result = yield
        if nextitem is None or nextitem.path != item.path:
            self._start = _clocks()
            file, _, _ = item.nodeid.partition("::")
            with self._table.open("a") as table:
                table.write(f"{self._start[0] - wall:7.1f} {self._start[1] - cpu:7.1f}  {file}\n")
        return result


def _clocks():
    """Returns the wall time, and the CPU time of this process and its descendants, both running and reaped."""
    return time.monotonic(), cpu_s(os.getpid(), with_children=True)
