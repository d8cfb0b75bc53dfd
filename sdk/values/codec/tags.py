"""Tags: what a document does not show of its value, such as the member of a union or the `maxlen` of a deque.

They travel beside the document, in `VariableValue.tags`, so a reader that does not know them gets the same JSON as
ever. Each names its part by a position: parts are counted in the order of the JSON text, and the whole is 0.

The tags are JSON, each with its position, name and detail: `[[0,"maxlen",2],[3,"member",["Refund",0]]]`.

* `member` has the class's name, and the number of earlier members of the union with that name.
* `class` has a key of `KEPT_CLASSES`, for a value whose type is `Any`, or is a `Sequence` or a `Collection`.
  A naive datetime in JSON has it under its own type too, except in pydantic and msgspec classes.
  For a member of a `StrEnum` or an `IntEnum`, it has the list of `api/programs/enum_tags.py`.
* `maxlen` has a deque's bound.
* `fold` has 1, `tzname` the name of a `timezone`, and `zone` the key of a `time`'s `ZoneInfo`.
* `key`, on the item of a dict, says whether its key is JSON text, and has the key's own tags.
* `value`, on what a serializer of pydantic has written, has the value itself. `delegated.py` has its format.
* `each` stands for many equal tags. `api/programs/tag_groups.py` has its format.
* `unset` travels as a bit of `VariableValue.unset`, and marks a field outside `model_fields_set`. Migrations ignore it.

Searches, a schedule's derived id and workflows below language version 4 ignore tags. In a deque that a workflow makes,
only a record or an enum member keeps its subclass or its member of a union.
"""

from collections import Counter, defaultdict
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from itertools import count
from typing import Any, Final, TypeAlias
from uuid import UUID

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.programs import enum_tags
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.narrowing import is_plain_dict, is_plain_list

Tags: TypeAlias = list[list[Any]]
"""Each has its position, its name and its detail. The tags of one part are listed from the outside in."""

UNSET: Final = "unset"
"""The tag of a field that is not in pydantic's `model_fields_set`. It is the outermost one, and has no detail.

Most models have such fields, so it travels as a bitmap, in `VariableValue.unset`.
"""

KEPT_CLASSES: Final[dict[str, type]] = {
    **{kind.__name__.lower(): kind for kind in (Decimal, UUID, date, time, datetime, timedelta, bytes)},
    **{kind.__name__: kind for kind in (tuple, set, frozenset, dict, Counter, WfRunId)},
}
"""The classes that a tag can name, apart from enums. No sender may choose which constructor its receiver runs."""
_CLASS_NAMES: Final = {kind: name for name, kind in KEPT_CLASSES.items()}

KEEPS_CLASSES: Final = ContextVar("keeps_classes", default=True)
"""False while a value is written for a reader of plain JSON, such as a builder workflow."""


@dataclass(frozen=True, slots=True)
class Tagged:
    """A document with one tag. A shape that has no use for the tag reads the document alone."""

    document: Any
    name: str
    detail: Any


def with_class(document: Any, kind: type) -> Any:
    name = _CLASS_NAMES.get(kind)
    is_needed = name is not None and KEEPS_CLASSES.get() and tagged_class(document) is not kind
    return Tagged(document, "class", name) if is_needed else document


def tagged_class(document: Any) -> type | None:
    is_class = type(document) is Tagged and document.name == "class" and type(document.detail) is str
    return KEPT_CLASSES.get(document.detail) if is_class else None


def member_tag(document: Tagged) -> enum_tags.MemberTag | None:
    is_member = document.name == "class" and type(document.document) in (str, int)
    return enum_tags.parse(document.detail) if is_member else None


def split(document: Any) -> tuple[Any, Tags]:
    """Returns the document without its tags, and the tags."""
    tags: Tags = []
    positions = count()

    def visit(part: Any) -> Any:
        position = next(positions)
        while isinstance(part, Tagged):
            tags.append([position, part.name, part.detail])
            part = part.document
        if is_plain_dict(part):
            return {key: visit(item) for key, item in part.items()}
        return list(map(visit, part)) if is_plain_list(part) else part

    return visit(document), tags


def untagged(document: Any) -> Any:
    return split(document)[0] if type(document) in (Tagged, list, dict) else document


def is_unset(document: Any) -> bool:
    return type(document) is Tagged and document.name == UNSET


def as_set(document: Any) -> Any:
    return document.document if is_unset(document) else document


def join(document: Any, tags: Any) -> Any:
    """Reverses `split`. Any client may have written the tags."""
    by_position, positions = defaultdict[int, list[tuple[str, Any]]](list), count()
    try:
        for position, name, detail in tags:
            by_position[position].append((name, detail))
    except TypeError, ValueError:
        raise ValueConversionError("the tags of the value are malformed") from None

    def visit(part: Any) -> Any:
        own = by_position.get(next(positions), ())
        if is_plain_dict(part):
            part = {key: visit(item) for key, item in part.items()}
        elif is_plain_list(part):
            part = list(map(visit, part))
        for name, detail in reversed(own):
            part = Tagged(part, name, detail)
        return part

    return visit(document)
