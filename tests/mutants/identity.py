"""The rules by which inputs, masks and random values keep their identity in a move, one broken in each mutant."""

from tests.mutants.mutant import Mutant

PYTHON = "konik.statemachine.engines.python."
TESTS = "workflows/retracing/"

MUTANTS = (
    Mutant(
        "identity: a changed default reaches a run that did not pass the input",
        PYTHON + "retrace.tracing.outcomes",
        "if has_default(run, name):\n        if (declared",
        "if False:\n        if (declared",
        TESTS + "test_inputs.py::test_a_changed_default_reaches_the_runs_that_did_not_pass_the_input",
    ),
    Mutant(
        "identity: a child knows which inputs its parent has passed",
        "konik.statemachine.runs.nodes.child_wf",
        "passed=passed",
        "passed=None",
        TESTS + "test_inputs.py::test_every_way_of_starting_records_what_was_passed",
    ),
    Mutant(
        "identity: an input that may have been passed is a finding",
        PYTHON + "retrace.migration.given_values",
        "if is_unknown and",
        "if False and",
        TESTS + "test_inputs.py::test_a_run_of_an_earlier_release_may_have_passed_the_default",
    ),
    Mutant(
        "identity: a renamed parameter does not lose its input",
        PYTHON + "retrace.migration.given_values",
        "name in old and (added :=",
        "False and (added :=",
        TESTS + "test_inputs.py::test_a_run_stays_if_a_renamed_parameter_may_have_another_meaning",
    ),
    Mutant(
        "identity: an input follows a new name only in the same code",
        PYTHON + "retrace.tracing.outcomes",
        "run.plan.programs.structure.is_kept_by(plan.programs.structure)",
        "True",
        TESTS + "test_inputs.py::test_a_run_stays_if_a_renamed_parameter_may_have_another_meaning",
    ),
    Mutant(
        "identity: swapped parameters are a finding",
        PYTHON + "retrace.migration.given_values",
        "uses(before) != uses(after)",
        "False",
        TESTS + "test_inputs.py::test_reordered_parameters_move_and_swapped_names_are_a_finding",
    ),
    Mutant(
        "identity: a renamed field is a finding",
        "konik.statemachine.programs.class_changes",
        "if key not in heir and",
        "if False and",
        TESTS + "test_inputs.py::test_a_field_that_is_renamed_or_may_have_had_its_old_default_is_a_finding",
    ),
    Mutant(
        "identity: a move keeps the mask of a result",
        PYTHON + "retrace.migration.identity",
        "if is_masked or not has_failed:",
        "if False:",
        TESTS + "test_masks.py::test_a_run_moves_only_if_the_new_code_masks_its_secret",
    ),
    Mutant(
        "identity: a renamed variable keeps its own mask",
        PYTHON + "retrace.migration.identity",
        "self._compare_renamed_masks()",
        "pass",
        TESTS + "test_earlier_releases.py::test_a_renamed_local_keeps_its_own_mask_without_a_record_of_masks",
    ),
    Mutant(
        "identity: the handover keeps the masks of temporaries",
        PYTHON + "live.repairs.handover",
        "if is_same and",
        "if False and",
        TESTS + "test_masks.py::test_the_unchecked_handover_keeps_the_mask_of_a_helpers_variable",
    ),
    Mutant(
        "identity: a consent gives later draws a new seed",
        PYTHON + "retrace.migration.identity",
        "= has_consent or progress",
        "= progress",
        TESTS + "test_draws.py::test_the_value_of_a_dropped_step_is_not_drawn_again",
    ),
    Mutant(
        "identity: a move does not repeat the draws of a rewound step",
        PYTHON + "retrace.migration.identity",
        " or progress.is_rewound",
        "",
        TESTS + "test_draws.py::test_a_move_does_not_get_the_value_of_a_rewound_step",
    ),
    Mutant(
        "identity: a move without a consent keeps the seed",
        PYTHON + "retrace.migration.identity",
        "any(each.consent for each in progress.findings)",
        "True",
        TESTS + "test_draws.py::test_a_move_without_a_consent_draws_like_its_twin",
    ),
    Mutant(
        "identity: retracing uses the seeds of earlier leaders",
        PYTHON + "retrace.tracing.scratch_host",
        "seeds.of_draw(self.seeds, draw) or ",
        "",
        TESTS + "test_draws.py::test_a_run_is_retraced_after_the_leader_has_changed",
    ),
)
