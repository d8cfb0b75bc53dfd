"""Mutants of the straight path. `tests/straight/test_guards.py` removes each of its guards too."""

from tests.mutants.mutant import Mutant

MUTANTS = (
    Mutant(
        "feed: a limited call's change keeps its place on the straight path",
        "konik.statemachine.straight.calls",
        "self._to_write()  # Its change",
        "pass  # Its change",
        "straight/test_cases.py::test_both_paths_agree[limited-neighbours-change_feed-unstarted]",
    ),
    Mutant(
        "limits: a call that is granted at once leaves a reading in the count of waiters",
        "konik.statemachine.straight.calls",
        "context.txn.get(count) is not None",
        "False",
        "straight/test_cases.py::test_both_paths_agree[keyed-calls-waiter_at_another_key-running]",
    ),
)
