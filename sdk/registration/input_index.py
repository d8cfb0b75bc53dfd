"""Chooses the parts of a workflow's inputs by which its runs can be found.

A search is needed when something has gone wrong, and then it is too late to declare an index. So the fields that
usually identify a run are indexed by default. Amounts, flags and collections are not, and cost nothing.
"""

import json
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from types import NoneType
from typing import Any, Final

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import IndexedInput, InputIndex
from konik.sdk.errors import ValueConversionError, WorkflowError
from konik.sdk.language.searches import Words
from konik.sdk.values.codec.choices import Choice, Enumeration
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.containers import Dictionary, TypedDictionary, Untyped
from konik.sdk.values.codec.delegated import Delegated
from konik.sdk.values.codec.shape import Dialect, Shape
from konik.sdk.values.codec.tags import untagged
from konik.sdk.values.codec.wrappers import unwrapped
from konik.sdk.values.conversion import to_value
from konik.sdk.values.records import MISSING
from konik.sdk.values.schema import constant_default
from konik.sdk.values.schema import is_masked as has_mask

DEFAULT_FIELDS_MAX: Final = 8
DECLARED_FIELDS_MAX: Final = 16

_DEPTH_MAX, _PARTS_MAX, _PATH_BYTES_MAX = 3, 200, 500
"""Bound the search for default fields. A class can contain itself."""

_FORMS: Final = {
    "text": IndexedInput.TEXT,
    "date": IndexedInput.TEXT,
    "int": IndexedInput.NUMBER,
    "float": IndexedInput.NUMBER,
    "bool": IndexedInput.BOOLEAN,
    "uuid": IndexedInput.UUID,
}
"""The form in the index for each form of document. Equal Decimals or datetimes can be written differently."""


@dataclass(frozen=True)
class _Part:
    """An input, or a field inside one. `keys` are the keys in JSON of the names after the first in `path`."""

    path: str
    keys: tuple[str, ...]
    declared: Shape
    is_masked: bool
    default: object = None
    readable: tuple[str, ...] = ()
    """`ThreadVarDef.readable` of its input."""

    @property
    def shape(self) -> Shape:
        """The shape without `Annotated` and `| None`."""
        shape = unwrapped(self.declared)
        if shape.form != "union":
            return shape
        members = [each for each in map(unwrapped, shape.parts()) if each.kind is not NoneType]
        return replace(self, declared=members[0]).shape if len(members) == 1 else shape

    def fields(self) -> Iterator[_Part]:
        shape = self.shape
        if isinstance(shape, RecordShape) and shape.form == "object":
            for key, (field, inner) in shape.slots.items():
                yield self.part(field.name, key, inner, constant_default(field))
        elif isinstance(shape, TypedDictionary):
            yield from (self.part(key, key, inner) for key, inner in shape.fields.items() if "." not in key)

    def part(self, name: str, key: str, shape: Shape, default: object = None) -> _Part:
        keys = (*self.keys, key)
        is_masked = self.is_masked and json.dumps(keys) not in self.readable
        return _Part(f"{self.path}.{name}", keys, shape, is_masked, default, self.readable)

    @property
    def is_wholly_masked(self) -> bool:
        keys = list(self.keys)
        return self.is_masked and not any(json.loads(each)[: len(keys)] == keys for each in self.readable)

    @property
    def form(self) -> IndexedInput.Form | None:
        """How the index compares its values, or None if it cannot hold them."""
        shape = self.shape
        shape = shape.base if isinstance(shape, Choice) else shape
        if isinstance(shape, Enumeration | Delegated | Untyped):
            return IndexedInput.TEXT
        return None if shape.kind is bytes or shape.kind is timedelta else _FORMS.get(shape.form)

    @property
    def identifies(self) -> bool:
        """Whether it is indexed by default: a string, a UUID, an enum, or an integer that is named like an id."""
        shape, name = self.shape, self.path.rpartition(".")[2]
        if self.is_masked or self.form is None or len(self.path.encode()) > _PATH_BYTES_MAX:
            return False
        if isinstance(shape, Delegated):
            return "EmailStr" in shape.name
        if shape.form == "int":
            return name == "id" or name.endswith(("_id", "Id"))
        return shape.form in ("text", "uuid", "choice")


def input_index(request: PutWfSpecRequest, types: Mapping[str, Any], searchable: Sequence[str] | None) -> InputIndex:
    """Returns the index for inputs of these types: the `searchable` paths, or the default ones for None.

    Raises WorkflowError for a path that cannot be indexed.
    """
    variables = request.thread_specs[request.entrypoint_thread_name].variable_defs
    masked = {each.var_def.name: tuple(each.readable) for each in variables if each.var_def.type_def.masked}
    inputs = [
        _Part(name, (), shape_of(kind, Dialect.VARIABLE), name in masked, readable=masked.get(name, ()))
        for name, kind in types.items()
    ]
    leaves = _leaves(inputs)
    if searchable is None:
        chosen = [each for each in leaves if each.identifies][:DEFAULT_FIELDS_MAX]
    else:
        chosen = [_declared(request.name, inputs, path) for path in dict.fromkeys(searchable)]
        if len(chosen) > DECLARED_FIELDS_MAX:
            raise WorkflowError(f"{request.name} lists {len(chosen)} searchable inputs; keep {DECLARED_FIELDS_MAX}")
    paths = {each.path for each in chosen}
    fields = [_indexed(each, searchable or ()) for each in chosen]
    return InputIndex(fields=fields, unindexed=[each.path for each in leaves if each.path not in paths])


def of_job(task: str, types: Mapping[str, Any], searchable: Sequence[str]) -> list[IndexedInput]:
    """Raises WorkflowError for a path that cannot be indexed."""
    inputs = [_Part(name, (), shape_of(kind, Dialect.VARIABLE), has_mask(kind)) for name, kind in types.items()]
    return [_indexed(_declared(task, inputs, path), searchable) for path in dict.fromkeys(searchable)]


def stored_path(workflow: str, types: Mapping[str, Any], path: str) -> str:
    """Returns the path with the keys that its fields have in JSON. Raises WorkflowError unless it is searchable."""
    inputs = [_Part(name, (), shape_of(kind, Dialect.VARIABLE), False) for name, kind in types.items()]
    return ".".join((path.partition(".")[0], *_declared(workflow, inputs, path).keys))


def _leaves(inputs: Sequence[_Part]) -> list[_Part]:
    """Returns the parts that are not opened any further, the outer ones first."""
    leaves, pending = list[_Part](), deque(inputs)
    while pending:
        part = pending.popleft()
        fields = [] if part.is_wholly_masked or len(part.keys) == _DEPTH_MAX else list(part.fields())
        is_short = all(len(each.path.encode()) <= _PATH_BYTES_MAX for each in fields)
        if fields and is_short and len(leaves) + len(pending) + len(fields) <= _PARTS_MAX:
            pending += fields
        else:
            leaves.append(part)
    return leaves


def _declared(workflow: str, inputs: Sequence[_Part], path: str) -> _Part:
    def refuse(reason: str) -> WorkflowError:
        return WorkflowError(f"{path!r} cannot be a searchable input of {workflow}: {reason}")

    part: _Part | None = None
    for name in path.split("."):
        if part and isinstance(shape := part.shape, Dictionary | Untyped) and shape.dialect is not Dialect.STRUCT:
            part = part.part(name, name, shape.item if isinstance(shape, Dictionary) else shape)
            continue
        known = {each.path.rpartition(".")[2]: each for each in (inputs if part is None else part.fields())}
        if name not in known:
            missing = f"{workflow} has no parameter" if part is None else f"{part.path} has no field"
            raise refuse(f"{missing} {name!r}" + (f". It has {', '.join(known)}" if known else ""))
        part = known[name]
    assert part is not None, "splitting a string gives at least one part"
    if part.is_masked:
        raise refuse(
            "it is masked, and a search would reveal its value. A masked field masks its whole parameter, "
            "so pass the value as a parameter of its own, or write Masked[…] in a workflow's input"
        )
    if part.form is None:
        raise refuse(f"it is a {part.shape.name}. Name a string, number, bool, UUID, enum or date")
    return part


def _indexed(part: _Part, searchable: Sequence[str]) -> IndexedInput:
    has_words = any(isinstance(each, Words) and each == part.path for each in searchable)
    field = IndexedInput(path=part.path, keys=part.keys, form=part.form, has_words=has_words)
    if part.default is not MISSING and part.default is not None:
        with suppress(ValueConversionError):
            field.default_value.CopyFrom(to_value(untagged(part.declared.write(part.default))))
    return field
