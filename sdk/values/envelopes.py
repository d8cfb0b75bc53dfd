"""Finds the envelopes in a value, without opening them. `codec/enclosure.py` has their format."""

from collections.abc import Iterable, Iterator

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.values import object_names, settings
from konik.sdk.values.codec.enclosure import marking_of_envelope
from konik.sdk.values.codec.messages import document_of
from konik.sdk.values.markers import Marking
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list
from konik.sdk.values.object_names import ObjectName
from konik.sdk.values.sealing import Key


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


def objects_in(value: VariableValue) -> list[ObjectName]:
    """The objects to which a value refers, apart from those that only the content of an envelope names."""
    paths = (text.rpartition(":")[2] for marking, text in envelopes_in(value) if Marking.STORED in marking)
    return list(filter(None, map(object_names.parse, paths)))


def key_in(values: Iterable[VariableValue]) -> Key | None:
    """The key of one of the sealed values among these. Raises ValueAccessError if this process lacks it."""
    texts = (text for value in values for marking, text in envelopes_in(value) if Marking.SEALED in marking)
    first = min(texts, default=None)  # A struct's fields have no order.
    return None if first is None else settings.keyring().named(first.partition(":")[0])
