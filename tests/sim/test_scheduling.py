"""Schedules start nothing twice and lose no time across failovers."""

from collections import Counter
from unittest.mock import patch

import pytest

from konik.statemachine import dedup
from konik.statemachine.commands.schedules import firings
from tests.sim.nodes import SimulationFailure
from tests.sim.scheduling import run_with_schedules

SECONDS = 4.0


@pytest.mark.slow
def test_every_scheduled_time_is_accounted_for_once(tmp_path):
    counts = run_with_schedules(1, SECONDS, tmp_path).counts
    assert counts["runs by CRON"] and counts["crashes"]


@pytest.mark.slow
def test_every_scheduled_time_is_accounted_for_with_other_seeds(seed, tmp_path):
    run_with_schedules(seed, SECONDS, tmp_path)


@pytest.mark.fuzz
def test_the_seeds_have_failovers_and_every_kind_of_firing(tmp_path):
    counts = Counter()
    for seed in range(3000, 3010):
        counts += run_with_schedules(seed, SECONDS, tmp_path / str(seed)).counts
    wanted = {"crashes", "runs by CRON", "runs by TRIGGER", "runs by BACKFILL", "times missed", "times skipped"}
    assert wanted <= counts.keys()


@pytest.mark.slow
def test_a_schedule_that_ignores_its_runs_is_noticed(tmp_path):
    with patch.object(firings, "is_blocked", lambda schedule: False), pytest.raises(SimulationFailure, match="overlap"):
        run_with_schedules(0, SECONDS, tmp_path)


@pytest.mark.slow
def test_a_trigger_that_runs_twice_is_noticed(tmp_path):
    recall = dedup.Results.recall

    def forgetful(results, command):
        return None if command.method == "TriggerSchedule" else recall(results, command)

    with patch.object(dedup.Results, "recall", forgetful), pytest.raises(SimulationFailure, match="answered|triggered"):
        for seed in range(5):
            run_with_schedules(seed, SECONDS, tmp_path / str(seed))
