"""Makes a parent fail if it uses the result of a declared child whose code is not deployed yet.

Until then the child's runs execute the empty body and return None (`sdk/registration/declarations.py`). Programs also
write `...` for "do nothing", so a parent that ignores the result continues.
"""

import ast
import asyncio
from collections.abc import Sequence
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler.source import Source, reads
from konik.sdk.compiler.translation.operands import Computed, Operand
from konik.sdk.compiler.translation.translator import Activation, Translator
from konik.sdk.compiler.types import named
from konik.sdk.language.primitives import Callee, first
from konik.sdk.source_files import declares_workflow
from konik.sdk.values.annotations import may_be_none


def checked(result: Operand, child: Callee, call: ast.Call, to: Translator) -> Operand:
    """Returns the result of a call, after a check if it may be the None of an empty body."""
    if not declares_workflow(child.function):
        return result
    if not isinstance(result, Computed) or result.type in (None, Any, object) or may_be_none(result.type):
        return result
    if _is_ignored(call, to.context.scope.source, to.context.calls):
        return result
    message = (
        f"the workflow {child.name} is only declared, so it returned None instead of {named(result.type)}. "
        "Deploy its code first. In a test, pass a workflow of that name to Cluster"
    )
    saved = to.save(result)
    to.raise_if(tree.Compare("is", to.code(saved, call), None), TypeError, message, call)
    return saved


def _is_ignored(call: ast.AST, source: Source, calls: Sequence[Activation]) -> bool:
    """Whether the syntax shows that nothing reads the value of a call inside the last of `calls`."""
    if not isinstance(call, ast.Call):  # Python calls a special method itself, and may test its result.
        return False
    nodes = list(ast.walk(source.tree))
    parents = {child: each for each in nodes for child in ast.iter_child_nodes(each)}
    # The compiler makes up some calls, as in `first(child)`, and gives them the span of the code that they replace.
    value = next((each for each in nodes if isinstance(each, ast.expr) and _span(each) == _span(call)), call)
    while isinstance(parent := parents.get(value), ast.expr) and _only_passes_on(parent, value, source):
        value = parent
    match parent:
        case ast.Return() | ast.Lambda():
            return (site := calls[-1].site) is not None and _is_ignored(*site, calls[:-1])
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            return not any(reads(x, name) or (isinstance(x, ast.Nonlocal) and name in x.names) for x in nodes)
        case _:
            return isinstance(parent, ast.Expr)


def _span(node: ast.expr) -> tuple[int | None, ...]:
    return node.lineno, node.col_offset, node.end_lineno, node.end_col_offset


def _only_passes_on(parent: ast.expr, value: ast.expr, source: Source) -> bool:
    match parent:
        case ast.Await() | ast.List() | ast.Tuple() | ast.Starred():
            return True
        case ast.ListComp(elt=last) | ast.GeneratorExp(elt=last) | ast.BoolOp(values=[*_, last]):
            return value is last
        case ast.IfExp(test=test):
            return value is not test
        case ast.Call(func=ast.Attribute(attr="create_task"), args=[coroutine]):
            return value is coroutine
        case ast.Call(func=function, args=[awaited, *_]) if _global(function, source) is asyncio.wait_for:
            return value is awaited
        case ast.Call(func=function, args=options):
            return value in options and any(_global(function, source) is each for each in (first, asyncio.gather))
        case _:
            return False


def _global(node: ast.expr, source: Source) -> object:
    """Returns the object that a dotted name outside the function stands for, or None."""
    if isinstance(node, ast.Attribute):
        return getattr(_global(node.value, source), node.attr, None)
    return source.outside.get(node.id) if isinstance(node, ast.Name) else None
