"""The programs of a graph node, as trees."""

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.serialization import parse_argument, parse_block
from konik.statemachine.values.walk import walk


def code_of(node: Node) -> list[tree.Statement | tree.Encode]:
    """Returns the statements of a program node, or the arguments of a step."""
    return [*parse_block(node.nop.program), *arguments_of(node)]


def arguments_of(node: Node) -> list[tree.Encode]:
    assignments = (part for _, part in walk(node, "") if isinstance(part, VariableAssignment))
    return [parse_argument(each.program) for each in assignments if each.program]
