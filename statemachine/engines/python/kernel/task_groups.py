"""The ExceptionGroup into which a TaskGroup turns the exceptions of its threads.

The engine makes it, and not an `except` clause of the compiler's, so that the failed step can be held and rescued.
"""

from typing import Final

from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.plan.compiled import NodePlan

_CLASSES: Final = ("ExceptionGroup", "BaseExceptionGroup", "Exception", "BaseException")
_MESSAGE: Final = "unhandled errors in a TaskGroup"


def collects(node: NodePlan, failure: Failure) -> bool:
    """Returns whether the node is a TaskGroup that wraps this failure. An abort or an exceeded limit stays as it is."""
    return node.node.start_multiple_threads.group.is_task_group and "Exception" in failure.classes


def raised_at(node: NodePlan, failure: Failure, node_run: NodeRun | None = None) -> Failure:
    """Returns what a node raises for the failure of the thread or child workflow that it waits for.

    The name, message and place stay those of the first exception, because operators and clients need the cause.
    """
    if not collects(node, failure):
        return failure
    count = 1 if node_run is None else node_run.start_multiple_threads.group.raised
    return Failure(
        failure_name=failure.failure_name,
        message=failure.message,
        classes=_CLASSES,
        attributes=f'{{"message":"{_MESSAGE}"}}',
        text=f"{_MESSAGE} ({count} sub-exception{'' if count == 1 else 's'})",
        content=VariableValue(),  # Tells programs that the text is not the exception's one argument.
        place=failure.place,
    )
