"""The searches that several analyses share."""

from collections.abc import Callable, Iterator
from typing import Any, override

from konik.api.programs import tree
from konik.api.programs.serialization import stored
from konik.api.programs.walker import Code
from konik.statemachine.plan.node_code import CodeSearch
from konik.statemachine.version.released.untyped.lists import as_lists


class UntypedSearch(CodeSearch):
    @override
    def walk(self, code: Code) -> Iterator[tree.Node]:
        """Yields the nodes from right to left, and a node for each list that looks like one."""
        pending: list[Any] = [code]
        while pending:
            if isinstance(part := pending.pop(), tree.Pair):
                pending.append(stored(part))
            elif isinstance(part, tree.Node):
                yield part
                pending += stored(part) if isinstance(part, tree.Variadic) else part.parts()
            elif isinstance(part, list | tuple):
                yield from _lookalike(part)
                pending += part
            elif isinstance(part, dict):
                pending += part.values()

    @override
    def renamed(self, code: Code, rename: Callable[[str], str]) -> Code:
        def visit(part: Any) -> Code:
            match part:
                case ["var" | "forget" as kind, *names] if all(type(name) is str for name in names):
                    return [kind, *map(rename, names)]
                case list():
                    return list(map(visit, part))
            return {key: visit(each) for key, each in part.items()} if type(part) is dict else part

        return visit(as_lists(code))


def _lookalike(part: Any) -> Iterator[tree.Node]:
    match part:
        case ["var", str(name)]:
            yield tree.Var(name)
        case ["exit", edge] if type(edge) is int:
            yield tree.Exit(edge)
        case ["call", str(name), *_]:
            yield tree.BuiltInCall(name)
        case ["function", *_]:
            yield tree.FunctionCall("")
        case ["method", _, str(name), *_]:
            yield tree.MethodCall(None, name)
        case ["assign" | "let" as kind, target, value]:
            yield tree.Assign(target, value) if kind == "assign" else tree.Let(target, value)
        case ["output", *_]:
            yield tree.StepOutput(as_lists(part))
        case ["record" | "enum" as kind, str(class_id), *_]:
            yield tree.EncodedConstant("", [kind, class_id])
