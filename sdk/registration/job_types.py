"""Describes the types of a job's inputs and result, for `PutStandaloneTaskRequest.types`."""

import json
from contextlib import suppress
from typing import Any, Final

import msgspec

from konik.api.programs.notes import BLANK, NOTES, OUTPUT, Note, Notes
from konik.api.programs.tree import WORKERS_DEFAULT, Json
from konik.sdk.errors import TaskSignatureError
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Validation
from konik.sdk.names import dashed
from konik.sdk.registration import class_checks, declared_tasks
from konik.sdk.registration.tasks import failures_near, is_stub
from konik.sdk.values import schema
from konik.sdk.values.notes import NoteReader, ambiguity, without_blanks
from konik.sdk.values.records import UnreadableAnnotation, hints_of, record_of

_CHARACTERS_MAX: Final = 200_000


def types_of(task: Task[Any]) -> str:
    """Returns the empty string for types that are too large. Such a job has only the types of its TaskDef."""
    table, inputs = ClassTable(), {each.name: each.annotation for each in task.parameters if not each.is_context}
    variables, result = {name: table.describe(each) for name, each in inputs.items()}, table.describe(task.returns)
    failures = table.add_failures(task) if is_stub(task) else {}
    reader = NoteReader(table.class_id)
    values = {
        kind: Note(parts=without_blanks({name: reader.read(each) for name, each in annotations.items()}))
        for kind, annotations in (("input", inputs), ("result", {"": task.returns}), ("failure", failures))
    }
    records = {id: reader.records.get(kind, BLANK) for kind, id in table.ids.items()}
    declared = {task.name: declared_tasks.described(task, result, reader)} if is_stub(task) else {}
    if declared and (problem := next(filter(None, map(ambiguity, task.types)), None)):
        raise TaskSignatureError(f"{task.name}: {problem}")
    notes = Notes(without_blanks(values), without_blanks(records), declarations=declared)
    if not declared and not isinstance(task, Validation):
        for position, name in enumerate(inputs):
            class_checks.add(notes, ("input", name), task, position, table.ids.__getitem__)
        class_checks.add(notes, (OUTPUT, task.name), task, None, table.ids.__getitem__)
    written = json.dumps(msgspec.to_builtins(notes))
    types = {"classes": table.entries, "variables": variables, "result": result, NOTES: written}
    text = json.dumps(types, separators=(",", ":"))
    if declared and (len(text) > _CHARACTERS_MAX or (result == "any" and task.returns not in (Any, object))):
        raise TaskSignatureError(f"the cluster cannot check the types of {task.name}. Simplify them, or write Any")
    return text if len(text) <= _CHARACTERS_MAX else ""


class ClassTable:
    def __init__(self) -> None:
        self.ids: dict[type, str] = {}
        self.entries: dict[str, Json] = {}

    def describe(self, annotation: Any) -> Json:
        """A job can have types that no workflow could. Only its worker checks those."""
        try:
            return schema.describe(annotation, self.class_id)
        except TaskSignatureError, UnreadableAnnotation, RecursionError:
            return "any"

    def add_failures(self, task: Task[Any]) -> dict[str, Any]:
        """Lists the business errors that a JSON worker may report. Returns their contents' types, by class name."""
        contents: dict[str, Any] = {}
        for kind in failures_near(task):
            with suppress(NameError):
                content = contents[kind.__name__] = hints_of(kind).get("content", Any)
                entry = {"kind": "exception", "name": kind.__name__, "mro": [kind.__name__]}
                failure = {"failure": dashed(kind.__name__), "content": self.describe(content)}
                self.entries[f"{kind.__name__}-failure"] = entry | failure
        return contents

    def class_id(self, kind: type) -> str:
        if kind not in self.ids:
            count = len(self.ids)
            self.ids[kind] = id = f"{kind.__name__}-{count}" if kind.__name__ in self.ids.values() else kind.__name__
            try:
                self.entries[id] = self._entry(kind)
            except Exception:
                while len(self.ids) > count:  # The classes inside it may refer to it.
                    self.entries.pop(self.ids.popitem()[1], None)
                raise
        return self.ids[kind]

    def _entry(self, kind: type) -> Json:
        """Keeps only the defaults that are empty or True. Any other may be a secret, or differ in each process."""
        entry = schema.describe_class(kind, self.class_id)
        for field in entry.get("fields", ()):
            is_kept = "default" in field and (field["default"] is True or not field["default"])
            if not is_kept and not record_of(kind).fields[field["name"]].is_required:
                field.pop("default", None)
                field.pop("default_tags", None)
                field["factory"] = WORKERS_DEFAULT
        return entry
