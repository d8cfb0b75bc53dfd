"""Copies the state of a split's parent while it keeps writing checkpoints, and then catches up with them."""

import os
import shutil
import tempfile
from collections import deque
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import msgpack

from konik.cluster.partitions.split.directory import write_checkpoint
from konik.cluster.store import copier
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.pages import PageFile
from konik.cluster.store.reading import BackgroundRead
from konik.cluster.store.startup import forking_directory
from konik.cluster.store.store import Store
from konik.cluster.store.thread import Job, StateThread
from konik.cluster.store.writer import Changes


class BackgroundCopy:
    """One copy, which starts at once. It is built outside the child's directory, which a fork may rename meanwhile."""

    def __init__(
        self,
        store: Store,
        thread: StateThread,
        spare_bytes: int,
        adopt: Callable[[Path], None],
        finished: Callable[[BaseException | None], None],
    ) -> None:
        """`adopt` receives the finished directory on the state thread, between two checkpoints, and may rename it."""
        self._thread, self._spare_bytes, self._adopt, self._finished = thread, spare_bytes, adopt, finished
        self._path = forking_directory(store.image.path)
        self._spool = tempfile.TemporaryFile(dir=self._path.parent)  # noqa: SIM115
        self._missed: deque[tuple[Checkpoint, Checkpoint, range]] = deque()
        """For each checkpoint since the start: its predecessor, itself, and the place of its changes in the spool."""
        self._progress = store.copies.start("split", "copying", store.image.occupied_bytes)
        self.cancel = BackgroundRead(store, thread, self._copy, self._on_copied, self._finish).cancel

    def on_checkpoint(self, previous: Checkpoint, checkpoint: Checkpoint, changes: Changes) -> None:
        """Runs on the state thread before each attempt of the parent to write a checkpoint. Raises OSError."""
        if not self._spool.closed:
            start = self._spool.tell()
            msgpack.pack(changes, self._spool)
            self._spool.flush()
            self._missed.append((previous, checkpoint, range(start, self._spool.tell())))

    def _copy(self, pages: PageFile, check: Callable[[], None]) -> None:
        self._path.mkdir(mode=0o700)
        with (self._path / DATA_FILE).open("xb") as file:
            target = copier.CopyTarget(
                file.fileno(), str(self._path), self._spare_bytes, needs_digest=False, is_paced=True
            )
            copier.copy(pages, target, self._progress.checked_by(check))
            os.fsync(file.fileno())
        self._catch_up(check)

    def _catch_up(self, check: Callable[[], None]) -> None:
        """Writes each checkpoint that follows the copy's. After a gap the copy stays behind, and is made again."""
        while self._missed:
            check()
            previous, checkpoint, place = self._missed.popleft()
            with closing(Image(self._path, MAP_BYTES)) as copy:
                if copy.checkpoint() == previous:
                    changes = msgpack.unpackb(os.pread(self._spool.fileno(), len(place), place.start))
                    write_checkpoint(copy, checkpoint, changes)

    def _on_copied(self, _: None) -> None:
        def hand_over() -> None:
            self._catch_up(lambda: None)
            self._adopt(self._path)

        self._thread.submit(Job(hand_over, self._finish, self._finish))

    def _finish(self, error: BaseException | None) -> None:
        def remove(_: object) -> None:
            self._thread.submit_background(Job(lambda: shutil.rmtree(self._path, ignore_errors=True), report, report))

        def report(_: object) -> None:
            self._finished(error)

        self._progress.finish(error)
        self._thread.submit(Job(self._spool.close, remove, remove))
