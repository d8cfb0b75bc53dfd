"""Finds a field that a sender has given under the key of its schema, although pydantic reads it at another place.

pydantic would ignore that key, and the field's default would silently stand in for the sender's value.
"""

from collections.abc import Iterator
from typing import Any

from konik.sdk.values.narrowing import class_of, is_plain_dict, is_plain_list
from konik.sdk.values.reasons import Problem
from konik.sdk.values.records import JsonPath, is_record, library_of, read_at, record_of


def problems(value: Any, document: Any, place: JsonPath = ()) -> Iterator[Problem]:
    """`value` is what has been built from the document."""
    if is_plain_list(document) and isinstance(value, list | tuple):
        for index, (item, part) in enumerate(zip(value, document, strict=False)):
            yield from problems(item, part, (*place, index))
    elif is_plain_dict(document) and isinstance(value, dict):
        for key, item in value.items():
            yield from problems(item, document.get(key), (*place, key))
    elif is_plain_dict(document) and is_record(class_of(value)):
        yield from _of_fields(value, document, place)


def _of_fields(record: Any, document: dict[Any, Any], place: JsonPath) -> Iterator[Problem]:
    kind: Any = class_of(record)
    fields = record_of(kind).fields.values()
    paths = {field.name: read_at(kind, field) for field in fields}
    is_checked = library_of(kind) == "pydantic" and kind.model_config.get("extra") != "allow"
    read_keys = {path[0] for path in paths.values()}
    for field in fields:
        path = paths[field.name]
        if is_checked and field.name not in record.model_fields_set:
            if field.written in document and field.written not in read_keys:
                reason = f"the key {'.'.join(map(str, path))} is expected, not {field.written}"
                yield Problem((*place, field.written), reason, reason)
        elif len(path) == 1:
            yield from problems(getattr(record, field.name, None), document.get(path[0]), (*place, *path))
