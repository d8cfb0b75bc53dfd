"""Mutants of the laws of compensation, stopping and exceptions. The explorer catches each."""

from tests.mutants.mutant import Mutant

SCRIPT = "explorer/test_stopping_scripts.py::test_the_laws_hold_in_a_script"

MUTANTS = (
    Mutant(
        "compensation: a branch whose result is thrown away is compensated",
        "konik.statemachine.engines.python.live.transitions",
        "thread.aborted and discarding.is_discarded(run, thread)",
        "False",
        SCRIPT + "[loser]",
    ),
    Mutant(
        "compensation: one that fails is an incident",
        "konik.statemachine.engines.python.live.history.node_runs",
        "compensations.on_failed(at, failure)",
        "pass",
        SCRIPT + "[failed compensation]",
    ),
    Mutant(
        "stopping: a second abort is raised",
        "konik.statemachine.engines.python.live.control.abort",
        "thread.aborted and not version.REPEATED_ABORTS.is_active(run.context.txn)",
        "thread.aborted",
        SCRIPT + "[second abort]",
    ),
    Mutant(
        "exceptions: that of a second handler is raised too",
        "konik.statemachine.engines.python.live.transitions",
        "handler_failures.make_next_pending(at.run)",
        "pass",
        SCRIPT + "[two concurrent handlers]",
    ),
)
