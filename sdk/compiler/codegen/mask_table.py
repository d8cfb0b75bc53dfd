"""Records where the masks of a workflow originate. A migration compares the tables of two versions.

`masking.py` follows a mask through one version, so a value stays masked in another version that masks its origin.
"""

import json
from collections.abc import Mapping
from hashlib import blake2b
from typing import Any, get_args

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.masking import Masking, holds_mask, is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of
from konik.sdk.values import schema
from konik.sdk.values.records import is_record, record_of


def mask_table(to: Translator, programs: Mapping[str, walker.Code]) -> dict[str, Any]:
    """`statemachine/plan/mask_tables.py` describes the result. `programs` has the code of each graph node."""
    masking, records = to.masking, filter(is_record, to.module.class_ids)
    declared = {to.module.class_ids[kind]: {_shape(list(_fields(kind)))} for kind in records if holds_mask(kind)}
    for variable, name in masking.names.items():
        values = () if variable in to.inputs else masking.values_of(variable)
        declared.setdefault(name, set()).update(_shape(each) for each in values if _is_origin(each, masking))
    return {
        "inputs": {each.name: _fields(each.type) for each in to.inputs},
        "outputs": {node: fields for node, code in programs.items() if (fields := _of_output(code, masking))},
        "declared": {name: sorted(shapes) for name, shapes in declared.items()},
    }


def _is_origin(value: walker.Code, masking: Masking) -> bool:
    """Whether only the declaration of its variable masks the value. An output has its own entry."""
    return not (ir.is_literal(value) or isinstance(value, ir.Output) or masking.is_masked(value))


def _of_output(program: walker.Code, masking: Masking) -> dict[str, bool]:
    for node in walker.walk_values(program):
        match node:
            case tree.Assign(ir.Variable() as target, ir.Output()) if target in masking.names:
                return {"": True}
            case ir.Output():
                return {"": True} if masking.is_masked(node) else _fields(node.annotation)
            case _:
                pass
    return {}


def _fields(annotation: Annotation, path: str = "", enclosing: tuple[object, ...] = ()) -> dict[str, bool]:
    if annotation is None or not schema.is_masked(annotation):
        return {path: False}
    if is_masked_whole(annotation) or annotation in enclosing:
        return {path: True}
    parts = [(each, path) for each in get_args(annotation) if class_of(each) and schema.is_masked(each)]
    if is_record(kind := class_of(annotation)):
        parts = [(each.type, f"{path}{name}.") for name, each in record_of(kind).fields.items()]
    found = [item for part in parts for item in _fields(*part, (*enclosing, annotation)).items()]
    return dict(sorted(found)) if any(is_masked for _, is_masked in found) else {path: True}


def _shape(code: walker.Code) -> str:
    """A digest of the expression that ignores the names of variables. That of a function is its last `return`."""
    match code:
        case [*_, tree.Return(value)]:
            return _shape(value)
        case _:
            text = json.dumps(code, default=ir.anonymous_json)
            return blake2b(text.encode(), digest_size=8).hexdigest()
