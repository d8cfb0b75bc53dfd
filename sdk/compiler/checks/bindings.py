"""Follows assignments through a body, to tell what a variable certainly holds at each of its nodes.

A variable's own type covers all of its assignments, so it is unknown for a name that is reused, and for the parameters
and locals of a helper without annotations.
"""

from collections.abc import Iterable, Iterator, Mapping, Set
from typing import Any, NamedTuple, get_args, override

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.sent_values import Values
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import Operation, classes_in
from konik.sdk.compiler.types import Annotation, class_of, element_of, generic, item_of
from konik.sdk.values.records import is_record, record_of


class Binding(NamedTuple):
    type: Annotation = None
    strings: tuple[str, ...] = ()
    """The string literals that it can be."""
    field: tuple[type, str] | None = None
    """The class and the name of the field that it was read from."""


class BoundValues(Values):
    """Answers for the node that `walk` has yielded last."""

    def __init__(self, to: Translator) -> None:
        super().__init__(to)
        self.uncertain = _uncertain_classes(to)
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
            elif (
                isinstance(node, tree.Let)
                and isinstance(node.target, ir.Variable)
                and self._is_assigned_once(node.target)
            ):
                self._bind(node.target, self.binding_of(node.value))  # Such as the parameter of an inlined lambda.
            yield node

    def _is_assigned_once(self, variable: ir.Variable) -> bool:
        """Whether the variable is assigned in only one place of the threads."""
        return variable not in self._inputs and len(self._assigned[variable]) == 1

    def _forget(self, code: walker.Code) -> None:
        for variable in _assigned_in(code):
            self._bindings.pop(variable, None)

    def _bind(self, target: tree.Assignable, binding: Binding) -> None:
        if isinstance(target, ir.Variable) and target not in self._unknown:
            self._bindings[target] = binding
        elif isinstance(target, tree.Unpack) and not walker.contains(target, tree.StarTarget):
            for position, part in enumerate(target.targets):
                self._bind(part, Binding(item_of(binding.type, position)))

    def _bind_item(self, target: tree.Assignable, iterable: tree.Expression) -> None:
        display = iterable.code if isinstance(iterable, ir.Constant) else iterable
        items = display.items if isinstance(display, tree.Display) else ()
        strings = tuple(item for item in items if isinstance(item, str))
        self._bind(target, Binding(element_of(self.type_of(iterable)), strings))

    def binding_of(self, code: walker.Code) -> Binding:
        return Binding(self.type_of(code), self.strings_of(code), self.field_of(code))

    def field_of(self, code: walker.Code) -> tuple[type, str] | None:
        """The class and the name of the record's field whose value the expression gives."""
        match code:
            case tree.Attribute(owner, name) if is_record(kind := class_of(self.type_of(owner))):
                return kind, name
            case ir.Sensitivity(inner):
                return self.field_of(inner)
            case ir.Variable():
                return self._bindings.get(code, Binding()).field
            case _:
                return None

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
            case ir.Variable() if self._is_assigned_once(code):
                return tuple(value for value in self._assigned[code] if isinstance(value, str))
            case _:
                return ()

    @override
    def type_of(self, code: walker.Code) -> Annotation:
        recorded = super().type_of(code) or self._to.sites.get(id(code), (None, None))[1]
        if recorded not in (None, Any) and not self._may_be_stale(code, recorded):
            return recorded
        match code:
            case ir.Output():
                return code.annotation
            case tree.MethodCall(owner, "keys" | "values" | "items" as name):
                return _view_of(self.type_of(owner), name)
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

    def _may_be_stale(self, code: walker.Code, recorded: Annotation) -> bool:
        """Whether the recorded type may stem from an earlier list of a reused name."""
        is_declared = isinstance(code, ir.Variable) and code.is_annotated
        if not self.uncertain or is_declared or isinstance(code, tree.New | tree.Restore | ir.Constant):
            return False
        return not self.uncertain.isdisjoint(classes_in(recorded, Operation.DEEP_COPY))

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


def _uncertain_classes(to: Translator) -> set[type]:
    """A name keeps the type of its first list, so the compiler can mistake the items of a later one."""
    found = set[type]()
    for variable in {each.variable for each in to.accesses}:
        generic = [each for each in variable.assigned_types if get_args(each)]
        if any(each != generic[0] and class_of(each) is class_of(generic[0]) for each in generic):
            found.update(classes_in(generic[0], Operation.DEEP_COPY))
    return {kind for kind in found if kind.__module__ != "builtins"}


def _view_of(mapping: Annotation, method: str) -> Annotation:
    """The type of a list with the items of `.keys()`, `.values()` or `.items()`."""
    if class_of(mapping) is not dict:
        return None
    key = element_of(mapping)
    value = item_of(mapping, None)
    return generic(list, {"keys": key, "values": value, "items": generic(tuple, key, value)}[method])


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
