"""Reads the notes of a module. A tenant wrote them, and registration does not check them, as in earlier releases."""

from contextlib import suppress

import msgspec

from konik.api.programs.exchanges import Key
from konik.api.programs.notes import NOTES, ClassCheck, Notes
from konik.api.programs.tree import Json
from konik.statemachine.programs import documents
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.programs.values.classes import link_classes


def checked_notes(module: Json) -> Notes:
    """Notes that are malformed or exceed the limits of a module count as none."""
    if NOTES not in module:
        return Notes()
    try:
        documents.parse(documents.expect(str, module[NOTES], NOTES))
        notes = Notes.of(module)
        codec = Codec(link_classes(notes.classes | module.get("classes", {})))
        every = [*notes.values.values(), *notes.records.values()]
        every += (each.note for each in notes.declarations.values())
        for note in every:
            every += note.parts.values()
            if note.content is not None:
                codec.link(note.content)
    except InvalidProgram, ValueError:
        return Notes()
    return notes


def class_checks_in(notes: Notes) -> dict[Key, ClassCheck]:
    """A malformed one counts as none."""
    found: dict[Key, ClassCheck] = {}
    for kind, values in notes.values.items():
        for name, note in values.parts.items():
            with suppress(msgspec.ValidationError):
                found[kind, name] = msgspec.convert(note.class_check, ClassCheck)
    return found
