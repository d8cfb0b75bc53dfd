"""A pytest plugin that runs a part's tests in a random order until its time is over, and keeps its journal."""

import os
import time
from collections import defaultdict
from pathlib import Path
from random import Random

import pytest

from tests.thorough.records import Journal, Record, State

CAMPAIGN_CASES_MIN = 2
"""So many cases of each test with the marker `seeds` run even if the time is over."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part-record", type=Path, help="the record of this part of `make thorough`")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Sampler(config))


class Sampler:
    """With xdist, each worker has one. They must compute the same order."""

    def __init__(self, config: pytest.Config) -> None:
        self._record, self._journal = Record.read(config.option.part_record), Journal(config.option.part_record)
        self._passed = self._journal.tests(State.PASSED)
        self._required = self._journal.tests(State.FAILED, State.UNFINISHED)
        self._keeps_files = "--dist=load" not in config.invocation_params.args
        self._started: float | None = None
        self._state: State | None = None
        """The state that the current test will have when it finishes. It is None if the test does not run."""
        config.option.loadscopereorder = self._record.seconds is None  # xdist would start with the largest file.

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        os.environ.pop("PYTEST_ADDOPTS", None)  # It loads this plugin, and some tests run pytest themselves.
        if self._record.seconds is None:
            return
        cases, turns = defaultdict[str, list[pytest.Item]](list), {}
        for item in sorted(items, key=lambda item: self._draw(item.nodeid)):
            before = cases[item.nodeid.partition("[")[0]]
            turns[item] = len(before)
            before.append(item)
        campaigns = {it.nodeid for it in items if it.get_closest_marker("seeds") and turns[it] < CAMPAIGN_CASES_MIN}
        self._required |= campaigns

        def place(item: pytest.Item) -> tuple[float, ...]:
            file = item.nodeid.partition("::")[0]
            is_old = file not in self._record.changed
            if self._keeps_files:
                return is_old, self._draw(file)
            # The functions take turns, or one with hundreds of cases would use all the time.
            return item.nodeid not in campaigns, turns[item], is_old, self._draw(item.nodeid.partition("[")[0])

        items.sort(key=place)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if item.nodeid in self._passed:
            pytest.skip("passed earlier")
        if self._is_time_over() and item.nodeid not in self._required:
            self._journal.append(item.nodeid, State.OMITTED)
            pytest.skip("not in this sample")
        self._started = self._started or time.monotonic()
        self._state = State.PASSED
        self._journal.append(item.nodeid, State.UNFINISHED)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self._state is None:
            return
        if report.failed or (report.skipped and self._state is State.PASSED):
            self._state = State(report.outcome)
        if report.when == "teardown":
            self._journal.append(report.nodeid, self._state)
            self._state = None

    def _is_time_over(self) -> bool:
        seconds = self._record.seconds
        return seconds is not None and self._started is not None and time.monotonic() - self._started >= seconds

    def _draw(self, name: str) -> float:
        return Random(f"{self._record.seed} {name}").random()
