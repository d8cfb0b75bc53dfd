"""The nodes that only steer their thread: ENTRYPOINT, NOP, EXIT and WAIT_FOR_CONDITION."""

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import FailureDef
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.runs import delays, variable_waiters
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import condition, evaluate

register(NodeType(Kind.ENTRYPOINT, proceed=lambda at: not delays.is_waiting(at.run)))
register(NodeType(Kind.NOP))


# EXIT does not wait for a child that is HALTED for one of these reasons, because it will not resume by itself.
_INDEFINITE_HALTS = frozenset(("halted_by_parent", "manual_halt"))


def _may_exit(at: At) -> bool:
    node = at.plan.node.exit
    if node.HasField("failure_def"):
        raise _defined_failure(at, node.failure_def)
    children = at.run.children(at.thread)
    if at.run.has_queued_children(at.thread) or not all(_is_settled(child) for child in children):
        return False
    handled = set(at.thread.handled_failed_children)
    failed = [child.number for child in children if child.status in FAILED and child.number not in handled]
    if failed:
        raise NodeFailure("CHILD_FAILURE", f"Child threads failed: {', '.join(map(str, failed))}")
    if node.HasField("return_content"):
        _return(at)
    return True


def _is_settled(child: ThreadRun) -> bool:
    if child.status == HALTED:
        return any(reason.WhichOneof("reason") in _INDEFINITE_HALTS for reason in child.halt_reasons)
    return child.status in TERMINAL


def _defined_failure(at: At, defined: FailureDef) -> NodeFailure:
    message, content = defined.message, VariableValue()
    if defined.HasField("content"):
        try:
            content = evaluate(defined.content, Scope(at.run, at.thread))
        except EvaluationError as error:
            message = f"{message} (its content could not be evaluated: {error})"
    return NodeFailure(defined.failure_name, message, content)


def _return(at: At) -> None:
    try:
        output = evaluate(at.plan.node.exit.return_content, Scope(at.run, at.thread))
        at.run.require_capacity(output.ByteSize())
        at.thread.output.CopyFrom(output)
    except EvaluationError as error:
        raise NodeFailure("VAR_ERROR", f"the return value could not be evaluated: {error}") from error


register(NodeType(Kind.EXIT, proceed=_may_exit))


# WAIT_FOR_CONDITION: waits until a condition holds.
#
# The condition is evaluated whenever the WfRun advances, and when a variable that it reads in another WfRun changes.


def _is_true(at: At) -> bool:
    node, scope = at.plan.node.wait_for_condition, Scope(at.run, at.thread)
    if condition(getattr(node, node.WhichOneof("node_condition") or ""), scope):
        return True
    for variable in scope.foreign_variables():
        variable_waiters.wait(at.run.context, variable, at.node_run.id)
    return False


register(NodeType(Kind.WAIT_FOR_CONDITION, proceed=_is_true))
