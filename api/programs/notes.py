"""What annotations say beyond the types of a module: descriptions, constraints, marked types and declared tasks.

Notes are stored as one string in the module. Programs never read them, and they are no part of the fingerprint.
"""

from collections.abc import Mapping
from enum import StrEnum, auto
from typing import Final

import msgspec
from msgspec import Struct

from konik.api.programs.tree import Json

NOTES: Final = "notes"
"""Their key in a module."""

ITEM: Final = "*"
"""In `Note.parts`: every item of a list or a set, and every value of a dict."""

UNREAD: Final = "unread"
"""A kind in `Notes.values`: by a declared task's name, the keys that the code neither reads nor passes on.

Only the SDK of 0.7.0 writes it.
"""

DECLARED_SIGNATURE: Final = "declared-"
"""Begins the signature with which a caller starts a job of a declared task."""

OUTPUT: Final = "output"
"""A kind in `Notes.values`: by a task's name, the note on its result."""

VARIABLE: Final = "variable"
"""A kind in `Notes.values`: by a variable's name, a note with only the `ClassCheck` for an operator's value."""

VALIDATIONS: Final = "validations"
INPUT_VALIDATIONS: Final = "input validations"
"""Kinds in `Notes.values`: the names of the tasks that the compiler has added to validate any value, and an input."""

VALIDATED: Final = "$final"
"""The `VariableValue.claim` of a value that needs no such task. The cluster finds it with the key of that name."""
BUILT: Final = "built"
"""The claim of a value whose sender has its class's verdict. No node asks a worker about it, but a run's step does."""
PLAIN: Final = "plain"
"""The claim of a value that is spelt as the SDK writes it. No node asks about it, unless its class has code."""
UNBUILT: Final = "json"
"""The claim of a value that is a sender's JSON text, from which a worker has yet to build it."""

KEPT_KEY: Final = "$kept"
"""In such an answer, it has the fields that the sender has left as the form shows them, under the form's keys."""

CLASS_CHECK: Final = "class_check"
"""Occurs in a module if one of its notes has a `ClassCheck`."""


class Asking(StrEnum):
    """Which values of a type need the verdict of their class."""

    IN_DOUBT = auto()
    """The class has no code, but its library takes spellings that the cluster does not know."""
    IF_FITTING = auto()
    """The class has code that sees only what fits the type. The cluster refuses the rest, unless it has a doubt."""
    ALWAYS = auto()
    """The class's code or aliases read the JSON as it was sent, so the type says nothing about that."""


class ClassCheck(Struct, omit_defaults=True):
    """Says how a node gets the verdict of a value's class."""

    asking: Asking
    task: str
    """A worker that serves this task has the class."""
    fingerprints: list[str]
    """Those that the task's revision can have, the most exact one first."""
    type: Json
    """It is `any` if the module lacks its classes, and so never reads it."""
    digest: str
    """Stands for the class's name and fields. Two receivers with the same one can share a built value."""
    parameter: int | None = None
    """The position of the parameter that has the class, or None for the result."""
    reads_other_keys: bool = False
    """Whether the class can need members that neither its fields nor their aliases name."""


class Note(Struct, omit_defaults=True):
    """The note on a type. That on `T | None` is the note on `T`."""

    title: str = ""
    description: str = ""
    is_multiline: bool = False
    is_masked: bool = False
    is_email: bool = False
    checks: dict[str, tuple[str, Json]] = {}
    """By pydantic's keyword: the scalar type and the document of each bound, as in a `checked` type."""
    pattern: str = ""
    content: Json = None
    """The type inside a `Stored` or `Sealed` one."""
    parts: dict[str, Note] = {}
    """By a field's name, a TypedDict's key, a tuple's position, or `ITEM`."""
    # Release 0.6.0 ignores the rest. They take any JSON, so that the same notes are malformed for both releases.
    forbids_extra: Json = False
    """Of a record: whether its class refuses unknown keys."""
    discriminator: Json = ""
    """Of a union: the name of the field without which pydantic chooses no member."""
    keywords: Json = None
    """What a form's markers or a field's alias add to the schema, such as `{"x-total": true}`."""
    refused_names: Json = None
    """Of a record: the names of the fields that its class takes only under an alias."""
    class_check: Json = None
    """Of a value from outside: its `ClassCheck`."""

    def part(self, key: str) -> Note:
        return self.parts.get(key, BLANK)


BLANK: Final = Note()


class DeclaredTask(Struct, omit_defaults=True):
    """A task whose body is empty, because another program serves it."""

    result: Json
    """The type. It is `any` if the module lacks its classes, and so never reads it."""
    signature: str
    """Only deploys read it (`sdk/registration/signatures.py`)."""
    is_strict: bool = False
    """False only in a module of 0.7.0 or earlier."""
    note: Note = msgspec.field(default_factory=Note)


class Notes(Struct, omit_defaults=True):
    values: dict[str, Note] = {}
    """The parts of each are the inputs, events, failures or result, by the kinds and names of `exchanges.Key`."""
    records: dict[str, Note] = {}
    """By class id."""
    classes: dict[str, Json] = {}
    """The classes that only a `Note.content` uses, as in the module's class table."""
    declarations: dict[str, DeclaredTask] = {}
    """By the task's name."""
    read_contents: list[str] = []
    """For declarations that are not strict: the class ids of the business errors whose `content` the code may read."""
    is_strict: Json = False
    """Whether every value that a run receives is checked. False only in a module of 0.7.0 or earlier."""

    @classmethod
    def of(cls, module: Mapping[str, Json]) -> Notes:
        """Raises ValueError for malformed notes."""
        try:
            return msgspec.json.decode(module.get(NOTES, "{}"), type=cls)
        except (msgspec.DecodeError, TypeError) as error:
            raise ValueError("the notes are malformed") from error

    def on_value(self, kind: str, name: str) -> Note:
        return self.values.get(kind, BLANK).part(name)

    def on_record(self, class_id: str) -> Note:
        return self.records.get(class_id, BLANK)
