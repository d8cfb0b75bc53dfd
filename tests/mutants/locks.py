"""Mutants of the rules of locks, and of the permits of held runs."""

from tests.mutants.mutant import Mutant

ENGINE = "konik.statemachine.engines.python"
BLOCKS, STALLS = (f"{ENGINE}.live.{each}" for each in ("control.blocks", "repairs.stalls"))
IDLENESS, LOCKS = (f"{ENGINE}.live.control.{each}" for each in ("idleness", "locks"))
UNDO = "konik.sdk.compiler.constructs.steps.compensation"
TEST = "workflows/test_locks.py::test_"

MUTANTS = (
    Mutant(
        "locks: a held thread keeps its lock",
        IDLENESS,
        "each.limit.name in needed",
        "False",
        TEST + "a_held_run_keeps_its_lock_and_the_incident_says_who_waits[plain]",
    ),
    Mutant(
        "locks: a group of held branches returns its permits",
        IDLENESS,
        "0 < group.idle ==",
        "0 > group.idle ==",
        TEST + "a_held_run_returns_its_permits_and_its_rescue_waits_for_them[parallel]",
    ),
    Mutant(
        "locks: a group with a working branch keeps its permits",
        IDLENESS,
        "group.idle == group.started",
        "group.idle <= group.started",
        TEST + "a_held_run_returns_its_permits_and_its_rescue_waits_for_them[nested]",
    ),
    Mutant(
        "locks: the parent of a held child returns its permits",
        IDLENESS,
        "child.thread(each).is_idle",
        "False",
        TEST + "a_held_run_returns_its_permits_and_its_rescue_waits_for_them[child]",
    ),
    Mutant(
        "locks: the permits outside a kept lock stay",
        IDLENESS,
        "return kept > 0",
        "return False",
        TEST + "a_held_branch_keeps_the_permits_outside_its_lock_and_returns_those_inside",
    ),
    Mutant(
        "locks: clean-up acquires a returned permit",
        BLOCKS,
        "if run.may_lack_permits else",
        "if run.wf_run.repairs_made else",
        TEST + "the_clean_up_after_an_expired_hold_waits_for_the_returned_permit",
    ),
    Mutant(
        "locks: a key forgets who abandoned it when another run gets it",
        "konik.statemachine.runs.permits.limit_keys",
        "if not permit.is_regained:",
        "if False:",
        TEST + "a_rescue_pauses_if_another_run_has_had_the_lock[plain]",
    ),
    Mutant(
        "locks: a rescued branch checks the lock above it",
        BLOCKS,
        "not locks.may_resume(above.run, above.thread, above.plan)",
        "False",
        TEST + "a_rescue_pauses_if_another_run_has_had_the_lock[branch]",
    ),
    Mutant(
        "locks: an unused lock is regained",
        LOCKS,
        "is_abandoned=name not in lost",
        "is_abandoned=False",
        TEST + "a_rescue_continues_if_nobody_has_had_the_lock[plain]",
    ),
    Mutant(
        "locks: a compensation lists its locks",
        UNDO,
        "blocks=locks",
        "blocks=()",
        TEST + "compensations_wait_for_the_lock_of_a_block_that_was_left[plain]",
    ),
    Mutant(
        "locks: a branch does not wait for its parent's lock",
        UNDO,
        "[inherited:]",
        "",
        TEST + "nobody_gets_the_lock_between_a_failure_and_its_compensations",
    ),
    Mutant(
        "locks: a compensation takes over the lock of its block",
        BLOCKS,
        "wanted and permit.limit == wanted[0].limit",
        "False",
        TEST + "nobody_gets_the_lock_between_a_failure_and_its_compensations",
    ),
    Mutant(
        "locks: a retried compensation takes its locks",
        "konik.statemachine.runs.incidents.compensations",
        "_take_locks(task.task_run)",
        "pass",
        TEST + "the_retry_of_a_failed_compensation_waits_for_its_lock",
    ),
    Mutant(
        "locks: a rewind waits for a compensation that waits",
        f"{ENGINE}.retrace.rewinds",
        " and not abort.is_compensating(last)",
        "",
        TEST + "a_rewind_does_not_skip_a_compensation_that_waits_for_its_lock",
    ),
    Mutant(
        "locks: a compensation gives way to a pausing handler",
        BLOCKS,
        "if is_between and",
        "if False and",
        TEST + "a_pausing_handler_gets_the_lock_between_two_compensations",
    ),
    Mutant(
        "locks: a wait for the run's own lock is no way out",
        STALLS,
        "taken |= own",
        "pass",
        TEST + "a_body_that_waits_for_a_handler_that_needs_its_lock_is_stuck[block]",
    ),
)
