"""The programs of a graph node, as trees, and the searches in them that several analyses share."""

from collections.abc import Callable, Iterator

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_argument, parse_block
from konik.api.programs.walker import Code, contains, find, names_in
from konik.statemachine.values.walk import walk


def code_of(node: Node) -> list[tree.Statement | tree.Encode]:
    """Returns the statements of a program node, or the arguments of a step."""
    return [*parse_block(node.nop.program), *arguments_of(node)]


def arguments_of(node: Node) -> list[tree.Encode]:
    assignments = (part for _, part in walk(node, "") if isinstance(part, VariableAssignment))
    return [parse_argument(each.program) for each in assignments if each.program]


def loop_variables(thread: ThreadSpec) -> list[str]:
    code = [parse_block(node.nop.program) for node in thread.nodes.values()]
    targets = [loop.target for loop in find(code, tree.Advance)]
    targets += [
        statement.target for statement in find(code, tree.Assign) if contains(statement.value, tree.BranchIndex)
    ]
    return sorted(set(names_in(targets)))


def ends_finally(statement: tree.Node) -> bool:
    """Returns whether this is the compiler's statement that raises an exception again after a `finally` clause."""
    match statement:
        case tree.If(tree.Compare("==", _, -1), [*_, tree.RaiseError(tree.Var(), [])], []):
            return True
    return False


class CodeSearch:
    """An analysis that is older than `TYPED_ANALYSES` searches through this class, which `released/` overrides."""

    def walk(self, code: Code) -> Iterator[tree.Node]:
        return walker.walk(code)

    def find[N: tree.Node](self, code: Code, kind: type[N]) -> list[N]:
        return [each for each in self.walk(code) if isinstance(each, kind)]

    def names_in(self, code: Code) -> list[str]:
        return [each.name for each in self.find(code, tree.Var)]

    def calls(self, code: Code, built_in: str) -> bool:
        return any(each.name == built_in for each in self.find(code, tree.BuiltInCall))

    def renamed(self, code: Code, rename: Callable[[str], str]) -> Code:
        """Returns the code with other names for the variables and temporaries."""

        def change(node: tree.Node) -> tree.Node:
            match node:
                case tree.Var(name):
                    return tree.Var(rename(name))
                case tree.Forget(names):
                    return tree.Forget(list(map(rename, names)))
            return node

        return walker.rewrite(code, change)
