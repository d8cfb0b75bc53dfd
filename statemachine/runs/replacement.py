"""Removes a WfRun within one transaction, so that a new run can take its id."""

from itertools import islice

from konik.statemachine import limits
from konik.statemachine.engines.python import wakeups
from konik.statemachine.engines.python.control import termination
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import deletion, failures, wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import NODE_RUNS


def remove(run: Run) -> None:
    """Terminates the run, which cancels its tasks and awaited child workflows, and deletes it.

    Raises FAILED_PRECONDITION if it is too large for one transaction.
    """
    context, id = run.context, run.wf_run.id
    if next(islice(context.scan(run.prefix, keys.after(run.prefix)), limits.REPLACED_KEYS_MAX, None), None):
        raise failed_precondition(
            f"WfRun {keys.wf_run_text(id)} has more than {limits.REPLACED_KEYS_MAX:,} stored objects, which is too "
            "many to replace it atomically. Terminate and delete it, then start the new run"
        )
    if run.plan.is_python and run.plan.spec.retention_policy.HasField("seconds_after_wf_termination"):
        _delete_finished_children(run)
    failure = failures.terminated("a new run has replaced it")
    termination.terminate(run, failure)
    # The other threads would end when they are woken, but by then they are deleted.
    while (number := wakeups.first(run, wakeups.LIVE)) is not None:
        termination.end_thread(run, run.thread(number), failure)
    deletion.delete_at_once(context, id)


def _delete_finished_children(run: Run) -> None:
    """Deletes the finished children that the run's retention would have deleted with it."""
    node_runs = run.prefix + keys.PART_NODE_RUN
    for _, raw in list(run.context.scan(node_runs, keys.after(node_runs))):
        wf_runs.delete_awaited_child(run.context, NODE_RUNS.parse(raw))
