"""Classes as values: `isinstance`, and comparisons with `type(x)`."""

import ast
import enum
import pkgutil
import types
import typing
from functools import cache

from konik.api.programs import tree
from konik.sdk.compiler import catalog
from konik.sdk.compiler.constructs.common.names import refuse_metaclass
from konik.sdk.compiler.constructs.python import plain_classes
from konik.sdk.compiler.ir import call
from konik.sdk.compiler.translation.operands import Computed, Known, Operand
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.values.records import is_record
from konik.sdk.values.schema import is_own_class

_SAMPLES: dict[type, tree.Expression] = {
    int: 0,
    float: 0.0,
    str: "",
    bool: False,
    list: tree.ListDisplay([]),
    dict: tree.DictDisplay([]),
    tuple: tree.TupleDisplay([]),
    set: tree.SetDisplay([]),
    types.NoneType: None,
}


@cache
def built_in_classes() -> dict[type, str]:
    paths = {name: name if "." in name else f"builtins.{name}" for name in catalog.TYPES - {"NoneType"}}
    return {types.NoneType: "NoneType", **{pkgutil.resolve_name(path): name for name, path in paths.items()}}


def is_users_class(kind: object) -> typing.TypeGuard[type]:
    """Whether the class has an entry in the class table when a workflow uses it."""
    return isinstance(kind, type) and kind is not enum.Enum and (is_record(kind) or issubclass(kind, enum.Enum))


def class_code(operand: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    """Like `Translator.code`, where the operand may also be a class."""
    if isinstance(operand, Known) and isinstance(kind := operand.value, type):
        if is_users_class(kind) or issubclass(kind, BaseException):
            return tree.ClassObject(to.class_id(kind, node))
        if plain_classes.is_plain(kind, to):
            return tree.ClassObject(plain_classes.class_id(kind, to))
        if kind in _SAMPLES:
            return call("type", _SAMPLES[kind])
    return to.code(operand, node)


def classes_in(operand: Operand, node: ast.AST, to: Translator) -> list[type]:
    """The classes of a class, a tuple of classes or a union."""
    pending, found = [operand.value if isinstance(operand, Known) else operand], list[type]()
    while pending:
        each = pending.pop(0)
        if isinstance(each, tuple) or typing.get_origin(each) is typing.Union:
            pending[:0] = each if isinstance(each, tuple) else typing.get_args(each)
        elif isinstance(each, type):
            found.append(each)
        else:
            raise to.refuse(node, "this must be a class that is known at compile time. Name it directly")
    return found


def is_instance(code: tree.Expression, classes: list[type], node: ast.AST, to: Translator) -> Computed:
    return Computed(tree.IsInstance(code, [_class_name(each, node, to) for each in classes]), bool)


def _class_name(kind: type[object], node: ast.AST, to: Translator) -> str:
    if issubclass(kind, BaseException):
        return f"exception:{to.exception_name(kind, node)}"
    if is_users_class(kind) and is_own_class(kind):  # The class table lists no library's class as a base.
        refuse_metaclass(kind, "__instancecheck__", node, to)
        return to.class_id(kind, node)
    if plain_classes.is_plain(kind, to) and plain_classes.has_only_plain_instances(kind, to):
        refuse_metaclass(kind, "__instancecheck__", node, to)
        return plain_classes.class_id(kind, to)
    if kind not in built_in_classes():
        raise to.refuse(node, f"a workflow cannot test for {kind.__name__}. Name the concrete classes")
    return built_in_classes()[kind]
