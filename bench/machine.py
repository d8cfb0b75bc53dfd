"""The machine on which a benchmark runs: its hardware and disks, and the CPU time and memory of its processes."""

import ctypes
import os
import platform
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache
from importlib.metadata import version
from pathlib import Path
from statistics import mean

import psutil

from konik.sdk.errors import KonikError

IN_MEMORY = ("tmpfs", "ramfs")
LIBRARIES = ("konik", "grpcio", "protobuf", "lmdb", "msgpack", "pysyncobj", "uvloop")


class UnsuitableDirectory(KonikError):
    """The data is on an in-memory file system, where syncs are free and all results would be wrong."""


def machine() -> dict[str, object]:
    """Processor, memory and operating system."""
    return {
        "cpu": _cpu_model(),
        "cores": os.cpu_count(),
        "memory_gib": round(psutil.virtual_memory().total / 2**30, 1),
        "system": f"{platform.system()} {platform.release()}",
    }


def versions() -> dict[str, str]:
    """The versions of Python and of the libraries that matter for speed."""
    return {"python": platform.python_version(), **{name: version(name) for name in LIBRARIES}}


def conditions(*details: str) -> str:
    """The sentence that introduces figures in the manual: version, date and hardware."""
    found = machine()
    hardware = ", ".join((str(found["cpu"]), f"{found['cores']} cores", f"{found['memory_gib']} GiB", *details))
    return f"Konik {version('konik')} on {datetime.now(UTC).date()}. Hardware: {hardware}."


def _cpu_model() -> str:
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.partition(":")[2].strip()
    return platform.processor()


def file_system(path: Path) -> str:
    """The type of the file system that holds `path`. Raises UnsuitableDirectory if it is in memory."""
    place = path.resolve()
    mounts = [mount for mount in psutil.disk_partitions(all=True) if place.is_relative_to(mount.mountpoint)]
    kind = max(mounts, key=lambda mount: len(mount.mountpoint)).fstype if mounts else "unknown"
    if kind in IN_MEMORY:
        raise UnsuitableDirectory(f"{path} is on {kind}, where a sync costs nothing; choose a directory on a disk")
    return kind


def file_systems(pids: Iterable[int]) -> set[str]:
    """The types of the file systems on which these processes keep their data. Raises UnsuitableDirectory likewise."""
    databases = {Path(file.path) for pid in pids for file in psutil.Process(pid).open_files() if ".lmdb" in file.path}
    return {file_system(database) for database in databases}


def cpu_s(*pids: int, with_children: bool = False) -> float:
    """Returns the CPU time of the processes in seconds. Raises ProcessLookupError if one of them does not exist.

    It reads their CPU clocks, because /proc counts in ticks of 10 ms and would miss small amounts of work.
    `with_children` adds all their descendants, both running and reaped.
    """
    seconds = 0.0
    for pid in pids:
        clock = ctypes.c_int()
        if error := _libc().clock_getcpuclockid(pid, ctypes.byref(clock)):
            raise OSError(error, f"the CPU time of process {pid} cannot be read: {os.strerror(error)}")
        seconds += time.clock_gettime(clock.value)
        if with_children:
            process = psutil.Process(pid)
            for member in (process, *process.children(recursive=True)):
                with suppress(OSError, psutil.Error):  # A child can exit at any time.
                    times = member.cpu_times()
                    seconds += times.children_user + times.children_system
                    seconds += 0 if member is process else cpu_s(member.pid)
    return seconds


def cpu_stopwatch(*pids: int, with_children: bool = False) -> Callable[[], float]:
    """Returns a function that returns the milliseconds of CPU time that the processes have used since this call."""
    started_s = cpu_s(*pids, with_children=with_children)
    return lambda: 1000 * (cpu_s(*pids, with_children=with_children) - started_s)


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None)


def memory_bytes(pid: int) -> int:
    """Returns the resident memory of a process, without mapped files."""
    held = psutil.Process(pid).memory_info()
    return int(held.rss - held.shared)


class MemorySamples:
    """The memory samples of each node during a load that starts `wf_runs` WfRuns. They show whether it grows."""

    def __init__(self, wf_runs: int) -> None:
        self._wf_runs = wf_runs
        self._by_quarter: defaultdict[str, defaultdict[int, list[int]]] = defaultdict(lambda: defaultdict(list))

    def add(self, started: int, held: Mapping[str, int]) -> None:
        """Records each node's bytes at the point where `started` WfRuns have been started."""
        for node, size in held.items():
            self._by_quarter[node][4 * started // self._wf_runs].append(size)

    def most(self) -> dict[str, int]:
        """Returns each node's peak bytes, including samples after the load."""
        return {node: max(map(max, quarters.values())) for node, quarters in self._by_quarter.items()}

    def growth(self) -> dict[str, float]:
        """Returns each node's relative growth from the mean of the load's second quarter to that of its last.

        The first quarter is the warm-up. A node without samples in both quarters is left out.
        """
        return {
            node: mean(quarters[3]) / mean(quarters[1]) - 1
            for node, quarters in self._by_quarter.items()
            if quarters.keys() >= {1, 3}
        }
