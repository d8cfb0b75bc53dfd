"""Real workers pass the five checks of a bad day."""

import asyncio
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.chaos.bad_day.checks import orphans, violations
from tests.chaos.bad_day.day import MODES, Day, Plan
from tests.chaos.privileges import permitted_or_skipped
from tests.fuzzing import FIRST_SEED


def check(plan: Plan, directory: Path) -> None:
    with contextmanager(permitted_or_skipped)(lambda: Day(plan, directory)) as day:
        history = asyncio.run(day.run())
    found = [f"check {number}: {each}" for number, every in violations(history).items() for each in every]
    assert not found, "\n".join([f"{plan} in {directory}", str(history), *found])
    assert any(orphans(history)), "the killed worker had no job to lose"


@pytest.mark.slow
@pytest.mark.alone
def test_a_worker_is_killed_another_is_replaced_and_the_leader_dies(tmp_path: Path) -> None:
    check(Plan(11, "processes", seed=1), tmp_path)


@pytest.mark.fuzz(minutes=3)
@pytest.mark.parametrize("mode", MODES)
def test_each_fault_with_partitions(mode: str, tmp_path: Path) -> None:
    check(Plan(135, mode, FIRST_SEED, partitions=2), tmp_path)


@pytest.mark.fuzz(minutes=6)
@pytest.mark.parametrize(("mode", "partitions"), [("processes", 2), ("threads", 1)])
def test_each_fault_through_nginx(mode: str, partitions: int, tmp_path: Path) -> None:
    check(Plan(300, mode, FIRST_SEED, partitions, has_proxy=True), tmp_path)


@pytest.mark.fuzz(minutes=11)
@pytest.mark.parametrize("mode", MODES)
def test_ten_minutes(mode: str, tmp_path: Path) -> None:
    check(Plan(600, mode, FIRST_SEED), tmp_path)
