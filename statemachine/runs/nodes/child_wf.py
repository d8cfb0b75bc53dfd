"""RUN_CHILD_WF starts a child workflow, and WAIT_FOR_CHILD_WF waits for it to finish."""

from collections.abc import Callable, Mapping
from copy import deepcopy
from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED, EXCEPTION
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.definitions import child_key
from konik.statemachine.limits.names import is_name
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import ids, outputs, starts, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.failures import NodeFailure, recorded
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope, require_parameters
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import EvaluationError, shortened
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.value import MASK, ancestors, is_null, of_wf_run_id


def start_child(
    at: At,
    choose: Callable[[At, Plan, Mapping[str, VariableValue]], Plan] | None = None,
    *,
    is_id_checked: bool = False,
) -> None:
    """Starts the child. Undeclared inputs are dropped, missing ones get defaults, and only a `@workflow` checks any.

    `choose` gets the version that the node names, and may return another one. A chosen id must follow
    LittleHorse's rule, unless the engine has checked it by its own.
    """
    node, started, scope = at.plan.node.run_child_wf, at.node_run.run_child_wf, Scope(at.run, at.thread)
    inputs = {}
    for name in sorted(node.inputs):
        inputs[name] = _without_claim(evaluate(node.inputs[name], scope))
        started.inputs[name].CopyFrom(inputs[name])
    if at.run.plan.has_large_values and started.ByteSize() > limits.VALUE_BYTES_MAX:
        started.ClearField("inputs")  # A flush would otherwise find the NodeRun too large.
    at.run.save_node_run(at.node_run)
    plan = _plan(at, scope) if choose is None else choose(at, _plan(at, scope), inputs)
    if at.run.plan.has_large_values:
        for name, value in inputs.items():
            _require_size(f"the argument {name}", value, plan)
    _check_inputs(at, plan, inputs)
    for name, declared in plan.entrypoint.variables.items():
        if name in inputs and declared.var_def.type_def.masked:
            started.inputs[name].CopyFrom(MASK)  # the NodeRun keeps them only for display
    at.run.save_node_run(at.node_run)
    origin = ids.origin(at.run, at.node_run.id)
    id = _id(at, scope, origin, is_checked=is_id_checked)
    child = WfRun(id=id, trace_parent=at.run.wf_run.trace_parent, headers=at.run.wf_run.headers)
    child.parent_trigger.triggering_node_run.CopyFrom(at.node_run.id)
    listed = dict.fromkeys(node.passed, True) | dict.fromkeys(node.defaulted, False)
    passed = None if node.prefers_current else listed
    starts.start_wf_run(
        at.run.context,
        plan,
        child,
        inputs,
        is_id_generated=not node.HasField("child_id"),
        origin=origin,
        passed=passed,
        starter=at.run.wf_run.started_by,
    )
    started.child_wf_run_id.CopyFrom(id)
    started.wf_spec_id.CopyFrom(plan.spec.id)


def _without_claim(value: VariableValue) -> VariableValue:
    """A builder workflow passes on what its caller has sent, who need not be allowed to deploy the child."""
    if value.claim:
        value = deepcopy(value)
        value.ClearField("claim")
    return value


def _check_inputs(at: At, plan: Plan, inputs: Mapping[str, VariableValue]) -> None:
    """A parent that is a `@workflow` has checked the types already."""
    context = at.run.context
    if not version.PARAMETERS_ONLY.is_active(context.txn):
        return
    try:
        require_parameters(context, plan, inputs)
        if plan.is_strict_in(context.txn) and not at.run.plan.semantics.has_codec:
            declared = {name: value for name, value in inputs.items() if name in plan.entrypoint.variables}
            engine_of(plan).check_inputs(context, plan, declared)
    except Rejection as refusal:
        raise NodeFailure("VAR_SUB_ERROR", refusal.message) from None


def _plan(at: At, scope: Scope) -> Plan:
    node = at.plan.node.run_child_wf
    name = node.wf_spec_name if node.HasField("wf_spec_name") else _text(node.wf_spec_var, scope)
    key = child_key(at.run.context, node, name)
    plan = None if key is None else at.run.context.plan(key)
    if plan is None:
        message = f"Couldn't find WfSpec {node.wf_spec_name or 'of that name'}"
        shown = "" if node.wf_spec_name else f"Couldn't find WfSpec {shortened(name)}"
        raise NodeFailure("CHILD_FAILURE", message) from EvaluationError(
            message, with_values=shown, source=node.wf_spec_var
        )
    if plan.is_task:  # The name may be an input, from a caller that has no permission for the task.
        raise NodeFailure("CHILD_FAILURE", "A task cannot be started as a child workflow. Call it in a TASK node")
    return plan


def _text(assignment: VariableAssignment, scope: Scope) -> str:
    value = evaluate(assignment, scope)
    if is_null(value):
        raise EvaluationError("NULL names nothing")
    return to_text(value)


def _id(at: At, scope: Scope, origin: bytes | None, *, is_checked: bool) -> WfRunId:
    node = at.plan.node.run_child_wf
    id = WfRunId(parent_wf_run_id=at.run.wf_run.id)
    id.id = _text(node.child_id, scope) if node.HasField("child_id") else ids.of_child(at.run.context, origin)
    if not is_checked and not is_name(id.id):
        message = "the id of the child must have letters, digits and inner hyphens only"
        raise EvaluationError(message, with_values=f"{message}, not '{shortened(id.id)}'", source=node.child_id)
    if ancestors(id) > limits.WF_RUN_ID_ANCESTORS_MAX:
        raise NodeFailure("CHILD_FAILURE", f"a WfRun has {limits.WF_RUN_ID_ANCESTORS_MAX} ancestors at most")
    if at.run.context.load(WF_RUNS, wf_run_key(at.run.context.tenant, id)) is not None:
        raise EvaluationError(f"there is a child WfRun {id.id} already")
    return id


def _child_id(at: At) -> VariableValue:
    return of_wf_run_id(at.node_run.run_child_wf.child_wf_run_id)


def _wait(at: At) -> None:
    waiting = at.node_run.wait_for_child_wf
    value = evaluate(at.plan.node.wait_for_child_wf.child_wf_run_id, Scope(at.run, at.thread))
    if not value.HasField("wf_run_id") or value.wf_run_id.parent_wf_run_id != at.run.wf_run.id:
        raise EvaluationError("what is to be waited for is not the id of a child of this WfRun")
    waiting.child_wf_run_id.CopyFrom(value.wf_run_id)
    at.run.save_node_run(at.node_run)
    child = wf_runs.find(at.run.context, value.wf_run_id)
    if child is not None and child.wf_run.HasField("parent_trigger"):
        child.wf_run.parent_trigger.waiting_node_run.CopyFrom(at.node_run.id)
        child.save()


def _has_ended(at: At) -> bool:
    """Returns whether the child has completed. Its business exceptions propagate, and errors become CHILD_FAILURE."""
    child = wf_runs.find(at.run.context, at.node_run.wait_for_child_wf.child_wf_run_id)
    if child is None:
        raise NodeFailure("CHILD_FAILURE", "the child WfRun is not there any more")
    if child.wf_run.status not in TERMINAL:
        return False
    at.work = child
    thread = child.threads[0]
    if thread.status == COMPLETED:
        if child.plan.has_large_values:
            _require_size("the result of the child", thread.output, at.run.plan)
        return True
    failures = child.node_run(thread).failures
    if thread.status == EXCEPTION and failures:
        failure = recorded(failures[-1])
        raise NodeFailure(failure.name, f"Child workflow failed: {failure.message}", failure.content)
    raise NodeFailure("CHILD_FAILURE", f"Child workflow failed: {thread.error_message}")


def _output(at: At) -> VariableValue | None:
    child: Run = at.work
    return outputs.whole(at.run.context, child.wf_run) if child.threads[0].HasField("output") else None


def _require_size(what: str, value: VariableValue, reader: Plan) -> None:
    """Raises Rejection if a workflow without large values would get one."""
    if (size := value.omitted_bytes or value.ByteSize()) > (most := reader.capacity.value_bytes):
        message = f"{what} has {size:,} bytes, and {reader.name} takes at most {most:,}. {limits.USE_STORED}"
        raise Rejection(Code.RESOURCE_EXHAUSTED, message)


register(NodeType(Kind.RUN_CHILD_WF, arrive=start_child, output=_child_id))
WAIT_FOR_CHILD_WF_NODE: Final = register(
    NodeType(Kind.WAIT_FOR_CHILD_WF, arrive=_wait, proceed=_has_ended, output=_output)
)
