"""`Stored` and `Sealed`, which keep a value's content out of the cluster, and the markers of a form's fields.

The cluster gets an *envelope* in place of such a value: a JSON object whose only key names the markers.
"""

import enum
import types
import typing
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Annotated, Any

from konik.sdk.values.annotations import is_union, resolved


@dataclass(frozen=True)
class Stored:
    """Keeps a large value in an object store or a directory: `Annotated[bytes, Stored()]`.

    Tasks and clients get the value itself. The cluster holds a reference, which a workflow can only pass on.
    """


@dataclass(frozen=True)
class Sealed:
    """Encrypts a value with your key before it leaves the process: `Annotated[str, Sealed()]`.

    Tasks and clients get the value itself. The cluster holds the ciphertext, which a workflow can only pass on.
    """


@dataclass(frozen=True)
class Multiline:
    """Gives a string a text area in forms: `Annotated[str, Multiline()]`."""


@dataclass(frozen=True)
class FileContent(Stored):
    """Marks the content of a `File`, which has a prefix of its own in the object store."""


@dataclass(frozen=True)
class Fixed:
    """Shows a form's field, and keeps people from changing it: `Annotated[str, Fixed()]`."""


@dataclass(frozen=True)
class Total:
    """Shows the sum of an amount below the table of its records: `Annotated[Decimal, Total()]`."""


@dataclass(frozen=True)
class Buttons:
    """Gives each choice of a form's enum, literal or bool a button that answers: `Annotated[Decision, Buttons()]`."""


@dataclass(frozen=True, init=False)
class Labels:
    """Names the choices of a field for people: `Annotated[bool, Labels({True: "Approve", False: "Reject"})]`."""

    labels: tuple[tuple[str, str], ...]

    def __init__(self, labels: Mapping[Any, str]) -> None:
        values = (each.value if isinstance(each, enum.Enum) else each for each in labels)
        keys = (str(each).lower() if isinstance(each, bool) else str(each) for each in values)
        object.__setattr__(self, "labels", tuple(zip(keys, labels.values(), strict=True)))


_KEYWORDS = {FileContent: "x-file", Fixed: "x-fixed", Total: "x-total", Buttons: "x-buttons"}


def keywords_of(marker: object) -> dict[str, object]:
    """Returns what a marker adds to a JSON Schema. One without its parentheses counts too."""
    if isinstance(marker, Labels):
        return {"x-labels": dict(marker.labels)}
    return {keyword: True for kind, keyword in _KEYWORDS.items() if marker is kind or isinstance(marker, kind)}


class Marking(enum.Flag):
    """The markers of a type."""

    PLAIN = 0
    STORED = enum.auto()
    SEALED = enum.auto()

    @property
    def title(self) -> str:
        """Its name in messages and in the descriptions of types."""
        return "+".join(str(each.name).title() for each in self)

    @property
    def key(self) -> str:
        """The key of its envelopes."""
        return "$" + self.title.lower()


MARKINGS = {each.key: each for each in (Marking.STORED, Marking.SEALED, Marking.STORED | Marking.SEALED)}
"""By the keys of their envelopes."""


def marking_in(notes: Iterable[object]) -> Marking:
    """The markers in the metadata of an `Annotated` type. A marker without its parentheses counts too."""
    found = Marking.PLAIN
    for note in notes:
        if note is Stored or isinstance(note, Stored):
            found |= Marking.STORED
        elif note is Sealed or isinstance(note, Sealed):
            found |= Marking.SEALED
    return found


def marking_of(annotation: Any) -> Marking:
    """The outermost markers of an annotation, which may be optional."""
    if annotation is None or isinstance(annotation, type):
        return Marking.PLAIN
    annotation = resolved(annotation)
    if typing.get_origin(annotation) is Annotated:
        return marking_in(annotation.__metadata__) or marking_of(annotation.__origin__)
    members = [each for each in typing.get_args(annotation) if each is not types.NoneType]
    return marking_of(members[0]) if is_union(annotation) and len(members) == 1 else Marking.PLAIN


def without_stored(annotation: Any) -> Any:
    """Removes the outermost `Stored` from an annotation whose `marking_of` is only that."""
    annotation = resolved(annotation)
    if typing.get_origin(annotation) is Annotated:
        notes = [note for note in annotation.__metadata__ if not marking_in([note])]
        content = annotation.__origin__
        content = without_stored(content) if marking_of(content) else content
        return Annotated[content, *notes] if notes else content
    [present] = (member for member in typing.get_args(annotation) if member is not types.NoneType)
    return without_stored(present) | None
