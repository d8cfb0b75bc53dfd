"""The paged forms of a stored list and of a stored dict's index. Both load and change one page at a time."""

from collections.abc import Callable
from hashlib import blake2b
from typing import Final

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Reference, Value
from konik.statemachine.yielding import PACE, yield_point

PAGE_ITEMS: Final = 32
BUCKET_KEYS: Final = 16
"""The average number of keys in one bucket of an index."""

_PAGES_IN_FRONT: Final = 2**32
_PAGES_PER_YIELD: Final = PACE // PAGE_ITEMS


class PagedList:
    """The items of a stored collection, with the constant-time part of the interface of `list`.

    Positions count from the first item that the list ever had, so that removing the first item moves no other.
    Indexes must be in range and not negative.

    A step usually needs one item of a page. A page from the heap can therefore still have the stored items of its
    packed values, which are host dicts. `restore` turns such an item into its value when it is first read.
    """

    __slots__ = ("_meter", "_read", "_restore", "changed", "pages", "start", "stop")

    def __init__(
        self,
        meter: Meter,
        start: int,
        stop: int,
        read: Callable[[int], list[Value]],
        restore: Callable[[dict[str, str]], Value] = lambda item: item,
    ) -> None:
        self._meter = meter
        self._read = read
        self._restore = restore
        self.start = start
        self.stop = stop
        self.pages: dict[int, list[Value]] = {}
        self.changed: set[int] = set()

    def __len__(self) -> int:
        return self.stop - self.start

    def page(self, number: int) -> list[Value]:
        page = self.pages.get(number)
        if page is None:
            page = self.pages[number] = self._read(number)
            if not len(self.pages) % _PAGES_PER_YIELD:
                yield_point()
        return page

    def _changed_page(self, number: int) -> list[Value]:
        self.changed.add(number)
        return self.page(number)

    def __getitem__(self, index: int) -> Value:
        position = self.start + index
        self._meter.fuel -= 3
        page = self.pages.get(position // PAGE_ITEMS) or self.page(position // PAGE_ITEMS)
        value = page[position % PAGE_ITEMS]
        if type(value) is dict:
            value = page[position % PAGE_ITEMS] = self._restore(value)
        return value.load() if type(value) is Reference else value

    def __setitem__(self, index: int, value: Value) -> None:
        number, offset = divmod(self.start + index, PAGE_ITEMS)
        self._changed_page(number)[offset] = value

    def append(self, value: Value) -> None:
        number, offset = divmod(self.stop, PAGE_ITEMS)
        if offset == 0:
            self.pages[number] = []
        self._changed_page(number).append(value)
        self.stop += 1

    def prepend(self, value: Value) -> None:
        """The first call renumbers the pages, which leaves positions for all later ones."""
        if self.start == 0:
            self._meter.spend_items(len(self))
            self.pages = {number + _PAGES_IN_FRONT: self.page(number) for number in self.page_numbers()}
            self.changed = set(self.pages)
            self.start, self.stop = _PAGES_IN_FRONT * PAGE_ITEMS, _PAGES_IN_FRONT * PAGE_ITEMS + self.stop
        if self.start % PAGE_ITEMS == 0:
            self.pages[self.start // PAGE_ITEMS - 1] = [None] * PAGE_ITEMS
        self.start -= 1
        self[0] = value

    def __delitem__(self, index: int) -> None:
        """Removes the first or the last item."""
        if index == len(self) - 1:
            self.stop -= 1
            self._changed_page(self.stop // PAGE_ITEMS).pop()
        else:
            self[0] = None
            self.start += 1

    def page_numbers(self) -> range:
        return page_numbers(self.start, self.stop)

    def as_stored(self) -> list[Value]:
        """Returns all items, with their references unloaded. Never raises."""
        return [item for number in self.page_numbers() for item in self.page(number)][self.start % PAGE_ITEMS :]

    def all(self) -> list[Value]:
        items: list[Value] = []
        for number in self.page_numbers():
            self._meter.spend(10 + len(page := self.page(number)))
            page[:] = [self._restore(each) if type(each) is dict else each for each in page]
            items += [each.load() if type(each) is Reference else each for each in page]
        return items[self.start % PAGE_ITEMS :]


def page_numbers(start: int, stop: int) -> range:
    return range(start // PAGE_ITEMS, -(-stop // PAGE_ITEMS))


class PagedIndex:
    """Maps the key tokens of a stored dict to positions, by linear hashing: it grows by one bucket at a time."""

    __slots__ = ("_meter", "_read", "buckets", "changed", "count", "size")

    def __init__(self, meter: Meter, size: int, count: int, read: Callable[[int], dict[str, int]]) -> None:
        self._meter = meter
        self._read = read
        self.size = size
        self.count = count
        """The number of buckets, at least 1."""
        self.buckets: dict[int, dict[str, int]] = {}
        self.changed: set[int] = set()

    def __len__(self) -> int:
        return self.size

    def bucket(self, number: int) -> dict[str, int]:
        bucket = self.buckets.get(number)
        if bucket is None:
            bucket = self.buckets[number] = self._read(number)
        return bucket

    def _number(self, token: str) -> int:
        self._meter.overdraw(10)
        return bucket_number(token, self.count)

    def get(self, token: str) -> int | None:
        return self.bucket(self._number(token)).get(token)

    def __setitem__(self, token: str, position: int) -> None:
        """Adds a token that is not in the index."""
        number = self._number(token)
        self.bucket(number)[token] = position
        self.changed.add(number)
        self.size += 1
        if self.size > self.count * BUCKET_KEYS:
            self._split()

    def __delitem__(self, token: str) -> None:
        number = self._number(token)
        del self.bucket(number)[token]
        self.changed.add(number)
        self.size -= 1

    def _split(self) -> None:
        new = self.count
        old = new - (1 << (new.bit_length() - 1))
        entries = self.bucket(old)
        self.count += 1
        self.buckets[old], self.buckets[new] = {}, {}
        self.changed |= {old, new}
        for token, position in entries.items():
            self.buckets[self._number(token)][token] = position


def bucket_number(token: str, count: int) -> int:
    if count == 1:
        return 0
    span = 1 << count.bit_length()
    number = int.from_bytes(blake2b(token.encode(errors="surrogatepass"), digest_size=4).digest()) % span
    return number if number < count else number - span // 2
