"""Computes the mutations of an edge. Either all of them succeed, or none takes effect."""

from collections.abc import Callable, Iterable

from konik.api.pb.expressions_pb2 import POW, VariableAssignment, VariableMutation, VariableMutationType
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.values import types, work
from konik.statemachine.values.conform import assign
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import Scope, evaluate, selectors
from konik.statemachine.values.expressions.operate import operate
from konik.statemachine.values.expressions.paths import change_json_path, change_lh_path, read_json_path, read_lh_path
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.value import enum_name, is_null, require_size


def apply_mutations(
    mutations: Iterable[VariableMutation],
    scope: Scope,
    declared: Callable[[str], TypeDefinition | None],
    left_node: str,
) -> dict[str, VariableValue]:
    """Returns the new values of the mutated variables, in the order of their first write.

    Each mutation sees the results of the earlier ones. `declared` returns a variable's type, and `left_node` is the
    node that the thread is leaving. Raises EvaluationError, naming the variable and the operation.
    """
    written = _Written(scope)
    for mutation in mutations:
        name = mutation.lhs_name
        try:
            value = _mutated(mutation, written, declared(name), left_node)
            require_size(value, "the new value")
            written.values[name] = value
        except EvaluationError as error:
            operation = enum_name(VariableMutationType, mutation.operation)
            raise EvaluationError(f"Mutating variable {name} with operation {operation}: {error}") from error
    return written.values


class _Written:
    """A scope in which some variables already have their new values."""

    def __init__(self, scope: Scope) -> None:
        self._scope = scope
        self.values: dict[str, VariableValue] = {}

    def variable(self, name: str) -> VariableValue:
        written = self.values.get(name)
        return self._scope.variable(name) if written is None else written

    def node_output(self, node_name: str) -> VariableValue:
        return self._scope.node_output(node_name)

    def json_path_dialect(self) -> Dialect:
        return self._scope.json_path_dialect()

    def program(self, assignment: VariableAssignment) -> VariableValue:
        return self._scope.program(assignment)

    def spend(self, units: int) -> None:
        self._scope.spend(units)

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return self._scope.struct_def(id)


def _mutated(
    mutation: VariableMutation, scope: Scope, declared: TypeDefinition | None, left_node: str
) -> VariableValue:
    left = scope.variable(mutation.lhs_name)
    right = _right_side(mutation, scope, left_node)
    scope.spend(work.PER_PART + sum(work.of_passing(each) + work.of_walking(each) for each in (left, right)))

    def change(old: VariableValue, of: TypeDefinition | None) -> VariableValue:
        """Computes the new value of the addressed part.

        A missing or null part takes the right side, for any operation. A part of JSON keeps its type, except with POW.
        """
        if is_null(old):
            return right
        if of is None and mutation.operation != POW:
            of = types.type_of(old)
        return operate(mutation.operation, old, right, scope, of)

    if mutation.HasField("lhs_json_path"):
        changed = change_json_path(left, mutation.lhs_json_path, change, scope, scope.json_path_dialect())
        return assign(changed, declared, scope)
    if mutation.HasField("lhs_lh_path"):
        path = selectors(mutation.lhs_lh_path, scope)
        return assign(change_lh_path(left, path, change, scope), declared, scope)
    return operate(mutation.operation, left, right, scope, declared)


def _right_side(mutation: VariableMutation, scope: Scope, left_node: str) -> VariableValue:
    match mutation.WhichOneof("rhs_value"):
        case "rhs_assignment":
            return evaluate(mutation.rhs_assignment, scope)
        case "literal_value":
            return mutation.literal_value
        case "node_output":
            return _output_of_left_node(mutation.node_output, scope, left_node)
        case _:
            raise EvaluationError("VariableMutation passed with missing right side")


def _output_of_left_node(source: VariableMutation.NodeOutputSource, scope: Scope, left_node: str) -> VariableValue:
    output = scope.node_output(left_node)
    scope.spend(work.of_passing(output))
    match source.WhichOneof("path"):
        case "jsonpath":
            return read_json_path(output, source.jsonpath, scope, scope.json_path_dialect())
        case "lh_path":
            return read_lh_path(output, selectors(source.lh_path, scope), scope)
        case _:
            return output
