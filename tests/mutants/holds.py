"""Mutants of the rules of `hold_failures`."""

from tests.mutants.mutant import Mutant

ENGINE = "konik.statemachine.engines.python.live"
TEST = "workflows/test_failure_holds.py::test_"

MUTANTS = (
    Mutant(
        "holds: an error of a program is held before `finally` runs",
        f"{ENGINE}.transitions",
        "failure_holds.is_wanted(run, thread, node, failure)",
        "False",
        TEST + "an_error_of_the_workflows_code_is_held_where_it_is_first_raised",
    ),
    Mutant(
        "holds: an error that will be caught is not held",
        f"{ENGINE}.control.failure_holds",
        "_is_overdue(run) or will_be_caught(run, thread, node, failure)",
        "_is_overdue(run)",
        TEST + "an_error_that_will_be_caught_is_not_held[group]",
    ),
    Mutant(
        "holds: a released error is not held again",
        f"{ENGINE}.control.failure_holds",
        "return thread.is_unwinding or thread.aborted_by_parent",
        "return thread.aborted_by_parent",
        TEST + "a_released_failure_is_not_held_again_on_its_way_up",
    ),
    Mutant(
        "holds: an abort ends a hold in clean-up",
        "konik.statemachine.engines.python.scheduler",
        "failure_holds.release_if_aborted(at)",
        "pass",
        TEST + "an_abort_releases_a_failure_that_is_held_in_clean_up[True]",
    ),
    Mutant(
        "holds: an expiry during a pause keeps its turn",
        f"{ENGINE}.control.failure_holds",
        "turns.record(at, at.run.context.next_arrival())",
        'turns.record(at, b"\\xff")',
        TEST + "a_held_branch_loses_a_race_unless_its_hold_expires_first[True-delay1-ERROR]",
    ),
)
