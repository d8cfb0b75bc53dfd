"""Finds and opens the envelopes in a value. `codec/enclosure.py` has their format."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.enclosure import content_of, marking_of_envelope
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.codec.shape import Dialect, Document
from konik.sdk.values.codec.tags import Tagged
from konik.sdk.values.markers import Marking
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list


def envelopes_in(value: VariableValue) -> Iterator[tuple[Marking, str]]:
    """Yields the marking and the text of each envelope in a value."""
    raw = value.SerializeToString()
    pending = [document_of(value)] if b"$stored" in raw or b"$sealed" in raw else []
    for document in pending:
        if marking := marking_of_envelope(document):
            yield marking, document[marking.key]
        elif is_plain_dict(document):
            pending += document.values()
        elif is_plain_list(document):
            pending += document


def is_envelope(value: VariableValue) -> bool:
    return value.json_obj.startswith('{"$') and bool(marking_of_envelope(document_of(value)))


def has_sealed(value: VariableValue) -> bool:
    return any(Marking.SEALED in marking for marking, _ in envelopes_in(value))


def opened(document: Document, with_tags: bool = False) -> Document:
    """Replaces each envelope by its content. Raises ValueAccessError."""
    if isinstance(document, Tagged):
        return replace(document, document=opened(document.document, with_tags))
    if marking_of_envelope(document):
        return opened(content_of(document, with_tags=with_tags), with_tags)
    return with_parts(document, partial(opened, with_tags=with_tags))


def untyped_content(value: VariableValue) -> Any:
    """Like `from_value` without a type, but it opens the envelopes. Raises ValueAccessError."""
    document = opened(document_of(value, with_tags=True), with_tags=True)
    return shape_of(Any, Dialect.VARIABLE).read(document, exact=False)


def with_parts(document: Document, change: Callable[[Document], Document]) -> Document:
    """Applies `change` to the items of a list or the values of a dict."""
    if is_plain_dict(document):
        return {key: change(item) for key, item in document.items()}
    return list(map(change, document)) if is_plain_list(document) else document
