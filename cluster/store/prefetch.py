"""Loads the pages of the next keys into the page cache, for work that must follow the order of keys.

The pages of one window are read in the file's order, and neighbours with one read. The work itself then does not wait
for the disk, on the event loop or on the state thread.
"""

import resource
import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from typing import Final

from konik.cluster.files import advise_cache
from konik.cluster.store import pages
from konik.cluster.store.image import HEAD
from konik.cluster.store.pages import Overflow, PageFile
from konik.cluster.store.reading import BackgroundRead
from konik.cluster.store.store import Store
from konik.cluster.store.thread import StateThread

WINDOW_BYTES = 32 << 20
"""How much of the leaves is loaded at once, and at most as much of their large values."""

STATE_BYTES_MIN = 4 << 20
"""A smaller state is not prefetched."""

GAP_PAGES_MAX: Final = 16
"""Up to this many unwanted pages are read to join two reads."""

PAUSE_SECONDS: Final = 0.0005
"""The pause after a read from the disk. It leaves a part of a cloud volume's 3,000 reads a second to callers."""

END: Final = HEAD + b"\0"
"""Sorts after all keys."""


def prefetch(store: Store, thread: StateThread, start: bytes, done: Callable[[bytes], None]) -> None:
    """Loads one window. `done` receives the key at which it ends, which is after `start`, or END.

    A failure counts as END. If the state is damaged, the work itself reports that.
    """
    if store.image.occupied_bytes < STATE_BYTES_MIN:
        done(END)
    else:
        BackgroundRead(store, thread, partial(_load_window, start), done, lambda _: done(END))


class ReadAhead:
    """Stays one window ahead of a cursor that does not wait for it."""

    def __init__(self, store: Store, thread: StateThread) -> None:
        self._store, self._thread = store, thread
        self._cursor = self._start = self._end = b""
        """The cursor's last position, and the last window."""
        self._is_loading = False

    def on_cursor(self, cursor: bytes) -> None:
        if self._is_loading:
            return
        if cursor < self._cursor:  # Another pass has started.
            self._start = self._end = b""
        self._cursor = cursor
        if cursor >= self._start and self._end != END:
            self._is_loading, self._start = True, max(cursor, self._end)
            prefetch(self._store, self._thread, self._start, self._on_loaded)

    def _on_loaded(self, end: bytes) -> None:
        self._is_loading, self._end = False, end


def _load_window(start: bytes, file: PageFile, check: Callable[[], None]) -> bytes:
    advise_cache(file.descriptor, "RANDOM")
    tree, pages_max = file.commit.records, WINDOW_BYTES // file.page_bytes
    following = _leaves(file, start, b"", tree.root, tree.depth)
    leaves = list(islice(following, pages_max))
    end, _ = next(following, (END, 0))
    _load(file, [number for _, number in leaves], check)
    large: list[int] = []
    for separator, number in leaves if tree.overflow_pages else ():
        if len(large) >= pages_max:
            end = separator
            break
        for _, value in pages.leaf_nodes(file.read(number)):
            if isinstance(value, Overflow):
                large += range(value.page, value.page + (pages.HEADER.size + value.size - 1) // file.page_bytes + 1)
    _load(file, large, check)
    return end


def _leaves(file: PageFile, start: bytes, lowest: bytes, number: int, depth: int) -> Iterator[tuple[bytes, int]]:
    """Yields the lower bound and number of a subtree's leaves, from the one that would hold `start`."""
    if depth == 1:
        yield lowest, number
        return
    children = list(pages.children(file.read(number)))
    children[0] = lowest, children[0][1]
    passed = sum(separator <= start for separator, _ in children[1:])
    for separator, child in children[passed:]:
        yield from _leaves(file, start, separator, child, depth - 1)


def _load(file: PageFile, numbers: list[int], check: Callable[[], None]) -> None:
    runs: list[range] = []
    for number in sorted(numbers):
        is_near = (
            runs and number - runs[-1].stop <= GAP_PAGES_MAX and len(runs[-1]) * file.page_bytes < pages.PIECE_BYTES
        )
        runs.append(range(runs.pop().start if is_near else number, number + 1))
    for run in runs:
        check()
        before = resource.getrusage(resource.RUSAGE_SELF).ru_inblock
        file.read(run.start, len(run))
        if resource.getrusage(resource.RUSAGE_SELF).ru_inblock > before:
            time.sleep(PAUSE_SECONDS)
