"""Checks what a node asks of limits: an ACQUIRE node, the blocks around a step, or a task."""

from collections.abc import Sequence

from konik.api.pb.expressions_pb2 import PermitRequest
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine import limits
from konik.statemachine.limits.names import require_name
from konik.statemachine.plan.scope import NodeRules, ThreadScope
from konik.statemachine.rejection import invalid


def check_requests(requests: Sequence[PermitRequest]) -> None:
    if len(requests) > limits.PERMITS_PER_REQUEST_MAX:
        raise invalid(f"A task or a block can have {limits.PERMITS_PER_REQUEST_MAX} limits at most")
    for request in requests:
        require_name("Limit", request.limit)


def check_blocks(node: Node) -> None:
    if len(node.blocks) > limits.BLOCKS_NESTED_MAX:
        raise invalid(f"A step can be in {limits.BLOCKS_NESTED_MAX} blocks with limits at most")
    for block in node.blocks:
        check_requests(block.permits)


def _check(node: Node, scope: ThreadScope) -> None:
    del scope
    if not node.acquire.permits:
        raise invalid("An ACQUIRE node must name a limit")
    check_requests(node.acquire.permits)


ACQUIRE = NodeRules(_check)
