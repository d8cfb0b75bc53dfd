"""The rules of retracing, one broken in each mutant."""

from tests.mutants.mutant import Mutant

PACKAGE = "konik.statemachine.engines.python.retrace."
TESTS = "workflows/retracing/"

MUTANTS = (
    Mutant(
        "a difference needs its own consent",
        PACKAGE + "migration.moves",
        "and each.consent in request.accept",
        "and bool(request.accept)",
        TESTS + "test_consents.py::test_a_different_past_needs_its_own_consent_once",
    ),
    Mutant(
        "a past timer that would have ended at another time is a difference",
        PACKAGE + "migration.comparison",
        "        if _effects(own) != _effects(new) if is_whole else own != new:",
        "        if False:",
        TESTS + "test_consents.py::test_a_different_past_needs_its_own_consent_once",
    ),
    Mutant(
        "a skipped step gives no result",
        PACKAGE + "steps.matching",
        "partial(_refuse_output, node)",
        "lambda: None",
        TESTS + "test_consents.py::test_no_consent_gives_a_result_that_the_run_never_got",
    ),
    Mutant(
        "a rewind runs only the compensations that were registered since its step",
        PACKAGE + "rewinds",
        "_drop_compensations(live, run.plan, kept_count)",
        "pass",
        TESTS + "test_rewinds.py::test_a_rewind_runs_the_owed_compensations_only_on_request_and_keeps_the_others",
    ),
    Mutant(
        "a rewind does not lose an abort",
        PACKAGE + "rewinds",
        "abort.abort_run(run, reason, by_parent=by_parent)",
        "pass",
        TESTS + "test_rewinds.py::test_an_abort_during_a_rewind_is_raised_at_the_earlier_step",
    ),
    Mutant(
        "earlier variables stay masked",
        PACKAGE + "inspection",
        "found[name] = MASK, True",
        "found[name] = reader.show(thread.number, name), False",
        TESTS + "test_variables.py::test_masked_values_stay_masked_at_every_step",
    ),
)
