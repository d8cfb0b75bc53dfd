"""Records the wall and CPU time of each test file, if KONIK_DURATIONS names a file to append to.

The CPU time includes child processes. A shared fixture or import counts for the file that first needs it.
`python -m tests.durations FILE` prints the most expensive files.
"""

import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

SHOWN = 8


def cpu_seconds() -> float:
    """Returns the CPU time of this process and its descendants, running or finished."""
    own, total = psutil.Process(), 0.0
    for process in (own, *own.children(recursive=True)):
        with suppress(psutil.Error):
            times = process.cpu_times()
            total += times.user + times.system + times.children_user + times.children_system
    return total


class Recorder:
    def __init__(self, path: Path) -> None:
        self._path, self._wall, self._cpu = path, time.monotonic(), 0.0

    def pytest_collection_finish(self, session):
        self._record(f"collection of {len(session.items)} tests")

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item, nextitem):
        result = yield
        if nextitem is None or nextitem.path != item.path:
            self._record(item.nodeid.partition("::")[0])
        return result

    def _record(self, name: str) -> None:
        wall, cpu = time.monotonic(), cpu_seconds()
        used = max(0.0, cpu - self._cpu)  # The children of a killed process take their time with them.
        with self._path.open("a") as file:
            file.write(f"{used:.2f}\t{wall - self._wall:.2f}\t{name}\n")
        self._wall, self._cpu = wall, cpu


def report(path: Path) -> str:
    lines = (line.split("\t") for line in path.read_text().splitlines())
    rows = sorted(((float(cpu), float(wall), name) for cpu, wall, name in lines), reverse=True)
    total = sum(cpu for cpu, _, _ in rows), sum(wall for _, wall, _ in rows), f"everything in {path}"
    return "  CPU s  wall s" + "".join(
        f"\n{cpu:7.1f} {wall:7.1f}  {name}" for cpu, wall, name in (*rows[:SHOWN], total)
    )


if __name__ == "__main__":
    print(report(Path(sys.argv[1])))
