"""Calls of the user's classes: building a record, and looking up the member of an enum."""

import ast
import enum
import sys
from collections.abc import Callable, Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any
from uuid import UUID

from konik.api.programs import tree, walker
from konik.api.programs.tree import Expression
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import POST_INIT, config_of, differences, init_vars
from konik.sdk.compiler.constructs.common.arguments import Arguments, bind
from konik.sdk.compiler.constructs.common.functions import call_function
from konik.sdk.compiler.constructs.common.names import refuse_metaclass
from konik.sdk.compiler.constructs.common.refusals import READS_ENVIRONMENT
from konik.sdk.compiler.constructs.python import own_constructors, validated_models
from konik.sdk.compiler.constructs.python.options import add_default, default_of
from konik.sdk.compiler.constructs.steps.tasks import passed
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translation import environment
from konik.sdk.compiler.translation.envelopes import mismatch
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, maker_of, type_of
from konik.sdk.compiler.translation.translator import NeedsInlining, Translator
from konik.sdk.compiler.translation.uses import Operation, classes_in
from konik.sdk.compiler.types import class_of as annotated_class
from konik.sdk.errors import WorkflowError
from konik.sdk.values import schema
from konik.sdk.values.annotations import constraints_of
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.models import ModelShape
from konik.sdk.values.codec.shape import Dialect
from konik.sdk.values.narrowing import class_of, is_dict
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import MISSING, Field, Validation, is_record, library_of, record_of, validation_of

CUSTOM_CONSTRUCTION = frozenset({"__init__", "__new__", "__attrs_pre_init__", "model_post_init"})


def lookup(kind: enum.EnumType, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    if len(arguments.positional) != 1 or arguments.keywords:
        raise to.refuse(node, f"{kind.__name__}() takes one value. Write {kind.__name__}(value)")
    refuse_metaclass(kind, "__call__", node, to)
    (given,) = arguments.positional
    if "_missing_" not in dict(own_members(kind)):
        return Computed(tree.MemberByValue(to.class_id(kind, node), to.code(given, node)), kind)
    if not isinstance(given, Known):
        raise to.refuse(
            node, f"{kind.__name__} has a _missing_ method, which a workflow cannot run. Call it in a @task"
        )
    with to.inspecting(node):
        return Known(kind(given.value))


def construct(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    record, members = record_of(kind), dict(own_members(kind))
    make = _maker(kind, arguments)
    if make is None and _may_need_conversion(kind, arguments, node, to):
        return _or_by_worker(kind, arguments, node, to)
    to.use(Operation.CONSTRUCTION, node, kind)
    for each in differences(kind):
        if Operation.CONSTRUCTION in each.operations and not members.keys() & CUSTOM_CONSTRUCTION:
            problem = f"a workflow cannot build a {kind.__name__}, because workflows do not support {each.cause}"
            return _built_now(make, kind, to.refuse(node, f"{problem}. Build it in a @task"), node, to)
    if make is None and not members.keys() & CUSTOM_CONSTRUCTION and (validation := validation_of(kind)) is not None:
        return _pydantic_dataclass(kind, validation, arguments, node, to)
    if make is None and own_constructors.can_build(kind, to):
        check_envelopes(kind, {}, node, to)
        return own_constructors.construct(kind, arguments, node, to)
    if record.validator not in (None, *POST_INIT) or members.keys() & CUSTOM_CONSTRUCTION:
        if make is None and validated_models.can_build(kind) and not arguments.positional:
            return validated_models.from_keywords(kind, arguments.keywords, node, to)
        problem = f"{kind.__name__}() runs {record.validator or 'its own constructor'}, which a workflow cannot run"
        return _built_now(make, kind, to.refuse(node, f"{problem}. Build it in a @task"), node, to)
    if library_of(kind) != "pydantic" and (unstored := init_vars(kind)):
        problem = f"{kind.__name__}.{unstored[0]} is an InitVar, which is not supported"
        return _built_now(make, kind, to.refuse(node, f"{problem}. Build it in a @task"), node, to)
    given = _given(kind, arguments, node, to)
    check_envelopes(kind, given, node, to)
    if make is None and validated_models.can_build(kind) and not arguments.positional:
        if any(validated_models.converts_dict(each, record.fields[name].type) for name, each in given.items()):
            return validated_models.from_keywords(kind, arguments.keywords, node, to)
    if make is not None and library_of(kind) == "pydantic" and _needs_pydantic(make, given):
        return _built_now(make, kind, to.refuse(node, f"only a @task can build this {kind.__name__}"), node, to)
    for name, operand in given.items():
        if library_of(kind) != "pydantic":  # pydantic converts
            to.check_type(operand, record.fields[name].type, node, f"{kind.__name__}.{name}")
        elif (misfit := conversion_problem(operand, record.fields[name])) is not None:
            return _built_now(make, kind, to.refuse(node, f"{misfit}. Build it first, or in a @task"), node, to)
        elif _has_arbitrary_type(kind, name):
            problem = f"a workflow cannot set {kind.__name__}.{name}, because its type has no JSON form"
            advice = f"Give the field a plain type, such as str for an error, or make {kind.__name__} a dataclass"
            raise to.refuse(node, f"{problem}. {advice}")
    first, codes = _in_field_order(kind, given, node, to)
    id = to.class_id(kind, node)
    for field, described in zip(record.fields.values(), to.module.classes[id]["fields"], strict=True):
        if field.name in codes:
            continue
        if library_of(kind) == "pydantic":
            codes |= model_default(kind, field, described, node, to)
        else:  # Without a default, __post_init__ sets the field.
            is_unset = field.default is MISSING and field.factory is None
            codes[field.name] = None if is_unset else default_of(kind, field, node, to)
    fields = {name: codes[name] for name in record.fields if name in codes}
    made: Expression = tree.New(id, to.module.with_unset(fields, given) if library_of(kind) == "pydantic" else fields)
    for name in members.keys() & POST_INIT:
        instance = to.local(kind)
        hook = partial(_run, members[name], Computed(instance, kind), node, to)
        uses, steps = len(to.members), to.steps
        message = f"{name} calls a task or waits. Do that in the workflow, before you build the object"
        try:
            first += [to.let(instance, made), to.pure(node, hook, message)]
        except WorkflowError as refusal:
            del to.members[uses:]
            return _built_now(make if to.steps == steps else None, kind, refusal, node, to)
        made = instance
    return Computed(ir.last_of(*first, made), kind, make)


def _may_need_conversion(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> bool:
    """Whether a run builds this object of pydantic itself, and may meet a string that it cannot convert."""
    if not validated_models.takes_conversion_step(kind, to):
        return False
    if (validation_of(kind) or record_of(kind)).validator or (library_of(kind) == "pydantic" and arguments.positional):
        return False
    fields = record_of(kind).fields
    given = _given(kind, arguments, node, to)
    if any(validated_models.converts_dict(operand, fields[name].type) for name, operand in given.items()):
        return False
    return any(
        validated_models.may_convert_text(type_of(operand), fields[name].type) for name, operand in given.items()
    )


def _or_by_worker(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> Operand:
    keywords = dict(zip(signature_of(kind).parameters, arguments.positional, strict=False)) | arguments.keywords
    return validated_models.or_by_worker(
        kind,
        keywords,
        lambda saved: construct(kind, Arguments([], saved), node, to),
        lambda saved: validated_models.from_keywords(kind, saved, node, to, is_rare=True),
        node,
        to,
    )


def _has_arbitrary_type(model: type, name: str) -> bool:
    """Whether the field needs pydantic's `arbitrary_types_allowed`. A run cannot check any value for it."""
    shape = shape_of(model, Dialect.JSON)
    slots = shape.slots.values() if isinstance(shape, ModelShape) else ()
    return any(field.name == name and isinstance(inner, Delegated) and inner.problem() for field, inner in slots)


def check_envelopes(kind: type, given: Mapping[str, Operand], node: ast.AST, to: Translator) -> None:
    """A `Stored` or `Sealed` field needs a value that has arrived as such. Neither a default nor pydantic makes one."""
    for name, field in record_of(kind).fields.items():
        if name in given:
            if (problem := mismatch(type_of(given[name]), field.type)) is not None:
                raise to.refuse(node, f"{kind.__name__}.{name} {problem}")
            continue
        has_content = field.default is not MISSING and schema.has_content(field.default, field.type)
        if has_content or schema.has_sealed_default(field):
            raise to.refuse(
                node,
                f"{kind.__name__}.{name} is Stored or Sealed, and a workflow cannot store or seal its default. Pass "
                "a value that a @task has returned",
            )


def model_default(
    kind: Any, field: Field, described: dict[str, Any], node: ast.AST, to: Translator
) -> dict[str, Expression]:
    """The argument for a field that the call leaves out, if any. A run validates arguments, and no defaults."""
    if kind.model_fields[field.name].validate_default:
        return {field.name: default_of(kind, field, node, to)}
    if "default" in described:
        return {}
    if field.factory is None:
        default, is_plain = default_of(kind, field, node, to), class_of(field.default) is annotated_class(field.type)
    else:
        made = to.call(field.factory, node)
        default, is_plain = made.code, annotated_class(made.type) in (None, annotated_class(field.type))
    if annotated_class(field.type) is None or is_plain and not constraints_of(getattr(field.type, "__metadata__", ())):
        return {field.name: default}
    add_default(kind, field, described, "factory", to)
    return {}


def conversion_problem(operand: Operand, field: Field) -> str | None:
    """Names a model that pydantic would make from the argument in a way that runs do not know."""
    wanted, given = (list(classes_in(each, Operation.CONSTRUCTION)) for each in (field.type, type_of(operand)))
    fitting = [each for each in given if is_record(each) and any(base in wanted for base in each.__mro__[:-1])]
    kept = {inner for each in fitting for inner in classes_in(each, Operation.CONSTRUCTION)}
    foreign = [each for each in given if is_record(each) and each not in kept]
    for model in filter(is_record, wanted):
        if foreign and config_of(model).get("from_attributes"):
            return f"a workflow cannot make a {model.__name__} from the attributes of a {foreign[0].__name__}"
        causes = [each.cause for each in differences(model) if Operation.CONSTRUCTION in each.operations]
        if causes and dict in given and model not in given:
            return (
                f"a workflow cannot make a {model.__name__} from a dict, because workflows do not support {causes[0]}"
            )
    return None


def _in_field_order(
    kind: type, given: dict[str, Operand], node: ast.AST, to: Translator
) -> tuple[list[Expression], dict[str, Expression]]:
    """The code of each given field, and what must precede them if the call evaluates them in another order."""
    codes = {name: to.code(each, node) for name, each in given.items()}
    first: list[Expression] = []
    # The evaluator fills the fields in their declared order, and Python evaluates the arguments in the call's order.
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
    refusal = to.refuse(node, f"{problem}. Build it directly as the argument of a @task, or inside one")
    is_deferred = validation.validator is not None and node in to.context.task_arguments
    if validation.validator is not None and not is_deferred and not validation.runs_afterwards:
        raise refusal
    given = _given(kind, arguments, node, to)
    check_envelopes(kind, given, node, to)
    first, codes = _in_field_order(kind, given, node, to)
    for name, field in validation.fields.items():
        if name in given:
            continue
        if field.is_required:
            raise to.refuse(node, f"{kind.__name__} needs a value for {name!r}. Pass {name}=…")
        if is_deferred and name in validation.field_validators:  # The worker cannot tell that it is a default.
            raise to.refuse(node, f"{problem}. Pass a value for {name!r}, or build it in a @task")
        codes[name] = default_of(kind, field, node, to)
    id, fields = to.class_id(kind, node), {name: codes[name] for name in validation.fields}
    if is_deferred:
        to.unvalidated.append(kind)
        return Computed(ir.last_of(*first, tree.New(id, fields)), kind, is_unvalidated=True)
    types: dict[str, Any] = dict.fromkeys(validation.fields, "any")
    for name in (each for each in types if each in given):
        types[name] = schema.describe_validated(validation.fields[name].type, validation.is_strict, to.module.class_id)
    made: Expression = tree.Validate(id, fields, types)
    if validation.validator is not None:
        try:
            made = tree.FunctionCall(_add_validators(kind, list(given), node, to), [], {"given": made})
        except WorkflowError, NeedsInlining:
            raise refusal from None
    return Computed(ir.last_of(*first, made), kind)


def _add_validators(kind: Any, given: list[str], node: ast.AST, to: Translator) -> str:
    """Adds the function that applies a class's validators to an instance whose fields are converted and checked."""
    decorators, unchecked, made = kind.__pydantic_decorators__, ir.Variable("given", None, kind), to.local(kind)
    fields: dict[str, Expression] = {}
    with to.within(thread=None):
        for name, field in record_of(kind).fields.items():
            value = to.local(field.type)
            steps = [tree.Let(value, tree.Attribute(unchecked, name))]
            for each in decorators.field_validators.values() if name in given else ():
                if {name, "*"} & set(each.info.fields):
                    steps.append(tree.Let(value, to.call(each.func, node, value).code))
            fields[name] = ir.last_of(*steps)
        checks = [tree.Do(to.call(each.func, node, made).code) for each in decorators.model_validators.values()]
    error_class = to.class_id(sys.modules["pydantic"].ValidationError, node)
    invalid = tree.RaiseError(tree.NewException(error_class, [f"1 validation error for {kind.__name__}"]))
    restored = tree.Assign(made, tree.Restore(to.class_id(kind, node), fields, True))
    handler = ir.Handler(["ValueError", "AssertionError"], None, [invalid])
    body = ir.Try([restored, *checks, tree.Return(made)], [handler])
    return to.module.add_function(f"{kind.__name__}.validators", ["given"], body)


def _run(hook: Any, instance: Operand, node: ast.AST, to: Translator) -> Expression:
    return to.code(call_function(hook, Arguments([instance], {}), node, to), node)


def _given(kind: type, arguments: Arguments, node: ast.AST, to: Translator) -> dict[str, Operand]:
    """The operand of each field that the call passes, by the field's name, in the order of evaluation."""
    if library_of(kind) == "pydantic":
        return _given_to_model(kind, arguments, node, to)
    by_argument = {each.argument: each.name for each in record_of(kind).fields.values() if each.is_given}
    bound = passed(bind(signature_of(kind), arguments, node, to), kind, arguments)
    return {by_argument[name]: each for name, each in bound.items()}


def _given_to_model(kind: Any, arguments: Arguments, node: ast.AST, to: Translator) -> dict[str, Operand]:
    fields = [each for each in record_of(kind).fields.values() if each.is_given]
    by_keyword = {keyword: each.name for each in fields for keyword in keywords_of(kind, each.name)}
    if arguments.positional and by_keyword.keys() == {"root"}:
        arguments = Arguments(arguments.positional[1:], {"root": arguments.positional[0], **arguments.keywords})
    if arguments.positional:
        raise to.refuse(node, f"{kind.__name__} takes keyword arguments only. Write {kind.__name__}(field=…)")
    for keyword in arguments.keywords.keys() - by_keyword.keys():
        raise to.refuse(node, f"{kind.__name__} has no argument {keyword!r}. It takes {', '.join(by_keyword)}")
    given = {by_keyword[keyword]: each for keyword, each in arguments.keywords.items()}
    if len(given) < len(arguments.keywords):
        raise to.refuse(node, f"a field of {kind.__name__} is given under two of its names. Remove one")
    if missing := [each.name for each in fields if each.is_required and each.name not in given]:
        raise to.refuse(node, f"{kind.__name__} needs a value for {missing[0]!r}. Pass {missing[0]}=…")
    return given


def keywords_of(model: Any, name: str) -> list[str]:
    """The keywords under which a model's constructor takes a field as it is."""
    config, alias = model.model_config, model.model_fields[name].validation_alias
    if alias is None or not config.get("validate_by_alias", True):
        return [name]
    by_name = [name] if config.get("populate_by_name") or config.get("validate_by_name") else []
    # A longer path takes the field from inside an argument, so it is no keyword of the field itself.
    return [path[0] for path in alias_paths(model, name) if len(path) == 1] + by_name


def alias_paths(model: Any, name: str) -> list[list[Any]]:
    alias = model.model_fields[name].validation_alias
    return [getattr(each, "path", [each]) for each in getattr(alias, "choices", [alias])]


# Building a record at compile time


def _maker(kind: type, arguments: Arguments) -> Callable[[], object] | None:
    """Calls the class, if its arguments and the defaults that it uses are the same in every run."""
    count, names = len(arguments.positional), list(arguments.keywords)
    fields = (validation_of(kind) or record_of(kind)).fields.values()
    passed = {*names, *[each.argument for each in fields if each.is_given][:count]}
    # A factory such as `uuid4` gives each run another default, unless the call passes that field.
    if not all(each.factory is None or each.argument in passed or schema.has_constant_default(each) for each in fields):
        return None
    return maker_of(arguments, lambda given: kind(*given[:count], **dict(zip(names, given[count:], strict=True))))


def _built_now(
    make: Callable[[], object] | None, kind: type, refusal: WorkflowError, node: ast.AST, to: Translator
) -> Computed:
    """Runs a constructor that a run cannot, or raises the refusal if its result may differ between runs."""
    if make is None:
        raise refusal
    with to.inspecting(node):
        made = Known(make()), Known(make())
        reads_environment = environment.is_read_by(make)  # The earlier calls have filled any caches.
    if reads_environment:
        raise to.refuse(node, f"{kind.__name__}() takes values from the environment, which {READS_ENVIRONMENT}")
    code, again = (to.code(each, node) for each in made)
    of_module = {id(each.value) for each in walker.find(again, ir.Constant)}
    if code != again:  # It reads a clock, for example.
        raise refusal
    return Computed(ir.fresh(code, of_module), kind, make)  # What both calls gave is the module's. The rest is new.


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
        return all(map(_is_common_conversion, given.values(), made.values(), strict=False))
    if class_of(given) in (list, tuple) and kind in (list, tuple):
        return all(map(_is_common_conversion, given, made, strict=False))
    if kind is class_of(given) or kind.__name__ in ("SecretStr", "SecretBytes"):
        return True
    if issubclass(kind, date | time | timedelta | UUID):
        return isinstance(given, str)
    return kind in (bool, int, float, Decimal, str, bytes, list, tuple, set, frozenset) or issubclass(kind, enum.Enum)
