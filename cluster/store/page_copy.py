"""Turns one commit into an LMDB file without free pages, verifies every record, and leaves out all deleted data.

Deleted data remains in free pages, in the unused parts of pages, and in the separators of branches, which are copies of
keys. A page can be written only when the new numbers of the pages that it refers to are known:

1. One pass over the file writes the leaves that refer to nothing.
2. A second pass reads and writes only the large values and their leaves.
3. The branches are rebuilt from the notes of the first pass, children first.
"""

import struct
from collections.abc import Callable
from pathlib import Path

from crc32c import crc32c

from konik.cluster.store import pages
from konik.cluster.store.pages import (
    BRANCH,
    HEADER,
    LEAF,
    META_PAGES,
    NODE,
    NUMBER,
    MetaPage,
    Overflow,
    PageFile,
    PageNotes,
    Tree,
)
from konik.cluster.store.seals import RESIDUE, unseal


def copy_pages(source: PageFile, scratch: Path, write: Callable[[bytes], None]) -> None:
    """Passes the new file to `write` in pieces. `scratch` is a directory for temporary files. Raises CorruptState.

    `write` also receives an empty piece now and then while pages are only read, so that it can always stop the copy.
    """
    count = source.commit.pages
    with pages.parsing(), pages.page_notes(count, scratch) as places, pages.page_notes(count, scratch) as owners:
        _PageCopy(source, places, owners, write).run()


class _PageCopy:
    def __init__(self, source: PageFile, places: PageNotes, owners: PageNotes, write: Callable[[bytes], None]) -> None:
        self._source, self._write, self._page_bytes = source, write, source.page_bytes
        self._places = places
        """A page's position among those of its step, and a leaf's first key or a branch's content."""
        self._owners = owners
        """The size and key of each large value."""
        self._deferred = bytearray(source.commit.pages)
        """Marks the pages of step 2."""
        self._deferred_start = 0
        """The new number of the first of them."""
        self._parts: list[bytes | bytearray] = []
        self._piece_end = pages.PIECE_BYTES // source.page_bytes
        """The page at which the parts are joined and written."""
        self._next = META_PAGES
        """The number of the next page that is written."""
        self._entries = self._leaves = 0
        self._last_key = b""

    def run(self) -> None:
        tree, occupied = self._source.commit.records, self._source.occupied()
        self._write_meta_pages(occupied)
        self._write_plain_leaves(occupied)
        self._write_deferred()
        self._write_branches(tree.root, tree.depth)
        if (self._entries, self._leaves) != (tree.entries, tree.leaf_pages):
            raise pages.damaged("records are missing from its tree")
        self._flush()

    def _write_meta_pages(self, occupied: bytearray) -> None:
        old, count = self._source.commit, self._source.copy_bytes // self._page_bytes
        # A root that is a branch is written last. Without branches, the pages keep their order.
        root = count - 1 if old.records.depth > 1 else META_PAGES + occupied.count(1, 0, old.records.root)
        for number in range(META_PAGES):
            commit = MetaPage(
                number, count, Tree(self._page_bytes, old.free_list.flags), old.records._replace(root=root)
            )
            self._parts.append(commit.pack().ljust(self._page_bytes, b"\0"))

    def _write_plain_leaves(self, occupied: bytearray) -> None:
        deferred = read_bytes = 0
        for number, kind, page in self._source.scan(occupied):
            if kind == BRANCH:
                self._places[number] = 0, page
                continue
            _, _, unused_start, unused_end = HEADER.unpack_from(page)
            first_key, is_plain = self._verify_leaf(page, unused_start, unused_end) if kind == LEAF else (b"", False)
            if is_plain:
                self._places[number] = self._next, first_key
                self._add(page, unused_start, unused_end)
            else:
                self._places[number], self._deferred[number] = (deferred, first_key), 1
                deferred += len(page) // self._page_bytes
                if (read_bytes := read_bytes + len(page)) >= pages.PIECE_BYTES:
                    read_bytes = 0
                    self._write(b"")
        self._deferred_start = self._next

    def _verify_leaf(self, page: bytes, unused_start: int, unused_end: int) -> tuple[bytes, bool]:
        """Returns the leaf's first key, and whether it holds all its values."""
        if not HEADER.size < unused_start <= unused_end:
            raise pages.damaged("a leaf has an invalid header")
        offsets = pages.offsets_format(unused_start).unpack_from(page)
        unpack, skip, is_plain = NODE.unpack_from, NODE.size, True
        start = end = 0
        for offset in reversed(offsets):
            size, is_large, key_size = unpack(page, offset)
            start = offset + skip
            end = start + key_size
            if offset < unused_end:
                raise pages.damaged("a leaf has a record in its unused part")
            if is_large:
                self._owners[NUMBER.unpack_from(page, end)[0]] = size, page[start:end]
                is_plain = False
            elif crc32c(page[start : end + size]) != RESIDUE:
                unseal(page[start:end], page[end : end + size])  # raises the error
        self._entries += len(offsets)
        return page[start:end], is_plain

    def _write_deferred(self) -> None:
        for number, kind, page in self._source.scan(self._deferred):
            if kind == LEAF:
                leaf = bytearray(page)
                for _, value in pages.leaf_nodes(page):
                    if isinstance(value, Overflow):
                        NUMBER.pack_into(leaf, value.offset, self._place(value.page)[0])
                self._add(leaf, *HEADER.unpack_from(page)[2:])
            else:
                size, key = self._owners[number]
                unseal(key, page[HEADER.size : HEADER.size + size])
                self._add(page, HEADER.size + size, len(page))

    def _write_branches(self, number: int, depth: int) -> tuple[int, bytes]:
        """Writes the branches of a subtree. Returns the new number of its root, and its first key."""
        if depth == 1:
            place = self._place(number)
            if place[1] <= self._last_key:
                raise pages.damaged("keys are out of order")
            self._last_key, self._leaves = place[1], self._leaves + 1
            return place
        first_key, end, offsets, page = b"", self._page_bytes, [], bytearray(self._page_bytes)
        for separator, old_child in pages.children(self._places[number][1]):
            child, key = self._write_branches(old_child, depth - 1)
            first_key = first_key or key
            # This prefix sorts between the old separator and the child's first key, and needs no more space.
            key = key[: len(separator)]
            node = NODE.pack(child & 0xFFFFFFFF, child >> 32, len(key)) + key + bytes(len(key) % 2)
            page[end - len(node) : end] = node
            offsets.append(end := end - len(node))
        HEADER.pack_into(page, 0, 0, BRANCH, HEADER.size + 2 * len(offsets), end)
        struct.pack_into(f"<{len(offsets)}H", page, HEADER.size, *offsets)
        self._add(page, end, end)
        return self._next - 1, first_key

    def _place(self, number: int) -> tuple[int, bytes]:
        """Returns the new number of a leaf or a large value, and the leaf's first key."""
        position, key = self._places[number]
        return position + (self._deferred_start if self._deferred[number] else 0), key

    def _add(self, page: bytes | bytearray, unused_start: int, unused_end: int) -> None:
        """Writes a page under its new number, with zeros in its unused part."""
        self._parts += (
            NUMBER.pack(self._next),
            page[NUMBER.size : unused_start],
            bytes(unused_end - unused_start),
            page[unused_end:],
        )
        self._next += len(page) // self._page_bytes
        if self._next >= self._piece_end:
            self._flush()

    def _flush(self) -> None:
        piece, self._parts = b"".join(self._parts), []
        self._piece_end = self._next + pages.PIECE_BYTES // self._page_bytes
        self._write(piece)
