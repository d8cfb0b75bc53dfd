"""Follows assignments through a body, to tell what a variable certainly holds at each of its nodes.

A variable's own type covers all of its assignments, so it is unknown for a name that is reused, and for the parameters
and locals of a helper without annotations.
"""

from collections.abc import Iterable, Iterator, Mapping, Set
from typing import NamedTuple, override

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.sent_values import Values
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, element_of, item_of
from konik.sdk.values.records import is_record, record_of


class Binding(NamedTuple):
    type: Annotation = None
    strings: tuple[str, ...] = ()
    """The string literals that it can be."""


class BoundValues(Values):
    """Answers for the node that `walk` has yielded last."""

    def __init__(self, to: Translator) -> None:
        super().__init__(to)
        self._bindings: dict[ir.Variable, Binding] = {}
        self._tested: Set[ir.Variable] = set()
        """A test can keep a constant from the code that follows, so these variables have no strings."""
        self._unknown: Set[ir.Variable] = set()
        """The variables that another thread assigns, or whose class the body tests."""
        self._assigned_by_threads = [(thread.body, _assigned_in(thread.body)) for thread in to.threads]

    def walk(self, body: tree.Block, parameters: Mapping[str, Binding]) -> Iterator[tree.Node]:
        """Yields the nodes of a thread or a function, in the order of `walker.walk`."""
        nodes = list(walker.walk(body))
        self._tested = _variables(operand for node in nodes for operand in _tested_by(node))
        self._unknown = _variables(node.value for node in nodes if isinstance(node, tree.IsInstance)).union(
            *(assigned for other, assigned in self._assigned_by_threads if other is not body)
        )
        variables = _variables(nodes)
        self._bindings = {each: parameters[each.name] for each in variables if each.name in parameters}
        yield from self._walk_block(body)

    def _walk_block(self, block: tree.Block) -> Iterator[tree.Node]:
        for statement in block:
            if isinstance(statement, tree.Assign) and isinstance(statement.target, ir.Variable):
                self._forget(statement.value)
                yield from self._walk_nodes(statement)
                self._bind(statement.target, self.binding_of(statement.value))
            else:
                self._forget(statement)
                yield from self._walk_statement(statement)

    def _walk_statement(self, statement: tree.Statement) -> Iterator[tree.Node]:
        if not isinstance(statement, ir.Compound):
            yield from self._walk_nodes(statement)
            return
        yield statement
        yield from self._walk_nodes([*ir.targets_of(statement), *ir.expressions_of(statement)])
        outer = self._bindings
        for block in ir.blocks_of(statement):
            self._bindings = dict(outer)
            if isinstance(statement, ir.For) and block is statement.body:
                self._bind_item(statement.target, statement.iterable)
            yield from self._walk_block(block)
        self._bindings = outer

    def _walk_nodes(self, code: walker.Code) -> Iterator[tree.Node]:
        for node in walker.walk(code):
            if isinstance(node, tree.Comprehension):
                for clause in node.clauses:
                    self._bind_item(clause.target, clause.iterable)
            yield node

    def _forget(self, code: walker.Code) -> None:
        for variable in _assigned_in(code):
            self._bindings.pop(variable, None)

    def _bind(self, variable: ir.Variable, binding: Binding) -> None:
        if variable not in self._unknown:
            self._bindings[variable] = binding

    def _bind_item(self, target: tree.Assignable, iterable: tree.Expression) -> None:
        if not isinstance(target, ir.Variable):
            return
        display = iterable.code if isinstance(iterable, ir.Constant) else iterable
        items = display.items if isinstance(display, tree.Display) else ()
        strings = tuple(item for item in items if isinstance(item, str))
        self._bind(target, Binding(element_of(self.type_of(iterable)), strings))

    def binding_of(self, code: walker.Code) -> Binding:
        return Binding(self.type_of(code), self.strings_of(code))

    def strings_of(self, code: walker.Code) -> tuple[str, ...]:
        """The string literals that the expression can give."""
        match code:
            case str():
                return (code,)
            case tree.FString([str(text)]):
                return (text,)
            case tree.FString([tree.FormatField(value, None, None)]):
                return self.strings_of(value)
            case ir.Variable() if code in self._tested:
                return ()
            case ir.Variable() if code in self._bindings:
                return self._bindings[code].strings
            case ir.Variable() if code not in self._inputs and len(self._assigned[code]) == 1:
                return tuple(value for value in self._assigned[code] if isinstance(value, str))
            case _:
                return ()

    @override
    def type_of(self, code: walker.Code) -> Annotation:
        if (recorded := super().type_of(code) or self._to.sites.get(id(code), (None, None))[1]) is not None:
            return recorded
        match code:
            case ir.Variable():
                return self._bindings.get(code, Binding()).type
            case ir.Sensitivity(inner):
                return self.type_of(inner)
            case tree.Attribute(owner, name):
                kind = class_of(self.type_of(owner))
                return getattr(record_of(kind).fields.get(name), "type", None) if is_record(kind) else None
            case tree.Item(owner, index) if not isinstance(index, tree.SliceIndex):
                return item_of(self.type_of(owner), index)
            case _:
                return None

    def of_call(self, call: tree.Node, function: tree.FunctionDefinition) -> dict[str, Binding]:
        """The function's parameters. A function that tests classes may use another type than it has got."""
        if any(isinstance(node, tree.IsInstance) or ir.is_class(node) for node in walker.walk(function.body)):
            return {}
        match call:
            case tree.FunctionCall(_, _, keywords):
                given = dict(keywords)
            case tree.MethodCall(owner) | tree.Attribute(owner):
                given = dict.fromkeys(function.parameters[:1], owner)
            case _:
                raise AssertionError(f"{call!r} calls no function")
        return {name: self.binding_of(code) for name, code in given.items()}


def _assigned_in(code: walker.Code) -> set[ir.Variable]:
    targets: list[tree.Assignable] = []
    for node in walker.walk(code):
        match node:
            case tree.Assign(target) | tree.Let(target) | tree.ForClause(target) | tree.For(target):
                targets.append(target)
            case tree.Advance(target) | tree.StarTarget(target):
                targets.append(target)
            case tree.Unpack(parts):
                targets += parts
            case ir.Compound():
                targets += ir.targets_of(node)
            case _:
                pass
    return _variables(targets)


def _tested_by(node: tree.Node) -> list[tree.Expression]:
    match node:
        case ir.If(test) | ir.While(test) | tree.Choose(test) | tree.UnaryOp("not", test):
            return [test]
        case tree.Compare(_, left, right):
            return [left, right]
        case tree.AndOp(tests) | tree.OrOp(tests) | tree.ForClause(_, _, tests):
            return list(tests)
        case _:
            return []


def _variables(parts: Iterable[object]) -> set[ir.Variable]:
    return {part for part in parts if isinstance(part, ir.Variable)}
