"""Changes from now on, one rule broken in each."""

from tests.mutants.mutant import Mutant

ENGINE = "konik.statemachine.engines.python"
TESTS = "workflows/switches/"

MUTANTS = (
    Mutant(
        "an edit that comes with another number of rounds needs a consent",
        "konik.statemachine.plan.rounds.paired_edits",
        "yield from self._of_end(old, new)",
        "pass",
        TESTS + "test_plans.py::test_another_number_of_instalments_needs_a_consent",
    ),
    Mutant(
        "replicas check a plan before they store it",
        "konik.statemachine.plan.rounds.checks",
        "old.entrypoint.types[source].masked and",
        "False and",
        TESTS + "test_plans.py::test_replicas_refuse_a_wrong_plan",
    ),
    Mutant(
        "a run keeps the plan of its switch through a migration",
        f"{ENGINE}.retrace.installation",
        "switch_origins.on_moved(run)",
        "pass",
        TESTS + "test_plans.py::test_apply_compares_no_versions",
    ),
    Mutant(
        "a rollback stops further switches",
        "konik.statemachine.commands.definitions.wf_specs",
        "switch_rules.on_registering(context, successor)",
        "pass",
        TESTS + "test_rules.py::test_a_rollback_stops_further_switches",
    ),
    Mutant(
        "a switch does not recompute a variable that an operator has set",
        f"{ENGINE}.live.switches.attempts",
        ".after_set(origin.pinned)",
        "",
        TESTS + "test_carried_state.py::test_a_variable_that_an_operator_has_set_is_never_recomputed",
    ),
    Mutant(
        "the timer in a race keeps its start through a switch",
        f"{ENGINE}.live.transitions",
        '_time_before_switch(at) if at.plan.kind == "entrypoint" else 0',
        "0",
        TESTS + "test_first_waits.py::test_the_timer_of_a_race_keeps_its_start_through_two_switches_and_is_retraced",
    ),
    Mutant(
        "a switch does not take back a round that has begun",
        f"{ENGINE}.live.repairs.first_waits",
        "_require_same_start(at, branches, trial)",
        "pass",
        TESTS + "test_first_waits.py::test_a_round_whose_start_would_now_differ_is_finished",
    ),
    Mutant(
        "the heap of a switch does not depend on earlier tasks",
        f"{ENGINE}.live.history.switch_origins",
        "cells.standalone(host, key, cell)",
        "cell",
        TESTS + "test_later_repairs.py::test_a_large_result_from_before_the_switch_outlasts_its_task",
    ),
)
