"""The rules of a restart, one broken in each mutant."""

from tests.mutants.mutant import Mutant

TESTS = "workflows/test_restart.py::"

MUTANTS = (
    Mutant(
        "a restart does not lose the abort of a parent",
        "konik.statemachine.engines.python.live.control.abort",
        """return thread.pending_failure if at.plan.node.exit.HasField("restart") else None""",
        "return None",
        TESTS + "test_an_abort_is_raised_at_the_restart_also_if_it_is_the_parents",
    ),
    Mutant(
        "a queued interrupt outlives a restart in a version without its handler",
        "konik.statemachine.engines.python.live.steps.restarts",
        "drops.give_back(run.context, pending.external_event_id)",
        "pass",
        TESTS + "test_an_interrupt_without_a_handler_in_the_new_version_goes_to_a_wait_and_a_request_is_refused",
    ),
    Mutant(
        "a restarted run draws new random values",
        "konik.statemachine.engines.python.live.sessions.seeds",
        "started += keys.number(restarts)",
        "pass",
        TESTS + "test_calls_random_values_and_variables_are_new_after_a_restart",
    ),
    Mutant(
        "a masked argument of a restart stays masked",
        "konik.statemachine.engines.python.live.steps.restarts",
        "masks.protect(run, masked)",
        "pass",
        TESTS + "test_a_masked_argument_stays_masked_in_any_version",
    ),
)
