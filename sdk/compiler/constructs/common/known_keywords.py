"""The keywords that a `**` passes, if the compiler can tell: `charge.options(**PATIENT)`."""

import ast
from collections.abc import Mapping
from datetime import timedelta
from typing import cast

from konik.sdk.compiler.translation.operands import Known, Scope
from konik.sdk.compiler.translation.translator import Translator, expression

Keywords = dict[str, ast.expr]


def keywords_in(node: ast.expr, to: Translator) -> Keywords | None:
    """Returns an expression for each key of the dict, or None if only a run knows its keys."""
    entries: list[tuple[str | None, ast.expr]] = []
    match node:
        case ast.Dict() if all(map(_is_string, node.keys)):
            return {ast.literal_eval(key): value for key, value in zip(node.keys, node.values, strict=True) if key}
        case ast.Dict() if all(key is None or _is_string(key) for key in node.keys):
            entries += zip((ast.literal_eval(key) if key else None for key in node.keys), node.values, strict=True)
        case ast.Call(args=[] | [_]) if to.object_at(node.func) is dict:
            entries += [(None, each) for each in node.args]
            entries += [(each.arg, each.value) for each in node.keywords]
        case ast.BinOp(op=ast.BitOr()):
            entries += [(None, node.left), (None, node.right)]
        case _:
            found = _of_constant(node, to)
            return _of_local(node, to) if found is None and isinstance(node, ast.Name) else found
    pairs: list[tuple[str, ast.expr]] = []
    for name, value in entries:
        if (added := keywords_in(value, to) if name is None else {name: value}) is None:
            return None
        pairs += added.items()
    merged = dict(pairs)
    # Overriding a key must neither skip a call, nor change the order of two.
    written, kept = ([x for _, x in each if _may_have_effects(x, to)] for each in (pairs, merged.items()))
    return merged if written == kept else None


def _may_have_effects(node: ast.expr, to: Translator) -> bool:
    return any(isinstance(each, ast.Call | ast.NamedExpr) for each in ast.walk(node)) and not _is_constant(node, to)


def _is_string(node: ast.expr | None) -> bool:
    return isinstance(node, ast.Constant) and isinstance(node.value, str)


def _item(owner: ast.expr, key: str) -> ast.expr:
    return ast.copy_location(ast.Subscript(owner, ast.copy_location(ast.Constant(key), owner), ast.Load()), owner)


def _of_constant(node: ast.expr, to: Translator) -> Keywords | None:
    found = expression(node, to) if _is_constant(node, to) else None
    if not isinstance(found, Known) or not isinstance(found.value, Mapping):
        return None
    keys = list(cast("Mapping[object, object]", found.value))
    return {str(key): _item(node, str(key)) for key in keys} if all(type(key) is str for key in keys) else None


def _is_constant(node: ast.expr, to: Translator) -> bool:
    """Whether the expression has no effects, and gives the same value in every run."""
    match node:
        case ast.Subscript():
            return _is_constant(node.value, to) and _is_constant(node.slice, to)
        case ast.Call() if to.object_at(node.func) is timedelta:
            return all(_is_constant(each, to) for each in (*node.args, *(keyword.value for keyword in node.keywords)))
        case _:
            return to.constant_at(node) is not None


def _of_local(name: ast.Name, to: Translator) -> Keywords | None:
    """A variable keeps its keys if it is assigned once, and otherwise appears only after `**`."""
    scope = to.context.scope.owner_of(name.id)
    if scope is None or scope.bindings[name.id] != 1 or name.id not in scope.names:
        return None
    nodes = list(ast.walk(scope.source.tree))
    unpacked = [each.value for each in nodes if isinstance(each, ast.keyword) and each.arg is None]
    for display in (each for each in nodes if isinstance(each, ast.Dict)):
        unpacked += (value for key, value in zip(display.keys, display.values, strict=True) if key is None)
    others = [each for each in nodes if isinstance(each, ast.Name) and each.id == name.id and each not in unpacked]
    if any(isinstance(each, ast.arg) and each.arg == name.id for each in nodes):
        return None
    for each in nodes:
        match each:
            case ast.Assign([target], value) | ast.AnnAssign(target, _, ast.expr() as value) if [target] == others:
                with to.within(scope=scope):
                    found = keywords_in(value, to)
                return found and {
                    key: given if _is_fixed(given, scope, to) else _item(name, key) for key, given in found.items()
                }
            case _:
                pass
    return None


def _is_fixed(value: ast.expr, assigned_in: Scope, to: Translator) -> bool:
    """Whether the value can be written out again in the call. Most options must be constants there."""
    names = [each.id for each in ast.walk(value) if isinstance(each, ast.Name)]
    is_global = not any(scope.owner_of(name) for name in names for scope in (assigned_in, to.context.scope))
    return is_global and _is_constant(value, to)
