"""The `__init__` of an exception class, and which attributes its instances can have."""

import ast
import inspect
import types
from annotationlib import Format, get_annotations
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of
from konik.sdk.compiler.constructs.common.functions import call_function, is_users
from konik.sdk.compiler.source import parameters_of
from konik.sdk.compiler.translation.operands import Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.errors import TaskException
from konik.sdk.language.primitives import Failure
from konik.sdk.released_bytecode import names_in

_HOOKS = ("__new__", "__setattr__", "__getattribute__")


def own_initializer(kind: type[BaseException]) -> types.FunctionType | None:
    found = inspect.getattr_static(kind, "__init__")
    return found if inspect.isfunction(found) and found is not Failure.__init__ else None


def obstacle(kind: type[BaseException], to: Translator) -> str | None:
    """Names the special method for which a workflow cannot make an instance, if there is one."""
    chain = _initializers(kind)
    hooks = _HOOKS if own_initializer(kind) else _HOOKS[:1]
    for name in hooks:
        member = inspect.getattr_static(kind, name)
        if inspect.isfunction(getattr(member, "__func__", member)):
            return name
    for index, base in enumerate(chain):
        is_generated = hasattr(base, "__dataclass_fields__") or hasattr(base, "__attrs_attrs__")
        # A function is compiled once, so its `super()` must mean the same for every subclass.
        if is_generated or not is_users(vars(base)["__init__"], to) or _initializers(base) != chain[index:]:
            return "__init__"
    return None


def _initializers(kind: type) -> list[type]:
    """The classes whose `__init__` in Python a call can reach through `super()`."""
    found: list[type] = []
    for base in (each for each in kind.__mro__ if "__init__" in vars(each)):
        if base is Failure or not inspect.isfunction(vars(base)["__init__"]):
            break
        found.append(base)
    return found


def construct(kind: type[BaseException], arguments: Arguments, node: ast.AST, to: Translator) -> Computed:
    """Makes an instance of a class that has its own `__init__`, and runs that."""
    initializer = own_initializer(kind)
    assert initializer is not None
    to.module.initializers |= {vars(base)["__init__"]: base for base in _initializers(kind)}
    error, first = to.local(kind), list[tree.Expression]()

    def once(operand: Operand) -> Operand:
        if not isinstance(operand, Computed):
            return operand
        first.append(to.let(saved := to.local(operand.type), operand.code))
        return Computed(saved, operand.type)

    positional = list(map(once, arguments.positional))
    # `BaseException.__new__` keeps the positional arguments, and `super().__init__` replaces them.
    kept = [] if issubclass(kind, Failure | OSError) else [to.code(each, node) for each in positional]
    first.append(to.let(error, tree.NewException(to.class_id(kind, node), kept)))
    given = Arguments([Computed(error, kind), *positional], arguments.keywords)
    message = f"{kind.__name__}.__init__ calls a task or waits. Do that in the workflow, before you raise the exception"
    first.append(to.pure(node, lambda: to.code(call_function(initializer, given, node, to), node), message))
    to.masking.on_mutation(error, first[-1])
    return Computed(ir.last_of(*first, error), kind)


def base_call(node: ast.Call, to: Translator) -> Operand | None:
    """Translates `super().__init__(…)` and `Base.__init__(self, …)` in the `__init__` of an exception."""
    kind = to.module.initializers.get(to.context.scope.source.function)
    if kind is None or not isinstance(node.func, ast.Attribute) or node.func.attr != "__init__":
        return None
    name = parameters_of(to.context.scope.source.tree)[0]
    match node.func.value, node.args:
        case ast.Call(func=ast.Name(id="super"), args=[], keywords=[]), given:
            base: object = next(each for each in kind.__mro__[1:] if "__init__" in vars(each))
        case owner, [ast.Name(id=passed), *given] if passed == name and (found := to.constant_at(owner)):
            base = found.value
        case _:
            return None
    instance = expression(ast.copy_location(ast.Name(name, ast.Load()), node), to)
    rest = ast.copy_location(ast.Call(node.func, list(given), node.keywords), node)
    function: Any = inspect.getattr_static(base, "__init__")
    if function in to.module.initializers:
        return call_function(function, arguments_of(rest, to, before=[instance]), node, to)
    if inspect.isfunction(function) and function is not Failure.__init__:
        return None
    return _initialize(instance, rest, function is Failure.__init__, to)


def _initialize(instance: Operand, node: ast.Call, is_failure: bool, to: Translator) -> Operand:
    # Of the base classes, only Failure takes a keyword.
    if [each.arg for each in node.keywords] not in ([], ["content"] * is_failure):
        raise to.refuse(node, "the base class takes no such keyword argument. Pass a message")
    nodes = [*node.args, *(each.value for each in node.keywords)]
    found = to.operands([each.value if isinstance(each, ast.Starred) else each for each in nodes])
    codes = [
        tree.Star(to.code(each, at)) if isinstance(at, ast.Starred) else to.code(each, at)
        for each, at in zip(found, nodes, strict=True)
    ]
    if not is_failure:
        to.use(Operation.TEXT, node, *map(type_of, found))
    to.mutate(error := to.code(instance, node), codes, node)
    return Computed(tree.InitializeException(error, codes))


def attribute_names(kind: type) -> set[str]:
    """The names that a class declares, or that its `__init__` uses, without those of Konik's own classes."""
    found = set[str]()
    for base in kind.__mro__:
        if base is BaseExceptionGroup:
            found.add("message")  # Its `exceptions` do not travel.
        elif base is not BaseException and not base.__module__.startswith("konik."):
            found.update(name for name, member in vars(base).items() if not inspect.isfunction(member))
            found.update(get_annotations(base, format=Format.FORWARDREF))
            if inspect.isfunction(initializer := vars(base).get("__init__")):
                found.update(names_in(inspect.unwrap(initializer).__code__))
    return found - {"name", "message", "content"} if issubclass(kind, TaskException) else found
