"""Writes the notes by which a node finds the worker that gives a class's verdict (`api/programs/notes.py`)."""

from contextlib import suppress
from typing import Any

import msgspec

from konik.api.programs.exchanges import Key
from konik.api.programs.notes import ClassCheck, Note, Notes
from konik.api.programs.tree import Json
from konik.sdk.errors import TaskSignatureError
from konik.sdk.language.tasks import Task
from konik.sdk.registration.signatures import Signature, digest
from konik.sdk.values import askings, rules, schema
from konik.sdk.values.codec.secrecy import declares_sealed
from konik.sdk.values.codec.shape import type_name


def add(notes: Notes, key: Key, task: Task[Any], parameter: int | None, class_id: schema.ClassId) -> None:
    """Adds the check of the type at a position in the task's signature, if it needs one. None is the result."""
    inputs = [declared for declared in task.parameters if not declared.is_context]
    annotation = task.returns if parameter is None else inputs[parameter].annotation
    if (asking := rules.asking_of(annotation)) is None:
        return
    described: Json = "any"
    with suppress(KeyError, TaskSignatureError):
        described = "any" if declares_sealed(annotation) else schema.describe(annotation, class_id)
    signature = Signature.of(task)
    check = ClassCheck(
        asking,
        task.name,
        fingerprints=[signature.detailed_fingerprint, signature.fingerprint],
        type=described,
        digest=digest(type_name(annotation).encode(), signature.detailed_fingerprint.encode()),
        parameter=parameter,
        reads_other_keys=askings.reads_other_keys(annotation),
    )
    kind, name = key
    notes.values.setdefault(kind, Note()).parts.setdefault(name, Note()).class_check = msgspec.to_builtins(check)
