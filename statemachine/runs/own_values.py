"""Reads the values that a model's serializers have replaced, such as 19.99 where the JSON has 1999.

A form deals in those, because an answer is the input of its class, and a serializer's output need not be.
"""

from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.programs.codec import tags
from konik.statemachine.programs.codec.messages import Document, document_of, message_of
from konik.statemachine.programs.errors import Raised, value_error
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter

AS_ITSELF: Final = f'[[0,"{tags.VALUE}",null]]'
"""The tags of a form's field that has a serializer, and has not passed it."""


def unserialized(context: Context, value: VariableValue) -> VariableValue:
    """Returns the value itself if it has no such part, or if its tags are malformed."""
    if not value.tags or not version.SERIALIZED_FIELDS.is_active(context.txn):
        return value
    meter = Meter(FUEL_MAX + limits.FUEL_PER_CHECKED_BYTE * value.ByteSize(), version.SERIALIZED_FIELDS.version)
    try:
        document = document_of(value, meter, with_tags=True)
        own = _own(document, meter, depth=0)
        return value if own == tags.split(document, meter)[0] else message_of(own, meter)
    except Raised, LimitExceeded:
        return value
    finally:
        context.fuel += meter.used


def _own(document: Document, meter: Meter, depth: int) -> Document:
    """Returns a document without tags."""
    if depth > limits.JSON_DEPTH_MAX:
        raise value_error("the tags of the value are nested too deeply")
    while type(document) is tags.Tagged:
        if tags.has_own_value(document, meter):
            own, its_tags = document.detail
            document = tags.join(own, its_tags, meter)
        else:
            document = document.document
    if type(document) is dict:
        return {key: _own(part, meter, depth + 1) for key, part in document.items()}
    return [_own(item, meter, depth + 1) for item in document] if type(document) is list else document
