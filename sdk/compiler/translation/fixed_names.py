"""Finds the names that can be read later than Python reads them, because no program could tell."""

import ast
from collections.abc import Iterator

from konik.sdk.compiler.source import bindings_of, parameters_of


def is_fixed(name: ast.Name, function: ast.AST) -> bool:
    """Whether the name certainly has a value at its place in the function, and keeps it during that statement."""
    parents: dict[ast.AST, ast.AST] = {}
    for node in ast.walk(function):
        if name.id in _changed_by(node):
            return False
        parents |= dict.fromkeys(ast.iter_child_nodes(node), node)
    inner: ast.AST = name
    while (outer := parents.get(inner)) is not None:
        if name.id in _bound_before(inner, outer):
            return True
        # The function binds the name somewhere, so it is local, and an enclosing function's binding does not count.
        if isinstance(outer, ast.FunctionDef | ast.AsyncFunctionDef) and name.id in bindings_of(outer.body):
            return False
        inner = outer
    return False


def _changed_by(node: ast.AST) -> list[str]:
    """The names that this node unbinds, or lets change in the middle of a statement."""
    match node:
        case ast.Nonlocal(names=names):
            return names
        case ast.NamedExpr(target=ast.Name(id=name)) | ast.Name(name, ast.Del()) | ast.ExceptHandler(name=str(name)):
            return [name]
        case _:
            return []


def _bound_before(inner: ast.AST, outer: ast.AST) -> Iterator[str]:
    """Yields the names that `outer` has bound whenever it reaches its part `inner`."""
    match outer:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.Lambda():
            yield from parameters_of(outer)
        case ast.For() if inner in outer.body:
            yield from bindings_of([outer.target])
        # Only the element counts. A `for` clause can be evaluated before the targets are bound.
        case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp() if inner not in outer.generators:
            yield from bindings_of(each.target for each in outer.generators)
        case _:
            pass
    for field in ("body", "orelse", "finalbody") if isinstance(inner, ast.stmt) else ():
        block: list[ast.AST] = getattr(outer, field, [])
        for each in block[: block.index(inner)] if inner in block else ():
            if isinstance(each, ast.Assign | ast.AnnAssign) and each.value is not None:
                yield from bindings_of([each])
