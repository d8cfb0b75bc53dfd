"""The changes of a deque that its methods and operators share."""

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.iteration import each, items_of
from konik.statemachine.programs.values.kinds import Deque
from konik.statemachine.programs.values.pages import PAGE_ITEMS, PagedList


def add(meter: Meter, target: Deque, item: Value, *, is_left: bool) -> None:
    """Adds an item at one end. A full deque drops the one at its other end."""
    _push(meter, target, item, is_left, drops=len(target) == target.maxlen)


def move_around(meter: Meter, target: Deque, *, to_left: bool) -> None:
    """Moves the item at one end to the other end."""
    _push(meter, target, target.items[len(target) - 1 if to_left else 0], to_left, drops=True)


def _push(meter: Meter, target: Deque, item: Value, is_left: bool, drops: bool) -> None:
    """It charges first, so that running out of fuel cannot leave half of the change."""
    items = target.items
    meter.spend_items(1, len(items) - drops)
    # A plain list shifts all its items when its first one is added or removed.
    meter.spend(4 + (len(items) // 256 if isinstance(items, list) and (is_left or drops) else 0))
    if not is_left:
        items.append(item)
    elif isinstance(items, PagedList) and (items.start or len(items) >= PAGE_ITEMS):
        items.prepend(item)
    else:
        target.edit(meter).insert(0, item)
    if drops:
        del target.items[len(target) - 1 if is_left else 0]
    target.version += 1


def extend(meter: Meter, target: Deque, iterable: Value, *, is_left: bool = False) -> None:
    for item in items_of(meter, iterable) if iterable is target else each(meter, iterable):
        add(meter, target, item, is_left=is_left)


def remove_at(meter: Meter, target: Deque, position: int) -> None:
    """Removes one item. At either end of a stored deque, this changes only one page."""
    items = target.items if position in (0, len(target) - 1) else target.edit(meter)
    meter.spend(4 + ((len(items) - position) // 256 if isinstance(items, list) else 0))
    del items[position]
    target.version += 1


def bounded(meter: Meter, items: list[Value], maxlen: int | None) -> Deque:
    """Makes a deque of the last items."""
    return Deque(meter, items if maxlen is None else items[max(len(items) - maxlen, 0) :], maxlen)
