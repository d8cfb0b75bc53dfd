"""Tags: what a document does not show of its value. `sdk/values/codec/tags.py` explains them.

A walk over a document is not charged, because its parts were charged when they were parsed or written.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from typing import Any, Final, TypeAlias

from konik.api.programs import enum_tags, tag_groups
from konik.statemachine import version
from konik.statemachine.programs.errors import value_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.yielding import PACE, paced, yield_point

Tags: TypeAlias = list[list[Any]]
"""Each has its position, its name and its detail. The tags of one part are listed from the outside in."""

UNSET: Final = "unset"
"""The tag of a pydantic model's field that was left to its default. It is the outermost one, and has no detail."""

CLASS: Final = "class"
"""The tag of a value whose class its type does not name, such as a Decimal in a plain dict."""

VALUE: Final = "value"
"""The tag of what a serializer has written for a model's field. `sdk/values/codec/delegated.py` has its format."""

_TAG_COST: Final = 15
_MEMBER_COST: Final = 2
_TAGS_PER_PART_MAX: Final = 16


@dataclass(frozen=True, slots=True)
class Tagged:
    """A document with one tag. A type that has no use for the tag reads the document alone."""

    document: Any
    name: str
    detail: Any


def tagged(document: Any, name: str, detail: Any, meter: Meter) -> Any:
    """Adds a tag, if the program's language version has tags."""
    if not version.TAGGED_VALUES.is_in(meter.language):
        return document
    meter.spend(_TAG_COST)
    meter.has_tags = True
    return Tagged(document, name, detail)


def with_class(document: Any, name: str, meter: Meter) -> Any:
    return tagged(document, CLASS, name, meter) if version.KEPT_CLASSES.is_in(meter.language) else document


def class_name(document: Tagged, meter: Meter) -> str:
    """Returns the name in a tag of `with_class`, or an empty string for any other tag."""
    is_class = document.name == CLASS and type(document.detail) is str
    return document.detail if is_class and version.KEPT_CLASSES.is_in(meter.language) else ""


def member_tag(document: Tagged, meter: Meter) -> enum_tags.MemberTag | None:
    """Returns the tag of an enum's member, or None for any other tag."""
    is_member = document.name == CLASS and type(document.document) in (str, int)
    return enum_tags.parse(document.detail) if is_member and version.TRAVELLING_ENUMS.is_in(meter.language) else None


def has_own_value(document: Any, meter: Meter) -> bool:
    """Whether the tag VALUE has another document than the tagged one."""
    if type(document) is not Tagged or document.name != VALUE or not version.SERIALIZED_FIELDS.is_in(meter.language):
        return False
    return type(document.detail) is list and len(document.detail) == 2


def as_unset(document: Any, meter: Meter) -> Tagged:
    meter.has_tags = True
    return Tagged(document, UNSET, None)


def is_unset(document: Any, meter: Meter) -> bool:
    return type(document) is Tagged and document.name == UNSET and version.UNSET_FIELDS.is_in(meter.language)


def as_set(document: Any) -> Any:
    return document.document if type(document) is Tagged and document.name == UNSET else document


def as_sent(tags: Tags, meter: Meter) -> Tags:
    """Returns those of the tags that `split` has found which travel in `VariableValue.tags`."""
    if version.UNSET_FIELDS.is_in(meter.language):
        tags = [tag for tag in tags if tag[1] != UNSET]
    return tag_groups.grouped(tags) if version.KEPT_CLASSES.is_in(meter.language) else tags


def unset_bitmap(tags: Tags) -> bytes:
    """Returns `VariableValue.unset` for the tags that `split` has found."""
    positions = [position for position, name, _ in tags if name == UNSET]
    bitmap = bytearray(positions[-1] // 8 + 1 if positions else 0)
    for position in positions:
        bitmap[position // 8] |= 1 << position % 8
    return bytes(bitmap)


def mark_unset(document: Any, bitmap: bytes, meter: Meter) -> None:
    """Tags the members of a document's objects, in place. The bits of other parts are ignored."""
    pending: list[tuple[Any, Any]] = [([document], 0)]
    for position in paced(range(8 * len(bitmap))):
        if not pending:
            return
        holder, key = pending.pop()
        part = bare(holder[key])
        if bitmap[position // 8] >> position % 8 & 1 and type(holder) is dict:
            holder[key] = as_unset(holder[key], meter)
        if type(part) is dict:
            pending += [(part, each) for each in reversed(part)]
        elif type(part) is list:
            pending += [(part, each) for each in reversed(range(len(part)))]


def _positions() -> Iterator[int]:
    """Counts the parts of a walk, with yield points."""
    for position in count():
        yield position
        if position % PACE == PACE - 1:
            yield_point()


def split(document: Any, meter: Meter) -> tuple[Any, Tags]:
    """Returns the document without its tags, and the tags."""
    tags: Tags = []
    if not meter.has_tags:
        return document, tags
    positions = _positions()

    def visit(part: Any) -> Any:
        position = next(positions)
        while type(part) is Tagged:
            tags.append([position, part.name, part.detail])
            part = part.document
        if type(part) is dict:
            return dict(zip(part, map(visit, part.values()), strict=True))
        return list(map(visit, part)) if type(part) is list else part

    return visit(document), tags


def bare(document: Any) -> Any:
    """Returns the document without its own tags. Its parts keep theirs."""
    while type(document) is Tagged:
        document = document.document
    return document


def join(document: Any, tags: Any, meter: Meter) -> Any:
    """Reverses `split`. Any client may have written the tags."""
    by_position, positions = dict[int, list[tuple[str, Any]]](), _positions()
    has_groups = version.KEPT_CLASSES.is_in(meter.language)
    for tag in tags if type(tags) is list else [tags]:
        meter.spend(_TAG_COST)
        members = tag_groups.members(tag) if has_groups else [tag]
        meter.spend(_MEMBER_COST * (len(members) - 1))
        for member in paced(members):
            match member:
                case [int(position), str(name), detail] if len(by_position.get(position, ())) < _TAGS_PER_PART_MAX:
                    by_position.setdefault(position, []).append((name, detail))
                case _:
                    raise value_error("the tags of the value are malformed")

    def visit(part: Any) -> Any:
        own = by_position.get(next(positions), ())
        if type(part) is dict:
            part = dict(zip(part, map(visit, part.values()), strict=True))
        elif type(part) is list:
            part = list(map(visit, part))
        for name, detail in reversed(own):
            part = tagged(part, name, detail, meter)
        return part

    return visit(document)
