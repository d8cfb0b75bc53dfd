"""Threads that wait for a variable of another WfRun. They are stored with the variable, and woken when it changes."""

from itertools import islice

from konik.api.pb.ids_pb2 import NodeRunId, VariableId
from konik.api.pb.internal_pb2 import VariableChange
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.runs.wf_runs import wake_thread
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import VARIABLE_WAITERS, variable_waiters_prefix


def wait(context: Context, variable: VariableId, node_run: NodeRunId) -> None:
    """Registers the NodeRun's thread to be woken once, at the next change of the variable."""
    thread = keys.text(keys.wf_run_text(node_run.wf_run_id)) + keys.number(node_run.thread_run_number)
    context.save(VARIABLE_WAITERS, variable_waiters_prefix(context.tenant, variable) + thread, node_run)


def notify(context: Context, variable: VariableId) -> None:
    """Wakes the waiters of a changed variable. Each checks its condition, and registers again if necessary."""
    prefix = variable_waiters_prefix(context.tenant, variable)
    if context.first(prefix, keys.after(prefix)) is not None:
        context.send(_on_variable_changed, VariableChange(variable=variable))


@messages.on("VariableChanged", VariableChange)
def _on_variable_changed(context: Context, change: VariableChange) -> None:
    prefix = variable_waiters_prefix(context.tenant, change.variable)
    rest = context.scan(change.next or prefix, keys.after(prefix))
    waiting = list(islice(rest, limits.FORWARDED_PER_TRANSACTION_MAX))
    for place, node_run_id in waiting:
        context.remove(VARIABLE_WAITERS, place)
        wake_thread(context, NodeRunId.FromString(node_run_id))
    if (
        len(waiting) == limits.FORWARDED_PER_TRANSACTION_MAX
    ):  # Continue after the last key. Woken threads register again, so a scan from the start might never end.
        context.send(_on_variable_changed, VariableChange(variable=change.variable, next=waiting[-1][0] + b"\0"))
