"""Infers the type of an assignment at registration, and checks that it fits where it is used.

Unknown types pass, because they are checked again at run time. Every error is an InvalidValue that gives the reason,
and the caller adds the location.
"""

from collections.abc import Callable
from typing import Final, Protocol

from konik.api.pb.enums_pb2 import BOOL, INT, JSON_ARR, STR
from konik.api.pb.expressions_pb2 import (
    ASSIGN,
    InlineStructBuilder,
    InlineStructFieldValue,
    LHPath,
    VariableAssignment,
    VariableMutation,
)
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_spec_pb2 import LegacyEdgeCondition
from konik.statemachine.values import types, work
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.expressions.evaluate import MISSING_SOURCE
from konik.statemachine.values.json_path.access import compile_path
from konik.statemachine.values.static.static_operations import check_comparison, result_type
from konik.statemachine.values.static.static_paths import type_at
from konik.statemachine.values.static.static_type import (
    NULL,
    UNKNOWN,
    VOID,
    Known,
    StaticType,
    bare_text,
    fits,
    is_open,
    known,
    primitive_of,
)
from konik.statemachine.values.struct_defs import StructDefs, name_of, required
from konik.statemachine.values.walk import variables_used, walk

__all__ = [
    "NULL",
    "UNKNOWN",
    "VOID",
    "Known",
    "StaticScope",
    "StaticType",
    "can_be",
    "check_assignable",
    "check_condition",
    "check_mutation",
    "type_of_assignment",
    "variables_used",
]


class StaticScope(StructDefs, Protocol):
    """The declarations that an assignment can refer to."""

    def variable(self, name: str) -> TypeDefinition | None:
        """The declared type; None if no thread declares the variable."""

    def node_output(self, node_name: str) -> StaticType | None:
        """The type of a node's output; None if the thread has no such node."""


def type_of_assignment(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    """The type of the value after path and cast.

    Raises InvalidValue for unknown variables and nodes, malformed paths, impossible casts and operations.
    """
    before_cast = _type_before_cast(assignment, scope)
    if not assignment.HasField("target_type"):
        return before_cast
    target = assignment.target_type
    if types.primitive_of(target) not in types.PRIMITIVES:
        raise InvalidValue("Only casts to a primitive type are supported")
    if isinstance(before_cast, Known) and not types.castable(target, before_cast.type):
        cast = f"Cannot cast from {bare_text(before_cast)} to {bare_text(target)}"
        raise InvalidValue(f"{cast}. This conversion is not supported.")
    return Known(target)


def check_assignable(assignment: VariableAssignment, declared: TypeDefinition, scope: StaticScope) -> None:
    """Checks that a task argument or the right side of ASSIGN needs no further cast to be a `declared`."""
    source = type_of_assignment(assignment, scope)
    _check_fits(source, declared, explicit_cast=assignment.HasField("target_type"))


def can_be(assignment: VariableAssignment, wanted: TypeDefinition, scope: StaticScope) -> bool:
    """Returns whether the assignment can have the type `wanted`. Raises InvalidValue if it is invalid."""
    return fits(wanted, type_of_assignment(assignment, scope))


def check_condition(condition: VariableAssignment | LegacyEdgeCondition, scope: StaticScope) -> None:
    """Checks the condition of an edge or of a WAIT_FOR_CONDITION node."""
    if isinstance(condition, LegacyEdgeCondition):
        left, right = type_of_assignment(condition.left, scope), type_of_assignment(condition.right, scope)
        return check_comparison(condition.comparator, left, right)
    of = type_of_assignment(condition, scope)
    if not is_open(of) and primitive_of(of) != BOOL:
        raise InvalidValue(f"Does not resolve to a BOOL value but to {bare_text(of)}")
    expression = condition.expression
    if expression.HasField("comparator") and condition.WhichOneof("path") is None:
        left, right = type_of_assignment(expression.lhs, scope), type_of_assignment(expression.rhs, scope)
        check_comparison(expression.comparator, left, right)


def check_mutation(mutation: VariableMutation, scope: StaticScope, left_node: str) -> None:
    """Checks a mutation on an edge from the node `left_node`.

    For a mutation inside JSON, only names and paths are checked. Its types are resolved at run time, where a numeric
    string counts as a number.
    """
    name = mutation.lhs_name
    target: StaticType = Known(_variable(name, scope))
    try:
        if mutation.HasField("lhs_lh_path"):
            target = _at_path(target, mutation.lhs_lh_path, scope)
        if mutation.HasField("lhs_json_path") or not isinstance(target, Known):
            if mutation.HasField("lhs_json_path"):
                _check_path(mutation.lhs_json_path)
            if mutation.HasField("rhs_assignment"):
                _check_names(mutation.rhs_assignment, scope)
            else:
                _right_side(mutation, scope, left_node)
            return
        right = _right_side(mutation, scope, left_node)
        if mutation.operation == ASSIGN:
            _check_fits(right, target.type, explicit_cast=mutation.rhs_assignment.HasField("target_type"))
        else:
            _check_result(mutation, target.type, right)
    except InvalidValue as error:
        raise InvalidValue(f"Mutation of variable {name} invalid: {error}") from error


def _check_names(assignment: VariableAssignment, scope: StaticScope) -> None:
    """Checks that every variable and node that the assignment refers to exists, regardless of types."""
    for _, part in walk(assignment, ""):
        if isinstance(part, VariableAssignment):
            match part.WhichOneof("source"):
                case None:
                    raise InvalidValue(MISSING_SOURCE)
                case "variable_name":
                    _variable(part.variable_name, scope)
                case "node_output":
                    _node_output(part.node_output.node_name, scope)
            if part.HasField("json_path"):
                _check_path(part.json_path)


def _check_fits(source: StaticType, declared: TypeDefinition, explicit_cast: bool) -> None:
    if not fits(declared, source):
        refusal = f"Cannot assign {bare_text(source)} to {bare_text(declared)}"
        raise InvalidValue(f"{refusal}." if explicit_cast else f"{refusal} without explicit casting.")


def _check_result(mutation: VariableMutation, declared: TypeDefinition, right: StaticType) -> None:
    result = result_type(mutation.operation, Known(declared), right)
    if not fits(declared, result):
        mutated = f"Cannot mutate a {bare_text(declared)}"
        raise InvalidValue(f"{mutated} by assigning it a value of type {bare_text(result)}")


def _check_path(path: str) -> None:
    try:
        compile_path(path)
    except EvaluationError as error:
        raise InvalidValue(str(error)) from error


def _right_side(mutation: VariableMutation, scope: StaticScope, left_node: str) -> StaticType:
    match mutation.WhichOneof("rhs_value"):
        case "rhs_assignment":
            return type_of_assignment(mutation.rhs_assignment, scope)
        case "literal_value":
            return _literal(mutation.literal_value)
        case "node_output":
            output = _node_output(left_node, scope)
            if mutation.node_output.HasField("jsonpath"):
                _check_path(mutation.node_output.jsonpath)
                return UNKNOWN
            return _at_path(output, mutation.node_output.lh_path, scope)
        case _:
            raise InvalidValue("VariableMutation passed with missing right side")


def _type_before_cast(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    source = assignment.WhichOneof("source")
    if source is None:
        raise InvalidValue(MISSING_SOURCE)
    of = _SOURCE[source](assignment, scope)
    if assignment.HasField("json_path"):
        _check_path(assignment.json_path)
        return UNKNOWN
    return _at_path(of, assignment.lh_path, scope)


def _at_path(of: StaticType, path: LHPath, scope: StaticScope) -> StaticType:
    """Returns the type at the path, which is `of` itself for an empty path."""
    dynamic = [type_of_assignment(selector.dynamic, scope) for selector in path.path if selector.HasField("dynamic")]
    return type_at(of, path, dynamic, scope)


# --- Sources --------------------------------------------------------------------------------------------------------


def _variable(name: str, scope: StaticScope) -> TypeDefinition:
    declared = scope.variable(name)
    if declared is None:
        raise InvalidValue(f"Refers to missing var {name}")
    return declared


def _node_output(node_name: str, scope: StaticScope) -> StaticType:
    output = scope.node_output(node_name)
    if output is None:
        raise InvalidValue(f"Node {node_name} not present in threadspec")
    return UNKNOWN if output is VOID else output


def _literal(value: VariableValue) -> StaticType:
    of = types.type_of(value)
    return NULL if of is None else Known(of)


def _format(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    template = type_of_assignment(assignment.format_string.format, scope)
    if not is_open(template) and primitive_of(template) != STR:
        raise InvalidValue(f"Format String template isn't a STR but {bare_text(template)}")
    for argument in assignment.format_string.args:
        type_of_assignment(argument, scope)
    return known(STR)


def _expression(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    expression = assignment.expression
    left, right = type_of_assignment(expression.lhs, scope), type_of_assignment(expression.rhs, scope)
    match expression.WhichOneof("operation"):
        case "comparator":
            return known(BOOL)
        case "mutation_type":
            return result_type(expression.mutation_type, left, right)
        case _:
            raise InvalidValue("Expression passed with missing operation")


def _size(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    operand = type_of_assignment(assignment.size_of.operand, scope)
    is_array = isinstance(operand, Known) and operand.type.HasField("inline_array_def")
    if not is_open(operand) and not is_array and primitive_of(operand) not in (STR, JSON_ARR):
        raise InvalidValue("size() only supports STR, ARRAY or JSON_ARR operands")
    return known(INT)


def _struct(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    builder = assignment.struct_builder
    _check_fields(builder.value, builder.struct_def_id, scope)
    return Known(TypeDefinition(struct_def_id=builder.struct_def_id))


def _check_fields(builder: InlineStructBuilder, id: StructDefId, scope: StaticScope) -> None:
    """Checks a builder against its StructDef. Unlike a value, a builder cannot have extra fields."""
    struct_def = scope.struct_def(id)
    if struct_def is None:
        raise InvalidValue(f"StructDef not found: {name_of(id)}")
    scope.spend(len(struct_def.struct_def.fields) * work.PER_PART)
    missing = [name for name in required(struct_def.struct_def) if name not in builder.fields]
    if missing:
        raise InvalidValue(f"Missing required field(s) for StructDef {name_of(id)}: {', '.join(missing)}")
    for name in sorted(builder.fields):
        field = struct_def.struct_def.fields.get(name)
        if field is None:
            raise InvalidValue(f"StructDef {name_of(id)} does not contain field '{name}'")
        _check_field(name, builder.fields[name], field.field_type, scope)


def _check_field(name: str, given: InlineStructFieldValue, declared: TypeDefinition, scope: StaticScope) -> None:
    match given.WhichOneof("struct_value"):
        case "simple_value":
            source = type_of_assignment(given.simple_value, scope)
            if not fits(declared, source):
                raise InvalidValue(f"Field '{name}' expects {bare_text(declared)} but got {bare_text(source)}")
        case "sub_structure" if declared.HasField("struct_def_id"):
            _check_fields(given.sub_structure, declared.struct_def_id, scope)
        case "sub_structure":
            raise InvalidValue(f"Field '{name}' expects {bare_text(declared)} but got a struct")
        case _:
            raise InvalidValue(f"Field '{name}' is missing a value")


def _map(assignment: VariableAssignment, scope: StaticScope) -> StaticType:
    """Infers a map builder's type. Without a declared one, it uses the first key and value whose types are known."""
    builder = assignment.map_builder
    keys = [type_of_assignment(entry.key, scope) for entry in builder.entries]
    values = [type_of_assignment(entry.value, scope) for entry in builder.entries]
    of = TypeDefinition(inline_map_def=builder.map_type) if builder.HasField("map_type") else None
    if of is None:
        of = types.map_of(_common("keys", keys), _common("values", values))
    for what, declared, given in (
        ("key", of.inline_map_def.key_type, keys),
        ("value", of.inline_map_def.value_type, values),
    ):
        for source in given:
            if not types.is_open(declared) and not fits(declared, source):
                raise InvalidValue(f"A {what} of {bare_text(of)} cannot be {bare_text(source)}")
    return Known(of)


def _common(what: str, given: list[StaticType]) -> TypeDefinition | None:
    """Returns the common type of those whose types are known, or None if none is known."""
    found = [source.type for source in given if isinstance(source, Known)]
    if any(not types.alike(found[0], other) for other in found):
        raise InvalidValue(f"The {what} of a map builder must be of one type, or the builder must say its map_type")
    return found[0] if found else None


_SOURCE: Final[dict[str, Callable[[VariableAssignment, StaticScope], StaticType]]] = {
    "variable_name": lambda assignment, scope: Known(_variable(assignment.variable_name, scope)),
    "literal_value": lambda assignment, scope: _literal(assignment.literal_value),
    "node_output": lambda assignment, scope: _node_output(assignment.node_output.node_name, scope),
    "format_string": _format,
    "expression": _expression,
    "size_of": _size,
    "struct_builder": _struct,
    "map_builder": _map,
    "program": lambda assignment, scope: UNKNOWN,
}
