"""Finds plain data where a workflow's contract has a `Stored` or `Sealed` type.

A client must refuse such data before it sends it, because even a command that the cluster refuses stays in its log.
No message quotes a value.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, get_type_hints

import grpc

from konik.api.programs.exchanges import Key
from konik.sdk.errors import InvalidArgument
from konik.sdk.registration.contracts import Contract
from konik.sdk.values.codec.classes import CLASS_KEY, FINAL_KEY
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.narrowing import is_dict, is_list
from konik.sdk.values.schema import holds_envelope
from konik.sdk.values.type_tree import (
    ArrayOf,
    Checked,
    Classes,
    Described,
    DictOf,
    Marked,
    OneOf,
    Opaque,
    Record,
    RecordRef,
    TupleOf,
    Type,
    TypedDictOf,
    UnionOf,
    parts_of,
)
lazy from konik.sdk.workflow_function import WorkflowFunction

_ENVELOPE: Final = re.compile(r"([^:]+:)?(bytes|text|value):.+")
_NOT_TEXT: Final = ("bool", "int", "float", "timedelta")


class MarkedPlaces:
    """Compares documents with one type."""

    def __init__(self, described: Described) -> None:
        self.described = described
        self._type = described.type
        self._classes: Classes = described.classes

    @cached_property
    def exist(self) -> bool:
        """Whether the type or any part of it is marked."""
        return self._is_marked(self._type)

    def field(self, name: str) -> MarkedPlaces:
        """Returns the places in one field of a record."""
        return MarkedPlaces(Described(UnionOf(tuple(self._inside(self._type, name))), self._classes))

    def problem(self, path: str, document: Document) -> str | None:
        """Returns why the document cannot be sent. Marked parts may be envelopes, or `{"$sealed": {"value": …}}`."""
        return next(self._problems(path, document, self._type), None) if self.exist else None

    def marking_on(self, fields: Sequence[str]) -> str | None:
        """Returns the markers, such as `Sealed`, of the value at a path of fields or of a value that contains it."""
        types = [self._type]
        for name in fields:
            types = [inner for each in types for inner in self._inside(each, name)]
        return next((each.marking.title for type in types for each in _members(type) if isinstance(each, Marked)), None)

    def _inside(self, type: Type, name: str) -> Iterator[Type]:
        for member in _members(type):
            match member:
                case RecordRef(id) if name in (fields := _types(self._classes[id])):
                    yield fields[name]
                case TypedDictOf(types) if name in types:
                    yield types[name]
                case DictOf(_, item):
                    yield item
                case _:
                    yield from [member] if isinstance(member, Marked) else []

    def _is_marked(self, type: Type) -> bool:
        return any(isinstance(each, Marked) for each in Described.within(type, self._classes).nodes())

    def _problems(self, path: str, document: Document, type: Type) -> Iterator[str]:
        if document is None or not self._is_marked(type):
            return
        members = list(_members(type))
        marked = [each for each in members if self._is_marked(each)]
        if not any(self._may_be(document, each) for each in members if each not in marked):
            yield from min((list(self._of_member(path, document, each)) for each in marked), key=len)

    def _may_be(self, document: Document, type: Type) -> bool:
        """Whether a member of a union that has no marked part can take the document."""
        match type:
            case RecordRef(id):
                form = self._classes[id].form
                has_its_keys = is_dict(document) and document.keys() <= _keys(self._classes[id])
                return has_its_keys or form == "root" or (form == "array" and is_list(document))
            case OneOf(_, values):
                return document in values
            case DictOf() | TypedDictOf():
                return is_dict(document)
            case str():
                return type == "any" or _may_be_scalar(document, type)
            case _:
                return is_list(document)

    def _of_member(self, path: str, document: Document, type: Type) -> Iterator[str]:
        match type:
            case Marked(marking):
                if not is_enclosed(document, marking.key):
                    yield f'{path} is {marking.title}; write {{"{marking.key}": {{"value": …}}}} in its place'
            case RecordRef(id):
                yield from self._of_record(path, document, self._classes[id])
            case TypedDictOf(types) if is_dict(document):
                yield from self._of_fields(path, document, types, ())
            case DictOf(keys, item) if is_dict(document) and not self._is_marked(keys):
                for name, each in document.items():
                    yield from self._problems(f"{path}.{name}", each, item)
            case ArrayOf(_, item) if is_list(document):
                yield from self._of_items(path, document, [item] * len(document))
            case TupleOf(items):
                yield from self._of_items(path, document, items)
            case _:
                yield _other_form(path)

    def _of_record(self, path: str, document: Document, record: Record) -> Iterator[str]:
        if record.form == "root":
            yield from self._problems(path, document, *record.types)
        elif record.form == "array" and is_list(document):
            yield from self._of_items(path, document, record.types)
        elif not is_dict(document):
            yield _other_form(path)
        else:
            if subclass := (record.subclasses or {}).get(str(document.get(CLASS_KEY))):
                record = self._classes[subclass]
            yield from self._of_fields(path, document, _types(record), _keys(record))

    def _of_fields(
        self, path: str, document: Document, types: Mapping[str, Type], others: Iterable[str]
    ) -> Iterator[str]:
        for key, each in document.items():
            if key in types:
                yield from self._problems(f"{path}.{key}", each, types[key])
            elif key not in others:  # It may be a misspelt marked one.
                yield f"{path} has no field {key!r}; it has {', '.join(types)}"

    def _of_items(self, path: str, document: Document, types: Sequence[Type]) -> Iterator[str]:
        if not is_list(document) or len(document) > len(types):
            yield _other_form(path)
            return
        for index, each in enumerate(document):
            yield from self._problems(f"{path}[{index}]", each, types[index])


def require_searchable(workflow: WorkflowFunction[..., Any], paths: Collection[str]) -> None:
    """Raises InvalidArgument for a marked path, as the cluster would after it has seen the value."""
    if paths:
        hints = get_type_hints(workflow.function, include_extras=True)
        marked = {("input", name): hint for name, hint in hints.items() if name != "return" and holds_envelope(hint)}
        if (problem := unsearchable(Contract.declared(marked).types, paths)) is not None:
            raise InvalidArgument("SearchWfRun", grpc.StatusCode.INVALID_ARGUMENT, problem)


def unsearchable(types: Mapping[Key, Described], paths: Iterable[str]) -> str | None:
    """Returns why a search by these paths into a workflow's inputs is refused, if one of them is marked."""
    for path in paths:
        name, *fields = path.split(".")
        if ("input", name) in types and (title := MarkedPlaces(types["input", name]).marking_on(fields)):
            return f"{path} is {title}, so the cluster cannot search by it. Pass a plain id as an input of its own"
    return None


def _members(type: Type) -> Iterator[Type]:
    """The alternatives of a type, without the wrappers that do not change its documents."""
    match type:
        case UnionOf() | Checked() | Opaque() if parts := parts_of(type):
            yield from (each for part in parts for each in _members(part))
        case _:
            yield type


def is_enclosed(document: Document, key: str) -> bool:
    if not is_dict(document) or list(document) != [key]:
        return False
    inner = document[key]
    return bool(_ENVELOPE.fullmatch(inner)) if isinstance(inner, str) else is_dict(inner) and list(inner) == ["value"]


def _may_be_scalar(document: Document, name: str) -> bool:
    return isinstance(document, int | float) if name in _NOT_TEXT else name != "none" and isinstance(document, str)


def _types(record: Record) -> dict[str, Type]:
    """The types of the fields, by their keys and by their names in Python. Readers accept both."""
    return {key: each.type for each in record.fields for key in (each.name, each.python_name)}


def _keys(record: Record) -> set[str]:
    return {*_types(record), *record.tag, CLASS_KEY, FINAL_KEY}


def _other_form(path: str) -> str:
    return f"{path} has a Stored or Sealed part, and this value has another form, so it would be sent as plain data"
