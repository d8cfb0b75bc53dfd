"""The linked result type of a task that a WfSpec only declares."""

from collections.abc import Mapping
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import DeclaredTask, Notes
from konik.api.programs.tree import Json
from konik.statemachine import version
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.meter import capacity_of
from konik.statemachine.programs.values.classes import RecordClass

_PLAIN_SCALARS: Final = ("str", "int", "bool")
"""Each is the name of a type, and of its field in a VariableValue."""


class DeclaredResult:
    def __init__(self, task: DeclaredTask, codec: Codec, notes: Notes, language: int) -> None:
        self.task, self.type, self._shapes, self._language = task, codec.link(task.result), codec.shapes, language
        names = _names_in(task.result, codec)
        every = [task.note, *map(notes.on_record, names)] if task.is_strict else []
        for note in every:
            every += note.parts.values()
        self._is_decided_by_pattern = "typeddict" not in names and not any(each.checks for each in every)
        """A pattern knows neither the required keys of a TypedDict nor the constraints in notes."""

    def is_plain_scalar(self, value: VariableValue) -> bool:
        """Recognises a string, an integer or a boolean of a type that is nothing more."""
        is_exact = self.task.result in _PLAIN_SCALARS and value.WhichOneof("value") == self.task.result
        return is_exact and not self.task.note.checks and not value.tags

    def needs_check(self, output: VariableValue) -> bool:
        """Recognises, without decoding it, a stored output that is what a Python worker would have written."""
        if self.task.result in ("any", "none"):
            return False
        if not (text := output.json_obj or output.json_arr):
            is_plain = version.PLAIN_INPUTS.is_in(self._language) and self.is_plain_scalar(output)
            return self.task.is_strict and not is_plain
        shape = (
            self._shapes.of_whole(self.type, text[0] == "[", self._language) if self._is_decided_by_pattern else None
        )
        return shape is None or not shape.matches(text, capacity_of(self._language).items)


def _names_in(described: Json, codec: Codec) -> set[str]:
    """Returns the strings in a type's JSON, and in that of the classes that it leads to."""
    found, pending = set[str](), [described]
    for part in pending:
        if isinstance(part, list | Mapping):
            pending += part.values() if isinstance(part, Mapping) else part
        elif isinstance(part, str) and part not in found:
            found.add(part)
            if isinstance(cls := codec.classes.get(part), RecordClass):
                pending += (each.type for each in cls.fields.values())
    return found
