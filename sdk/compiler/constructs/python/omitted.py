"""Code that has been refused. Only its parts are translated, for the refusals that they have of their own."""

import ast
from collections.abc import Iterable, Iterator

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.asyncio import awaitables
from konik.sdk.compiler.constructs.common.functions import new_scope
from konik.sdk.compiler.source import bindings_of, body_of, parameters_of
from konik.sdk.compiler.translation.operands import Computed, Operand, Scope
from konik.sdk.compiler.translation.translator import (
    Activation,
    OmittedExpression,
    OmittedStatement,
    Translator,
    expression,
    statement,
)


@expression.register
def _(node: OmittedExpression, to: Translator) -> Operand:
    original = node.original
    _make_unknown(bindings_of([original]), to.context.scope, to)
    _translate_calls(ast.iter_child_nodes(original) if isinstance(original, ast.Call | ast.Await) else [original], to)
    awaitables.on_omitted(original, to)
    to.omissions.unknown.add(value := to.local())
    return Computed(value)


@statement.register
def _(node: OmittedStatement, to: Translator) -> None:
    scope = to.context.scope
    match original := node.original:
        case ast.FunctionDef() | ast.AsyncFunctionDef():
            _make_unknown([original.name], scope, to)
            inner = new_scope(scope.source, original, scope, to.context.thread, prefix=f"%{next(to.numbers)}.")
            _make_unknown(parameters_of(original), inner, to)
            thread = to.context.thread
            had_steps = thread is not None and thread.has_steps
            calls = (*to.context.calls, Activation(original, ir.Inlined()))
            with to.collecting(scope=inner, calls=calls, can_return=True, is_conditional=False):
                to.statements(body_of(original))
            if thread is not None:  # A handler may still follow.
                thread.has_steps = had_steps
        case ast.ClassDef():
            _make_unknown([original.name], scope, to)
        case ast.Import() | ast.ImportFrom():
            _make_unknown((each.asname or each.name.partition(".")[0] for each in original.names), scope, to)
        case ast.Global():
            _make_unknown(original.names, scope, to)
        case _:
            _translate_clause(original, to)
    awaitables.on_omitted(original, to)


def _translate_clause(node: ast.AST, to: Translator) -> None:
    """Translates a statement, an `except` or a `case`: the calls of its heading, and then its blocks."""
    parts = list(ast.iter_child_nodes(node))
    heading = [each for each in parts if not isinstance(each, ast.stmt | ast.ExceptHandler | ast.match_case)]
    # A call such as `timeout(…)` or `parallel(…)` means nothing without its statement.
    if not isinstance(node, ast.With | ast.AsyncWith | ast.For | ast.AsyncFor):
        _translate_calls(heading, to)
    _make_unknown(bindings_of(heading), to.context.scope, to)
    handled = to.context.handled
    if isinstance(node, ast.ExceptHandler):
        _make_unknown(filter(None, [node.name]), to.context.scope, to)
        handled = to.local()
    in_loop = to.context.in_loop or isinstance(node, ast.For | ast.AsyncFor | ast.While)
    with to.collecting(in_loop=in_loop, handled=handled):
        for each in parts:
            if isinstance(each, ast.stmt):
                to.statements([each])
            elif each not in heading:
                _translate_clause(each, to)


def _translate_calls(nodes: Iterable[ast.AST], to: Translator) -> None:
    """The refused code might have awaited a call, or passed it to a task, so both are allowed."""
    for call in _outermost_calls(nodes):
        if not to.omissions.skips(call, to.context.scope.source):
            with to.collecting(raced=(call,), task_arguments=(call,)):
                expression(call, to)


def _outermost_calls(nodes: Iterable[ast.AST]) -> Iterator[ast.expr]:
    """Skips lambdas and comprehensions, whose names exist only while they are translated."""
    for node in nodes:
        if isinstance(node, ast.Call | ast.Await):
            yield node
        elif not isinstance(node, ast.Lambda | ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp):
            yield from _outermost_calls(ast.iter_child_nodes(node))


def _make_unknown(names: Iterable[str], scope: Scope, to: Translator) -> None:
    for name in names:
        owner = scope.owner_of(name) or scope
        owner.bindings.setdefault(name, 1)
        to.omissions.unknown.add(owner.variable(name))
