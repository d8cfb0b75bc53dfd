"""The rules of the options of `ask`, one broken in each mutant."""

from tests.mutants.mutant import Mutant

TESTS = "workflows/test_form_options.py::"

MUTANTS = (
    Mutant(
        "an excluded name is refused in any letter case",
        "konik.statemachine.indexing.index_keys",
        "name.strip().lower()",
        "name.strip()",
        TESTS + "test_the_starter_is_excluded_and_the_answer_has_its_user_caller_and_time",
    ),
    Mutant(
        "distinct separates its keys",
        "konik.statemachine.runs.four_eyes",
        "(form.distinct, folded(name))",
        '("", folded(name))',
        TESTS + "test_nobody_answers_two_forms_with_one_key_even_while_the_run_is_paused",
    ),
    Mutant(
        "a rewind keeps the earlier answers",
        "konik.statemachine.runs.four_eyes",
        "each.abandoned_from <= position <=",
        "position <=",
        TESTS + "test_a_rewind_frees_only_the_answers_that_it_drops",
    ),
    Mutant(
        "a restart frees its signers",
        "konik.statemachine.runs.four_eyes",
        "wf_run.restarts != answer.restarts",
        "False",
        TESTS + "test_the_answers_of_a_child_and_those_before_a_restart_do_not_count",
    ),
    Mutant(
        "keep_steps frees no signer",
        "konik.statemachine.runs.four_eyes",
        "if _counted_answer(context, form, name) is None:",
        "if True:",
        TESTS + "test_an_answer_outlasts_its_dropped_step_only_while_it_counts",
    ),
    Mutant(
        "a form stores no masked field",
        "konik.statemachine.runs.form_options",
        "        hide(at, form)",
        "        pass",
        TESTS + "test_a_form_stores_no_masked_part_of_what_it_shows",
    ),
    Mutant(
        "a migration repeats no escalation",
        "konik.statemachine.runs.escalations",
        "milliseconds(each.time) <= done_ms",
        "False",
        TESTS + "test_a_migration_repeats_no_escalation",
    ),
)
