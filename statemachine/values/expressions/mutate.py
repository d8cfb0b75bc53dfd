"""Computes the mutations of an edge. Either all of them succeed, or none takes effect."""

from collections.abc import Callable, Iterable

from konik.api.pb.expressions_pb2 import ASSIGN, POW, VariableAssignment, VariableMutation, VariableMutationType
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.values import types, work
from konik.statemachine.values.conform import assign
from konik.statemachine.values.documents import Documents
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import Scope, evaluate, selectors
from konik.statemachine.values.expressions.operate import operate
from konik.statemachine.values.expressions.paths import (
    Draft,
    as_json_path,
    change_lh_path,
    is_json,
    read_json_path,
    read_lh_path,
)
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
            _mutate(mutation, written, declared(name), left_node)
        except EvaluationError as error:
            operation = enum_name(VariableMutationType, mutation.operation)
            raise EvaluationError(f"Mutating variable {name} with operation {operation}: {error}") from error
    for name, draft in written.drafts.items():
        written.values[name] = draft.value()
    return written.values


class _Written:
    """A scope in which some variables already have their new values.

    A variable whose last mutation had a path into JSON also has a draft, which may be newer than its value.
    """

    def __init__(self, scope: Scope) -> None:
        self.outer = scope
        self.values: dict[str, VariableValue] = {}
        self.drafts: dict[str, Draft] = {}

    @property
    def documents(self) -> Documents:
        return self.outer.documents

    def variable(self, name: str) -> VariableValue:
        if name in self.drafts:
            return self.drafts[name].value()
        written = self.values.get(name)
        return self.outer.variable(name) if written is None else written

    def node_output(self, node_name: str) -> VariableValue:
        return self.outer.node_output(node_name)

    def json_path_dialect(self) -> Dialect:
        return self.outer.json_path_dialect()

    def program(self, assignment: VariableAssignment) -> VariableValue:
        return self.outer.program(assignment)

    def spend(self, units: int) -> None:
        self.outer.spend(units)

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return self.outer.struct_def(id)


def _mutate(mutation: VariableMutation, scope: _Written, declared: TypeDefinition | None, left_node: str) -> None:
    name = mutation.lhs_name
    # With a draft, `left` may be outdated. A path into JSON needs only its kind.
    left = scope.values[name] if name in scope.values else scope.variable(name)
    right = _right_side(mutation, scope, left_node)
    walks = mutation.operation != ASSIGN
    scope.spend(work.PER_PART + (work.of_walking(right) if walks else 0))

    def change(old: VariableValue, of: TypeDefinition | None) -> VariableValue:
        """Computes the new value of the addressed part.

        A missing or null part takes the right side, for any operation. A part of JSON keeps its type, except with POW.
        """
        if is_null(old):
            return right
        if of is None and mutation.operation != POW:
            of = types.type_of(old)
        return operate(mutation.operation, old, right, scope, of)

    has_json_path = mutation.HasField("lhs_json_path")
    path = selectors(mutation.lhs_lh_path, scope) if not has_json_path and mutation.HasField("lhs_lh_path") else None
    if has_json_path or (path and is_json(left)):
        draft = scope.drafts.get(name) or Draft(left, scope.outer)
        if path:
            draft.change(as_json_path(path), change)
        else:
            draft.change(mutation.lhs_json_path, change, scope.json_path_dialect())
        if draft.surely_fits:
            return
        value = assign(draft.value(), declared, scope)
        if value is draft.value():  # It needs no conversion, and no later change of a part alters that.
            scope.drafts[name] = draft
    else:
        if name in scope.drafts:
            left = scope.drafts.pop(name).value()
        if walks or path:
            scope.spend(work.of_passing(left) + work.of_walking(left))
        if path is None:
            value = operate(mutation.operation, left, right, scope, declared)
        else:
            value = assign(change_lh_path(left, path, change, scope), declared, scope)
    require_size(value, "the new value")
    scope.values[name] = value


def _right_side(mutation: VariableMutation, scope: Scope, left_node: str) -> VariableValue:
    match mutation.WhichOneof("rhs_value"):
        case "rhs_assignment":
            return evaluate(mutation.rhs_assignment, scope)
        case "literal_value":
            scope.spend(work.of_passing(mutation.literal_value))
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
