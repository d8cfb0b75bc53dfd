"""Infers the plain class of the items of a list or dict that starts empty, as in `jobs = []` and `jobs.append(Job())`.

A call of a method with steps needs that class, and so does the refusal of an operator.
"""

import ast

from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, common, functions_in, generic, item_of


def on_addition(receiver: ast.expr, added: Annotation, to: Translator) -> None:
    """Records that the collection gets the items of a collection of the type `added`."""
    if not isinstance(receiver, ast.Name) or (scope := to.context.scope.owner_of(receiver.id)) is None:
        return
    variable = scope.names.get(receiver.id)
    if not isinstance(variable, ir.Variable) or variable.is_annotated or functions_in(variable.type):
        return
    variable.item_types.append(item_of(added, None))
    if not any(class_of(item) in to.module.plain_classes for item in variable.item_types):
        return
    if scope.bindings[receiver.id] != 1 or not _starts_empty(receiver.id, scope.source.tree):
        return
    item = common(variable.item_types)
    variable.type = generic(list, item) if class_of(variable.type) is list else generic(dict, object, item)


def _starts_empty(name: str, function: ast.AST) -> bool:
    for node in ast.walk(function):
        match node:
            case ast.Assign([ast.Name(target)], ast.List([]) | ast.Dict([])) if target == name:
                return True
            case _:
                pass
    return False
