"""Decides how a commit stores packed values, and loads them again.

A packed value stays text while it is unchanged and nothing else refers to one of its parts. A short one with a single
holder is stored inside that holder, as `{shape: text}`. Any other has a head cell, and a long one also a cell for its
text. Each session that opens a long value parses all of it, so it is stored as ordinary cells after a few of those.
"""

import itertools
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.codec.shapes import PART_COST, ContainerShape
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import OBJECT_CLASSES, HeapObject, Value
from konik.statemachine.programs.storage.cells import PACKED, Cells, object_key
from konik.statemachine.programs.values.packed import SHORT_MAX, Packable, Packed, is_unchanged
from konik.statemachine.yielding import PACE, yield_point

OPENINGS_MAX: Final = 2


class Packing:
    """The packed values of one heap, between two commits."""

    def __init__(self, cells: Cells, meter: Meter, codec: Codec) -> None:
        self._cells, self._meter, self._codec = cells, meter, codec
        self._holders: dict[HeapObject, int] = {}
        self._texts: dict[int, tuple[str, int]] = {}
        """For each loaded value with a long text: the name of the text's cell, and its size."""
        self._heads: dict[int, tuple[str, int]] = {}
        """The shape and the openings in each head that was loaded. Nothing else in a head can change."""
        self._foreign_shapes: dict[str, ContainerShape] = {}

    # Loading

    def load_item(self, item: dict[str, str]) -> Value:
        ((name, text),) = item.items()
        shape = self._codec.shapes.by_name.get(name) or self._foreign_shapes.get(name) or self._shape(name)
        return shape.packed(Packed(shape, self._meter, text))

    def postpone_item(self, item: dict[str, str]) -> Value:
        """Charges `load_item`, but returns the item itself if a commit would store its value as just that item."""
        (name,) = item
        if name not in self._codec.shapes.by_name:
            return self.load_item(item)
        self._meter.fuel -= PART_COST
        self._meter.has_packed_values = True
        return item

    def load_postponed(self, item: dict[str, str]) -> Value:
        self._meter.fuel += PART_COST
        return self.load_item(item)

    def load_head(self, address: int, head: list[Any]) -> Value:
        """A head is `[PACKED, null, shape, openings, text]`, or has the name and size of the text's cell instead."""
        _, _, name, openings, text = head
        self._heads[address] = name, openings
        shape = self._codec.shapes.by_name.get(name) or self._shape(name)
        if isinstance(text, list):
            cell, _ = self._texts[address] = text[0], text[1]
            text = partial(self._cells.read_text, cell)
        packed = Packed(shape, self._meter, text)
        packed.openings = openings
        return shape.packed(packed)

    def _shape(self, name: str) -> ContainerShape:
        digest, shapes = name.partition(" ")[0], self._codec.shapes
        if digest == shapes.digest:
            return shapes.named(name)
        table = self._cells.read_class_table(digest)
        self._meter.count(len(table))
        shape = self._foreign_shapes[name] = self._codec.foreign_shapes(table).named(name)
        return shape

    # Storing

    def keep_classes(self) -> None:
        """Stores the class table, without which another module could not read this one's texts."""
        self._cells.write_class_table(self._codec.shapes.digest, self._codec.shapes.class_table)

    def count_holders(
        self, values: Iterable[Value], loaded: list[Value], parts: Callable[[HeapObject], Iterable[Value]]
    ) -> None:
        """Counts the references to each unstored object: from `values`, from `loaded`, and from what those reach."""
        holders = self._holders
        for visited in itertools.count(1):
            for value in values:
                if type(value) in OBJECT_CLASSES and value.address <= 0:
                    holders[value] = count = holders.get(value, 0) + 1
                    if count == 1:
                        loaded.append(value)
            if not loaded:
                return
            if not visited % PACE:
                yield_point()
            values = parts(loaded.pop())

    def share(self, values: Iterable[Value]) -> None:
        """Keeps the values out of their holder's cell."""
        for value in values:
            if isinstance(value, HeapObject):
                self._holders[value] = self._holders.get(value, 0) + 1

    def _is_private(self, value: HeapObject) -> bool:
        return value.address == 0 and self._holders.get(value) == 1

    def item(self, value: Value) -> dict[str, str] | None:
        """Returns the item that stands for the value inside its holder, or None if it needs an address."""
        if not isinstance(value, Packable) or (packed := value.packed) is None or not self._is_private(value):
            return None
        if packed.content is not None and not is_unchanged(value, self._is_private):
            return None
        return {packed.shape.name: text} if len(text := packed.text) <= SHORT_MAX else None

    def store_head(self, value: Packable) -> bool:
        """Stores a value that has an address as text. Returns False if it needs ordinary cells instead."""
        packed, address = value.packed, value.address
        cell = self._texts.get(address)
        if packed is not None and is_unchanged(value, self._is_private):
            is_long = cell is not None or len(packed.text) > SHORT_MAX
            openings = packed.openings + (is_long and packed.content is not None)
            if openings <= OPENINGS_MAX:
                if self._heads.get(address) == (packed.shape.name, openings):
                    return True
                if is_long and cell is None:
                    cell = self._cells.write_text(address, packed.text, packed.lender)
                head = [PACKED, None, packed.shape.name, openings, cell or packed.text]
                self._cells.write(object_key(address), head, [], self._cells.is_new(address))
                return True
        if cell is not None:
            self._cells.delete_text(*cell)
        return False
