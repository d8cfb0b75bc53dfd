"""Builds a pydantic model whose validation needs Python in a step, which a worker runs.

Order(id=id, lines=lines)       step: Order.model_validate({"id": id, "lines": lines})

A run builds any other model itself. If that can meet a string which only pydantic can judge, the step follows:

Item(count=row["count"])        try:                    item = Item(count=row["count"])
                                except Unsupported:     step: Item.model_validate({"count": row["count"]})
"""

import ast
import typing
from collections.abc import Callable, Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, TypedDict
from uuid import UUID

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import Arguments, for_step
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.compiler.translation.operands import Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import Operation, classes_in
from konik.sdk.compiler.types import Annotation, class_of
from konik.sdk.language.validation import Construction, construction_task
from konik.sdk.values import schema
from konik.sdk.values.annotations import bare
from konik.sdk.values.records import is_record, library_of, record_of, validation_of

_UNDECLARED_MODULES = frozenset({"builtins", "collections", "datetime", "decimal", "uuid"})
"""Values of their classes reach a worker as they are, without a declared type."""

_PARSED = frozenset({int, float, Decimal, date, datetime, time, timedelta, UUID})


def can_build(kind: type) -> bool:
    """Whether a worker can build the model and return it unchanged.

    It would read the content of a `Stored` or `Sealed` argument, and store or seal it again. It sends no private
    attributes.
    """
    if library_of(kind) != "pydantic":
        return False
    return not schema.holds_envelope(kind) and schema.has_constant_private_defaults(kind)


def inside(annotation: Annotation) -> set[type]:
    """The models with validators that a value of this type can hold."""
    records = filter(is_record, classes_in(annotation, Operation.DEEP_COPY))
    return {kind for kind in records if library_of(kind) == "pydantic" and record_of(kind).validator}


def converts_dict(argument: Operand, wanted: Annotation) -> bool:
    """Whether pydantic has to make a model with validators from a dict in the argument, or from an untyped item."""
    if _is_untyped_item(argument):
        return bool(inside(wanted))
    given = type_of(argument)
    given_classes = set(classes_in(given, Operation.DEEP_COPY))
    if dict not in given_classes or dict in classes_in(wanted, Operation.COPY):
        return False
    return bool(inside(wanted)) and not inside(given)


def _is_untyped_item(argument: Operand) -> bool:
    match argument:
        case Computed(tree.Item() | tree.MethodCall(_, "get")):
            return type_of(argument) in (None, Any)
        case _:
            return False


def may_convert_text(given: Annotation, wanted: Annotation) -> bool:
    """Whether pydantic may have to parse a number, a time or a UUID from a string in a value of the `given` type."""
    is_parsed = not _PARSED.isdisjoint(classes_in(wanted, Operation.DEEP_COPY))
    return is_parsed and bare(given) != bare(wanted) and _may_hold_text(given)


def _may_hold_text(annotation: Annotation) -> bool:
    """A record counts as having none, because pydantic takes it as it is."""
    for kind in classes_in(annotation, Operation.COPY):
        if kind in (str, object):
            return True
    items = [each for each in typing.get_args(bare(annotation)) if each is not ...]
    if class_of(annotation) is dict:
        items = items[1:]
    return class_of(annotation) in (list, tuple, set, frozenset, dict) and any(map(_may_hold_text, items or [Any]))


def takes_conversion_step(kind: type, to: Translator) -> bool:
    """Whether `or_by_worker` can be used here."""
    if to.omissions.omits_conversion_steps or not to.context.may_add_steps:
        return False
    if getattr(kind, "__pydantic_root_model__", False):  # It takes no dict of keywords.
        return False
    return can_build(kind) or (validation_of(kind) is not None and not schema.holds_envelope(kind))


def or_by_worker(
    kind: type,
    given: dict[str, Operand],
    by_run: Callable[[dict[str, Operand]], Operand],
    by_worker: Callable[[dict[str, Operand]], Operand],
    node: ast.AST,
    to: Translator,
) -> Operand:
    """Builds the model in the run, and takes a step only for a conversion that the run does not know."""
    to.omissions.has_conversion_steps = True
    to.require_thread()
    saved = {name: to.save(operand) for name, operand in given.items()}
    model = to.temporary(kind)
    with to.collecting(may_add_steps=False) as attempt:
        to.assign(model, to.code(by_run(saved), node))
    to.emit(ir.Try(attempt, [ir.Handler(["Unsupported"], None, [tree.Assign(model, None)])]))
    with to.collecting(is_conditional=True) as step:
        to.assign(model, to.code(by_worker(saved), node))
    to.emit(ir.If(tree.Compare("is", model, None), step, []))
    return Computed(model, kind)


def from_row(
    kind: type,
    row: tree.Expression,
    named: Mapping[str, Operand],
    node: ast.AST,
    to: Translator,
    *,
    is_rare: bool = False,
) -> Operand:
    """For `Model(**row)`. `named` has the keywords that are written out."""
    fields = _types_by_keyword(kind)
    declared = {key: _object_or_data(wanted) for key, wanted in fields.items()}
    declared |= {name: _declared(type_of(value), fields.get(name)) for name, value in named.items()}
    return _step(kind, Computed(row), declared, node, to, is_rare)


def _types_by_keyword(kind: type) -> dict[str, Annotation]:
    return {key: field.type for field in record_of(kind).fields.values() for key in (field.name, field.argument)}


def from_keywords(
    kind: type, keywords: dict[str, Operand], node: ast.AST, to: Translator, *, is_rare: bool = False
) -> Operand:
    fields = _types_by_keyword(kind)
    declared = {name: _declared(type_of(value), fields.get(name)) for name, value in keywords.items()}
    data = tree.DictDisplay([tree.Pair(name, to.code(value, node)) for name, value in keywords.items()])
    return _step(kind, Computed(data), declared, node, to, is_rare)


def from_value(kind: type, value: Operand, node: ast.AST, to: Translator) -> Operand:
    return _step(kind, Computed(to.code(value, node)), _declared(type_of(value), None), node, to, is_rare=False)


def _declared(given: Annotation, wanted: Annotation) -> Annotation:
    """The type under which an argument travels. Plain data has none, so that only the model converts and checks it."""
    classes = set(classes_in(given, Operation.DEEP_COPY))
    if _needs_declaration(classes):
        return given
    may_be_objects = object in classes and dict not in classes
    return _object_or_data(wanted) if may_be_objects else Any


def _object_or_data(wanted: Annotation) -> Annotation:
    """The type for a value that may have the field's classes already, or be the data to make them from."""
    if not _needs_declaration(set(classes_in(wanted, Operation.DEEP_COPY))):
        return Any
    return Any | wanted  # In this order, the worker leaves plain data to the model.


def _needs_declaration(classes: set[type]) -> bool:
    return any(kind.__module__.partition(".")[0] not in _UNDECLARED_MODULES for kind in classes)


def _step(kind: type, data: Computed, declared: object, node: ast.AST, to: Translator, is_rare: bool) -> Operand:
    to.require_thread()
    task = _task(kind, declared, kind.__name__, to)
    task.is_rare &= is_rare
    return tasks.task_step(tasks.task_call(task, for_step(Arguments([data], {}), to), node, to), node, to)


def _task(kind: type, declared: Any, name: str, to: Translator) -> Construction:
    """`declared` is the type of the data, or a dict with the type of each keyword. Each has a task of its own."""
    if isinstance(declared, dict) and all(each is Any for each in declared.values()):  # pyright: ignore
        declared = Any
    annotation = TypedDict("Keywords", declared) if isinstance(declared, dict) else declared  # type: ignore[operator]
    task = construction_task(kind, annotation, to.name, name)
    task.key = (kind, declared)
    known = to.definitions.tasks.setdefault(task.name, task)
    if isinstance(known, Construction) and known.key == task.key:
        return known
    return _task(kind, declared, f"{name}-again", to)
