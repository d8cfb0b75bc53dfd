"""What the expressions of a WfSpec refer to: the outputs of nodes, and JSONPaths whose meaning depends on a dialect."""

from collections.abc import Iterator

from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment, VariableMutation
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path.access import compile_path
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.walk import walk


def node_outputs_used(message: Message) -> set[str]:
    """Returns the names of all nodes whose output is referenced anywhere in `message`."""
    return {
        part.node_output.node_name
        for _, part in walk(message, "")
        if isinstance(part, VariableAssignment) and part.HasField("node_output")
    }


def dialect_for(spec: WfSpec) -> Dialect:
    """The dialect to store. It is only set where it matters, so that other WfSpecs are stored as LittleHorse does."""
    if any(map(_depends_on_dialect, _paths(spec))):
        return Dialect.LITTLEHORSE
    return Dialect.VERSION_1


def _paths(spec: WfSpec) -> Iterator[str]:
    for _, part in walk(spec, ""):
        if isinstance(part, VariableAssignment):
            yield part.json_path
        elif isinstance(part, VariableMutation):
            yield from (part.lhs_json_path, part.node_output.jsonpath)


def _depends_on_dialect(path: str) -> bool:
    try:
        return bool(path) and compile_path(path, Dialect.VERSION_1) != compile_path(path, Dialect.LITTLEHORSE)
    except EvaluationError:
        return False  # Both dialects have the same syntax.
