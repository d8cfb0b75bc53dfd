"""The rules of packed values, one broken in each mutant."""

from tests.mutants.mutant import Mutant

PACKAGE = "konik.statemachine.programs."
RANDOM_CHANGES = "unit/statemachine/programs/storage/test_packed.py::test_random_changes_of_results_match_python[0]"

MUTANTS = (
    Mutant(
        "a value with two holders has its own cell",
        PACKAGE + "storage.packing",
        "self._holders.get(value) == 1\n\n",
        "self._holders.get(value, 0) >= 1\n\n",
        RANDOM_CHANGES,
    ),
    Mutant(
        "an immutable object holds no text of a value that can change",
        PACKAGE + "storage.heap",
        "self._packing.share(_parts(value))",
        "pass",
        RANDOM_CHANGES,
    ),
    Mutant(
        "a stored page is written again if a packed value in it has changed",
        PACKAGE + "storage.heap",
        "content.changed.add(number)",
        "pass",
        "unit/statemachine/programs/storage/test_packed.py::test_a_change_of_a_record_inside_a_stored_page_is_kept",
    ),
    Mutant(
        "the heap takes over the result of a task that is dropped",
        "konik.statemachine.engines.python.live.history.pruning",
        "take_over_result(RunHost(run), id.task_guid)",
        "pass",
        "workflows/test_large_values.py::test_a_result_outlives_the_task_that_keep_steps_drops",
    ),
    Mutant(
        "a migration keeps the classes that have written the heap's texts",
        "konik.statemachine.engines.python.live.migration",
        "programs.leave_to(new.programs)",
        "pass",
        "workflows/test_large_values.py::test_an_unchecked_migration_reads_a_result_with_the_new_classes",
    ),
)
