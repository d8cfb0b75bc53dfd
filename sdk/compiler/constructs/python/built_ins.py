"""Calls that the evaluator runs itself: built-ins, pure parts of the standard library, and methods."""

import ast
import builtins
import pkgutil
import sys
from collections import Counter, deque
from collections.abc import Callable, Hashable, Iterator, Mapping
from functools import cache
from types import FunctionType
from typing import Any, cast
from uuid import UUID

from konik.api.programs import tree
from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.constructs.common import (
    filled_collections,
    functions,
    special_methods,
    stored_functions,
    tables,
)
from konik.sdk.compiler.constructs.common.arguments import Arguments, keywords_of
from konik.sdk.compiler.constructs.common.names import iterable_code
from konik.sdk.compiler.constructs.common.refusals import NEEDS_ZONE
from konik.sdk.compiler.constructs.python import comprehensions, iterator_tools
from konik.sdk.compiler.constructs.python.operators import unpacking
from konik.sdk.compiler.effects import DEQUE_MUTATORS, MUTATORS
from konik.sdk.compiler.library import special_results
from konik.sdk.compiler.translation import zones
from konik.sdk.compiler.translation.operands import NONE, Computed, Operand, Scope, is_none, maker_of, type_of
from konik.sdk.compiler.translation.translator import MemberUse, Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import Annotation, class_of, common, element_of, functions_in, generic, item_of
from konik.sdk.errors import WorkflowError
from konik.sdk.resources import time_zones
from konik.sdk.values.own_members import own_members
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import is_record, library_of

_CONVERSIONS = frozenset({"decimal.Decimal", "float", "int", "len", "str"})
_STAYS_LAZY = catalog.RUNNING_CODE | catalog.WRAPPING
_STOPS_AT: dict[str, Callable[[tree.Expression], tree.Expression] | None] = {
    "any": lambda item: item,
    "all": lambda item: tree.UnaryOp("not", item),
    "next": None,
}
_RESULTS: dict[str, Annotation] = {
    **dict.fromkeys(("len", "ord", "math.ceil", "math.floor", "random.randint", "random.randrange"), int),
    **dict.fromkeys(("format", "repr", "chr", "json.dumps", "konik.run_id"), str),
    **dict.fromkeys(("any", "all", "calendar.isleap"), bool),
    "calendar.monthrange": tuple[int, int],
    **dict.fromkeys(("math.sqrt", "math.fsum", "random.random", "random.uniform"), float),
}
_TEXT_METHODS = frozenset({"format", "isoformat", "join", "lower", "strftime", "strip", "title", "upper", "zfill"})


@cache
def _names(modules: frozenset[str]) -> dict[Any, str]:
    is_built_in = {name: hasattr(builtins, name.partition(".")[0]) for name in catalog.FUNCTIONS}
    paths = {name: f"builtins.{name}" if is_built_in[name] else name for name in catalog.FUNCTIONS}
    return {pkgutil.resolve_name(path): name for name, path in paths.items() if path.partition(".")[0] in modules}


def name_of(function: object) -> str | None:
    """The evaluator's name for a function. Libraries that the program has not imported are not looked at."""
    modules = {"builtins", *(name.partition(".")[0] for name in catalog.FUNCTIONS)} - {"konik"}
    return _names(frozenset(modules & sys.modules.keys())).get(function) if isinstance(function, Hashable) else None


def call_built_in(name: str, function: Any, node: ast.Call, to: Translator) -> Operand:
    keywords, allowed = keywords_of(node, to), catalog.FUNCTIONS[name]
    for keyword in keywords.keys() - allowed if allowed is not None else ():
        raise to.refuse(node, f"a workflow does not support `{keyword}=` of {name}(). Move this into a @task")
    if name == "datetime.datetime.now" and not (node.args or keywords):
        raise to.refuse(node, f"datetime.now() {NEEDS_ZONE}")
    _, operands, positional, named = _arguments(name, node, [], to)
    if (own := _with_special_method(name, operands, node, to)) is not None:
        return own
    if name == "random.shuffle" and positional:
        to.mutate(positional[0], None, node)
    if name == zones.FUNCTION and operands and isinstance(key := [*positional, *named.values()][0], str):
        _require_zone(key, node, to)
    _use_function(call := tree.BuiltInCall(name, positional, named), operands, node, to)
    is_plain = name in _CONVERSIONS and not named and not any(isinstance(each, ast.Starred) for each in node.args)
    make = maker_of(operands, lambda given: function(*given)) if is_plain else None
    return Computed(call, _result_type(name, function, operands, node), make)


def _with_special_method(name: str, operands: list[Operand], node: ast.Call, to: Translator) -> Operand | None:
    """Translates `len`, `bool` or `sum` for a class of the user's that defines what it does."""
    if any(isinstance(argument, ast.Starred) for argument in node.args):
        return None
    match name, operands:
        case "len", [value]:
            return special_methods.length(value, node, to)
        case "bool", [value] if special_methods.has_own_truth(value, to):
            return special_methods.condition(value, node, to)
        case "sum", [items, *start] if node.args:
            types = [element_of(type_of(items)), *map(type_of, start)]
            if not special_methods.expect(types, special_methods.ADDITION, to):
                return None
            # The function tests for the classes that are known when it is translated, so each sum needs its own.
            to.module.function_ids.pop((special_results.total,), None)
            untyped: list[Operand] = [Computed(to.code(operand, node)) for operand in operands]
            total = functions.call_function(cast(FunctionType, special_results.total), Arguments(untyped, {}), node, to)
            return Computed(to.code(total, node))
        case _:
            return None


def _require_zone(key: str, node: ast.Call, to: Translator) -> None:
    with to.refusing(node, WorkflowError):
        official = time_zones.official_name(key)
    if official != key:
        raise to.refuse(node, f"there is no time zone {key!r}; did you mean {official!r}?")


def call_method(owner: Operand, name: str, node: ast.Call, to: Translator) -> Operand:
    accesses = len(to.accesses)
    with to.collecting() as steps:
        (receiver,), operands, positional, named = _arguments(name, node, [owner], to)
    if steps:
        # Python looks the method up before it evaluates the arguments. A saved receiver is the first statement.
        is_saved = isinstance(owner, Computed) and receiver is not owner.code
        steps.insert(int(is_saved), tree.Do(tree.RequireMethod(receiver, name)))
        to.emit(*steps)
    if name == "astimezone" and not (positional or named):
        raise to.refuse(node, "astimezone() depends on the machine's time zone. Write astimezone(UTC)")
    if operands and _can_add_functions(name, node, to):
        added = type_of(operands[-1]) if name in ("extend", "update") else generic(list, type_of(operands[-1]))
        collection = cast(ast.Attribute, node.func).value
        stored_functions.on_addition(collection, added, to)
        filled_collections.on_addition(collection, added, to)
    to.members.append(MemberUse(name, type_of(owner), tuple(named), node, to.context.scope.source))
    _use_method(call := tree.MethodCall(receiver, name, positional, named), type_of(owner), operands, node, to)
    # A user's class may have a method such as `rotate`, which need not change its object as a deque's does.
    is_users = name in DEQUE_MUTATORS and class_of(type_of(owner)) is not deque and _has_method(name, to)
    if name in MUTATORS and not is_users:
        is_read = any(each.variable is ir.root_of(to.code(owner, node)) for each in to.accesses[accesses:])
        to.mutate(receiver, [positional, named], node)
        is_built_in = name in _TAKES_ITEMS and not _has_method(name, to)
        # Python adds each item as the generator yields it. A later item, or the code after an exception, can see that.
        if steps and is_built_in and [*map(type, node.args)] == [ast.GeneratorExp] and not named:
            if (is_read or _may_catch(to)) and comprehensions.feed(steps, positional[0], receiver, name):
                return NONE
    elif is_users or name not in catalog.METHODS:  # a method of the user's may keep its arguments
        to.masking.on_mutation(receiver, [positional, named])
    annotation = _method_type(type_of(owner), name)
    if functions_in(annotation) and name in ("get", "pop", "setdefault"):  # The result can also be the default.
        annotation = common([annotation, *map(type_of, operands[1:])])
    return Computed(call, annotation)


def _has_method(name: str, to: Translator) -> bool:
    return any(hasattr(kind, name) for kind in to.module.class_ids)


_TAKES_ITEMS = frozenset({"extend", "extendleft", "update", "subtract", "difference_update"})
"""These change their object after each item of a generator."""


def _may_catch(to: Translator) -> bool:
    """Whether code can run after an exception, and see what a method had done until then."""
    nodes = (node for each in to.context.calls for node in ast.walk(each.tree))
    has_block = any(isinstance(node, ast.Try | ast.With | ast.AsyncWith) for node in nodes)
    return has_block or bool(to.interrupts) or any(thread.undo_stack for thread in to.threads)


_APPLIES = {
    **dict.fromkeys(("str", "repr", "ascii", "format"), Operation.TEXT),
    **dict.fromkeys(("dataclasses.replace", "attrs.evolve", "msgspec.structs.replace"), Operation.REPLACEMENT),
    "copy.copy": Operation.COPY,
    "copy.deepcopy": Operation.DEEP_COPY,
}
"""The operation that a function applies to its first argument."""

_HASHES_ITEMS = frozenset({"set", "frozenset", "collections.Counter", "dict.fromkeys"})
_TAKES_KEY = frozenset({"get", "pop", "setdefault", "add", "discard", "remove", "index", "count"})
_TAKES_KEYS = frozenset(
    """
    update subtract union intersection difference symmetric_difference issubset issuperset isdisjoint
    intersection_update difference_update symmetric_difference_update
    """.split()
)


def _use_function(call: tree.BuiltInCall, operands: list[Operand], node: ast.Call, to: Translator) -> None:
    name, positional, named = call.name, call.arguments, call.keywords
    types = [None if isinstance(at, ast.Starred) else type_of(x) for at, x in zip(node.args, operands, strict=False)]
    if name == "copy.replace":
        _use_replacement(types[0] if types else None, list(named), node, to)
    elif name in _APPLIES:
        to.use(_APPLIES[name], node, *types[:1], keywords=list(named), is_repr=name in ("repr", "ascii"))
    elif name in _HASHES_ITEMS or name in ("dict", "frozendict"):
        items = [element_of(each) for each in types[:1]]
        to.use(Operation.HASH, node, *(each if name in _HASHES_ITEMS else item_of(each, 0) for each in items))
    elif name in ("sorted", "min", "max"):
        _use_order(types if len(positional) > 1 else list(map(element_of, types)), named, node, to)


def _use_replacement(of: Annotation, keywords: list[str], node: ast.Call, to: Translator) -> None:
    """`copy.replace` copies a pydantic model, and calls the constructor of any other record."""
    kind = class_of(of)
    is_model = is_record(kind) and library_of(kind) == "pydantic"
    if kind is not None and "__replace__" in dict(own_members(kind)) and is_record(kind):
        raise to.refuse(node, f"{kind.__name__} has its own __replace__. Give it a named method, and call that")
    if is_model or kind is None:
        to.use(Operation.COPY, node, of)
    if not is_model:
        to.use(Operation.REPLACEMENT, node, of, keywords=keywords)


def _use_method(call: tree.MethodCall, of: Annotation, given: list[Operand], node: ast.Call, to: Translator) -> None:
    name, positional, named, owner = call.name, call.arguments, call.keywords, Computed(call.receiver, of)
    types, kind = list(map(type_of, given)), class_of(owner.type)
    # Unless the owner is known to be of a built-in class, it may be an object of the user's.
    if kind not in (str, list, dict, set) and any(name in dict(own_members(each)) for each in to.module.class_ids):
        types = [None] * len(types)  # It may be the user's method of that name, which records its own uses.
    if name == "format":
        to.use(Operation.TEXT, node, *types)
    elif name == "sort":
        _use_order([element_of(owner.type)], named, node, to)
    elif name in _TAKES_KEY and positional:
        # `remove` searches a list by equality, but looks up the item of a set by its hash.
        is_searched = name in ("index", "count") or name == "remove" and kind is not set
        to.use(
            Operation.EQUALITY if is_searched else Operation.HASH, node, types[0], operands=[owner.code, positional[0]]
        )
    elif name in _TAKES_KEYS:
        items = [element_of(each) for each in types[: len(positional)]]
        # `update` of a dict takes pairs and hashes only their keys.
        may_be_pairs = name == "update" and kind is not set
        to.use(Operation.HASH, node, *(item_of(each, 0) if may_be_pairs else each for each in items))
    elif name.startswith("model_dump"):
        is_json = name == "model_dump_json" or named.get("mode", "python") != "python"
        to.use(Operation.JSON_DUMP if is_json else Operation.DUMP, node, owner.type)
    # A computed `deep=` may be true in a run, so only a missing one or a literal False is a shallow copy.
    elif name == "model_copy" and named.get("deep", False) is not False:
        to.use(Operation.DEEP_COPY, node, owner.type)


def _use_order(items: list[Annotation], named: Mapping[str, tree.Expression], node: ast.Call, to: Translator) -> None:
    to.use(Operation.ORDER, node, *(items if named.get("key") is None else [None]))


def _can_add_functions(method: str, node: ast.Call, to: Translator) -> bool:
    if method not in stored_functions.ADDERS or not isinstance(node.func, ast.Attribute):
        return False
    return stored_functions.is_traced(node.func.value, to)


def _arguments(
    name: str, node: ast.Call, before: list[Operand], to: Translator
) -> tuple[list[tree.Expression], list[Operand], list[tree.Expression], dict[str, tree.Expression]]:
    """The code of the operands `before`, the arguments, and the code of the positional ones and of the keywords."""
    keywords = keywords_of(node, to)
    nodes = [each.value if isinstance(each, ast.Starred) else each for each in node.args]
    arities = {keywords["key"]: 1} if "key" in keywords and name in ("sorted", "sort", "min", "max") else {}
    arities |= {keywords["default"]: 1} if "default" in keywords and name == "json.dumps" else {}
    if nodes and name in ("map", "filter", "collections.defaultdict"):
        arities[nodes[0]] = len(nodes) - 1 if name == "map" else int(name == "filter")
    if name.startswith(iterator_tools.PREFIX):
        arities = iterator_tools.callbacks(name, node, keywords, to)

    iterated = _iterated_arguments(name, node)
    takes_functions = _can_add_functions(name, node, to) or any(functions_in(type_of(owner)) for owner in before)

    def translate(argument: ast.expr) -> Operand:
        if argument in arities:
            return _callback(argument, arities[argument], to)
        if not isinstance(argument, ast.GeneratorExp) or name in _STAYS_LAZY:
            as_value = tables.storable if takes_functions else tables.as_value
            found = as_value(comprehensions.expression_or_generator(argument, to), argument, to)
            return special_methods.iterable(found, argument, to) if argument in iterated else found
        if name in _STOPS_AT:
            return comprehensions.searched(argument, _STOPS_AT[name], to)
        return comprehensions.collect(argument, "generator", to, is_exhausted=True)

    stars = [list if isinstance(each, ast.Starred) else None for each in (*before, *node.args)]
    if nodes and isinstance(nodes[0], ast.GeneratorExp) and not any(stars) and len(nodes) + len(keywords) > 1:
        found = comprehensions.before_arguments([*nodes, *keywords.values()], translate, before, to)
    else:
        found = to.operands([*nodes, *keywords.values()], translate, before, unpacking(stars))
    at = [*[node] * len(before), *nodes, *keywords.values()]
    codes = [iterable_code(each, place, to) for each, place in zip(found, at, strict=True)]
    given = codes[len(before) :]
    positional = [
        tree.Star(code) if isinstance(each, ast.Starred) else code for each, code in zip(node.args, given, strict=False)
    ]
    return codes[: len(before)], found[len(before) :], positional, dict(zip(keywords, given[len(nodes) :], strict=True))


_ITERATES_FIRST = frozenset("all any enumerate frozenset iter list set sorted sum tuple".split())


def _iterated_arguments(name: str, node: ast.Call) -> list[ast.expr]:
    """The arguments for which the function calls `__iter__`."""
    if name in _ITERATES_FIRST or (name in ("min", "max") and len(node.args) == 1):
        return node.args[:1]
    return node.args if name == "zip" else node.args[1:] if name in ("map", "filter") else []


def _callback(function: ast.expr, arity: int, to: Translator) -> Operand:
    """Any callable as a lambda: `key=len` becomes `key=lambda x: len(x)`."""
    if isinstance(function, ast.Constant | ast.Name) and is_none(found := expression(function, to)):
        return found
    function, names = functions.defined_now(function, to), [f"%{index}" for index in range(arity)]
    loads = [ast.copy_location(ast.Name(each, ast.Load()), function) for each in names]
    outer = to.context.scope
    scope = Scope(outer.source, Counter(names), outer, prefix=f"%{next(to.numbers)}.")
    called = ast.copy_location(tables.Callback(function, list(loads), []), function)
    message = (
        "a function that calls a task, waits or has several statements cannot be passed here. Write a comprehension"
    )
    with to.within(scope=scope):
        body = to.pure(function, lambda: to.value(called), message)
    is_bound = isinstance(function, ast.Attribute)
    if is_bound and isinstance(body, tree.MethodCall) and to.has_effects(Computed(body.receiver)):
        advice = "Assign the object to a variable first, and pass that variable's method"
        raise to.refuse(function, f"a run would evaluate this expression again for each item. {advice}")
    return Computed(tree.LambdaExpression([scope.variable(each).name for each in names], body))


def _result_type(name: str, function: Any, arguments: list[Operand], node: ast.Call) -> Annotation:
    first = type_of(arguments[0]) if arguments else None
    if name in ("list", "sorted", "set", "reversed"):
        return generic(set if name == "set" else list, element_of(first))
    if name == "collections.deque":
        return generic(deque, element_of(first))
    if name == "itertools.repeat":
        return generic(Iterator, first)
    if name.startswith(iterator_tools.PREFIX):
        given = zip(node.args, arguments, strict=False)
        return iterator_tools.result_type(
            name, [None if isinstance(at, ast.Starred) else type_of(x) for at, x in given]
        )
    if name in ("enumerate", "zip"):
        elements = [int, element_of(first)] if name == "enumerate" else map(element_of, map(type_of, arguments))
        return generic(list, generic(tuple, *(each or object for each in elements)))
    if name in ("sum", "min", "max", "random.choice"):
        return element_of(first) or (first if name in ("min", "max") else None)
    if name in ("abs", "copy.copy", "copy.deepcopy", "copy.replace", "dataclasses.replace"):
        return first
    # `round(x)` returns an int, but `round(x, digits)` keeps the type of `x`.
    if name == "round" and len(arguments) == 2:
        return first
    owner = getattr(function, "__self__", function)
    # `type`, `map` and `zip` are classes too, but their names say nothing useful about their results.
    is_constructor = isinstance(owner, type) and name not in _STAYS_LAZY and name != "type"
    return owner if is_constructor else UUID if name == "uuid.uuid4" else _RESULTS.get(name)


def _method_type(owner: Annotation, name: str) -> Annotation:
    if class_of(owner) is dict and name in ("items", "keys", "values", "get", "pop", "setdefault"):
        key, value = element_of(owner), item_of(owner, None)
        views = {"items": generic(tuple, key, value), "keys": key, "values": value}
        return generic(list, views[name]) if name in views else value
    if class_of(owner) is deque and name in ("pop", "popleft"):
        return element_of(owner)
    if class_of(owner) in PATHS and (name in ("joinpath", "relative_to") or name.startswith("with_")):
        return owner
    if name in ("copy", "model_copy", "_replace", "replace", "quantize"):
        return owner
    return str if name in _TEXT_METHODS else list[str] if name == "split" else None
