"""The rules of the times of steps, one broken in each mutant."""

from tests.mutants.mutant import Mutant

QUERY = "konik.statemachine.queries.step_times"

MUTANTS = (
    Mutant(
        "an unfinished visit does not end a percentile",
        QUERY,
        "if not stay.is_waiting:",
        "if True:",
        "workflows/test_step_times.py::test_neither_new_arrivals_nor_stuck_runs_make_a_step_look_fast",
    ),
    Mutant(
        "a small partition is sampled no more densely than a large one",
        QUERY,
        "samples.BOUNDS.get(level)",
        "None",
        "engine/partitions/test_step_samples.py::test_a_burst_has_its_weight_through_an_upgrade_and_a_split",
    ),
)
