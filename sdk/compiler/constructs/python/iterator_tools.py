"""What the compiler knows of the functions of `itertools`: their callbacks, their items, and a loop over groups."""

import ast
import inspect
from collections.abc import Iterator, Mapping, Sequence

from konik.api.programs import tree, walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.library import equivalent_of
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translation.operands import Closure
from konik.sdk.compiler.translation.translator import Access, Translator
from konik.sdk.compiler.types import Annotation, common, element_of, generic

PREFIX = "itertools."


def callbacks(name: str, node: ast.Call, keywords: Mapping[str, ast.expr], to: Translator) -> dict[ast.expr, int]:
    """The argument that is a function, with the number of arguments that it gets."""
    match name.removeprefix(PREFIX), node.args:
        case "takewhile" | "dropwhile" | "filterfalse", [function, *_]:
            return {function: 1}
        case "starmap", [function, *_]:
            return {function: _arity(function, to)}
        case "groupby", given:
            return dict.fromkeys(filter(None, (*given[1:2], keywords.get("key"))), 1)
        case "accumulate", given:
            return dict.fromkeys(filter(None, (*given[1:2], keywords.get("func"))), 2)
        case _:
            return {}


def _arity(node: ast.expr, to: Translator) -> int:
    function = to.object_at(node)
    function = equivalent_of(function) or function
    syntax = function.tree if isinstance(function, Closure) else node
    if isinstance(syntax, ast.Lambda | ast.FunctionDef) and not syntax.args.defaults and not syntax.args.vararg:
        return len(syntax.args.posonlyargs) + len(syntax.args.args)
    if inspect.isfunction(function):
        parameters = signature_of(function).parameters.values()
        if all(each.kind < each.VAR_POSITIONAL and each.default is each.empty for each in parameters):
            return len(parameters)
    advice = "Write a comprehension: `[function(a, b) for a, b in items]`"
    raise to.refuse(node, f"starmap() needs a plain function with a fixed number of parameters. {advice}")


def result_type(name: str, arguments: Sequence[Annotation]) -> Annotation:
    """`arguments` has the types of the positional arguments, or None for those that are not known."""
    items = [element_of(argument) for argument in arguments] or [None]
    item: Annotation
    match name.removeprefix(PREFIX):
        case "tee":
            return generic(tuple, generic(Iterator, items[0]), ...)
        case "chain":
            item = common(items) if all(items) else None
        case "chain.from_iterable":
            item = element_of(items[0])
        case "islice" | "compress":
            item = items[0]
        case "takewhile" | "dropwhile" | "filterfalse":
            item = items[-1]
        case "batched" | "pairwise" | "combinations" | "combinations_with_replacement" | "permutations":
            item = generic(tuple, items[0], ...)
        case "groupby":
            item = generic(tuple, object, generic(Iterator, items[0]))
        case _:
            item = None
    return generic(Iterator, item)


def storable(code: tree.Expression, accesses: Sequence[Access], to: Translator) -> tree.Expression:
    """Forms the groups of a `groupby` before a loop with steps, if that loop changes nothing that they depend on.

    `accesses` are those of the loop. Any other iterable is returned as it is.
    """
    if isinstance(code, tree.BuiltInCall) and code.name == "enumerate" and code.arguments:
        return tree.BuiltInCall(
            code.name, [storable(code.arguments[0], accesses, to), *code.arguments[1:]], code.keywords
        )
    if not isinstance(code, tree.BuiltInCall) or code.name != "itertools.groupby":
        return code
    changed = {access.variable for access in accesses if access.is_change}
    # No other code can reach the new list that `sorted` gives.
    shared = [
        part for part in walker.children(code) if not (isinstance(part, tree.BuiltInCall) and part.name == "sorted")
    ]
    if changed.intersection(walker.find(shared, ir.Variable)) or effects.may_mutate(shared, to.module.functions):
        return code
    pair = to.bind(to.local(), code)
    group = tree.TupleDisplay([tree.Item(pair, 0), ir.call("iter", ir.call("list", tree.Item(pair, 1)))])
    return tree.Comprehension("list", group, [tree.ForClause(pair, code, [])])
