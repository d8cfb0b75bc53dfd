"""Mutants of the compiler, of masks and of the test kit."""

from tests.mutants.mutant import Mutant

SECRETS = "workflows/test_secrets.py::test_a_secret_stays_masked_through_a_computation"

MUTANTS = (
    Mutant(
        "a failed asyncio task waits for its await",
        "konik.statemachine.engines.python.scheduler",
        "return _defer_failure(at, edge)",
        "return _hold_or_raise(at)",
        "workflows/branches/test_task_repairs.py::test_a_failure_that_nothing_awaits_is_dropped",
    ),
    Mutant(
        "a workflow is translated again if its branches turn out to share objects",
        "konik.sdk.compiler.translation.translator",
        "self.assumes_no_sharing |= not self.has_shared_objects",
        "pass",
        "workflows/test_targets.py::test_a_disproved_assumption_costs_a_second_translation",
    ),
    Mutant(
        "a model's unset fields stay unset in a packed value",
        "konik.statemachine.programs.codec.forms",
        "mark_unset(document, bytes.fromhex(unset), meter)",
        "pass",
        "workflows/test_unset_fields.py::test_a_task_sees_the_same_set_fields_as_in_python",
    ),
    Mutant(
        "only coroutines go unguarded across an await",
        "konik.sdk.compiler.checks.shared_state.write_guards",
        "counts_coroutines or not each.is_asyncio",
        "counts_coroutines",
        "workflows/branches/test_aliases.py::test_a_coroutine_is_still_guarded_against_the_other_branches_of_parallel",
    ),
    Mutant(
        "masked stays masked: in a task that is given masked data",
        "konik.statemachine.runs.tasks.creation",
        "task_run.masked = version.MASKED_TASKS.is_active(run.context.txn)",
        "pass",
        SECRETS + "[task]",
    ),
    Mutant(
        "masked stays masked: in a caught exception",
        "konik.sdk.compiler.translation.masking",
        "[_Flow(target, sources) for target in targets]",
        "[]",
        SECRETS + "[caught]",
    ),
    Mutant(
        "masked stays masked: in a struct that a workflow returns",
        "konik.statemachine.engines.python.live.steps.simple",
        "flag_masked_fields(output, at.run.context)",
        "pass",
        "workflows/test_masking.py::test_a_struct_in_a_result_hides_only_its_masked_fields",
    ),
    Mutant(
        "the test kit and a cluster agree: an argument that does not fit fails the run",
        "konik.testing.worker",
        "        task = self.tasks[scheduled.task_def_id.name]\n",
        "        task = self.tasks[scheduled.task_def_id.name]\n        task.arguments(scheduled, task_context())\n",
        "unit/testing/test_troubles.py::test_a_task_goes_wrong_as_on_a_cluster[none]",
    ),
    Mutant(
        "the compiler compiles the code that Python has loaded",
        "konik.sdk.source_files",
        "if _defines(text.lines, code):",
        "if text.lines:",
        "workflows/test_loaded_source.py::test_each_workflow_keeps_its_code_across_a_reload",
    ),
    Mutant(
        "a search gives Python's result after an item was removed",
        "konik.statemachine.programs.operations.containers",
        "index.remove(position)",
        "True",
        "unit/statemachine/programs/test_fuel.py::test_a_search_sees_every_change_of_its_list",
    ),
    Mutant(
        "masked stays masked: in a workflow that is too large for its notes",
        "konik.statemachine.queries.form_masks",
        "plan.programs.notes != Notes()",
        "True",
        "workflows/test_form_masks.py::test_an_ignored_answer_is_listed_only_if_its_masks_are_known",
    ),
)
