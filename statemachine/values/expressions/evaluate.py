"""Evaluates a VariableAssignment: first its source, then its path, then its cast."""

from collections.abc import Callable
from typing import Final, Protocol

from konik.api.pb.enums_pb2 import STR
from konik.api.pb.expressions_pb2 import InlineStructBuilder, InlineStructFieldValue, LHPath, VariableAssignment
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import IN, NOT_IN, VariableValue
from konik.api.pb.wf_spec_pb2 import LegacyEdgeCondition
from konik.statemachine.values import work
from konik.statemachine.values.casts import cast
from konik.statemachine.values.containers import items
from konik.statemachine.values.documents import DocumentScope
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.builders import build_map, build_struct
from konik.statemachine.values.expressions.compare import compare
from konik.statemachine.values.expressions.operate import operate
from konik.statemachine.values.expressions.paths import read_json_path, read_lh_path
from konik.statemachine.values.json_path.dialects import Dialect
from konik.statemachine.values.struct_defs import name_of
from konik.statemachine.values.text.format_string import fill
from konik.statemachine.values.types import LEAF
from konik.statemachine.values.value import kind, kind_name, of_bool, of_int, of_str

MISSING_SOURCE: Final = "VariableAssignment passed with missing source"


class Scope(DocumentScope, Protocol):
    """The values that a thread can read. A missing variable or output raises EvaluationError."""

    def variable(self, name: str) -> VariableValue:
        """Returns the current value of a variable of the thread or of an ancestor."""

    def node_output(self, node_name: str) -> VariableValue:
        """The output of the latest completed run of a node of the same thread."""

    def json_path_dialect(self) -> Dialect:
        """The dialect of the thread's WfSpec."""

    def program(self, assignment: VariableAssignment) -> VariableValue:
        """The result of an assignment whose source is a program."""


def evaluate(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    """Returns the assignment's value, which can be shared with the assignment or the scope. Raises EvaluationError."""
    source = assignment.WhichOneof("source")
    if source is None:
        raise EvaluationError(MISSING_SOURCE)
    value = _SOURCE[source](assignment, scope)
    scope.spend(work.PER_PART + work.of_passing(value))
    try:
        return _converted(assignment, value, scope)
    except EvaluationError as error:
        raise EvaluationError(f"{_name(assignment)}: {error}") from error


def _operand(assignment: VariableAssignment, scope: Scope, *, parses: bool = False) -> VariableValue:
    """Like `evaluate`, for a value whose parts are then visited. JSON counts only if the operation `parses` it."""
    value = evaluate(assignment, scope)
    scope.spend(work.of_walking(value, parses=parses))
    return value


def evaluate_items(assignment: VariableAssignment, scope: Scope) -> list[VariableValue]:
    """Like `evaluate`, for a list. Raises EvaluationError for any other value."""
    return items(_operand(assignment, scope, parses=True))


def _converted(assignment: VariableAssignment, value: VariableValue, scope: Scope) -> VariableValue:
    """Applies the assignment's path and cast to the value of its source."""
    if assignment.HasField("json_path"):
        value = read_json_path(value, assignment.json_path, scope, scope.json_path_dialect())
    elif assignment.HasField("lh_path"):
        value = read_lh_path(value, selectors(assignment.lh_path, scope), scope)
    if assignment.HasField("target_type"):
        scope.spend(work.of_walking(value, parses=False))
        value = cast(value, assignment.target_type)
    return value


def _name(assignment: VariableAssignment) -> str:
    """Describes the source for error messages, which must not show its value."""
    match assignment.WhichOneof("source"):
        case "variable_name":
            return f"variable {assignment.variable_name}"
        case "node_output":
            return f"output of node {assignment.node_output.node_name}"
        case source:
            return str(source)


def condition(of: VariableAssignment | LegacyEdgeCondition, scope: Scope) -> bool:
    """Whether a condition holds. Raises EvaluationError if it cannot be evaluated or does not give a BOOL."""
    if isinstance(of, LegacyEdgeCondition):
        parses = of.comparator in (IN, NOT_IN)
        left, right = _operand(of.left, scope, parses=parses), _operand(of.right, scope, parses=parses)
        return compare(of.comparator, left, right)
    value = evaluate(of, scope)
    if not value.HasField("bool"):
        raise EvaluationError(f"The condition does not resolve to a BOOL value but to {kind_name(value)}")
    return value.bool


def selectors(path: LHPath, scope: Scope) -> list[VariableValue]:
    """Evaluates the steps of a path: a STR for a field or key, an INT for an index, or a dynamic value."""
    return [_selector(selector, scope) for selector in path.path]


def _selector(selector: LHPath.Selector, scope: Scope) -> VariableValue:
    match selector.WhichOneof("selector_type"):
        case "key":
            return of_str(selector.key)
        case "index":
            return of_int(selector.index)
        case "dynamic":
            value = evaluate(selector.dynamic, scope)
            if kind(value) not in LEAF:
                raise EvaluationError(f"{kind_name(value)} is neither a key nor an index")
            return value
        case _:
            raise EvaluationError("LHPath has a selector without a key or an index")


def _format(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    parts = assignment.format_string
    template = evaluate(parts.format, scope)
    if kind(template) != STR:
        raise EvaluationError(f"Format String template isn't a STR but {kind_name(template)}")
    scope.spend(template.str.count("{") * work.PER_PART + template.str.count("'"))
    return of_str(fill(template.str, [_operand(argument, scope) for argument in parts.args]))


def _expression(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    expression = assignment.expression
    parses = expression.HasField("mutation_type") or expression.comparator in (IN, NOT_IN)
    left, right = _operand(expression.lhs, scope, parses=parses), _operand(expression.rhs, scope, parses=parses)
    match expression.WhichOneof("operation"):
        case "comparator":
            return of_bool(compare(expression.comparator, left, right))
        case "mutation_type":
            return operate(expression.mutation_type, left, right, scope)
        case _:
            raise EvaluationError("Expression passed with missing operation")


def _size(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    operand = _operand(assignment.size_of.operand, scope, parses=True)
    if kind(operand) == STR:
        return of_int(len(operand.str.encode("utf-16-le")) // 2)
    try:
        return of_int(len(items(operand)))
    except EvaluationError as error:
        raise EvaluationError(f"Cannot resolve size() for var of type {kind_name(operand)}") from error


def _struct(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    builder = assignment.struct_builder
    return _built(builder.value, builder.struct_def_id, scope)


def _built(fields: InlineStructBuilder, id: StructDefId, scope: Scope) -> VariableValue:
    struct_def = scope.struct_def(id)
    if struct_def is None:
        raise EvaluationError(f"StructDef not found: {name_of(id)}")
    names = sorted(fields.fields)
    return build_struct(id, names, (_field(fields.fields[name], struct_def, name, scope) for name in names), scope)


def _field(given: InlineStructFieldValue, struct_def: StructDef, name: str, scope: Scope) -> VariableValue:
    if given.HasField("sub_structure"):
        return _built(given.sub_structure, _struct_of_field(struct_def, name), scope)
    return _operand(given.simple_value, scope)


def _struct_of_field(struct_def: StructDef, name: str) -> StructDefId:
    """Raises EvaluationError if there is no such field, or if it holds no struct."""
    field = struct_def.struct_def.fields.get(name)
    if field is None or not field.field_type.HasField("struct_def_id"):
        raise EvaluationError(f"StructDef {name_of(struct_def.id)} has no field {name} that is a struct")
    return field.field_type.struct_def_id


def _map(assignment: VariableAssignment, scope: Scope) -> VariableValue:
    builder = assignment.map_builder
    parts = (_operand(part, scope) for entry in builder.entries for part in (entry.key, entry.value))
    return build_map(parts, builder.map_type if builder.HasField("map_type") else None, scope)


_SOURCE: Final[dict[str, Callable[[VariableAssignment, Scope], VariableValue]]] = {
    "variable_name": lambda assignment, scope: scope.variable(assignment.variable_name),
    "literal_value": lambda assignment, scope: assignment.literal_value,
    "node_output": lambda assignment, scope: scope.node_output(assignment.node_output.node_name),
    "format_string": _format,
    "expression": _expression,
    "size_of": _size,
    "struct_builder": _struct,
    "map_builder": _map,
    "program": lambda assignment, scope: scope.program(assignment),
}
