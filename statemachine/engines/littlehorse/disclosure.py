"""Decides whether a failure's message may show the value that caused it.

Messages are stored and shown to everyone who may read the WfRun. So a value appears only if everything that it
may have been computed from is visible to the same readers. Where that is not certain, the message names the type and
the place instead.
"""

from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment, VariableMutation
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine import version
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    TASK_RUNS,
    external_event_def_key,
    task_run_key,
)
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.walk import walk


def disclose(run: Run, thread: ThreadRun, node_run: NodeRun, failure: NodeFailure) -> None:
    """Puts the offending value into the failure's message, unless it may come from masked data."""
    cause = failure.__cause__
    while cause is not None and not (isinstance(cause, EvaluationError) and cause.with_values):
        cause = cause.__cause__
    if (
        not isinstance(cause, EvaluationError)
        or run.wf_run.masked
        or not version.VALUES_IN_FAILURES.is_active(run.context.txn)
    ):
        return
    reads = _Reads(run, thread, node_run)
    if all(reads.is_visible(part) for _, part in walk(cause.source or run.node_plan(node_run).node, "")):
        failure.message = NodeFailure("", failure.message.replace(str(cause), cause.with_values, 1)).message


class _Reads:
    """Checks the parts of one node, including its edges, for masked data."""

    def __init__(self, run: Run, thread: ThreadRun, node_run: NodeRun) -> None:
        self._run, self._thread, self._node_run = run, thread, node_run

    def is_visible(self, part: Message) -> bool:
        if isinstance(part, Node):
            return not part.external_event.mask_correlation_key
        if isinstance(part, VariableMutation):
            reads_output = part.WhichOneof("rhs_value") == "node_output"
            return self._variable(part.lhs_name) and (not reads_output or self._output(self._node_run.node_name))
        if not isinstance(part, VariableAssignment):
            return True
        if part.target_type.masked:
            return False
        if part.HasField("node_output"):
            return self._output(part.node_output.node_name)
        return not part.HasField("variable_name") or self._variable(part.variable_name)

    def _variable(self, name: str) -> bool:
        try:
            binding = Scope(self._run, self._thread).binding(name)
        except EvaluationError:
            return False
        return not binding.variable.masked and _is_plain(binding.declared)

    def _output(self, node_name: str) -> bool:
        """Only the failed node's own output can be traced, and only to a task or an event."""
        context, node_run = self._run.context, self._node_run
        if node_name != node_run.node_name:
            return False
        if node_run.task.HasField("task_run_id"):
            task_run = context.load(TASK_RUNS, task_run_key(context.tenant, node_run.task.task_run_id))
            if task_run is None or task_run.attempts[-1].masked_value:
                return False
            return task_run.attempts[-1].output.WhichOneof("value") not in ("struct", "array", "map")
        key = external_event_def_key(context.tenant, node_run.external_event.external_event_def_id.name)
        event_def = context.load(EXTERNAL_EVENT_DEFS, key)
        return event_def is not None and _is_plain(event_def.type_information.return_type)


def _is_plain(declared: TypeDefinition) -> bool:
    """Returns whether no part of the type is masked. A struct counts as masked, since its fields may be."""
    parts = (part for _, part in walk(declared, "") if isinstance(part, TypeDefinition))
    return not any(
        part.masked or part.WhichOneof("defined_type") in ("struct_def_id", "inline_struct_def") for part in parts
    )
