"""Collects the notes of a workflow's module (`api/programs/notes.py`)."""

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import msgspec

from konik.api.programs.exchanges import Key
from konik.api.programs.notes import BLANK, INPUT_VALIDATIONS, NOTES, OUTPUT, VALIDATIONS, VARIABLE, Note, Notes
from konik.sdk.compiler.constructs.steps.tasks import validation_task
from konik.sdk.compiler.translation.module import Module
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import TaskSignatureError, WorkflowError
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Arrival, AutomaticValidation, Validation, automatic_task
from konik.sdk.registration import class_checks, declared_tasks
from konik.sdk.registration.tasks import is_stub
from konik.sdk.values import rules, schema
from konik.sdk.values.codec.shape import type_name
from konik.sdk.values.notes import NoteReader, has_checks, without_blanks
from konik.sdk.values.records import UnreadableAnnotation, is_record

_CHARACTERS_MAX = 900_000
"""Notes never take a module beyond the cluster's limit."""


def with_notes(workflow: str, text: str, exchanged: Mapping[Key, Any], to: Translator) -> str:
    notes = json.dumps(msgspec.to_builtins(_notes(exchanged, to)), separators=(",", ":"))
    extended = json.dumps(json.loads(text) | {NOTES: notes})
    if len(extended) > _CHARACTERS_MAX:
        raise WorkflowError(f"{workflow} is too large to store the constraints of its types. Split the workflow")
    return extended


def _add_class_checks(notes: Notes, exchanged: Mapping[Key, Any], to: Translator) -> None:
    """A value that has no validation step gets a task too, which only answers the nodes' questions."""
    class_id = to.module.class_ids.__getitem__
    for task in list(to.definitions.tasks.values()):
        if not is_stub(task) and not isinstance(task, Validation):
            class_checks.add(notes, (OUTPUT, task.name), task, None, class_id)
    for (kind, name), annotation in exchanged.items():
        if kind in (Arrival.INPUT, Arrival.EVENT, Arrival.FORM) and rules.asking_of(annotation):
            class_checks.add(notes, (kind, name), validation_task(annotation, Arrival(kind), name, to), 0, class_id)
    for variable in (variable for main in to.threads[:1] for variable in main.variables):
        if (builder := _builder_of(variable.type, to)) is not None:
            class_checks.add(notes, (VARIABLE, variable.name), *builder, class_id)


def _builder_of(annotation: Any, to: Translator) -> tuple[Task[Any], int | None] | None:
    """Returns a task that has a variable's type in its signature, and the position. It adds one only for validators."""
    if annotation is None or not rules.asking_of(annotation):
        return None
    served = [task for task in to.definitions.tasks.values() if not is_stub(task)]
    if (found := next((task for task in served if task.returns == annotation), None)) is not None:
        return found, None
    if not rules.needing_python(annotation) or not _can_reach_task(annotation, to):
        return None
    return validation_task(annotation, Arrival.VARIABLE, type_name(annotation), to), None


def _can_reach_task(annotation: Any, to: Translator) -> bool:
    """A variable can have a type that only a run can hold, such as a generator or a plain class."""
    try:
        return bool(automatic_task(annotation, to.name, Arrival.VARIABLE, "").parameters)
    except TaskSignatureError:
        return False


def _notes(exchanged: Mapping[Key, Any], to: Translator) -> Notes:
    module, tasks = to.module, to.definitions.tasks.values()
    contents = Module()  # A further class in the workflow's own module would change its fingerprint.
    contents.class_ids |= module.class_ids
    reader, notes = NoteReader(contents.class_id), Notes(classes=contents.classes, is_strict=True)
    kinds = ["input", "result", "event", *("failure" for each in tasks if is_stub(each))]
    for (kind, name), annotation in exchanged.items():
        if kind in kinds and (note := reader.read(annotation)) != BLANK:
            notes.values.setdefault(kind, Note()).parts[name] = note
    # A form can show a value of any class, and `complete` can send that of any task.
    for each in filter(is_record, module.class_ids):
        reader.read(each)
    for task in tasks:
        if not is_stub(task) and has_checks(note := reader.read(task.returns)):
            notes.values.setdefault(OUTPUT, Note()).parts[task.name] = note
    for task in (each for each in tasks if isinstance(each, AutomaticValidation)):
        notes.values.setdefault(VALIDATIONS, Note()).parts[task.name] = BLANK
        if task.arrival is Arrival.INPUT:
            notes.values.setdefault(INPUT_VALIDATIONS, Note()).parts[task.name] = BLANK
    for task in filter(is_stub, tasks):
        result = "any"
        with suppress(KeyError, TaskSignatureError, UnreadableAnnotation):
            result = schema.describe(task.returns, module.class_ids.__getitem__)
        notes.declarations[task.name] = declared_tasks.described(task, result, reader)
    _add_class_checks(notes, exchanged, to)
    notes.records = without_blanks({id: reader.records.get(each, BLANK) for each, id in contents.class_ids.items()})
    return notes
