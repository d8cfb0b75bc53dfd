"""Refuses a mark on a form's field where it can have no effect, such as `Total()` outside a table.

Only a mark that is written in the field's own annotation counts. One that comes with a shared alias, such as
`Euros = Annotated[Decimal, Total()]`, is meant for the places where it fits.
"""

import annotationlib
import re
from collections.abc import Iterator
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, Final, get_origin
from uuid import UUID

from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.values import marked_fields
from konik.sdk.values.markers import Buttons, Labels, Multiline, Total
from konik.sdk.values.records import record_of

_NUMBERS: Final = (int, float, Decimal)
_SCALARS: Final = (str, *_NUMBERS, date, time, timedelta, UUID, Enum)


def check(to: Translator) -> None:
    for form, refuse in to.definitions.first_asks.items():
        for owner, name, mark, members in _written_marks(form):
            if purpose := _missed_purpose(mark, members, is_column=mark is Total and _is_row(owner, to)):
                problem = f"{mark.__name__}() has no effect on {owner.__name__}.{name}"
                raise refuse(f"{problem}, because it {purpose}. Move it to such a field, or remove it")


def _missed_purpose(mark: type, members: list[Any], *, is_column: bool) -> str:
    """Returns what the mark is for, if a field with these types certainly cannot use it."""
    kinds = [member for member in members if isinstance(member, type) and issubclass(member, _SCALARS)]
    is_scalar = len(kinds) == len(members)
    has_choices = any(issubclass(kind, bool | Enum) for kind in kinds)
    has_string = any(issubclass(kind, str) and not issubclass(kind, Enum) for kind in kinds)
    has_number = any(issubclass(kind, _NUMBERS) and kind is not bool for kind in kinds)
    if mark is Total and (not is_column or (is_scalar and not has_number and not has_string)):
        return "sums the numbers in a column of a table, which is a list of records"
    if mark in (Buttons, Labels) and is_scalar and not has_choices:
        return "applies to the choices of a bool, an enum or a literal"
    if mark is Multiline and is_scalar and not has_string:
        return "applies to a string"
    return ""


def _written_marks(form: type) -> Iterator[tuple[type, str, type, list[Any]]]:
    """Yields the record, the field, the mark and the field's types, for the form and the records in it."""
    for record in marked_fields.records_in(form):
        for name, field in record_of(record).fields.items():
            markers, members = marked_fields.opened(field.type)
            for mark in (Total, Buttons, Labels, Multiline):
                if marked_fields.has(markers, mark) and re.search(rf"\b{mark.__name__}\b", _source_of(record, name)):
                    yield record, name, mark, members


def _source_of(record: type, name: str) -> str:
    """Returns the text of a field's annotation. It is empty for an inherited field, which other records share."""
    return annotationlib.get_annotations(record, format=annotationlib.Format.STRING).get(name, "")


def _is_row(record: type, to: Translator) -> bool:
    """Whether the record is the item of a collection anywhere in the workflow, which may show that as a table."""
    annotations = [*to.definitions.exchanged.values(), *to.definitions.annotations, *to.arrivals]
    annotations += [annotation for _, annotation in to.types.values() if get_origin(annotation)]
    return any(record in marked_fields.item_records(annotation) for annotation in annotations)
