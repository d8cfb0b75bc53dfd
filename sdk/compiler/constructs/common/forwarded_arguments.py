"""The `*args` and `**kwargs` that the wrapper of a decorator passes on.

A wrapper is inlined at each call, so the compiler knows those arguments, and writes them out. They keep their types and
masks, and can go to another wrapper.
"""

import ast
import builtins
from inspect import Signature

from konik.sdk.compiler.constructs.common.arguments import Arguments
from konik.sdk.compiler.constructs.common.stand_ins import stand_in
from konik.sdk.compiler.translation.operands import Forwarded
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.source_files import Definition

_READERS = frozenset({"get", "items", "keys", "values"})
_LOG_METHODS = frozenset({"debug", "info", "warning", "error", "exception", "critical"})


def of_wrapper(syntax: Definition, signature: Signature, arguments: Arguments) -> Forwarded:
    """The operands behind each variadic parameter that the wrapper does not change. The arguments must be saved."""
    bound = signature.bind(*arguments.positional, **arguments.keywords).arguments
    found: Forwarded = {}
    if (positional := syntax.args.vararg) is not None and _is_only_read(positional.arg, syntax):
        found[positional.arg] = [(None, operand) for operand in bound.get(positional.arg, ())]
    if (keywords := syntax.args.kwarg) is not None and _is_only_read(keywords.arg, syntax):
        found[keywords.arg] = list(bound.get(keywords.arg, {}).items())
    return found


def _is_only_read(name: str, syntax: Definition) -> bool:
    uses = (
        (child, parent)
        for parent in ast.walk(syntax)
        for child in ast.iter_child_nodes(parent)
        if isinstance(child, ast.Name) and child.id == name
    )
    return all(isinstance(use.ctx, ast.Load) and _only_reads(parent) for use, parent in uses)


def _only_reads(node: ast.AST) -> bool:
    """Whether the node neither changes nor keeps a collection that is one of its children."""
    match node:
        case ast.Starred() | ast.keyword(arg=None) | ast.FormattedValue() | ast.Compare() | ast.If():
            return True
        case ast.Subscript(ctx=context):
            return isinstance(context, ast.Load)
        case ast.Attribute(attr=method):
            return method in _READERS
        case ast.Call(ast.Name(function)):
            return function in vars(builtins)
        case ast.Call(ast.Attribute(attr=method)):
            return method in _LOG_METHODS
        case _:
            return False


def written_out(call: ast.Call, to: Translator) -> ast.Call:
    """Returns the call with a stand-in for each forwarded argument, or the same call if it has none."""

    def stand_ins(node: ast.expr) -> list[ast.keyword] | None:
        if not isinstance(node, ast.Name) or (scope := to.context.scope.owner_of(node.id)) is None:
            return None
        if node.id not in scope.forwarded:
            return None
        pairs = scope.forwarded[node.id]
        return [ast.copy_location(ast.keyword(name, stand_in(operand, node)), node) for name, operand in pairs]

    positional: list[ast.expr] = []
    for argument in call.args:
        found = stand_ins(argument.value) if isinstance(argument, ast.Starred) else None
        if found is None or any(keyword.arg for keyword in found):  # `*kwargs` passes the keys.
            positional.append(argument)
        else:
            positional += (keyword.value for keyword in found)
    keywords: list[ast.keyword] = []
    for keyword in call.keywords:
        found = stand_ins(keyword.value) if keyword.arg is None else None
        keywords += [keyword] if found is None else found
    if positional == call.args and keywords == call.keywords:
        return call
    return ast.copy_location(ast.Call(call.func, positional, keywords), call)
