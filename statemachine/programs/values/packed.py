"""Packed values: collections and records that stay JSON text until a program looks inside.

A packed value has its ordinary class, but lacks the attributes for its content. Reading one of them opens the value by
one level, and its parts are packed in turn. Operations therefore need not know about packing. Only an assignment to a
record's field has to say that the text is outdated: a `PagedList` records its own changes. Most rows are read only for
some numbers or strings, which `Packed.scalar` finds without opening them.

A value is decoded at once instead, at about 100 units for each small record, in these cases:

* Its type contains a set, bytes, a `timedelta`, a dict whose keys are not strings, a union other than `X | None`, a
  recursive class, a `@struct`, a custom converter, or a pydantic model with computed fields, a root, or bounds on a
  date or time.
* It is not written as Konik's SDK writes that type, for example with missing, unknown or reordered fields, or a whole
  number for a `float`. A subclass's instance, a named time zone, an integer beyond 64 bits, an infinite `float` or NaN,
  and untyped JSON with more than eight levels count as such.
* It has a tag at a place with a type, other than the class of a `Sequence` or a `Collection`.
* The run already holds more values than `RunCapacity.packing_heap_bytes`.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterable
from itertools import chain
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, Protocol

from msgspec import Struct

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import OBJECT_CLASSES, HeapObject, Value
from konik.statemachine.programs.values.pages import PagedList
from konik.statemachine.yielding import paced

JSON_PER_UNIT: Final = 16
"""The characters that one unit pays for when packed text is checked, parsed or serialised."""
TAGGED_PER_UNIT: Final = 4
"""The same for a text with tags, because each part is then visited."""
COPIED_PER_UNIT: Final = 1_024

SHORT_MAX: Final = 512
"""The characters of a short text."""

JSON_SCALARS: Final = frozenset((NoneType, bool, int, float, str))
NOT_PLAIN: Final = object()

_CONTENT: Final = frozenset(("items", "fields", "extra", "unset", "entries", "index", "first", "version"))


class Shape(Protocol):
    """The type of a packed value. `codec/shapes.py` has the shapes."""

    name: str
    """Identifies the shape in the heap."""
    description: Any
    """The type's JSON, or None if its classes are those of another version of the workflow."""
    dialect: int
    plain_keys: frozenset[str] | None
    """The fields or keys whose value is their document, if that is a scalar without a tag. None stands for all."""

    def parse(self, text: str, meter: Meter) -> Any:
        """Returns the document, with its tags. `lines_of` describes the text."""

    def write(self, document: Any, meter: Meter) -> str:
        """Reverses `parse`."""

    def open(self, value: Any, packed: Packed) -> None:
        """Sets all attributes for the value's content, or raises before it has set one."""


class Packed(Struct, eq=False):
    """The JSON that a value came from. It starts with the text or the document, and computes the other on demand."""

    shape: Shape
    meter: Meter
    _text: str | Callable[[], str] | None
    _document: Any = None
    content: PagedList | dict[str, Value] | None = None
    """The items or fields, once the value is open."""
    lender: str = ""
    """The guid of the task whose stored result is this text."""
    openings: int = 0
    """How many earlier sessions have opened the value."""
    is_flat: bool = False
    """Whether opening has shown that the document has only scalars, so that no walk needs to visit its parts."""

    def open(self, value: Packable) -> None:
        self.meter.spend(10)
        self.shape.open(value, self)

    def scalar(self, key: str) -> Value:
        """Returns a field or an item without opening the value. Returns NOT_PLAIN if that needs more than a lookup."""
        if (plain_keys := self.shape.plain_keys) is not None and key not in plain_keys:
            return NOT_PLAIN
        if (document := self._document) is None:
            if not isinstance(self._text, str) or len(self._text) > SHORT_MAX:
                return NOT_PLAIN  # The heap unpacks a long text that many sessions parse, and counts only openings.
            document = self.document
        item = document.get(key, NOT_PLAIN) if type(document) is dict else NOT_PLAIN
        return item if type(item) in JSON_SCALARS else NOT_PLAIN

    @property
    def text(self) -> str:
        if isinstance(text := self._text, str):
            return text
        if text is None:
            text = self._text = self.shape.write(self._document, self.meter)
            self.meter.fuel -= 20 + len(text) // JSON_PER_UNIT
        else:
            text = self._text = text()
        return text

    @property
    def document(self) -> Any:
        """It is shared, so do not change it."""
        if self._document is None:
            self.meter.count(10 + len(text := self.text) // JSON_PER_UNIT)
            self._document = self.shape.parse(text, self.meter)
        return self._document


class Packable(HeapObject):
    """`packed` is None for a value that a program has built."""

    __slots__ = ("packed",)

    packed: Packed | None

    @abstractmethod
    def content(self) -> Any:
        """Returns the container of the value's parts."""

    if not TYPE_CHECKING:  # The type checker would accept every attribute.

        def __getattr__(self, name):
            packed = self.packed if name in _CONTENT else None
            if packed is None or packed.content is not None:
                raise AttributeError(name)
            packed.open(self)
            return getattr(self, name)


def text_of(json: str, unset: bytes, tags: str) -> str:
    """Reverses `lines_of`."""
    return f"{json}\n{unset.hex()}\n{tags}" if tags else f"{json}\n{unset.hex()}" if unset else json


def lines_of(text: str) -> tuple[str, str, str]:
    """Returns a packed value's JSON, the bitmap of its unset fields in hex, and its other tags."""
    json, _, rest = text.partition("\n")
    unset, _, tags = rest.partition("\n")
    return json, unset, tags


def objects_in(content: PagedList | list[Value] | dict[str, Value]) -> list[Value]:
    """Returns the parts that are objects, and loads nothing."""
    parts: Iterable[Value]
    if isinstance(content, dict):
        parts = content.values()
    else:
        parts = content if isinstance(content, list) else chain(*content.pages.values())
    return [part for part in parts if type(part) in OBJECT_CLASSES]


def is_unchanged(value: HeapObject, allows: Callable[[HeapObject], bool] | None = None) -> bool:
    """Returns whether the packed text still says what the value and its parts are, and `allows` each opened part."""
    if not isinstance(value, Packable) or (packed := value.packed) is None:
        return False
    if (content := packed.content) is None:
        return True
    if type(content) is PagedList and (value.content() is not content or content.changed):
        return False
    if packed.is_flat:
        return True
    for part in paced(objects_in(content)):
        packed.meter.fuel -= 3
        if not (is_unchanged(part, allows) and (allows is None or allows(part))):
            return False
    return True
