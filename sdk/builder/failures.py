"""Failure handlers: which failures they catch, and the names of their threads.

The thread names match those of LittleHorse's SDKs.
"""

from collections.abc import Callable

from konik.api.pb.enums_pb2 import LHErrorType
from konik.api.pb.wf_spec_pb2 import FailureHandlerDef, WaitForThreadsNode
from konik.sdk.builder.expressions import NodeOutput, Thread

Handler = Callable[..., object]
Register = Callable[[str, Handler], str]


def errors(error_type: LHErrorType | None) -> FailureHandlerDef:
    """Catches one kind of technical error, or all: timeouts, failed tasks, values that cannot be converted."""
    if error_type is None:
        return FailureHandlerDef(any_failure_of_type=FailureHandlerDef.FAILURE_TYPE_ERROR)
    return FailureHandlerDef(specific_failure=LHErrorType.Name(error_type))


def exceptions(name: str | None) -> FailureHandlerDef:
    """Catches one business error by its name, or all. Tasks and workflows raise those on purpose."""
    if name is None:
        return FailureHandlerDef(any_failure_of_type=FailureHandlerDef.FAILURE_TYPE_EXCEPTION)
    return FailureHandlerDef(specific_failure=name)


def name_suffix(failure: FailureHandlerDef) -> str:
    """The end of the name of a handler's thread, if it catches one kind of failure."""
    return f"-{failure.specific_failure}" if failure.HasField("specific_failure") else ""


class WaitForThreadsOutput(NodeOutput):
    """The output of `wait_for_threads`.

    A failed child thread fails the waiting thread, unless a handler for that failure is added here.
    """

    __slots__ = ("_node", "_register")

    def __init__(self, node_name: str, thread: Thread, node: WaitForThreadsNode, register: Register) -> None:
        super().__init__(node_name, thread)
        self._node = node
        self._register = register

    def handle_exception_on_child(self, handler: Handler, exception_name: str | None = None) -> WaitForThreadsOutput:
        """Runs `handler` for a child that fails with this business error, or with any if no name is given."""
        return self._handle(f"exn-handler-{self.node_name}", handler, exceptions(exception_name))

    def handle_error_on_child(self, handler: Handler, error_type: LHErrorType | None = None) -> WaitForThreadsOutput:
        """Runs `handler` for a child that fails with this technical error, or with any if none is given."""
        return self._handle(f"error-handler-{self.node_name}", handler, errors(error_type))

    def handle_any_failure_on_child(self, handler: Handler) -> WaitForThreadsOutput:
        """Runs `handler` for a child that failed in any way."""
        return self._handle(f"failure-handler-{self.node_name}-ANY_FAILURE", handler, FailureHandlerDef())

    def _handle(self, thread: str, handler: Handler, failure: FailureHandlerDef) -> WaitForThreadsOutput:
        failure.handler_spec_name = self._register(thread + name_suffix(failure), handler)
        self._node.per_thread_failure_handlers.append(failure)
        return self
