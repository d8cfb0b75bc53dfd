"""`getattr` and `hasattr` with a constant name.

Each name becomes a function of the module, whose body is written once all classes of the workflow are known:

    def getattr_code(value, default):
        try:
            if isinstance(value, CLASSES_THAT_DEFINE_CODE) or konik.has_own(value, "code"):
                return value.code
        except AttributeError:  # from a property
            pass
        return default
"""

import ast
import inspect
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import names
from konik.sdk.compiler.constructs.common.arguments import arguments_of
from konik.sdk.compiler.constructs.python.classes import built_in_classes
from konik.sdk.compiler.constructs.python.options import is_assigned_by
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import MemberUse, Translator
from konik.sdk.compiler.types import class_of, is_exception_class
from konik.sdk.language.primitives import Failure


def call(function: str, node: ast.Call, to: Translator) -> Operand:
    given = arguments_of(node, to)
    match function, given.positional, list(given.keywords):
        case "getattr", [owner, Known(str(name))], []:
            return names.attribute(owner, name, node, to)
        case "getattr", [owner, Known(str(name)), default], []:
            pass
        case "hasattr", [owner, Known(str(name))], []:
            default = Known(False)
        case _:
            raise to.refuse(node, f"{function}() takes a value and a constant name. Keep other values in a dict")
    if isinstance(owner, Known) and not (to.has_effects(default) and to.module.is_data(owner.value)):
        with to.inspecting(node):
            if not hasattr(owner.value, name):
                return default
        to.discard(default)
        return names.attribute(owner, name, node, to) if function == "getattr" else Known(True)
    if name.startswith("_") and class_of(type_of(owner)) not in to.module.plain_classes:
        raise to.refuse(node, "a run does not keep private attributes. Test the class with isinstance()")
    # An attribute that the declared class has is checked as `owner.name` would be.
    is_read = function == "getattr" and hasattr(class_of(type_of(owner)), name)
    for is_optional in {True, not is_read}:
        to.members.append(MemberUse(name, type_of(owner), None, node, to.context.scope.source, is_optional))
    code = _lookup(function, name, to.code(owner, node), to.code(default, node), to)
    return Computed(code, bool if function == "hasattr" else None)


def has_attribute(owner: Computed, name: str, node: ast.AST, to: Translator) -> tree.Expression:
    to.members.append(MemberUse(name, owner.type, None, node, to.context.scope.source, True))
    return _lookup("hasattr", name, owner.code, False, to)


def _lookup(
    function: str, name: str, value: tree.Expression, default: tree.Expression, to: Translator
) -> tree.Expression:
    to.module.functions[f"%{function} {name}"] = tree.FunctionDefinition(["value", "default"], [])
    return tree.FunctionCall(f"%{function} {name}", [], {"value": value, "default": default})


def define_functions(to: Translator) -> None:
    value, default = ir.Variable("value", None), ir.Variable("default", None)
    for name in dict.fromkeys(each.name for each in to.members if each.is_optional):
        known = built_in_classes() | to.module.class_ids
        owners = {kind: id for kind, id in known.items() if _defines(kind, name, to)}
        owners |= {kind: f"exception:{to.module.exception_name(kind)}" for kind in owners if is_exception_class(kind)}
        owners |= {BaseException: "exception:BaseException"} if hasattr(BaseException, name) else {}
        owners |= {Failure: "exception:TaskException"} if name in ("name", "message", "content") else {}
        computing = [id for kind, id in owners.items() if isinstance(inspect.getattr_static(kind, name, 0), property)]
        has = tree.OrOp([tree.IsInstance(value, sorted(owners.values())), ir.call("konik.has_own", value, name)])
        read = tree.Attribute(value, name)
        test = ir.last_of(tree.AndOp([tree.IsInstance(value, sorted(computing)), read]), True)
        for id, result in ((f"%getattr {name}", read), (f"%hasattr {name}", test)):
            if id in to.module.functions:
                attempt = ir.Try([ir.If(has, [tree.Return(result)])], [ir.Handler(["AttributeError"], None, [])])
                to.module.functions[id] = tree.FunctionDefinition(["value", "default"], [attempt, tree.Return(default)])


def _defines(kind: Any, name: str, to: Translator) -> bool:
    """`hasattr(kind, name)` would also find the members of its metaclass."""
    if kind in to.module.plain_classes:  # Only the instance knows whether it has been assigned an attribute or a slot.
        members = [vars(base)[name] for base in kind.__mro__ if name in vars(base)]
        return bool(members) and not inspect.ismemberdescriptor(members[0])
    is_assigned = not is_exception_class(kind) and is_assigned_by(kind, name)
    return is_assigned or any(name in vars(each) for each in kind.__mro__)
