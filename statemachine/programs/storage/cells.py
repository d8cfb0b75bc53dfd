"""Stored cells with reference counts.

A cell is one key of the run's storage. Its value is the list of heap addresses that it refers to, then JSON. An object
is a head cell and, if it is large, pages and buckets. It is deleted when no cell refers to it any more. Deletion is
incremental: a commit deletes about as much as it writes. Cycles are only deleted with the run.
"""

import json
import math
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, TypeAlias

import msgspec
from msgspec.structs import replace

from konik.statemachine.programs.host import Storage
from konik.statemachine.programs.meter import HEAP_BYTES_MAX, Meter
from konik.statemachine.programs.values.packed import COPIED_PER_UNIT
from konik.statemachine.programs.values.pages import page_numbers
from konik.statemachine.yielding import PACE, paced, yield_point

HEAD: Final = ""
PAGE: Final = "p"
BUCKET: Final = "b"
_COUNT: Final = "c"

PACKED: Final = "packed"
"""The class in the head of a value that is stored as text. See `packing.py`."""
_LENT: Final = b"-"
"""The content of a text's cell if the heap refers to a task's result instead of copying it."""

NAMES: Final = b"n"
"""The prefix of the cells of names."""
_CLASS_TABLES: Final = b"k"
HEADER_KEY: Final = b"h"
_SEPARATOR: Final = ord("|")
_READ_COST: Final = 50
"""Reading a cell, and checking at commit whether it has changed."""
_BYTES_PER_UNIT: Final = 16
_COLLECTED_MIN: Final = 200
_JOBS_PER_CELL: Final = 64
_WORK_PER_YIELD: Final = 200

_encode: Final = msgspec.json.Encoder().encode
_decode: Final = msgspec.json.Decoder().decode

_Job: TypeAlias = tuple[int, str, int, int]
"""Cells to delete: an address, a part, and the start and stop of a range of numbers."""


class Header(msgspec.Struct, array_like=True, gc=False):
    """It is stored as its numbers, separated by spaces."""

    last_address: int = 0
    size: int = 0
    """The bytes of all cells."""
    size_allowed: int = HEAP_BYTES_MAX
    garbage: int = 0
    """The number of cells that hold deletion jobs."""
    draws: int = 0
    """How many blocks of random bytes the run has used."""
    record_keys: int = 0
    """1 once a record has been hashed by its fields. A migration must then not change the fields of such classes."""


_decode_header: Final = msgspec.json.Decoder(Header).decode


@lru_cache(maxsize=1024)
def object_key(address: int, part: str = HEAD, number: int = 0) -> bytes:
    key = b"o" + address.to_bytes(6)
    return key + part.encode() + number.to_bytes(6) if part else key


@lru_cache(maxsize=1024)
def name_key(thread: int, name: str) -> bytes:
    return NAMES + thread.to_bytes(4) + name.encode()


def parts(head: list[Any]) -> tuple[range, range]:
    """Returns the numbers of an object's pages and buckets.

    A head is `[class, layout, ...]`. The layout is null, or `[start, stop, buckets]` for a paged collection.
    """
    start, stop, buckets = head[1] or (0, 0, 0)
    return page_numbers(start, stop), range(buckets)


def _garbage_key(number: int) -> bytes:
    return b"g" + number.to_bytes(6)


def _text_key(name: str) -> bytes:
    return b"t" + name.encode()


def _result_text(storage: Storage, guid: str) -> str:
    result = storage.task_result(guid)
    return "" if result is None else result.json_obj or result.json_arr


def take_over_result(storage: Storage, guid: str) -> None:
    """Call it before a task is deleted. Copies its result into the heap, if that refers to it."""
    if storage.get(_text_key(guid)) == _LENT:
        storage.put(_text_key(guid), _result_text(storage, guid).encode())


def standalone(storage: Storage, key: bytes, cell: bytes) -> bytes:
    """Returns a cell for a copy of the heap, which must not refer to a task's result."""
    return _result_text(storage, key.removeprefix(_text_key("")).decode()).encode() if cell == _LENT else cell


def float_item(value: float) -> msgspec.Raw:
    """Returns what stands for a float in a payload. msgspec would spell exponents differently, and lose NaN."""
    return msgspec.Raw(repr(value) if math.isfinite(value) else json.dumps(value))


def _standard_json(payload: Any) -> bytes:
    """The standard library defines the text. msgspec gives the same much faster, but refuses lone surrogates."""
    text = json.dumps(payload, ensure_ascii=False, separators=(",", ":"), default=lambda raw: float(bytes(raw)))
    return text.encode(errors="surrogatepass")


def _payload(cell: bytes) -> Any:
    text = cell.partition(b"|")[2]
    try:
        return _decode(text)
    except msgspec.DecodeError, UnicodeDecodeError:  # It has a lone surrogate, or a float that is not finite.
        return json.loads(text.decode(errors="surrogatepass"))


def _references(cell: bytes) -> list[int]:
    """They are separated by spaces. Parsing several as JSON is much faster than with `int`."""
    text = cell.partition(b"|")[0]
    addresses: list[int] = [int(text)] if text.isdigit() else _decode(b"[" + text.replace(b" ", b",") + b"]")
    return addresses


class Cells:
    """The cells of one run, between two commits."""

    def __init__(self, storage: Storage, meter: Meter) -> None:
        self._storage = storage
        self._meter = meter
        stored = storage.get(HEADER_KEY)
        self.header = header = Header() if stored is None else _decode_header(b"[" + stored.replace(b" ", b",") + b"]")
        self._stored_header = replace(header)
        self._last_stored_address = header.last_address
        self._count_changes: dict[int, int] = {}
        self._work = 0
        self._work_before_yield = _WORK_PER_YIELD
        self._read: dict[bytes, bytes] = {}
        """The cells that were read, and not changed since. A commit compares most of them with their new bytes."""

    def new_address(self) -> int:
        self.header.last_address += 1
        return self.header.last_address

    def is_new(self, address: int) -> bool:
        return address > self._last_stored_address

    def read(self, key: bytes) -> Any:
        """Returns a cell's JSON, or None. Never raises, so that it cannot interrupt a change to a collection."""
        if (cell := self._storage.get(key)) is None:
            self._meter.fuel -= _READ_COST
            return None
        self._meter.fuel -= _READ_COST + len(cell) // _BYTES_PER_UNIT
        self._read[key] = cell
        return _payload(cell)

    def write(self, key: bytes, payload: Any, references: Sequence[int], is_new: bool = False) -> None:
        """Stores a cell. Each float in the payload must be a `float_item`."""
        try:
            cell = b"|" + _encode(payload)
        except UnicodeEncodeError:
            cell = b"|" + _standard_json(payload)
        if references:
            cell = _encode(references)[1:-1].replace(b",", b" ") + cell
        old = None if is_new else self._read.pop(key, None) or self._storage.get(key)
        if cell == old:
            return
        self._storage.put(key, cell)
        self._work += 1 + len(references)
        if self._work > self._work_before_yield:
            self._work_before_yield = self._work + _WORK_PER_YIELD
            yield_point()
        self.header.size += len(key) + len(cell) if old is None else len(cell) - len(old)
        if old is not None and old[0] != _SEPARATOR:
            self._recount(_references(old), references)
        elif references:
            self._count(references, 1)

    def delete(self, key: bytes) -> bytes | None:
        old = self._read.pop(key, None) or self._storage.get(key)
        if old is not None:
            self._storage.delete(key)
            self.header.size -= len(key) + len(old)
            if old[0] != _SEPARATOR:
                self._count(_references(old), -1)
        return old

    def read_text(self, name: str) -> str:
        cell = self._storage.get(_text_key(name))
        text = _result_text(self._storage, name) if cell == _LENT else (cell or b"").decode()
        assert text, "the text of a packed value is missing"
        self._meter.count(_READ_COST + len(text) // COPIED_PER_UNIT)
        return text

    def write_text(self, address: int, text: str, lender: str) -> tuple[str, int]:
        """Stores a long text, or refers to the task that has it. Returns its name and size, which count either way."""
        # The heap can refer to a task's stored result instead of copying it, if the text is the same and not yet lent.
        is_lent = lender and not self._storage.get(_text_key(lender)) and _result_text(self._storage, lender) == text
        name = lender if is_lent else f"#{address}"
        self._storage.put(_text_key(name), _LENT if is_lent else text.encode())
        self.header.size += len(text)
        return name, len(text)

    def delete_text(self, name: str, size: int) -> None:
        self._storage.delete(_text_key(name))
        self.header.size -= size

    def read_class_table(self, digest: str) -> str:
        """The heap has the tables of the versions that the run has left, so any other is that of its present one."""
        table: str = self.read(_CLASS_TABLES + digest.encode()) or self._storage.class_table()
        return table

    def write_class_table(self, digest: str, table: str) -> None:
        self.write(_CLASS_TABLES + digest.encode(), table, [])

    def rename(self, keys: list[bytes], kept: dict[bytes, bytes]) -> None:
        """Deletes the cells of `keys`. `kept` maps new keys to the deleted keys whose cells they get."""
        cells = {key: self.delete(key) for key in keys}
        for new, old in kept.items():
            if (cell := cells[old]) is not None:
                self.write(new, msgspec.Raw(cell.partition(b"|")[2]), _references(cell))

    def _recount(self, old: list[int], new: Sequence[int]) -> None:
        """Most changes of a collection keep its references, and add one at the end."""
        if new[: len(old)] == old:
            self._count(new[len(old) :], 1)
        else:
            self._count(new, 1)
            self._count(old, -1)

    def _count(self, addresses: Sequence[int], change: int) -> None:
        changes = self._count_changes
        for address in addresses:
            changes[address] = changes.get(address, 0) + change

    def finish(self) -> None:
        """Stores the reference counts, deletes some garbage, and stores the header."""
        header = self.header
        jobs = self._store_counts() if self._count_changes else []
        if jobs or header.garbage:
            self._last_stored_address = header.last_address
            self._collect(jobs, _COLLECTED_MIN + self._work)
        if self._meter.has_hashed_records:
            header.record_keys = 1
        if header != self._stored_header:  # So a heap that has never stored anything has none.
            self._storage.put(HEADER_KEY, _encode(header)[1:-1].replace(b",", b" "))

    def _store_counts(self) -> list[_Job]:
        """Returns a job for each object whose count has reached 0. Most counts are 1, so that count is not stored."""
        jobs: list[_Job] = []
        for address, change in paced(self._count_changes.items()):
            if change == 0 or (change == 1 and address > self._last_stored_address):
                continue
            key = object_key(address, _COUNT)
            stored = self._storage.get(key)
            count = change + (0 if self.is_new(address) else int(stored or 1))
            if count > 1:
                self._storage.put(key, b"%d" % count)
            elif stored is not None:
                self._storage.delete(key)
            if count == 0:
                jobs.append((address, HEAD, 0, 1))
        self._count_changes.clear()
        return jobs

    def _collect(self, jobs: list[_Job], budget: int) -> None:
        deleted = 0
        while budget > 0 and (jobs or self.header.garbage):
            if not (deleted := deleted + 1) % PACE:
                yield_point()
            if not jobs:
                self.header.garbage -= 1
                jobs = _payload(self.delete(_garbage_key(self.header.garbage)) or b"|[]")
                continue
            address, part, start, stop = jobs.pop()
            if start + 1 < stop:
                jobs.append((address, part, start + 1, stop))
            cell = self.delete(object_key(address, part, start))
            budget -= 1 + len(self._count_changes)
            jobs += self._store_counts()
            if part == HEAD and cell is not None:
                pages, buckets = parts(head := _payload(cell))
                if head[0] == PACKED and isinstance(head[-1], list):
                    self.delete_text(*head[-1])
                jobs += [(address, PAGE, pages.start, pages.stop)] if pages else []
                jobs += [(address, BUCKET, buckets.start, buckets.stop)] if buckets else []
        for offset in range(0, len(jobs), _JOBS_PER_CELL):
            self.write(_garbage_key(self.header.garbage), jobs[offset : offset + _JOBS_PER_CELL], [], is_new=True)
            self.header.garbage += 1
