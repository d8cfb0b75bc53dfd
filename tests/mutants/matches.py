"""The search of all workflows, one rule broken in each mutant."""

from tests.mutants.mutant import Mutant

MATCHES, TESTS = "konik.statemachine.queries.run_matches", "workflows/test_find.py::"

MUTANTS = (
    Mutant(
        "find: a bookmark has no forbidden value",
        MATCHES,
        "wf_spec == covered",
        "True",
        TESTS + "test_neither_results_nor_bookmarks_show_a_forbidden_run",
    ),
    Mutant(
        "find: a long value is compared to its end",
        MATCHES,
        "not folded(value).startswith(self._wanted)",
        "False",
        TESTS + "test_long_values_and_ids_are_compared_to_their_end",
    ),
)
