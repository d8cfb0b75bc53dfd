"""Mutants of the rules of limits, and of batches of events."""

from tests.mutants.mutant import Mutant

PERMITS = "konik.statemachine.runs.permits"
ENGINE = "konik.statemachine.engines.python.live"
TEST = "workflows/test_limits.py::test_"

MUTANTS = (
    Mutant(
        "permits: a key grants no more than `concurrent`",
        f"{PERMITS}.limit_keys",
        "state.holders >= settings.concurrent",
        "state.holders > settings.concurrent",
        "engine/partitions/test_limits.py::test_no_permit_is_granted_beyond_its_limit_or_left_behind[0]",
    ),
    Mutant(
        "permits: a release advances the waiters",
        f"{PERMITS}.limit_keys",
        "while state.waiters:",
        "while False:",
        TEST + "a_lock_admits_one_run_at_a_time_in_their_order",
    ),
    Mutant(
        "permits: a bucket does not refill for work that has not started",
        f"{PERMITS}.limit_keys",
        "size - state.reserved - ",
        "size - ",
        TEST + "returning_workers_get_no_more_than_a_burst",
    ),
    Mutant(
        "permits: an idle key stores nothing",
        f"{PERMITS}.limit_keys",
        "state if is_stored else None",
        "state",
        TEST + "a_rate_allows_a_burst_and_then_spaces_the_calls",
    ),
    Mutant(
        "permits: a closed key grants nothing",
        f"{PERMITS}.limit_keys",
        "max(ready_ms, milliseconds(state.closed_until))",
        "ready_ms",
        TEST + "retry_after_can_close_the_key_for_everybody[False]",
    ),
    Mutant(
        "permits: shares take turns",
        f"{PERMITS}.waiters",
        "keys.rare_text(permit.share)",
        'keys.rare_text("")',
        TEST + "priorities_come_first_and_shares_take_turns",
    ),
    Mutant(
        "permits: an idle share saves no credit",
        f"{PERMITS}.waiters",
        "elif is_granted:",
        "elif False:",
        TEST + "a_late_share_waits_one_turn_and_has_saved_no_credit",
    ),
    Mutant(
        "permits: a claim takes its keys in one order",
        f"{PERMITS}.requests",
        "for each in sorted(found)",
        "for each in found",
        TEST + "several_limits_of_one_block_cannot_deadlock",
    ),
    Mutant(
        "permits: a deletion releases",
        f"{PERMITS}.claims",
        "    for permit in claim.permits:\n        give_back(context, permit)",
        "",
        TEST + "a_run_that_is_ended_releases_what_it_holds_and_waits_for[delete]",
    ),
    Mutant(
        "permits: the end of a thread releases",
        f"{ENGINE}.threads",
        "claims.release(run.context, run.id_of(thread))",
        "pass",
        TEST + "a_run_that_is_ended_releases_what_it_holds_and_waits_for[terminate]",
    ),
    Mutant(
        "permits: a paused thread gives a grant back",
        "konik.statemachine.runs.grants",
        "engine_of(run.plan).holder_of_attempts(run, thread) is not None",
        "False",
        TEST + "a_paused_run_keeps_its_block_and_lets_others_pass_while_it_waits",
    ),
    Mutant(
        "permits: a rescued child waits for the block of its parent",
        f"{ENGINE}.blocks",
        "_ancestors_hold(run, thread) and ",
        "",
        TEST + "a_rescue_acquires_again[True-None]",
    ),
    Mutant(
        "permits: a recovery reconciles keys and claims",
        "konik.statemachine.machine",
        "if is_recovered:",
        "if False:",
        TEST + "a_recovery_reconciles_keys_and_runs",
    ),
    Mutant(
        "permits: an abort ends a batch, and does not discard it",
        f"{ENGINE}.control.abort",
        "if at.plan.node.external_event.gives_way:",
        "if False:",
        "workflows/test_batches.py::test_the_code_gets_a_batch_that_is_cut_short[abort]",
    ),
)
