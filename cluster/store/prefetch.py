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

from konik.cluster.clock import Clock
from konik.cluster.files import advise_cache
from konik.cluster.store import pages
from konik.cluster.store.checkpoint_record import HEAD
from konik.cluster.store.pacing import Pacer
from konik.cluster.store.pages import Overflow, PageFile
from konik.cluster.store.reading import BackgroundRead
from konik.cluster.store.store import Store
from konik.cluster.store.thread import StateThread

WINDOW_BYTES = 32 << 20
"""About how much is loaded at once: leaves, with their blocks and large values."""

WINDOW_BYTES_MIN: Final = 1 << 20
WINDOW_SECONDS_MIN, WINDOW_SECONDS_MAX = 1.5, 6.0
"""The smallest window of a `ReadAhead`, and how long its cursor should take for one window."""

STATE_BYTES_MIN = 4 << 20
"""A smaller state is not prefetched."""

GAP_PAGES_MAX: Final = 16
"""Up to this many unwanted pages are read to join two reads."""

LARGE_SHARE_MIN: Final = 0.01
"""With fewer pages of large values for each leaf, searching the leaves for them costs more than it saves."""

PAUSE_SECONDS: Final = 0.0005
"""The pause after a read from the disk. It leaves a part of a cloud volume's 3,000 reads a second to callers."""

END: Final = HEAD + b"\0"
"""Sorts after all keys."""


def prefetch(
    store: Store, thread: StateThread, start: bytes, done: Callable[[bytes], None], window_bytes: int | None = None
) -> None:
    """Loads one window. `done` receives the key at which it ends, which is after `start`, or END.

    A failure counts as END. If the state is damaged, the work itself reports that.
    """
    if store.image.occupied_bytes < STATE_BYTES_MIN:
        done(END)
    else:
        BackgroundRead(
            store, thread, partial(_load_window, start, window_bytes or WINDOW_BYTES), done, lambda _: done(END)
        )


class ReadAhead:
    """Stays one window ahead of a cursor that does not wait for it.

    The window's size follows the cursor's speed. A fast cursor needs large windows, whose pages share reads. For a slow
    one they would be bursts of work that delay callers, and displace the callers' pages from the cache.
    """

    def __init__(self, store: Store, thread: StateThread, clock: Clock) -> None:
        self._store, self._thread, self._clock = store, thread, clock
        self._cursor = self._start = self._end = b""
        """The cursor's last position, and the last window."""
        self._window_bytes, self._started_at = WINDOW_BYTES_MIN, 0.0
        self._is_loading = False

    def on_cursor(self, cursor: bytes) -> None:
        """`cursor` is empty between two passes."""
        if self._is_loading:
            return
        if cursor < self._cursor:  # The pass has ended.
            self._start = self._end = b""
        self._cursor = cursor
        if cursor and cursor >= self._start and self._end != END:
            self._window_bytes = self._next_window_bytes() if self._end else WINDOW_BYTES_MIN
            self._is_loading, self._start, self._started_at = True, max(cursor, self._end), self._clock.monotonic()
            prefetch(self._store, self._thread, self._start, self._on_loaded, self._window_bytes)

    def _next_window_bytes(self) -> int:
        seconds, is_overtaken = self._clock.monotonic() - self._started_at, self._cursor >= self._end
        if seconds < WINDOW_SECONDS_MIN or is_overtaken:
            return min(self._window_bytes * 2, WINDOW_BYTES)
        if seconds > WINDOW_SECONDS_MAX:
            return max(self._window_bytes // 2, WINDOW_BYTES_MIN)
        return self._window_bytes

    def _on_loaded(self, end: bytes) -> None:
        self._is_loading, self._end = False, end


def _load_window(start: bytes, window_bytes: int, file: PageFile, check: Callable[[], None]) -> bytes:
    pacer = Pacer()

    def pause() -> None:
        check()
        pacer.pause()

    advise_cache(file.descriptor, "RANDOM")
    tree, pages_max = file.commit.records, window_bytes // file.page_bytes
    following = _leaves(file, start, b"", tree.root, tree.depth)
    # Most pages of a packed state are those of its blocks, so a window needs few leaves.
    leaves = list(islice(following, max(1, pages_max * tree.leaf_pages // (tree.leaf_pages + tree.overflow_pages))))
    end, _ = next(following, (END, 0))
    _load(file, [number for _, number in leaves], pause)
    if tree.overflow_pages < LARGE_SHARE_MIN * tree.leaf_pages:
        return end
    large: list[int] = []
    for separator, number in leaves:
        pause()
        if len(large) >= pages_max:
            end = separator
            break
        for _, value in pages.leaf_nodes(file.read(number)):
            if isinstance(value, Overflow):
                large += range(value.page, value.page + (pages.HEADER.size + value.size - 1) // file.page_bytes + 1)
    _load(file, large, pause)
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


def _load(file: PageFile, numbers: list[int], pause: Callable[[], None]) -> None:
    runs: list[range] = []
    for number in sorted(numbers):
        is_near = (
            runs and number - runs[-1].stop <= GAP_PAGES_MAX and len(runs[-1]) * file.page_bytes < pages.PIECE_BYTES
        )
        runs.append(range(runs.pop().start if is_near else number, number + 1))
    for run in runs:
        pause()
        before = resource.getrusage(resource.RUSAGE_SELF).ru_inblock
        file.read(run.start, len(run))
        if resource.getrusage(resource.RUSAGE_SELF).ru_inblock > before:
            time.sleep(PAUSE_SECONDS)
