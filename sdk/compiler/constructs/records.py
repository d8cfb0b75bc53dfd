"""Calls of the user's classes: building a record, and looking up the member of an enum."""

import ast
import enum
from collections.abc import Callable
from datetime import date, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any
from uuid import UUID

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.arguments import Arguments, bind
from konik.sdk.compiler.constructs.functions import call_function
from konik.sdk.compiler.ir import Code
from konik.sdk.compiler.module import own_members
from konik.sdk.compiler.operands import Computed, Known, Operand, maker_of
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translator import Translator
from konik.sdk.errors import WorkflowError
from konik.sdk.values import schema
from konik.sdk.values.narrowing import class_of, is_dict
from konik.sdk.values.records import MISSING, Field, Validation, is_record, library_of, record_of, validation_of

_POST_INIT = ("__post_init__", "__attrs_post_init__")
_CUSTOM_CONSTRUCTION = frozenset({"__init__", "__new__", "__attrs_pre_init__", "model_post_init"})


def lookup(kind: enum.EnumType, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    if len(arguments.positional) != 1 or arguments.keywords:
        raise to.refuse(node, f"{kind.__name__}() takes one value")
    if "_missing_" in dict(own_members(kind)) and not isinstance(arguments.positional[0], Known):
        raise to.refuse(
            node, f"{kind.__name__} has a _missing_ method, which a workflow cannot run. Call it in a @task"
        )
    if "_missing_" in dict(own_members(kind)):
        return fold(kind, arguments, node, to)
    return Computed(["lookup", to.class_id(kind, node), to.code(arguments.positional[0], node)], kind)


def construct(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    record, members = record_of(kind), dict(own_members(kind))
    make = _maker(kind, arguments)
    if make is None and not members.keys() & _CUSTOM_CONSTRUCTION and (validation := validation_of(kind)) is not None:
        return _pydantic_dataclass(kind, validation, arguments, node, to)
    if record.validator not in (None, *_POST_INIT) or members.keys() & _CUSTOM_CONSTRUCTION:
        problem = f"{kind.__name__}() runs {record.validator or 'its own constructor'}, which a workflow cannot run"
        return _built_now(make, kind, to.refuse(node, f"{problem}. Build it in a @task"), node, to)
    if (argument := _init_var(kind)) is not None:
        problem = f"{kind.__name__}.{argument} is an InitVar, which is not supported"
        return _built_now(make, kind, to.refuse(node, f"{problem}. Build it in a @task"), node, to)
    given = _given(kind, arguments, node, to)
    if make is not None and library_of(kind) == "pydantic" and _needs_pydantic(make, given):
        return _built_now(make, kind, to.refuse(node, f"only a @task can build this {kind.__name__}"), node, to)
    for name, operand in given.items():
        if library_of(kind) != "pydantic":  # pydantic converts
            to.check_type(operand, record.fields[name].type, node, f"{kind.__name__}.{name}")
    first, codes = _in_field_order(kind, given, node, to)
    id = to.class_id(kind, node)
    for field, described in zip(record.fields.values(), to.module.classes[id]["fields"], strict=True):
        is_filled_by_codec = library_of(kind) == "pydantic" and "default" in described  # which does not validate it
        if field.name not in codes and not is_filled_by_codec:
            codes[field.name] = _default(field, node, to)
    made: Code = ["new", id, {name: codes[name] for name in record.fields if name in codes}]
    for name in members.keys() & _POST_INIT:
        instance = to.local(kind)
        hook = partial(_run, members[name], Computed(instance, kind), node, to)
        uses, steps = len(to.members), to.steps
        try:
            first += [to.let(instance, made), to.pure(node, hook, f"{name} has steps. Call them in the workflow")]
        except WorkflowError as refusal:
            del to.members[uses:]
            return _built_now(make if to.steps == steps else None, kind, refusal, node, to)
        made = instance
    return Computed(ir.last_of(*first, made), kind, make)


def _in_field_order(
    kind: type, given: dict[str, Operand], node: ast.AST, to: Translator
) -> tuple[list[Code], dict[str, Code]]:
    """The code of each given field, and what must precede them if the call evaluates them in another order."""
    codes = {name: to.code(each, node) for name, each in given.items()}
    first: list[Code] = []
    if list(codes) != [name for name in record_of(kind).fields if name in codes]:
        for name in [name for name, each in given.items() if isinstance(each, Computed)]:
            first.append(to.let(saved := to.local(), codes[name]))
            codes[name] = saved
    return first, codes


def _pydantic_dataclass(
    kind: type, validation: Validation, arguments: Arguments, node: ast.AST, to: Translator
) -> Computed:
    """A run converts and checks its fields. It cannot run validators, but the worker that receives the object does."""
    problem = f"{kind.__name__}() runs {validation.validator}, which a workflow cannot run"
    if validation.validator is not None and node not in to.context.task_arguments:
        raise to.refuse(node, f"{problem}. Build it directly as the argument of a @task, or inside one")
    given = _given(kind, arguments, node, to)
    first, codes = _in_field_order(kind, given, node, to)
    for name, field in validation.fields.items():
        if name in given:
            continue
        if field.is_required:
            raise to.refuse(node, f"{kind.__name__} needs a value for {name!r}")
        if name in validation.field_validators:  # pydantic skips a default, but the worker cannot tell that it is one
            raise to.refuse(node, f"{problem}. Pass a value for {name!r}, or build it in a @task")
        codes[name] = _default(field, node, to)
    id, fields = to.class_id(kind, node), {name: codes[name] for name in validation.fields}
    if validation.validator is not None:
        to.unvalidated.append(kind)
        return Computed(ir.last_of(*first, ["new", id, fields]), kind, is_unvalidated=True)
    types = {
        name: schema.describe_validated(field.type, validation.is_strict, to.module.class_id)
        if name in given
        else "any"
        for name, field in validation.fields.items()
    }
    return Computed(ir.last_of(*first, ["validate", id, fields, types]), kind)


def _run(hook: Any, instance: Operand, node: ast.AST, to: Translator) -> Code:
    return to.code(call_function(hook, Arguments([instance], {}), node, to), node)


def _init_var(kind: type) -> str | None:
    """Names an argument of the constructor that is no field."""
    if library_of(kind) == "pydantic":
        return None
    arguments = {each.argument for each in record_of(kind).fields.values() if each.is_given}
    return min(signature_of(kind).parameters.keys() - arguments, default=None)


def _given(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> dict[str, Operand]:
    """The operand of each field that the call passes, by the field's name, in the order of evaluation."""
    fields = [each for each in record_of(kind).fields.values() if each.is_given]
    if library_of(kind) == "pydantic":
        return _given_to_model(kind, fields, arguments, node, to)
    signature = signature_of(kind)
    by_argument = {each.argument: each.name for each in fields}
    bound = bind(signature, arguments, node, to)
    passed = signature.bind(*arguments.positional, **arguments.keywords).arguments
    return {by_argument[name]: each for name, each in bound.items() if name in passed}


def _given_to_model(
    kind: Any, fields: list[Field], arguments: Arguments, node: ast.AST, to: Translator
) -> dict[str, Operand]:
    by_keyword = {each.argument: each.name for each in fields}
    if kind.model_config.get("populate_by_name") or kind.model_config.get("validate_by_name"):
        by_keyword |= {each.name: each.name for each in fields}
    if arguments.positional and by_keyword.keys() == {"root"}:
        arguments = Arguments(arguments.positional[1:], {"root": arguments.positional[0], **arguments.keywords})
    if arguments.positional:
        raise to.refuse(node, f"{kind.__name__} takes keyword arguments only")
    for keyword in arguments.keywords.keys() - by_keyword.keys():
        raise to.refuse(node, f"{kind.__name__} has no argument {keyword!r}. It takes {', '.join(by_keyword)}")
    given = {by_keyword[keyword]: each for keyword, each in arguments.keywords.items()}
    if missing := [each.name for each in fields if each.is_required and each.name not in given]:
        raise to.refuse(node, f"{kind.__name__} needs a value for {missing[0]!r}")
    return given


def _default(field: Field, node: ast.AST, to: Translator) -> Code:
    if field.factory is not None:
        return to.call(field.factory, node)
    return None if field.default is MISSING else to.code(Known(field.default), node)  # __post_init__ sets the former


# Building a record at compile time


def _maker(kind: type, arguments: Arguments) -> Callable[[], object] | None:
    """Calls the class, if its arguments and the defaults that it uses are the same in every run."""
    count, names = len(arguments.positional), list(arguments.keywords)
    fields = (validation_of(kind) or record_of(kind)).fields.values()
    passed = {*names, *[each.argument for each in fields if each.is_given][:count]}
    if not all(each.factory is None or each.argument in passed or schema.has_constant_default(each) for each in fields):
        return None
    return maker_of(arguments, lambda given: kind(*given[:count], **dict(zip(names, given[count:], strict=True))))


def _built_now(
    make: Callable[[], object] | None, kind: type, refusal: WorkflowError, node: ast.AST, to: Translator
) -> Computed:
    """Runs a constructor that a run cannot, or raises the refusal if its result may differ between runs."""
    if make is None:
        raise refusal
    code, again = (to.code(fold(make, Arguments([], {}), node, to), node) for _ in range(2))
    if code != again:  # It reads a clock, for example.
        raise refusal
    return Computed(list(code), kind, make)  # a new object, not the module's


def _needs_pydantic(make: Callable[[], object], given: dict[str, Operand]) -> bool:
    """Whether pydantic converts an argument in a way that runs do not know."""
    arguments = maker_of(given.values(), lambda values: dict(zip(given, values, strict=True)))
    assert arguments is not None, "the model has a maker, so its arguments have one"
    try:
        return not _is_common_conversion(arguments(), make())
    except Exception:
        return False  # the run raises it, if it gets here


def _is_common_conversion(given: Any, made: Any) -> bool:
    """An estimate of what `statemachine/programs/codec/models.py` converts."""
    kind = class_of(made)
    if is_dict(given) and is_record(kind):
        record = record_of(kind)
        is_plain = library_of(kind) == "pydantic" and record.validator is None and given.keys() <= record.fields.keys()
        return is_plain and all(_is_common_conversion(item, getattr(made, name)) for name, item in given.items())
    if is_dict(given) and is_dict(made):
        return all(map(_is_common_conversion, given.values(), made.values()))
    if class_of(given) in (list, tuple) and kind in (list, tuple):
        return all(map(_is_common_conversion, given, made))
    if kind is class_of(given) or kind.__name__ in ("SecretStr", "SecretBytes"):
        return True
    if issubclass(kind, date | time | timedelta | UUID):
        return isinstance(given, str)
    return kind in (bool, int, float, Decimal, str, bytes, list, tuple, set, frozenset) or issubclass(kind, enum.Enum)


def fold(function: Callable[..., Any], arguments: Arguments, node: ast.AST, to: Translator) -> Known:
    """Calls a function without effects at compile time. All arguments are known."""
    values: Any = arguments
    try:
        return Known(
            function(*(each.value for each in values.positional), **{k: v.value for k, v in values.keywords.items()})
        )
    except Exception as error:
        raise to.refuse(node, f"{type(error).__name__}: {error}") from error
