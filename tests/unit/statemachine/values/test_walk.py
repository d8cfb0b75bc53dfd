import pytest
from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import (
    TaskNode,
    VariableAssignment,
    VariableMutation,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Edge, LegacyEdgeCondition, Node, ThreadSpec
from konik.statemachine.values.walk import variables_used

A = VariableAssignment
X, Y, Z = A(variable_name="x"), A(variable_name="y"), A(variable_name="z")


@pytest.mark.parametrize(
    ("message", "names"),
    [
        pytest.param(A(literal_value=VariableValue(str="x")), set(), id="literal"),
        pytest.param(X, {"x"}, id="variable"),
        pytest.param(A(variable_name=""), {""}, id="empty-name"),
        pytest.param(A(format_string=A.FormatString(format=X, args=[Y, Z])), {"x", "y", "z"}, id="format"),
        pytest.param(
            A(expression=A.Expression(lhs=X, rhs=A(expression=A.Expression(lhs=Y)))), {"x", "y"}, id="nested-expression"
        ),
        pytest.param(A(size_of=A.SizeOf(operand=X)), {"x"}, id="size-of"),
        pytest.param(VariableMutation(lhs_name="v", rhs_assignment=X), {"v", "x"}, id="mutation"),
        pytest.param(
            Edge(legacy_condition=LegacyEdgeCondition(left=X, right=Y), variable_mutations=[VariableMutation()]),
            {"x", "y", ""},
            id="edge",
        ),
        pytest.param(ThreadSpec(nodes={"n": Node(task=TaskNode(dynamic_task=Z))}), {"z"}, id="thread"),
    ],
)
def test_every_variable_that_is_used_is_found(message: Message, names: set[str]) -> None:
    assert variables_used(message) == names
