"""Dataclasses that have their own `__init__`. A run makes the record with its defaults, and inlines that method."""

import ast
import inspect
from types import FunctionType

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import init_vars
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of, bind, saved
from konik.sdk.compiler.constructs.common.functions import call_function, inline, is_users, source_at
from konik.sdk.compiler.constructs.python.options import default_of, is_assigned_by
from konik.sdk.compiler.constructs.steps.tasks import passed
from konik.sdk.compiler.source import parameters_of, signature_of
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.translation.uses import Operation, classes_in
from konik.sdk.compiler.types import class_of
from konik.sdk.released_bytecode import names_in
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import MISSING, STRUCTS, is_record, library_of, record_of, validation_of


def can_build(kind: type, to: Translator) -> bool:
    """Whether this is a dataclass whose `__init__` the user has written, and whose fields that can assign."""
    members = dict(own_members(kind))
    initializer = members.get("__init__")
    if library_of(kind) != "dataclasses" or validation_of(kind) is not None or "__new__" in members:
        return False
    if inspect.isabstract(kind) or kind in STRUCTS:  # A struct has no place for the mark of a final record.
        return False
    return record_of(kind).is_changeable and isinstance(initializer, FunctionType) and is_users(initializer, to)


def construct(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> Computed:
    initializer = inspect.getattr_static(kind, "__init__")
    to.require_thread()
    fields: dict[str, tree.Expression] = {}
    for name, field in record_of(kind).fields.items():
        if field.default is MISSING and not is_assigned_by(kind, name) and not _is_left_to_base(kind, name):
            raise to.refuse(node, f"nothing assigns {kind.__name__}.{name}. Assign it in __init__")
        fields[name] = None if field.default is MISSING else to.code(Known(field.default), node)
    if shape_of(kind, Dialect.JSON).problem() is not None:
        to.module.unsendable_classes.add(kind)
    instance = to.save(Computed(tree.Restore(to.class_id(kind, node), fields, False), kind))
    given = Arguments([instance, *arguments.positional], arguments.keywords)
    inline(source_at(initializer, node, to), given, node, to)
    return Computed(to.code(instance, node), kind)


def _is_left_to_base(kind: type, field: str) -> bool:
    """Whether the `__init__` calls that of a base class which has the field."""
    calls_base = "__init__" in names_in(inspect.getattr_static(kind, "__init__").__code__)
    return calls_base and any(is_record(base) and field in record_of(base).fields for base in kind.__mro__[1:])


def base_call(node: ast.Call, to: Translator) -> Operand | None:
    """Translates `super().__init__(…)` in the `__init__` of a dataclass. None for any other call."""
    source = to.context.scope.source
    match node.func:
        case ast.Attribute(ast.Call(func=ast.Name(id="super"), args=[]), "__init__") if parameters_of(source.tree):
            instance = expression(ast.copy_location(ast.Name(parameters_of(source.tree)[0], ast.Load()), node), to)
        case _:
            return None
    kind = class_of(type_of(instance))
    chain = [base for base in kind.__mro__ if "__init__" in vars(base)] if is_record(kind) else []
    initializers = [vars(base)["__init__"] for base in chain]
    if source.function not in initializers:
        return None
    base = chain[initializers.index(source.function) + 1]
    if base is object:
        return None if node.args or node.keywords else NONE
    if isinstance(written := dict(own_members(base)).get("__init__"), FunctionType) and is_users(written, to):
        return inline(source_at(written, node, to), arguments_of(node, to, before=[instance]), node, to)
    if not is_record(base) or library_of(base) != "dataclasses" or init_vars(base):
        return None
    _run_generated(base, instance, saved(arguments_of(node, to), to), node, to)
    return NONE


def _run_generated(base: type, instance: Operand, arguments: Arguments, node: ast.AST, to: Translator) -> None:
    """Does what the `__init__` that dataclasses has generated for a base class does."""
    given = passed(bind(signature_of(base), arguments, node, to), base, arguments)
    owner = to.code(instance, node)
    for name, field in record_of(base).fields.items():
        if name not in given and field.default is MISSING and field.factory is None:
            continue
        code = to.code(given[name], node) if name in given else default_of(base, field, node, to)
        to.mutate(owner, code, node, name)
        to.hide(code, field.type, node, f"{base.__name__}.{name}")
        to.emit(tree.Assign(tree.Attribute(owner, name), code))
    if hasattr(base, "__post_init__"):
        hook = inspect.getattr_static(class_of(type_of(instance)), "__post_init__")
        to.discard(call_function(hook, Arguments([instance], {}), node, to))


def check_sent(to: Translator) -> None:
    """Refuses to send a record that its receiver could not build again."""
    steps = walker.find(to.bodies(), ir.Step) if to.module.unsendable_classes else []
    for step in steps:
        for argument in step.arguments:
            _, annotation = to.types.get(id(argument.code), (None, None))
            for kind in classes_in(annotation, Operation.DEEP_COPY):
                if kind in to.module.unsendable_classes:
                    problem = (
                        f"a {kind.__name__} cannot leave the workflow, because its __init__ does not take its fields"
                    )
                    raise step.refuse(f"{problem}. Replace that method with a class method, or send the fields")
