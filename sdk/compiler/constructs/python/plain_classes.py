"""The user's classes that no record library has made. A run holds an instance as a record that cannot be sent.

Its fields are the attributes that the workflow names. Each is unset until the code assigns it, so a read finds the
attribute of the class, or raises AttributeError. A method is compiled for each class that inherits it.
"""

import abc
import ast
import inspect
import sys
import typing
from collections import Counter
from types import FunctionType
from typing import Any, TypeGuard

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import metaclass_method
from konik.sdk.compiler.constructs.common.arguments import Arguments
from konik.sdk.compiler.constructs.common.functions import call_function, is_users_code
from konik.sdk.compiler.constructs.common.names import refuse_masked_attribute
from konik.sdk.compiler.constructs.python.options import is_assigned_by
from konik.sdk.compiler.source import parameters_of
from konik.sdk.compiler.translation.operands import Computed, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import MemberUse, Translator, expression
from konik.sdk.compiler.types import class_of, hints_of
from konik.sdk.language.working_days import Calendar
from konik.sdk.values.records import is_record
from konik.sdk.values.registry import converter_of

_NEUTRAL_BASES = (object, abc.ABC, typing.Generic, typing.Protocol)
_HOOKS = ("__new__", "__del__", "__getattr__", "__getattribute__", "__setattr__")
_ABSENT = object()


def is_plain(kind: object, to: Translator) -> TypeGuard[type]:
    """Whether the user has written the class and all its bases, and it has no way to travel."""
    if not isinstance(kind, type) or kind in _NEUTRAL_BASES or is_record(kind):
        return False
    if converter_of(kind) is not None or hasattr(kind, "__get_pydantic_core_schema__"):
        return False
    if Calendar in kind.__mro__:  # Only its methods are workflow code.
        return False
    files = {base: getattr(sys.modules.get(base.__module__), "__file__", None) for base in _ancestry(kind)}
    return all(is_users_code(base.__module__, file or "", to) for base, file in files.items())


def _ancestry(kind: type) -> list[type]:
    return [base for base in kind.__mro__ if base not in _NEUTRAL_BASES]


def has_only_plain_instances(kind: type, to: Translator) -> bool:
    """Whether the class table can answer `isinstance`. It lists a plain class only as the base of another one."""
    is_structural = typing.is_protocol(kind) or any("__subclasshook__" in vars(base) for base in _ancestry(kind))
    return not is_structural and all(is_plain(subclass, to) for subclass in _subclasses(kind))


def class_id(kind: type, to: Translator) -> str:
    return to.module.add_plain_class(kind, _ancestry(kind)[1:])


def candidates(kind: type, to: Translator) -> list[type]:
    """The classes that a value of this type can have, judging by the code that is translated so far."""
    found = [built for built in to.module.built_classes if kind in built.__mro__] or [kind]
    to.module.candidates.setdefault(kind, found)
    for candidate in found:
        class_id(candidate, to)
    return found


def construct(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> Computed:
    """Makes an instance without attributes, and runs its `__init__`, which may have steps."""
    _require_buildable(kind, node, to)
    made = tree.New(class_id(kind, to), {})
    to.module.built_classes.setdefault(kind)
    initializer = inspect.getattr_static(kind, "__init__")
    if not isinstance(initializer, FunctionType) or initializer.__module__ == "typing":  # That of a Protocol is empty.
        if arguments.positional or arguments.keywords:
            raise to.refuse(node, f"{kind.__name__}() takes no arguments. Remove them, or define an __init__")
        return Computed(made, kind)
    scope = Scope(to.context.scope.source, Counter(["self"]), None, None, f"%{next(to.numbers)}.")
    instance = scope.variable("self")
    instance.type = kind
    first = to.let(instance, made)
    given = Arguments([Computed(instance, kind), *arguments.positional], arguments.keywords)
    with to.collecting() as steps:
        initialized = to.code(call_function(initializer, given, node, to), node)
    if not steps:
        return Computed(ir.last_of(first, initialized, instance), kind)
    to.store_locals(scope)
    to.emit(tree.Do(first), *steps)
    return Computed(instance, kind)


def _require_buildable(kind: type, node: ast.AST, to: Translator) -> None:
    name = kind.__name__
    if inspect.isabstract(kind):
        raise to.refuse(node, f"{name} has abstract methods. Build a subclass that defines them")
    hooks = [hook for hook in _HOOKS if any(hook in vars(base) for base in _ancestry(kind))]
    if metaclass_method(kind, "__call__") is not None:
        hooks.append(f"the __call__ of {type(kind).__name__}")
    if hooks:
        raise to.refuse(node, f"{name} has {hooks[0]}, which a workflow cannot run. Remove it, or use it in a @task")
    for attribute, annotation in hints_of(kind).items():
        refuse_masked_attribute(kind, attribute, annotation, node, to)


def inherited_method(node: ast.Call, to: Translator) -> tuple[Operand, Any] | None:
    """The instance and the member that `super().name(…)` calls. None for other calls, and outside a plain class."""
    source = to.context.scope.source
    match node.func:
        case ast.Attribute(ast.Call(func=ast.Name(id="super"), args=[], keywords=[]), name):
            cells = dict(zip(source.function.__code__.co_freevars, source.function.__closure__ or (), strict=True))
            if "__class__" not in cells or not parameters_of(source.tree):
                return None
            defining = cells["__class__"].cell_contents
            receiver: ast.expr = ast.copy_location(ast.Name(parameters_of(source.tree)[0], ast.Load()), node)
        case ast.Attribute(ast.Call(func=ast.Name(id="super"), args=[named, ast.Name() as receiver]), name):
            defining = to.object_at(named)
        case _:
            return None
    if not is_plain(defining, to):
        return None
    instance = expression(receiver, to)
    kind = class_of(type_of(instance))
    if not isinstance(instance, Computed) or kind is None or defining not in kind.__mro__:
        return None
    member = _member_after(defining, kind, name)
    # The instance may belong to a subclass, whose further bases can come first.
    if any(_member_after(defining, subclass, name) is not member for subclass in candidates(kind, to)):
        return None
    return (instance, member) if isinstance(member, FunctionType) or member is object.__init__ else None


def _member_after(defining: type, kind: type, name: str) -> object:
    bases = [*_ancestry(kind), object]
    return next((vars(base)[name] for base in bases[bases.index(defining) + 1 :] if name in vars(base)), None)


def _subclasses(kind: type) -> list[type]:
    children: list[type] = type.__subclasses__(kind)
    return [subclass for child in children for subclass in (child, *_subclasses(child))]


def is_attribute(kind: type, name: str, to: Translator) -> bool:
    """Whether an instance can have its own value under this name."""
    member: Any = inspect.getattr_static(kind, name, _ABSENT)
    if inspect.ismemberdescriptor(member):  # It is in `__slots__`.
        return True
    if hasattr(member, "__get__") or not kind.__dictoffset__:
        return False
    is_assigned = any(use.name == name and _may_assign(use, kind) for use in to.members)
    return is_assigned or is_assigned_by(kind, name) or name in hints_of(kind)


def holds_value(kind: type | None, name: str, to: Translator) -> bool:
    """Whether this is an attribute of a plain class's instances, and no method."""
    return kind is not None and kind in to.module.plain_classes and is_attribute(kind, name, to)


def _may_assign(use: MemberUse, kind: type) -> bool:
    return isinstance(getattr(use.node, "ctx", None), ast.Store) and class_of(use.owner) in (None, *kind.__mro__)


def add_fields(to: Translator) -> None:
    """Gives the classes their fields, once all code that can name an attribute is translated."""
    uses = {use.name: use for use in to.members if use.keywords is None}
    for kind in (kind for kind in to.module.class_ids if kind in to.module.built_classes):
        names = [name for name in sorted(uses) if is_attribute(kind, name, to)]
        for use in (uses[name] for name in names if name.startswith("__")):
            problem = f"Python treats the name {use.name} specially, which a workflow cannot"
            raise use.source.error(use.node, f"{problem}. Begin it with one underscore")
        to.module.entry(kind)["fields"] = [
            {"name": name, "type": "any", "repr": False, "compare": False} for name in names
        ]
