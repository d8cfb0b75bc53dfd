"""Whatever a client registers and sends: evaluation gives a value or an EvaluationError, and nothing else."""

from collections.abc import Callable
from typing import Any

from google.protobuf.timestamp_pb2 import Timestamp
from hypothesis import given
from hypothesis import strategies as st

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR
from konik.api.pb.expressions_pb2 import (
    InlineStructFieldValue,
    LHPath,
    VariableAssignment,
    VariableMutation,
    VariableMutationType,
)
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import Array, Comparator, Map, Struct, TypeDefinition, VariableValue
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.values.errors import EvaluationError, InvalidValue
from konik.statemachine.values.expressions.evaluate import condition, evaluate
from konik.statemachine.values.expressions.mutate import apply_mutations
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.static.inference import Known, StaticType, type_of_assignment
from konik.statemachine.values.text import json_text
from konik.statemachine.values.types import PRIMITIVES, array_of, compatible, map_of, primitive, type_of
from konik.statemachine.values.value import NULL, kind
from tests.unit.statemachine.known_struct_defs import STRUCT_DEFS, KnownStructDefs, struct, struct_type

A = VariableAssignment
V = VariableValue

DECLARED = {
    "i": primitive(INT),
    "d": primitive(DOUBLE),
    "s": primitive(STR),
    "b": primitive(BOOL),
    "j": primitive(JSON_OBJ),
    "l": primitive(JSON_ARR),
    "n": primitive(INT),
    "array": array_of(primitive(INT)),
    "rows": array_of(array_of(primitive(DOUBLE))),
    "map": map_of(primitive(STR), primitive(JSON_OBJ)),
    "struct": struct_type("person", 1),
}
NAMES = list(DECLARED)

JSON = st.sampled_from(['{"a":1,"b":[1,2.5,"x",null]}', "{}", '{"a":{"a":true}}', "", "null", "{", "[]", '[1,"a"]'])
SIMPLE: st.SearchStrategy[VariableValue] = st.one_of(
    st.just(NULL),
    st.integers(-(2**63), 2**63 - 1).map(lambda x: V(int=x)),
    st.integers(-3, 3).map(lambda x: V(int=x)),
    st.floats().map(lambda x: V(double=x)),
    st.booleans().map(lambda x: V(bool=x)),
    st.sampled_from(["", "1", "2.5", "true", "{0} {1}", "a'b", "{x", "😀"]).map(lambda x: V(str=x)),
    st.sampled_from([b"", b"ab", b"\xff"]).map(lambda x: V(bytes=x)),
    JSON.map(lambda x: V(json_obj=x)),
    JSON.map(lambda x: V(json_arr=x)),
    st.integers(-(2**40), 2**40).map(lambda x: V(utc_timestamp=Timestamp(seconds=x, nanos=5))),
    st.sampled_from(["", "a", "a_b"]).map(lambda x: V(wf_run_id=WfRunId(id=x))),
    st.sampled_from([V(struct=Struct()), V(array=Array()), V(map=Map())]),
)


def _containers(inner: st.SearchStrategy[VariableValue]) -> st.SearchStrategy[VariableValue]:
    some = st.lists(inner, max_size=2)
    fields = st.dictionaries(st.sampled_from(["name", "age", "secret", "other"]), inner)
    return st.one_of(
        some.map(lambda items: V(array=Array(items=items))),
        st.builds(lambda keys, value: V(map=Map(entries=[{"key": key, "value": value} for key in keys])), some, inner),
        st.builds(lambda version, given: struct("person", version, **given), st.integers(-1, 2), fields),
    )


VALUES = st.recursive(SIMPLE, _containers, max_leaves=4)
TYPES = st.sampled_from([*map(primitive, PRIMITIVES), TypeDefinition(), TypeDefinition(primitive_type=99)])  # type: ignore[arg-type]
PATHS = st.sampled_from(["$", "$.a", "$.b[0]", "$.b[*]", "$..a", "$.b.length()", "$.b[?(@ > 1)]", "$.", "$.b.sum()"])
SOURCES = st.one_of(
    st.builds(lambda name: A(variable_name=name), st.sampled_from([*NAMES, "unknown"])),
    st.builds(lambda value: A(literal_value=value), VALUES),
    st.builds(lambda name: A(node_output=A.NodeOutputReference(node_name=name)), st.sampled_from(["node", "nope"])),
    st.just(A()),
)


def _dressed(assignment: VariableAssignment, path: str | None, target: TypeDefinition | None) -> VariableAssignment:
    dressed = A()
    dressed.CopyFrom(assignment)
    if path is not None:
        dressed.json_path = path
    if target is not None:
        dressed.target_type.CopyFrom(target)
    return dressed


def _lh_paths(inner: st.SearchStrategy[VariableAssignment]) -> st.SearchStrategy[LHPath]:
    selectors = st.one_of(
        st.sampled_from(["name", "age", "other", "a"]).map(lambda key: LHPath.Selector(key=key)),
        st.integers(-1, 1).map(lambda index: LHPath.Selector(index=index)),
        inner.map(lambda assignment: LHPath.Selector(dynamic=assignment)),
        st.just(LHPath.Selector()),
    )
    return st.lists(selectors, max_size=2).map(lambda path: LHPath(path=path))


def _person(name: VariableAssignment) -> VariableAssignment:
    fields = {"name": InlineStructFieldValue(simple_value=name)}
    return A(struct_builder={"struct_def_id": {"name": "person", "version": 1}, "value": {"fields": fields}})


def _compound(inner: st.SearchStrategy[VariableAssignment]) -> st.SearchStrategy[VariableAssignment]:
    operations = st.sampled_from([*VariableMutationType.values(), 99])
    comparators = st.sampled_from([*Comparator.values(), 99])
    return st.one_of(
        st.builds(lambda a, o, b: A(expression=A.Expression(lhs=a, mutation_type=o, rhs=b)), inner, operations, inner),
        st.builds(lambda a, c, b: A(expression=A.Expression(lhs=a, comparator=c, rhs=b)), inner, comparators, inner),
        st.builds(lambda f, a: A(format_string=A.FormatString(format=f, args=[a])), inner, inner),
        st.builds(lambda a: A(size_of=A.SizeOf(operand=a)), inner),
        st.builds(_dressed, inner, st.none() | PATHS, st.none() | TYPES),
        st.builds(lambda name, path: A(variable_name=name, lh_path=path), st.sampled_from(NAMES), _lh_paths(inner)),
        st.builds(lambda key, value: A(map_builder={"entries": [{"key": key, "value": value}] * 2}), inner, inner),
        st.builds(_person, inner),
    )


ASSIGNMENTS = st.recursive(SOURCES, _compound, max_leaves=6)
VARIABLES = st.fixed_dictionaries({name: VALUES for name in NAMES})


class Declared(KnownStructDefs):
    def variable(self, name: str) -> TypeDefinition | None:
        return DECLARED.get(name)

    def node_output(self, node_name: str) -> StaticType | None:
        return Known(primitive(JSON_OBJ)) if node_name == "node" else None


@given(ASSIGNMENTS, VARIABLES)
def test_an_assignment_gives_a_value_or_an_evaluation_error(
    scope_of: Callable[..., Any], assignment: VariableAssignment, variables: dict[str, VariableValue]
) -> None:
    scope = scope_of(variables=variables, outputs={"node": V(json_obj='{"a":1}')})
    before = assignment.SerializeToString(deterministic=True)
    try:
        value = evaluate(assignment, scope)
        assert V.FromString(value.SerializeToString()) == value
        condition(assignment, scope)
    except EvaluationError as error:
        assert str(error)
    assert assignment.SerializeToString(deterministic=True) == before


@given(ASSIGNMENTS)
def test_the_type_of_an_assignment_is_told_or_it_is_refused(assignment: VariableAssignment) -> None:
    try:
        type_of_assignment(assignment, Declared())
    except InvalidValue as error:
        assert str(error)


MUTATIONS = st.lists(
    st.builds(
        lambda name, operation, path, right: VariableMutation(
            lhs_name=name, operation=operation, rhs_assignment=right, **path
        ),
        st.sampled_from([*NAMES, "unknown"]),
        st.sampled_from([*VariableMutationType.values(), 99]),
        st.one_of(
            st.just({}),
            PATHS.map(lambda path: {"lhs_json_path": path}),
            _lh_paths(SOURCES).map(lambda path: {"lhs_lh_path": path}),
        ),
        ASSIGNMENTS,
    ),
    max_size=3,
)


def _stored(name: str, value: VariableValue) -> VariableValue:
    try:
        return ingest(value, DECLARED[name], name, STRUCT_DEFS)
    except InvalidValue:
        return NULL


@given(MUTATIONS, VARIABLES)
def test_a_mutated_variable_has_its_declared_type(
    scope_of: Callable[..., Any], mutations: list[VariableMutation], variables: dict[str, VariableValue]
) -> None:
    stored = {name: _stored(name, value) for name, value in variables.items()}
    scope = scope_of(variables=stored, outputs={"node": V(json_obj='{"a":1}')})
    try:
        written = apply_mutations(mutations, scope, DECLARED.get, "node")
    except EvaluationError as error:
        assert str(error).startswith("Mutating variable ")
        return
    for name, value in written.items():
        assert type_of(value) in (None, DECLARED[name])


@given(VALUES, st.none() | TYPES)
def test_what_is_let_in_has_the_declared_type_and_can_be_read(
    value: VariableValue, declared: TypeDefinition | None
) -> None:
    try:
        stored = ingest(value, declared, "v", STRUCT_DEFS)
    except InvalidValue:
        return
    assert compatible(declared, type_of(stored))
    assert canonical(ingest(stored, declared, "v", STRUCT_DEFS)) == canonical(stored)
    if kind(stored) in (JSON_OBJ, JSON_ARR):
        json_text.document(stored)
