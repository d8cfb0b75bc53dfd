"""Helper functions. A step-free one becomes a function of the module. One with steps is inlined at each call.

def pay(n):                     pay.n = price
    if n: return charge(n)      block pay:
paid = pay(price)                   if pay.n: result = charge(pay.n); leave pay
                                    result = None
                                paid = result
"""

import ast
import inspect
import sys
import sysconfig
from collections.abc import Hashable, Mapping
from types import FunctionType
from typing import Any, TypeGuard

from konik.api.programs import tree
from konik.sdk.compiler import ir, library
from konik.sdk.compiler.constructs.common import forwarded_arguments, stored_functions, tables
from konik.sdk.compiler.constructs.common.arguments import Arguments, bind, saved
from konik.sdk.compiler.constructs.common.deep_refusals import naming_the_call
from konik.sdk.compiler.constructs.common.names import declare, nested_hints
from konik.sdk.compiler.constructs.common.stand_ins import stand_in
from konik.sdk.compiler.source import (
    Source,
    bindings_of,
    body_of,
    helper_signature_of,
    is_wrapper,
    own_source_of,
    parameters_of,
    source_of,
)
from konik.sdk.compiler.translation.envelopes import mismatch
from konik.sdk.compiler.translation.masking import is_masked_whole
from konik.sdk.compiler.translation.operands import (
    BoundMethod,
    Closure,
    Computed,
    Forwarded,
    Known,
    Operand,
    Scope,
    is_none,
    type_of,
)
from konik.sdk.compiler.translation.translator import Activation, Context, NeedsInlining, Translator, expression
from konik.sdk.compiler.types import IMMUTABLE, Annotation, class_of, common, functions_in, hints_of, is_logger
from konik.sdk.errors import WorkflowError
from konik.sdk.language.working_days import Calendar
from konik.sdk.source_files import Definition

_Hints = Mapping[str, Annotation]


def is_users(function: FunctionType, to: Translator) -> bool:
    """Whether the function is the user's own code or the SDK's workflow code, and not Python's or a library's."""
    return is_users_code(str(function.__module__), function.__code__.co_filename, to)


def is_users_code(module: str, file: str, to: Translator) -> bool:
    if module.startswith((Calendar.__module__, library.__name__)):
        return True
    package = module.partition(".")[0]
    # The workflow's own package may be installed among the libraries too.
    if package == str(to.context.scope.source.function.__module__).partition(".")[0]:
        return True
    is_installed = file.startswith(tuple(map(sysconfig.get_path, ("purelib", "platlib"))))
    return package not in (*sys.stdlib_module_names, "konik") and not is_installed


def new_scope(
    source: Source, syntax: Definition, parent: Scope | None, thread: ir.Thread | None, prefix: str = ""
) -> Scope:
    bindings = bindings_of(body_of(syntax))
    bindings.update(parameters_of(syntax))
    return Scope(source, bindings, parent, thread, prefix, is_function=True)


def source_at(function: FunctionType, node: ast.AST, to: Translator) -> Source:
    module, file = str(function.__globals__.get("__name__")), function.__code__.co_filename
    with to.refusing(node, WorkflowError):
        source = own_source_of(function) if is_users_code(module, file, to) else source_of(function)
    # One decorator can wrap several functions that call each other.
    if not is_wrapper(function) or any(call.function is function for call in to.context.calls):
        _refuse_recursion(source.tree, node, to)
    to.definitions.sources.append(source)
    return source


def _refuse_recursion(syntax: Definition, node: ast.AST, to: Translator) -> None:
    if any(each.tree is syntax for each in to.context.calls):
        name = getattr(syntax, "name", "the lambda")
        raise to.refuse(node, f"{name} calls itself, and recursion is not supported. Write a loop, or make it a @task")


def call_function(function: FunctionType, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    source = source_at(function, node, to)
    with naming_the_call(source, node, to):
        translate = _call_wrapper if is_wrapper(function) else _call_function
        return translate(source, arguments, node, to)


def _call_wrapper(source: Source, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    """The annotations of a wrapper are those of the function that it wraps, so they do not count here."""
    to.require_thread()
    signature = helper_signature_of(source.function)
    given = saved(arguments, to)
    bound = bind(signature, given, node, to)
    return _inline(source, bound, {}, node, to, forwarded_arguments.of_wrapper(source.tree, signature, given))


def _call_function(source: Source, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    function, hints = source.function, hints_of(source.function)
    bound = bind(helper_signature_of(function), arguments, node, to)
    for name in (name for name in bound if stored_functions.is_variable(name, function, to)):
        bound[name] = tables.storable(bound[name], node, to)
    for name, operand in bound.items():
        if hints.get(name) not in (Any, object) and (problem := mismatch(type_of(operand), hints.get(name))):
            raise to.refuse(node, f"{name!r} of {function.__name__} {problem}")
    static = {
        name: each for name, each in bound.items() if to.is_static(each) or _omits_callback(each, name, source.tree)
    }
    # A closure reads the workflow's variables, which a function of the module cannot see.
    has_closure = any(isinstance(each.value, Closure | BoundMethod) for each in static.values())
    # Only an inlined function knows which of its parameters stand for refused code.
    has_unknown = any(isinstance(each, Computed) and to.omissions.is_unknown(each.code) for each in bound.values())
    has_logger = any(is_logger(type_of(each)) for each in bound.values())
    has_chosen = any(functions_in(type_of(argument)) for argument in bound.values())
    is_inlined = has_closure or has_logger or has_chosen or (has_unknown and to.context.thread)
    types = {name: type_of(each) for name, each in bound.items() if name not in static}
    id = None if is_inlined else function_id(source, static, types, to, may_inline=to.context.may_add_steps)
    if id is None:
        return _inline(source, bound, hints, node, to)
    codes = {name: to.code(each, node) for name, each in bound.items() if name not in static}
    for name, code in codes.items():
        to.hide(code, hints.get(name), node, f"{name!r} of {function.__name__}")
    for name in sorted(to.module.mutated[id]):
        to.mutate(codes[name], codes, node)
    if to.omissions.is_unknown(to.module.functions[id].body):
        to.omissions.unknown.add(result := to.local())
        return Computed(result)
    call = tree.FunctionCall(id, [], codes)
    to.hide(call, hints.get("return"), node, f"{function.__name__}()")
    return Computed(call, hints.get("return", to.module.result_types.get(id)))


def _plain_result(activation: Activation, to: Translator) -> Annotation:
    """The plain class that all results of a function have, apart from None. Factories often have no annotation."""
    shared = common(activation.returned)
    return shared if class_of(shared) in to.module.plain_classes else None


def _omits_callback(argument: Operand, name: str, syntax: Definition) -> TypeGuard[Known]:
    """Whether the argument is None, and the function calls that parameter, to which it assigns at most a default."""
    if not is_none(argument):
        return False
    nodes = list(ast.walk(syntax))
    uses = [node for node in nodes if isinstance(node, ast.Name) and node.id == name]
    called = [node.func for node in nodes if isinstance(node, ast.Call)]
    called += [value for each in called if isinstance(each, ast.BoolOp) for value in each.values]
    is_called = any(each in uses for each in called)
    defaults = [_default_target(statement, name) for statement in body_of(syntax)]
    return is_called and all(isinstance(use.ctx, ast.Load) or use in defaults for use in uses)


def _default_target(statement: ast.stmt, name: str) -> ast.expr | None:
    """The target of `name = name or default`, or of the assignment below `if name is None:`."""
    match statement:
        case ast.Assign([target], ast.BoolOp(ast.Or(), [ast.Name(tested), _])) if tested == name:
            return target
        case ast.If(ast.Compare(ast.Name(tested), [ast.Is()], [ast.Constant(None)]), [ast.Assign([target])]):
            return target if tested == name else None
        case _:
            return None


def function_id(
    source: Source, static: Mapping[str, Known], types: _Hints, to: Translator, *, may_inline: bool = False
) -> str | None:
    """Adds a step-free function to the module, specialised for its compile-time arguments. None if it has steps.

    It is also specialised for the plain classes among the `types` of its arguments, whose methods may have steps.
    Unless the caller `may_inline` it, the function does without the steps in which pydantic converts a string.
    """
    plain = {name: kind for name, each in types.items() if (kind := class_of(each)) in to.module.plain_classes}
    key = (source.function, *((name, id(each.value)) for name, each in static.items()), *plain.items())

    def translated(key: Hashable, may_add_steps: bool) -> str | None:
        if key not in to.module.function_ids:
            try:
                to.module.function_ids[key] = _add_function(source, static, plain, may_add_steps, to), static
            except NeedsInlining:
                to.module.function_ids[key] = None, static
        return to.module.function_ids[key][0]

    found = translated(key, may_add_steps=True)
    if found is None and not may_inline and to.omissions.has_conversion_steps:
        return translated((key, "without conversion steps"), may_add_steps=False)
    return found


def _add_function(
    source: Source, static: Mapping[str, Known], types: _Hints, may_add_steps: bool, to: Translator
) -> str:
    scope, hints = new_scope(source, source.tree, None, None), hints_of(source.function)
    scope.names.update(static)
    parameters = {name: scope.variable(name) for name in parameters_of(source.tree) if name not in static}
    for name, variable in parameters.items():
        variable.type = hints.get(name, types.get(name))
        variable.assigned_types.append(variable.type)
    body: ir.Block = []
    outer, accesses = to.context, len(to.accesses)
    activation = Activation(source.tree)
    to.context = Context(scope, None, body, (*outer.calls, activation), may_add_steps=may_add_steps)
    try:
        to.statements(body_of(source.tree))
    finally:
        to.context = outer
        scope.has_returned = True
    id = to.module.add_function(source.function.__qualname__.rpartition("<locals>.")[2], list(parameters), *body)
    to.module.result_types[id] = _plain_result(activation, to)
    if is_masked_whole(hints.get("return")):
        to.masking.declared.add(to.masking.result_of(id))
        to.masking.names[to.masking.result_of(id)] = f"{source.function.__name__}()"
    mutated = {each.variable for each in to.accesses[accesses:] if each.is_mutation}
    to.module.mutated[id] = {name for name, variable in parameters.items() if variable in mutated}
    return id


def inline(source: Source, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    """Inlines a call, whether or not the function has steps."""
    bound = bind(helper_signature_of(source.function), arguments, node, to)
    return _inline(source, bound, hints_of(source.function) | {"return": None}, node, to)


def _inline(
    called: Source | Closure,
    bound: Mapping[str, Operand],
    hints: _Hints,
    node: ast.AST,
    to: Translator,
    forwarded: Forwarded | None = None,
) -> Operand:
    source, parent = (called.scope.source, called.scope) if isinstance(called, Closure) else (called, None)
    syntax, thread, inlined = called.tree, to.require_thread(), ir.Inlined()
    result, function = to.temporary(hints.get("return")), getattr(syntax, "name", "")
    if is_masked_whole(result.type):
        to.masking.declared.add(result)
        to.masking.names[result] = f"{function}()"
    scope = new_scope(source, syntax, parent, thread, prefix=f"{result.name}.")
    scope.forwarded = forwarded or {}
    is_repeated = thread.parent is not None or bool(to.context.loops)
    scope.runs_once = to.context.scope.runs_once and not is_repeated
    activation = Activation(syntax, inlined, result, function=source.function)
    for name, operand in bound.items():
        if isinstance(operand, Known) and _stays_known(operand, name, scope, syntax, to):
            scope.names[name] = operand
            _hide_constant(operand, name, hints, function, node, to)
            continue
        variable = scope.variable(name)
        variable.type = type_of(operand)
        variable.assigned_types.append(variable.type)
        if name in hints and not is_logger(variable.type):
            declare(variable, hints[name], to, function)
        to.assign(variable, to.code(operand, node))
    if others := [scope.prefix + name for name in scope.bindings if name not in bound]:
        to.emit(tree.Forget(others))  # an earlier call may have left values in them
        thread.forgotten.update(others)
    calls = (*to.context.calls, activation)
    changes = {"can_return": True, "in_loop": False, "item": None, "is_conditional": False, "awaited": None}
    with to.within(scope=scope, block=inlined.body, calls=calls, **changes):
        to.statements(body_of(syntax))
        to.assign(result, None)
    scope.has_returned = True
    to.emit(inlined)
    to.announce()
    return Computed(result, result.type or _plain_result(activation, to))


def _hide_constant(argument: Known, name: str, hints: _Hints, function: str, node: ast.AST, to: Translator) -> None:
    if is_masked_whole(hints.get(name)) and to.module.is_data(argument.value):
        to.hide(to.code(argument, node), hints[name], node, f"{name!r} of {function}")


def _stays_known(argument: Known, name: str, scope: Scope, syntax: Definition, to: Translator) -> bool:
    """A constant argument needs no variable unless the function can assign to its parameter."""
    is_shared = any(isinstance(each, ast.Nonlocal) and name in each.names for each in ast.walk(syntax))
    # The parameter itself is one binding. A mutable constant needs a variable, so that all its uses see one object.
    is_constant = scope.bindings[name] == 1 and not is_shared and isinstance(argument.value, IMMUTABLE)
    is_omitted = not is_shared and _omits_callback(argument, name, syntax)
    return is_constant or is_omitted or not to.module.is_data(argument.value)


def define(syntax: Definition, to: Translator) -> Known:
    """Evaluates the defaults of a nested function or a lambda that are not constants."""
    defaults: dict[ast.expr, ast.expr] = {}
    for default in filter(None, (*syntax.args.defaults, *syntax.args.kw_defaults)):
        if isinstance(found := expression(default, to), Computed):
            to.require_thread()
            defaults[default] = stand_in(to.save(found, is_lasting=True), default)
    return Known(Closure(syntax, to.context.scope, defaults))


def defined_now(function: ast.expr, to: Translator) -> ast.expr:
    """For a lambda that is called later or repeatedly, so that its defaults are evaluated once."""
    has_defaults = isinstance(function, ast.Lambda) and any((*function.args.defaults, *function.args.kw_defaults))
    return stand_in(expression(function, to), function) if has_defaults else function


def call_closure(closure: Closure, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    """A call of a function or lambda that is defined inside the workflow. It shares its names, so it is inlined."""
    _refuse_recursion(closure.tree, node, to)
    bound = bind(_signature(closure, to), arguments, node, to)
    with to.within(scope=closure.scope):
        # Only masks count. The other types of a nested function are inferred from each call.
        masks = {name: hint for name, hint in nested_hints(closure.tree, to).items() if is_masked_whole(hint)}
    match body_of(closure.tree):
        case [ast.Return(value=ast.expr() as value)]:
            found = _inline_expression(closure, value, bound, masks, node, to)
            if "return" in masks and isinstance(found, Computed):
                to.masking.declared.add(result := to.local())
                to.masking.names[result] = f"{getattr(closure.tree, 'name', '')}()"
                return Computed(ir.last_of(to.let(result, found.code), result), found.type)
            return found
        case _:
            return _inline(closure, bound, masks, node, to)


def _inline_expression(
    closure: Closure, value: ast.expr, bound: Mapping[str, Operand], masks: _Hints, node: ast.AST, to: Translator
) -> Operand:
    """A function that only returns an expression stays an expression, so it can be a sort key."""
    scope = new_scope(closure.scope.source, closure.tree, closure.scope, None, prefix=f"%{next(to.numbers)}.")
    assignments: list[tree.Expression] = []
    for name, operand in bound.items():
        if isinstance(operand, Known) and _stays_known(operand, name, scope, closure.tree, to):
            scope.names[name] = operand
            _hide_constant(operand, name, masks, getattr(closure.tree, "name", ""), node, to)
        else:
            scope.variable(name).type = type_of(operand)
            if name in masks:
                declare(scope.variable(name), masks[name], to, getattr(closure.tree, "name", ""))
            assignments.append(to.let(scope.variable(name), to.code(operand, node)))
    calls = (*to.context.calls, Activation(closure.tree))
    is_raced = node in to.context.raced and not isinstance(closure.tree, ast.AsyncFunctionDef)
    with to.collecting(scope=scope, calls=calls, awaited=None, raced=_alternatives(value) if is_raced else ()) as steps:
        found = expression(value, to)
    scope.has_returned = True
    if steps:
        to.store_locals(scope)
        to.emit(*(tree.Do(each) for each in assignments), *steps)
    if steps or not assignments:
        return found
    return Computed(ir.last_of(*assignments, to.code(found, value)), type_of(found))


def _alternatives(value: ast.expr) -> tuple[ast.expr, ...]:
    return (*_alternatives(value.body), *_alternatives(value.orelse)) if isinstance(value, ast.IfExp) else (value,)


def _signature(closure: Closure, to: Translator) -> inspect.Signature:
    given, kinds = closure.tree.args, inspect.Parameter

    def parameter(name: ast.arg, kind: Any, default: ast.expr | None = None) -> inspect.Parameter:
        if default is None:
            return inspect.Parameter(name.arg, kind)
        with to.collecting(scope=closure.scope):
            found = expression(closure.defaults.get(default, default), to)
            if not isinstance(found, Known) and default not in closure.defaults:
                raise to.refuse(default, "this default must be a constant. Pass the argument in each call")
        return inspect.Parameter(name.arg, kind, default=found)

    positional = [*given.posonlyargs, *given.args]
    defaults = [*[None] * (len(positional) - len(given.defaults)), *given.defaults]
    found = [
        parameter(name, kinds.POSITIONAL_OR_KEYWORD, each) for name, each in zip(positional, defaults, strict=True)
    ]
    found += [parameter(given.vararg, kinds.VAR_POSITIONAL)] if given.vararg else []
    keywords = zip(given.kwonlyargs, given.kw_defaults, strict=True)
    found += [parameter(name, kinds.KEYWORD_ONLY, each) for name, each in keywords]
    return inspect.Signature(found + ([parameter(given.kwarg, kinds.VAR_KEYWORD)] if given.kwarg else []))
