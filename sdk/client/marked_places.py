"""Finds plain data where a workflow's contract has a `Stored` or `Sealed` type.

A client must refuse such data before it sends it, because even a command that the cluster refuses stays in its log.
No message quotes a value. `deployment/descriptions.py` has the grammar of the types.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, get_type_hints

import grpc

from konik.sdk.errors import InvalidArgument
from konik.sdk.registration.contracts import Contract, Key
from konik.sdk.registration.descriptions import Classes, Described, Record, is_marking
from konik.sdk.values.codec.classes import CLASS_KEY, FINAL_KEY
from konik.sdk.values.codec.shape import Document, TypeJson
from konik.sdk.values.narrowing import is_dict, is_list
from konik.sdk.values.schema import holds_envelope

if TYPE_CHECKING:
    from konik.sdk.workflow_function import WorkflowFunction

_ENVELOPE: Final = re.compile(r"([^:]+:)?(bytes|text|value):.+")
_NOT_TEXT: Final = ("bool", "int", "float", "timedelta")


class MarkedPlaces:
    """Compares documents with one type."""

    def __init__(self, described: Described) -> None:
        self._type = described.type
        self._classes: Classes = described.classes

    @cached_property
    def exist(self) -> bool:
        """Whether the type or any part of it is marked."""
        return self._is_marked(self._type)

    def field(self, name: str) -> "MarkedPlaces":
        """Returns the places in one field of a record."""
        return MarkedPlaces(Described(["union", *self._inside(self._type, name)], self._classes))

    def problem(self, path: str, document: Document) -> str | None:
        """Returns why the document cannot be sent. Marked parts may be envelopes, or `{"$sealed": {"value": …}}`."""
        return next(self._problems(path, document, self._type), None) if self.exist else None

    def marking_on(self, fields: Sequence[str]) -> str | None:
        """Returns the markers, such as `Sealed`, of the value at a path of fields or of a value that contains it."""
        types = [self._type]
        for name in fields:
            types = [inner for each in types for inner in self._inside(each, name)]
        return next(filter(None, (_marking(member) for each in types for member in _members(each))), None)

    def _inside(self, type: TypeJson, name: str) -> Iterator[TypeJson]:
        for member in _members(type):
            match member:
                case ["record", id] if name in (types := _types(self._classes[id])):
                    yield types[name]
                case ["typeddict", types, _] if name in types:
                    yield types[name]
                case ["dict", _, item]:
                    yield item
                case _:
                    yield from [member] if _marking(member) else []

    def _is_marked(self, type: TypeJson) -> bool:
        records = Described.within(type, self._classes).classes.values()
        return _names_marker([type, *(field["type"] for each in records for field in each["fields"])])

    def _problems(self, path: str, document: Document, type: TypeJson) -> Iterator[str]:
        if document is None or not self._is_marked(type):
            return
        members = list(_members(type))
        marked = [each for each in members if self._is_marked(each)]
        if not any(self._may_be(document, each) for each in members if each not in marked):
            yield from min((list(self._of_member(path, document, each)) for each in marked), key=len)

    def _may_be(self, document: Document, type: TypeJson) -> bool:
        """Whether a member of a union that has no marked part can take the document."""
        match type:
            case ["record", id]:
                form = self._classes[id]["form"]
                has_its_keys = is_dict(document) and document.keys() <= _keys(self._classes[id])
                return has_its_keys or form == "root" or (form == "array" and is_list(document))
            case ["choice", _, values, *_]:
                return document in values
            case ["dict" | "typeddict", *_]:
                return is_dict(document)
            case [*_]:
                return is_list(document)
            case _:
                return type == "any" or _may_be_scalar(document, type)

    def _of_member(self, path: str, document: Document, type: TypeJson) -> Iterator[str]:
        if title := _marking(type):
            if not _is_enclosed(document, key := f"${title.lower()}"):
                yield f'{path} is {title}; write {{"{key}": {{"value": …}}}} in its place'
            return
        match type:
            case ["record", id]:
                yield from self._of_record(path, document, self._classes[id])
            case ["typeddict", types, _] if is_dict(document):
                yield from self._of_fields(path, document, types, ())
            case ["dict", keys, item] if is_dict(document) and not self._is_marked(keys):
                for name, each in document.items():
                    yield from self._problems(f"{path}.{name}", each, item)
            case ["list" | "set" | "frozenset" | "vartuple" | "deque", item] if is_list(document):
                yield from self._of_items(path, document, [item] * len(document))
            case ["tuple", *items]:
                yield from self._of_items(path, document, items)
            case _:
                yield _other_form(path)

    def _of_record(self, path: str, document: Document, record: Record) -> Iterator[str]:
        types = [each["type"] for each in record["fields"]]
        if record["form"] == "root":
            yield from self._problems(path, document, *types)
        elif record["form"] == "array" and is_list(document):
            yield from self._of_items(path, document, types)
        elif not is_dict(document):
            yield _other_form(path)
        else:
            if subclass := record.get("subclasses", {}).get(str(document.get(CLASS_KEY))):
                record = self._classes[subclass]
            yield from self._of_fields(path, document, _types(record), _keys(record))

    def _of_fields(
        self, path: str, document: Document, types: Mapping[str, TypeJson], others: Iterable[str]
    ) -> Iterator[str]:
        for key, each in document.items():
            if key in types:
                yield from self._problems(f"{path}.{key}", each, types[key])
            elif key not in others:  # It may be a misspelt marked one.
                yield f"{path} has no field {key!r}; it has {', '.join(types)}"

    def _of_items(self, path: str, document: Document, types: Sequence[TypeJson]) -> Iterator[str]:
        if not is_list(document) or len(document) > len(types):
            yield _other_form(path)
            return
        for index, each in enumerate(document):
            yield from self._problems(f"{path}[{index}]", each, types[index])


def require_searchable(workflow: "WorkflowFunction[..., Any]", paths: Collection[str]) -> None:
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


def _members(type: TypeJson) -> Iterator[TypeJson]:
    """The alternatives of a type, without the wrappers that do not change its documents."""
    match type:
        case ["union", *members]:
            yield from (each for member in members for each in _members(member))
        case ["checked", inner, _]:
            yield from _members(inner)
        case ["opaque", name, carrier] if not is_marking(name):
            yield from _members(carrier)
        case _:
            yield type


def _marking(type: TypeJson) -> str | None:
    match type:
        case ["opaque", str(name), _] if is_marking(name):
            return name
        case _:
            return None


def _names_marker(type: TypeJson) -> bool:
    parts = type.values() if is_dict(type) else type if is_list(type) else ()
    return _marking(type) is not None or any(map(_names_marker, parts))


def _is_enclosed(document: Document, key: str) -> bool:
    if not is_dict(document) or list(document) != [key]:
        return False
    inner = document[key]
    return bool(_ENVELOPE.fullmatch(inner)) if isinstance(inner, str) else is_dict(inner) and list(inner) == ["value"]


def _may_be_scalar(document: Document, name: str) -> bool:
    return isinstance(document, int | float) if name in _NOT_TEXT else name != "none" and isinstance(document, str)


def _types(record: Record) -> dict[str, TypeJson]:
    """The types of the fields, by their keys and by their names in Python. Readers accept both."""
    fields = record["fields"]
    return {key: each["type"] for each in fields for key in (each["name"], each.get("attribute", each["name"]))}


def _keys(record: Record) -> set[str]:
    return {*_types(record), *record["tag"], CLASS_KEY, FINAL_KEY}


def _other_form(path: str) -> str:
    return f"{path} has a Stored or Sealed part, and this value has another form, so it would be sent as plain data"
