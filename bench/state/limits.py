"""Limits a process's memory, including its page cache, and its reads from the disk. It needs root."""

import os
import re
import shutil
from pathlib import Path
from typing import Final

from konik.sdk.errors import KonikError

MEMORY_BYTES: Final = 768 << 20
READS_PER_S: Final = 3_000

_MOUNTS: Final = Path("/sys/fs/cgroup")


class Limits:
    """Control groups below those of this process. With cgroup v2, systemd owns the hierarchy, and creates them."""

    def __init__(self, directory: Path) -> None:
        own = re.findall(r"^\d+:(memory|blkio):/(.*)$", Path("/proc/self/cgroup").read_text(), re.MULTILINE)
        self._parents: dict[str, Path] = {controller: _MOUNTS / controller / path for controller, path in own}
        self._directory, self._groups = directory, set[Path]()
        if os.geteuid() or not (self._parents or shutil.which("systemd-run")):
            raise KonikError("limiting memory and reads needs root, and cgroup v1 or systemd; or pass --unlimited")

    def wrapper(self, name: str) -> list[str]:
        """Returns the start of a command line that runs the rest within the limits."""
        if not self._parents:
            limits = f"MemoryMax={MEMORY_BYTES}", f"IOReadIOPSMax={self._directory} {READS_PER_S}"
            return ["systemd-run", "--quiet", "--scope", *(f"--property={each}" for each in limits)]
        memory, disk = self._group("memory", name), self._group("blkio", name)
        (memory / "memory.limit_in_bytes").write_text(str(MEMORY_BYTES))
        (disk / "blkio.throttle.read_iops_device").write_text(f"{_disk_of(self._directory)} {READS_PER_S}")
        enter = 'echo 0 > "$0/cgroup.procs" && echo 0 > "$1/cgroup.procs" && shift && exec "$@"'
        return ["sh", "-c", enter, str(memory), str(disk)]

    def operations(self, name: str) -> dict[str, int]:
        """Returns how many reads and writes have reached the disk. It is empty with cgroup v2."""
        text = (self._group("blkio", name) / "blkio.throttle.io_serviced").read_text() if self._parents else ""
        found = re.findall(rf"^{_disk_of(self._directory)} (Read|Write) (\d+)", text, re.MULTILINE)
        return {f"disk {kind.lower()}s": int(count) for kind, count in found}

    def _group(self, controller: str, name: str) -> Path:
        group = self._parents[controller] / f"konik-bench-{os.getpid()}-{name}"
        group.mkdir(exist_ok=True)
        self._groups.add(group)
        return group

    def close(self) -> None:
        for group in self._groups:
            group.rmdir()


def _disk_of(directory: Path) -> str:
    """Returns the number of the whole disk, because a partition cannot be throttled."""
    number = directory.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    return ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()


def evict(file: Path) -> None:
    """Drops a file from the page cache, where its pages would count against no limit."""
    with file.open("rb") as opened:
        os.fsync(opened)
        os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
