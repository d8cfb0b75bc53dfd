"""Packed values: lists, tuples, dicts and records that stay JSON text until a program looks inside.

A packed value has its ordinary class, but lacks the attributes for its content. Reading one of them opens the value by
one level, and its parts are packed in turn. Operations therefore need not know about packing. Only an assignment to a
record's field has to say that the text is outdated: a `PagedList` records its own changes.
"""

from abc import abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, Protocol

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.values.pages import PagedList
from konik.statemachine.values.text import json_text

JSON_PER_UNIT: Final = 16
"""The characters that one unit pays for when packed text is checked, parsed or serialised."""
COPIED_PER_UNIT: Final = 1_024

HEAP_BYTES_PACKING_MAX: Final = 4_000_000
"""A larger heap gets no further packed values. That bounds the work of opening them, which the fuel limit therefore
leaves out: reading one field of each of many results must cost a program no more than if they had been decoded."""

_CONTENT: Final = frozenset(("items", "fields", "extra", "entries", "index", "first", "version"))


class Form(Protocol):
    """The type of a packed value. `codec/forms.py` has the forms."""

    name: str
    """Identifies the form in the heap."""
    description: Any
    """The type's JSON, or None if its classes are those of another version of the workflow."""
    dialect: int

    def open(self, value: Any, packed: "Packed") -> None:
        """Sets all attributes for the value's content, or raises before it has set one."""


class Packed:
    """The JSON that a value came from. It starts with the text or the document, and computes the other on demand."""

    __slots__ = ("_document", "_text", "content", "form", "lender", "meter", "openings")

    def __init__(self, form: Form, meter: Meter, text: str | Callable[[], str] | None, document: Any = None) -> None:
        self.form, self.meter, self._text, self._document = form, meter, text, document
        self.content: PagedList | dict[str, Value] | None = None
        """The items or fields, once the value is open."""
        self.lender = ""
        """The guid of the task whose stored result is this text."""
        self.openings = 0
        """How many earlier sessions have opened the value."""

    @property
    def text(self) -> str:
        if self._text is None:
            self._text = json_text.write_tree(self._document)
            self.meter.overdraw(20 + len(self._text) // JSON_PER_UNIT)
        elif not isinstance(self._text, str):
            self._text = self._text()
        return self._text

    @property
    def document(self) -> Any:
        """It is shared, so do not change it."""
        if self._document is None:
            self.meter.count(10 + len(self.text) // JSON_PER_UNIT)
            self._document = json_text.parse_stored(self.text)
        return self._document


class Packable(HeapObject):
    """`packed` is None for a value that a program has built."""

    __slots__ = ("packed",)

    packed: Packed | None

    def source(self) -> Packed | None:
        """Returns `packed`, unless the value's own items or fields have changed."""
        packed = self.packed
        if packed is None or type(packed.content) is not PagedList:
            return packed
        return packed if self.content() is packed.content and not packed.content.changed else None

    @abstractmethod
    def content(self) -> Any:
        """Returns the container of the value's parts."""

    if not TYPE_CHECKING:  # The type checker would accept every attribute.

        def __getattr__(self, name):
            packed = self.packed if name in _CONTENT else None
            if packed is None or packed.content is not None:
                raise AttributeError(name)
            packed.meter.spend(10)
            packed.form.open(self, packed)
            return getattr(self, name)


def objects_in(content: PagedList | list[Value] | dict[str, Value]) -> list[Value]:
    """Returns the parts that are objects, and loads nothing."""
    objects: list[Value] = []
    if isinstance(content, PagedList):
        for page in content.pages.values():
            objects += objects_in(page)
    else:
        for part in content.values() if type(content) is dict else content:
            if isinstance(part, HeapObject):
                objects.append(part)
    return objects


def is_unchanged(value: HeapObject, allows: Callable[[HeapObject], bool] | None = None) -> bool:
    """Returns whether the packed text still says what the value and its parts are, and `allows` each opened part."""
    if not isinstance(value, Packable) or (packed := value.source()) is None:
        return False
    for part in () if packed.content is None else objects_in(packed.content):
        packed.meter.overdraw(3)
        if not (is_unchanged(part, allows) and (allows is None or allows(part))):
            return False
    return True
