"""The failures of a WfRun's nodes, and the selection of their handlers."""

from collections.abc import Iterable

from konik.api.pb.enums_pb2 import ERROR, EXCEPTION, LHErrorType, LHStatus
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import FailureHandlerDef
from konik.statemachine import limits
from konik.statemachine.rejection import Rejection
from konik.statemachine.values.errors import EvaluationError

# The names of technical errors. Every other name is a business exception.
RESERVED = frozenset(LHErrorType.keys())

# A handler for a category also catches its members.
CATEGORIES = {
    "VAR_ERROR": frozenset(("VAR_ERROR", "VAR_SUB_ERROR", "VAR_MUTATION_ERROR")),
    "TASK_ERROR": frozenset(("TASK_ERROR", "TASK_FAILURE", "TIMEOUT")),
}


class NodeFailure(Exception):
    """The failure of a thread's current node."""

    def __init__(self, name: str, message: str, content: VariableValue | None = None) -> None:
        super().__init__(name, message)
        self.name = name
        self.message = message.encode()[: limits.FAILURE_MESSAGE_BYTES_MAX].decode(errors="ignore")
        self.content = content

    @property
    def status(self) -> LHStatus:
        """The status of a NodeRun or thread that ends with this failure."""
        return ERROR if self.name in RESERVED else EXCEPTION


def recorded(failure: Failure) -> NodeFailure:
    """Converts a stored Failure back to a NodeFailure, to handle or propagate it."""
    return NodeFailure(failure.failure_name, failure.message, failure.content if failure.HasField("content") else None)


def as_failure(error: NodeFailure | EvaluationError | Rejection) -> NodeFailure:
    """Converts an error at a node to a NodeFailure. A Rejection means that an object would have been too large."""
    if isinstance(error, NodeFailure):
        return error
    return NodeFailure("VAR_SUB_ERROR", error.message if isinstance(error, Rejection) else str(error))


def handler_for(name: str, handlers: Iterable[FailureHandlerDef]) -> FailureHandlerDef | None:
    """Returns the first handler, in declaration order, that catches a failure of that name."""
    return next((handler for handler in handlers if _catches(handler, name)), None)


def _catches(handler: FailureHandlerDef, name: str) -> bool:
    caught = handler.WhichOneof("failure_to_catch")
    if caught is None:
        return True
    if caught == "specific_failure":
        return name in CATEGORIES.get(handler.specific_failure, (handler.specific_failure,))
    wants_error = handler.any_failure_of_type == FailureHandlerDef.FAILURE_TYPE_ERROR
    return wants_error == (name in RESERVED)
