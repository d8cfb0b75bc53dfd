"""The rules of packed values, one broken in each mutant."""

from tests.mutants.mutant import Mutant

PACKAGE = "konik.statemachine.programs."
RANDOM_CHANGES = "unit/statemachine/programs/storage/test_packed.py::test_random_changes_of_results_match_python[0]"
LATE_ITEMS = (
    "unit/statemachine/programs/storage/test_packed.py"
    "::test_restoring_the_items_of_a_page_late_changes_neither_bytes_nor_fuel[34]"
)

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
        "a page that only the commit loads is stored as earlier releases store it",
        PACKAGE + "storage.heap",
        "is_page=not self._is_committing",
        "is_page=True",
        LATE_ITEMS,
    ),
    Mutant(
        "an item of a page is restored once",
        PACKAGE + "values.pages",
        "value = self.pages[number][offset] = self._restore(value)",
        "value = self._restore(value)",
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
