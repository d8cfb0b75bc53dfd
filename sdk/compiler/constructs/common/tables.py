"""Tasks and functions as values of a run, such as those of the table in `HANDLERS[kind](order)`.

A table stays an object of the compiler until a run looks into it. It then becomes a plain collection in which each
function is a name. A call of such a name compiles to one call for each function of the table, and runs one of them.

    HANDLERS[kind](order)   function = {"paid": <ship>, "lost": <refund>}[kind]
                            if function is None: order  # Python evaluates the arguments before it raises.
                            position = [<ship>, <refund>].index(function)
                            result = ship(order) if position < 1 else refund(order)
"""

import ast
import inspect
import logging
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from types import MappingProxyType
from typing import Any, cast

from konik.api.programs import tree, walker
from konik.api.programs.tree import Expression
from konik.sdk.compiler import ir
from konik.sdk.compiler.source import parameters_of
from konik.sdk.compiler.translation.module import unique
from konik.sdk.compiler.translation.operands import BoundMethod, Closure, Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import IMMUTABLE, Annotation, common, function_type, functions_of, generic
from konik.sdk.language.primitives import Callee
from konik.sdk.language.tasks import Task

READERS = frozenset({"get", "items", "keys", "values"})
"""The methods of a table that a workflow can call."""

_FUNCTIONS_MAX = 200
_NAME_CHARACTERS_MAX = 45
_COLLECTIONS = (dict, frozendict, MappingProxyType, list, tuple)


class Callback(ast.Call):
    """The call of a `key=` or of the function of `map`, which the compiler has written."""


def as_value(operand: Operand, node: ast.AST, to: Translator) -> Operand:
    """Returns a table as a value of the run, and any other operand as it is."""
    table = operand.value if isinstance(operand, Known) else None
    if type(table) not in _COLLECTIONS:
        return operand
    leaves = list(_leaves(table, ""))
    functions = [(path, each) for path, each in leaves if _is_function(each)]
    if not functions or not all(_is_function(each) or to.module.is_data(each) for _, each in leaves):
        return operand
    named = {_name(each, path, to): each for path, each in functions}
    if len(named) > _FUNCTIONS_MAX:
        raise to.refuse(
            node,
            f"a dict or list of functions can have {_FUNCTIONS_MAX} of them at most. Choose between more in a @task",
        )
    code, annotation = _built(table, _type_for(named, to), node, to)
    return Computed(ir.Constant(code, table), annotation)


def storable(operand: Operand, node: ast.AST, to: Translator) -> Operand:
    """Like `as_value`, and a single function becomes a value too. `node` is the operand's syntax."""
    if not isinstance(operand, Known):
        return operand
    if not _is_function(operand.value):
        table = as_value(operand, node, to)
        is_new = isinstance(node, ast.List | ast.Dict)  # The workflow makes this object itself, so it may change it.
        return Computed(ir.built(table.code), table.type) if is_new and isinstance(table, Computed) else table
    # Each item of a comprehension or a parallel loop overwrites the variables of the previous one.
    if not all(scope.is_function for scope in captured_scopes(operand.value)):
        return operand
    name = _name(operand.value, "", to)
    return Computed(tree.TableEntry(name), _type_for({name: operand.value}, to))


def has_functions(value: object) -> bool:
    """Whether the object is a function, or a collection that has one."""
    return any(_is_function(leaf) for _, leaf in _leaves(value, ""))


def captured_scopes(function: object) -> list[Scope]:
    """The scopes whose names a nested function or a bound method uses."""
    if isinstance(function, BoundMethod):
        return [function.scope]
    if not isinstance(function, Closure):
        return []
    names = {node.id for node in ast.walk(function.tree) if isinstance(node, ast.Name)}
    owners = map(function.scope.owner_of, names - set(parameters_of(function.tree)))
    return [owner for owner in owners if owner is not None]


def _type_for(functions: dict[str, object], to: Translator) -> type:
    return to.module.tables.setdefault(frozenset(functions), function_type(functions))


def _is_function(value: object) -> bool:
    is_built_in = inspect.isbuiltin(value) and inspect.ismodule(value.__self__)
    if _is_log_method(value):
        return True
    if isinstance(value, Closure):
        return not value.defaults  # A table has only its name, and could outlive those values.
    return isinstance(value, Task | Callee | BoundMethod) or inspect.isfunction(value) or is_built_in


def _is_log_method(value: object) -> bool:
    return inspect.ismethod(value) and isinstance(value.__self__, logging.Logger | logging.LoggerAdapter)


def _leaves(value: Any, path: str) -> Iterator[tuple[str, object]]:
    if type(value) not in _COLLECTIONS:
        yield path, value
        return
    entries: Any = enumerate(value) if type(value) in (list, tuple) else value.items()
    for key, item in entries:
        yield from _leaves(item, f"{path}[{key if isinstance(key, IMMUTABLE) else '…'!s}]")


def _name(function: Any, path: str, to: Translator) -> str:
    """A stored name must mean the same function after a migration, so it does not depend on a table's order."""
    names = to.module.function_names
    is_bound = isinstance(function, BoundMethod)
    key = (function.scope, function.receiver.id, function.name) if is_bound else id(function)
    key = function if _is_log_method(function) else key  # Python makes a new method object for each access.
    if key not in names:
        own = getattr(function.tree if isinstance(function, Closure) else function, "name", None)
        name = own if isinstance(own, str) else getattr(function, "__name__", "<lambda>")
        taken = {each for each, _ in names.values()}
        name = (name + path if name in taken or name == "<lambda>" else name)[:_NAME_CHARACTERS_MAX]
        names[key] = unique(name, taken), function
    return names[key][0]


def _built(value: Any, kind: type, node: ast.AST, to: Translator) -> tuple[Expression, Annotation]:
    if _is_function(value):
        return tree.TableEntry(_name(value, "", to)), kind
    form = type(cast(object, value))
    if form not in _COLLECTIONS:
        return to.code(Known(value), node), form
    items = [_built(each, kind, node, to) for each in (value if form in (list, tuple) else value.values())]
    codes, types = [code for code, _ in items], [each for _, each in items]
    if form is tuple and types:
        return tree.TupleDisplay(codes), generic(tuple, *types)
    if form in (list, tuple):
        return ir.DISPLAYS[form.__name__](codes), generic(form, _common(types))
    keys = [to.code(Known(each), node) for each in value]
    return tree.DictDisplay(list(map(tree.Pair, keys, codes, strict=False))), generic(
        dict, common(map(type, value)), _common(types)
    )


def _common(types: list[Annotation]) -> Annotation:
    """An empty list says nothing about its items."""
    return common([each for each in types if each not in (list, tuple, dict)] or types)


def with_default(table: Operand, default: Operand, node: ast.AST, to: Translator) -> tuple[Operand, Operand]:
    """Returns the operands of `table.get(key, default)`, whose result may be a function of either."""
    if not isinstance(table, Known) or not isinstance(default, Known) or not _is_function(default.value):
        return as_value(table, node, to), default
    both = as_value(Known((table.value, default.value)), node, to)
    if not isinstance(both, Computed):
        return table, default
    pair = ir.built(both.code)
    assert isinstance(pair, tree.TupleDisplay)
    (first, second), types = pair.items, both.type.__args__
    return Computed(ir.Constant(ir.built(first), table.value), types[0]), Computed(second, types[1])


def own_name(owner: Computed, to: Translator) -> Computed | None:
    """Returns the `__name__` of a function that a run holds. None if one of its functions has no such attribute."""
    functions = functions_of(owner.type)
    names = [_python_name(function) for function in functions.values()]
    if not names or None in names:
        return None
    held = to.local()
    name = tree.Item(tree.TupleDisplay([*names]), tree.Which(held, list(functions)))
    checked = tree.Choose(tree.Compare("is", held, None), tree.Attribute(held, "__name__"), name)
    return Computed(ir.last_of(to.let(held, owner.code), checked), str)


def _python_name(function: object) -> str | None:
    if isinstance(function, Closure):
        return getattr(function.tree, "name", "<lambda>")
    return getattr(function.function if isinstance(function, BoundMethod) else function, "__name__", None)


def refuse_member(owner: Operand, name: str, node: ast.AST, to: Translator) -> None:
    if functions_of(type_of(owner)):
        advice = (
            "Run it at once, as in `await step.options(…)(order)`, or write .options(…) where the collection is defined"
            if name == "options"
            else "Use its key or index instead"
        )
        raise to.refuse(
            node,
            f"a function that depends on the run can only be called, so a workflow cannot read its .{name}. {advice}",
        )


def call(chosen: Computed, node: ast.Call, call_one: Callable[[object], Operand], to: Translator) -> Operand:
    """Translates the call once for each function that it can reach. Only one of them evaluates the arguments."""
    if isinstance(node, Callback):
        raise to.refuse(
            node, "a function that depends on the run cannot be passed here. Write `lambda item: function(item)`"
        )
    functions = _callable_now(functions_of(chosen.type), node, to)
    function, position = to.temporary(), to.temporary(int)
    branches = [to.conditional(partial(call_one, each), node) for each in functions.values()]
    before, arguments = to.conditional(partial(_arguments_alone, node, to), node)
    is_missing, which = tree.Compare("is", function, None), tree.Which(function, list(functions))
    hint = common(each.type for _, each in branches)
    # Without steps the whole choice is one expression, so it needs no variables that are stored between steps.
    if not before and not any(steps for steps, _ in branches):
        for each in (function, position):
            each.name, each.thread = to.local().name, None
        prelude = to.let(function, chosen.code), tree.AndOp([is_missing, arguments.code]), to.let(position, which)
        return Computed(ir.last_of(*prelude, _search(position, [each.code for _, each in branches], tree.Choose)), hint)
    result = to.temporary(hint)
    to.assign(function, chosen.code)
    to.emit(ir.If(is_missing, [*before, tree.Do(arguments.code)]))
    to.assign(position, which)
    blocks = [[*steps, tree.Assign(to.bind(result, each.code), each.code)] for steps, each in branches]
    to.emit(*_search(position, blocks, _branch))
    return Computed(result, hint)


def _callable_now(functions: dict[str, object], node: ast.Call, to: Translator) -> dict[str, object]:
    """Leaves out the functions whose variables the run no longer has. If it does call one, it raises Unsupported."""
    scopes = {name: captured_scopes(function) for name, function in functions.items()}
    found = {name: functions[name] for name in functions if _has_variables(functions[name])}
    if not found:
        problem = "this function uses variables of a helper or a method that has returned"
        raise to.refuse(node.func, f"{problem}. Define it where it is called, or pass those values as arguments")
    if any(scope.thread is not None for name in found for scope in scopes[name]):
        to.require_thread()
    return found


def _has_variables(function: object) -> bool:
    if isinstance(function, BoundMethod) and function.scope.variable(function.receiver.id).is_lasting:
        return True
    return not any(scope.has_returned for scope in captured_scopes(function))


def call_none(node: ast.Call, to: Translator, called: Expression = None) -> Operand:
    """Raises Python's TypeError, if a run gets to the call. `called` is a value that is no function."""
    return Computed(ir.last_of(to.code(_arguments_alone(node, to), node), tree.Which(called, [])))


def _arguments_alone(node: ast.Call, to: Translator) -> Operand:
    """Python evaluates the arguments before it finds that None is not callable."""
    nodes = [each.value if isinstance(each, ast.Starred) else each for each in node.args]
    nodes += [each.value for each in node.keywords]
    with to.within(awaited=None):
        found = to.operands([each for each in nodes if not isinstance(each, ast.GeneratorExp)])
    return Computed(tree.TupleDisplay([each.code for each in found if isinstance(each, Computed)]))


def _branch(test: tree.Expression, then: ir.Block, otherwise: ir.Block) -> ir.Block:
    return [ir.If(test, then, otherwise)]


def _search[C: walker.Code](position: Expression, found: Sequence[C], choose: Callable[..., C], at: int = 0) -> C:
    """A binary search, because a chain would exceed the nesting of a program."""
    if (half := len(found) // 2) == 0:
        return found[0]
    lower, upper = _search(position, found[:half], choose, at), _search(position, found[half:], choose, at + half)
    return choose(tree.Compare("<", position, at + half), lower, upper)
