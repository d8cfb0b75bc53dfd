"""Mutants of the rules of limits, and of batches of events."""

from tests.mutants.mutant import Mutant

PERMITS = "konik.statemachine.runs.permits"
ENGINE = "konik.statemachine.engines.python.live"
TEST = "workflows/test_limits.py::test_"
SHARED = "workflows/test_shared_limits.py::test_"
SCHEDULING = "engine/scheduling/test_scheduling.py::test_"
REFERENCE = SCHEDULING + "the_cluster_agrees_with_the_reference_scheduler"

MUTANTS = (
    Mutant(
        "permits: a key grants no more than `concurrent`",
        f"{PERMITS}.limit_keys",
        "state.holders >= settings.concurrent",
        "state.holders > settings.concurrent",
        "engine/partitions/test_limits.py::test_no_permit_is_granted_beyond_its_limit_or_left_behind[0]",
    ),
    Mutant(
        "permits: the end of an attempt ends the blocks inside it",
        "konik.statemachine.runs.tasks.task_runs",
        "block_claims.remove_all(self.context, self.task_run)",
        "pass",
        "engine/partitions/test_task_permits.py::test_every_block_is_served_within_its_limit[0]",
    ),
    Mutant(
        "permits: a block inside an attempt does not wait for the permit of its own call",
        f"{PERMITS}.limit_keys",
        "not permit.is_borrowed or not settings.concurrent",
        "True",
        "workflows/test_task_permits.py::test_blocks_wait_beyond_the_timeout_without_a_replay[in_turn-limited]",
    ),
    Mutant(
        "permits: a running attempt gets the tokens of calls that wait for its worker",
        f"{PERMITS}.limit_keys",
        "self._reclaim()",
        "pass",
        "workflows/test_task_permits.py::test_calls_that_wait_for_a_worker_leave_their_tokens_to_a_running_one",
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
        "max(ready_ms, self._now_ms, milliseconds(state.closed_until))",
        "max(ready_ms, self._now_ms)",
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
        "elif is_granted and _tag(place) != _OVERDUE:",
        "elif False:",
        TEST + "a_late_share_waits_one_turn_and_has_saved_no_credit",
    ),
    Mutant(
        "permits: a claim takes its keys in one order",
        f"{PERMITS}.requests",
        "for each in sorted(found)",
        "for each in found",
        SCHEDULING + "an_overdue_call_keeps_nothing_at_a_paused_key",
    ),
    Mutant(
        "permits: law 13, a waiting call gives its permits back",
        f"{PERMITS}.claims",
        "if wait == JointRequest.NEXT else 0",
        "",
        REFERENCE + "[0]",
    ),
    Mutant(
        "permits: law 13, an overdue call keeps its earlier permits",
        f"{PERMITS}.claims",
        "request.index(awaited) if wait == JointRequest.NEXT else 0",
        "0",
        SCHEDULING + "a_call_is_served_although_its_keys_are_never_free_together[ab-1]",
    ),
    Mutant(
        "permits: law 13, only an overdue call keeps permits",
        f"{PERMITS}.limit_keys",
        " and joint.is_overdue(first[1])",
        "",
        SHARED + "one_customers_backlog_blocks_no_other_customer[api]",
    ),
    Mutant(
        "permits: law 13, nothing is kept at a paused key",
        f"{PERMITS}.limit_keys",
        "if is_open and first",
        "if first",
        SCHEDULING + "an_overdue_call_keeps_nothing_at_a_paused_key",
    ),
    Mutant(
        "permits: law 13, a lane returns to the queue",
        f"{PERMITS}.limit_keys",
        "self._recall(left)",
        "pass",
        SCHEDULING + "calls_in_a_lane_let_others_pass_and_all_return",
    ),
    Mutant(
        "permits: law 13, a backlog stays at its key",
        f"{PERMITS}.limit_keys",
        "else self._lane_ahead(permit)",
        "else None",
        SCHEDULING + "a_backlog_does_not_travel_between_its_keys[20]",
    ),
    Mutant(
        "permits: a strict rate counts what waits for a worker",
        f"{PERMITS}.limit_keys",
        "state.reserved + permit.cost",
        "permit.cost",
        SHARED + "a_strict_rate_counts_from_when_a_late_worker_gets_the_call",
    ),
    Mutant(
        "permits: an idle key keeps its window",
        f"{PERMITS}.limit_keys",
        ", windows.empty_ms(state.window)",
        "",
        SHARED + "a_strict_rate_remembers_its_window_while_idle_or_paused",
    ),
    Mutant(
        "permits: a returned attempt asks a strict rate again",
        f"{PERMITS}.claims",
        "any(each.is_strict for each in claim.permits)",
        "False",
        SHARED + "an_attempt_that_never_reached_its_worker_asks_a_strict_rate_again[False]",
    ),
    Mutant(
        "permits: a paused limit pauses every key",
        f"{PERMITS}.limit_keys",
        "is_paused(limit.override)",
        "False",
        TEST + "the_override_of_a_key_comes_before_that_of_its_limit_unless_that_pauses",
    ),
    Mutant(
        "permits: a deletion releases",
        f"{PERMITS}.claims",
        "    for permit in (*claim.permits, *claim.placeholders):\n        give_back(context, permit)",
        "",
        TEST + "a_run_that_is_ended_releases_what_it_holds_and_waits_for[delete]",
    ),
    Mutant(
        "permits: the end of a thread releases",
        f"{ENGINE}.scheduling.threads",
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
        f"{ENGINE}.control.blocks",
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
        "if at.plan.node.external_event.gives_way and not at.node_run.external_event.returned_batch:",
        "if False:",
        "workflows/test_batches.py::test_the_code_gets_a_batch_that_is_cut_short[abort]",
    ),
)
