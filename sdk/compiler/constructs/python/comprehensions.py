"""Comprehensions and generator expressions. One that contains a step becomes a loop.

For any(), all() and next(), the loop ends at the deciding item.

    prices = [price(x) for x in items if x]     result = []
                                                for x in items:
                                                    if x: result.append(price(x))
"""

import ast
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from konik.api.programs import tree, walker
from konik.api.programs.tree import Assignable, Expression
from konik.sdk.compiler import ir, stored_generators
from konik.sdk.compiler.constructs.asyncio import awaitables
from konik.sdk.compiler.constructs.common import special_methods
from konik.sdk.compiler.constructs.common.names import iterable_code, loop_target
from konik.sdk.compiler.constructs.python import iterator_tools
from konik.sdk.compiler.constructs.steps import concurrency
from konik.sdk.compiler.source import bindings_of
from konik.sdk.compiler.translation.operands import Computed, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import element_of, generic

_CLASSES: dict[type, Any] = {ast.ListComp: list, ast.SetComp: set, ast.DictComp: dict, ast.GeneratorExp: list}


@dataclass
class _Clause:
    """One `for` of a comprehension. Its iterable and each of its conditions come with their steps."""

    steps: ir.Block
    iterable: Expression
    target: Assignable
    conditions: list[tuple[ir.Block, Expression]]


@dataclass
class _Parts:
    scope: Scope
    clauses: list[_Clause]
    steps: ir.Block
    element: list[Expression]
    """The key and the value for a dict, otherwise one expression."""
    type: Any

    @property
    def has_steps(self) -> bool:
        conditions = (steps for clause in self.clauses for steps, _ in clause.conditions)
        return any((self.steps, *(clause.steps for clause in self.clauses), *conditions))

    def as_expression(self, kind: str) -> Computed:
        clauses = [
            tree.ForClause(each.target, each.iterable, [code for _, code in each.conditions]) for each in self.clauses
        ]
        element = tree.Pair(*self.element) if kind == "dict" else self.element[0]
        return Computed(tree.Comprehension(kind, element, clauses), self.type)

    def as_loop(self, body: ir.Block, to: Translator) -> ir.Block:
        """Loops that run `body` for each element."""
        to.store_locals(self.scope)
        block = [*self.steps, *body]
        for clause in reversed(self.clauses):
            for steps, condition in reversed(clause.conditions):
                block = [*steps, ir.If(condition, block)]
            block = [*clause.steps, ir.For(clause.target, clause.iterable, to.temporary(), block)]
        return block


def _unpacked(node: concurrency.Comprehension) -> ast.expr | None:
    """The iterable whose items a `*` or a `**` in the element adds."""
    match node:
        case ast.DictComp(mapping, None):
            items = ast.Attribute(ast.Dict([None], [mapping]), "items", ast.Load())
            return ast.fix_missing_locations(ast.copy_location(ast.Call(items, [], []), mapping))
        case ast.DictComp():
            return None
        case _:
            return node.elt.value if isinstance(node.elt, ast.Starred) else None


def _without_unpacking(node: concurrency.Comprehension, to: Translator) -> concurrency.Comprehension:
    """Rewrites `[*part for …]` as `[item for … for item in part]`."""
    if (part := _unpacked(node)) is None:
        return node
    clauses = node.generators
    if concurrency.is_parallel(clauses[0].iter, to):  # A parallel comprehension has only one `for`.
        parts = ast.ListComp(ast.List([ast.Starred(part, ast.Load())], ast.Load()), clauses)
        clauses = [ast.comprehension(ast.Name("%part", ast.Store()), parts, [], 0)]
        part = ast.Name("%part", ast.Load())
    plain: concurrency.Comprehension
    if isinstance(node, ast.DictComp):
        pair = ast.Tuple([ast.Name("%key", ast.Store()), ast.Name("%item", ast.Store())], ast.Store())
        clauses = [*clauses, ast.comprehension(pair, part, [], 0)]
        plain = ast.DictComp(ast.Name("%key", ast.Load()), ast.Name("%item", ast.Load()), clauses)
    else:
        clauses = [*clauses, ast.comprehension(ast.Name("%item", ast.Store()), part, [], 0)]
        plain = type(node)(ast.Name("%item", ast.Load()), clauses)
    return ast.fix_missing_locations(ast.copy_location(plain, node))


def _translate(node: concurrency.Comprehension, to: Translator) -> _Parts:
    outer = to.context.scope
    first = expression_or_generator(node.generators[0].iter, to)  # Python evaluates it in the enclosing scope
    bindings = bindings_of(each.target for each in node.generators)
    scope = Scope(outer.source, bindings, outer, prefix=f"%{next(to.numbers)}.")
    clauses: list[_Clause] = []
    accesses = len(to.accesses)
    with to.within(scope=scope, is_conditional=True):
        for index, each in enumerate(node.generators):
            if each.is_async:
                raise to.refuse(node, "`async for` is not supported. Return a list from a @task, and use `for`")
            with to.collecting() as steps:
                iterable = expression_or_generator(each.iter, to) if index else first
            iterable = special_methods.iterable(iterable, each.iter, to)
            code = iterable_code(iterable, each.iter, to)
            clauses.append(_Clause(steps, code, loop_target(each.target, iterable, code, to), []))
            for condition in each.ifs:
                with to.collecting() as steps:
                    test = special_methods.condition(expression(condition, to), condition, to)
                    clauses[-1].conditions.append((steps, to.code(test, condition)))
        with to.collecting() as steps:
            element = to.operands(concurrency.element_parts(node, to))
    codes = [to.code(each, node) for each in element]
    if isinstance(node, ast.SetComp | ast.DictComp):
        to.use(Operation.HASH, node, type_of(element[0]))
    parts = _Parts(scope, clauses, steps, codes, generic(_CLASSES[type(node)], *map(type_of, element)))
    for each, clause in zip(node.generators, clauses, strict=True):
        if parts.has_steps:
            clause.iterable = resumable(clause.iterable, accesses, each.iter, to)
    return parts


def resumable(iterable: Expression, first_access: int, node: ast.expr, to: Translator) -> Expression:
    """The iterable of a loop with steps. `first_access` is the index of the loop's first access to a variable."""
    code = iterator_tools.storable(iterable, to.accesses[first_access:], to)
    if ir.is_lazy(code):
        problem = "a loop that calls tasks or waits cannot iterate over a generator, map(), filter() or their like"
        raise to.refuse(node, f"{problem}. {listing(code)}")
    return code


def listing(lazy: Expression) -> str:
    """The advice for an iterator that cannot be stored. list() alone would leave the groups of `groupby` empty."""
    if any(call.name == "itertools.groupby" for call in walker.find(lazy, tree.BuiltInCall)):
        return "Write `[(key, list(group)) for key, group in groupby(…)]`"
    return "Wrap it in list(), or write a list comprehension"


@expression.register
def _(node: ast.ListComp | ast.SetComp | ast.DictComp, to: Translator) -> Operand:
    return collect(node, _CLASSES[type(node)].__name__, to)


@expression.register
def _(node: stored_generators.Call, to: Translator) -> Operand:
    iterable = expression_or_generator(node.args[0], to)
    code = ir.call("iter", iterable_code(iterable, node, to))
    if ir.is_lazy(code):
        raise to.refuse(node, "a stored generator cannot read a generator, map() or filter(). Make that one a list")
    return Computed(code, generic(Iterator, element_of(type_of(iterable))))


def expression_or_generator(node: ast.expr, to: Translator) -> Operand:
    """An expression at a place that consumes it at once, where it may also be a generator expression."""
    return collect(node, "generator", to) if isinstance(node, ast.GeneratorExp) else expression(node, to)


def collect(node: concurrency.Comprehension, kind: str, to: Translator, *, is_exhausted: bool = False) -> Operand:
    """`is_exhausted` says that a function takes all items of a generator, so that a list can stand for it."""
    node = _without_unpacking(node, to)
    if concurrency.is_parallel(node.generators[0].iter, to):
        return concurrency.parallel_comprehension(node, kind, to)
    parts = _translate(node, to)
    if not parts.has_steps:
        return parts.as_expression(kind)
    if kind == "generator" and not is_exhausted:
        raise to.refuse(
            node, "a generator that calls tasks or waits is not supported here. Write a list comprehension, `[…]`"
        )
    result = to.temporary(parts.type)
    to.assign(result, tree.DictDisplay([]) if kind == "dict" else ir.DISPLAYS.get(kind, tree.ListDisplay)([]))
    to.masking.on_assignment(result, parts.element)
    to.call_flows.on_mutation(result, parts.element, to.context.regions)
    if kind == "dict":
        key = to.temporary()
        add: ir.Block = [tree.Assign(key, parts.element[0]), tree.Assign(tree.Item(result, key), parts.element[1])]
    else:
        add = [tree.Do(ir.method(result, "add" if kind == "set" else "append", *parts.element))]
    add += awaitables.after_listing(node.elt, result, to) if isinstance(node, ast.ListComp) else []
    to.emit(*parts.as_loop(add, to))
    return Computed(result, parts.type)


def before_arguments(
    nodes: list[ast.expr], translate: Callable[[ast.expr], Operand], before: list[Operand], to: Translator
) -> list[Operand]:
    """Translates arguments of which the first is a generator. Python runs it after it has evaluated the others."""
    with to.collecting() as block:
        found = to.operands(nodes[:1], translate, before)
    # The generator's loop is the last statement, or for any(), all() and next() the first one of an inlined search.
    loop = block[-1].body[0] if block and isinstance(block[-1], ir.Inlined) and block[-1].body else block and block[-1]
    if not (isinstance(loop, ir.For) and isinstance(last := found[-1], Computed) and _is_collected(last.code)):
        to.emit(*block)
        return to.operands(nodes[1:], translate, found)
    with to.collecting() as steps:
        others = to.operands(nodes[1:], translate)
    to.emit(*block[:-1])
    active = [x.code for x in others if isinstance(x, Computed) and x.make is None and not ir.is_lambda(x.code)]
    may_raise = not all(isinstance(each, ir.Variable | ir.Sensitivity) for each in active)
    # Here the order can be observed. Python takes the generator's iterator, evaluates the others, and then runs the
    # loop.
    if steps or to.has_effects(*others) or may_raise or (active and to.may_mutate(block)):
        loop.iterable = to.code(to.save(Computed(ir.call("iter", loop.iterable))), nodes[0])
        to.emit(*steps)
        others = list(map(to.save, others))
    to.emit(block[-1])
    return [*found, *others]


def _is_collected(code: Expression) -> bool:
    """Whether this is the list that a generator's loop fills, and not a generator over the result of a step."""
    return isinstance(code, ir.Variable) or (isinstance(code, tree.BuiltInCall) and code.name == "iter")


def feed(block: ir.Block, collected: Expression, receiver: Expression, method: str) -> bool:
    """Makes the loop that collects a generator call the method with each item instead. False if it has no loop."""
    for body in (inner for each in ir.statements_in(block) for inner in ir.blocks_of(each)):
        match body:
            case [*_, tree.Do(tree.MethodCall(target, "append", [item]))] if target is collected:
                body[-1] = tree.Do(ir.method(receiver, method, tree.ListDisplay([item])))
                return True
            case _:
                pass
    return False


def searched(written: ast.GeneratorExp, stops_at: Callable[[Expression], Expression] | None, to: Translator) -> Operand:
    """A generator for any(), all() or next(), which stop early. With steps it gives a list of the deciding item."""
    node = _without_unpacking(written, to)
    if concurrency.is_parallel(node.generators[0].iter, to):
        found = concurrency.parallel_comprehension(node, "list", to)
        return Computed(ir.call("iter", to.code(found, node)), type_of(found))
    parts = _translate(node, to)
    if not parts.has_steps:
        return parts.as_expression("generator")
    result, item, search = to.temporary(), to.temporary(), ir.Inlined()
    to.assign(result, tree.ListDisplay([]))
    with to.collecting() as body:
        to.assign(item, parts.element[0])
        with to.collecting() as stop:
            to.assign(result, tree.ListDisplay([item]))
            to.emit(ir.Return(search))
        to.emit(*([ir.If(stops_at(item), stop)] if stops_at else stop))
    search.body = parts.as_loop(body, to)
    to.emit(search)
    return Computed(ir.call("iter", result), parts.type)
