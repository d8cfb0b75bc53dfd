"""Keeps a declared workflow from starting before its code is deployed. Its empty body would report undone work."""

from typing import Final

from konik.api.pb.node_run_pb2 import Failure
from konik.api.programs.placeholders import PLACEHOLDER
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed

_NOT_DEPLOYED: Final = "WorkflowNotDeployed"


def obstacle(plan: Plan) -> str | None:
    """Returns why the version cannot start, if it is a placeholder."""
    programs = plan.programs
    if PLACEHOLDER not in programs.document or not version.PLACEHOLDERS.is_in(programs.module.definitions.language):
        return None
    return f"the workflow {plan.name} is only declared. Deploy its code, or write `pass` if it is meant to do nothing"


def require_code(child: Plan) -> None:
    """No child has run, so the failure is no Exception: code that tolerates a failed child must not catch it."""
    if reason := obstacle(child):
        failure = failures.technical("CHILD_FAILURE", reason)
        failure.classes[:] = _NOT_DEPLOYED, "BaseException"
        raise NodeFailed(failure)


def is_missing_child(node: NodePlan, failure: Failure) -> bool:
    return node.kind == Kind.RUN_CHILD_WF and _NOT_DEPLOYED in failure.classes
