"""The rules of a worker's child processes, one broken in each."""

from tests.mutants.mutant import Mutant

POOL, IMPORTS = "konik.sdk.worker.processes.pool", "unit/sdk/worker/test_child_imports.py::"

MUTANTS = (
    Mutant(
        "without preload, each child imports the application",
        POOL,
        "preloads = self._preload and ",
        "preloads = ",
        IMPORTS + "test_without_preload_each_child_has_its_own_generator_and_runs_its_exit_handlers",
    ),
    Mutant(
        "only the worker rotates a log",
        POOL,
        "RotatingLogs(self._handlers)",
        "RotatingLogs([])",
        IMPORTS + "test_only_the_worker_rotates_a_log",
    ),
    Mutant(
        "a child gets no call of an incompatible task",
        POOL,
        "{name for each in ready for name in each.setup.incompatible}",
        "set()",
        "integrations/test_worker_processes.py::test_an_incompatibly_changed_task_waits_and_the_others_continue",
    ),
)
