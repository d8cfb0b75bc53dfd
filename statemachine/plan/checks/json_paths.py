"""Chooses the dialect of JSONPath for a WfSpec that is being registered."""

from collections.abc import Iterator

from konik.api.pb.expressions_pb2 import VariableAssignment, VariableMutation
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.walk import walk
from konik.statemachine.values.json_path.access import compile_path
from konik.statemachine.values.json_path.dialects import Dialect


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
