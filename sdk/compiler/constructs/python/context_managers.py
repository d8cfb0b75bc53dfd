"""`with` on the user's own context managers: an instance of a plain class, or a `@contextmanager` function.

The first becomes the `try` statement that Python defines it by. The second is inlined, with the block at its `yield`.
"""

import ast
import contextlib
import inspect
from collections.abc import Callable, Iterator, Sequence
from types import FunctionType

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import functions
from konik.sdk.compiler.constructs.common.stand_ins import stand_in
from konik.sdk.compiler.constructs.common.unpacked_arguments import arguments_for
from konik.sdk.compiler.constructs.python import plain_classes, statements
from konik.sdk.compiler.constructs.python.operators import truth
from konik.sdk.compiler.constructs.steps.deadlines import cleanup_after
from konik.sdk.compiler.source import Source, helper_signature_of, parameters_of
from konik.sdk.compiler.translation.operands import NONE, Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import NO_GENERATORS, Translator, expression
from konik.sdk.compiler.types import class_of
from konik.sdk.language import primitives

type With = ast.With | ast.AsyncWith

_WRAPPERS = {
    ast.With: contextlib.contextmanager(iter).__code__,
    ast.AsyncWith: contextlib.asynccontextmanager(aiter).__code__,
}
"""The code of the function by which each decorator replaces a generator."""

_METHODS = {ast.With: ("__enter__", "__exit__"), ast.AsyncWith: ("__aenter__", "__aexit__")}
_LOOPS = (ast.For, ast.While)


def translate(item: ast.withitem, node: With, translate_body: Callable[[], None], to: Translator) -> bool:
    """Returns False, and emits nothing, unless the context manager is the user's."""

    def enter(value: Operand) -> None:
        if item.optional_vars is None:
            to.discard(value)
        else:
            statements.store(item.optional_vars, value, item.context_expr, to)
        translate_body()

    manager = item.context_expr
    called = to.object_at(manager.func) if isinstance(manager, ast.Call) else None
    if isinstance(manager, ast.Call) and inspect.isfunction(called) and called.__code__ is _WRAPPERS[type(node)]:
        generator = vars(called)["__wrapped__"]
        if not inspect.isfunction(generator) or not functions.is_users(generator, to):
            return False
        _generator_block(generator, manager, node, enter, to)
        return True
    is_stored = isinstance(manager.value if isinstance(manager, ast.Attribute) else manager, ast.Name)
    if not (is_stored and to.module.plain_classes) and not plain_classes.is_plain(called, to):
        return False
    found = expression(manager, to)
    if not isinstance(found, Computed) or not plain_classes.is_plain(kind := class_of(found.type), to):
        return False
    _require_methods(kind, node, manager, to)
    _instance_block(found, manager, node, enter, to)
    return True


# Instances


def _require_methods(kind: type, node: With, manager: ast.expr, to: Translator) -> None:
    names = _METHODS[type(node)]
    for candidate in plain_classes.candidates(kind, to):
        on_entry, on_exit = (inspect.getattr_static(candidate, name, None) for name in names)
        if not isinstance(on_entry, FunctionType) or not isinstance(on_exit, FunctionType):
            raise to.refuse(manager, f"{candidate.__name__} is no context manager. Define {' and '.join(names)}")
        source = functions.source_at(on_exit, manager, to)
        traceback = parameters_of(source.tree)[3:4]
        for name in (each for each in ast.walk(source.tree) if isinstance(each, ast.Name) and each.id in traceback):
            raise source.error(name, "a run has no tracebacks. Use the exception or its class")


def _instance_block(
    instance: Computed, manager: ast.expr, node: With, enter: Callable[[Operand], None], to: Translator
) -> None:
    to.require_thread()
    owner, (on_entry, on_exit) = stand_in(to.save(instance), manager), _METHODS[type(node)]

    def call(name: str, *arguments: Operand) -> Operand:
        method = ast.copy_location(ast.Attribute(owner, name, ast.Load()), manager)
        called = ast.copy_location(ast.Call(method, [stand_in(each, manager) for each in arguments], []), manager)
        return expression(called if isinstance(node, ast.With) else ast.copy_location(ast.Await(called), manager), to)

    value = to.save(call(on_entry))
    if isinstance(value, Computed) and value.type is None and _returns_itself(instance, on_entry, manager, to):
        value = Computed(value.code, instance.type)
    has_failed, caught = to.temporary(bool), to.temporary()
    final = ir.Finally([], to.temporary(), to.temporary())
    to.assign(has_failed, False)
    with to.collecting(is_conditional=True) as body:
        enter(value)
    with to.collecting(is_conditional=True, handled=caught) as handler, cleanup_after(caught, to):
        to.assign(has_failed, True)
        is_handled = truth(call(on_exit, Computed(ir.call("type", caught)), Computed(caught), NONE), manager, to)
        to.emit(ir.If(tree.UnaryOp("not", is_handled), [tree.RaiseError(caught)]))
    with to.collecting(is_conditional=True, is_shielded=True, deadline=None, handled=None) as leaving:
        to.discard(call(on_exit, NONE, NONE, NONE))
    final.body = [ir.If(tree.UnaryOp("not", has_failed), leaving)]
    to.emit(ir.Try(body, [ir.Handler([], caught, handler)], [], final))


def _returns_itself(instance: Computed, name: str, node: ast.AST, to: Translator) -> bool:
    syntax = functions.source_at(inspect.getattr_static(class_of(type_of(instance)), name), node, to).tree
    results = [each.value for each in ast.walk(syntax) if isinstance(each, ast.Return)]
    return bool(results) and all(isinstance(x, ast.Name) and x.id in parameters_of(syntax)[:1] for x in results)


# Generators


def _generator_block(
    generator: FunctionType, call: ast.Call, node: With, enter: Callable[[Operand], None], to: Translator
) -> None:
    to.require_thread()
    arguments = arguments_for(helper_signature_of(generator), call, to)
    source = functions.source_at(generator, call, to)
    pause, is_last = _only_yield(source, call, to)
    # Python resumes the generator after such a jump, and the inlined code would skip the rest of it.
    for jump in () if is_last else _jumps(node.body):
        problem = f"{generator.__name__} continues after its `yield`, so its block cannot be left early"
        raise to.refuse(jump, f"{problem}. Set a variable, and leave after the block")
    outer, has_yielded = to.context, to.temporary(bool)

    def on_yield() -> None:
        value = NONE if pause.value is None else to.save(expression(pause.value, to))
        to.assign(has_yielded, True)
        kept = {name: getattr(outer, name) for name in _OF_THE_CALLER}
        with to.within(is_conditional=True, **kept):
            enter(value)
        to.announce()

    to.assign(has_yielded, False)
    with to.within(on_yield={**outer.on_yield, pause: on_yield}):
        functions.inline(source, arguments, call, to)
    to.raise_if(tree.UnaryOp("not", has_yielded), RuntimeError, "generator didn't yield", call)


_OF_THE_CALLER = ("scope", "calls", "place", "can_return", "in_loop", "item", "on_yield")
"""The parts of the context that the block keeps. It gets the others, such as a deadline, from the generator."""


@expression.register
def _(node: ast.Yield, to: Translator) -> Operand:
    if node not in to.context.on_yield:
        raise to.refuse(node, NO_GENERATORS)
    to.context.on_yield[node]()
    return NONE


def _only_yield(source: Source, call: ast.Call, to: Translator) -> tuple[ast.Yield, bool]:
    """The generator's `yield`, and whether only `finally` blocks run after it if no exception is raised."""
    nodes = list(ast.walk(source.tree))
    found = list(_yields(getattr(source.tree, "body", []), True, source))
    if len(found) != 1 or sum(isinstance(each, ast.Yield) for each in nodes) != 1:
        problem = f"{source.function.__name__} must have one `yield` statement"
        raise to.refuse(call, f"{problem}, outside loops, parallel(), `except` and `finally`. Or use try/finally here")
    pause, is_last = found[0]
    returns_later = any(isinstance(each, ast.Return) and each.lineno > pause.lineno for each in nodes)
    return pause, is_last and not returns_later


def _yields(block: Sequence[ast.stmt], is_last: bool, source: Source) -> Iterator[tuple[ast.Yield, bool]]:
    """The `yield` statements that run at most once, each with whether it ends the function."""
    for statement in block:
        ends = is_last and statement is block[-1]
        match statement:
            case ast.Expr(ast.Yield() as pause):
                yield pause, ends
            case ast.If(_, then, otherwise):
                yield from _yields(then, ends, source)
                yield from _yields(otherwise, ends, source)
            case ast.Try(body, _, otherwise):
                yield from _yields(body, ends and not otherwise, source)
            case ast.With(items, body) | ast.AsyncWith(items, body) if not _is_parallel(items[-1], source):
                yield from _yields(body, False, source)
            case _:
                pass


def _is_parallel(item: ast.withitem, source: Source) -> bool:
    return isinstance(call := item.context_expr, ast.Call) and (
        getattr(call.func, "attr", None) == "parallel"
        or source.outside.get(getattr(call.func, "id", "")) is primitives.parallel
    )


def _jumps(nodes: Sequence[ast.AST], in_loop: bool = False) -> Iterator[ast.stmt]:
    """The statements that leave this block: `return`, and `break` or `continue` outside its own loops."""
    for node in nodes:
        if isinstance(node, ast.Return) or (isinstance(node, ast.Break | ast.Continue) and not in_loop):
            yield node
        elif isinstance(node, _LOOPS):
            yield from _jumps(node.body, True)
            yield from _jumps(node.orelse, in_loop)
        elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield from _jumps(list(ast.iter_child_nodes(node)), in_loop)
