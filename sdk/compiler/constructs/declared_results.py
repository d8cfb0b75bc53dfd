"""Makes a parent fail if it uses the result of a declared child whose code is not deployed yet.

Until then the child's runs execute the empty body and return None (`sdk/registration/declarations.py`). Programs also
write `...` for "do nothing", so a parent that ignores the result continues.
"""

import ast
import asyncio
from typing import Any

from konik.sdk.compiler import ir
from konik.sdk.compiler.operands import Computed, Operand
from konik.sdk.compiler.source import Source
from konik.sdk.compiler.translator import Translator
from konik.sdk.compiler.types import named
from konik.sdk.language.primitives import Callee, first
from konik.sdk.language.source_files import declares_workflow
from konik.sdk.values.annotations import may_be_none


def checked(result: Operand, child: Callee, call: ast.Call, to: Translator) -> Operand:
    """Returns the result of a call, after a check if it may be the None of an empty body."""
    if not isinstance(result, Computed) or not declares_workflow(child.function):
        return result
    if result.type in (None, Any, object) or may_be_none(result.type) or _is_ignored(call, to.context.scope.source):
        return result
    message = (
        f"the workflow {child.name} is only declared, so it returned None instead of {named(result.type)}. "
        "Deploy its code first. In a test, pass a workflow of that name to Cluster"
    )
    saved = to.save(result)
    error = ir.Raise(["exception", to.class_id(TypeError, call), [message]])
    to.emit(ir.If(["compare", "is", to.code(saved, call), None], [error]))
    return saved


def _is_ignored(call: ast.Call, source: Source) -> bool:
    """Whether the syntax shows that nothing reads the value. A value that a helper function returns counts as read."""
    nodes = list(ast.walk(source.tree))
    parents = {child: each for each in nodes for child in ast.iter_child_nodes(each)}
    read = {each.id for each in nodes if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Load)}
    read |= {name for each in nodes if isinstance(each, ast.Nonlocal) for name in each.names}
    value: ast.AST = call
    while (parent := parents.get(value)) is not None and _only_passes_on(parent, value, source):
        value = parent
    match parent:
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            return name not in read
        case _:
            return isinstance(parent, ast.Expr)


def _only_passes_on(parent: ast.AST, value: ast.AST, source: Source) -> bool:
    match parent:
        case ast.Await() | ast.List() | ast.Tuple() | ast.Starred() | ast.Lambda():
            return True
        case ast.ListComp(elt=last) | ast.GeneratorExp(elt=last) | ast.BoolOp(values=[*_, last]):
            return value is last
        case ast.IfExp(test=test):
            return value is not test
        case ast.Call(func=function):
            return any(_global(function, source) is each for each in (first, asyncio.gather))
        case _:
            return False


def _global(node: ast.expr, source: Source) -> object:
    """Returns the object that a dotted name outside the function stands for, or None."""
    if isinstance(node, ast.Attribute):
        return getattr(_global(node.value, source), node.attr, None)
    return source.outside.get(node.id) if isinstance(node, ast.Name) else None
