"""Decides what a call means: a step, a helper function, a class, or an operation of the evaluator."""

import ast
import asyncio
import enum
import inspect
import logging
import operator
import os
import sys
import traceback
import types
import typing
from collections.abc import Callable, Hashable
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from functools import partial
from time import sleep
from typing import Any
from uuid import UUID

from konik.api.programs import tree
from konik.sdk.compiler import catalog, ir
from konik.sdk.compiler.constructs.asyncio import awaitables, semaphores, task_groups
from konik.sdk.compiler.constructs.common import (
    forwarded_arguments,
    functions,
    names,
    special_methods,
    stand_ins,
    stored_functions,
    tables,
)
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of
from konik.sdk.compiler.constructs.common.refusals import NEEDS_ZONE, refusal_of
from konik.sdk.compiler.constructs.common.unpacked_arguments import arguments_for, is_unpacking
from konik.sdk.compiler.constructs.python import (
    built_ins,
    classes,
    exceptions,
    initializers,
    logs,
    members,
    own_constructors,
    plain_classes,
    records,
    reflection,
    reveals,
    unpacked_keywords,
)
from konik.sdk.compiler.constructs.steps import (
    batches,
    bound_calls,
    compensation,
    deadlines,
    forms,
    permits,
    races,
    restarts,
    sends,
    tasks,
    waits,
)
from konik.sdk.compiler.effects import MUTATORS
from konik.sdk.compiler.library import equivalent_of, is_named, operations, paths
from konik.sdk.compiler.source import helper_signature_of, parameters_of, signature_of
from konik.sdk.compiler.translation import environment, secret_constants
from konik.sdk.compiler.translation.operands import BoundMethod, Closure, Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import IMMUTABLE, class_of, common, functions_of, hints_of, is_exception_class, item_of
from konik.sdk.errors import WorkflowError, WorkflowSyntaxError
from konik.sdk.language import primitives, votes
from konik.sdk.language.limits import Limit
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import validate
from konik.sdk.values.own_members import own_members
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import is_record

_CONSTANT_CLASSES = (
    Decimal,
    UUID,
    date,
    datetime,
    time,
    timedelta,
    timezone,
    range,
    operator.itemgetter,
    operator.attrgetter,
)
"""Calls of these with known arguments are evaluated at compile time."""

_METHODS = (types.FunctionType, staticmethod, classmethod)

_ANNOTATE = "Annotate its variable: `order: Order = …`"

_DEPENDS_ON_MACHINE = frozenset({"astimezone", "timestamp", "now", "utcnow", "today", "fromtimestamp"})


@expression.register
def _(node: ast.Await, to: Translator) -> Operand:
    """Translates the awaited call. A run waits for each step anyway, so `await` only has to be in the right places."""
    if isinstance(node.value, ast.Call) and _is_omitted_callback(node.value.func, to):
        return tables.call_none(node.value, to)
    if not bound_calls.is_direct(node.value, to):
        return awaitables.await_value(node.value, to)
    if not isinstance(node.value, ast.Call):
        raise to.refuse(node, "only an `async def` workflow can await a stored call. Write the call itself here")
    return bound_calls.await_call(node.value, to)


@expression.register
def _(node: ast.Call, to: Translator) -> Operand:
    if (written := forwarded_arguments.written_out(node, to)) is not node:
        return _call_instead(written, node, to)
    if (initialized := initializers.base_call(node, to)) is not None:
        return initialized
    if (initialized := own_constructors.base_call(node, to)) is not None:
        return initialized
    if (inherited := plain_classes.inherited_method(node, to)) is not None:
        return _call_with_instance(*inherited, node, to)
    # `_call_member` decides for a method, because reading a library's attribute can have effects.
    is_member = isinstance(node.func, ast.Attribute)
    if _is_stored(node, to) and not is_member and bound_calls.is_async(bound_calls.named_function(node.func, to)):
        return awaitables.coroutine(node, to)
    match node.func:
        case ast.Attribute(value, name):
            owner = expression(value, to)
            if isinstance(owner, Computed) and plain_classes.holds_value(class_of(owner.type), name, to):
                return _call_attribute(owner, name, node, to)
            return _await_result(owner, node, to) or _call_member(owner, name, node, to)
        case ast.Call(func=ast.Attribute(value, "options")) as options:
            return _call_with_options(expression(value, to), options, node, to)
        case _:
            called = expression(node.func, to)
            return _await_result(called, node, to) or _call_operand(called, node, to)


def _call_attribute(owner: Computed, name: str, node: ast.Call, to: Translator) -> Operand:
    """Calls the function that an attribute of a plain class holds. An optional callback may never get one."""
    called = names.attribute(owner, name, node.func, to)
    may_be_instance = any("__call__" in dict(own_members(kind)) for kind in to.module.class_ids)
    if functions_of(type_of(called)) or may_be_instance:
        return _call_instead(bound_calls.calling(stand_ins.stand_in(called, node.func), node), node, to)
    stored_functions.read_attribute(class_of(owner.type), name, to)
    return tables.call_none(node, to, to.code(to.save(called), node))


def _call_bound(method: BoundMethod, node: ast.Call, to: Translator) -> Operand:
    with to.within(scope=method.scope):
        receiver = stand_ins.stand_in(expression(method.receiver, to), node.func)
    return _call_instead(bound_calls.calling(ast.Attribute(receiver, method.name, ast.Load()), node), node, to)


def _call_instead(call: ast.Call, node: ast.Call, to: Translator) -> Operand:
    """Translates a call in place of `node`. It is awaited or raced if that is."""
    awaited = call if node is to.context.awaited else to.context.awaited
    with to.within(awaited=awaited, raced=tuple(call if raced is node else raced for raced in to.context.raced)):
        return expression(call, to)


def _call_with_instance(instance: Operand, method: Any, node: ast.Call, to: Translator) -> Operand:
    _check_await(method, node, to)
    if method is object.__init__:
        _exactly(0, node, to)
        return Known(None)
    if is_unpacking(node, to):
        saved = to.save(instance)
        arguments = arguments_for(helper_signature_of(types.MethodType(method, object())), node, to)
        arguments.positional.insert(0, saved)
    else:
        arguments = arguments_of(node, to, before=[instance])
    return functions.call_function(method, arguments, node, to)


def _await_result(operand: Operand, node: ast.Call, to: Translator) -> Operand | None:
    """Translates `await f()` as `call = f(); await call` if `f` is not async. `operand` is `f`, or its object."""
    evaluated = node.func.value if isinstance(node.func, ast.Attribute) else node.func
    if node is not to.context.awaited or isinstance(evaluated, stand_ins.Name):
        return None
    function: ast.expr = stand_ins.stand_in(operand, evaluated)
    if isinstance(node.func, ast.Attribute):
        function = ast.Attribute(function, node.func.attr, ast.Load())
    call = bound_calls.calling(function, node)
    is_value = bound_calls.returns_awaitable(call, to) and bound_calls.is_direct(node, to)
    return awaitables.await_value(call, to) if is_value else None


def _call_member(owner: Operand, name: str, node: ast.Call, to: Translator) -> Operand:
    if (library := logs.library_of(owner)) is not None:
        return logs.call_method(library, owner, name, node, to)
    if name in tables.READERS and (read := _table_method(owner, name, node, to)) is not None:
        return read
    if name in MUTATORS:
        stored_functions.require_changeable(typing.cast(ast.Attribute, node.func).value, owner, to)
    if isinstance(owner, Computed) or to.module.is_data(owner.value):
        return _method(owner, name, node, to)
    return _call_operand(names.attribute(owner, name, node.func, to), node, to)


def _call_with_options(owner: Operand, options: ast.Call, node: ast.Call, to: Translator) -> Operand:
    """`owner.options(…)(…)`. If the owner comes from a table, each of its functions gets the options."""
    choices = functions_of(type_of(owner)).values()
    is_stored = _is_stored(node, to) and any(map(bound_calls.is_async, choices))
    if isinstance(owner, Computed) and choices and not is_stored:
        return tables.call(owner, node, lambda each: _call_with_options(Known(each), options, node, to), to)
    return _call_operand(_call_member(owner, "options", options, to), node, to)


def _call_operand(called: Operand, node: ast.Call, to: Translator) -> Operand:
    choices = [called.value] if isinstance(called, Known) else functions_of(called.type).values()
    if _is_stored(node, to) and choices and all(map(bound_calls.is_async, choices)):
        return awaitables.coroutine(bound_calls.calling(stand_ins.stand_in(called, node.func), node), to)
    if isinstance(called, Known):
        return _call(called.value, node, to)
    if functions_of(called.type):
        return tables.call(called, node, lambda each: _call(each, node, to), to)
    if special_methods.has_method(called.type, "__call__", to):
        method = ast.Attribute(stand_ins.stand_in(called, node.func), "__call__", ast.Load())
        return _call_instead(bound_calls.calling(method, node), node, to)
    advice = "Choose it with `if`, or take it from a dict of functions: `HANDLERS[kind](…)`"
    raise to.refuse(node.func, f"the function that is called must be known at compile time. {advice}")


def _is_stored(node: ast.Call, to: Translator) -> bool:
    """Whether the call makes a coroutine as a value, if its function is async."""
    return to.has_awaitables and node is not to.context.awaited and node not in to.context.raced


def _table_method(owner: Operand, name: str, node: ast.Call, to: Translator) -> Operand | None:
    """None unless the owner is a table of functions."""
    if (table := tables.as_value(owner, node, to)) is owner:
        return None
    if name != "get" or len(node.args) != 2 or node.keywords:
        return built_ins.call_method(table, name, node, to)
    key, default = to.operands(node.args)
    table, default = tables.with_default(owner, default, node, to)
    code = ir.method(to.code(table, node), name, to.code(key, node), to.code(default, node))
    return Computed(code, item_of(type_of(table), None))


def _call(called: Any, node: ast.Call, to: Translator) -> Operand:
    if called is None and _is_omitted_callback(node.func, to):
        return tables.call_none(node, to)
    if isinstance(called, BoundMethod):
        return _call_bound(called, node, to)
    _check_await(called, node, to)
    called = equivalent_of(called) or called
    receiver, function = getattr(called, "__self__", None), getattr(called, "__func__", called)
    if isinstance(function, Hashable) and function in _INTRINSICS:
        return _INTRINSICS[function](node, to)
    if isinstance(function, Hashable) and function in _INTRINSIC_METHODS:
        return _INTRINSIC_METHODS[function](receiver, node, to)
    if isinstance(receiver, primitives.Callee) and function.__name__ == "options":
        return tasks.child_options(called, node, to)
    if tasks.is_task(called):
        return tasks.call_task(called, node, to)
    if isinstance(called, primitives.Callee):
        return tasks.call_child(called, node, to)
    if isinstance(called, Limit):
        return permits.call(called, node, to)
    if isinstance(called, Closure):
        return functions.call_closure(called, arguments_of(node, to), node, to)
    if logs.is_standard(called):
        return logs.call_standard(called.__name__, node, to)
    if logs.is_get_logger(called):
        return logs.get_logger(node, to)
    if function is _model_validate() and isinstance(receiver, type):
        return unpacked_keywords.model_validate(receiver, node, to)
    if isinstance(called, typing.NewType):
        (value,) = _exactly(1, node, to)
        return value
    if is_named(called, "django.utils.timezone:now"):
        return _django_now(node, to)
    if isinstance(called, operator.itemgetter | operator.attrgetter):
        return _getter(called, node, to)
    if environment.is_cached_getter(called) and not (node.args or node.keywords):
        return _cached_result(called, node, to)
    if (folded := _folded(called, node, to)) is not None:
        return folded
    if called is dict and (table := _dict_of_objects(node, to)) is not None:
        return table
    if (name := built_ins.name_of(called)) is not None:
        return built_ins.call_built_in(name, called, node, to)
    if inspect.ismethoddescriptor(called) and node.args and called.__name__ in catalog.METHODS:  # `str.lower(text)`
        rest = ast.copy_location(ast.Call(node.func, node.args[1:], node.keywords), node)
        return built_ins.call_method(expression(node.args[0], to), called.__name__, rest, to)
    if isinstance(called, types.FunctionType) and called.__module__ == paths.__name__:
        return _path_function(called, node, to)
    if isinstance(function, types.FunctionType) and functions.is_users(function, to):
        arguments = arguments_for(helper_signature_of(typing.cast(Any, called)), node, to)
        # A bound method passes its object as the first argument.
        arguments.positional[:0] = [] if function is called else [Known(receiver)]
        return functions.call_function(function, arguments, node, to)
    return _instantiate(typing.get_origin(called) or called, node, to)


def _is_omitted_callback(node: ast.expr, to: Translator) -> bool:
    """A helper may test its optional callback in ways that the compiler does not follow, such as an early return."""
    helpers = to.context.calls[1:]
    if not isinstance(node, ast.Name) or not any(node.id in parameters_of(helper.tree) for helper in helpers):
        return False
    return (found := to.constant_at(node)) is not None and found.value is None


def _model_validate() -> object:
    """The function of pydantic's class method. None unless the program has imported pydantic's models."""
    models = sys.modules.get("pydantic.main")
    return models and models.BaseModel.model_validate.__func__


def _django_now(node: ast.Call, to: Translator) -> Operand:
    _exactly(0, node, to)
    settings = sys.modules["django.conf"].settings
    if settings.configured and not settings.USE_TZ:
        raise to.refuse(node, f"without USE_TZ, now() {NEEDS_ZONE}")
    return Computed(ir.call("datetime.datetime.now", to.code(Known(UTC), node)), datetime)


def _utcnow(node: ast.Call, to: Translator) -> Operand:
    _exactly(0, node, to)
    return _naive_utc("datetime.datetime.now", [], node, to)


def _utcfromtimestamp(node: ast.Call, to: Translator) -> Operand:
    (timestamp,) = _exactly(1, node, to)
    return _naive_utc("datetime.datetime.fromtimestamp", [to.code(timestamp, node)], node, to)


def _naive_utc(name: str, arguments: list[tree.Expression], node: ast.Call, to: Translator) -> Operand:
    """This is an expression and no function of the library, so that the checks can see that the result is naive."""
    aware = ir.call(name, *arguments, to.code(Known(UTC), node))
    return Computed(tree.MethodCall(aware, "replace", [], {"tzinfo": None}), datetime)


def _path_function(function: types.FunctionType, node: ast.Call, to: Translator) -> Operand:
    """A run cannot call the `__fspath__` of a library's class, so the compiler calls that of a constant."""
    arguments = arguments_for(signature_of(function), node, to)
    for position, argument in enumerate(arguments.positional):
        if isinstance(argument, Known) and isinstance(argument.value, os.PathLike):
            arguments.positional[position] = Known(os.fspath(argument.value))
    return functions.call_function(function, arguments, node, to)


def _cached_result(getter: Any, node: ast.Call, to: Translator) -> Known:
    """A getter such as `get_settings()` gives one object in a process, so that is a constant of the module."""
    with to.inspecting(node, "Make the function work where the workflow is deployed, or call it in a @task"):
        value = getter()
    secret_constants.check_result(value, hints_of(getter.__wrapped__).get("return"), node, to)
    return Known(value)


def _dict_of_objects(node: ast.Call, to: Translator) -> Operand | None:
    """`dict(retry_on=[OSError])` is translated as a display, which can hold classes. None if it names none."""
    values = [each.value for each in node.keywords]
    items = (item for each in values if isinstance(each, ast.List | ast.Tuple) for item in each.elts)
    if node.args or not any(is_exception_class(to.object_at(each)) for each in items):
        return None
    keys = [ast.copy_location(ast.Constant(each.arg), each) if each.arg else None for each in node.keywords]
    return expression(ast.copy_location(ast.Dict(list(keys), values), node), to)


def _instantiate(kind: Any, node: ast.Call, to: Translator) -> Operand:
    if typing.is_typeddict(kind):
        return built_ins.call_built_in("dict", dict, node, to)
    if isinstance(kind, enum.EnumType):
        return records.lookup(kind, arguments_of(node, to), node, to)
    if is_exception_class(kind):
        return exceptions.construct(kind, arguments_of(node, to), node, to)
    if is_record(kind) and own_constructors.can_build(kind, to):
        return records.construct(kind, arguments_for(signature_of(kind), node, to), node, to)
    if is_record(kind) and unpacked_keywords.is_needed(node):
        return unpacked_keywords.construct(kind, node, to)
    if is_record(kind):
        return records.construct(kind, arguments_of(node, to), node, to)
    if plain_classes.is_plain(kind, to):
        return plain_classes.construct(kind, arguments_for(signature_of(kind), node, to), node, to)
    if (name := built_ins.name_of(kind)) is not None:  # `list[int]()`
        return built_ins.call_built_in(name, kind, node, to)
    raise to.refuse(node, refusal_of(kind, ast.unparse(node.func)))


def _method(owner: Operand, name: str, node: ast.Call, to: Translator) -> Operand:
    tables.refuse_member(owner, name, node.func, to)
    if isinstance(owner, Known):
        secret_constants.check_attribute(owner.value, name, node, to)
    kind = class_of(type_of(owner))
    has_methods = classes.is_users_class(kind) or (isinstance(owner, Computed) and plain_classes.is_plain(kind, to))
    member = dict(own_members(kind)).get(name) if has_methods else None
    if _is_stored(node, to) and bound_calls.is_async(member):
        receiver = stand_ins.stand_in(owner, typing.cast(ast.Attribute, node.func).value)
        return awaitables.coroutine(bound_calls.calling(ast.Attribute(receiver, name, ast.Load()), node), to)
    if isinstance(owner, Computed):
        awaitables.refuse_method(owner, name, node, to)
        semaphores.refuse_method(owner, name, node, to)
    if isinstance(owner, Computed) and isinstance(member, _METHODS) and plain_classes.is_plain(kind, to):
        if _needs_known_method(kind, name, node, to):
            return _plain_method(owner, kind, node, to)
    if isinstance(member, types.FunctionType):
        return _users_method(owner, member, node, to)
    if node is to.context.awaited:
        raise to.refuse(node, f"the class of this value is not known, so .{name}() cannot be awaited. {_ANNOTATE}")
    if isinstance(owner, Known) and member is None and hasattr(owner.value, name):
        if (folded := _folded(getattr(owner.value, name), node, to)) is not None:
            return folded
    return built_ins.call_method(owner, name, node, to)


def _users_method(owner: Operand, method: types.FunctionType, node: ast.Call, to: Translator) -> Operand:
    """A run looks the method up in the value's class. A method with steps must be inlined, so its class is fixed."""
    kind, name = class_of(type_of(owner)), typing.cast(ast.Attribute, node.func).attr
    _check_await(method, node, to)
    if isinstance(owner, Known):
        return functions.call_function(method, arguments_of(node, to, before=[owner]), node, to)
    functions.source_at(method, node, to)
    if stored_functions.takes_functions(method, node, to) and not _is_overridden(kind, name):
        return _inlined_method(owner, method, node, to)
    try:
        id = members.method_id(kind, method, to)
    except WorkflowSyntaxError:
        raise
    except WorkflowError:
        if _is_overridden(kind, name):
            raise to.refuse(
                node,
                f"a subclass overrides {name}(), so the method cannot call tasks or wait. Choose by class with "
                "`match`, and call the tasks there",
            ) from None
        return _inlined_method(owner, method, node, to)
    if method.__code__.co_varnames[0] in to.module.mutated[id]:
        to.mutate(owner.code, None, node)
    found = built_ins.call_method(owner, name, node, to)
    inferred = None if _is_overridden(kind, name) else to.module.result_types.get(id)
    return Computed(to.code(found, node), hints_of(method).get("return", inferred))


def _inlined_method(owner: Computed, method: types.FunctionType, node: ast.Call, to: Translator) -> Operand:
    to.require_thread()
    kind, instance = class_of(owner.type), to.save(owner)
    code = to.code(instance, node)
    mismatch = _wrong_class(code, kind, node, to)
    to.emit(ir.If(tree.UnaryOp("not", classes.is_instance(code, [kind], node, to).code), mismatch))
    return functions.call_function(method, arguments_of(node, to, before=[instance]), node, to)


def _wrong_class(instance: tree.Expression, kind: type, node: ast.Call, to: Translator) -> ir.Block:
    """Raises the error for an instance whose class the inlined method was not compiled for."""
    message = f"{ast.unparse(node.func)}() was compiled for {kind.__name__}, and the value has another class"
    error = exceptions.construct(TypeError, Arguments([Known(message)], {}), node, to).code
    missing = tree.Do(tree.RequireMethod(instance, typing.cast(ast.Attribute, node.func).attr))
    return [ir.If(tree.Compare("is", instance, None), [missing]), tree.RaiseError(error)]


def _needs_known_method(kind: type, name: str, node: ast.Call, to: Translator) -> bool:
    """Whether the run cannot look up the method of a plain class, as for one that has steps in some subclass."""
    if is_unpacking(node, to):
        return True
    try:
        for candidate in plain_classes.candidates(kind, to):
            member = inspect.getattr_static(candidate, name)
            if isinstance(member, _METHODS):
                function: Any = getattr(member, "__func__", member)
                functions.source_at(function, node, to)
                if stored_functions.takes_functions(function, node, to):
                    return True
                members.method_id(candidate, member, to)
    except WorkflowSyntaxError:
        raise
    except WorkflowError:
        return True
    return False


def _plain_method(owner: Computed, kind: type, node: ast.Call, to: Translator) -> Operand:
    """Translates the call once for each class that the value can have. Only one of them evaluates the arguments."""
    to.require_thread()
    instance, name = to.code(to.save(owner), node), typing.cast(ast.Attribute, node.func).attr

    def call_for(candidate: type) -> Operand:
        method = inspect.getattr_static(candidate, name)
        if not isinstance(method, types.FunctionType):
            return _call(getattr(candidate, name), node, to)
        return _call_with_instance(Computed(instance, candidate), method, node, to)

    def has_class(candidate: type) -> tree.Expression:
        return tree.Compare("is", ir.call("type", instance), classes.class_code(Known(candidate), node, to))

    candidates, otherwise = plain_classes.candidates(kind, to), _wrong_class(instance, kind, node, to)
    if len(candidates) == 1:
        to.emit(ir.If(tree.UnaryOp("not", has_class(candidates[0])), otherwise))
        return call_for(candidates[0])
    branches = {candidate: to.conditional(partial(call_for, candidate), node) for candidate in candidates}
    result = to.temporary(common(found.type for _, found in branches.values()))
    for candidate, (steps, found) in reversed(branches.items()):
        block = [*steps, tree.Assign(to.bind(result, found.code), found.code)]
        otherwise = [ir.If(has_class(candidate), block, otherwise)]
    to.emit(*otherwise)
    return Computed(result, result.type)


def _is_overridden(kind: type, name: str) -> bool:
    subclasses: list[type] = type.__subclasses__(kind)
    return any(name in vars(each) or _is_overridden(each, name) for each in subclasses)


_FOR_ASYNCIO = "Call it in an `async def` function and pass that, or write `for item in parallel(items):`"


def _check_await(called: Any, node: ast.Call, to: Translator) -> None:
    """Async functions must be awaited, and no others."""
    is_async = bound_calls.is_async(called)
    if is_async == (node is to.context.awaited):
        return
    # Unlike a coroutine, gather() belongs to the event loop that has called it, so a local run could not race it.
    if node in to.context.raced and called is not asyncio.gather:
        return
    name = ast.unparse(node.func)
    if not is_async:
        written = (each.value for each in ast.walk(to.context.scope.source.tree) if isinstance(each, ast.Await))
        advice = "Call it without `await`" if node in written else _FOR_ASYNCIO
        raise to.refuse(node, f"{name} is not async, so it cannot be awaited. {advice}")
    raise to.refuse(node, f"{name} is async. {awaitables.how_to_await(name, to.context)}")


def _folded(called: Any, node: ast.Call, to: Translator) -> Known | None:
    """The result of a call that has no effects and gives the same immutable value in every run."""
    receiver = getattr(called, "__self__", None)
    is_pure = called is logging.getLogger or isinstance(called, type) and called in _CONSTANT_CLASSES
    # `IMMUTABLE[:-1]` leaves out NoneType, because `receiver` is also None for a function that has none.
    is_method = inspect.isbuiltin(called) and (isinstance(receiver, IMMUTABLE[:-1]) or receiver in _CONSTANT_CLASSES)
    is_pure |= type(receiver) in PATHS and called.__name__ == "as_uri"
    if not is_pure and not (is_method and called.__name__ not in _DEPENDS_ON_MACHINE):
        return None
    values = [to.constant_at(each) for each in (*node.args, *(keyword.value for keyword in node.keywords))]
    if not all(values) or not all(keyword.arg for keyword in node.keywords):
        return None
    given: list[Any] = [each and each.value for each in values]
    keywords = {str(each.arg): value for each, value in zip(node.keywords, given[len(node.args) :], strict=True)}
    try:
        result = called(*given[: len(node.args)], **keywords)
    except TypeError as error:
        raise to.refuse(node, f"TypeError: {error}") from None
    except ValueError, ArithmeticError, LookupError:
        return None  # the run raises it, if it gets here
    # A mutable result, such as the list of `"a b".split()`, must be a new object each time the code runs.
    return Known(result) if is_pure or isinstance(result, IMMUTABLE) else None


def _getter(getter: Any, node: ast.Call, to: Translator) -> Operand:
    (item,) = _exactly(1, node, to)
    found: list[tree.Expression] = []
    keys, first = getter.__reduce__()[1], list[tree.Expression]()
    # A getter with several keys reads its argument several times, and Python evaluates it once.
    if len(keys) > 1 and isinstance(item, Computed) and not isinstance(item.code, ir.Variable):
        first.append(to.let(once := to.local(item.type), item.code))
        item = Computed(once, item.type)
    for key in keys:
        part: Operand = item
        if isinstance(getter, operator.itemgetter):
            part = Computed(tree.Item(to.code(item, node), to.code(Known(key), node)))
        for name in key.split(".") if isinstance(getter, operator.attrgetter) else ():
            part = names.attribute(part, name, node, to)
        found.append(to.code(part, node))
    return Computed(ir.last_of(*first, found[0] if len(found) == 1 else tree.TupleDisplay(found)))


def _isinstance(node: ast.Call, to: Translator) -> Operand:
    value, kinds = _exactly(2, node, to)
    wanted = classes.classes_in(kinds, node.args[1], to)
    if isinstance(value, Known):
        with to.inspecting(node):
            return Known(isinstance(value.value, tuple(wanted)))
    return classes.is_instance(value.code, wanted, node, to)


def _callable(node: ast.Call, to: Translator) -> Operand:
    (value,) = _exactly(1, node, to)
    if isinstance(value, Computed) and functions_of(value.type):
        return Computed(tree.Compare("is not", value.code, None), bool)
    if not isinstance(value, Known):
        raise to.refuse(node, "callable() needs a value that is known at compile time. Test for None instead")
    return Known(isinstance(value.value, Closure | BoundMethod) or callable(value.value))


def _cast(node: ast.Call, to: Translator) -> Operand:
    _, value = _exactly(2, node, to)
    return value if isinstance(value, Known) else Computed(value.code)


def _operation(operation: Callable[..., object], node: ast.Call, to: Translator) -> Operand:
    codes = [to.code(argument, node) for argument in arguments_of(node, to)]
    return Computed(ir.call(f"konik.{operation.__name__}", *codes), hints_of(operation)["return"])


def _of_run(name: str, node: ast.Call, to: Translator) -> Operand:
    _exactly(0, node, to)
    return Computed(ir.call(name), str)


def _exactly(count: int, node: ast.Call, to: Translator) -> Arguments:
    arguments = arguments_of(node, to)
    if len(arguments.positional) != count or arguments.keywords:
        raise to.refuse(node, f"{ast.unparse(node.func)}() takes {count or 'no'} arguments")
    return arguments


_INTRINSICS: dict[object, Callable[[ast.Call, Translator], Operand]] = {
    isinstance: _isinstance,
    getattr: partial(reflection.call, "getattr"),
    hasattr: partial(reflection.call, "hasattr"),
    callable: _callable,
    typing.cast: _cast,
    datetime.utcnow: _utcnow,
    datetime.utcfromtimestamp: _utcfromtimestamp,
    **{operation: partial(_operation, operation) for operation in operations.ALL},
    print: logs.print_line,
    sys.exc_info: logs.exc_info,
    traceback.format_exc: logs.format_exc,
    traceback.print_exc: logs.print_exc,
    primitives.run_id: partial(_of_run, "konik.run_id"),
    primitives.started_by: partial(_of_run, "konik.started_by"),
    primitives.ask: forms.ask,
    primitives.ask.answer: forms.answer,
    primitives.ask.several: forms.several,
    votes.ask_seat: forms.seat,
    votes.keep_answers: forms.keep_answers,
    primitives.stage: logs.stage,
    primitives.reveal: reveals.reveal,
    primitives.reassign: forms.reassign,
    primitives.reminder: forms.reminder,
    primitives.sleep: waits.sleep,
    primitives.wait_until: waits.wait_until,
    primitives.undo: compensation.undo,
    primitives.restart: restarts.restart,
    primitives.spawn: tasks.spawn,
    primitives.first: races.first,
    validate: tasks.validate,
    sleep: waits.time_sleep,
    asyncio.sleep: waits.asyncio_sleep,
    asyncio.gather: awaitables.gather,
    asyncio.wait_for: deadlines.wait_for,
    asyncio.as_completed: awaitables.as_completed,
    asyncio.create_task: awaitables.create_task,
    asyncio.ensure_future: awaitables.create_task,
    **{each: partial(semaphores.construct, each) for each in semaphores.CLASSES},
}
_INTRINSIC_METHODS: dict[object, Callable[[Any, ast.Call, Translator], Operand]] = {
    primitives.Event[Any].wait: waits.wait_for_event,
    primitives.Event[Any].collect: batches.collect,
    primitives.Event[Any].send: sends.send,
    primitives.Event[Any].interrupt: sends.interrupt,
    task_groups.TaskGroup.create_task: task_groups.TaskGroup.create_task,
    primitives.WorkflowEvent[Any].throw: waits.throw,
    Task[Any].options: tasks.options,
}
