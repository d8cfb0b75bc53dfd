"""`first()`: a group of branches that ends with the first of them.

A run cannot hold functions. A list of them, such as `[lambda id=id: paid.wait(id) for id in ids]`, is therefore kept as
one function and a list of its arguments, and has one thread for each item.

    first(lambda: a(), lambda: b())             winner = RACE(x = a(); y = b())
                                                x if winner == 0 else y

    first(*(lambda k=k: a(k) for k in keys))    rows, results = [(k,) for k in keys], {}
                                                winner = RACE(results[n] = a(rows[n][0]) for n in range(len(rows)))
                                                results[winner]
"""

import ast
import functools
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from types import NoneType
from typing import Any, cast

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.common.arguments import keywords_of
from konik.sdk.compiler.constructs.steps import bound_calls, concurrency, waits
from konik.sdk.compiler.source import bindings_of, parameters_of
from konik.sdk.compiler.translation.operands import Closure, Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import Annotation, common, element_of, item_of
from konik.sdk.language.rehearsal import NO_OPTIONS

_FUNCTIONS = "first() takes functions without arguments: first(lambda: paid.wait(id), lambda: sleep(…))"
_ITEMS = "`*` in first() takes a comprehension of functions: first(*(lambda id=id: paid.wait(id) for id in ids))"

Arguments = Sequence[tuple[str | None, ast.expr]]
"""Each with its keyword, if it has one."""


@dataclass(frozen=True)
class Functions:
    """Functions that differ only in the values that they have bound."""

    call: ast.Call
    """Calls one of them. It uses only the names of `constants` and `bound`."""
    constants: dict[str, Known]
    bound: list[str]
    values: ir.Variable
    """A list with one tuple for each function, which has the values of `bound`."""


def first(node: ast.Call, to: Translator) -> Operand:
    options = [option for each in node.args for option in _options(each, node, to)]
    if node.keywords or not options:
        raise to.refuse(node, _FUNCTIONS)
    with to.within(is_racing=True):
        if any(isinstance(each, Functions) for each in options):
            return _computed_race(options, node, to)
        values = [functools.partial(_raced, cast(ast.Call, each), to) for each in options]
        step, results = concurrency.valued_branches(values, "first", node, to)
    step.node.start_multiple_threads.group.first = True
    if all(each.type is NoneType for each in results):
        waits.warn_if_used(node, "To tell which has won, write `lambda: stop.wait(key) or True`", to)
    winner = to.local()
    chosen: tree.Expression = results[-1]  # only the winner's variable has a value
    for index in reversed(range(len(results) - 1)):
        chosen = tree.Choose(tree.Compare("==", winner, index), results[index], chosen)
    return Computed(ir.last_of(to.let(winner, tree.StepOutput("int")), chosen), common(each.type for each in results))


def _raced(call: ast.Call, to: Translator) -> Operand:
    with to.within(raced=(call,)):
        return expression(call, to)


def _options(node: ast.expr, race: ast.Call, to: Translator) -> Iterator[ast.Call | Functions]:
    """Yields the call of each function that one argument stands for."""
    match node:
        case ast.Starred(value=ast.List(elts=items) | ast.Tuple(elts=items)):
            for each in items:
                yield from _options(each, race, to)
        case ast.Starred(value=items):
            known = to.object_at(items)
            if isinstance(known, list | tuple):
                indexes = (ast.copy_location(ast.Constant(each), node) for each in range(len(cast(Any, known))))
                yield from (_call(ast.copy_location(ast.Subscript(items, each, ast.Load()), node)) for each in indexes)
            elif isinstance(known, Functions):
                yield known
            elif isinstance(items, ast.ListComp | ast.GeneratorExp) and _is_function(items.elt, to):
                yield _functions(items.elt, items.generators, to)
            else:
                raise to.refuse(node, _ITEMS)
        case ast.Call() if _is_function(node, to):
            yield _functions(node, [], to)
        case ast.Call():
            raise to.refuse(race, f"first() takes functions. Write `first(lambda: {ast.unparse(node)}, …)`")
        case ast.Await(value=call):
            raise to.refuse(race, f"first() awaits the call itself. Write `first(lambda: {ast.unparse(call)}, …)`")
        case _:
            yield _call(bound_calls.Binder(to).function(node))


def _call(function: ast.expr) -> ast.Call:
    return ast.copy_location(ast.Call(function, [], []), function)


def stored(node: ast.expr, to: Translator) -> Known | None:
    """Translates a list comprehension of functions that is assigned to a name. None for other syntax."""
    if not isinstance(node, ast.ListComp) or not _is_function(node.elt, to):
        return None
    return Known(_functions(node.elt, node.generators, to))


def _is_function(node: ast.expr, to: Translator) -> bool:
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name | ast.Attribute):
        is_named_so = ast.unparse(node.func).rpartition(".")[2] == "partial"
        return is_named_so and bool(node.args) and to.object_at(node.func) is functools.partial
    return isinstance(node, ast.Lambda)


def _functions(node: ast.expr, clauses: list[ast.comprehension], to: Translator) -> Functions:
    """Evaluates what a lambda's defaults or the arguments of `partial` bind, for each item of the clauses."""
    to.require_thread()
    own = bindings_of(each.target for each in clauses).keys()

    def constant(part: ast.expr) -> Known | None:
        return None if _names_in(part) & own else to.constant_at(part)

    if isinstance(node, ast.Lambda):
        name, (function, arguments) = "<lambda>", _lambda(node, frozenset(own), to)
    else:
        assert isinstance(node, ast.Call)
        name, found = ast.unparse(node.args[0]), constant(node.args[0])
        if found is None:
            raise to.refuse(node.args[0], "partial() needs the name of a function here. Write a lambda with defaults")
        function, arguments = found, [*((None, each) for each in node.args[1:]), *keywords_of(node, to).items()]
    call, constants = _call(ast.copy_location(ast.Name(name, ast.Load()), node)), {name: function}
    bound: dict[str, ast.expr] = {}
    for index, (keyword, argument) in enumerate(arguments):
        stand_in = ast.copy_location(ast.Name(f"%{index}", ast.Load()), argument)
        if keyword is None:
            call.args.append(stand_in)
        else:
            call.keywords.append(ast.copy_location(ast.keyword(keyword, stand_in), argument))
        if (known := constant(argument)) is None:
            bound[stand_in.id] = argument
        else:
            constants[stand_in.id] = known
    row = ast.copy_location(ast.Tuple(list(bound.values()), ast.Load()), node)
    listed = ast.ListComp(row, clauses) if clauses else ast.List([row], ast.Load())
    rows = expression(ast.copy_location(listed, node), to)
    values = to.temporary(type_of(rows), is_lasting=True)
    to.assign(values, to.code(rows, node))
    return Functions(call, constants, list(bound), values)


def _lambda(node: ast.Lambda, own: frozenset[str], to: Translator) -> tuple[Known, Arguments]:
    """Returns the lambda without its defaults, and those as its arguments. `own` are the comprehension's names."""
    given = node.args
    defaults = [(None, each) for each in given.defaults]
    keywords = [(name.arg, each) for name, each in zip(given.kwonlyargs, given.kw_defaults, strict=True) if each]
    if len(defaults) + len(keywords) != len(parameters_of(node)):
        raise to.refuse(
            node, "first() passes no arguments, so each parameter of this lambda needs a default: `lambda id=id: …`"
        )
    if late := bound_calls.late_name(node, own):
        message = f"in Python, all these lambdas would see the last {late!r}. Write `lambda {late}={late}: …`"
        raise to.refuse(node, message)
    bare = ast.arguments(given.posonlyargs, given.args, None, given.kwonlyargs, [None] * len(keywords), None, [])
    function = Closure(ast.copy_location(ast.Lambda(bare, node.body), node), to.context.scope)
    return Known(function), [*defaults, *keywords]


def _names_in(node: ast.expr) -> set[str]:
    return {each.id for each in ast.walk(node) if isinstance(each, ast.Name)}


def _computed_race(options: Sequence[ast.Call | Functions], node: ast.Call, to: Translator) -> Operand:
    """Each thread stores its result under its index in the group."""
    to.has_shared_objects = True  # The bound values may be one object.
    results, counts = to.temporary(), [ir.call("len", x.values) if isinstance(x, Functions) else 1 for x in options]
    # Only if every option is a computed list can a run have no option at all.
    if 1 not in counts:
        to.raise_if(tree.UnaryOp("not", ir.call("any", tree.TupleDisplay(counts))), ValueError, NO_OPTIONS, node)
    to.assign(results, tree.DictDisplay([]))
    branches, types = list[sharing.Branch](), list[Annotation]()
    for index, option in enumerate(options):
        first_index = to.temporary()
        # A length passes no mask on.
        to.emit(tree.Assign(first_index, ir.call("sum", tree.TupleDisplay(counts[:index]))))
        with concurrency.branch(branches, to, option.values if isinstance(option, Functions) else None):
            found = _item(option, first_index, to) if isinstance(option, Functions) else _raced(option, to)
            to.masking.on_assignment(results, code := to.code(found, node))
            to.emit(tree.Assign(tree.Item(results, tree.BranchIndex()), code))
        types.append(type_of(found))
    sharing.check(branches, to)
    step = concurrency.group_step([each.thread.name for each in branches], "first", node, to)
    group = step.node.start_multiple_threads.group
    group.first = True
    for count in counts:
        to.option(step, group.counts.add(), count, "int")
    return Computed(tree.Item(results, tree.StepOutput("int")), common(types))


def _item(functions: Functions, first_index: ir.Variable, to: Translator) -> Operand:
    """Translates the call of the function that the current thread stands for."""
    row = tree.Item(functions.values, tree.BinaryOp("-", tree.BranchIndex(), first_index))
    names: dict[str, ir.Variable | Known] = dict(functions.constants)
    for index, name in enumerate(functions.bound):
        names[name] = variable = to.temporary(item_of(element_of(functions.values.type), index))
        to.assign(variable, tree.Item(row, index))
    with to.within(scope=Scope(to.context.scope.source, Counter(list(names)), names=names)):
        return _raced(functions.call, to)
