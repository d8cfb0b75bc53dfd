"""Fuel and the other limits of programs.

Every number in this file is replicated behaviour: changing one needs a new language version (`language.py`).

No handler or other branch runs in the middle of the code between two steps. The exception is a loop that keeps raising
and catching exceptions without reaching a step, or that computes the arguments for a very large `gather`: the others
get their turns after it has run for a while.

Collections are stored in pages. Indexing, `len`, `append`, `pop` at either end, looking up or adding a key, and one
round of a loop cost the same for any size. Values that are no longer reachable are deleted, except cycles, which stay
until the run is deleted.
"""

import decimal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime, time
from enum import Enum, auto
from typing import Final

from msgspec import Struct

from konik.statemachine import version
from konik.statemachine.limits import LARGE_VALUE_BYTES_MAX, VALUE_BYTES_MAX
from konik.statemachine.programs.errors import unsupported
from konik.statemachine.programs.objects import HeapObject
from konik.statemachine.programs.search_index import SearchIndex
from konik.statemachine.yielding import yield_point


class RunCapacity(Struct, frozen=True):
    """The limits that depend on a program's language version."""

    fuel: int
    """The fuel of one session. One unit is about as much work as evaluating one expression node."""
    items: int
    """The items of a collection."""
    text: int
    """The length of a string or of bytes."""
    value_bytes: int
    """The size of a value that leaves the workflow."""
    packing_heap_bytes: int
    """A larger heap gets no further packed values. That bounds the work of opening them, which the fuel limit therefore
    leaves out: reading one field of each of many results must cost a program no more than if they had been decoded."""


HEAP_BYTES_MAX: Final = 64_000_000
"""The stored values of one run."""

SMALL: Final = RunCapacity(
    fuel=1_000_000, items=100_000, text=1_000_000, value_bytes=VALUE_BYTES_MAX, packing_heap_bytes=4_000_000
)
LARGE: Final = RunCapacity(
    fuel=50_000_000, items=250_000, text=8 << 20, value_bytes=LARGE_VALUE_BYTES_MAX, packing_heap_bytes=HEAP_BYTES_MAX
)


def capacity_of(language: int) -> RunCapacity:
    return LARGE if version.LARGE_RUNS.is_in(language) else SMALL


FUEL_MAX: Final = SMALL.fuel
"""The fuel for work that cannot run in slices, such as a condition."""
UNLIMITED: Final = 2**62
"""The fuel for work that is bounded by other means."""

_SESSION: Final = "the code between two steps"

_PORTION: Final = 30_000
"""The fuel between two yield points."""

INT_BITS_MAX: Final = 256
DECIMAL_DIGITS_MAX: Final = 100
DECIMAL_EXPONENT_MAX: Final = 999

STACK_MAX: Final = 600
"""The interpreter frames that a program may occupy. Python's own recursion limit differs between versions and depends
on the caller, so programs must never reach it."""

LEVEL_FRAMES: Final = 5
"""The frames that are counted for one level of a nested value."""

# A commit must not fail, so the cost of storing a value is charged when the value is created.
OBJECT_COST: Final = 30
"""Creating a collection, record, exception or iterator."""
ITEM_COST: Final = 4
"""Placing one item in a collection or record."""
ENTRY_COST: Final = 20
"""Adding one key to a dict or set."""
TEXT_PER_UNIT: Final = 4
"""The characters of a new string that one unit pays for."""
SCAN_PER_UNIT: Final = 32
"""The characters that one unit pays for when a string is only compared or hashed."""


class LimitExceeded(Exception):
    """A program reached a limit. The program's own `try` statements do not see this exception."""


class FinalMarks(Enum):
    """What the codec does about a run's own mark on the records that it writes. See `codec/records.py`."""

    DROP = auto()
    KEEP = auto()
    ADD = auto()


class Meter:
    """Counts the fuel and the stack of a session. Work is charged before it is done."""

    __slots__ = (
        "capacity",
        "checks_constraints",
        "decimal_context",
        "final_marks",
        "fuel",
        "granted",
        "has_hashed_records",
        "has_made_record",
        "has_packed_values",
        "has_tags",
        "language",
        "limit",
        "requires_classes",
        "requires_zones",
        "search_indexes",
        "stack",
        "subject",
        "withheld",
        "_floor",
        "_on_slice_end",
    )

    def __init__(self, fuel: int = FUEL_MAX, language: int = version.KNOWN) -> None:
        self.language = language
        """The language version of the running program."""
        self.capacity = capacity_of(language)
        self.decimal_context: decimal.Context | None = None
        """That of the running program's module, unless it is the default."""
        self.checks_constraints = True
        """False while the codec reads the default of a model's field."""
        self.fuel = _PORTION if fuel > _PORTION else fuel
        """What is left until the next yield point or the end of the slice. `withheld` is the rest."""
        self.withheld = fuel - self.fuel
        self._floor = 0
        """What is left at the end of the slice."""
        self._on_slice_end: Callable[[], object] | None = None
        self.granted = self.limit = fuel
        """All fuel that the meter has got, and that of its last refill."""
        self.subject = _SESSION
        """What the last refill was for, as an error names it."""
        self.stack = 0
        self.has_hashed_records = False
        """See `Header.record_keys`. Hashing knows its session only as a meter."""
        self.has_packed_values = False
        """Whether a commit has to look for them."""
        self.has_tags = False
        """Whether the codec has to look for tags in a document. Neither a result nor its fuel depends on this."""
        self.has_made_record = False
        """Whether the codec may have written a value of another class, such as a dict, as a record."""
        self.final_marks = FinalMarks.DROP
        self.requires_classes = False
        """Whether the codec refuses to write a value whose class the receiver could not restore."""
        self.requires_zones = False
        """Whether the codec refuses to write a naive datetime as a TIMESTAMP, because the receiver needs an instant."""
        self.search_indexes: dict[HeapObject, SearchIndex] = {}

    @property
    def left(self) -> int:
        """Negative once the fuel has run out."""
        return self.fuel + self.withheld

    @property
    def used(self) -> int:
        """The fuel that was spent since the meter was created, across refills."""
        return self.granted - self.fuel - self.withheld

    def refill(self, fuel: int | None = None, subject: str = _SESSION) -> None:
        """Replaces what is left, by default with the fuel of one session."""
        self.subject = subject
        if fuel is None:
            fuel = self.capacity.fuel
        self.granted += fuel - self.fuel - self.withheld
        self.fuel = _PORTION if fuel > _PORTION else fuel
        self.withheld, self._floor, self.limit = fuel - self.fuel, 0, fuel

    def exhaust(self) -> None:
        """Takes back what is left, so that the next `spend` raises."""
        self.granted -= self.left + 1
        self.fuel, self.withheld, self._floor = -1, 0, 0

    def withhold(self, fuel: int, on_slice_end: Callable[[], object] | None = None) -> None:
        """Makes `spend` call `on_slice_end` for as long as less than this is left. Programs cannot notice it."""
        left = self.fuel + self.withheld
        self.fuel = _PORTION if left - fuel > _PORTION else left - fuel
        self.withheld, self._floor, self._on_slice_end = left - self.fuel, fuel, on_slice_end

    @contextmanager
    def reserve(self, fuel: int) -> Iterator[None]:
        """Lends fuel, so that the code inside has at least this much."""
        loan = max(fuel - self.left, 0)
        self.fuel += loan
        try:
            yield
        finally:
            self.fuel -= loan

    def spend(self, cost: int) -> None:
        self.fuel -= cost
        if self.fuel < 0:
            self._on_empty(cost)

    def _on_empty(self, cost: int) -> None:
        while 0 <= self.left < self._floor and self._on_slice_end is not None:
            self._on_slice_end()
        if self.left < 0:
            # The work is not done, so a huge request does not count in full.
            self.fuel, self.withheld, self._floor = min(self.left + cost, 0) - 1, 0, 0
            most = self.limit if version.LARGE_RUNS.is_in(self.language) else FUEL_MAX  # The text is stored.
            raise LimitExceeded(f"{self.subject} exceeded the fuel limit of {most:,} units")
        self._take_portion()

    def _take_portion(self) -> None:
        spent = _PORTION - self.fuel
        self.withhold(self._floor, self._on_slice_end)
        self.on_portion(spent)

    def on_portion(self, fuel: int) -> None:
        """About this much has been spent since the last call."""
        yield_point()

    def overdraw(self, cost: int) -> None:
        """Charges bounded work that must not be interrupted. The next `spend` raises if the fuel has run out.

        Code that runs in every step subtracts from `fuel` itself.
        """
        self.fuel -= cost

    def try_spend(self, cost: int) -> bool:
        """Charges the sum of several `spend` calls, unless one of them would raise or end a slice."""
        if cost <= self.fuel:
            self.fuel -= cost
            return True
        if cost > self.left - self._floor:
            return False
        self.fuel -= cost
        self._take_portion()
        return True

    def count(self, cost: int) -> None:
        """Adds to `used`, but leaves the program its fuel. Another limit must bound that work."""
        self.granted += cost

    @contextmanager
    def counting(self) -> Iterator[None]:
        """Turns what the code inside spends into a `count`."""
        fuel = self.fuel
        self.fuel = UNLIMITED
        try:
            yield
        finally:
            self.count(UNLIMITED - self.fuel)
            self.fuel = fuel

    def spend_text(self, length: int) -> None:
        """Charges a new string or bytes of this length."""
        if length > self.capacity.text:
            raise LimitExceeded(f"a string exceeded the size limit of {self.capacity.text:,} characters")
        self.spend(2 + length // TEXT_PER_UNIT)

    def spend_items(self, added: int, present: int = 0) -> None:
        """Charges items that are added to a collection which already has `present` items."""
        self.check_size(added + present)
        self.spend(added * ITEM_COST)

    def check_size(self, items: int) -> None:
        if items > self.capacity.items:
            raise LimitExceeded(f"a collection exceeded the size limit of {self.capacity.items:,} items")

    def drop_index(self, changed: HeapObject) -> None:
        self.search_indexes.pop(changed, None)

    def identity(self, value: HeapObject) -> int:
        """Returns a number that stays the object's own across steps. Only a session's meter has a heap to ask."""
        raise unsupported("using an object that is compared by identity as a key")

    def is_ambiguous(self, moment: datetime) -> bool | None:
        """Whether a local time is skipped or repeated. None without its zone's rules, which only a session has."""
        return None

    def with_fold(self, moment: datetime) -> datetime:
        """Gives an arriving datetime the fold that its offset implies. That needs its zone's rules too."""
        return moment

    def abbreviation(self, moment: datetime | time) -> str | None:
        """Implements `moment.tzname()`."""
        return moment.tzname()

    def enter(self, frames: int = LEVEL_FRAMES) -> None:
        """Counts one level of recursion. Pair it with `leave`; code that catches `Raised` restores `stack` itself."""
        self.stack += frames
        if self.stack > STACK_MAX:
            raise LimitExceeded("a value or call exceeded the nesting limit, or a value contains itself")

    def leave(self, frames: int = LEVEL_FRAMES) -> None:
        self.stack -= frames
