"""Keeps the JSON that a transaction has parsed, so that many paths into one value parse it once."""

from typing import Final, Protocol

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.limits import VALUE_BYTES_MAX
from konik.statemachine.values import work
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json

_CHARACTERS_MAX: Final = 2 * VALUE_BYTES_MAX
"""Parsed JSON takes up to 30 times the memory of its text."""


class Documents:
    """Parsed documents by their text. Only a miss costs work, so the cache must not outlive its transaction."""

    __slots__ = ("_characters", "_parsed")

    def __init__(self) -> None:
        self._parsed: dict[str, Json] = {}
        self._characters = 0

    def read(self, value: VariableValue, meter: work.WorkMeter) -> Json:
        """Returns the document of a JSON value. It is shared, so do not change it."""
        text = value.json_obj or value.json_arr
        document = self._take(text, value, meter)
        self.keep(text, document)
        return document

    def take(self, value: VariableValue, meter: work.WorkMeter) -> Json:
        """Like `read`, but the caller owns the document and may change it."""
        return self._take(value.json_obj or value.json_arr, value, meter)

    def _take(self, text: str, value: VariableValue, meter: work.WorkMeter) -> Json:
        if text in self._parsed:
            self._characters -= len(text)
            return self._parsed.pop(text)
        meter.spend(work.json_elements(text))
        return json_text.document(value)

    def keep(self, text: str, document: Json) -> None:
        """Adds a document in which no object or list occurs twice, and evicts the least recently used ones."""
        if text not in self._parsed:
            self._parsed[text] = document
            self._characters += len(text)
        while self._characters > _CHARACTERS_MAX:
            oldest = next(iter(self._parsed))
            self._characters -= len(oldest)
            del self._parsed[oldest]


class DocumentScope(StructDefs, Protocol):
    """What evaluating a path needs from its transaction."""

    @property
    def documents(self) -> Documents: ...
