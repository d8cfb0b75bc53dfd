"""Checks the nodes that do no work: ENTRYPOINT, NOP and EXIT."""

from konik.api.pb.wf_spec_pb2 import FailureDef, Node
from konik.statemachine.limits.names import TECHNICAL_FAILURES, is_name
from konik.statemachine.plan.scope import NodeRules, ThreadScope
from konik.statemachine.rejection import invalid
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.inference import StaticType


def _accept(node: Node, scope: ThreadScope) -> None:
    """Accepts the node as it is."""


NOP = NodeRules(_accept)


def _check_exit(node: Node, scope: ThreadScope) -> None:
    if node.exit.WhichOneof("result") == "failure_def":
        _check_failure(node.exit.failure_def, scope)


def _exit_output(node: Node, scope: ThreadScope) -> StaticType:
    """The type of the content; void if there is none. Content that refers to a void output is not void but unknown."""
    if node.exit.WhichOneof("result") != "return_content":
        return inference.VOID
    content = inference.type_of_assignment(node.exit.return_content, scope)
    return inference.UNKNOWN if content is inference.VOID else content


def _check_failure(failure: FailureDef, scope: ThreadScope) -> None:
    if failure.failure_name in TECHNICAL_FAILURES:
        raise invalid(f"Failure name {failure.failure_name} is reserved!")
    if not is_name(failure.failure_name):
        raise invalid(f"Invalid name for exception: {failure.failure_name}")
    if failure.HasField("content"):
        inference.type_of_assignment(failure.content, scope)


EXIT = NodeRules(_check_exit, _exit_output)
