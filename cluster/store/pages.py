"""Reads one commit of an LMDB file as pages, in the file's order and in large pieces.

LMDB itself reads only in the order of keys, which costs one disk operation for each page of a state that is not cached.
This module knows the part of its format that the state uses: data version 1, 64 bits, one tree without duplicates.

    meta page      header | the root and size of the free list's tree, and of the records' tree
    branch, leaf   header | the offsets of the nodes, in key order | unused | nodes
    overflow       header | one large value, which may continue over further pages | unused
"""

import mmap
import os
import struct
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import lru_cache
from pathlib import Path
from typing import IO, Final, NamedTuple

from konik.cluster.files import advise_cache
from konik.cluster.store.errors import CorruptState, UnknownStateFormat

PIECE_BYTES = 1 << 20
"""The size of one read. Larger buffers miss the CPU's cache, and the allocator returns them to the system each time."""

BRANCH, LEAF, OVERFLOW, META = 1, 2, 4, 8
META_PAGES: Final = 2
NO_ROOT: Final = (1 << 64) - 1

HEADER: Final = struct.Struct("<QxxHHH")
"""A page's number and kind, and the start and end of its unused part. An overflow page has its page count instead."""
NODE: Final = struct.Struct("<IHH")
"""A leaf's node: the value's size, whether it is in overflow pages, and the key's size. The key and the value, or its
page number, follow. In a branch's node, the first two fields are the low and high bits of the child's number."""
NUMBER: Final = struct.Struct("<Q")

_FOLIO_BYTES_MAX: Final = 2 << 20
_FORMAT: Final = struct.pack("<II", 0xBEEFC0DE, 1)
_META: Final = struct.Struct("<8s8xQ48s48sQQ")
_TREE: Final = struct.Struct("<IHH5Q")
_NOTE: Final = struct.Struct("<QI")


class Tree(NamedTuple):
    """LMDB's `MDB_db`."""

    page_bytes: int  # only in the free list's tree
    flags: int
    depth: int = 0
    branch_pages: int = 0
    leaf_pages: int = 0
    overflow_pages: int = 0
    entries: int = 0
    root: int = NO_ROOT


class MetaPage(NamedTuple):
    """The content of a meta page."""

    transaction: int
    pages: int
    free_list: Tree
    records: Tree

    @classmethod
    def latest(cls, descriptor: int) -> MetaPage:
        """Reads the last commit of a file that is not being written."""
        size = HEADER.size + _META.size
        first = cls.unpack(os.pread(descriptor, size, 0))
        return max(first, cls.unpack(os.pread(descriptor, size, first.free_list.page_bytes)))

    @classmethod
    def unpack(cls, page: bytes) -> MetaPage:
        format, _, free_list, records, last, transaction = _META.unpack_from(page, HEADER.size)
        if format != _FORMAT:
            raise UnknownStateFormat("the state's file does not have the 64-bit little-endian format of LMDB 0.9")
        return cls(transaction, last + 1, Tree(*_TREE.unpack(free_list)), Tree(*_TREE.unpack(records)))

    def pack(self) -> bytes:
        trees, size = (_TREE.pack(*self.free_list), _TREE.pack(*self.records)), self.pages * self.free_list.page_bytes
        header = HEADER.pack(self.transaction % META_PAGES, META, 0, 0)
        return header + _META.pack(_FORMAT, size, *trees, self.pages - 1, self.transaction)


class PageFile:
    """The pages of one commit. If the file is being written, a read transaction must keep that commit alive."""

    def __init__(self, descriptor: int, commit: MetaPage) -> None:
        self.descriptor, self.commit = descriptor, commit
        self.page_bytes, tree = commit.free_list.page_bytes, commit.records
        self.copy_bytes = (META_PAGES + tree.branch_pages + tree.leaf_pages + tree.overflow_pages) * self.page_bytes
        """The size of the file without its free pages."""

    def read(self, number: int, count: int = 1) -> bytes:
        if number + count > self.commit.pages:
            raise damaged(f"page {number} reaches beyond the end of the file")
        return os.pread(self.descriptor, count * self.page_bytes, number * self.page_bytes)

    def occupied(self) -> bytearray:
        """Returns a byte for each page, which is 1 if the page belongs to the records' tree."""
        marks = bytearray(b"\1") * self.commit.pages
        marks[:META_PAGES] = bytes(META_PAGES)
        if (tree := self.commit.free_list).root != NO_ROOT:
            for number in self._free_pages(tree.root, tree.depth):
                marks[number] = 0
        if (META_PAGES + marks.count(1)) * self.page_bytes != self.copy_bytes:
            raise damaged("its list of free pages is wrong")
        return marks

    def _free_pages(self, number: int, depth: int) -> Iterator[int]:
        """Yields the pages of a subtree of the free list, and those that it lists."""
        yield number
        page = self.read(number)
        if depth > 1:
            for _, child in children(page):
                yield from self._free_pages(child, depth - 1)
            return
        for _, value in leaf_nodes(page):
            if isinstance(value, Overflow):
                count = _page_count(self.read(value.page))
                yield from range(value.page, value.page + count)
                value = self.read(value.page, count)[HEADER.size :]
            yield from struct.unpack_from(f"<{NUMBER.unpack_from(value)[0]}Q", value, NUMBER.size)

    def scan(self, wanted: bytearray) -> Iterator[tuple[int, int, bytes]]:
        """Yields the number, kind and bytes of each page that is marked with 1. A large value's pages count as one."""
        size, piece = self.page_bytes, b""
        number = first = end = 0
        while (number := wanted.find(1, number)) >= 0:
            if number >= end:
                self._evict(first, end)
                first, end = number, wanted.rfind(1, number, number + PIECE_BYTES // size) + 1
                piece = self.read(first, end - first)
            start, count = (number - first) * size, 1
            page = piece[start : start + size]
            stored_number, kind, _, _ = HEADER.unpack_from(page)
            if kind == OVERFLOW:
                count = _page_count(page)
            if stored_number != number or kind not in (LEAF, BRANCH, OVERFLOW) or not count:
                raise damaged(f"page {number} has an invalid header")
            if count > 1:
                page = piece[start : start + count * size] if number + count <= end else self.read(number, count)
            yield number, kind, page
            number += count

    def _evict(self, first: int, end: int) -> None:
        """Drops scanned pages from the page cache, where they would displace those that the replica uses.

        The system keeps every page that LMDB has mapped. It also keeps a folio that is only partly in the range.
        """
        if first < end:
            start = first * self.page_bytes // _FOLIO_BYTES_MAX * _FOLIO_BYTES_MAX
            advise_cache(self.descriptor, "DONTNEED", start, end * self.page_bytes - start)

    def records(self, scratch: Path) -> Iterator[tuple[bytes, bytes]]:
        """Yields all keys with their sealed values, unordered. `scratch` is as for `page_notes`."""
        with parsing(), page_notes(self.commit.pages, scratch) as notes:
            large = bytearray(self.commit.pages)
            for _, kind, page in self.scan(self.occupied()):
                for key, value in leaf_nodes(page) if kind == LEAF else ():
                    if isinstance(value, Overflow):
                        large[value.page], notes[value.page] = 1, (value.size, key)
                    else:
                        yield key, value
            for number, _, page in self.scan(large):
                size, key = notes[number]
                yield key, page[HEADER.size : HEADER.size + size]

    def close(self) -> None:
        os.close(self.descriptor)


class Overflow(NamedTuple):
    """A leaf's reference to a large value."""

    page: int
    size: int
    offset: int  # of the page number within the leaf


@lru_cache(maxsize=512)
def offsets_format(unused_start: int) -> struct.Struct:
    """Returns the format that reads the offsets of a page's nodes."""
    return struct.Struct(f"<{HEADER.size}x{(unused_start - HEADER.size) // 2}H")


def node_offsets(page: bytes) -> Sequence[int]:
    return offsets_format(HEADER.unpack_from(page)[2]).unpack_from(page)


def leaf_nodes(page: bytes) -> Iterator[tuple[bytes, bytes | Overflow]]:
    """Yields the keys of a leaf, each with its value or the reference to it."""
    for offset in node_offsets(page):
        size, is_large, key_size = NODE.unpack_from(page, offset)
        end = offset + NODE.size + key_size
        value = Overflow(NUMBER.unpack_from(page, end)[0], size, end) if is_large else page[end : end + size]
        yield page[end - key_size : end], value


def children(page: bytes) -> Iterator[tuple[bytes, int]]:
    """Yields the separator and number of each child of a branch. The first separator has no meaning."""
    for offset in node_offsets(page):
        low, high, key_size = NODE.unpack_from(page, offset)
        yield page[offset + NODE.size : offset + NODE.size + key_size], high << 32 | low


def _page_count(overflow: bytes) -> int:
    _, _, low, high = HEADER.unpack_from(overflow)
    return int(high << 16 | low)


def damaged(reason: str) -> CorruptState:
    return CorruptState(f"the state is damaged and must be rebuilt: {reason}")


@contextmanager
def parsing() -> Iterator[None]:
    """Raises CorruptState if an offset or a page number turns out to be out of range."""
    try:
        yield
    except (struct.error, IndexError) as error:
        raise damaged(f"a page is invalid ({error})") from error


class PageNotes:
    """A number and some bytes for each page. They are kept in a file, so that memory does not grow with the state.

    All notes must be written before the first is read.
    """

    def __init__(self, file: IO[bytes], offsets: memoryview) -> None:
        """The file starts with `offsets`, which has the position of each page's note, or 0."""
        self._file, self._offsets, self._size = file, offsets, offsets.nbytes
        self._map: mmap.mmap | None = None

    def __setitem__(self, page: int, note: tuple[int, bytes]) -> None:
        number, data = note
        self._offsets[page] = self._size
        self._size += self._file.write(_NOTE.pack(number, len(data)) + data)

    def __getitem__(self, page: int) -> tuple[int, bytes]:
        if self._map is None:
            self._file.flush()
            self._map = mmap.mmap(self._file.fileno(), 0, access=mmap.ACCESS_READ)
        if not (offset := self._offsets[page]):
            raise damaged(f"page {page} is not part of the tree")
        number, size = _NOTE.unpack_from(self._map, offset)
        start = offset + _NOTE.size
        return number, self._map[start : start + size]

    def close(self) -> None:
        if self._map is not None:
            self._map.close()


@contextmanager
def page_notes(pages: int, scratch: Path) -> Iterator[PageNotes]:
    """Creates empty notes for that many pages, in an unnamed file in the directory `scratch`."""
    with ExitStack() as opened:
        file = opened.enter_context(tempfile.TemporaryFile(dir=scratch, buffering=PIECE_BYTES))
        # Not a sparse file: on a full disk, a write to its map would end the process.
        file.writelines([bytes(pages)] * NUMBER.size)
        file.flush()
        mapped = opened.enter_context(mmap.mmap(file.fileno(), 0))
        offsets = opened.enter_context(memoryview(mapped).cast("Q"))
        yield opened.enter_context(closing(PageNotes(file, offsets)))
