"""Moves the plain records of an earlier release into blocks while the replica serves, and then shrinks the file.

Each slice is one job of the state thread, and one transaction that also moves the table's frontier. A restart therefore
continues where the last process stopped. The blocks take the pages that the plain records have freed.
"""

import time
from collections.abc import Callable
from typing import Final

import lmdb
import structlog

from konik.cluster.clock import Clock, Scheduler
from konik.cluster.files import is_out_of_space
from konik.cluster.store.checkpoint import PAUSE_SECONDS
from konik.cluster.store.compaction import Compaction, Phase
from konik.cluster.store.prefetch import prefetch
from konik.cluster.store.progress import LOG_SECONDS
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread
from konik.statemachine import version
from konik.statemachine.storage import keys

SLICE_RECORDS_MAX = 5_000
SLICE_BYTES_MAX: Final = 2 << 20
"""The limits of one job. A checkpoint that becomes due waits for it."""

MAP_BYTES_PER_SLICE: Final = 32 << 20

CHECK_SECONDS: Final = 1.0
"""How often an idle packer looks for work. A new version or a snapshot can bring some at any time."""

RETRY_SECONDS: Final = 600.0
"""The pause after the disk was too full for a slice, or for the compaction."""

SHRINK_FILE: Final = "shrink"
"""It exists in the state's directory from the first slice until the compaction has finished."""

log = structlog.get_logger()


class Packer:
    """Packs the state of one replica. Used only on the event loop."""

    def __init__(
        self,
        store: Store,
        thread: StateThread,
        clock: Clock,
        scheduler: Scheduler,
        when_checkpointed: Callable[[Callable[[], None]], object],
        fatal: Callable[[BaseException], None],
    ) -> None:
        """`when_checkpointed` is `FreshCheckpoints.when_taken`. After `fatal` the process must exit."""
        self._store, self._thread, self._clock, self._scheduler = store, thread, clock, scheduler
        self._when_checkpointed, self._fatal = when_checkpointed, fatal
        self._shrink_file = store.image.path / SHRINK_FILE
        self._must_shrink = self._shrink_file.exists()
        self._compaction: Compaction | None = None
        self._prefetched = b""
        """The pages of the keys before this one have been loaded."""
        self._log_due = 0.0
        self._is_running = False

    def start(self) -> None:
        self._is_running = True
        self._wait()

    def stop(self) -> None:
        self._is_running = False

    def _wait(self, seconds: float = CHECK_SECONDS) -> None:
        self._scheduler.call_at(self._clock.monotonic() + seconds, self._check)

    def _check(self) -> None:
        if not self._is_running:
            return
        store, image = self._store, self._store.image
        # While a copy has pinned a commit, no page is reused, so packing would grow the file.
        if store.is_compacting or image.is_pinned:
            self._wait()
        elif self._compaction is not None:
            self._on_compacted(self._compaction)
        elif not image.layout.has_blocks:
            self._begin()
        elif (start := image.layout.next_to_pack) is not None:
            self._pack_from(start)
        elif self._must_shrink:
            log.info("the state is packed; compacting its file", bytes=image.usage().used_bytes)
            # No operator has asked for it, so it must not take the disk's reserve, which would stop new runs.
            self._compaction = Compaction(store, self._thread, self._fatal, store.copies.spare_bytes)
            self._wait()
        else:
            self._wait()

    def _begin(self) -> None:
        """The file must hold the version before it holds blocks, and an idle replica takes no checkpoint by itself."""
        store = self._store
        if version.PACKED_STATE.is_active(store.image):
            self._submit_slice()
        elif version.PACKED_STATE.is_active(store) and store.image.has_in(keys.WF_RUN, keys.after(keys.WF_RUN)):
            self._when_checkpointed(self._wait)
        else:
            self._wait()

    def _pack_from(self, start: bytes) -> None:
        def on_prefetched(end: bytes) -> None:
            self._prefetched = end
            self._wait(0)

        if self._clock.monotonic() >= self._log_due:
            self._log_due, image = self._clock.monotonic() + LOG_SECONDS, self._store.image
            log.info("packing the state into blocks", percent=100 * image.layout.inner_keys // image.keys)
        if start < self._prefetched:
            self._submit_slice()
        else:
            prefetch(self._store, self._thread, start, on_prefetched)

    def _submit_slice(self) -> None:
        def reserve() -> None:
            self._store.image.reserve(MAP_BYTES_PER_SLICE)

        self._thread.submit(Job(self._pack_slice, self._on_packed, self._on_failed, prepare=reserve))

    def _pack_slice(self) -> float:
        """Runs on the state thread, and returns its duration."""
        began = self._clock.monotonic()
        self._shrink_file.touch(mode=0o600)
        self._store.image.pack(SLICE_RECORDS_MAX, SLICE_BYTES_MAX, lambda: time.sleep(PAUSE_SECONDS))
        return self._clock.monotonic() - began

    def _on_packed(self, seconds: float) -> None:
        """The pause leaves half of the time to callers. A slice takes longer on a busy node, and so does the pause."""
        self._must_shrink = True
        self._store.image.renew()
        self._wait(seconds)

    def _on_failed(self, error: BaseException) -> None:
        if isinstance(error, lmdb.MapFullError) or is_out_of_space(error, self._store.image.path, MAP_BYTES_PER_SLICE):
            log.warning("the state cannot be packed now, and will be packed later", reason=str(error))
            self._wait(RETRY_SECONDS)
        else:
            self._fatal(error)

    def _on_compacted(self, compaction: Compaction) -> None:
        self._compaction = None
        if compaction.phase is not Phase.DONE:
            log.warning("the packed state cannot be compacted now, and will be later", reason=compaction.reason)
            self._wait(RETRY_SECONDS)
            return
        log.info("the packed state is compacted", bytes_before=compaction.bytes_before, bytes=compaction.bytes_after)
        self._must_shrink = False
        self._thread.submit(Job(self._shrink_file.unlink, lambda _: self._wait(), lambda _: self._wait()))
