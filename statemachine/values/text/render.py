"""Converts variables to the strings under which searches find them."""

import hashlib
from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.enums_pb2 import BOOL, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import JsonIndex
from konik.statemachine.limits import INDEX_TEXT_CHARACTERS_MAX, INDEX_TEXT_DIGEST_CHARACTERS
from konik.statemachine.limits.names import INPUT
from konik.statemachine.values import work
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import kind, kind_name
from konik.statemachine.yielding import yield_after

_SCALARS: Final = frozenset({STR, INT, DOUBLE, BOOL})


def index_texts(
    name: str, value: VariableValue, searchable: bool, json_indexes: Iterable[JsonIndex]
) -> list[tuple[str, str]]:
    """Returns the distinct (key, text) index entries for a variable's current value.

    The key is the variable's name. For a part of a JSON value, it is followed by `_$.path`.
    """
    paths = {index.field_path for index in json_indexes}
    # As on LittleHorse, a handler's INPUT is never indexed.
    if name == INPUT or not (searchable or paths):
        return []
    of = kind(value)
    if of in _SCALARS:
        return [(name, index_text(value))]
    if of == JSON_OBJ:
        found = _leaves("$", json_text.document(value))
        return _unique((f"{name}_{path}", leaf) for path, leaf in found if path in paths)
    if of == JSON_ARR:
        return _unique(_list_entries(name, json_text.document(value)))
    return []


def indexing_work(value: VariableValue) -> int:
    """Returns the work of `index_texts` for a JSON value, without building the paths, which can be very long."""
    if kind(value) not in (JSON_OBJ, JSON_ARR):
        return 0
    per_leaf = work.PER_INDEX_ENTRY if kind(value) == JSON_ARR else work.PER_PART
    units, pending = 0, [(json_text.document(value), 0)]
    while pending:
        document, path_length = pending.pop()
        if isinstance(document, dict):
            pending += ((member, path_length + len(name)) for name, member in document.items())
        elif isinstance(document, list):
            pending += ((element, path_length) for element in document)
        units += path_length // work.COPIED_BYTES_PER_UNIT + (1 if isinstance(document, dict | list) else per_leaf)
    return units


def index_text(value: VariableValue) -> str:
    """The text of a STR, INT, DOUBLE or BOOL in an index. Raises InvalidValue for others, which are never indexed."""
    if kind(value) not in _SCALARS:
        raise InvalidValue(f"Search for {kind_name(value)} not supported")
    text = to_text(value)
    if len(text) <= INDEX_TEXT_CHARACTERS_MAX:
        return text
    yield_after(len(text))
    digest = hashlib.sha256(text.encode("utf-8")).hexdigest()
    return text[:INDEX_TEXT_CHARACTERS_MAX] + digest[:INDEX_TEXT_DIGEST_CHARACTERS]


def _leaves(path: str, document: Json) -> Iterator[tuple[str, Json]]:
    """Yields the non-null scalars with their paths. A list's elements have the path of the list."""
    if isinstance(document, dict):
        for name, member in document.items():
            yield from _leaves(f"{path}.{name}", member)
    elif isinstance(document, list):
        for element in document:
            yield from _leaves(path, element)
    elif document is not None:
        yield path, document


def _list_entries(name: str, document: Json) -> Iterator[tuple[str, Json]]:
    for element in document if isinstance(document, list) else ():
        if isinstance(element, dict):
            yield from _leaves(f"{name}_$", element)
        elif element is not None and not isinstance(element, list):
            yield name, element


def _unique(entries: Iterable[tuple[str, Json]]) -> list[tuple[str, str]]:
    return list(dict.fromkeys((key, index_text(json_text.to_value(leaf))) for key, leaf in entries))
