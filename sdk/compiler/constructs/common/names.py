"""Names, attributes and items: reading them, and assigning to them."""

import ast
import enum
import inspect
import logging
import os
import re
import types
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, get_args, get_origin, get_type_hints

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import metaclass_method
from konik.sdk.compiler.constructs.common import filled_collections, special_methods, stored_functions, tables
from konik.sdk.compiler.constructs.common.refusals import ONLY_LOG_CALLS, READS_ENVIRONMENT
from konik.sdk.compiler.source import parameters_of
from konik.sdk.compiler.translation import secret_constants
from konik.sdk.compiler.translation.envelopes import holds_envelope
from konik.sdk.compiler.translation.masking import EACH, Path, is_masked_whole
from konik.sdk.compiler.translation.module import content_type
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, type_of
from konik.sdk.compiler.translation.translator import IMPORT_IT, MODULE_STATE, MemberUse, Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import (
    IMMUTABLE,
    Annotation,
    class_of,
    common,
    element_of,
    functions_in,
    generic,
    hints_of,
    is_exception_class,
    item_of,
    unwrapped,
)
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.language.forms import Answer, CommentedAnswer
from konik.sdk.language.primitives import Failure, NotInTime
from konik.sdk.lazy_imports import imported
from konik.sdk.released_bytecode import names_in
from konik.sdk.source_files import Definition
from konik.sdk.values import schema
from konik.sdk.values.paths import PATHS
from konik.sdk.values.records import field_types, is_record, library_of, record_of


@expression.register
def _(node: ast.Name, to: Translator) -> Operand:
    scope = to.context.scope.owner_of(node.id)
    if scope is None:
        outside = to.context.scope.source.outside
        if node.id not in outside:
            raise to.refuse(node, f"name {node.id!r} is not defined. Define it, or import it")
        with to.inspecting(node, "Install the module, or use it in a @task"):
            value = imported(outside[node.id])
        secret_constants.check_name(node.id, value, node, to)
        return special_methods.not_implemented(to) if value is NotImplemented else Known(value)
    if node.id in scope.expired:
        raise to.refuse(node, scope.expired[node.id])
    found = scope.names.get(node.id)
    if isinstance(found, Known):
        return found
    variable = scope.variable(node.id)
    to.access(variable, node)
    if functions_in(variable.type):
        stored_functions.on_read(variable, to)
    return Computed(variable, variable.type)


@expression.register
def _(node: ast.Attribute, to: Translator) -> Operand:
    owner = expression(node.value, to)
    return stored_functions.bound_method(owner, node, to) or attribute(owner, node.attr, node, to)


def attribute(owner: Operand, name: str, node: ast.AST, to: Translator) -> Operand:
    # Each process has its own log level, and would make another version.
    if isinstance(owner, Known) and isinstance(owner.value, logging.Logger | logging.Handler) and name == "level":
        raise to.refuse(node, f"Reading a log level {ONLY_LOG_CALLS}")
    # The compiler would read such a property once, and every run would get that value.
    if isinstance(owner, Known) and _varies(owner.value, name) and to.module.is_data(owner.value):
        owner = Computed(to.code(owner, node), type_of(owner))
    if isinstance(owner, Known):
        secret_constants.check_attribute(owner.value, name, node, to)
        with to.inspecting(node):
            return Known(getattr(owner.value, name))
    if name == "__name__" and (own_name := tables.own_name(owner, to)) is not None:
        return own_name
    tables.refuse_member(owner, name, node, to)
    if name == "answers" and to.definitions.votes and class_of(owner.type) in NotInTime.__mro__:
        return Computed(tree.Attribute(to.code(owner, node), name), common(to.definitions.votes))
    to.members.append(MemberUse(name, owner.type, None, node, to.context.scope.source))
    code, annotation = tree.Attribute(to.code(owner, node), name), _attribute_type(class_of(owner.type), name, to)
    if class_of(owner.type) in (Answer, CommentedAnswer) and name == "value":
        annotation = next(iter(get_args(unwrapped(owner.type))), None)
    is_field = is_record(kind := class_of(owner.type)) and name in record_of(kind).fields
    if is_field and get_args(record := unwrapped(owner.type)) and holds_envelope(applied := field_types(record)[name]):
        annotation = applied  # The type argument of a generic record has the markers.
    # A field's own annotation then decides its mask, so one masked field does not mask the record's other fields.
    if is_field and isinstance(owner.code, ir.Variable | ir.Sensitivity) and not is_masked_whole(owner.type):
        return Computed(ir.Sensitivity(code, schema.is_masked(annotation)), annotation)
    return Computed(code, annotation)


_CLOCKS = frozenset({"now", "utcnow", "today"})


def _varies(owner: object, name: str) -> bool:
    """Whether this is a property that reads a clock or a random number, so that a run must call it."""
    member = inspect.getattr_static(type(owner), name, None)
    if not isinstance(member, property) or not inspect.isfunction(member.fget) or not is_record(type(owner)):
        return False
    try:
        first, second = getattr(owner, name), getattr(owner, name)
        is_changing = isinstance(first, IMMUTABLE) and first != second
    except Exception:  # Reading it once more reports that.
        return False
    return is_changing or not _CLOCKS.isdisjoint(names_in(member.fget.__code__))


def _attribute_type(kind: type[object] | None, name: str, to: Translator) -> Annotation:
    if kind is None:
        return None
    if issubclass(kind, Failure) and name == "content":
        return content_type(kind)
    if is_record(kind) and name in record_of(kind).fields:
        return record_of(kind).fields[name].type
    if kind in PATHS:
        return {"parent": kind, "name": str, "stem": str, "suffix": str}.get(name)
    member = inspect.getattr_static(kind, name, None)
    if isinstance(member, property):
        return hints_of(member.fget).get("return")
    if kind not in to.module.plain_classes:
        return None
    if (with_functions := stored_functions.attribute_type(kind, name, to)) is not None:
        stored_functions.read_attribute(kind, name, to)
        return with_functions
    # An attribute can change in code that is translated later. A call of a plain class's method checks the class.
    assigned = common(to.module.attribute_types[kind, name])
    inferred = assigned if class_of(assigned) in to.module.plain_classes else None
    return hints_of(kind).get(name) or to.module.attribute_hints.get((kind, name), inferred)


_MASKS: Final = frozenset({"Masked", "Secret", "SecretStr", "SecretBytes", "masked"})


def evaluate(annotation: ast.expr, to: Translator) -> Annotation:
    """The type that an annotation names, also if parts of it are quoted. None for a plain `Final`."""
    outside = dict(to.context.scope.source.outside)
    holder = type("Holder", (), {"__annotations__": {"it": ast.unparse(annotation)}})
    try:
        found: Any = get_type_hints(holder, outside, outside, include_extras=True)["it"]
    except NameError as error:
        # Python never evaluates a local annotation, so it may name what only type checkers import.
        if not _may_mask(annotation, outside):
            return None
        raise to.refuse(annotation, f"the annotation of a masked value cannot be read: {error}. {IMPORT_IT}") from error
    except Exception as error:  # An annotation can be any expression.
        raise to.refuse(annotation, f"the annotation cannot be read: {error}. {IMPORT_IT}") from error
    if found is Final:
        return None
    return get_args(found)[0] if get_origin(found) is Final else found


def _may_mask(annotation: ast.expr, outside: dict[str, Any]) -> bool:
    """Whether a part of an annotation that cannot be evaluated is a mask, which must not be ignored."""
    words = re.findall(r"\w+", ast.unparse(annotation))
    named = (outside[word] for word in words if word in outside)
    return not _MASKS.isdisjoint(words) or any(map(is_masked_whole, named))


def nested_hints(syntax: Definition, to: Translator) -> dict[str, Annotation]:
    """Like `hints_of`, for a function that is defined in the current scope."""
    written = {
        each.arg: each.annotation for each in (*syntax.args.posonlyargs, *syntax.args.args, *syntax.args.kwonlyargs)
    }
    hints: dict[str, Annotation] = {}
    for name, annotation in (written | {"return": getattr(syntax, "returns", None)}).items():
        if annotation is not None:
            with suppress(WorkflowSyntaxError):
                hints[name] = evaluate(annotation, to)
    return hints


@expression.register
def _(node: ast.Subscript, to: Translator) -> Operand:
    owner, index = subscript(node, to)
    if isinstance(owner, Known) and owner.value is os.environ:
        raise to.refuse(node, f"{ast.unparse(node)} {READS_ENVIRONMENT}")
    if isinstance(owner, Known) and isinstance(index, Known):
        with to.inspecting(node), suppress(LookupError, TypeError):  # The run raises these, if it gets here.
            return Known(owner.value[index.value])  # type: ignore[index]
    if isinstance(owner, Known) and isinstance(owner.value, enum.EnumType):
        refuse_metaclass(owner.value, "__getitem__", node, to)
        return Computed(tree.Item(tree.ClassObject(to.class_id(owner.value, node)), to.code(index, node)), owner.value)
    if (own := special_methods.item(owner, index, node, to)) is not None:
        return own
    owner, is_slice = tables.as_value(owner, node, to), isinstance(node.slice, ast.Slice)
    kind = type_of(owner) if is_slice else item_of(type_of(owner), index.value if isinstance(index, Known) else None)
    container, key = to.code(owner, node.value), to.code(index, node.slice)
    if not is_slice:
        to.use(Operation.HASH, node, type_of(index), operands=[container, key])
    return Computed(tree.Item(container, key), kind)


def refuse_metaclass(kind: type, method: str, node: ast.AST, to: Translator) -> None:
    if metaclass_method(kind, method) is not None:
        message = f"{type(kind).__name__} has its own {method}, which a workflow cannot run. Move this into a @task"
        raise to.refuse(node, message)


def subscript(node: ast.Subscript, to: Translator) -> tuple[Operand, Operand]:
    """The container and the index."""
    if not isinstance(node.slice, ast.Slice):
        owner, index = to.operands([node.value, node.slice])
        return owner, index
    bounds = (node.slice.lower, node.slice.upper, node.slice.step)
    owner, *given = to.operands([node.value, *filter(None, bounds)])
    return owner, Computed(tree.SliceIndex(*(to.code(given.pop(0) if each else NONE, node) for each in bounds)))


# Targets


def target(
    node: ast.expr, given: tree.Expression, annotation: Annotation, to: Translator, path: Path | None = None
) -> tree.Assignable:
    """The target of an assignment that receives a value of the annotation's type: `given`, or a part of it."""
    match node:
        case ast.Name():
            return to.bind(assigned(node.id, annotation, node, to), given, replaces=True, path=path)
        case ast.Tuple(elts=parts) | ast.List(elts=parts):
            pairs = enumerate(zip(parts, item_paths(parts, path), strict=True))
            return tree.Unpack([target(part, given, item_of(annotation, x), to, inner) for x, (part, inner) in pairs])
        case ast.Starred():
            return tree.StarTarget(target(node.value, given, list, to))
        case ast.Attribute():
            owner = expression(node.value, to)
            if (kind := class_of(type_of(owner))) in to.module.plain_classes:
                stored_functions.on_assignment(kind, node.attr, annotation, node, to)
            return part_target(node, owner, None, given, to)
        case ast.Subscript():
            owner, index = subscript(node, to)
            stored_functions.require_changeable(node.value, owner, to)
            is_list = class_of(type_of(owner)) is list
            added = generic(list, annotation) if is_list else generic(dict, type_of(index) or object, annotation)
            stored_functions.on_addition(node.value, added, to)
            filled_collections.on_addition(node.value, added, to)
            return part_target(node, owner, index, given, to)
        case _:
            raise AssertionError(f"{ast.dump(node)} is no target")


def item_paths(targets: Sequence[ast.expr], path: Path | None) -> list[Path | None]:
    """The path of the item that each target of an unpacking gets."""
    if path is None or any(isinstance(each, ast.Starred) for each in targets):
        return [None] * len(targets)
    return [(*path, index) for index in range(len(targets))]


def part_target(
    node: ast.expr, owner: Operand, index: Operand | None, given: tree.Expression, to: Translator
) -> tree.Item | tree.Attribute | tree.OwnAttribute:
    """An attribute or item as a target."""
    if isinstance(owner, Known):
        raise to.refuse(node, MODULE_STATE)
    if index is not None:
        key = to.code(index, node)
        to.mutate(owner.code, [key, given], node)
        if not isinstance(getattr(node, "slice", None), ast.Slice):
            to.use(Operation.HASH, node, type_of(index))
        item = tree.Item(owner.code, key)
        to.item_owners[id(item)] = item, owner
        return item
    assert isinstance(node, ast.Attribute)
    if _is_initialized(node, to):
        to.mutate(owner.code, given, node)
        return tree.OwnAttribute(owner.code, node.attr)
    kind = class_of(owner.type)
    if is_exception_class(kind):
        raise to.refuse(node, "only __init__ can set an attribute of an exception. Raise a new one")
    if is_record(kind) and not record_of(kind).is_changeable:
        if not record_of(kind).is_frozen:
            raise to.refuse(node, f"{kind.__name__} validates assignments, which a workflow cannot. Assign in a @task")
        copier = "model_copy(update=…)" if library_of(kind) == "pydantic" else "dataclasses.replace()"
        raise to.refuse(node, f"{kind.__name__} is frozen. Make a changed copy with {copier}")
    is_users_class = is_record(kind) or kind in to.module.plain_classes
    if is_users_class and isinstance(inspect.getattr_static(kind, node.attr, None), property):
        raise to.refuse(node, "property setters are not supported. Call a method, or assign to the field")
    to.members.append(MemberUse(node.attr, owner.type, None, node, to.context.scope.source))
    to.mutate(owner.code, given, node, node.attr)
    if is_record(kind):
        to.hide(given, _attribute_type(kind, node.attr, to), node, f"{kind.__name__}.{node.attr}")
    to.use(Operation.ASSIGNMENT, node, owner.type)
    return tree.Attribute(owner.code, node.attr)


def _is_initialized(node: ast.Attribute, to: Translator) -> bool:
    """Whether the target is `self.name` in the `__init__` of an exception. Refuses a name with a special meaning."""
    source, name = to.context.scope.source, node.attr
    kind = to.module.initializers.get(source.function)
    if kind is None or not isinstance(node.value, ast.Name) or node.value.id != parameters_of(source.tree)[0]:
        return False
    member = inspect.getattr_static(kind, name, None)
    # A name in `__slots__` is a data descriptor too, but it stores its value like a plain attribute.
    is_slot = isinstance(member, types.MemberDescriptorType) and member.__objclass__.__module__ != "builtins"
    is_reported = issubclass(kind, Failure) and name in ("name", "message", "content")
    if is_reported or name.startswith("__") or (inspect.isdatadescriptor(member) and not is_slot):
        raise to.refuse(
            node, f"{kind.__name__}.{name} is not a plain attribute, so a workflow cannot set it. Use another name"
        )
    return True


def assigned(name: str, annotation: Annotation, node: ast.AST, to: Translator) -> ir.Variable:
    """The variable of a name that is being assigned."""
    scope = to.context.scope.owner_of(name)
    if scope is None:
        raise to.refuse(node, MODULE_STATE)
    # The compiler resolves such a name, so it could not tell which meaning the name has after this assignment.
    known = scope.names.get(name)
    if isinstance(known, Known) and (to.context.is_conditional or scope is not to.context.scope):
        stored_functions.require_variable(name, known, to)
        raise to.refuse(node, one_meaning(name))
    scope.expired.pop(name, None)
    variable = scope.variable(name)
    if functions_in(annotation):
        stored_functions.widen(variable, annotation, node, to)
    elif not variable.is_annotated:
        variable.assigned_types.append(annotation)
        variable.type = common(variable.assigned_types)
    to.access(variable, node, is_change=True)
    return variable


def declare(variable: ir.Variable, annotation: Annotation, to: Translator, function: str = "") -> None:
    """`function` has the variable. By default it is the helper that is being translated, if any."""
    if not functions_in(variable.type):  # No annotation names the functions, and a call needs them.
        variable.type = annotation
        variable.is_annotated = True
    if schema.is_masked(annotation):
        to.masking.declared.add(variable)
        if is_masked_whole(annotation) or not is_record(class_of(annotation)):
            function = function or "".join(getattr(each.tree, "name", "") for each in to.context.calls[1:][-1:])
            to.masking.names[variable] = f"{function}.{variable.name.rpartition('.')[2]}".lstrip(".")


def declare_attribute(owner: Operand, name: str, annotation: ast.expr, to: Translator) -> None:
    """Records the annotation of an assignment to an attribute, if its owner has a plain class."""
    if (kind := class_of(type_of(owner))) not in to.module.plain_classes:
        return
    to.module.attribute_hints[kind, name] = hint = evaluate(annotation, to)
    refuse_masked_attribute(kind, name, hint, annotation, to)


def refuse_masked_attribute(kind: type, name: str, annotation: Annotation, node: ast.AST, to: Translator) -> None:
    if is_masked_whole(annotation):
        problem = f"the mask on {kind.__name__}.{name} has no effect, because the class declares no fields"
        raise to.refuse(node, f"{problem}. Remove the annotation, and mask the value where it comes from")


def one_meaning(name: str) -> str:
    return (
        f"{name!r} names an object that a run cannot store, so it must not depend on the run. Instead of assigning it, "
        "use the object in each branch of the `if`"
    )


def loop_target(
    node: ast.expr, iterable: Operand, code: tree.Expression, to: Translator, path: Path = (EACH,)
) -> tree.Assignable:
    """`code` is the iterable, or with an empty `path` one item of it."""
    annotation = type_of(tables.as_value(iterable, node, to))
    hint = iterable.value if isinstance(iterable, Known) and isinstance(iterable.value, enum.EnumType) else None
    message = "the target of a loop cannot contain a step. Assign in the loop's body"
    return to.pure(node, lambda: target(node, code, hint or element_of(annotation), to, path), message)


def iterable_code(operand: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    """Like `Translator.code`, where an enum class stands for its members, and a table of functions is a value."""
    if isinstance(operand, Known) and isinstance(operand.value, enum.EnumType):
        refuse_metaclass(operand.value, "__iter__", node, to)
        return tree.ClassObject(to.class_id(operand.value, node))
    return to.code(tables.as_value(operand, node, to), node)
