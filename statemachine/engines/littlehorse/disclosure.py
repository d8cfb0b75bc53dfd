"""Decides whether a failure's message may show the value that caused it.

Messages are stored and shown to everyone who may read the WfRun. So a value appears only if everything that it
may have been computed from is visible to the same readers. Where that is not certain, the message names the type and
the place instead.
"""

from functools import cached_property
from itertools import chain

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment, VariableMutation
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine import limits, version
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    EXTERNAL_EVENTS,
    TASK_DEFS,
    TASK_RUNS,
    external_event_def_key,
    external_event_key,
    task_def_key,
    task_run_key,
)
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.walk import walk


def disclose(run: Run, thread: ThreadRun, node_run: NodeRun, failure: NodeFailure) -> None:
    """Puts the offending value into the failure's message, unless it may come from masked data."""
    cause = failure.__cause__
    # The error that knows the value can be wrapped in others.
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
        if isinstance(part, TaskNode):
            return not self._has_masked_inputs(part)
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

    def _has_masked_inputs(self, node: TaskNode) -> bool:
        """Whether the value may have been meant for a masked parameter. Those of a dynamic task are not known."""
        if self._node_run.task.HasField("task_run_id"):
            return False  # The inputs were computed, so they have not caused the failure.
        context = self._run.context
        task_def = context.definition(TASK_DEFS, task_def_key(context.tenant, node.task_def_id.name))
        if task_def is None:
            return True
        inputs = chain(task_def.input_vars, *(revision.input_vars for revision in task_def.revisions))
        return any(each.type_def.masked for each in inputs)

    def _output(self, node_name: str) -> bool:
        """An output can be traced only to a task or an event, and only if the node's latest run has produced it."""
        context, node_run = self._run.context, self._latest_runs.get(node_name)
        if node_run is None:
            return False
        if node_run.task.HasField("task_run_id"):
            task_run = context.load(TASK_RUNS, task_run_key(context.tenant, node_run.task.task_run_id))
            if task_run is None or task_run.status != TASK_SUCCESS:
                return False
            return not task_run.attempts[-1].masked_value and _has_no_fields(task_run.attempts[-1].output)
        if not node_run.external_event.HasField("external_event_id"):
            return False
        id = node_run.external_event.external_event_id
        event = context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, id))
        key = external_event_def_key(context.tenant, id.external_event_def_id.name)
        event_def = context.load(EXTERNAL_EVENT_DEFS, key)
        if event is None or event_def is None:
            return False
        return _is_plain(event_def.type_information.return_type) and _has_no_fields(event.content)

    @cached_property
    def _latest_runs(self) -> dict[str, NodeRun]:
        """The latest NodeRun of each node that the thread has passed recently, including the failed one."""
        failed = self._node_run
        first = max(0, failed.id.position + 1 - limits.TRACED_NODE_RUNS_MAX)
        earlier = (self._run.find_node_run(self._thread.number, at) for at in range(first, failed.id.position))
        return {each.node_name: each for each in (*earlier, failed) if each is not None}


def _has_no_fields(value: VariableValue) -> bool:
    """Returns whether the value cannot contain a struct, whose fields may be masked."""
    return value.WhichOneof("value") not in ("struct", "array", "map")


def _is_plain(declared: TypeDefinition) -> bool:
    """Returns whether no part of the type is masked. A struct counts as masked, since its fields may be."""
    parts = (part for _, part in walk(declared, "") if isinstance(part, TypeDefinition))
    return not any(
        part.masked or part.WhichOneof("defined_type") in ("struct_def_id", "inline_struct_def") for part in parts
    )
