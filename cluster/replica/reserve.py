"""Keeps disk space in reserve, because deleting runs needs space too: for the log, and for the pages that it changes.

* When less than the reserve is free, the replica raises its alarm (`maintenance/disk_alarms.py`).
* Checkpoints shrink with the free space, so that one always fits.
* A snapshot or a backup gives up before it would raise the alarm.
* The log's tail shrinks too, and is gone well before the alarm.
* A ballast file holds further space, which other programs cannot take. It is released when almost nothing else is left.

The ballast has no name, so it is not copied with the data directory, and disappears with its process.
It has up to 128 MiB, which `df` counts and `du` does not. A node without any space stops replicating until it has some.
"""

import asyncio
import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import IO, Final

import structlog

from konik.cluster.config import Config
from konik.cluster.journal.segments import Retention
from konik.cluster.replica.replica import Replica
from konik.cluster.store.copy_file import SPARE_BYTES

CHECK_SECONDS: Final = 0.25

DEFAULT_SHARE: Final = 0.05
DEFAULT_BYTES_MIN: Final = 32 << 20
DEFAULT_BYTES_MAX: Final = 1 << 30

BALLAST_BYTES_MAX: Final = 128 << 20

TAIL_SHARE_MAX: Final = 0.1
PINNED_TAIL_SHARE_MAX: Final = 0.5
"""How much of the spare disk space the log's tail may take, normally and while a follower needs it to catch up."""

log = structlog.get_logger()


def reserve_bytes(config: Config) -> int:
    """Returns the setting `disk_reserve_bytes`, or its default for the node's disk."""
    if config.disk_reserve_bytes is not None:
        return config.disk_reserve_bytes
    return min(max(int(DEFAULT_SHARE * shutil.disk_usage(config.data_dir).total), DEFAULT_BYTES_MIN), DEFAULT_BYTES_MAX)


def tail_retention(config: Config, spare_bytes: int) -> Retention:
    """Returns the limits of the log's tail. `spare_bytes` is what it could take, including what it has."""
    size = min(config.log_retention_bytes, TAIL_SHARE_MAX * spare_bytes)
    return Retention(config.log_retention, size, PINNED_TAIL_SHARE_MAX * spare_bytes)


class Reserve:
    """Watches the disk for one replica. One replica of each node also holds the ballast."""

    def __init__(self, replica: Replica, *, has_ballast: bool) -> None:
        self._config, self._directory, self._has_ballast = replica.config, replica.config.data_dir, has_ballast
        self._store, self._checkpointer = replica.store, replica.checkpointer
        self._alarms = replica.services.disk_alarms
        self._tail = replica.journal.tail
        self._core = replica.driver.core
        self._ballast: IO[bytes] | None = None

    async def run(self) -> None:
        """Checks the disk until it is cancelled."""
        try:
            while True:
                with suppress(FileNotFoundError):  # An operator has moved the directory, and the process is stopping.
                    await self.check()
                await asyncio.sleep(CHECK_SECONDS)
        finally:
            self._release()

    async def check(self) -> None:
        reserve = reserve_bytes(self._config)
        if self._has_ballast and reserve:
            await self._adjust_ballast(reserve)
        free = shutil.disk_usage(self._directory).free
        self._checkpointer.limit_disk(free)
        self._store.copies.spare_bytes = reserve + SPARE_BYTES
        spare = max(0, free + self._tail.size - 2 * reserve)
        self._tail.limit(tail_retention(self._config, spare), self._core.pinned)
        reason = None
        if self._is_short(free, reserve):
            reason = f"{free} bytes are left on the disk of {self._directory}, whose reserve is {reserve} bytes"
            if self._alarms.reason is None:
                log.error("the disk is nearly full", free_bytes=free, reserve_bytes=reserve)
        elif self._alarms.reason is not None:
            log.info("the disk has space again", free_bytes=free)
        self._alarms.on_checked(reason)

    def _is_short(self, free: int, reserve: int) -> bool:
        """Free pages in the state count, so deleting runs can end the alarm even if a compaction would not fit.

        The log cannot use those pages, so half of the reserve must really be free. An alarm ends only with a margin, so
        that it does not flap.
        """
        image = self._store.image
        reusable = image.usage().used_bytes - image.occupied_bytes
        margin = 0 if self._alarms.reason is None else reserve // 8
        return free + min(reusable, reserve // 2) < reserve + margin

    async def _adjust_ballast(self, reserve: int) -> None:
        size, free = min(reserve // 2, BALLAST_BYTES_MAX), shutil.disk_usage(self._directory).free
        if self._ballast is None and free >= size + reserve // 2:
            self._ballast = await asyncio.to_thread(_allocate, self._directory, size)
        elif self._ballast is not None and free < size // 2:
            log.warning("releasing the ballast file, so that runs can still be deleted", bytes=size)
            await asyncio.to_thread(self._release)

    def _release(self) -> None:
        ballast, self._ballast = self._ballast, None
        if ballast is not None:
            ballast.close()


def _allocate(directory: Path, size: int) -> IO[bytes] | None:
    """Returns a file of that size, or None if none can be created. It is empty if the system cannot allocate space."""
    try:
        file = tempfile.TemporaryFile(dir=directory)  # noqa: SIM115
    except OSError:
        return None
    if hasattr(os, "posix_fallocate"):  # macOS lacks it.
        with suppress(OSError):  # Some file systems refuse it.
            os.posix_fallocate(file.fileno(), 0, size)
    return file
