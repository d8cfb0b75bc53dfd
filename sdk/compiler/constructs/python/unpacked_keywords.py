"""Builds a record from a dict whose keys only the run knows: `Item(**row)`."""

import ast
import inspect
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.class_options import config_of, differences
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of
from konik.sdk.compiler.constructs.python import records, validated_models
from konik.sdk.compiler.constructs.python.operators import arguments_with_dicts
from konik.sdk.compiler.constructs.python.options import default_of
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translation.operands import Computed, Operand, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import Annotation, class_of
from konik.sdk.values.annotations import may_be_none
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import Field, library_of, record_of, validation_of

_BY_NAME = 'Name each argument, as in `name=row["name"]`, or build it in a @task'


def is_needed(node: ast.Call) -> bool:
    """Whether the call has a `**` whose keys are not written out."""
    return any(each.arg is None and not _has_written_keys(each.value) for each in node.keywords)


def _has_written_keys(node: ast.expr) -> bool:
    return isinstance(node, ast.Dict) and all(isinstance(x, ast.Constant) and type(x.value) is str for x in node.keys)


def construct(kind: type, node: ast.Call, to: Translator) -> Operand:
    if validation_of(kind) is not None:
        raise to.refuse(node, f"`**` is not supported for a pydantic dataclass such as {kind.__name__}. {_BY_NAME}")
    records.check_envelopes(kind, {}, node, to)  # Any field may be left out.
    positional, keywords = arguments_with_dicts(node, to)
    codes = [(name, to.code(each, at.value)) for (name, each), at in zip(keywords, node.keywords, strict=True)]
    entries = [tree.Pair(name, code) if name else tree.Pair(tree.Star(code), None) for name, code in codes]
    if library_of(kind) != "pydantic":
        return _record(kind, positional, entries, node, to)
    if positional:
        raise to.refuse(node, f"{kind.__name__} takes keyword arguments only. Write {kind.__name__}(field=…)")
    row = tree.Keywords(kind.__name__, entries, None)
    named = {name: each for name, each in keywords if name}
    if _needs_worker(kind):
        return validated_models.from_row(kind, row, named, node, to)
    return _model_or_step(kind, row, named, [type_of(each) for _, each in keywords], node, to)


def _model_or_step(
    kind: Any, row: tree.Expression, named: dict[str, Operand], given: list[Annotation], node: ast.Call, to: Translator
) -> Operand:
    has_text = any(validated_models.may_convert_text(annotation, kind) for annotation in given)
    if not has_text or not validated_models.takes_conversion_step(kind, to):
        return _model(kind, row, node, to)
    return validated_models.or_by_worker(
        kind,
        {"row": Computed(row, dict)},
        lambda saved: _model(kind, to.code(saved["row"], node), node, to),
        lambda saved: validated_models.from_row(kind, to.code(saved["row"], node), named, node, to, is_rare=True),
        node,
        to,
    )


def _needs_worker(kind: Any) -> bool:
    return bool(validated_models.inside(kind)) and validated_models.can_build(kind) and not kind.__pydantic_root_model__


def _record(kind: type, positional: list[Operand], entries: list[tree.Pair], node: ast.Call, to: Translator) -> Operand:
    """After the keys are checked, each other parameter is passed its item or its default."""
    signature, fields = signature_of(kind), {each.argument: each for each in record_of(kind).fields.values()}
    with to.refusing(node, TypeError, f"{kind.__name__}(): "):
        filled = signature.bind_partial(*positional).arguments
    others = [name for name in signature.parameters if name not in filled]
    for name in (each for each in others if each not in fields):
        raise to.refuse(node, f"the argument {name} of {kind.__name__} is not a field. Build it in a @task")
    required = [name for name in others if signature.parameters[name].default is inspect.Parameter.empty]
    checks = {"filled": list(filled), "required": required, "optional": [x for x in others if x not in required]}
    saved, row = [to.local() for _ in positional], to.local()
    first = [to.let(variable, to.code(each, node)) for variable, each in zip(saved, positional, strict=True)]
    callee = f"{kind.__qualname__}.{'__new__' if tuple in kind.__mro__ else '__init__'}"
    first.append(to.let(row, tree.Keywords(callee, entries, checks)))
    keywords: dict[str, Operand] = {name: Computed(tree.Item(row, name)) for name in others}
    for name in checks["optional"]:
        default = default_of(kind, fields[name], node, to)
        keywords[name] = Computed(tree.Choose(tree.Compare("in", name, row), tree.Item(row, name), default))
    made = records.construct(kind, Arguments([*map(Computed, saved)], keywords), node, to)
    return Computed(ir.last_of(*first, to.code(made, node)), kind)


def model_validate(kind: Any, node: ast.Call, to: Translator) -> Operand:
    """`Model.model_validate(data)`. A run builds a plain model from a dict itself, and a worker builds any other."""
    if len(node.args) != 1 or node.keywords or not validated_models.can_build(kind):
        raise to.refuse(node, f"a workflow cannot call {ast.unparse(node.func)}() in this way. Move it into a @task")
    (data,) = arguments_of(node, to)
    is_dict = class_of(type_of(data)) is dict and not may_be_none(type_of(data))
    needs_python = _obstacles(kind) or validated_models.inside(kind)
    if not is_dict or needs_python or any(map(_conversion_problem, record_of(kind).fields.values())):
        return validated_models.from_value(kind, data, node, to)
    entries = [tree.Pair(tree.Star(to.code(data, node)), None)]
    return _model_or_step(kind, tree.Keywords(kind.__name__, entries, None), {}, [type_of(data)], node, to)


def _conversion_problem(field: Field) -> str | None:
    return records.conversion_problem(Computed(None, dict), field)


def _obstacles(kind: Any) -> list[str]:
    """The reasons for which a run cannot build the model from a dict."""
    record = record_of(kind)
    causes = [each.cause for each in differences(kind) if Operation.CONSTRUCTION in each.operations]
    causes += [record.validator] if record.validator else []
    causes += sorted(dict(own_members(kind)).keys() & records.CUSTOM_CONSTRUCTION)
    causes += ["a root"] if kind.__pydantic_root_model__ else []
    causes += ["an AliasPath" for name in kind.model_fields for path in records.alias_paths(kind, name) if path[1:]]
    return causes


def _model(kind: Any, keywords: tree.Expression, node: ast.Call, to: Translator) -> Operand:
    record = record_of(kind)
    for cause in _obstacles(kind):
        raise to.refuse(node, f"a workflow cannot build a {kind.__name__}, which has {cause}. Build it in a @task")
    to.use(Operation.CONSTRUCTION, node, kind)
    id, fields = to.class_id(kind, node), dict[str, tree.ModelField]()
    for field, described in zip(record.fields.values(), to.module.classes[id]["fields"], strict=True):
        if (misfit := _conversion_problem(field)) is not None:
            raise to.refuse(node, f"{misfit}. {_BY_NAME}")
        default = {} if field.is_required else records.model_default(kind, field, described, node, to)
        fields[field.name] = tree.ModelField(records.keywords_of(kind, field.name), list(default.values()))
    return Computed(tree.NewModel(id, keywords, fields, config_of(kind).get("extra") or "ignore"), kind)
