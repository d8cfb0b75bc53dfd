"""Keeps `model_fields_set` in the parts of a document that pydantic writes or reads itself.

A serializer or a validator may rename and reorder those parts. So pydantic converts them a second time without the
unset fields, and the two results are compared.
"""

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from konik.sdk.values.codec.shape import Document
from konik.sdk.values.codec.tags import UNSET, Tagged, is_unset
from konik.sdk.values.narrowing import class_of, is_plain_dict, is_plain_list
from konik.sdk.values.records import is_record, library_of, record_of


def marked(whole: Document, given: Document) -> Document:
    """Tags the keys that `given`, the dump with `exclude_unset`, lacks."""
    if is_plain_list(whole) and is_plain_list(given) and len(whole) == len(given):
        return list(map(marked, whole, given, strict=False))
    if is_plain_dict(whole) and is_plain_dict(given):
        return {key: marked(it, given[key]) if key in given else Tagged(it, UNSET, None) for key, it in whole.items()}
    return whole


def restored(read: Callable[[Document], Any], document: Document) -> Any:
    """Returns `read(document)`, with the set fields that it would have if the unset ones had been left out."""
    value = read(document)
    if (given := _only_set(document)) != document:
        with suppress(Exception):  # A validator may require every key that its serializer writes.
            _copy_set_fields(read(given), value)
    return value


def _only_set(document: Document) -> Document:
    if isinstance(document, Tagged):
        return Tagged(_only_set(document.document), document.name, document.detail)
    if is_plain_dict(document):
        return {key: _only_set(item) for key, item in document.items() if not is_unset(item)}
    return list(map(_only_set, document)) if is_plain_list(document) else document


def _copy_set_fields(source: Any, target: Any) -> None:
    if (kind := class_of(target)) is not class_of(source):
        return
    if is_record(kind):
        names = set(record_of(kind).fields)
        if library_of(kind) == "pydantic":
            target.model_fields_set.intersection_update(source.model_fields_set)
            names &= source.model_fields_set  # The others are new defaults, which say nothing about the sent values.
        for name in names:
            _copy_set_fields(getattr(source, name), getattr(target, name))
    elif issubclass(kind, dict):
        for key in source.keys() & target.keys():
            _copy_set_fields(source[key], target[key])
    elif issubclass(kind, list | tuple | deque):
        for pair in zip(source, target, strict=True):
            _copy_set_fields(*pair)
