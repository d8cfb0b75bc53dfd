"""A disk for each node: an ext4 file system in a file, which can be filled, frozen and throttled.

Throttling puts the node's processes into a `blkio` control group (cgroup v1) with a limit of writes per second, so that
every sync waits. Without such groups, that fault is left out.
"""

import os
import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.processes.small_disks import SmallDisk

SIZE_BYTES = 4 << 30
"""The file is sparse, so it uses only the space that is written."""

GROUPS = Path("/sys/fs/cgroup/blkio")
GROUP = "konik"
LIMIT = "blkio.throttle.write_iops_device"


class Disk(SmallDisk):
    """A node's disk. Use it as a context manager. Raises NotPermitted."""

    @property
    def image(self) -> Path:
        return self.place.with_suffix(".ext4")

    def _mount(self) -> list[str]:
        with self.image.open("wb") as image:
            image.truncate(SIZE_BYTES)
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", str(self.image)], check=True)
        return ["mount", "-o", "loop", str(self.image), str(self.place)]

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Blocks all writes, including those through memory maps."""
        subprocess.run(["fsfreeze", "--freeze", str(self.place)], check=True)
        try:
            yield
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", str(self.place)], check=True)

    def empty(self) -> None:
        """Deletes the node's data."""
        for kept in (*self.place.glob("*.lmdb"), *self.place.glob("partitions")):
            shutil.rmtree(kept)

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        self.image.unlink()


def can_be_slow() -> bool:
    return (GROUPS / LIMIT).exists()


class SlowDisk:
    """Limits how often per second some processes may write to a disk."""

    def __init__(self, disk: Disk, writes_per_second: int) -> None:
        device = os.stat(disk.place).st_dev
        self._device = f"{os.major(device)}:{os.minor(device)}"
        self._writes_per_second = writes_per_second
        self._group = GROUPS / f"{GROUP}{os.getpid()}"

    def start(self, pids: Iterable[int]) -> None:
        self._group.mkdir(exist_ok=True)
        self._limit(self._writes_per_second)
        for pid in pids:
            (self._group / "cgroup.procs").write_text(str(pid))

    def end(self) -> None:
        self._limit(0)
        for pid in (self._group / "cgroup.procs").read_text().split():
            (GROUPS / "cgroup.procs").write_text(pid)
        self._group.rmdir()

    def _limit(self, writes_per_second: int) -> None:
        (self._group / LIMIT).write_text(f"{self._device} {writes_per_second}")


def remove_leftovers(directories: str) -> None:
    """Unmounts the disks of dead processes, and removes their control groups.

    `directories` is a regular expression for the disks' parent directories. Its group is the process id.
    """
    for line in Path("/proc/mounts").read_text().splitlines():
        place = line.split()[1]
        found = re.match(directories, place)
        if found and not Path(f"/proc/{found[1]}").exists():
            subprocess.run(["umount", place], check=False)
    for group in GROUPS.glob(f"{GROUP}*"):
        if not Path(f"/proc/{group.name.removeprefix(GROUP)}").exists() and not (group / "tasks").read_text():
            group.rmdir()
