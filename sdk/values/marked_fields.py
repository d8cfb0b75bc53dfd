"""Finds the fields of a record that have a marker, such as `Fixed()` or a mask, as the paths of their keys in JSON."""

import json
import typing
from collections.abc import Iterator, Mapping, Sequence
from types import NoneType
from typing import Annotated, Any

from konik.sdk.values import schema
from konik.sdk.values.annotations import Var, bare, is_union, resolved
from konik.sdk.values.markers import Fixed, marking_of
from konik.sdk.values.records import is_record, record_of

_Keys = tuple[str | None, ...]
"""None stands for every item."""

_DEPTH_MAX = 4


def fixed_paths(form: type) -> list[str]:
    """Returns `UserTaskNode.fixed`."""
    return sorted({json.dumps(keys) for keys, markers, _ in _parts(form, (), ()) if has(markers, Fixed)})


def secret_fields(form: type) -> list[str]:
    """Returns `UserTaskNode.secret_fields`: the fields that are masked, or have a masked part."""
    return sorted(each.written for each in record_of(form).fields.values() if schema.is_masked(each.type))


def records_in(annotation: Any) -> list[type]:
    """Returns the record classes of a type and of its parts."""
    return list(dict.fromkeys(record for _, _, members in _parts(annotation, (), ()) for record in _records(members)))


def item_records(annotation: Any) -> set[type]:
    """Returns those of them that are the items of a collection."""
    items = (members for keys, _, members in _parts(annotation, (), ()) if keys and keys[-1] is None)
    return {record for members in items for record in _records(members)}


def _records(members: list[Any]) -> Iterator[type]:
    return filter(is_record, (typing.get_origin(member) or member for member in members))


def readable_paths(annotation: Any) -> list[str]:
    """Returns `ThreadVarDef.readable` for an input. Any part but a record, such as a list, is masked as a whole."""
    return [json.dumps(keys) for keys in _readable(annotation, ()) if keys]


def readable_parts(form: type) -> list[str]:
    """Returns `UserTaskNode.readable_parts`. Unlike an input, a form shows the rows of a table."""
    secrets = (field for field in record_of(form).fields.values() if schema.is_masked(field.type))
    return [json.dumps(keys) for field in secrets for keys in _readable(field.type, (field.written,), has_items=True)]


def _readable(annotation: Any, keys: _Keys, *, has_items: bool = False) -> Iterator[_Keys]:
    if not schema.is_masked(annotation):
        yield keys
        return
    members = opened(annotation)[1]
    if len(members) != 1 or _is_masked(annotation) or len(keys) >= _DEPTH_MAX:
        return
    if has_items and marking_of(annotation):
        return
    kind: Any = bare(members[0])
    if is_record(kind) and not type.__subclasses__(kind):
        for field in record_of(kind).fields.values():
            yield from _readable(field.type, (*keys, field.written), has_items=has_items)
    elif has_items and (item := _item_type(kind)) is not None:
        yield from _readable(item, (*keys, None), has_items=True)


def _item_type(collection: Any) -> Any:
    """Returns None for any type but a sequence, or a dict whose keys are not masked."""
    origin = typing.get_origin(collection)
    match typing.get_args(collection):
        case [item] if origin in (list, Sequence):
            return item
        case [item, rest] if origin is tuple and rest is ...:
            return item
        case [key, item] if origin in (dict, Mapping) and not schema.is_masked(key):
            return item
        case _:
            return None


def _is_masked(annotation: Any) -> bool:
    return any(isinstance(each, Var) and each.masked for each in opened(annotation)[0])


def has(markers: list[object], kind: type) -> bool:
    """A marker without its parentheses counts too."""
    return any(each is kind or isinstance(each, kind) for each in markers)


def opened(annotation: Any) -> tuple[list[object], list[Any]]:
    """Returns the outermost markers of a type, and its members other than None."""
    annotation = resolved(annotation)
    if typing.get_origin(annotation) is Annotated:
        markers, members = opened(annotation.__origin__)
        return [*annotation.__metadata__, *markers], members
    if is_union(annotation):
        found = [opened(each) for each in typing.get_args(annotation) if each is not NoneType]
        return [x for markers, _ in found for x in markers], [x for _, members in found for x in members]
    return [], [annotation]


def _parts(annotation: Any, keys: _Keys, enclosing: tuple[Any, ...]) -> Iterator[tuple[_Keys, list[object], list[Any]]]:
    """Yields each part with its markers and its members. A type that contains itself is entered once."""
    markers, members = opened(annotation)
    yield keys, markers, members
    for member in (each for each in members if each not in enclosing):
        kind, arguments = typing.get_origin(member) or member, typing.get_args(member)
        if is_record(kind):
            inner: list[tuple[str | None, Any]] = [
                (each.written, each.type) for each in record_of(kind).fields.values()
            ]
        else:
            inner = [(None, each) for each in arguments[1 if kind is dict else 0 :] if kind is not typing.Literal]
        for key, each in inner:
            yield from _parts(each, (*keys, key), (*enclosing, member))
