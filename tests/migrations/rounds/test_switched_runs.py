"""A run that switches does what CPython does with the old code for some rounds, and the new code after them."""

from functools import cache

import pytest

from konik.statemachine.moves.analysis.rounds import comparison
from konik.statemachine.moves.analysis.rounds.paired_edits import PairedEdits
from konik.statemachine.moves.switch import plans as switch_plans
from tests.fuzzing import FIRST_SEED
from tests.migrations.rounds import campaigns
from tests.migrations.rounds.cases import SwitchingCluster
from tests.samples import fuzzed

pytestmark = pytest.mark.slow

SEEDS = {"change_constant": 1, "add_step": 0, "add_variable": 2, "add_event": 6, "rotate_round": 7, "insert": 3}
SEEDS |= {"hasten_race": 10}
FEATURES = (
    *("while loop", "for loop", "inside for", "inside try", "inside with", "inside helper", "in a child"),
    *("before the first round", "at the first wait", "second switch", "a move by retracing", "after set"),
    *("a recomputed value differs", "a periodic call in the ledger", "compensations after the switch"),
    *("a handler after the switch", "a running handler delays the switch", "a required switch"),
)
UNDECIDED_SHARE_MAX = 0.05
CASES_MAX = 20_000
"""Fewer cases do not have every feature."""


@pytest.mark.parametrize("edit", SEEDS)
def test_a_run_switches_rightly_at_every_round(edit):
    found = campaigns.check_seed(SEEDS[edit], edit, scripts=1)
    found.require_no_failure()
    assert found.counts["with: while loop"] + found.counts["with: for loop"]


@pytest.mark.parametrize("cases", [20, *fuzzed(1_000), pytest.param(CASES_MAX, marks=pytest.mark.fuzz(minutes=30))])
def test_many_runs_switch_rightly(cases):
    print(found := campaigns.run(range(FIRST_SEED, FIRST_SEED + cases), 1, cases))
    features, undecided_share_max = (FEATURES, UNDECIDED_SHARE_MAX) if cases == CASES_MAX else (FEATURES[:1], 1)
    found.require_no_failure()
    assert [each for each in features if not found.counts[f"with: {each}"]] == []
    undecided = sum(count for name, count in found.counts.items() if name.startswith("undecided"))
    assert undecided < cases * undecided_share_max


@pytest.mark.parametrize("seed", [133186, 133243, 560110], ids=["nested loop", "loop with an undo", "second undo"])
def test_a_block_without_a_step_gives_a_first_value(seed):
    campaigns.check_seed(seed).require_no_failure()


def test_a_run_may_stay_if_an_earlier_release_has_overwritten_its_input():
    (found := campaigns.check_seed(133215)).require_no_failure()
    assert any("an earlier release has overwritten" in each for each in found.counts)


def test_an_abort_ends_a_sleeping_handler_while_the_run_cleans_up():
    campaigns.check_seed(560025).require_no_failure()


def test_a_fix_reaches_the_first_value_of_a_variable_that_the_switch_has_added():
    campaigns.check_seed(560030).require_no_failure()


def test_a_run_that_has_switched_in_an_inner_loop_may_stay_if_a_fix_changes_the_outer_round():
    campaigns.check_seed(560073).require_no_failure()


def test_a_child_cannot_catch_the_exception_of_a_handler_of_its_parent():
    campaigns.check_seed(560080).require_no_failure()


def test_a_variable_that_a_helper_assigns_only_on_its_way_out_of_the_loop_is_recomputed():
    campaigns.check_seed(560191).require_no_failure()


def test_a_variable_that_a_try_without_steps_assigns_in_the_loop_is_kept():
    campaigns.check_seed(374166).require_no_failure()


def test_a_value_that_was_set_needs_no_consent_to_change_with_the_sequence():
    campaigns.check_seed(686743).require_no_failure()


RARE_CASES = {
    "a try without steps reads the clock": 100651142,
    "a value that was set is the source of another": 100651188,
    "the new condition would not begin the round": 100651204,
    "the new condition ends an inner loop, which starts again with the same wait": 991093756,
    "a stored interrupt meets a child": 100651363,
    "the oracle has too many nested blocks": 100651377,
    "an event ends the first wait, and the next round begins at once": 150545,
    "a helper with steps returns its argument": 754940152,
    "the first wait is in a helper": 754939994,
}


@pytest.mark.parametrize("name", RARE_CASES)
def test_the_oracle_models_a_rare_case(name):
    campaigns.check_seed(RARE_CASES[name]).require_no_failure()


def test_a_first_value_that_a_handler_can_change_during_the_wait_for_a_lock_is_kept():
    campaigns.check_seed(434086, "change_constant").require_no_failure()


def test_a_log_line_in_a_try_that_builds_constants_needs_no_consent():
    campaigns.check_seed(16981070).require_no_failure()


@pytest.mark.fuzz
def test_the_oracle_notices_if_the_engine_does_not_ask(monkeypatch):
    monkeypatch.setattr(PairedEdits, "remarks", lambda self: ())
    monkeypatch.setattr(switch_plans, "compare", cache(switch_plans.compare.__wrapped__))
    failures = (each for seed in range(40) for each in campaigns.check_seed(seed, "change_constant", 1).failures)
    assert any(each.violation.rule == "a dangerous switch needs a consent" for each in failures)


def test_the_oracle_switches_although_the_plan_refuses(monkeypatch):
    monkeypatch.setattr(switch_plans, "compare", lambda old, new: comparison.TOO_COMPLEX)
    monkeypatch.setattr(SwitchingCluster, "_check_ordinary", lambda *arguments: None)
    failures = campaigns.check_seed(SEEDS["add_step"], "add_step", 1).failures
    assert any(each.violation.rule == "the switches are CPython's" for each in failures)
