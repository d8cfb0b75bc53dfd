"""Writes a stored value as plain JSON. Its masks must have been applied."""

import json
import math
import re
from base64 import b64encode
from datetime import datetime
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.tree import Json
from konik.statemachine import limits
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.messages import MESSAGE_COST, Document, RunIdDocument, document_of
from konik.statemachine.programs.codec.records import FINAL_KEY, RecordType
from konik.statemachine.programs.codec.scalars import DatetimeType, IntType
from konik.statemachine.programs.codec.untyped import AnyType
from konik.statemachine.programs.codec.wire_type import escaped
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import Meter
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.yielding import yield_point

_INTEGER: Final = re.compile(r"-?[0-9]{1,4000}")
_WITH_ZONE: Final = re.compile(r"([0-9]{4}-[-+:.0-9TZ]+)\[[-+/.\w]+\]")
"""Most parsers know only RFC 3339, which has no name of a zone."""


def depends_on_type(value: VariableValue) -> bool:
    """Returns False if the value is the same plain JSON in every place."""
    text = value.json_obj or value.json_arr
    return '"$' in text or ']"' in text or value.WhichOneof("value") in ("struct", "array", "map")


def plain(value: VariableValue, place: Place | None = None) -> Json:
    """NaN and the infinities keep their escapes, because JSON has no spelling for them."""
    if (text := value.json_obj or value.json_arr) and not depends_on_type(value):
        return json.loads(text)
    meter = Meter()
    meter.refill(MESSAGE_COST * limits.LARGE_VALUE_BYTES_MAX)  # The value's size bounds the work.
    try:
        return _plain(document_of(value, meter), place or Place(meter))
    except Raised:
        raise failed_precondition("the value has a malformed time zone, so JSON cannot show it; use gRPC") from None


def serialised(document: Json) -> str:
    """Serialises what `plain` has returned."""
    yield_point()
    return json.dumps(document, ensure_ascii=False)


def _plain(document: Document, place: Place) -> Json:
    yield_point()
    match document:
        case dict() if _INTEGER.fullmatch(digits := escaped(document, "$int") or "") and place.has(IntType, AnyType):
            return int(digits)
        case dict():
            if place.has(RecordType):
                document.pop(FINAL_KEY, None)
            return {_scalar(key): _plain(each, place.inner(str(key))) for key, each in document.items()}
        case list():
            return [_plain(each, place.inner(index)) for index, each in enumerate(document)]
        case str() if place.has(DatetimeType):
            return _without_zone(document)
        case float() if not math.isfinite(document):
            return {"$float": repr(document)}
    return _scalar(document)


def _scalar(document: Document) -> Json:
    match document:
        case datetime():
            return _without_zone(times.clock_text(document, zulu=True))
        case bytes():
            return b64encode(document).decode()
        case RunIdDocument():
            return document.text
    return document


def _without_zone(text: str) -> str:
    return found[1] if (found := _WITH_ZONE.fullmatch(text)) else text
