"""Collects the notes of a workflow's module (`api/programs/notes.py`)."""

import json
import warnings
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import msgspec

from konik.api.programs.exchanges import Key
from konik.api.programs.notes import BLANK, NOTES, UNREAD, Note, Notes
from konik.sdk.compiler.codegen.unread_keys import unread_keys
from konik.sdk.compiler.constructs.python.members import read_contents
from konik.sdk.compiler.translation.module import Module
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import TaskSignatureError, WorkflowError
from konik.sdk.registration import declared_tasks
from konik.sdk.registration.tasks import is_stub
from konik.sdk.values import schema
from konik.sdk.values.notes import NoteReader, without_blanks
from konik.sdk.values.records import UnreadableAnnotation, is_record

_CHARACTERS_MAX = 900_000
"""Notes never take a module beyond the cluster's limit."""


def with_notes(workflow: str, text: str, exchanged: Mapping[Key, Any], to: Translator) -> str:
    if not (notes := msgspec.to_builtins(_notes(exchanged, to))):
        return text
    extended = json.dumps(json.loads(text) | {NOTES: json.dumps(notes, separators=(",", ":"))})
    if len(extended) > _CHARACTERS_MAX:
        if any(each.is_strict for each in to.definitions.tasks.values()):
            raise WorkflowError(f"{workflow} is too large to store the types of its strict tasks. Split the workflow")
        warnings.warn(f"{workflow} is too large to store the descriptions and constraints of its types", stacklevel=1)
        return json.dumps(json.loads(text) | {NOTES: "{}"})  # Absent notes would say that no field is masked.
    return extended


def as_strict(workflow: str, text: str) -> str:
    module = json.loads(text)
    if module.get(NOTES) == "{}":
        raise WorkflowError(f"{workflow} is too large to store its constraints, which strict=True needs. Split it")
    notes = json.loads(module.get(NOTES, "{}")) | {"is_strict": True}
    return json.dumps(module | {NOTES: json.dumps(notes, separators=(",", ":"))})


def _notes(exchanged: Mapping[Key, Any], to: Translator) -> Notes:
    module, tasks = to.module, to.definitions.tasks.values()
    contents = Module()  # A further class in the workflow's own module would change its fingerprint.
    contents.class_ids |= module.class_ids
    reader, notes = NoteReader(contents.class_id), Notes(classes=contents.classes)
    kinds = ["input", "result", "event", *("failure" for each in tasks if is_stub(each))]
    for (kind, name), annotation in exchanged.items():
        if kind in kinds and (note := reader.read(annotation)) != BLANK:
            notes.values.setdefault(kind, Note()).parts[name] = note
    if any(kind == "form" for kind, _ in exchanged):  # A form can show a value of any class.
        for each in filter(is_record, module.class_ids):
            reader.read(each)
    for task in filter(is_stub, tasks):
        result = "any"
        with suppress(KeyError, TaskSignatureError, UnreadableAnnotation):
            result = schema.describe(task.returns, module.class_ids.__getitem__)
        notes.declarations[task.name] = declared_tasks.described(task, result, reader)
    notes.read_contents = read_contents(to) if notes.declarations else []
    errors = [module.classes[id].get("content") or "any" for id in notes.read_contents]
    if results := {name: [each.result, *errors] for name, each in notes.declarations.items() if not each.is_strict}:
        for name, keys in unread_keys(results, to).items():
            if keys:
                notes.values.setdefault(UNREAD, Note()).parts[name] = Note(parts=dict.fromkeys(keys, BLANK))
    notes.records = without_blanks({id: reader.records.get(each, BLANK) for each, id in contents.class_ids.items()})
    return notes
